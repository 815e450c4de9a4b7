"""Prove what the plurality rule guarantees, for any N, f and number of labels.

The theorems are about a label y and any one other label z, so they cover all labels.  The number of
liars withstood is not restated here: z3 gets the term that the core's own functions compute.
"""

from collections.abc import Callable
from dataclasses import dataclass

import z3

from poqi_checker.poqi_protocol.proofs.quorums import (
    ALL_HONEST_IN_S,
    EVERY_N,
    FAULTS,
    HONEST_FOR,
    HONEST_OTHER,
    HONEST_SILENT,
    NEEDED_IN_ROUNDS,
    NODES,
    OBJECTORS,
    S_FOR,
    SUPPORTERS,
    VALID_EVIDENCE,
    fact,
)
from poqi_checker.poqi_protocol.proofs.solver import Query, Theorem
from poqi_core.protocols.plurality import liars_withstood, liars_withstood_with_weights

SUPPORT, RIVAL = z3.Ints("support votes_for_z")
"""The least number of votes with which a label can win, and the number of votes for z."""


def can_win(votes: z3.ArithRef, rival: z3.ArithRef, support: z3.ArithRef) -> z3.BoolRef:
    """Return the condition under which a label beats a rival if the tie-break favours it."""
    return z3.And(votes >= support, votes >= 1, votes >= rival)


def must_win(votes: z3.ArithRef, rival: z3.ArithRef, support: z3.ArithRef) -> z3.BoolRef:
    """Return the condition under which a label beats a rival, whatever scores and rewards."""
    return z3.And(votes >= support, votes > rival)


def _must_win_with_weights(
    votes: z3.ArithRef, rival: z3.ArithRef, support: z3.ArithRef
) -> z3.BoolRef:
    return z3.And(votes >= support, rival < support)


_EVIDENCE = (*VALID_EVIDENCE, RIVAL >= 0, RIVAL <= OBJECTORS)
_UNANIMOUS = (*_EVIDENCE, HONEST_OTHER == 0, HONEST_SILENT == 0, HONEST_FOR >= 1)


@dataclass(frozen=True)
class _Term:
    """A term of z3 with the operators of Python's integers that the core's formulas use."""

    term: z3.ArithRef

    def __add__(self, other: _Term) -> _Term:
        return _Term(self.term + other.term)

    def __sub__(self, other: _Term | int) -> _Term:
        return _Term(self.term - (other if isinstance(other, int) else other.term))

    def __floordiv__(self, other: int) -> _Term:
        assert other > 0, "z3 rounds down only if the divisor is positive"
        return _Term(self.term / other)

    def __abs__(self) -> _Term:
        return _Term(z3.If(self.term < 0, -self.term, self.term))


def _withstands(
    name: str,
    english: str,
    formula: Callable[[_Term, _Term, _Term], _Term],
    wins: Callable[[z3.ArithRef, z3.ArithRef, z3.ArithRef], z3.BoolRef],
) -> Theorem:
    """Return the theorem that y still ``wins`` after ``formula`` lies, but not after one more."""
    votes, runner_up, liars, lost, gained = z3.Ints("votes runner_up liars lost gained")
    withstood = formula(_Term(votes), _Term(runner_up), _Term(SUPPORT)).term
    winner = (SUPPORT >= 1, runner_up >= 0, wins(votes, runner_up, SUPPORT))
    # Each liar takes at most one vote from y, and gives at most one to z.
    lies = (runner_up >= RIVAL, liars <= withstood, lost <= liars, gained <= liars)
    one_more = withstood + 1
    return Theorem(
        name,
        english,
        "any votes",
        (
            Query(
                "so many are withstood",
                (*winner, *lies),
                wins(votes - lost, RIVAL + gained, SUPPORT),
                occurs=z3.And(lost > 1, gained > 1),
            ),
            Query(
                "one more is not",
                winner,
                z3.And(
                    one_more <= votes, z3.Not(wins(votes - one_more, runner_up + one_more, SUPPORT))
                ),
            ),
            Query(
                "none is withstood by a label that need not win",
                (SUPPORT >= 1, z3.Not(wins(votes, runner_up, SUPPORT))),
                withstood == 0,
            ),
        ),
    )


PLURALITY_THEOREMS: tuple[Theorem, ...] = (
    fact(
        "plurality-honest",
        "An honest node predicted the label that wins the plurality in S.",
        EVERY_N,
        (*_EVIDENCE, can_win(SUPPORTERS, RIVAL, SUPPORT)),
        (SUPPORT == FAULTS + 1,),
        S_FOR >= 1,
        {"a support of f": (SUPPORT == FAULTS, NODES >= 3 * FAULTS + 1)},
    ),
    fact(
        "plurality-unanimity",
        "If all honest nodes predict y, it wins the plurality in every S, without a tie.",
        "N >= 3f+1",
        _UNANIMOUS,
        (NODES >= 3 * FAULTS + 1,),
        must_win(SUPPORTERS, RIVAL, FAULTS + 1),
        {"N = 3f": (NODES == 3 * FAULTS,)},
    ),
    fact(
        "rounds-plurality",
        "If S has every honest prediction, and all of them are y, it wins the plurality without a "
        "tie.",
        "N >= 2f+1",
        (*_UNANIMOUS, *ALL_HONEST_IN_S),
        (NODES >= 2 * FAULTS + 1,),
        must_win(SUPPORTERS, RIVAL, NEEDED_IN_ROUNDS),
        {"N = 2f": (NODES == 2 * FAULTS,)},
    ),
    _withstands(
        "liars-withstood",
        "The winner of a plurality stays the same if as many voters as it withstands give any "
        "other answer, or none; one more can tie it or leave it without support.",
        liars_withstood,
        must_win,
    ),
    _withstands(
        "liars-withstood-weights",
        "If any weights choose among the labels with enough support, the winner stays the only "
        "such label with as many liars as it withstands, but not with one more.",
        liars_withstood_with_weights,
        _must_win_with_weights,
    ),
)
"""The theorems about the label with most votes (reading ``outcome=plurality``)."""
