"""Run the simulated nodes over all samples of a data set, and say on which labels they agree.

:mod:`poqi_runner.simulation.network` simulates the messages for one sample.  In the
repaired protocols, this simulation is *skipped* if a similar sample was simulated before
(:mod:`poqi_runner.simulation.equivalence`).  Two samples are *similar* if they have the same
leader, and each liar splits the nodes into the same groups by telling them different labels.

The labels and rewards of skipped samples are computed directly from the predictions, many samples
at once (:func:`poqi_core.protocols.outcome_from_evidence.compute_outcome`).
"""

import gc
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_core import Config, Label
from poqi_core.history import Entry
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import Batch
from poqi_core.node.step_outputs import Decided, DecisionRule
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_runner.arrays import row_slices
from poqi_runner.simulation.attacks import Attack, AttackView
from poqi_runner.simulation.equivalence import SimilarSamples
from poqi_runner.simulation.network import MessageExchange, SendingOrder, SentCounts
from poqi_runner.votes import labels_or_abstentions


@dataclass(frozen=True)
class NodeRun:
    """Result of an honest node.

    ``decided`` contains its decisions in order.  ``rewards`` contains the rewards of all nodes at
    the end, as this node counts them.
    """

    node: int
    samples: int
    decided: tuple[Decided, ...]
    rewards: tuple[Fraction, ...]

    @property
    def history(self) -> tuple[Entry, ...]:
        """The decided samples with their labels, in order."""
        return tuple(Entry(one.sample, one.label) for one in self.decided)

    @property
    def labels(self) -> tuple[Label | None, ...]:
        """The label that the node decided for each sample; None for an undecided sample.

        If the node decided a sample more than once, its first decision counts.
        """
        return tuple(one and one.label for one in self.first_decisions)

    @property
    def rules(self) -> tuple[DecisionRule | None, ...]:
        """The rule by which the node decided each sample, such as consensus; None if undecided.

        If the node decided a sample more than once, its first decision counts.
        """
        return tuple(one and one.rule for one in self.first_decisions)

    @property
    def first_decisions(self) -> list[Decided | None]:
        """The node's first decision about each sample; None for an undecided sample."""
        first: list[Decided | None] = [None] * self.samples
        for one in reversed(self.decided):
            # Faulty nodes can make a node decide a sample that does not exist.
            if one.sample < self.samples:
                first[one.sample] = one
        return first


class AgreedLabels(NamedTuple):
    """Labels on which all honest nodes agree.

    Attributes:
        labels: the label that every honest node decided for each sample, or -1 if they did not all
            decide the same label; int64, shape (samples,).
        decided_by: how each sample was decided: ``consensus``, ``experts``, ``most honest``,
            ``median``, ``tie-break``, ``undecided``, or ``disagreement`` if two honest nodes
            decided different labels.  If nodes reached the same label by different rules, the entry
            names the rule that comes later in this list.
    """

    labels: NDArray[np.int64]
    decided_by: tuple[str, ...]


@dataclass(frozen=True)
class SimulatedRun:
    """Result of a whole run.

    Attributes:
        honest: the results of the honest nodes, in ascending order of their numbers.
        interventions: the samples that the simulation gave up, because a node would have waited
            forever.
        sent_by_kind: message class name -> number of messages.  A broadcast counts once per
            recipient.
        sent_by_faulty: the number of messages that faulty nodes sent.
    """

    honest: tuple[NodeRun, ...]
    interventions: tuple[int, ...]
    sent_by_kind: dict[str, int]
    sent_by_faulty: int

    @property
    def has_one_history(self) -> bool:
        """True if all honest nodes decided the same labels in the same order."""
        # Nodes with equal decisions share one tuple (Simulation._results), so ids deduplicate them.
        different = {id(node.decided): node for node in self.honest}.values()
        return len(different) == 1 or len({node.history for node in different}) == 1

    @property
    def labels(self) -> NDArray[np.int64]:
        """The decided labels, or -1 for undecided samples; shape (honest nodes, samples)."""
        rows: dict[int, NDArray[np.int64]] = {}
        for node in self.honest:
            if id(node.decided) not in rows:
                labels = [-1 if label is None else label for label in node.labels]
                rows[id(node.decided)] = np.array(labels, dtype=np.int64)
        return np.stack([rows[id(node.decided)] for node in self.honest])

    @property
    def agreed(self) -> AgreedLabels:
        """The labels on which all honest nodes agree."""
        first, *others = {id(node.decided): node for node in self.honest}.values()
        if not others:
            rules = ["undecided" if rule is None else rule._value_ for rule in first.rules]
            return AgreedLabels(self.labels[0], tuple(rules))
        order, labels, decided_by = [*DecisionRule], [], []
        for decided in zip(
            first.first_decisions, *(node.first_decisions for node in others), strict=True
        ):
            decisions = [one for one in decided if one is not None]
            if len({one.label for one in decisions}) > 1:
                found = -1, "disagreement"
            elif len(decisions) < len(decided):
                found = -1, "undecided"
            else:
                found = (
                    decisions[0].label,
                    max((one.rule for one in decisions), key=order.index).value,
                )
            labels.append(found[0])
            decided_by.append(found[1])
        return AgreedLabels(np.array(labels, dtype=np.int64), tuple(decided_by))


def votes_in_protocol(config: Config, outputs: NDArray[np.float64]) -> NDArray[np.int64]:
    """Return the class for which each network votes by the rules of the protocol.

    If all classes have the same output, the network votes for class 0 in the paper (eq. 2, 3).  In
    the repaired protocols it does not vote, and the result is -1.

    ``outputs`` has the shape (..., classes).
    """
    return labels_or_abstentions(outputs) if config.uses_evidence else outputs.argmax(axis=-1)


class Simulation:
    """Simulated nodes that decide the samples of a data set.

    Attributes:
        predictions: the label of each node's own network, or -1 if all its outputs are equal;
            int64, shape (nodes, samples).
        signed: the label that honest nodes accept as each node's prediction, even if it is a lie;
            int64, shape (nodes, samples).
    """

    def __init__(
        self, config: Config, vectors: NDArray[np.float64], attack: Attack, network: SendingOrder
    ) -> None:
        """Create the nodes.

        ``config.keep_early`` must be True, and ``network`` must be empty.  ``vectors`` contains the
        softmax outputs, shape (nodes, samples, classes).
        """
        # Without a known last sample, nodes treat all samples alike, which the caches rely on.
        self.config = replace(config, samples=None)
        self._vectors = vectors
        self.predictions = votes_in_protocol(config, vectors)
        self.signed = self.predictions.copy() if attack.faulty else self.predictions
        self.attack = attack
        self._exchange = MessageExchange(self.config, attack.faulty, network)
        self._similar_samples = SimilarSamples(self.config, attack.faulty, network)
        self._sent: SentCounts = Counter()
        """Counts of the messages that the nodes would have sent for the skipped samples."""
        self._first_skipped = 0
        """First sample for which the nodes' decisions and rewards are not computed yet."""
        self._can_skip = self._are_in_same_state()
        """True if the next sample may reuse an earlier result instead of being simulated."""

    def run(
        self,
        watch: Callable[
            ["slice[int, int, None]", NDArray[np.float64]], object
        ] = lambda here, faulty_outputs: None,
        progress: Callable[[int], object] = lambda done: None,
    ) -> SimulatedRun:
        """Let the nodes decide all samples.

        Args:
            watch: called for each chunk of finished samples, with their slice and the outputs that
                faulty nodes sent for them: shape (faulty nodes, receivers, samples, classes).
            progress: called with the number of finished samples.
        """
        # The garbage collector would rescan the caches repeatedly, taking a quarter of the time.
        collects = gc.isenabled()
        gc.disable()
        try:
            self._run(watch, progress)
        finally:
            if collects:
                gc.enable()
        messages, sent = self._exchange.sent + self._sent, Counter[str]()
        for (kind, _), number in messages.items():
            sent[kind] += number
        return SimulatedRun(
            honest=self._results(),
            interventions=tuple(self._exchange.interventions),
            sent_by_kind=dict(sent.most_common()),
            sent_by_faulty=sum(n for (_, by_faulty), n in messages.items() if by_faulty),
        )

    def _run(
        self,
        watch: Callable[["slice[int, int, None]", NDArray[np.float64]], object],
        progress: Callable[[int], object],
    ) -> None:
        nodes, samples, classes = self._vectors.shape
        is_known = not self.attack.deceives and self._are_all_known()
        for here in row_slices(samples, classes):
            own = self._vectors[list(self.attack.faulty), np.newaxis, here]
            faulty_outputs = np.repeat(own, nodes, axis=1).astype(np.float64)
            for sample in () if is_known else range(here.start, here.stop):
                if self.attack.deceives:
                    faulty_outputs[:, :, sample - here.start] = self._faulty_outputs(sample)
                self._decide(sample, faulty_outputs[:, :, sample - here.start])
                progress(sample + 1)
            watch(here, faulty_outputs)
            progress(here.stop)
        self._compute_skipped(samples)

    def _faulty_outputs(self, sample: int) -> NDArray[np.float64]:
        """Return the outputs that faulty nodes send for a sample.

        Returns:
            Shape (faulty nodes, receivers, classes).
        """
        if self.attack.depends_on_rewards:
            self._compute_skipped(sample)
        vectors = self._vectors[:, sample].astype(np.float64)
        labels = self.signed[:, sample].tolist()
        rewards = tuple(self._exchange.books[0].rewards)
        return self.attack.show(AttackView(sample, vectors, labels, rewards))

    def _decide(self, sample: int, faulty_outputs: NDArray[np.float64]) -> None:
        """Let the nodes decide a sample, by simulating it or by reusing an earlier simulation.

        The simulation of any similar sample can be reused (see :class:`.SimilarSamples`).
        ``faulty_outputs`` contains the scores that faulty nodes send; shape (faulty nodes,
        receivers, classes).
        """
        labels = votes_in_protocol(self.config, faulty_outputs).tolist()
        claimed = dict(zip(self.attack.faulty, labels, strict=True))
        if not self._is_known(sample, claimed):
            self._compute_skipped(sample)
            self._exchange.simulate_sample(sample, self.signed[:, sample].tolist(), claimed)
            self._first_skipped = sample + 1
            self._can_skip = self._are_in_same_state()

    def _results(self) -> tuple[NodeRun, ...]:
        runs: list[NodeRun] = []
        samples = self.signed.shape[1]
        for books in self._exchange.books:
            decided = tuple(books.decided)
            same = (run.decided for run in runs if run.decided == decided)
            runs.append(NodeRun(books.node, samples, next(same, decided), tuple(books.rewards)))
        return tuple(runs)

    def _are_in_same_state(self) -> bool:
        return self._similar_samples.can_be_used and self._exchange.common_view() is not None

    def _are_all_known(self) -> bool:
        """Return whether it is enough to simulate one sample per leader, and skip the rest.

        If so, also add the message counts of all samples to ``_sent``.  Call this only if no node
        lies, because lies can make samples with the same leader differ.
        """
        nodes, samples = self.config.nodes, self.signed.shape[1]
        claimed = {node: [0] * nodes for node in self.attack.faulty}
        for first in range(min(nodes, samples)):
            known = self._similar_samples.result_for(first, claimed)
            if known is None:
                self._sent.clear()
                return False
            times = len(range(first, samples, nodes))
            self._sent.update({kind: times * sent for kind, sent in known.sent.items()})
        return True

    def _is_known(self, sample: int, claimed: Mapping[int, Sequence[Label]]) -> bool:
        """Return whether the simulation of a similar sample can stand in for that of ``sample``.

        If so, also record the sample's message counts and the liars' signed labels.
        :class:`.SimilarSamples` defines which samples are similar.

        ``claimed[node][receiver]`` is the label that a faulty node tells a receiver.
        """
        known = self._similar_samples.result_for(sample, claimed) if self._can_skip else None
        if known is None:
            return False
        self._sent.update(known.sent)
        for node, label in known.signed.items():
            self.signed[node, sample] = label
        return True

    def _compute_skipped(self, until: int) -> None:
        """Compute the decisions and rewards of the skipped samples before sample number ``until``.

        The messages for these samples were not simulated, so the results are computed directly from
        the signed predictions.
        """
        begin, self._first_skipped = self._first_skipped, until
        if begin == until:
            return
        view = self._exchange.common_view()
        assert view is not None, "samples are predicted only for nodes in the same state"
        signed = enumerate(self.signed[:, begin:until].tolist())
        evidence = tuple(
            SignedPrediction(node, begin, Batch(0, tuple(labels))) for node, labels in signed
        )
        rewards = tuple(self._exchange.books[0].rewards)
        outcome = compute_outcome(self.config, view, rewards, begin, evidence)
        decided = [fact for fact in outcome.facts if isinstance(fact, Decided)]
        for books in self._exchange.books:
            books.decided += decided
        self._exchange.start_at(until, outcome.view, outcome.rewards)
