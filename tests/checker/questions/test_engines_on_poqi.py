"""All engines give the same answers about PoQI as a search without reductions.

The questions are random: they differ in the variant of the protocol, the faulty node, the
predictions, and the numbers of samples and views.  Questions with too many states are skipped.
"""

from dataclasses import replace
from itertools import count
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, QuestionResult
from poqi_checker.poqi_protocol.search_of_evidence import engine as evidence_engine
from poqi_checker.question import Question, properties_named
from poqi_core.properties import PROPERTIES
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import SILENCE
from tests.checker.helpers.random_questions import random_question
from tests.checker.helpers.replayed_counterexamples import assert_replays
from tests.soaking import scaled, seed_range

pytestmark = pytest.mark.slow  # Runs a search.


def assert_same_answers(question: Question, one: QuestionResult, other: QuestionResult) -> None:
    for mine, theirs in zip(one.results, other.results, strict=True):
        told = f"{mine.name} of {question}"
        assert (mine.name, mine.verdict) == (theirs.name, theirs.verdict), told
        assert mine.steps == theirs.steps, told
        # Checking agreement on evidence first cannot tell whether a property holds vacuously.
        is_split = theirs.covers_all_ballots or theirs.method is CheckMethod.EVIDENCE
        assert mine.vacuous == theirs.vacuous or is_split, told


def test_every_engine_gives_the_same_verdicts_and_lengths() -> None:
    most_nodes, states = scaled(ci=(3, 300), soak=(4, 1_000))
    violated: set[str] = set()
    seeds, compared = seed_range(ci=3, soak=24, first=922), 0
    for seed in count(seeds.start):
        question = random_question(Random(seed), most_nodes=most_nodes)
        if seed % 4 == 0 and question.readings.agree_on == "label":
            question = replace(question, fault=SILENCE, properties=())
        if question.readings.agree_on != "label":
            # No engine searches for these properties: they take a proof for each set of readings.
            searched = (one for one in question.properties if not question.assumes_timely(one))
            question = replace(question, properties=tuple(searched))
        unreduced = answer(replace(question, engine="plain"), Limits(states=states))
        if unreduced.exhausted is not None:
            continue
        engines = ["reduced", "fast"]
        # On evidence, the default engine would first make a proof for each set of readings.
        if scaled(ci=question.readings.agree_on == "label", soak=True):
            engines.append("auto")
        for engine in engines:
            # Without this work for a shortest run, a longer random run may come first.
            found = answer(replace(question, engine=engine), Limits(shortest_work=10**10))
            assert_same_answers(question, unreduced, found)
            assert_replays(found)
            if engine == "fast" and any(
                result.run is None and not result.vacuous for result in found.results
            ):
                counted = unreduced.states, unreduced.transitions
                assert (found.states, found.transitions) == counted
        violated |= {result.name for result in unreduced.results if result.run is not None}
        compared += 1
        if compared == len(seeds):
            break
    assert len(violated) > len(PROPERTIES) / 2


@pytest.mark.parametrize("engine", ["auto", "reduced", "plain", "fast"])
def test_every_engine_says_if_a_run_without_faults_decides_nothing(
    engine: str, monkeypatch
) -> None:
    # This would take a proof for each set of readings; test_evidence.py has tests with it.
    monkeypatch.setattr(evidence_engine, "treats_samples_alone", lambda config: True)
    # Two nodes never make up a quorum of three.
    readings = replace(PROFILES["hardened"], quorum="2f+1")
    question = Question(
        2,
        1,
        readings,
        properties=properties_named(["acceptance"]),
        engine=engine,
        network="asynchronous",
        samples=1,
    )
    (result,) = answer(question).results
    assert (result.vacuous, result.reason) == (True, "a run without faults decides nothing")
