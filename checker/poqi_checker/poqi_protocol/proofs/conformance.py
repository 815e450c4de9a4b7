"""Conformance check for ``poqi prove``: compare the code with the proved model.

The proof is about an abstract model (:mod:`.agreement`), whose states record what honest
nodes have signed and whose actions say what they may sign next.  This module explores the
protocol's code exhaustively on small instances, and checks that each step matches actions of the
model.  To evaluate the model's z3 formulas, it compiles them to Python.
"""

import time
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations, product

import z3

from poqi_checker.budget import Budget
from poqi_checker.engine.interleavings import Interleavings
from poqi_checker.engine.search import Search
from poqi_checker.engine.transition_table import Tables, Vector
from poqi_checker.instance import Instance, parse_patterns
from poqi_checker.poqi_protocol.monolithic.observers import Facts
from poqi_checker.poqi_protocol.monolithic.system import HonestMessage, PoqiSystem, PossibleEvent
from poqi_checker.poqi_protocol.proofs.agreement import ACTIONS, CHANGING
from poqi_checker.poqi_protocol.proofs.solver import LemmaResult, ProofVerdict, Theorem
from poqi_checker.question import Question
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
)
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.state import NodeState
from poqi_core.readings import HARDENED

Signed = frozenset[Message]
"""Messages that honest nodes have signed."""
Row = tuple[Hashable, ...]
"""One tuple of a relation in the model.

For example, ``(2, 0, 5)`` in "committed" means that node 2 committed evidence number 5 in ballot 0.
"""
Rows = dict[str, frozenset[Row]]
"""Relation name -> all tuples for which the relation holds."""
Universe = dict[str, tuple[Hashable, ...]]
"""The elements of each z3 sort, by the name of the sort, such as ``{"Node": (0, 1, 2)}``."""
Formula = Callable[[Universe, Rows, dict[str, Hashable]], bool]
"""A z3 formula compiled to a Python function of ``(universe, relations, constants)``."""


def compiled(formula: z3.BoolRef) -> Formula:
    """Translate ``formula`` to a Python function."""
    evaluated: Formula = eval(f"lambda universe, rows, constants: {_in_python(formula, ())}")
    return evaluated


def _in_python(formula: z3.ExprRef, bound: tuple[str, ...]) -> str:
    """Return ``formula`` as a Python expression.

    ``bound`` lists the Python names of the variables bound by enclosing quantifiers, outermost
    first.
    """
    if z3.is_var(formula):
        index: int = z3.get_var_index(formula)
        return bound[-1 - index]
    if z3.is_quantifier(formula):
        names = [f"x{len(bound) + index}" for index in range(formula.num_vars())]
        sorts = [formula.var_sort(index).name() for index in range(formula.num_vars())]
        body = _in_python(formula.body(), (*bound, *names))
        loops = [
            f"for {name} in universe[{sort!r}]" for name, sort in zip(names, sorts, strict=True)
        ]
        return f"{'all' if formula.is_forall() else 'any'}({body} {' '.join(loops)})"
    name, kind = formula.decl().name(), formula.decl().kind()
    parts = [_in_python(part, bound) for part in formula.children()]
    if kind == z3.Z3_OP_UNINTERPRETED:
        return f"(({', '.join(parts)},) in rows[{name!r}])" if parts else f"constants[{name!r}]"
    if kind == z3.Z3_OP_NOT:
        return f"(not {parts[0]})"
    if kind == z3.Z3_OP_IMPLIES:
        return f"(not {parts[0]} or {parts[1]})"
    return f"({_OPERATORS[kind].join(parts)})"


_OPERATORS = {
    z3.Z3_OP_AND: " and ",
    z3.Z3_OP_OR: " or ",
    z3.Z3_OP_EQ: " == ",
    z3.Z3_OP_DISTINCT: " != ",
}
"""The Python operator for each z3 operator."""

_ORDER = (BallotChange, EvidencePrepare, EvidenceCommit, DecisionProof)
"""The message types that are checked against the abstract model.

If a node signs several messages in one step, they are checked in this order.
"""

_STEPS = {
    action.name: (
        {str(parameter): parameter.sort().name() for parameter in action.parameters},
        compiled(action.step),
    )
    for action in ACTIONS
}
"""Action name -> (sort name of each parameter, compiled transition formula)."""


class NotAllowedError(Exception):
    """The protocol has taken a step that the proof of agreement does not allow."""


class AllowedSteps:
    """The proof's abstract model, instantiated for one sample of a small instance.

    The model's formulas are evaluated over the instance's finite sets of nodes and ballots.
    """

    def __init__(self, instance: Instance, sample: int = 0) -> None:
        config, self._sample = instance.config, sample
        self._config, self._honest = config, instance.predicted_by_honest[sample]
        ballots = tuple(range(instance.ballots + 1))
        quorums = tuple(combinations(range(config.nodes), config.quorum))
        self._universe: Universe = {
            "Node": tuple(range(config.nodes)),
            "Quorum": quorums,
            "Ballot": ballots,
        }
        self._fixed: Rows = {
            "honest": frozenset((node,) for node in instance.honest),
            "member": frozenset((node, quorum) for quorum in quorums for node in quorum),
            "below": frozenset(combinations(ballots, 2)),
        }

    def actions_for(self, before: Iterable[Message], new: Iterable[Message]) -> list[str]:
        """Find the actions of the abstract model that allow a node to sign the ``new`` messages.

        ``before`` contains the messages that honest nodes signed earlier.

        Returns:
            The names of the actions, such as "commit".

        Raises:
            NotAllowedError: no action allows one of the new messages.
        """
        earlier, later = (
            sorted(
                (message for message in messages if self._is_covered(message)),
                key=lambda message: _ORDER.index(type(message)),
            )
            for messages in (before, new)
        )
        values: dict[Evidence, int] = {}
        rows: Rows = {relation.name(): frozenset() for relation in CHANGING}
        for message in earlier:
            rows = _with(rows, _signing(message, values)[1])
        for message in later:
            _signing(message, values)
        self._universe["Value"] = tuple(values.values())
        self._fixed["valid"] = frozenset(
            (number,) for evidence, number in values.items() if self._is_valid(evidence)
        )
        rows, _ = self._with_certified(rows)
        names: list[str] = []
        for message in later:
            given, added = _signing(message, values)
            following = _with(rows, added)
            if following == rows:
                continue
            name = next(self._actions(rows, following, given), None)
            if name is None:
                raise NotAllowedError(f"no action of the relation signs {message}")
            rows, certified = self._with_certified(following)
            names += [name, *certified]
        return names

    def _is_covered(self, message: Message) -> bool:
        """Return whether the proof of agreement covers ``message``.

        A message is covered if it is about the sample being checked, and its type is in ``_ORDER``.
        Proposals, for example, are not covered.
        """
        return isinstance(message, _ORDER) and message.sample == self._sample

    def _is_valid(self, evidence: Evidence) -> bool:
        """Return whether ``evidence`` is valid and quotes honest nodes' predictions correctly."""
        return is_valid_evidence(self._config, self._sample, evidence) and all(
            signed.label == self._honest.get(signed.node, signed.label) for signed in evidence
        )

    def _with_certified(self, rows: Rows) -> tuple[Rows, list[str]]:
        """Apply every enabled "certify" action, which records that a quorum prepared some evidence.

        Return the updated relations, and a list with one "certify" per action applied.
        """
        names: list[str] = []
        prepared = {(ballot, value) for _, ballot, value in rows["prepared"]}
        for ballot, value in prepared - rows["certified"]:
            following = _with(rows, {"certified": {(ballot, value)}})
            for name in self._actions(rows, following, {"b": ballot, "v": value}, ["certify"]):
                rows = following
                names.append(name)
                break
        return rows, names

    def _actions(
        self,
        before: Rows,
        after: Rows,
        given: dict[str, Hashable],
        names: Iterable[str] = _STEPS,
    ) -> Iterator[str]:
        """Yield the names of the actions that lead from the state ``before`` to ``after``.

        ``given`` fixes some parameters, such as the node.  The others range over all values.
        """
        rows = {**self._fixed, **before, **{f"{name}'": rows for name, rows in after.items()}}
        for name in names:
            parameters, step = _STEPS[name]
            if given.keys() <= parameters.keys():
                free = [parameter for parameter in parameters if parameter not in given]
                for chosen in product(*(self._universe[parameters[each]] for each in free)):
                    constants = {**given, **dict(zip(free, chosen, strict=True))}
                    if step(self._universe, rows, constants):
                        yield name


def _with(rows: Rows, added: dict[str, set[Row]]) -> Rows:
    return {**rows, **{name: rows[name] | new for name, new in added.items()}}


def _signing(
    message: Message, values: dict[Evidence, int]
) -> tuple[dict[str, Hashable], dict[str, set[Row]]]:
    """Express the signing of ``message`` as an action of the abstract model.

    ``values`` maps each piece of evidence to its number in the model.  New evidence is added to
    this dict.

    Returns:
        ``(parameters, rows)``: the action's parameters, and the rows that it adds to each relation.
    """
    if isinstance(message, BallotChange):
        node, ballot, lock = message.node, message.ballot, message.lock
        rows: dict[str, set[Row]] = {
            "changed": {(node, ballot)},
            "left": {(node, lower) for lower in range(ballot)},
        }
        if lock is None:
            return {"n": node, "c": ballot}, rows
        rows["reported"] = {(node, ballot, lower) for lower in range(lock.ballot + 1)}
        return {"n": node, "c": ballot, "d": lock.ballot}, rows
    assert isinstance(message, EvidencePrepare | EvidenceCommit | DecisionProof)
    relation = {
        EvidencePrepare: "prepared",
        EvidenceCommit: "committed",
        DecisionProof: "decided",
    }[type(message)]
    value = values.setdefault(message.evidence, len(values))
    given: dict[str, Hashable] = {"n": message.node, "b": message.ballot, "v": value}
    return given, {relation: {(message.node, message.ballot, value)}}


class _Unwatched:
    """A null observer, which checks no property."""

    properties: Sequence[str] = ("nothing",)

    def start(self) -> int:
        return 0

    def observe(self, seen: int, shown: Facts) -> int:
        return seen

    def broken(self, seen: Sequence[int], *, stuck: bool) -> Sequence[str]:
        return ()


class ExploredSteps:
    """All steps that honest nodes can take in an instance, over all interleavings."""

    def __init__(self, system: PoqiSystem, budget: Budget) -> None:
        self._tables = Tables(system)
        self._network: Interleavings[NodeState, PossibleEvent, HonestMessage, Facts, int] = (
            Interleavings(self._tables, _Unwatched())
        )
        self._search = Search(self._network)
        explored = self._search.explore(budget, {})
        self.states, self.complete = explored.states, explored.complete

    def steps(self) -> Iterator[tuple[Signed, Signed]]:
        """Yield each distinct pair ``(before, new)`` of message sets.

        ``before`` is what honest nodes had signed before a step, and ``new`` is what the step
        signs.
        """
        known: dict[int, Signed] = {}

        def said(mask: int) -> Signed:
            """Return the messages whose numbers are in the bit mask ``mask``."""
            if mask not in known:
                values = self._tables.messages.values
                known[mask] = frozenset(
                    values[number].message
                    for number in range(mask.bit_length())
                    if mask >> number & 1
                )
            return known[mask]

        processes, seen = self._network.processes, set[tuple[Signed, Signed]]()
        world: Vector
        for world in self._search.costs:
            before = said(processes.sent(world))
            for index, edge in processes.steps(world):
                new = said(processes.automata[index].sent_mask[edge.target]) - before
                if new and (before, new) not in seen:
                    seen.add((before, new))
                    yield before, new


@dataclass(frozen=True)
class Comparison:
    """The lemma that the code conforms to the proved model on one small instance.

    ``question`` defines the instance, including every node's prediction.
    """

    name: str
    question: Question

    def answer(self, seconds: float | None) -> LemmaResult:
        """Explore the instance, and check each step against :mod:`.agreement`."""
        started = time.monotonic()
        (instance,) = self.question.instances()
        explored = ExploredSteps(PoqiSystem(instance, name_signers=False), Budget(seconds=seconds))
        relations = [AllowedSteps(instance, sample) for sample in range(len(instance.predicted))]
        actions: Counter[str] = Counter()
        verdict, reason = ProofVerdict.PROVED, None
        if not explored.complete:
            verdict, reason = ProofVerdict.UNDETERMINED, "the time ran out"
        try:
            for before, new in explored.steps():
                for relation in relations:
                    actions.update(relation.actions_for(before, new))
                if seconds is not None and time.monotonic() - started > seconds:
                    verdict, reason = ProofVerdict.UNDETERMINED, "the time ran out"
                    break
        except NotAllowedError as error:
            verdict, reason = ProofVerdict.REFUTED, str(error)
        shown = ", ".join(f"{name} {count:,}" for name, count in sorted(actions.items()))
        return LemmaResult(
            self.name,
            verdict,
            time.monotonic() - started,
            f"{explored.states:,} states: {shown}",
            reason,
        )


def comparison(patterns: str, faults: int, ballots: int) -> Comparison:
    """Return the lemma that the code conforms to the proved model on one small instance.

    ``patterns`` gives each node's prediction, such as ``?A`` for one faulty and one honest node,
    with commas between samples.  ``faults`` is the number of faulty nodes that quorums tolerate.
    """
    predictions = parse_patterns(patterns)
    question = Question(
        nodes=len(predictions[0]),
        faults=faults,
        readings=HARDENED,
        predictions=predictions,
        samples=len(predictions),
        ballots=ballots,
    )
    return Comparison(f"predictions {patterns}, {ballots} ballots", question)


COMPARISON_THEOREM = Theorem(
    "core-keeps-to-relation",
    "Every step of the running protocol, profile hardened, is a step of the proved model.",
    "the instances below, every schedule",
    (comparison("AB", 0, 3), comparison("AB,AA", 0, 2), comparison("?A", 1, 2)),
)
"""The theorem that the running protocol takes only steps that the proof of agreement allows."""
