"""A limit on states changes nothing unless it is reached, and then not with the processes.

Tests of ``planner.effort``, ``planner.engines`` and ``planner.parallel`` on real searches.
"""

from dataclasses import replace
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, NONE, SILENCE
from tests.checker.helpers.partial_answers import asked
from tests.soaking import seed_range

pytestmark = pytest.mark.slow  # Runs a search.


def answered(question, **limits):
    return replace(answer(question, Limits(shortest_work=0, shrinks=False, **limits)), seconds=0)


@pytest.mark.each_value
@pytest.mark.parametrize("fault", [NONE, SILENCE, CRASH, BYZANTINE], ids=lambda fault: fault.name)
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=5))
def test_a_drawn_limit(fault, seed) -> None:
    random = Random(f"{fault.name} {seed}")
    names = f"view-consistency,{random.choice(['unanimity', 'termination', 'total-order-strict'])}"
    question = asked(names, nodes=3, network="rounds", samples=2, fault=fault)
    free = answered(question)
    assert answered(question, states=10 ** random.randint(5, 9)) == free
    states = random.randrange(1, (free.states - free.shared_states) // 2)
    limited = answered(question, states=states)
    assert limited.exhausted is Resource.STATES
    assert answered(question, states=states, workers=3) == limited


def test_a_case_that_is_searched_again_for_its_run_counts_its_states_once() -> None:
    question = asked("termination", nodes=3, network="rounds", fault=NONE)
    cases = tuple(question.instances())
    free = InstanceSweep(question, cases, Limits(), None, {}).answer()
    limited = InstanceSweep(question, cases, Limits(states=free.states), None, {}).answer()
    assert free.results[0].run is not None
    assert (limited.results, limited.exhausted) == (free.results, free.exhausted)
