"""Simulate one sample per pattern of lies, and reuse its result if the protocol allows.

A pattern of lies says which nodes hear the same label from a liar.  In the repaired protocols, all
nodes first agree on what each of them predicted, and then compute the label from these predictions.
There, the number of messages depends on the pattern of lies, but not on the labels themselves.
"""

from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import NamedTuple

from poqi_core import Config, Label
from poqi_runner.simulation.network import MessageExchange, SendingOrder, SentCounts
from poqi_runner.simulation.roles import Roles

type LiePattern = tuple[tuple[int, ...], ...]
"""Pattern of lies: which nodes hear the same label from a liar.

Receivers that hear the same label form a group, which is named after its lowest node number.  The
pattern has one tuple per faulty node, and entry i of that tuple is the group of receiver i.

For example, if node 3 is the only liar, ((0, 0, 2, 0),) means that nodes 0 and 1 hear one label,
and node 2 another.  The last entry is unused, because node 3 sends itself nothing.
"""


class KnownResult(NamedTuple):
    """Result of a sample, derived from the simulation of a similar sample.

    Attributes:
        sent: the message counts.
        signed: faulty node -> the label that all honest nodes accept as its prediction.
    """

    sent: SentCounts
    signed: Mapping[int, Label]


class SimilarSamples:
    """Cache of simulation results by leader and pattern of lies.

    Two samples are similar, and share an entry, if they have the same leader and the same
    :data:`LiePattern`.

    Attributes:
        can_be_used: False if results cannot be reused with this protocol or this network, so that
            every sample must be simulated.
    """

    def __init__(self, config: Config, roles: Roles, network: SendingOrder) -> None:
        """Create an empty cache.

        On a cache miss, the pattern of lies is simulated on a separate set of nodes.  These nodes
        communicate over ``network``, which must contain no messages yet.
        """
        self._config = config
        self._roles = roles
        # Reuse requires a protocol that agrees on evidence, and a deterministic delivery order.
        self.can_be_used = config.uses_evidence and network.repeats
        self._exchange = MessageExchange(config, roles, network)
        self._known: dict[tuple[int, LiePattern], tuple[SentCounts, Mapping[int, int]] | None] = {}

    def result_for(self, sample: int, claimed: Mapping[int, Sequence[Label]]) -> KnownResult | None:
        """Return what the nodes will do for ``sample``; None if this sample must be simulated.

        Call this only if all honest nodes agree on the current view and on the rewards.
        ``claimed`` maps each faulty node to the label that it tells each receiver.
        """
        if not self.can_be_used:
            return None
        leader, lying = self._config.leader(sample, 0), self._effective_liars(sample)
        if lying is None:
            return None
        pattern = tuple(
            _first_with_same_label(node, labels) if node in lying else tuple(range(len(labels)))
            for node, labels in claimed.items()
        )
        if (leader, pattern) not in self._known:
            self._known[leader, pattern] = self._simulate_pattern(leader, pattern)
        known = self._known[leader, pattern]
        if known is None:
            return None
        sent, heard = known
        return KnownResult(sent, {node: labels[heard[node]] for node, labels in claimed.items()})

    def _effective_liars(self, sample: int) -> set[int] | None:
        """Return the faulty nodes whose equivocation can change the result.

        The result is None if edited rules let a liar lead twice before any honest node does.
        """
        if not self._config.has_ballots:
            return {*self._roles.liars}
        # Only faulty leaders before the first honest one matter.  For any other node, only the
        # prediction that it sends to that honest leader counts.
        leaders: set[int] = set()
        while (leader := self._config.leader(sample, len(leaders))) in self._roles.faulty:
            if leader in leaders:
                return None
            leaders.add(leader)
        return leaders.difference(self._roles.crashed)

    def _simulate_pattern(
        self, leader: int, pattern: LiePattern
    ) -> tuple[SentCounts, Mapping[int, int]] | None:
        """Simulate one sample with the given leader and pattern of lies.

        Returns:
            ``(message counts, heard)``, or None if the result cannot be reused.  ``heard`` says
            which lie of each liar ends up in the evidence.  For example, ``{3: 2}`` means that the
            evidence contains the label that liar 3 told node 2.
        """
        exchange, nodes = self._exchange, self._config.nodes
        exchange.start_at(leader, 0, (Fraction(1),) * nodes)
        exchange.sent.clear()
        given_up = len(exchange.interventions)
        # The liars send the numbers of receivers as labels, so the evidence names receivers.
        claimed = dict(zip(self._roles.liars, pattern, strict=True))
        exchange.simulate_sample(leader, [0] * nodes, claimed)
        evidence = exchange.evidence()
        if (
            evidence is None
            or len(evidence) < len(self._roles.running)
            or exchange.common_view() is None
            or len(exchange.interventions) > given_up
        ):
            return None
        return exchange.sent.copy(), evidence


def _first_with_same_label(node: int, labels: Sequence[Label]) -> tuple[int, ...]:
    """Map each receiver to the lowest-numbered receiver that hears the same label from ``node``.

    ``labels`` contains the label that the liar ``node`` tells each receiver.  The result is this
    liar's tuple in a :data:`LiePattern`.
    """
    first: dict[Label, int] = {}
    return tuple(
        0 if receiver == node else first.setdefault(label, receiver)
        for receiver, label in enumerate(labels)
    )
