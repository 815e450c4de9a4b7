"""Old names of commands and options, and their replacements.

Most still work as aliases.  The others raise an error that says what to use instead.  Old names of
modules are in :mod:`poqi_common.old_modules`, as a pickle can ask for them before this is imported.
Those of engines are in :mod:`poqi_common.old_engines`, as the checker keeps them in its results.
"""

from collections import UserDict
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from poqi_runner.simulation.run import NodeRun


class Gone(str):
    """Advice on what to use instead of a name that no longer works."""


_SEARCH = {
    "--start-view": Gone("leave it out; verdicts are the same from every view"),
    "--fault omission": Gone("use --fault byzantine, which can do as much"),
    "--fault twins": Gone("use --fault byzantine, which can do as much"),
    "--fault mutation": Gone("use --fault byzantine, which can do as much"),
}
"""Options that ``check``, ``simulate`` and ``explore`` no longer have."""

OLD_NAMES: Mapping[str, str] = {
    "replay": "trace replay",
    "shrink": "trace shrink",
    "tables": "paper tables",
    "train": "paper train",
    "outputs": "paper outputs",
    "readings": "paper readings",
    "sweep": Gone("run poqi check --json for each question"),
    "weakest": Gone("run poqi check with one --fault after the other"),
    "graph": Gone("use poqi explore, which walks through the same states"),
    "example": Gone("extensions/docs/custom-protocols.md has protocols to copy from"),
    "coverage": Gone("poqi show --json FILE lists what happened in every step"),
    "check --endless": Gone("leave it out; termination is checked for every sample"),
    "check --checkpoint": Gone("keep the finished cases with --save FOLDER"),
    "simulate --until-violated": Gone("leave it out; --runs says how many are drawn"),
    "explore --save-dir": Gone("leave it out; the page hands the file to the browser"),
    "show --mermaid": Gone("use --svg FILE"),
    "show --pytest": Gone("in a test, call poqi_traces.replay(poqi_traces.read(path))"),
    "blame --assume-signatures": "",
    "evaluate --output": Gone(
        "files to read follow --outputs; to write the report, use --json > FILE"
    ),
    "certify --sample": Gone("use --samples K for the first K samples"),
    "trace shrink --json": Gone("poqi trace replay --json FILE counts the steps"),
    "paper tables --jobs": "--workers",
    "paper tables --cifar10": Gone("name all files together: --outputs FILE FILE"),
    "paper tables --fashion-mnist": Gone("name all files together: --outputs FILE FILE"),
    "paper tables --svhn": Gone("name all files together: --outputs FILE FILE"),
    **{
        f"{command} {option}": instead
        for command in ("check", "simulate", "explore")
        for option, instead in _SEARCH.items()
    },
}
"""Old command or option -> its current name, or :class:`Gone` if it was removed.
An empty string marks an option that is accepted but ignored."""

OLD_SPELLINGS = ("--faulty", "--assumed-faults", "--byzantine")
"""Aliases of ``-f`` and ``--faulty-nodes`` that commands accept, but that their help leaves out."""


def command_today(name: str) -> list[str]:
    """Return the current name of a command, as a list of words.

    For example, the old name ``replay`` gives ``["trace", "replay"]``.  Other names are unchanged.

    Raises:
        CommandError: the command was removed.
    """
    return _today(name, name).split()


def options_today(command: str, options: Sequence[str]) -> list[str]:
    """Replace old option names by their current names.

    Raises:
        CommandError: an option was removed.
    """
    renamed: list[str] = []
    for index, word in enumerate(options):
        if not word.startswith("--"):
            renamed.append(word)
            continue
        flag, separator, value = word.partition("=")
        given = " ".join([flag, value] if separator else options[index : index + 2])
        _today(f"{command} {given}", given)
        flag = _today(f"{command} {flag}", flag)
        renamed += [flag + separator + value] if flag else []
    return renamed


def _today(name: str, typed: str) -> str:
    """Return the current name of a command or option.

    Args:
        name: the name with its command, such as ``check --cluster``.
        typed: what the user typed, such as ``--cluster``; returned if the name has not changed.

    Raises:
        CommandError: the name was removed.
    """
    new = OLD_NAMES.get(name, typed)
    if isinstance(new, Gone):
        from poqi_common.errors import CommandError

        raise CommandError(f"{typed} was removed; {new}")
    return new


class StoredHistories(UserDict[int, object]):
    """Node number -> its decisions, in a result that release 0.2 has pickled."""

    def __setstate__(self, state: "Mapping[str, Mapping[int, NodeRun]]") -> None:
        self.data = {node: run.history for node, run in state["_runs"].items()}

    def __reduce__(self) -> tuple[object, ...]:
        return dict, (self.data,)
