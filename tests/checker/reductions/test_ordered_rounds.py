"""The moves of the ordered network (``adversary/ordered_rounds.py``), one at a time."""

from poqi_checker.poqi_protocol.adversary.ordered_rounds import OrderedRounds, World
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_content import MessageContent, message_of
from poqi_core.messages.message_types import (
    Commit,
    NodePrediction,
    Prepare,
    PrePrepare,
    ViewChange,
)
from poqi_core.runs.lock_step_rounds import RoundRules
from tests.checker.helpers.partial_answers import asked


class Network:
    """A world after its first round has begun; each move returns ``(node, type)`` of its steps."""

    def __init__(self, case: str, **options) -> None:
        (self.case,) = asked(case=case, **options).instances()
        self.rules = RoundRules(self.case.run("rounds", ()))
        self.rounds = OrderedRounds(self.rules, self.case.honest)
        self.world: World = self.rounds.start
        self.first_steps = self.begin_round()

    def take(self, move) -> list[tuple[int, type]]:
        self.world, self.move = move.world, move
        events = self.rounds.list_events(move)
        return [(node, type(getattr(event, "message", event))) for node, event in events]

    def begin_round(self):
        return self.take(self.rounds.begin_round(self.world, self.rules))

    def deliver(self, index: int = 0):
        return self.take(self.rounds.deliver(self.world, index))

    def lie(self, form: type, *labels: int, view: int = 0) -> int:
        (liar,), primary = self.case.byzantine, self.case.config.primary(view)
        message = message_of(MessageContent(form, labels, objects=not labels), liar, primary, view)
        return self.rules.events.number(Received(liar, message))

    def broadcast(self, form: type, *labels: int, view: int = 0):
        return self.take(self.rounds.broadcast(self.world, self.lie(form, *labels, view=view)))

    def listed(self, packets) -> list[tuple[int, type]]:
        events = self.rules.events.values
        return [(packet.sender, type(events[packet.event].message)) for packet in packets]

    @property
    def views(self) -> list[int]:
        return [self.rounds.state_of(node).view for node in self.world.nodes]

    @property
    def held(self) -> list[tuple[int, ...]]:
        return [node.held for node in self.world.nodes]


def test_a_round_hands_out_samples_and_makes_the_last_round_s_messages_due() -> None:
    net = Network("AAB?")
    assert (net.first_steps, net.move.begins_round) == ([(n, Sample) for n in range(3)], True)
    assert (net.world.due, net.listed(net.world.sent)) == ((), [(0, PrePrepare)])
    assert net.begin_round() == []
    assert (net.listed(net.world.due), net.world.sent) == ([(0, PrePrepare)], ())


def test_a_message_reaches_its_recipients_and_no_other_node() -> None:
    net = Network("?AAA", start_view=1)
    net.begin_round()
    assert (net.deliver(), net.move.begins_round) == ([(2, PrePrepare), (3, PrePrepare)], False)
    assert net.world.due == ()
    net.begin_round()
    assert net.deliver(1) == [(1, NodePrediction)]
    assert net.listed(net.world.due) == [(2, NodePrediction)]


def test_senders_take_any_turn_but_each_keeps_its_order() -> None:
    net = Network("?AAA")
    net.broadcast(PrePrepare, 0)
    net.broadcast(Prepare, 0, 0)
    net.begin_round()
    sent = [(node, form) for node in (1, 2, 3) for form in (NodePrediction, Prepare)]
    assert net.listed(net.world.due) == sent
    assert net.rounds.list_deliverable(net.world) == [0, 2, 4]
    net.deliver(2)
    assert net.rounds.list_deliverable(net.world) == [0, 2, 3]


def test_a_lie_reaches_all_nodes_and_leaves_the_due_messages() -> None:
    net = Network("AAB?")
    net.begin_round()
    assert net.broadcast(Commit, 0) == [(node, Commit) for node in range(3)]
    assert net.listed(net.world.due) == [(0, PrePrepare)]


def test_early_messages_wait_once_and_are_handled_oldest_first() -> None:
    net = Network("?AAA")
    for label in 1, 0, 1:
        net.broadcast(Commit, label, view=1)
    waiting = net.lie(Commit, 1, view=1), net.lie(Commit, 0, view=1)
    net.broadcast(PrePrepare, 1)
    net.begin_round()
    freed = [(node, Commit) for node in (2, 2, 3, 3)]
    assert net.deliver() == [(2, ViewChange), (3, ViewChange), *freed]
    assert tuple(step.event for step in net.move.steps[2:]) == waiting * 2
    assert net.held == [waiting, (), ()]


def test_a_waiting_message_is_dropped_once_it_is_ignored_and_a_later_one_stays() -> None:
    net = Network("?AAA")
    net.broadcast(Prepare, 0, 0)
    net.broadcast(Commit, 0, view=2)
    assert net.broadcast(PrePrepare, 1) == [(node, PrePrepare) for node in (1, 2, 3)]
    net.begin_round()
    while net.world.due:
        assert all(form is ViewChange for _, form in net.deliver())
    assert (net.views, net.held) == ([1, 1, 1], [(net.lie(Commit, 0, view=2),)] * 3)


def test_a_node_ignores_what_neither_acts_nor_waits() -> None:
    net = Network("?AAA")
    net.broadcast(Commit, 0)
    state = net.world.nodes[0].state
    lies = net.lie(Commit, 0), net.lie(Commit, 1), net.lie(Commit, 0, view=1)
    assert [net.rounds.ignores(state, lie) for lie in lies] == [True, False, False]


def test_one_node_beyond_the_bound_takes_the_world_beyond_it_and_gets_nothing() -> None:
    net = Network("AAB?", views=1)
    net.begin_round()
    net.deliver()
    assert net.rounds.is_within_limits(net.world)
    net.broadcast(ViewChange)
    assert net.views == [0, 0, 1]
    assert not net.rounds.is_within_limits(net.world)
    assert net.rounds.ignores(net.world.nodes[2].state, net.lie(Commit, 0, view=1))
    assert net.broadcast(Commit, 0) == [(0, Commit), (1, Commit)]
