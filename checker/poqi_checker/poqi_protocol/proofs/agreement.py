"""Prove agreement on evidence: an abstract model of honest nodes, and its inductive invariant.

z3 shows that every action of the model preserves the invariant, and that it implies agreement.

The model covers one sample.  A state records what honest nodes have signed, and an action adds a
signature.  Leaders, timers and each node's current ballot are abstracted away, since agreement does
not depend on them.  Faulty nodes can propose anything, so only the honest members of a quorum
count.  The guards of the actions are in :mod:`..conformance`, which also checks that the
protocol's code takes only steps of this model.

The only assumption about quorums is that two of them share an honest node.  :mod:`.quorums`
proves this assumption for quorums of more than (N+f)/2 nodes.

The protocol follows PBFT's view change (M. Castro and B. Liskov, "Practical Byzantine Fault
Tolerance", 1999).  To keep the z3 queries decidable, the model uses relations instead of functions,
a separate relation for certificates, and an abstract order of ballots (O. Padon, G. Losa, M. Sagiv
and S. Shoham, "Paxos made EPR: decidable reasoning about distributed protocols", 2017).
"""

from collections.abc import Mapping
from dataclasses import dataclass

import z3

from poqi_checker.poqi_protocol.conformance import guards
from poqi_checker.poqi_protocol.proofs.solver import Query, Theorem

NODE, QUORUM, BALLOT = map(z3.DeclareSort, ("Node", "Quorum", "Ballot"))
"""The z3 sorts of nodes, quorums and ballots.  :data:`MEMBER` relates nodes to quorums."""
VALUE = z3.DeclareSort("Value")
"""The z3 sort of evidence: sets of signed predictions on which nodes can agree."""


def _relation(name: str, *sorts: z3.SortRef) -> z3.FuncDeclRef:
    return z3.Function(name, *sorts, z3.BoolSort())


HONEST = _relation("honest", NODE)
"""HONEST(n): node n follows the protocol."""
MEMBER = _relation("member", NODE, QUORUM)
"""MEMBER(n, q): node n belongs to quorum q."""
BELOW = _relation("below", BALLOT, BALLOT)
"""BELOW(b, c): ballot b comes before ballot c."""
VALID = _relation("valid", VALUE)
"""VALID(v): evidence v contains signed predictions from at least N-f distinct nodes."""

PREPARED = _relation("prepared", NODE, BALLOT, VALUE)
"""PREPARED(n, b, v): honest node n has signed a prepare for evidence v in ballot b."""
CERTIFIED = _relation("certified", BALLOT, VALUE)
"""CERTIFIED(b, v): a quorum has signed prepares for evidence v in ballot b."""
COMMITTED = _relation("committed", NODE, BALLOT, VALUE)
"""COMMITTED(n, b, v): honest node n has signed a commit for evidence v in ballot b."""
LEFT = _relation("left", NODE, BALLOT)
"""LEFT(n, b): honest node n has signed a ballot change to a ballot after b."""
CHANGED = _relation("changed", NODE, BALLOT)
"""CHANGED(n, b): honest node n has signed a ballot change to ballot b."""
REPORTED = _relation("reported", NODE, BALLOT, BALLOT)
"""REPORTED(n, b, c): on entering ballot b, honest node n reported a lock from ballot c or later."""
DECIDED = _relation("decided", NODE, BALLOT, VALUE)
"""DECIDED(n, b, v): honest node n has decided evidence v, which a quorum committed in ballot b."""

CHANGING = (PREPARED, CERTIFIED, COMMITTED, LEFT, CHANGED, REPORTED, DECIDED)
"""The mutable relations, which make up the model's state.  Actions only add tuples to them."""

N, M = z3.Consts("n m", NODE)
Q, R = z3.Consts("q r", QUORUM)
B, C, D, E = z3.Consts("b c d e", BALLOT)
V, W = z3.Consts("v w", VALUE)


def after(formula: z3.BoolRef) -> z3.BoolRef:
    """Return ``formula`` as a statement about the next state.

    Each mutable relation is replaced by its primed version: ``prepared`` becomes ``prepared'``.
    """
    later = []
    for relation in CHANGING:
        sorts = [relation.domain(index) for index in range(relation.arity())]
        columns = [z3.Var(index, sort) for index, sort in enumerate(sorts)]
        later.append((relation, _relation(f"{relation.name()}'", *sorts)(*columns)))
    return z3.substitute_funs(formula, *later)


def honest_members(quorum: z3.ExprRef, formula: z3.BoolRef) -> z3.BoolRef:
    """Return the formula "every honest member of ``quorum`` satisfies ``formula``".

    In ``formula``, the variable :data:`M` stands for the member.
    """
    return z3.ForAll([M], z3.Implies(z3.And(MEMBER(M, quorum), HONEST(M)), formula))


def _no_later(ballot: z3.ExprRef, bound: z3.ExprRef) -> z3.BoolRef:
    """Return the formula ``ballot <= bound``."""
    return z3.Or(BELOW(ballot, bound), ballot == bound)


BACKGROUND = z3.And(
    # Ballots are totally ordered.
    z3.ForAll([B], z3.Not(BELOW(B, B))),
    z3.ForAll([B, C, D], z3.Implies(z3.And(BELOW(B, C), BELOW(C, D)), BELOW(B, D))),
    z3.ForAll([B, C], z3.Or(BELOW(B, C), BELOW(C, B), B == C)),
    # Two quorums share an honest node, so every quorum has one.
    z3.ForAll([Q, R], z3.Exists([N], z3.And(HONEST(N), MEMBER(N, Q), MEMBER(N, R)))),
)
"""The axioms about ballots and quorums."""

_NODE = z3.Const("node", NODE)
_BALLOT, _LOCK = z3.Consts("ballot lock", BALLOT)
_VALUE = z3.Const("value", VALUE)
_ROWS = {
    PREPARED: (_NODE, _BALLOT, _VALUE),
    CERTIFIED: (_BALLOT, _VALUE),
    COMMITTED: (_NODE, _BALLOT, _VALUE),
    LEFT: (_NODE, _BALLOT),
    CHANGED: (_NODE, _BALLOT),
    REPORTED: (_NODE, _BALLOT, _LOCK),
    DECIDED: (_NODE, _BALLOT, _VALUE),
}
"""Mutable relation -> one z3 variable for each of its arguments."""

INITIAL = z3.And(*(z3.ForAll(list(row), z3.Not(relation(*row))) for relation, row in _ROWS.items()))
"""The initial state: no honest node has signed anything."""


@dataclass(frozen=True)
class Action:
    """A guarded action of the model, such as "commit", as z3 formulas.

    Attributes:
        guard: the precondition.  Its free variables are the parameters of the action.
        additions: for each relation that the action changes, a formula that describes the added
            tuples.  For example, a commit adds ``(node, ballot, evidence)`` to :data:`COMMITTED`.
    """

    name: str
    guard: z3.BoolRef
    additions: Mapping[z3.FuncDeclRef, z3.BoolRef]

    @property
    def step(self) -> z3.BoolRef:
        """The transition formula: the guard holds, and the only change is the ``additions``."""
        updates = []
        for relation, row in _ROWS.items():
            rows = relation(*row)
            later = z3.Or(rows, self.additions[relation]) if relation in self.additions else rows
            updates.append(z3.ForAll(list(row), after(rows) == later))
        return z3.And(self.guard, *updates)


_PREPARES = {PREPARED: z3.And(_NODE == N, _BALLOT == B, _VALUE == V)}
_LEAVES = {
    LEFT: z3.And(_NODE == N, BELOW(_BALLOT, C)),
    CHANGED: z3.And(_NODE == N, _BALLOT == C),
}
_DECIDES = {DECIDED: z3.And(_NODE == N, _BALLOT == B, _VALUE == V)}

_VARIABLES = {str(variable): variable for variable in (N, M, B, C, D, E, V, W)}
_RELATIONS = {relation.name(): relation for relation in (BELOW, VALID, *CHANGING)}


def translated(formula: guards.Formula) -> z3.BoolRef:
    """Return a guard as a z3 formula, in which the variable :data:`Q` stands for its quorum."""
    match formula:
        case guards.Atom(relation, variables):
            return _RELATIONS[relation](*(_VARIABLES[variable] for variable in variables))
        case guards.Negation(body):
            return z3.Not(translated(body))
        case guards.Conjunction(parts):
            return z3.And(*map(translated, parts))
        case guards.ForAll(variable, body):
            return z3.ForAll([_VARIABLES[variable]], translated(body))
        case guards.InQuorum(body):
            return honest_members(Q, translated(body))


_ADDITIONS: Mapping[str, Mapping[z3.FuncDeclRef, z3.BoolRef]] = {
    "prepare-first": _PREPARES,
    "prepare-free": _PREPARES,
    "prepare-locked": _PREPARES,
    "certify": {CERTIFIED: z3.And(_BALLOT == B, _VALUE == V)},
    "commit": {COMMITTED: z3.And(_NODE == N, _BALLOT == B, _VALUE == V)},
    "change-free": _LEAVES,
    "change-locked": {**_LEAVES, REPORTED: z3.And(_NODE == N, _BALLOT == C, _no_later(_LOCK, D))},
    "decide": _DECIDES,
}

ACTIONS: tuple[Action, ...] = tuple(
    Action(name, translated(guard), _ADDITIONS[name]) for name, guard in guards.GUARDS.items()
)
"""The actions that honest nodes may take; ``docs/design/proofs.md`` describes each."""


@dataclass(frozen=True)
class Implication:
    """A universally quantified implication, with its wording in ``english``.

    The premise is kept separate so that z3 can check that the implication is not vacuous.
    """

    name: str
    english: str
    variables: tuple[z3.ExprRef, ...]
    premise: z3.BoolRef
    conclusion: z3.BoolRef

    @property
    def formula(self) -> z3.BoolRef:
        """The formula "for all values of the variables, the premise implies the conclusion"."""
        return z3.ForAll(list(self.variables), z3.Implies(self.premise, self.conclusion))

    @property
    def occurs(self) -> z3.BoolRef:
        """The formula "the premise is true for some values of the variables"."""
        return z3.Exists(list(self.variables), self.premise)


INVARIANT: tuple[Implication, ...] = (
    Implication(
        "one-prepare",
        "An honest node prepares at most one piece of evidence in a ballot.",
        (N, B, V, W),
        z3.And(PREPARED(N, B, V), PREPARED(N, B, W)),
        V == W,
    ),
    Implication(
        "valid-prepare",
        "An honest node prepares only valid evidence.",
        (N, B, V),
        PREPARED(N, B, V),
        VALID(V),
    ),
    Implication(
        "certified-by-quorum",
        "If evidence is certified in a ballot, all honest members of some quorum have prepared it"
        " there.",
        (B, V),
        CERTIFIED(B, V),
        z3.Exists([Q], honest_members(Q, PREPARED(M, B, V))),
    ),
    Implication(
        "commit-is-certified",
        "An honest node commits only evidence that is certified in the same ballot.",
        (N, B, V),
        COMMITTED(N, B, V),
        CERTIFIED(B, V),
    ),
    Implication(
        "change-leaves",
        "An honest node that has sent a ballot change has left every lower ballot.",
        (N, B, C),
        z3.And(CHANGED(N, C), BELOW(B, C)),
        LEFT(N, B),
    ),
    Implication(
        "change-reports",
        "The ballot change of an honest node reports a lock at least as recent as its commits in "
        "lower ballots.",
        (N, B, C, V),
        z3.And(CHANGED(N, C), BELOW(B, C), COMMITTED(N, B, V)),
        REPORTED(N, C, B),
    ),
    Implication(
        "prepared-is-safe",
        "If evidence is prepared in a ballot, no other evidence can be decided in a lower one: "
        "every quorum has an honest member that has left the lower ballot without committing the "
        "other evidence.",
        (B, C, V, W, R),
        z3.And(z3.Exists([N], PREPARED(N, C, W)), BELOW(B, C), V != W),
        z3.Exists([M], z3.And(MEMBER(M, R), HONEST(M), LEFT(M, B), z3.Not(COMMITTED(M, B, V)))),
    ),
    Implication(
        "decided-by-quorum",
        "If an honest node has decided evidence, all honest members of some quorum have committed"
        " it in one ballot.",
        (B, V),
        z3.Exists([N], DECIDED(N, B, V)),
        z3.Exists([Q], honest_members(Q, COMMITTED(M, B, V))),
    ),
    Implication(
        "one-decision",
        "An honest node decides a sample at most once.",
        (N, B, C, V, W),
        z3.And(DECIDED(N, B, V), DECIDED(N, C, W)),
        z3.And(B == C, V == W),
    ),
)
"""The conjuncts of the inductive invariant."""

CONCLUSIONS: tuple[Implication, ...] = (
    Implication(
        "agreement",
        "No two honest nodes decide different evidence for a sample.",
        (N, M, B, C, V, W),
        z3.And(DECIDED(N, B, V), DECIDED(M, C, W)),
        V == W,
    ),
    Implication(
        "valid-evidence",
        "An honest node decides only valid evidence.",
        (N, B, V),
        DECIDED(N, B, V),
        VALID(V),
    ),
)
"""The statements about agreement that follow from the invariant."""

HOLDS = z3.And(*(conjunct.formula for conjunct in INVARIANT))
"""The whole inductive invariant as one formula."""


def _initiation(conjunct: Implication) -> Query:
    """Return the base case: ``conjunct`` of the invariant holds in the initial state."""
    return Query(f"initially/{conjunct.name}", (BACKGROUND, INITIAL), conjunct.formula)


def _consecution(action: Action, conjunct: Implication) -> Query:
    """Return the inductive step: given the invariant, ``conjunct`` holds after ``action``.

    To rule out a vacuous proof, the query also checks that the conjunct's premise can hold after
    the action.
    """
    return Query(
        f"{action.name}/{conjunct.name}",
        (BACKGROUND, HOLDS, action.step),
        after(conjunct.formula),
        occurs=after(conjunct.occurs),
    )


_BOUND = "every N and f, at most f faulty"

AGREEMENT_THEOREMS: tuple[Theorem, ...] = (
    Theorem(
        "inductive-invariant",
        "Every step of an honest node keeps the invariant true, whatever faulty nodes send.",
        _BOUND,
        (
            *map(_initiation, INVARIANT),
            *(_consecution(action, conjunct) for action in ACTIONS for conjunct in INVARIANT),
        ),
    ),
    *(
        Theorem(
            wanted.name,
            wanted.english,
            _BOUND,
            (Query(wanted.name, (BACKGROUND, HOLDS), wanted.formula, occurs=wanted.occurs),),
        )
        for wanted in CONCLUSIONS
    ),
)
"""The theorems that the invariant is inductive and that it implies agreement."""
