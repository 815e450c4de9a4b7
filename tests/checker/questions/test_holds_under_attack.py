"""Many random runs refute no ``holds`` of the shipped rules, so a check needs to play only few.

The check's own runs are switched off, so that they cannot correct a search or a proof.
"""

from contextlib import suppress
from dataclasses import replace
from itertools import compress, product
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.planner import proof, termination
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.search_of_evidence import engine
from poqi_checker.question import Question
from poqi_core.readings import PROFILES, REGISTER, with_changes
from poqi_core.runs.faults_and_networks import FAULTS, NETWORKS
from tests.soaking import scaled, seed_range


@pytest.fixture(autouse=True)
def _without_own_runs(monkeypatch) -> None:
    monkeypatch.setattr(RandomRuns, "play", lambda *_: None)
    # tests/checker/proofs proves the code.  To let it pass here can only add a ``holds``.
    monkeypatch.setattr(termination, "missed_duty", lambda *_: None)
    monkeypatch.setattr(engine, "treats_samples_alone", lambda *_: True)
    for module in proof, termination:
        monkeypatch.setattr(module, "step_against_agreement", lambda *_: None)
        monkeypatch.setattr(module, "proved_config", lambda config: config)


def list_settings():
    """Yield each profile with each network that it has, as so few draws would miss some."""
    # Little holds of ``literal``, so it takes many searches to find something to attack.
    only_in_soak = scaled(ci=[("literal", "asynchronous"), ("literal", "lossy")], soak=[])
    for profile, network in product(PROFILES, NETWORKS):
        if (profile, network) in only_in_soak:
            continue
        with suppress(ValueError):
            Question(4, 1, PROFILES[profile], network, losses=int(network == "lossy"), samples=1)
            yield profile, network


def draw_question(profile: str, network: str, random: Random) -> Question:
    while True:
        changed = random.sample(REGISTER, random.randint(0, 1))
        changes = {reading.name: random.choice([*reading.answers]) for reading in changed}
        fault = FAULTS[random.choice([*FAULTS, "byzantine", "byzantine"])]
        try:
            readings = with_changes(PROFILES[profile], changes)
            bounds = {"samples": random.randint(1, 2), "losses": int(network == "lossy")}
            return Question(4, 1, readings, network, fault=fault, **bounds)
        except ValueError:  # The options do not fit together.
            continue


@pytest.mark.slow
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=4))
@pytest.mark.parametrize(("profile", "network"), [*list_settings()])
def test_no_random_run_violates_what_holds(profile: str, network: str, seed: int) -> None:
    random = Random(f"{profile} {network} {seed}")
    for attempt in range(200):
        question = draw_question(profile, network, random)
        # With crashes or liars, a search of all nodes would only use up the states.
        is_small = not (question.has_liars or question.fault.crashes)
        states = 600 if attempt < 30 else 30_000  # Some settings have hardly any small question.
        results = answer(question, Limits(states=states, shrinks=False, searches=is_small)).results
        if holding := [*compress(question.properties, results)]:
            break
    assert holding
    for is_timely, runs in (False, scaled(ci=60, soak=400)), (True, scaled(ci=10, soak=50)):
        if some := [entry for entry in holding if question.assumes_timely(entry) == is_timely]:
            names = {entry.name for entry in some}
            is_proved = all(one.covers_all_ballots for one in results if one.name in names)
            attacked = replace(question.about(some), drawn=is_proved)
            for number in range(runs):
                assert not random_run(attacked, seed, number).violated, (question, number)
