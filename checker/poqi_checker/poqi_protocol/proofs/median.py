"""Prove that the median lies between two honest predictions, for any N and f.

If nodes predict numbers, the protocol decides their median.  The z3 variables describe the numbers
in the evidence as a list sorted in ascending order, indexed from 0.  At most f of them are lies, so
the lowest honest number is among the first f+1, and the highest among the last f+1.
"""

from collections.abc import Sequence
from itertools import permutations

import z3

from poqi_checker.poqi_protocol.proofs.quorums import EVERY_N, FAULTS, NODES, fact
from poqi_checker.poqi_protocol.proofs.solver import Theorem

ASCENDING = z3.Function("ascending", z3.IntSort(), z3.IntSort())
"""ASCENDING(i): the i-th smallest predicted number in the evidence, counting from 0."""
COUNT, SUPPORT = z3.Ints("count support")
"""The number of predictions in the evidence, and the support that their median needs.

The median is decided only if at least SUPPORT predictions are at or below it, and at least SUPPORT
are at or above it.
"""
LOWEST_HONEST, HIGHEST_HONEST = z3.Ints("lowest_honest highest_honest")
"""The indices of the lowest and the highest honest prediction in the sorted evidence."""

LOW, HIGH = ASCENDING((COUNT - 1) / 2), ASCENDING(COUNT / 2)
"""The two middle values of the sorted predictions, which coincide if their count is odd.

z3's integer division rounds down.
"""
MEDIAN = (LOW + HIGH) / 2
IS_SUPPORTED = ASCENDING(SUPPORT - 1) <= ASCENDING(COUNT - SUPPORT)
"""The condition under which the protocol decides the median.

With k = :data:`SUPPORT`, the k-th lowest prediction must not exceed the k-th highest.  Then at
least k predictions are at or below the median, and at least k are at or above it.
"""

_PLACES = (
    SUPPORT - 1,
    COUNT - SUPPORT,
    (COUNT - 1) / 2,
    COUNT / 2,
    LOWEST_HONEST,
    HIGHEST_HONEST,
)
_NUMBERS = (
    FAULTS >= 0,
    COUNT <= NODES,
    COUNT >= SUPPORT,
    SUPPORT >= 1,
    # The list is sorted.  Stating this for the indices that the theorems use is enough.
    *(
        z3.Implies(place <= other, ASCENDING(place) <= ASCENDING(other))
        for place, other in permutations(_PLACES, 2)
    ),
)
_AT_MOST_F_LIES = (
    LOWEST_HONEST >= 0,
    LOWEST_HONEST <= FAULTS,
    LOWEST_HONEST <= HIGHEST_HONEST,
    HIGHEST_HONEST < COUNT,
    HIGHEST_HONEST >= COUNT - 1 - FAULTS,
)
_LIES_BELOW, _LIES_ABOVE = LOWEST_HONEST, COUNT - 1 - HIGHEST_HONEST
"""The numbers of lies below the lowest honest prediction and above the highest."""


def _shown(model: z3.ModelRef) -> str:
    """Return N, f and the predicted numbers of a counterexample as text.

    A star marks the lowest and the highest honest prediction.
    """

    def value(term: z3.ArithRef) -> int:
        return int(model.eval(term, model_completion=True).as_long())

    honest: Sequence[int] = value(LOWEST_HONEST), value(HIGHEST_HONEST)
    numbers = ", ".join(
        f"{value(ASCENDING(index))}{'*' if index in honest else ''}"
        for index in range(value(COUNT))
    )
    return f"N={value(NODES)}, f={value(FAULTS)}: numbers {numbers} (honest: *)"


MEDIAN_THEOREMS: tuple[Theorem, ...] = (
    fact(
        "median-between",
        "If more than f numbers in S are at most the median, and more than f are at least the "
        "median, then the median lies between two honest numbers.",
        EVERY_N,
        (*_NUMBERS, *_AT_MOST_F_LIES, IS_SUPPORTED),
        (SUPPORT == FAULTS + 1,),
        z3.And(ASCENDING(LOWEST_HONEST) <= MEDIAN, ASCENDING(HIGHEST_HONEST) >= MEDIAN),
        {"f numbers": (SUPPORT == FAULTS, NODES >= 3 * FAULTS + 1)},
        _shown,
    ),
    fact(
        "median-decided",
        "Of 2f+1 numbers or more, more than f are at most their median, and more than f are at "
        "least their median.",
        EVERY_N,
        (*_NUMBERS, SUPPORT == FAULTS + 1),
        (COUNT >= 2 * FAULTS + 1,),
        IS_SUPPORTED,
        {"2f numbers": (COUNT == 2 * FAULTS, NODES >= 3 * FAULTS + 1)},
    ),
    fact(
        "median-unanimity",
        "If all honest nodes predict the same number, it is decided with every S.",
        "N >= 3f+1",
        (
            *_NUMBERS,
            *_AT_MOST_F_LIES,
            SUPPORT == FAULTS + 1,
            _LIES_BELOW + _LIES_ABOVE <= FAULTS,
            ASCENDING(LOWEST_HONEST) == ASCENDING(HIGHEST_HONEST),
        ),
        # The evidence has predictions of at least N-f nodes, and only faulty nodes abstain.
        (COUNT - _LIES_BELOW - _LIES_ABOVE >= NODES - 2 * FAULTS, NODES >= 3 * FAULTS + 1),
        z3.And(IS_SUPPORTED, ASCENDING(LOWEST_HONEST) == MEDIAN),
        {
            "N = 3f": (
                COUNT - _LIES_BELOW - _LIES_ABOVE >= NODES - 2 * FAULTS,
                NODES == 3 * FAULTS,
            )
        },
        _shown,
    ),
)
"""The theorems about the median of numbers (reading ``outcome=median``)."""
