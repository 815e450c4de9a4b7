"""The command that a trace names, in today's spelling and with all that fixes its question."""

import re
import shlex
from itertools import pairwise

FORMER_ENGINES = {"full": "plain", "composed": "views"}
"""The name of an engine in what releases up to 0.22 have stored -> its name today."""

_FORMER_OPTIONS = {
    r" --(faulty|assumed-faults)[ =]": " -f ",
    r" --byzantine(?=[ =])": " --faulty-nodes",
    r" --ray([ =][^\s-]\S*|(?!\S))": "",
    **{rf" --engine[ =]{old}(?!\S)": f" --engine {new}" for old, new in FORMER_ENGINES.items()},
}
"""Pattern for an option in the commands that those releases have stored -> what replaces it."""


def with_todays_options(command: str) -> str:
    """Return a stored command of PoQI in the spelling that runs today."""
    for former, today in _FORMER_OPTIONS.items() if command.startswith("poqi ") else ():
        command = re.sub(former, today, command)
    return command


def with_samples_and_network(command: str, samples: int, network: str) -> str:
    """Return a ``poqi check`` or ``poqi simulate`` that states these, unless it has its own.

    Their defaults differ between releases, so only such a command keeps its meaning.
    """
    try:
        words = shlex.split(command)
    except ValueError:
        return command
    if words[:2] not in (["poqi", "check"], ["poqi", "simulate"]):
        return command
    words = [part for word in words for part in word.split("=", 1)]
    abstracted = (fields for flag, fields in pairwise(words) if flag == "--abstract")
    is_any = any("sample" in map(str.strip, fields.split(",")) for fields in abstracted)
    if "--samples" not in words and "--predictions" not in words and not is_any:
        command += f" --samples {samples}"
    return command if "--network" in words else f"{command} --network {network}"
