"""Evaluate models by the direct vote of :func:`poqi.agree`, without simulating any message.

If no node lies and all messages arrive in rounds, every node holds the same signed answers.  The
report then has the fields of a simulation, in time that grows with the votes.
"""

from collections import Counter
from dataclasses import asdict
from math import nan
from time import perf_counter

import numpy as np
from numpy.typing import NDArray

from poqi_core import PROFILES, Config
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.thresholds import most_faults
from poqi_runner.answers.votes import NodeAnswers
from poqi_runner.arrays import row_slices
from poqi_runner.loading.outputs import LoadedAnswers
from poqi_runner.loading.truth import TrueLabels
from poqi_runner.simulation.aggregation import aggregated
from poqi_runner.simulation.evaluation import (
    Accuracy,
    Evaluation,
    Messages,
    Scores,
    Settings,
    count_decisions,
)
from poqi_runner.simulation.run import AgreedLabels
from poqi_runner.voting.certainty import Evidence, certainty_of
from poqi_runner.voting.decisions import Gate, decide
from poqi_runner.voting.result import Agreement
from poqi_runner.voting.tally import Integers, is_mostly_empty, matches_of
from poqi_runner.voting.vote import Rules, vote
from poqi_runner.voting.weights import Weights

_MOST_LISTED = 100
"""Number of nodes up to which the report repeats the same rewards for each node."""


def needs_no_messages(settings: Settings, nodes: int) -> bool:
    """Return whether the direct vote can stand in for a simulation with these settings."""
    return (
        settings.readings == PROFILES[settings.profile]
        and settings.readings.outcome == "plurality"
        and not settings.faulty_nodes
        and settings.network == Settings.network
        and 0 <= settings.assumed_faults <= most_faults(nodes)
    )


def evaluate_directly(
    answers: NodeAnswers,
    labels: TrueLabels | None,
    settings: Settings,
    rules: Rules,
    origin: LoadedAnswers,
) -> tuple[Evaluation, Agreement]:
    """Let the models vote, and compare the result with other rules if ``labels`` are known.

    ``origin`` says from which files and columns the answers were read.

    Raises:
        ValueError: the weights in ``rules`` do not fit the models.
    """
    began = perf_counter()
    agreement = vote(answers, rules)
    protocol_seconds = perf_counter() - began
    nodes, samples = answers.votes.shape[:2]
    majority = decide(answers.votes, Gate(0), independent=True).labels
    true = majority if labels is None else labels.values
    known = true != ABSTAINS
    right, answered = matches_of(answers.votes, true)
    is_excused = labels is None or is_mostly_empty(answers.votes)
    asked = answered if is_excused else np.full(nodes, np.count_nonzero(known))
    own = right / np.where(asked > 0, asked, nan)
    scores = Scores(*[nan] * 6)
    if labels is not None:
        found = (
            *_baselines(answers, majority, np.nan_to_num(own), agreement.faults),
            agreement.labels,
        )
        scores = Scores(*(float((one == true)[known].mean()) for one in found))
    earning = np.where(agreement.tied | agreement.overruled, ABSTAINS, agreement.labels)
    rewards = tuple((1.0 + matches_of(answers.votes, earning)[0]).tolist())
    config = Config(nodes, settings.assumed_faults, settings.readings)
    decided_by = count_decisions(agreement.decided_by)
    sent = Counter({kind: samples * each for kind, each in _messages_of_sample(config).items()})
    decided = samples - decided_by.undecided
    evaluation = Evaluation(
        settings=settings,
        sources=origin.sources,
        left_out=origin.left_out,
        labels=None if labels is None else str(labels.path),
        samples=samples,
        classes=origin.classes,
        columns={name: str(role) for name, role in origin.columns.items()},
        layouts=origin.layouts,
        other_files=origin.other_files,
        quorum=config.quorum,
        accuracy=Accuracy(**asdict(scores), nodes=tuple(own.tolist()), by_node=(scores,) * nodes),
        differing=Scores(*[0.0] * 6),
        histories_identical=True,
        disagreements=0,
        partly_decided=0,
        decided_by=decided_by,
        decided_by_node=(decided_by,) * nodes,
        agreed=AgreedLabels(agreement.labels, agreement.decided_by),
        signed=np.empty((0, samples), dtype=np.int64),
        interventions=0,
        rewards=rewards,
        rewards_identical=True,
        rewards_by_node=(rewards,) * nodes if nodes <= _MOST_LISTED else (),
        messages=Messages(
            sent.total(), 0, dict(+sent), sent.total() / decided if decided else None
        ),
        protocol_seconds=protocol_seconds,
        seconds=perf_counter() - began,
        warnings=answers.warnings,
        labelled=0 if labels is None else int(known.sum()),
    )
    return evaluation, agreement


def _baselines(
    answers: NodeAnswers, majority: Integers, weights: NDArray[np.float64], faults: int | None
) -> Integers:
    """Return the labels of the simpler rules, in the order of :func:`aggregated`."""
    nodes, samples = answers.votes.shape[:2]
    if answers.scores is not None:
        trimmed = most_faults(nodes) if faults is None else faults
        pieces = row_slices(samples, answers.scores(slice(0, 1)).size // 8)
        scores = (answers.scores(here).astype(np.float64) for here in pieces)
        return np.hstack([aggregated(some, weights, trimmed) for some in scores])
    # Of votes, each of these means favours the majority's label, unless it drops all of its votes.
    # Then all classes are tied, and the first wins.
    cast, support, *_ = certainty_of(Evidence(answers.votes, Gate()), majority)
    weighted = decide(answers.votes, Gate(0), weights=Weights(weights), independent=True).labels
    median = np.where(2 * support >= cast, majority, 0)
    trimmed_mean = np.where(support >= Gate(faults).support(cast), majority, 0)
    return np.stack([weighted, majority, median, trimmed_mean, majority])


def _messages_of_sample(config: Config) -> dict[str, int]:
    """Return how many messages of each kind honest nodes send for a sample."""
    others = config.nodes - 1
    pairs = config.nodes * others
    if not config.has_ballots:
        return {"Relay": pairs * others if config.faults else pairs}
    to_all = dict.fromkeys(("EvidencePrepare", "EvidenceCommit", "DecisionProof"), pairs)
    return to_all | dict.fromkeys(("SignedPrediction", "Proposal"), others)
