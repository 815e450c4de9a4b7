"""Check that the count on tables (:mod:`.decisions`) still follows the core, which users edit."""

from functools import cache

import numpy as np

from poqi_core import HARDENED, Config, initial
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch
from poqi_core.node.step_outputs import Decided
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.protocols.rules import EARNED
from poqi_runner.voting.decisions import UNDECIDED, Gate, decide

_NODES, _FAULTS, _SAMPLES = 7, 2, 300


@cache
def counts_like_the_core() -> bool:
    """Return whether both give the same labels and rewards for a table with many close votes."""
    votes = np.random.default_rng(0).choice(
        [ABSTAINS, 0, 1, 2], size=(_NODES, _SAMPLES), p=[0.1, 0.4, 0.4, 0.1]
    )
    counted = decide(votes, Gate(_FAULTS))
    is_clear = np.array(counted.decided_by) == "consensus"
    wins = ((votes == counted.labels) & is_clear).sum(axis=1)

    config = Config(_NODES, _FAULTS, HARDENED)
    evidence = tuple(
        SignedPrediction(node, 0, Batch(0, tuple(row))) for node, row in enumerate(votes.tolist())
    )
    outcome = compute_outcome(config, 0, initial(config, 0).rewards, 0, evidence)
    labels = [UNDECIDED] * _SAMPLES
    for fact in outcome.facts:
        if isinstance(fact, Decided):
            labels[fact.sample] = fact.label
    rewards = [EARNED * (1 + won) for won in wins.tolist()]
    return labels == counted.labels.tolist() and list(outcome.rewards) == rewards
