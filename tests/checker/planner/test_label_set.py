"""An edited outcome is searched over one set of labels, of which any node may take any."""

import shlex
from dataclasses import replace
from itertools import product
from random import Random

import pytest

import poqi
from poqi.main import main
from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.planner import edited_outcome
from poqi_checker.poqi_protocol.search_of_evidence.engine import EvidenceEngine
from poqi_checker.poqi_protocol.search_of_evidence.walks import draw_walks
from poqi_checker.question import Question, properties_named
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_outcomes import (
    RICH_NODE_DECIDES,
    before_the_vote,
    in_place_of_the_median,
    take_steps_as_proved,
)
from tests.soaking import scaled

MEDIAN = replace(HARDENED, outcome="median")


def is_allowed(row, labels: int) -> bool:
    return len({*row} - {ABSTAINS, None}) <= labels


@pytest.mark.parametrize("seed", range(8))
def test_the_cases_are_all_rows_with_few_enough_labels_of_the_set(seed):
    random = Random(seed)
    readings, spare = random.choice([(HARDENED, 1), (SYNCHRONOUS, 1), (MEDIAN, 2)])
    nodes, labels, abstains = random.randint(3, 4), random.randint(1, 3), random.random() < 0.5
    question = Question(nodes, 1, readings, labels=labels, samples=1, has_edited_outcome=True)
    question = replace(question, abstentions=abstains)
    answers = [None, *range(ABSTAINS if abstains else 0, labels + spare)]
    rows = product(answers, repeat=nodes)
    expected = {row for row in rows if row.count(None) == 1 and is_allowed(row, labels)}
    cases = [*question.instances()]
    assert {case.predicted[0] for case in cases} == expected
    assert len(cases) == len(expected) == question.instances_count
    assert {case.answers for case in cases} == {(ABSTAINS, *range(labels + spare))}


def test_walks_and_random_runs_use_the_whole_set():
    question, random = Question(4, 1, MEDIAN, samples=60, has_edited_outcome=True), Random(0)
    for case in draw_instance(question, random), next(draw_walks(question, ())).instance:
        assert all(is_allowed(row, 2) for row in case.predicted)
        assert {label for row in case.predicted for label in row} >= {0, 1, 2, 3}
        assert case.labels == 4


@pytest.mark.slow
def test_cases_that_share_their_outcomes_find_the_same_as_each_alone(monkeypatch):
    before_the_vote(monkeypatch, RICH_NODE_DECIDES)
    asked = properties_named(["decided-validity", "acceptance", "reward-consistency"])
    question = Question(4, 1, HARDENED, samples=3, properties=asked, has_edited_outcome=True)
    random, shared, verdicts = Random(0), EvidenceEngine(), set()
    for _ in range(scaled(ci=2, soak=8)):
        case = draw_instance(replace(question, byzantine=(1,)), random)
        together, alone = (
            engine.answer(question, case, asked, Budget(), is_proved=True).findings
            for engine in (shared, EvidenceEngine())
        )
        assert together == alone
        verdicts |= {type(one) for one in alone.values()}
    assert len(verdicts) == 2  # Some hold, and some have a run.


@pytest.mark.slow  # Proves the outcome.
class TestWithoutRandomEvidence:
    @pytest.fixture(autouse=True)
    def only_the_search(self, monkeypatch):
        take_steps_as_proved(monkeypatch)
        monkeypatch.setattr(edited_outcome, "draw_walks", lambda *_: ())

    def test_a_liar_pulls_a_mean_out_of_the_range_with_the_last_label(self, monkeypatch):
        mean = "sum(one for one in labels if one >= 0) // sum(one >= 0 for one in labels)"
        in_place_of_the_median(monkeypatch, f"(median + {mean} + 1) // 2")
        options = {"profile": "hardened", "readings": {"outcome": "median"}, "workers": 1}
        for bounds in {"samples": 1}, {"predictions": "AAA?"}:
            found = poqi.check(4, 1, "range-validity", **bounds, **options)
            assert found.verdicts["range-validity"] == "violated"
            assert "the labels A to D" in str(found)

    @pytest.mark.parametrize("seed", range(scaled(ci=2, soak=4)))
    def test_a_flaw_for_any_one_lie_is_found(self, seed, monkeypatch):
        random = Random(seed)
        usual, lie = random.sample(range(3), 2) if seed else (2, 0)
        votes = tuple(random.sample([usual, usual, usual, lie], 4))
        before_the_vote(monkeypatch, f"if labels == {votes}: labels = ({lie},) * 4")
        profile = ("hardened", "synchronous")[seed % 2]
        found = poqi.check(4, 1, "unanimity", profile=profile, samples=1, workers=1)
        assert found.verdicts["unanimity"] == "violated"

    def test_the_command_for_a_violation_keeps_the_set(self, monkeypatch, capsys):
        in_place_of_the_median(monkeypatch, "4 if {*labels} == {0, 4} else median")
        check = "check -n 4 -f 1 --profile hardened --reading outcome=median --samples 1 --verbose"
        check += " --property range-validity,evidence-agreement --workers 1 --labels"
        assert main([*check.split(), "2"]) == 0
        assert main([*check.split(), "3"]) == 1
        lines = capsys.readouterr().out.splitlines()
        command = next(line for line in lines if "--predictions" in line)
        assert main(shlex.split(command)[1:]) == 1
