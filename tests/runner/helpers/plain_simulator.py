"""A simulator without caches and renumbering: the core takes every step, with the whole state."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from poqi_core import Config, NodeState, initial, step
from poqi_core.messages.events import Event, NextSample, Received, Sample
from poqi_core.node.step_outputs import Decided, Send
from poqi_core.protocols.running_timers import collection_timer, round_end, time_out
from poqi_runner.simulation.attacks import Attack, AttackView
from poqi_runner.simulation.network import SendingOrder
from poqi_runner.simulation.run import NodeRun, SimulatedRun, votes_in_protocol


@dataclass
class Node:
    """An honest node, or the copy of a faulty node that sends only to ``receiver``."""

    state: NodeState
    receiver: int | None
    decided: list[Decided] = field(default_factory=list)

    @property
    def next_view(self) -> int:
        return self.state.view + self.state.decided

    def is_undecided(self, sample: int) -> bool:
        return self.state.sample <= sample and not self.state.decided


class PlainSimulator:
    def __init__(self, config: Config, attack: Attack, network: SendingOrder) -> None:
        self.config, self.attack, self.network = config, attack, network
        self.nodes = [
            Node(initial(config, node), receiver)
            for node in range(config.nodes)
            for receiver in (range(config.nodes) if node in attack.faulty else [None])
            if receiver != node
        ]
        self.honest = [node for node in self.nodes if node.receiver is None]
        self.faulty = [node for node in self.nodes if node.receiver is not None]
        self.sent: Counter[str] = Counter()
        self.sent_by_faulty = 0
        self.given_up: list[int] = []

    def run(self, vectors: NDArray[np.float64]) -> SimulatedRun:
        samples = vectors.shape[1]
        for sample in range(samples):
            labels = votes_in_protocol(self.config, vectors[:, sample]).tolist()
            view = AttackView(sample, vectors[:, sample], labels, self.honest[0].state.rewards)
            lies = votes_in_protocol(self.config, self.attack.show(view)).tolist()
            self.decide(sample, labels, dict(zip(self.attack.faulty, lies, strict=True)))
        honest = tuple(
            NodeRun(node.state.node, samples, tuple(node.decided), node.state.rewards)
            for node in self.honest
        )
        sent = dict(self.sent.most_common())
        return SimulatedRun(honest, tuple(self.given_up), sent, self.sent_by_faulty)

    def decide(self, sample: int, labels: Sequence[int], lies: dict[int, list[int]]) -> None:
        view = max(node.next_view for node in self.honest)
        for node in self.faulty:
            if node.state.sample == sample - 1 and not node.state.decided:
                self.handle(node, NextSample(sample, view))
            if (node.state.sample + node.state.decided, node.next_view) != (sample, view):
                node.state = initial(self.config, node.state.node, view, sample)
        for node in self.honest:
            self.network.send([node.state.node], Sample(sample, labels[node.state.node]))
        arriving = len(self.network)
        for node in self.faulty:
            self.handle(node, Sample(sample, lies[node.state.node][node.receiver]))
        self.deliver(arriving)
        while self.run_out_timers(sample):
            self.deliver(len(self.network))
        if any(node.is_undecided(sample) for node in self.honest):
            self.given_up.append(sample)
            view = max(node.state.view for node in self.honest) + 1
            for node in self.honest:
                self.handle(node, NextSample(sample + 1, view))

    def deliver(self, arriving: int) -> None:
        while arriving if self.config.has_broadcast else self.network.pending:
            arriving -= 1
            recipient, event = self.network.deliver()
            for node in self.nodes:
                if node.state.node == recipient:
                    self.handle(node, event)

    def run_out_timers(self, sample: int) -> bool:
        undecided = [node for node in self.nodes if node.is_undecided(sample)]
        timers = [(collection_timer, self.nodes), (time_out, undecided)]
        for timer, nodes in [(round_end, self.nodes)] if self.config.has_broadcast else timers:
            events = [(node, timer(self.config, node.state)) for node in nodes]
            effects = [event is not None and self.handle(node, event) for node, event in events]
            if any(effects):
                return True
        return False

    def handle(self, node: Node, event: Event) -> bool:
        after, outputs = step(self.config, node.state, event)
        if after is node.state:
            return False
        node.state = after
        node.decided += [output for output in outputs if isinstance(output, Decided)]
        for send in outputs:
            if isinstance(send, Send):
                recipients = [peer for peer in send.recipients if node.receiver in (None, peer)]
                self.network.send(recipients, Received(after.node, send.message))
                self.sent.update([type(send.message).__name__] * len(recipients))
                self.sent_by_faulty += 0 if node.receiver is None else len(recipients)
        return True
