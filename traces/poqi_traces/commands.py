"""The command that a trace names, with the options that fix its question."""

import shlex
from itertools import pairwise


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
