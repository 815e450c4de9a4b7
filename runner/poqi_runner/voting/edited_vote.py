"""The vote on a table if the core is edited: simulated nodes take every step of every sample.

The count in :mod:`.decisions` is a fast form of the shipped rules, and knows nothing of an edit.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from functools import cache
from itertools import repeat
from typing import NamedTuple

import numpy as np

from poqi_core import Config, Label, initial
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols import plurality
from poqi_core.protocols.rules import in_parts
from poqi_runner.arrays import row_slices
from poqi_runner.errors import DataError
from poqi_runner.simulation.network import NodeCopy, SendingOrder
from poqi_runner.simulation.plain import PlainExchange
from poqi_runner.simulation.run import NodeRun, SimulatedRun
from poqi_runner.votes import Probabilities, SparseVotes
from poqi_runner.voting.decisions import UNDECIDED, Decisions, Gate
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import VoteTable, size_of
from poqi_runner.voting.weights import summable

MOST_NODES = 100
"""The most nodes that are simulated for a sample, which then takes seconds."""


class _SampleResult(NamedTuple):
    """The label that all nodes have decided for a sample, and by which rule."""

    label: Label
    decided_by: str


def decide_by_nodes(
    table: VoteTable, gate: Gate, rules: Rules, scores: Probabilities | None, *, independent: bool
) -> tuple[Decisions, SimulatedRun | None]:
    """Let honest nodes decide what :func:`.decide` would count, without weights.

    The run is None unless the same nodes decide all samples, one after the other.

    Raises:
        DataError: a sample has too many voters to simulate them.
    """
    nodes = _SimulatedVoters(size_of(table)[0], gate, rules, independent)
    results = []
    pooled = _pool_scores(scores, size_of(table)[1])
    for labels, sums in zip(_list_votes_by_sample(table), pooled, strict=True):
        results.append(nodes.decide(labels, sums))
    labels_by_sample = np.array([result.label for result in results], dtype=np.int64)
    return Decisions(labels_by_sample, tuple(result.decided_by for result in results)), nodes.run


class _SimulatedVoters:
    """The nodes of a vote.  In a crowd, each sample has its own: the voters who answer it."""

    def __init__(self, models: int, gate: Gate, rules: Rules, independent: bool) -> None:
        self._models = models
        self._gate = gate
        self._rules = rules
        self._independent = independent
        self._sample = 0
        self._rewards: dict[int, Fraction] = {}
        """Model -> its reward, once it has voted."""
        self._lasting: PlainExchange | None = None
        """The nodes, if they stay for all samples and so keep their whole state."""
        self._config = cache(self._make_config)
        self._decide_alone = cache(self._decide_first_sample)
        if gate.faults is not None and not independent:
            config = self._config(models)
            self._lasting = _start_nodes(config, 0, initial(config, 0).rewards)

    def _make_config(self, nodes: int) -> Config:
        if nodes > MOST_NODES:
            raise DataError(
                f"edited rules need a simulated node for each voter, which works for up to "
                f"{MOST_NODES} voters, not {nodes:,}; use fewer, or undo the edit"
            )
        faults = int(self._gate.faults_among(np.array([nodes]))[0])
        return self._rules._replace(faults=faults).config(nodes)

    def decide(
        self, votes: Mapping[int, Label], scores: Mapping[Label, float] | None
    ) -> _SampleResult:
        """Decide the next sample from each model's label, and the sum of each label's scores."""
        voters = list(votes if self._gate.faults is None else range(self._models))
        if len(voters) < self._gate.min_support:
            self._sample += 1
            return _SampleResult(UNDECIDED, "undecided")
        labels = tuple(votes.get(model, ABSTAINS) for model in voters)
        config = self._config(len(voters))
        rewards = initial(config, 0).rewards
        if self._independent:
            result = self._decide_alone(labels)
        else:
            rewards = tuple(map(self._rewards.get, voters, rewards, strict=False))
            exchange = self._lasting or _start_nodes(config, self._sample, rewards)
            result = _simulate(exchange, self._sample, labels)
            self._rewards.update(zip(voters, exchange.honest[0].state.rewards, strict=True))
        self._sample += 1
        if scores is None:
            return result
        label = _apply_scores(result.label, config, labels, rewards, scores)
        is_withdrawn = label == UNDECIDED != result.label
        return _SampleResult(label, "undecided" if is_withdrawn else result.decided_by)

    def _decide_first_sample(self, labels: tuple[Label, ...]) -> _SampleResult:
        config = self._config(len(labels))
        return _simulate(_start_nodes(config, 0, initial(config, 0).rewards), 0, labels)

    @property
    def run(self) -> SimulatedRun | None:
        """What the nodes have sent and decided; None if they were not the same in all samples."""
        if self._lasting is None:
            return None
        honest = tuple(
            NodeRun(
                node.state.node,
                self._sample,
                tuple(node.decided),
                node.state.rewards,
                tuple(node.disputes.conflicts),
                tuple(node.disputes.undecided),
            )
            for node in self._lasting.honest
        )
        sent = Counter({kind: count for (kind, _), count in self._lasting.sent.items()})
        return SimulatedRun(honest, tuple(self._lasting.interventions), dict(sent.most_common()), 0)


def _start_nodes(config: Config, sample: int, rewards: tuple[Fraction, ...]) -> PlainExchange:
    # Under the shipped rules, each sample takes one view.
    states = (initial(config, node, sample, sample, rewards) for node in range(config.nodes))
    return PlainExchange(config, [NodeCopy(state, None) for state in states], SendingOrder())


def _simulate(exchange: PlainExchange, sample: int, labels: Sequence[Label]) -> _SampleResult:
    """Let the nodes decide a sample; of each node, the first decision counts."""
    earlier = [len(node.decided) for node in exchange.honest]
    exchange.simulate_sample(sample, labels, {})
    decisions = []
    for node, count in zip(exchange.honest, earlier, strict=True):
        decisions += [decided for decided in node.decided[count:] if decided.sample == sample][:1]
    if len({decided.label for decided in decisions}) > 1:
        return _SampleResult(UNDECIDED, "disagreement")
    if len(decisions) < len(labels):
        return _SampleResult(UNDECIDED, "undecided")
    return _SampleResult(decisions[0].label, decisions[0].rule.value)


def _apply_scores(
    decided: Label,
    config: Config,
    labels: Sequence[Label],
    rewards: Sequence[Fraction],
    scores: Mapping[Label, float],
) -> Label:
    """Return the plurality's label with ``scores``, if the nodes have decided the one without.

    Nodes sign no scores, but a vote on a table passes them to the plurality, which breaks ties.
    """
    arguments = labels, config.support(len(labels)), list(map(in_parts, rewards))
    without_scores = plurality.plurality(*arguments)
    if without_scores is None or without_scores.label != decided:
        return decided
    winner = plurality.plurality(*arguments, scores)
    return UNDECIDED if winner is None else winner.label


def _list_votes_by_sample(table: VoteTable) -> Iterator[dict[int, Label]]:
    """Yield for each sample the label of each model that answers it."""
    models, samples = size_of(table)
    if not isinstance(table, SparseVotes):
        for labels in table.reshape(models, samples).T:
            yield {model: label for model, label in enumerate(labels.tolist()) if label != ABSTAINS}
        return
    order = np.argsort(table.sample, kind="stable")
    for votes in np.split(order, table.sample[order].searchsorted(np.arange(1, samples))):
        yield dict(zip(table.model[votes].tolist(), table.label[votes].tolist(), strict=True))


def _pool_scores(scores: Probabilities | None, samples: int) -> Iterator[dict[int, float] | None]:
    """Yield for each sample the sum of each label's probabilities, rounded as the count does."""
    if scores is None:
        yield from repeat(None, samples)
        return
    for here in row_slices(samples, scores(slice(0, 1)).size):
        sums = summable(scores(here).astype(np.float64)).sum(axis=0) / summable(np.ones(1))
        yield from (dict(enumerate(row)) for row in sums.tolist())
