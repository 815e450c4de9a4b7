"""Prove an invariant of :mod:`.timed_model`: at the start, and after each move or tick."""

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import z3

from poqi_checker.poqi_protocol.conformance import duties
from poqi_checker.poqi_protocol.conformance.duties import NO_MESSAGE
from poqi_checker.poqi_protocol.proofs.duty_formulas import DutyFormulas, Function, Node, honest
from poqi_checker.poqi_protocol.proofs.solver import LemmaResult, ProofVerdict
from poqi_checker.poqi_protocol.proofs.timed_model import (
    BUFFERED,
    KINDS,
    LENGTHS,
    AnyMove,
    State,
    any_message,
    any_state,
    can_pass,
    each_pair,
    in_focus,
    is_followed,
)
from poqi_checker.symbolic.solver import checked

_WORK = 5_000_000
"""The limit of z3's counted work for one conclusion."""


@dataclass(frozen=True)
class QuantifiedLemma:
    """A lemma with quantifiers: the premises imply each conclusion.

    z3 applies a quantified premise only to the terms that its pattern matches.  That is quick, and
    cannot prove anything false.  But it finds no counter-model, so a lemma is never refuted.
    """

    name: str
    premises: Sequence[z3.BoolRef]
    conclusions: Sequence[z3.BoolRef]

    def answer(self, seconds: float | None) -> LemmaResult:
        """Check the lemma, with a timeout of ``seconds`` for each call to z3, unless None."""
        started = time.monotonic()
        context = z3.Context()
        solver = z3.SimpleSolver(ctx=context)
        solver.set("auto_config", False, "mbqi", False, "arith.solver", 2, "case_split", 3)
        if seconds is None:
            solver.set("rlimit", _WORK)
        else:
            solver.set("timeout", max(1, int(1000 * seconds)))
        solver.add(z3.And(self.premises).translate(context))
        for number, conclusion in enumerate(self.conclusions, 1):
            solver.push()
            solver.add(z3.Not(conclusion).translate(context))
            if checked(solver) != z3.unsat:
                reason = f"z3 does not prove its conclusion {number}"
                spent = time.monotonic() - started
                return LemmaResult(self.name, ProofVerdict.UNDETERMINED, spent, reason=reason)
            solver.pop()
        return LemmaResult(self.name, ProofVerdict.PROVED, time.monotonic() - started)


def _nothing(*_: object) -> Iterator[z3.BoolRef]:
    yield from ()


_Part = tuple[list[z3.BoolRef], list[z3.BoolRef]]
"""The premises and the conclusions of a query."""

_STATE = any_state()
_MESSAGE = any_message("message")
_N, _M, _AUTHOR = z3.Consts("any_n any_m author", Node)


@dataclass(frozen=True)
class TimedInvariant:
    """The proof that ``claim`` is true in each state of each run that begins with ``start``.

    Each attribute is a function of a state that yields formulas.

    Attributes:
        start: what is true at the beginning.
        claim: what is proved, of any honest nodes n and m, which are two more arguments.
        during: what is true of each state; the runs end before it becomes false.
        of_pairs: the invariant for any honest nodes n and m.
        of_node: the same for one node.  z3 assumes these clauses only of the few nodes that a
            query names, since they say that a node exists for each node.
        of_all: the invariant that needs no node.
        of_sent: the invariant for each message that an honest node has ever sent.  The sender and
            the message are two more arguments.
        given: the inductions whose ``of_pairs`` and ``of_sent`` may be assumed.
        named: the nodes of which the formulas speak.
        finds_honest: True if the proof needs the honest nodes among those that meet a threshold.
            These facts slow z3 down.
    """

    name: str
    start: Function
    claim: Function
    during: Function = _nothing
    of_pairs: Function = _nothing
    of_node: Function = _nothing
    of_all: Function = _nothing
    of_sent: Function = _nothing
    given: Sequence[TimedInvariant] = ()
    named: Sequence[z3.ExprRef] = ()
    finds_honest: bool = False

    def queries(self, dropped: str | None, named: str) -> Iterator[QuantifiedLemma]:
        """Yield the queries whose names begin with ``named``, without the duty ``dropped``."""
        parts = {
            f"{self.name}: at the start": self._at_the_start,
            f"{self.name}: the claim": self._claim,
            f"{self.name}: time passes": self._time_passes,
            f"{self.name}: a node moves": self._moves,
            f"{self.name}: a node sends": self._sends,
        }
        for name, part in parts.items():
            if not name.startswith(named):
                continue
            formulas = DutyFormulas(dropped)
            premises, conclusions = part(formulas)
            premises += formulas.sufficient
            if self.finds_honest and part == self._moves:
                premises += formulas.necessary
            yield QuantifiedLemma(name, premises, conclusions)

    def _known(self, formulas: DutyFormulas, *nodes: z3.ExprRef) -> Iterator[z3.BoolRef]:
        """Yield what is true of each state, with the summary of ``nodes``."""
        yield z3.And(LENGTHS, honest(_N), honest(_M), honest(_AUTHOR), in_focus(_N))
        yield from self.during(_STATE)
        for node in nodes:
            summary = formulas.stated(duties.of_state, node=_STATE.summary(node))
            yield z3.And(in_focus(node), z3.Implies(honest(node), summary))
        for lemma in self.given:
            yield lemma.for_all_pairs(_STATE)
            yield from lemma.of_sent(_STATE, _AUTHOR, _MESSAGE)

    def for_all_pairs(self, state: State) -> z3.BoolRef:
        """Return ``of_pairs`` as a premise."""
        return each_pair(lambda n, m: z3.And([*self.of_pairs(state, n, m)]))

    def assumed(self, state: State, nodes: Sequence[z3.ExprRef]) -> Iterator[z3.BoolRef]:
        """Yield the invariant as a premise, but for that about messages."""
        yield self.for_all_pairs(state)
        for node in nodes:
            yield z3.Implies(honest(node), z3.And([*self.of_node(state, node)]))
        yield from self.of_all(state)

    def _goal(self, state: State) -> list[z3.BoolRef]:
        """Return the invariant for nodes and a message about which nothing else is known."""
        clauses = *self.of_pairs(state, _N, _M), *self.of_node(state, _N), *self.of_all(state)
        return [*clauses, *self.of_sent(state, _AUTHOR, _MESSAGE)]

    def _at_the_start(self, formulas: DutyFormulas) -> _Part:
        premises = [*self._known(formulas, *self.named), *self.start(_STATE)]
        if not self.given:  # At the very beginning, nothing has been sent.
            premises += self.of_sent(_STATE, _AUTHOR, _MESSAGE)
        return premises, self._goal(_STATE)

    def _claim(self, formulas: DutyFormulas) -> _Part:
        premises = [*self._known(formulas, *self.named), *self.assumed(_STATE, ())]
        return premises, [*self.claim(_STATE, _N, _M)]

    def _time_passes(self, formulas: DutyFormulas) -> _Part:
        nodes = (_N, *self.named)
        later = _STATE.changed({"now": z3.Function("later", z3.RealSort())})
        premises = [*self._known(formulas, *nodes), *self.assumed(_STATE, nodes)]
        premises += *self.of_sent(_STATE, _AUTHOR, _MESSAGE), *can_pass(_STATE, later.now())
        return premises, self._goal(later)

    def _of_move(self, formulas: DutyFormulas, move: AnyMove) -> list[z3.BoolRef]:
        premises = [*self._known(formulas, move.node), *self.assumed(_STATE, (_N, move.node))]
        premises += map(in_focus, self.named)
        premises += *move.is_possible(), *move.does_duties(formulas), *self.during(move.after)
        # Channels authenticate the sender.  Of a liar's message, nothing is known.
        is_honest = z3.And(honest(move.sender), move.got["kind"] != NO_MESSAGE)
        for lemma in self, *self.given:
            was_sent = z3.And([*lemma.of_sent(_STATE, move.sender, move.got)])
            premises.append(z3.Implies(is_honest, was_sent))
        return premises

    def _moves(self, formulas: DutyFormulas) -> _Part:
        move = AnyMove(_STATE)
        premises = [*self._of_move(formulas, move), *self.of_sent(_STATE, _AUTHOR, _MESSAGE)]
        for lemma in self.given:
            premises += lemma.of_pairs(move.after, move.node, _M)
        goal = self._goal(move.after)
        if not self.given:  # Every query assumes the summary of nodes, so it must last.
            goal.append(formulas.stated(duties.of_state, node=move.summary["new"]))
        return premises, goal

    def _sends(self, formulas: DutyFormulas) -> _Part:
        move = AnyMove(_STATE)
        sent = any_message("sent")
        premises = self._of_move(formulas, move)
        premises.append(formulas.shown(duties.of_message, move=move.summary, sent=sent))
        premises.append(z3.Or([sent["kind"] == kind for kind in KINDS.values()]))
        goals = [*self.of_sent(move.after, move.node, sent)]
        # The model notes a sent message by its kind alone, so it must be the followed one.
        for kind in *BUFFERED, "change":
            is_noted = z3.And(sent["kind"] == KINDS[kind], move.is_due(kind))
            goals.append(z3.Implies(is_noted, is_followed(kind, sent)))
        return premises, goals
