"""Prove agreement on evidence with an inductive invariant.

z3 shows that every action of :mod:`.agreement_model` preserves the invariant, and that the
invariant implies agreement.
"""

from dataclasses import dataclass

import z3

from poqi_checker.poqi_protocol.proofs.agreement_model import (
    ACTIONS,
    BACKGROUND,
    BELOW,
    CERTIFIED,
    CHANGED,
    COMMITTED,
    DECIDED,
    HONEST,
    INITIAL,
    LEFT,
    MEMBER,
    PREPARED,
    REPORTED,
    VALID,
    Action,
    B,
    C,
    M,
    N,
    Q,
    R,
    V,
    W,
    after,
    honest_members,
)
from poqi_checker.poqi_protocol.proofs.solver import Query, Theorem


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
