"""Honest nodes abstain in the cases and in the random runs, or the scope says that they do not."""

from dataclasses import replace
from itertools import product
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.planner import edited_outcome
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.question import Question, properties_named
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols import outcome_from_evidence
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from tests.checker.helpers.check_command import report
from tests.checker.helpers.edited_functions import edit


def test_the_cases_are_all_patterns_of_labels_and_abstentions() -> None:
    question = Question(4, 1, HARDENED, byzantine=(0,), abstentions=True, samples=1)
    every = set(product((ABSTAINS, 0, 1), repeat=3))
    assert {instance.predicted[0][1:] for instance in question.instances()} == every
    assert {tuple(sorted(row[1:])) for row in question.sorted_patterns()} == {
        tuple(sorted(row)) for row in every
    }


@pytest.mark.parametrize(
    "readings", [PAPER, HARDENED, replace(HARDENED, support=1), replace(HARDENED, outcome="vote")]
)
@pytest.mark.parametrize(("labels", "samples"), [(1, 1), (3, 1), (2, 2)])
def test_the_cases_are_as_many_as_the_formulas_say(readings, labels: int, samples: int) -> None:
    question = Question(
        3, 1, readings, labels=labels, samples=samples, abstentions=True, network="asynchronous"
    )
    cases = [instance.predicted for instance in question.instances()]
    assert len(set(cases)) == len(cases) == question.instances_count
    assert len(set(question.sorted_patterns())) == question.sorted_patterns_count
    assert any(ABSTAINS in rows[0] for rows in cases) == (readings != PAPER)


@pytest.mark.parametrize("readings", [PAPER, HARDENED, SYNCHRONOUS])
def test_nodes_abstain_in_random_runs_if_the_protocol_allows_it(readings) -> None:
    question, random = Question(4, 1, readings, "rounds", samples=1), Random(0)
    counts = {draw_instance(question, random).predicted[0].count(ABSTAINS) for _ in range(200)}
    assert counts == ({0} if readings == PAPER else {0, 1, 2, 3})


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("has_runs", [True, False])
def test_an_edit_that_needs_an_honest_abstention_does_not_hold(has_runs, monkeypatch) -> None:
    """If nodes that abstain count as missing, the liar's label has enough support in ``?B_``."""
    fewer = "plurality(labels, config.support(len(labels) - labels.count(ABSTAINS)),"
    edit(
        monkeypatch,
        outcome_from_evidence,
        "_decide_by_plurality",
        "plurality(labels, support,",
        fewer,
    )
    if not has_runs:
        monkeypatch.setattr(RandomRuns, "play", lambda *_: None)
        monkeypatch.setattr(edited_outcome, "draw_walks", lambda *_: ())
    asked = properties_named(["decided-validity"])
    question = Question(3, 1, SYNCHRONOUS, "rounds", properties=asked, samples=1)
    found = answer(question, Limits(shortest_work=0))
    (result,) = found.results
    assert result.verdict.value == "violated"
    assert "_" in result.predictions[0]
    assert (result.method is CheckMethod.RANDOM_RUN) == has_runs


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("options", "cases", "words"),
    [
        ("", 9, "up to 2 labels and abstentions,"),
        ("--engine reduced", 4, "up to 2 labels (no honest node abstains in the search),"),
    ],
)
def test_the_scope_says_whether_honest_nodes_abstain(options: str, cases: int, words: str) -> None:
    found = report(
        "-n 2 -f 0 --samples 1 --profile synchronous --network rounds "
        f"--property agreement {options}"
    )
    assert (found["verdict"], found["instances"]) == ("holds", cases)
    assert words in found["scope"]
