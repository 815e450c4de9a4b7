"""Decide when the proof of agreement replaces the search.

``docs/proofs.md`` lists what is proved for any number of nodes.  Where no proof applies,
:mod:`.evidence_engine` can check agreement on evidence by a search.
"""

from dataclasses import replace

from poqi_checker.poqi_protocol.core_assumptions.proof_rules_are_kept import keeps_to_proof
from poqi_checker.question import Question
from poqi_core.history import Facet
from poqi_core.properties import Property
from poqi_core.readings import HARDENED, SYNCHRONOUS


def evidence_first_applies(question: Question) -> bool:
    """Return whether the check of ``question`` should be split into two stages.

    The first stage shows that honest nodes agree on evidence.  The second checks the labels that
    they compute from the evidence.  The result is False if the split could be unsound or would not
    save time.
    """
    return agreement_is_proved(question) or (
        question.config.has_ballots
        and question.network == "asynchronous"
        and not question.unreduced
        and question.fault.forges
        and question.adversary_labels is None
        and question.adversary_evidence is None
        and all(entry.of_signed is None for entry in question.properties)
    )


def agreement_is_proved(question: Question) -> bool:
    """Return whether a proof shows that honest nodes agree on evidence.

    The proof must cover the question (:func:`proof_covers`).  The protocol's code, which may have
    been edited, must also follow the proof's rules (:mod:`.proof_rules_are_kept`).
    """
    return proof_covers(question) and keeps_to_proof(question.config)


def proof_covers(question: Question) -> bool:
    """Return whether the proof of agreement on evidence applies to ``question``.

    The proof covers the profiles ``hardened`` with N > 3f and ``synchronous`` with N > 2f.  The
    result is False if the question limits the number of ballots, restricts what faulty nodes can
    send, or asks for a specific engine.

    :func:`agreement_is_proved` also tests that the protocol's code follows the proof's rules.
    """
    # Ignore the reading ``outcome``: it affects the label, but not agreement on evidence.
    readings = replace(question.readings, outcome=HARDENED.outcome)
    if readings == HARDENED:
        enough = question.nodes > 3 * question.faults
    else:
        in_rounds = readings == SYNCHRONOUS and question.network == "rounds"
        enough = in_rounds and question.nodes > 2 * question.faults
    return (
        enough
        and question.engine == "auto"
        and (question.ballots, question.adversary_labels, question.adversary_evidence)
        == (None,) * 3
        and question.fault.forges
        and not question.drawn
        and (question.sweeps_placements or len(question.placements[0]) <= question.faults)
        and all(rests_on_evidence(question, entry) for entry in question.properties)
    )


_OUTCOMES = Facet.HISTORY | Facet.CONFLICTS | Facet.OUTCOMES | Facet.REWARDS
"""The parts of a node's record that can be computed from the evidence."""


def rests_on_evidence(question: Question, entry: Property) -> bool:
    """Return whether a property can be checked from the evidence that nodes agree on."""
    # Properties about the end of runs need evidence to be decided eventually.  Only broadcast
    # guarantees that, as it takes a fixed number of rounds.
    ends = question.config.has_broadcast or not entry.when_stuck
    return entry.of_evidence or (ends and entry.of_signed is None and not entry.facets & ~_OUTCOMES)
