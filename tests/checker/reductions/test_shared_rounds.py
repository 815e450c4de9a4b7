"""Cases that share their rounds get the results of searches that share nothing."""

from random import Random

import pytest

from poqi_checker.budget import Budget, Limits
from poqi_checker.poqi_protocol.all_nodes import shared_rounds
from poqi_checker.poqi_protocol.all_nodes.engine import explore
from poqi_checker.poqi_protocol.all_nodes.shared_rounds import SharedRounds
from poqi_checker.poqi_protocol.planner.engines import searched_together
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.results.counterexamples import confirm
from poqi_checker.poqi_protocol.stand_ins import step_memory
from poqi_checker.question import Question
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import CRASH, NONE, SILENCE, parse_partition
from poqi_core.runs.run import Run
from tests.checker.helpers.partial_answers import asked
from tests.selection import as_slow
from tests.soaking import scaled, seed_range

NETWORKS = (
    {"network": "rounds"},
    {"network": "lossy", "losses": 1},
    {"network": "lossy", "partition": parse_partition("0/1,2@rounds=2-3")},
)


def search(question, instance, shared=None, *, merges=True):
    """Return the sizes of the searches, and each property's status or the length of its run."""
    groups = searched_together(question, question.properties, merges=merges)
    parts = list(explore(question, instance, groups, Budget(), {}, shared))
    findings = {name: found for part in parts for name, found in part.findings.items()}
    for entry in question.properties:
        if isinstance(run := findings[entry.name], Run):
            confirm(run, entry)
            findings[entry.name] = len(run.deliveries)
    return [(part.states, part.transitions) for part in parts], findings


@pytest.mark.each_value
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=6))
@pytest.mark.parametrize("fault", [CRASH, *as_slow(SILENCE, NONE)], ids=lambda fault: fault.name)
@pytest.mark.parametrize("profile", ["paper", *as_slow(*[*PROFILES][1:])])
def test_drawn_cases_have_the_same_states_and_findings(profile, fault, seed) -> None:
    random = Random(f"{profile} {fault.name} {seed}")
    network = NETWORKS[0] if fault is CRASH else random.choice(NETWORKS)
    question = Question(3, 1, PROFILES[profile], samples=2, labels=3, fault=fault, **network)
    instances = list(question.instances())
    shared = SharedRounds()
    for index in sorted(random.sample(range(len(instances)), scaled(ci=5, soak=12))):
        found = search(question, instances[index], shared)
        assert found == search(question, instances[index])
    assert found[1] == search(question, instances[index], merges=False)[1]


@pytest.fixture
def steps(monkeypatch) -> list:
    taken, step = [], step_memory.step
    monkeypatch.setattr(step_memory, "step", lambda *given: taken.append(given) or step(*given))
    return taken


def sweep(question, instances=None, **limits):
    instances = tuple(instances or question.instances())
    return InstanceSweep(question, instances, Limits(**limits), None, {}).answer()


@pytest.mark.slow
def test_sharing_saves_steps_unless_the_memory_is_full(steps, monkeypatch) -> None:
    def count_steps(**limits) -> int:
        steps.clear()
        assert sweep(asked(nodes=3, network="rounds", fault=NONE, samples=2), **limits)
        return len(steps)

    shared = count_steps()
    assert count_steps(states=10**6) == shared
    monkeypatch.setattr(shared_rounds, "MOST_STATES", 1)
    assert count_steps() > 2 * shared


@pytest.mark.slow
def test_a_counterexample_does_not_depend_on_the_cases_before_it() -> None:
    question = asked("termination", network="rounds", nodes=3, fault=NONE, samples=2)
    alone = {case: sweep(question, [case]).results[0] for case in question.instances()}
    holding = [case for case in alone if alone[case]]
    violating = [case for case in alone if not alone[case]]
    assert holding
    for case in violating[:6]:
        assert sweep(question, [*holding, case]).results[0].run == alone[case].run is not None
