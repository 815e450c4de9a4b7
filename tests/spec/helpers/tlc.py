"""Run TLC for a test, and read the state graph that it writes."""

import re
import subprocess
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from poqi_common.errors import CommandError
from poqi_traces.tla.tlc import QUICK_START, SPEC, Model, require_tlc, run_tlc
from poqi_traces.tla.values import Value
from tests.spec.helpers.state_graph import GlobalState, StateGraph, Transition
from tests.spec.helpers.tla_value import Reader, parsed


class TlcError(Exception):
    """A failure of TLC; the message contains TLC's output."""


def missing() -> str:
    """Return the reason why TLC cannot run on this machine, or an empty string if it can."""
    try:
        require_tlc()
    except CommandError as error:
        return f"TLC was not run: {error}"
    return ""


@dataclass(frozen=True)
class Checked:
    """The output of TLC, and the folder with the files that it has written."""

    printed: str
    folder: Path

    @property
    def violated(self) -> str | None:
        """The name of the violated invariant or temporal property; None if nothing is violated."""
        invariant = re.search(r"Invariant (\w+) is violated", self.printed)
        if invariant:
            return invariant.group(1)
        if re.search(r"Temporal propert.* (was|were) violated", self.printed):
            return "Termination"  # The specification has no other temporal property.
        return None

    @property
    def states(self) -> int:
        """The number of distinct states."""
        return int(self._number(r"(\d+) distinct states found"))

    @property
    def generated(self) -> int:
        """The number of initial states, plus the number of transitions."""
        return int(self._number(r"(\d+) states generated, \d+ distinct"))

    @property
    def depth(self) -> int:
        """The number of levels in the state graph.

        The initial states are the first level, and states that are one step away are the second.
        """
        return int(self._number(r"depth of the complete state graph search is (\d+)"))

    def _number(self, pattern: str) -> str:
        found = re.findall(pattern, self.printed)
        if not found:
            raise TlcError(self.printed)
        return str(found[-1])

    def graph(self, variables: Sequence[str]) -> StateGraph:
        """Return the state graph that TLC has written, with the violated properties of each state.

        The values in each state are in the order of ``variables``.
        """
        states: dict[str, GlobalState] = {}
        initial: list[GlobalState] = []
        edges: list[tuple[str, str, str]] = []
        reader = Reader()
        with (self.folder / "graph.dot").open(encoding="utf-8") as lines:
            for line in lines:
                edge, node = _EDGE.match(line), _NODE.match(line)
                if edge:
                    edges.append((edge[3], edge[1], edge[2]))
                elif node:
                    values = dict(variables_of(_unescaped(node[2]), reader))
                    states[node[1]] = tuple(values[variable] for variable in variables)
                    if node[3]:
                        initial.append(states[node[1]])
        if len(set(states.values())) < len(states):
            raise TlcError("two states of TLC are the same state")
        return StateGraph(
            frozenset(initial),
            dict(zip(states.values(), self._reported(), strict=True)),
            Counter(
                Transition(action, states[before], states[after]) for action, before, after in edges
            ),
        )

    def _reported(self) -> Iterator[frozenset[str]]:
        """Yield the names of the properties that each state violates, in the order of the states.

        TLC prints these names when it checks the invariant ``Reported`` of the specification.
        """
        for text in re.findall(r'^"broken (.*)"$', self.printed, re.M):
            names = parsed(_unescaped(text))
            assert isinstance(names, frozenset)
            yield frozenset(name for name in names if isinstance(name, str))


_EDGE = re.compile(r'(-?\d+) -> (-?\d+) \[label="(\w+)[("]')
_NODE = re.compile(r'(-?\d+) \[label="(.*?)"(?:,tooltip=".*")?(,style = filled)?\];?$')
_VARIABLE = re.compile(r"/\\ (\w+) = ")
_ESCAPED = re.compile(r"\\(.)")


def _unescaped(label: str) -> str:
    return _ESCAPED.sub(lambda found: "\n" if found[1] == "n" else found[1], label)


def variables_of(state: str, reader: Reader) -> Iterator[tuple[str, Value]]:
    """Yield the name and the value of each variable in a state that TLC has printed."""
    _, *parts = _VARIABLE.split(" ".join(state.split()))
    for name, text in zip(parts[::2], parts[1::2], strict=True):
        yield name, reader.value(text.strip())


def run(
    model: Model,
    folder: Path,
    *options: str,
    graph: bool = False,
    spec: Path = SPEC,
    is_long: bool = False,
) -> Checked:
    """Run TLC on ``model``, and write all files to ``folder``.

    Args:
        model: the input.
        folder: the folder for the input and output.
        options: more options for TLC, such as ``-simulate``.
        graph: True if TLC must write the state graph.
        spec: the folder with the modules of the specification.
        is_long: True if the run will take more than some seconds.

    Raises:
        TlcError: TLC took too long, or found an error other than a violated property.
    """
    folder.mkdir(parents=True, exist_ok=True)
    if model.extends in ("MCPoQI", "MCRounds", "MCMembers", "Simulation"):
        # These models name INIT and NEXT, so TLC starts sooner without the temporal formulas.
        model = model.without("Spec", "Fairness", "FairSpec").without_other_protocols()
    for name, text in model.files().items():
        (folder / name).write_text(text, encoding="utf-8")
    dump = ("-dump", "dot,actionlabels", "graph.dot") if graph else ()
    return check("Run.tla", "Run.cfg", folder, folder, *dump, *options, spec=spec, is_long=is_long)


def check(
    module: str,
    configuration: str,
    within: Path,
    folder: Path,
    *options: str,
    spec: Path = SPEC,
    is_long: bool = False,
) -> Checked:
    """Run TLC on ``module`` and ``configuration``, with ``within`` as the working directory.

    TLC writes its own files to ``folder``, and looks for other modules in the folder ``spec``.

    Raises:
        TlcError: TLC took too long, or found an error other than a violated property.
    """
    arguments = "-config", configuration, *options, module
    java_options = () if is_long else QUICK_START
    try:
        ran = run_tlc(
            arguments, within, folder, seconds=_SECONDS, spec=spec, java_options=java_options
        )
    except subprocess.TimeoutExpired as error:
        raise TlcError(f"TLC took more than {_SECONDS} s") from error
    if ran.returncode not in _EXPECTED:
        raise TlcError(ran.stdout)
    return Checked(ran.stdout, folder)


_SECONDS = 1800

_EXPECTED = (0, 12, 13)
"""The exit codes of TLC that count as a finished check; any other code raises ``TlcError``.

0 means no error, 12 a violated invariant, and 13 a violated temporal property.
"""
