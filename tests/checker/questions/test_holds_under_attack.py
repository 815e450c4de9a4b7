"""Many random runs refute no ``holds`` of the shipped rules, so a check needs to play only few.

The check's own runs are switched off, so that they cannot correct a search or a proof.
"""

from dataclasses import replace
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.planner import proof, termination
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.question import Question
from poqi_core.readings import PROFILES, REGISTER, with_changes
from poqi_core.runs.faults_and_networks import FAULTS, NETWORKS
from tests.soaking import scaled, seed_range


@pytest.fixture(autouse=True)
def _without_own_runs(monkeypatch) -> None:
    monkeypatch.setattr(RandomRuns, "play", lambda *_: None)
    # tests/checker/proofs proves the code.  To let it pass here can only add a ``holds``.
    monkeypatch.setattr(termination, "missed_duty", lambda *_: None)
    for module in proof, termination:
        monkeypatch.setattr(module, "forbidden_step", lambda *_: None)
        monkeypatch.setattr(module, "proved_config", lambda config: config)


def draw_question(profile: str, random: Random) -> Question:
    while True:
        changed = random.sample(REGISTER, random.randint(0, 1))
        changes = {reading.name: random.choice([*reading.answers]) for reading in changed}
        network = random.choice([*NETWORKS])
        fault = FAULTS[random.choice([*FAULTS, "byzantine", "byzantine"])]
        try:
            readings = with_changes(PROFILES[profile], changes)
            bounds = {"samples": random.randint(1, 2), "losses": int(network == "lossy")}
            return Question(4, 1, readings, network, fault=fault, **bounds)
        except ValueError:  # The options do not fit together.
            continue


@pytest.mark.slow
@pytest.mark.parametrize("seed", seed_range(ci=2, soak=12))
@pytest.mark.parametrize("profile", PROFILES)
def test_no_random_run_violates_what_holds(profile: str, seed: int) -> None:
    random, holding = Random(f"{profile} {seed}"), []
    while not holding:
        question = draw_question(profile, random)
        limits = Limits(states=600, shrinks=False, searches=not question.has_liars)
        results = answer(question, limits).results
        holding = [entry for entry, held in zip(question.properties, results, strict=True) if held]
    for is_timely, runs in (False, scaled(ci=125, soak=400)), (True, 25):
        if some := [entry for entry in holding if question.assumes_timely(entry) == is_timely]:
            names = {entry.name for entry in some}
            is_proved = all(one.covers_all_ballots for one in results if one.name in names)
            attacked = replace(question.about(some), drawn=is_proved)
            for number in range(runs):
                assert not random_run(attacked, seed, number).violated, (question, number)
