"""The guards of the proved model: when an honest node may sign a prepare, a commit and so on.

The guards are data, so that there is one copy of them.  :mod:`..proofs` gives them to z3, and
:mod:`.ballots` evaluates them on the steps of the protocol's code.

A variable is one letter, which also gives its sort: ``n`` and ``m`` are nodes, ``b`` to ``e`` are
ballots, and ``v`` and ``w`` are evidence.  :mod:`..proofs` says what the relations mean.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Protocol


@dataclass(frozen=True)
class Atom:
    """The formula that ``relation`` holds for the variables, such as ``Atom("left", "nb")``."""

    relation: str
    variables: str


@dataclass(frozen=True)
class Negation:
    """The formula that ``body`` is false."""

    body: Formula


@dataclass(frozen=True)
class Conjunction:
    """The formula that all ``parts`` are true."""

    parts: tuple[Formula, ...]


@dataclass(frozen=True)
class ForAll:
    """The formula that ``body`` is true for every value of ``variable``."""

    variable: str
    body: Formula


@dataclass(frozen=True)
class InQuorum:
    """The formula that ``body`` is true for every honest member ``m`` of some quorum."""

    body: Formula


type Formula = Atom | Negation | Conjunction | ForAll | InQuorum


def _all(*parts: Formula) -> Formula:
    return Conjunction(parts)


def _never(variables: str, *parts: Formula) -> Formula:
    """Return the formula that no values of the variables make all ``parts`` true."""
    formula: Formula = Negation(Conjunction(parts))
    for variable in reversed(variables):
        formula = ForAll(variable, formula)
    return formula


_CHANGED = Atom("changed", "mb")
_COMMITTED_BEFORE = Atom("below", "bc"), Atom("committed", "nbv")

ONCE = _never("w", Atom("prepared", "nbw"))
VALID = Atom("valid", "v")
_FIRST = _never("c", Atom("below", "cb"))
_NO_LOCK_REPORTED = InQuorum(_all(_CHANGED, _never("d", Atom("reported", "mbd"))))
_LOCK = Atom("certified", "ev")
_NO_LATER_LOCK_REPORTED = InQuorum(
    _all(_CHANGED, _never("d", Atom("reported", "mbd"), Atom("below", "ed")))
)
_CERTIFIED = Atom("certified", "bv")
_NOT_LEFT = Negation(Atom("left", "nb"))
_NO_COMMIT = _never("bv", *_COMMITTED_BEFORE)
_NO_LATER_COMMIT = _never("bv", *_COMMITTED_BEFORE, Atom("below", "db"))
_COMMITS = InQuorum(Atom("committed", "mbv"))
_UNDECIDED = _never("cw", Atom("decided", "ncw"))

CONDITIONS: Mapping[Formula, str] = {
    ONCE: "it has prepared nothing in this ballot",
    VALID: "the evidence is valid",
    _FIRST: "this is the first ballot",
    _NO_LOCK_REPORTED: "a quorum has changed to this ballot, and reports no lock",
    _LOCK: "a quorum has prepared the evidence in an earlier ballot",
    _NO_LATER_LOCK_REPORTED: "a quorum has changed to this ballot, and reports no later lock",
    _CERTIFIED: "a quorum has prepared the evidence in this ballot",
    _NOT_LEFT: "it has not left this ballot",
    _NO_COMMIT: "it has committed nothing in earlier ballots",
    _NO_LATER_COMMIT: "its lock is as recent as all that it has committed",
    _COMMITS: "a quorum has committed the evidence in one ballot",
    _UNDECIDED: "it has not decided yet",
}
"""The parts of the guards, in words."""

GUARDS: Mapping[str, Formula] = {
    "prepare-first": _all(ONCE, VALID, _FIRST),
    "prepare-free": _all(ONCE, VALID, _NO_LOCK_REPORTED),
    "prepare-locked": _all(ONCE, _LOCK, _NO_LATER_LOCK_REPORTED),
    "certify": InQuorum(Atom("prepared", "mbv")),
    "commit": _all(_CERTIFIED, _NOT_LEFT),
    "change-free": _NO_COMMIT,
    "change-locked": _NO_LATER_COMMIT,
    "decide": _all(_COMMITS, _UNDECIDED),
}
"""Action -> its precondition.  ``docs/design/proofs.md`` has them in words."""


class PartialState(Protocol):
    """What is known about a state of the model."""

    @property
    def quorum(self) -> int:
        """The least number of nodes in a quorum."""

    def values_of(self, variable: str) -> Collection[object]:
        """Return the values over which ``variable`` ranges."""

    def holds(self, relation: str, row: tuple[object, ...], *, surely: bool) -> bool:
        """Return whether ``relation`` holds for ``row``: surely, or else possibly."""


def is_true(
    formula: Formula, values: Mapping[str, object], state: PartialState, *, surely: bool = True
) -> bool:
    """Return whether ``formula`` is sure to be true, whatever ``state`` leaves open.

    With ``surely`` False, return whether it may be true.  ``values`` has the free variables.
    """
    match formula:
        case Atom(relation, variables):
            row = tuple([values[variable] for variable in variables])
            return state.holds(relation, row, surely=surely)
        case Negation(body):
            return not is_true(body, values, state, surely=not surely)
        case Conjunction(parts):
            return all(is_true(part, values, state, surely=surely) for part in parts)
        case ForAll(variable, body):
            return all(
                is_true(body, {**values, variable: value}, state, surely=surely)
                for value in state.values_of(variable)
            )
        case InQuorum(body):
            # Any node may be faulty, and nothing is demanded of a faulty member.
            return not surely or state.quorum <= sum(
                is_true(body, {**values, "m": node}, state) for node in state.values_of("m")
            )
