"""Check that the count on tables (:mod:`.decisions`) still follows the core, which users edit.

Tests compare the count with the shipped core.  Any other core votes itself, sample by sample, on
the user's own table.  It also votes on a drawn table with many close votes, as a result says what
would happen if some models answered otherwise.
"""

from collections.abc import Iterator
from functools import cache, partial

import numpy as np

from poqi_common.core_edits import edited_rules
from poqi_core import HARDENED, Config, initial
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch
from poqi_core.node.step_outputs import Decided
from poqi_core.protocols import outcome_from_evidence, plurality, rules
from poqi_runner.arrays import row_slices
from poqi_runner.votes import Probabilities, SparseVotes
from poqi_runner.voting.decisions import UNDECIDED, Gate, decide
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import VoteTable, size_of
from poqi_runner.voting.weights import summable

_NODES, _FAULTS, _SAMPLES = 7, 2, 300


def are_voting_rules_shipped() -> bool:
    """Return whether the core is unedited, in its files and in memory."""
    return not edited_rules()


def difference_from_core(
    table: VoteTable, gate: Gate, scores: Probabilities | None, *, independent: bool
) -> str | None:
    """Say where the core decides otherwise than :func:`.decide`; None if it does not."""
    counted = decide(table, gate, scores=scores, independent=independent).labels
    labels = np.fromiter(labels_of_core(table, gate, scores, independent), dtype=np.int64)
    if differing := np.count_nonzero(labels != counted):
        return f"{differing:,} of these {len(labels):,} samples"
    return None if _counts_close_votes_alike() else "close votes"


def labels_of_core(
    table: VoteTable, gate: Gate, scores: Probabilities | None, independent: bool
) -> Iterator[int]:
    """Yield the label that the core decides for each sample."""
    models, samples = size_of(table)
    pooled = _pooled_scores(scores, samples)

    @cache
    def config_for(voters: int, cast: int) -> Config:
        faults = int(gate.faults_among(np.array([cast]))[0])
        nodes = max(voters if gate.faults is None else models, gate.min_support)
        return Rules(faults=faults, min_support=gate.min_support).config(nodes)

    rewards = [initial(config_for(models, models), 0).rewards[0]] * models
    for sample, (voters, labels) in enumerate(_votes_by_sample(table)):
        settings = config_for(len(voters), len(labels) - labels.count(ABSTAINS))
        held = tuple(rewards[model] for model in voters)
        evidence = tuple(SignedPrediction(node, sample, own) for node, own in enumerate(labels))
        outcome = outcome_from_evidence.compute_outcome(settings, sample, held, sample, evidence)
        label = next((fact.label for fact in outcome.facts if isinstance(fact, Decided)), UNDECIDED)
        if scores is not None:
            # Nodes sign no scores, so the outcome has none.  Only the plurality can use them.
            vote = partial(
                plurality.plurality,
                labels,
                settings.support(len(labels)),
                [*map(rules.in_parts, held)],
            )
            without_scores, with_scores = _label_of(vote()), _label_of(vote(next(pooled)))
            label = with_scores if label == without_scores else label
        yield label
        if not independent:
            for model, reward in zip(voters, outcome.rewards, strict=True):
                rewards[model] = reward


def _label_of(winner: plurality.Winner | None) -> int:
    return UNDECIDED if winner is None else winner.label


def _votes_by_sample(table: VoteTable) -> Iterator[tuple[list[int], list[int]]]:
    """Yield the voters of each sample, and their labels."""
    models, samples = size_of(table)
    if not isinstance(table, SparseVotes):
        for labels in table.reshape(models, samples).T:
            yield [*range(models)], labels.tolist()
        return
    order = np.argsort(table.sample, kind="stable")
    for votes in np.split(order, table.sample[order].searchsorted(np.arange(1, samples))):
        yield table.model[votes].tolist(), table.label[votes].tolist()


def _pooled_scores(scores: Probabilities | None, samples: int) -> Iterator[dict[int, float]]:
    """Yield for each sample the sum of each label's probabilities, rounded as the count does."""
    if scores is None:
        return
    for here in row_slices(samples, scores(slice(0, 1)).size):
        sums = summable(scores(here).astype(np.float64)).sum(axis=0) / summable(np.ones(1))
        yield from (dict(enumerate(row)) for row in sums.tolist())


def _counts_close_votes_alike() -> bool:
    """Return whether both give the same labels and rewards for a table with many close votes."""
    votes = np.random.default_rng(0).choice(
        [ABSTAINS, 0, 1, 2], size=(_NODES, _SAMPLES), p=[0.1, 0.4, 0.4, 0.1]
    )
    counted = decide(votes, Gate(_FAULTS))
    is_clear = np.array(counted.decided_by) == "consensus"
    wins = ((votes == counted.labels) & is_clear).sum(axis=1)

    settings = Config(_NODES, _FAULTS, HARDENED)
    evidence = tuple(
        SignedPrediction(node, 0, Batch(0, tuple(row))) for node, row in enumerate(votes.tolist())
    )
    first_rewards = initial(settings, 0).rewards
    outcome = outcome_from_evidence.compute_outcome(settings, 0, first_rewards, 0, evidence)
    labels = [UNDECIDED] * _SAMPLES
    for fact in outcome.facts:
        if isinstance(fact, Decided):
            labels[fact.sample] = fact.label
    rewards = [rules.EARNED * (1 + won) for won in wins.tolist()]
    return labels == counted.labels.tolist() and list(outcome.rewards) == rewards
