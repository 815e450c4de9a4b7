"""A search of rounds skips lies that should have no effect, and must miss none that has one."""

from itertools import islice

from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.all_nodes.node_events import NodeEvents
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules
from poqi_checker.poqi_protocol.all_nodes.skipped_events import premise_of
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_core.messages.events import Sample
from tests.checker.helpers.random_questions import questions_in_small_rounds
from tests.soaking import scaled

EVERY_SIGNATURE = -1


def test_in_each_state_the_lies_are_all_that_change_it() -> None:
    """A node of ``hardened`` heeds votes for a proposal only once it has that proposal."""
    protocols = set()
    for question in islice(questions_in_small_rounds(0), scaled(ci=3, soak=40)):
        (case,) = question.instances()
        rules = SharedRules(case.run("rounds", ()))
        events = NodeEvents(case, rules, byzantine_messages, premise_of(PoqiSystem(case), rules))
        sample = rules.events.number(Sample(0, 0))
        states = [rules.effect(here.state, sample).state for here in rules.start]
        for state in islice(filter(rules.is_within_limits, states), scaled(ci=25, soak=100)):
            lies = sorted(events.lies(state, EVERY_SIGNATURE))
            assert lies == sorted(lie for lie in events.byzantine if rules.changes(state, lie))
            states += sorted({rules.effect(state, lie).state for lie in lies} - {*states})
            if lies:
                protocols.add(question.readings.agree_on)
    assert {"label", "evidence"} <= protocols
