"""Theorems about quorums and other thresholds, with counterexamples for lower thresholds.

Some theorems are about sets of nodes, such as two quorums and the faulty nodes.  Only the sizes of
the sets and their intersections matter.  These sizes are z3 variables, so a proof covers sets of
any size.

The other theorems are about an arbitrary label y and the evidence S (the signed predictions on
which the nodes agree).  An honest node predicts y, predicts another label, or abstains.  The
variables count these three kinds of honest nodes and the faulty nodes, both in total and in S.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import combinations

import z3

from poqi_checker.poqi_protocol.proofs.solver import Query, Theorem

Premises = Sequence[z3.BoolRef]
"""Formulas that are assumed to hold."""

NODES, FAULTS, QUORUM_SIZE = z3.Ints("N f quorum")
"""The number of nodes N, the maximum number of faulty nodes f, and the quorum size."""

LEAST_QUORUM = (2 * QUORUM_SIZE > NODES + FAULTS, 2 * (QUORUM_SIZE - 1) <= NODES + FAULTS)
"""Premises: the quorum size is the smallest integer above (N+f)/2, as in ``hardened``."""

EVERY_N = "every N and f, at most f faulty"
"""The bound shown in reports for a theorem that holds for all N and f."""
_BOUND = NODES >= 3 * FAULTS + 1


_LEAST = (NODES, FAULTS)
"""The numbers to minimise in a counterexample: first N, then f."""


def _n_and_f(model: z3.ModelRef) -> str:
    """Return N and f of a counterexample as text, such as ``N=4, f=1``."""
    return ", ".join(f"{size}={model.eval(size, model_completion=True)}" for size in _LEAST)


def fact(
    name: str,
    english: str,
    bound: str,
    given: Premises,
    condition: Premises,
    conclusion: z3.BoolRef,
    weaker: dict[str, Premises],
    describe: Callable[[z3.ModelRef], str] = _n_and_f,
) -> Theorem:
    """Return the theorem that ``given`` and ``condition`` together imply ``conclusion``.

    Args:
        name: the name of the theorem.
        english: the theorem as a sentence.
        bound: the condition on N and f, as text.
        given: the premises that are always assumed.
        condition: the premises that are claimed to be tight, such as a bound on N.
        conclusion: the statement that follows.
        weaker: weaker versions of ``condition``, by name, which show that ``condition`` is tight.
            z3 must find a counterexample for each version.  The counterexample with the smallest N
            and f is reported.
        describe: formats a counterexample as text.
    """
    implied = Query(name, (*given, *condition), conclusion, describe=describe)
    refuted = (
        replace(
            implied, name=f"not with {what}", premises=(*given, *other), valid=False, least=_LEAST
        )
        for what, other in weaker.items()
    )
    return Theorem(name, english, bound, (implied, *refuted))


_SETS = ("faulty", "one", "other")
"""The names of three sets of nodes: the faulty nodes, one quorum, and another quorum."""
_REGIONS = {
    frozenset(sets): z3.Int(" & ".join(sets) or "none")
    for count in (3, 2, 1, 0)
    for sets in combinations(_SETS, count)
}
"""The size of each region in the Venn diagram of the faulty nodes and two quorums.

For example, the region ``{"one", "other"}`` contains the honest nodes that are in both quorums.
"""


def _size(*sets: str) -> z3.ArithRef:
    """Return the size of the intersection of ``sets``, which are names from :data:`_SETS`."""
    return z3.Sum(*(size for region, size in _REGIONS.items() if region.issuperset(sets)))


_NODES = (
    *(size >= 0 for size in _REGIONS.values()),
    _size() == NODES,
    _size("faulty") <= FAULTS,
    FAULTS >= 0,
)
_TWO_QUORUMS = (*_NODES, _size("one") == QUORUM_SIZE, _size("other") == QUORUM_SIZE)
_MEET = _REGIONS[frozenset({"one", "other"})] >= 1
"""The formula "the two quorums share an honest node"."""


def _two_quorums(model: z3.ModelRef) -> str:
    """Describe two quorums and the faulty nodes of a counterexample, with nodes numbered from 0."""
    members: dict[str, list[str]] = {name: [] for name in _SETS}
    node = 0
    for region, size in _REGIONS.items():
        for _ in range(model.eval(size, model_completion=True).as_long()):
            for name in region:
                members[name].append(str(node))
            node += 1
    faulty, first, second = ("{" + ", ".join(nodes) + "}" for nodes in members.values())
    return f"{_n_and_f(model)}: quorums {first} and {second}, faulty {faulty}"


HONEST_FOR, HONEST_OTHER, HONEST_SILENT, FAULTY = z3.Ints(
    "honest_for honest_other honest_silent faulty"
)
"""The numbers of honest nodes that predict a fixed label y, predict another label, or abstain.

``FAULTY`` is the actual number of faulty nodes.
"""
S_FOR, S_OTHER, S_SILENT = z3.Ints("honest_for_in_S honest_other_in_S honest_silent_in_S")
"""The numbers of honest nodes in the evidence S that predict label y, another label, or none."""
S_FAULTY_FOR, S_FAULTY_OTHER, S_FAULTY_SILENT = z3.Ints(
    "faulty_for_in_S faulty_other_in_S faulty_silent_in_S"
)
"""The numbers of faulty nodes in the evidence S that predict label y, another label, or none."""

SUPPORTERS = S_FOR + S_FAULTY_FOR
"""The number of nodes in the evidence that predict a fixed label y."""
OBJECTORS = S_OTHER + S_FAULTY_OTHER
"""The number of nodes in the evidence that predict a label other than the fixed label y."""
SIZE = SUPPORTERS + OBJECTORS + S_SILENT + S_FAULTY_SILENT
"""The number of nodes in the evidence, including those that abstain."""

REJECTED = 2 * OBJECTORS >= NODES
"""The condition for rejecting a primary's label y: at least N/2 nodes predict other labels."""
ENOUGH = SUPPORTERS > FAULTS
"""The condition that more than f nodes in the evidence predict the label y."""
ACCEPTED = z3.And(z3.Not(REJECTED), ENOUGH)
"""The condition under which a view decides its primary's label y."""

_NODE_COUNTS = (
    HONEST_FOR + HONEST_OTHER + HONEST_SILENT + FAULTY == NODES,
    FAULTY <= FAULTS,
    *(number >= 0 for number in (HONEST_FOR, HONEST_OTHER, HONEST_SILENT, FAULTY, FAULTS)),
    *(number >= 0 for number in (S_FOR, S_OTHER, S_SILENT)),
    *(number >= 0 for number in (S_FAULTY_FOR, S_FAULTY_OTHER, S_FAULTY_SILENT)),
    S_FOR <= HONEST_FOR,
    S_OTHER <= HONEST_OTHER,
    S_SILENT <= HONEST_SILENT,
    S_FAULTY_FOR + S_FAULTY_OTHER + S_FAULTY_SILENT <= FAULTY,
    NODES >= 1,
)
VALID_EVIDENCE = (*_NODE_COUNTS, SIZE >= NODES - FAULTS)
"""Premises for valid evidence: at least N-f signers, and honest ones sign their true prediction."""
_ALL_ANSWER = HONEST_SILENT == 0
# The primary predicts y in the evidence, so y has at least one supporter.
_UNANIMOUS = (HONEST_OTHER == 0, _ALL_ANSWER, SUPPORTERS >= 1)
"""Premises: all honest nodes predict the same label, and the evidence contains it."""

ALL_HONEST_IN_S = (_ALL_ANSWER, S_FOR == HONEST_FOR, S_OTHER == HONEST_OTHER)
"""Premises: the evidence contains a label from every honest node, as in lock-step rounds."""
NEEDED_IN_ROUNDS = FAULTS + 1 - (NODES - SIZE)
"""The number of nodes that must predict a label, so that at least one of them is honest.

The number is f+1, minus one for each node missing from the evidence.  It applies only to lock-step
rounds, where a missing node must be faulty.
"""


def _same_evidence() -> Theorem:
    """Return the theorem that honest nodes have accepted the same predictions after f+1 rounds.

    The theorem is about the broadcast of signed predictions in lock-step rounds.
    """
    node = z3.DeclareSort("Node")
    n, m = z3.Consts("n m", node)
    honest = z3.Function("honest", node, z3.BoolSort())
    # accepts(n) is the round in which node n accepts a certain prediction.
    accepts = z3.Function("accepts", node, z3.IntSort())
    last = z3.Int("last")
    both = z3.And(honest(n), honest(m))
    passed_on = z3.Implies(z3.And(both, accepts(n) < last), accepts(m) <= accepts(n) + 1)
    # A message of the last round has more than f signers, so one of them is honest.
    signed_before = z3.Implies(
        z3.And(honest(n), accepts(n) == last, last >= FAULTS + 1),
        z3.Exists([m], z3.And(honest(m), accepts(m) < last)),
    )
    rules = (
        FAULTS >= 1,
        z3.ForAll([n], accepts(n) >= 1),
        z3.ForAll([n, m], passed_on),
        z3.ForAll([n], signed_before),
    )
    accepted = z3.And(both, accepts(n) <= last)
    return Theorem(
        "rounds-same-evidence",
        "After f+1 rounds, all honest nodes have accepted the same predictions.",
        EVERY_N,
        tuple(
            Query(
                f"{rounds} rounds",
                (*rules, last == rounds),
                z3.ForAll([n, m], z3.Implies(accepted, accepts(m) <= last)),
                valid,
                occurs=z3.And(accepted, n != m),
            )
            for rounds, valid in ((FAULTS + 1, True), (FAULTS, False))
        ),
    )


THRESHOLD_THEOREMS: tuple[Theorem, ...] = (
    fact(
        "quorums-meet",
        "Two quorums of more than (N+f)/2 nodes share an honest node.",
        EVERY_N,
        _TWO_QUORUMS,
        (2 * QUORUM_SIZE > NODES + FAULTS,),
        _MEET,
        {"quorums of (N+f)/2": (2 * QUORUM_SIZE == NODES + FAULTS, FAULTS >= 1, _BOUND)},
        _two_quorums,
    ),
    fact(
        "paper-quorums-meet",
        "Two of the published quorums of 2f+1 nodes share an honest node.",
        "N = 3f+1",
        (*_TWO_QUORUMS, QUORUM_SIZE == 2 * FAULTS + 1),
        (NODES == 3 * FAULTS + 1,),
        _MEET,
        {"N = 3f+2": (NODES == 3 * FAULTS + 2, FAULTS >= 1)},
        _two_quorums,
    ),
    fact(
        "honest-quorum",
        "The honest nodes alone are a quorum, so that nobody has to wait for a faulty node.",
        "N >= 3f+1",
        (FAULTS >= 0, *LEAST_QUORUM),
        (_BOUND,),
        NODES - FAULTS >= QUORUM_SIZE,
        {"N = 3f": (NODES == 3 * FAULTS, FAULTS >= 1)},
    ),
    fact(
        "honest-supporter",
        "A label with more than f supporters in S is predicted by an honest node.",
        EVERY_N,
        VALID_EVIDENCE,
        (ENOUGH,),
        S_FOR >= 1,
        {"f supporters": (SUPPORTERS >= FAULTS, _BOUND, FAULTS >= 1)},
    ),
    fact(
        "unanimity-accepts",
        "If all honest nodes predict y, a view decides y if its primary predicts y in S.",
        "N >= 3f+1",
        (*_NODE_COUNTS, *_UNANIMOUS),
        (SIZE >= NODES - FAULTS, _BOUND),
        ACCEPTED,
        {
            "N = 3f": (SIZE >= NODES - FAULTS, NODES == 3 * FAULTS, FAULTS >= 1),
            "evidence of N-f-1 nodes": (SIZE >= NODES - FAULTS - 1, _BOUND, FAULTS >= 1),
        },
    ),
    fact(
        "accepted-support",
        "If no honest node abstains, more than N/2-2f honest nodes predict a label that a view "
        "decides.",
        EVERY_N,
        (*VALID_EVIDENCE, _ALL_ANSWER, ENOUGH),
        (z3.Not(REJECTED),),
        2 * S_FOR > NODES - 4 * FAULTS,
        {"a primary from which half of the nodes differ": (2 * OBJECTORS == NODES, FAULTS >= 1)},
    ),
    fact(
        "majority-not-rejected",
        "A primary is never rejected if more than N/2 honest nodes predict its label.",
        EVERY_N,
        VALID_EVIDENCE,
        (2 * HONEST_FOR > NODES,),
        z3.Not(REJECTED),
        {"exactly N/2": (2 * HONEST_FOR == NODES, _BOUND)},
    ),
    fact(
        "strong-support",
        "A label that more than 2f honest nodes predict has more than f supporters in every S.",
        EVERY_N,
        VALID_EVIDENCE,
        (HONEST_FOR > 2 * FAULTS,),
        ENOUGH,
        {"2f honest nodes": (HONEST_FOR >= 2 * FAULTS, _BOUND, FAULTS >= 1)},
    ),
    fact(
        "rounds-honest-signer",
        "Of f+1 different signers, at least one is honest.",
        EVERY_N,
        _NODES,
        (_size("one") == FAULTS + 1,),
        _size("one") > _size("one", "faulty"),
        {"f signers": (_size("one") == FAULTS, FAULTS >= 1, NODES >= 2 * FAULTS + 1)},
    ),
    _same_evidence(),
    fact(
        "rounds-honest-supporter",
        "If S has every honest prediction and k nodes are missing in it, a label with f+1-k "
        "supporters is predicted by an honest node.",
        EVERY_N,
        (*VALID_EVIDENCE, SUPPORTERS >= 1),
        (*ALL_HONEST_IN_S, SUPPORTERS >= NEEDED_IN_ROUNDS),
        S_FOR >= 1,
        {
            "one supporter fewer": (
                *ALL_HONEST_IN_S,
                SUPPORTERS >= NEEDED_IN_ROUNDS - 1,
                NODES >= 2 * FAULTS + 1,
            ),
            "honest nodes that may be absent": (SUPPORTERS >= NEEDED_IN_ROUNDS, _BOUND),
        },
    ),
    fact(
        "rounds-unanimity",
        "If S has every honest prediction, and all of them are y, a view decides y if its primary"
        " predicts y.",
        "N >= 2f+1",
        (*VALID_EVIDENCE, *ALL_HONEST_IN_S, *_UNANIMOUS),
        (NODES >= 2 * FAULTS + 1,),
        ACCEPTED,
        {"N = 2f": (NODES == 2 * FAULTS, FAULTS >= 1)},
    ),
)
"""The theorems about quorums and other thresholds."""
