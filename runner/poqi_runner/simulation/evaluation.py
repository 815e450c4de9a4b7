"""An evaluation: its settings, the simulated run beside simpler rules, and its report as JSON.

Accuracies are fractions of all samples, from 0 to 1.  A sample that a node leaves undecided counts
as wrong.  The simpler rules, such as a majority vote, need no protocol: every node computes a label
from the outputs that it has received.  In the weighted average, a node's weight is the accuracy of
that node's network on the evaluated samples.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from math import isnan
from time import perf_counter
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from poqi_core import Config, Readings
from poqi_core.node.step_outputs import DecisionRule
from poqi_core.version import format_fields
from poqi_runner.loading.checks import warnings_about_accuracy
from poqi_runner.loading.outputs import Outputs, Source
from poqi_runner.loading.truth import TrueLabels
from poqi_runner.provenance import Json
from poqi_runner.simulation.aggregation import (
    WEIGHTS,
    aggregated,
    argmax_labels,
    labels_or_abstentions,
    majority_vote,
    received,
)
from poqi_runner.simulation.attacks import ATTACKS, Attack
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.run import AgreedLabels, Simulation
from poqi_runner.voting.decisions import BY_KNOWN, BY_WEIGHTS


class SettingsError(ValueError):
    """Error in the settings of an evaluation, such as a faulty node that does not exist."""


@dataclass(frozen=True)
class Settings:
    """Settings of an evaluation.

    Attributes:
        faulty_nodes: the nodes that lie, in ascending order.
        assumed_faults: the number of liars that the protocol is configured to tolerate, f in the
            paper.  It determines the quorum.
        readings: the answers to questions that the paper leaves open.
        profile: the name of the profile that ``readings`` is based on, such as ``hardened``.
        network: a name in :data:`~poqi_runner.simulation.network.NETWORKS`.
        amplitude: the sum of each output vector that a faulty node sends.
        attack: a name in :data:`~poqi_runner.simulation.attacks.ATTACKS`; None if faulty nodes send
            the outputs of their own networks.
    """

    faulty_nodes: tuple[int, ...]
    assumed_faults: int
    readings: Readings
    profile: str
    network: str = "rounds"
    amplitude: float = 1.0
    seed: int = 0
    attack: str | None = "random"


def check_settings(settings: Settings, nodes: int) -> None:
    """Check that the settings of an evaluation are valid for this number of nodes.

    Raises:
        SettingsError: a faulty node does not exist, all nodes are faulty, the amplitude, the seed
            or the attack is not valid, or the protocol does not support the chosen network.
    """
    faulty = settings.faulty_nodes
    for node in faulty:
        if not 0 <= node < nodes:
            raise SettingsError(
                f"faulty node {node} does not exist; the {nodes} nodes are 0 to {nodes - 1}"
            )
    if len(set(faulty)) == nodes:
        raise SettingsError(
            f"all {nodes} nodes are faulty, so none is left to decide; leave one honest"
        )
    if not 0 < settings.amplitude < float("inf"):
        raise SettingsError(f"the amplitude must be a positive number, not {settings.amplitude}")
    if settings.seed < 0:
        raise SettingsError(f"the seed must be a whole number from 0, not {settings.seed}")
    if settings.attack is not None and settings.attack not in ATTACKS:
        known = ", ".join(ATTACKS)
        raise SettingsError(f"there is no attack {settings.attack!r}; the attacks are {known}")
    if settings.readings.agree_on == "broadcast" and settings.network != "rounds":
        raise SettingsError(
            "agree_on=broadcast counts the rounds in which messages arrive, but the network "
            f"{settings.network} has none; use the network rounds"
        )


def warnings_about_faults(settings: Settings) -> Iterator[str]:
    """Yield a warning if more nodes lie than the protocol is configured to tolerate."""
    if len(settings.faulty_nodes) > settings.assumed_faults:
        yield (
            f"{len(settings.faulty_nodes)} nodes lie, but the quorum tolerates only "
            f"{settings.assumed_faults}; honest nodes may decide wrong labels, or none"
        )


_Value = TypeVar("_Value")


@dataclass(frozen=True)
class DecidedBy:
    """Number of samples decided by each decision rule.

    Attributes:
        consensus: samples for which enough nodes accepted a proposal.
        experts: samples that the nodes with the highest rewards decided, because all proposals were
            rejected.
        most_honest: samples that the single node with the highest reward decided, because the nodes
            with the highest rewards did not agree.
        undecided: samples for which the nodes have no common label.
        tie_break: samples in which several labels had most votes, under the plurality rule.
        weights: samples in which weights overruled the majority.
        known: samples whose answer the user gave.
    """

    consensus: int
    experts: int
    most_honest: int
    undecided: int
    tie_break: int = 0
    weights: int = 0
    known: int = 0


@dataclass(frozen=True)
class Scores:
    """One value, such as an accuracy, for each aggregation rule and for the protocol (``poqi``)."""

    weighted_average: float
    majority: float
    median: float
    trimmed_mean: float
    geometric_median: float
    poqi: float


@dataclass(frozen=True)
class Accuracy(Scores):
    """Accuracy of the protocol, and of other rules such as a majority vote.

    An accuracy is the fraction of samples for which every honest node gets the true label.

    Attributes:
        nodes: the accuracy of each node's own network.  These are also the weights of the weighted
            average.  NaN if a voter of a crowd answers no sample with a true label.
        by_node: each honest node's accuracy under each rule; None for a faulty node.
    """

    nodes: tuple[float, ...]
    by_node: tuple[Scores | None, ...]


@dataclass(frozen=True)
class Messages:
    """Message counts of a run.  A broadcast counts once per recipient.

    Attributes:
        total: the messages of all nodes.
        by_faulty_nodes: the messages of faulty nodes.
        by_kind: the messages of all nodes, by message class name.
        per_decision: the mean number of messages per decided sample; None if no sample was decided.
    """

    total: int
    by_faulty_nodes: int
    by_kind: dict[str, int]
    per_decision: float | None


@dataclass(frozen=True)
class Evaluation:
    """Result of an evaluation.

    Attributes:
        sources: for each node, the file that contains its network's outputs.
        left_out: the names of files and models that were found but not used.
        labels: the file of the true labels; None if there are none.
        columns: the inferred role of each table column, such as true labels, by column name.
        layouts: descriptions of the tables' layouts, such as ``a column for each class``.
        other_files: the names of non-data files beside the outputs, such as ``README.md``.
        quorum: the number of matching votes needed to decide a label.
        accuracy: the accuracy of the protocol and of other rules.  If the true labels are unknown,
            it is measured against the majority vote of all networks.
        differing: the fraction of samples for which two honest nodes get different labels, under
            the protocol and under each aggregation rule, such as a majority vote.
        histories_identical: True if all honest nodes decided the same labels in the same order.
        disagreements: the number of samples for which two honest nodes decided different labels.
        partly_decided: the number of samples that only some honest nodes decided.
        decided_by: the number of samples per decision rule, such as consensus.  A sample is
            undecided unless every honest node decided the same label.
        decided_by_node: the same counts for each honest node on its own; None for a faulty node.
        agreed: for each sample, the label that all honest nodes decided, and how they decided it.
        signed: the label that each node has signed for each sample, or -1 if the node's network
            gives all classes the same score; int64, shape (nodes, samples).  Empty if no messages
            were simulated.
        interventions: the number of samples that the simulation gave up, because a node would have
            waited forever.
        rewards: the rewards of all nodes at the end, as the first honest node counts them.
        rewards_identical: True if all honest nodes count the same rewards.
        rewards_by_node: the rewards of all nodes at the end, as each honest node counts them; None
            for a faulty node.
        protocol_seconds: the time spent in the protocol alone.
        seconds: the time of the whole evaluation.
        warnings: messages about files that may have been misread.
        labelled: the number of samples with a true label, on which the accuracy is measured.
    """

    settings: Settings
    sources: tuple[Source, ...]
    left_out: tuple[str, ...]
    labels: str | None
    samples: int
    classes: int
    columns: dict[str, str]
    layouts: tuple[str, ...]
    other_files: tuple[str, ...]
    quorum: int
    accuracy: Accuracy
    differing: Scores
    histories_identical: bool
    disagreements: int
    partly_decided: int
    decided_by: DecidedBy
    decided_by_node: tuple[DecidedBy | None, ...]
    agreed: AgreedLabels
    signed: NDArray[np.int64]
    interventions: int
    rewards: tuple[float, ...]
    rewards_identical: bool
    rewards_by_node: tuple[tuple[float, ...] | None, ...]
    messages: Messages
    protocol_seconds: float
    seconds: float
    warnings: tuple[str, ...]
    labelled: int = 0


def evaluate(
    outputs: Outputs,
    labels: TrueLabels | None,
    settings: Settings,
    progress: Callable[[int], None] = lambda done: None,
) -> Evaluation:
    """Run the protocol over ``outputs``, and compare it with other rules such as a majority vote.

    ``labels`` is None if the true labels are unknown.  ``progress`` is called with the number of
    finished samples.

    Raises:
        SettingsError: a setting is not valid, such as a faulty node that does not exist.
        ConfigError: the number of nodes is too small for the assumed faults or the readings.
    """
    began = perf_counter()
    vectors, samples, faulty = outputs.vectors, outputs.samples, settings.faulty_nodes
    true = majority_vote(vectors) if labels is None else labels.values
    answers = labels_or_abstentions(vectors)
    # The number of correct answers of each node is its weight in the weighted average.
    known = np.full(samples, True) if labels is None else true >= 0
    right = ((answers == true) & known).sum(axis=1).astype(np.float64)
    simulation = simulation_of(vectors, settings)
    honest = [node for node in range(outputs.nodes) if node not in faulty]
    # The axes are the rules of Scores, the honest nodes and the samples.
    decided_labels = np.empty((6, len(honest), samples), dtype=np.int64)
    aggregating = 0.0

    def watch(here: "slice[int, int, None]", faulty_outputs: NDArray[np.float64]) -> None:
        nonlocal aggregating
        started = perf_counter()
        own_outputs = vectors[:, here].astype(np.float64)
        if not simulation.attack.deceives:  # All nodes have received the same outputs.
            found = aggregated(own_outputs, right, settings.assumed_faults)
            decided_labels[:-1, :, here] = found[:, np.newaxis]
        for row, node in enumerate(honest if simulation.attack.deceives else ()):
            seen = received(own_outputs, faulty_outputs, faulty, node)
            decided_labels[:-1, row, here] = aggregated(seen, right, settings.assumed_faults)
        aggregating += perf_counter() - started

    started = perf_counter()
    run = simulation.run(watch, progress)
    protocol_seconds = perf_counter() - started - aggregating
    decided_labels[-1] = run.labels
    correct, greatest = (decided_labels == true)[..., known], decided_labels.max(axis=1)
    least = np.where(decided_labels < 0, greatest[:, np.newaxis], decided_labels).min(axis=1)
    agreed = run.agreed
    decided_by = count_decisions(agreed.decided_by)
    undecided = decided_labels[-1] < 0
    sent = sum(run.sent_by_kind.values())
    decided = samples - decided_by.undecided
    rewards = [tuple(map(float, node.rewards)) for node in run.honest]

    def by_node(values: Iterable[_Value]) -> tuple[_Value | None, ...]:
        """Return ``values``, one for each honest node, with None inserted for each faulty node."""
        found = dict(zip(honest, values, strict=True))
        return tuple(found.get(node) for node in range(outputs.nodes))

    return Evaluation(
        settings=settings,
        sources=outputs.sources,
        left_out=outputs.left_out,
        labels=None if labels is None else str(labels.path),
        samples=samples,
        classes=outputs.classes,
        columns={name: str(role) for name, role in outputs.columns.items()},
        layouts=outputs.layouts,
        other_files=outputs.other_files,
        quorum=simulation.config.quorum,
        accuracy=Accuracy(
            **asdict(Scores(*correct.all(axis=1).mean(axis=1).tolist())),
            nodes=tuple((right / known.sum()).tolist()),
            by_node=by_node(Scores(*shares) for shares in correct.mean(axis=2).T.tolist()),
        ),
        differing=Scores(*(least < greatest).mean(axis=1).tolist()),
        histories_identical=run.has_one_history,
        disagreements=agreed.decided_by.count("disagreement"),
        partly_decided=int((undecided.any(axis=0) & ~undecided.all(axis=0)).sum()),
        decided_by=decided_by,
        decided_by_node=by_node(
            count_decisions([rule and rule.value for rule in node.rules]) for node in run.honest
        ),
        agreed=agreed,
        signed=simulation.signed,
        interventions=len(run.interventions),
        rewards=rewards[0],
        rewards_identical=len(set(rewards)) == 1,
        rewards_by_node=by_node(rewards),
        messages=Messages(
            sent, run.sent_by_faulty, run.sent_by_kind, sent / decided if decided else None
        ),
        protocol_seconds=protocol_seconds,
        seconds=perf_counter() - began,
        warnings=outputs.warnings
        if labels is None
        else outputs.warnings
        + warnings_about_accuracy(outputs.names, argmax_labels(vectors), true, outputs.classes),
        labelled=0 if labels is None else int(known.sum()),
    )


def simulation_of(vectors: NDArray[np.float64], settings: Settings) -> Simulation:
    """Create the simulated nodes and their network, before the first sample.

    ``vectors`` contains the softmax outputs, shape (nodes, samples, classes).

    Raises:
        SettingsError: a setting is not valid, such as a faulty node that does not exist.
        ConfigError: the number of nodes is too small for the assumed faults or the readings.
    """
    nodes = len(vectors)
    check_settings(settings, nodes)
    config = Config(nodes, settings.assumed_faults, settings.readings, keep_early=True)
    faulty = settings.faulty_nodes
    kind = ATTACKS[settings.attack] if faulty and settings.attack is not None else Attack
    attack = kind(faulty, settings.seed, settings.amplitude)
    return Simulation(config, vectors, attack, NETWORKS[settings.network](settings.seed))


def count_decisions(rules: Sequence[str | None]) -> DecidedBy:
    """Count the samples that each decision rule decided.

    Args:
        rules: for each sample the value of a :class:`~poqi_core.node.step_outputs.DecisionRule`.
            Other strings and None count as undecided.
    """
    count = Counter(rules)
    named = DecisionRule.CONSENSUS, DecisionRule.EXPERTS, DecisionRule.MOST_HONEST
    by_votes, tie_break = [count[rule.value] for rule in named], count[DecisionRule.TIE_BREAK.value]
    otherwise = tie_break, count[BY_WEIGHTS], count[BY_KNOWN]
    undecided = len(rules) - sum(by_votes) - sum(otherwise)
    consensus, experts, most_honest = by_votes
    return DecidedBy(consensus, experts, most_honest, undecided, *otherwise)


def as_json(evaluation: Evaluation) -> dict[str, Json]:
    """Convert an evaluation to a JSON object, omitting the per-sample labels."""
    no_labels = np.empty(0, dtype=np.int64)  # asdict would copy them, one by one.
    brief = replace(evaluation, agreed=AgreedLabels(no_labels, ()), signed=no_labels)
    document: dict[str, Json] = asdict(brief)
    accuracy: dict[str, Json] = asdict(evaluation.accuracy)
    accuracy["nodes"] = [None if isnan(share) else share for share in evaluation.accuracy.nodes]
    settings, labels = evaluation.settings, evaluation.labels
    del (
        document["agreed"],
        document["signed"],
        document["settings"],
        document["sources"],
        document["quorum"],
    )
    return {
        **format_fields(4, "schema"),
        **document,
        "accuracy": None if labels is None else accuracy,
        "configuration": {
            "nodes": len(evaluation.sources),
            "assumed_faults": settings.assumed_faults,
            "quorum": evaluation.quorum,
            "faulty_nodes": [*settings.faulty_nodes],
            "attack": settings.attack if settings.faulty_nodes else None,
            "amplitude": settings.amplitude,
            "network": settings.network,
            "seed": settings.seed,
            "profile": settings.profile,
            "readings": {
                name: value if isinstance(value, int) else str(value)
                for name, value in settings.readings.items()
            },
            "weights": WEIGHTS,
        },
        "outputs": [
            {
                "node": node,
                "name": source.name,
                "file": str(source.path),
                "kind": source.kind,
            }
            for node, source in enumerate(evaluation.sources)
        ],
        "labels": None if labels is None else {"file": labels},
    }


def changes_of(readings: Readings, profile: Readings) -> list[str]:
    """List the ``readings`` that differ from a profile, in the form NAME=VALUE."""
    return [f"{name}={value}" for name, value in readings.items() if value != profile.value(name)]
