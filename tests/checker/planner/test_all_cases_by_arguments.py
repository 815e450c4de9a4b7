"""The proof from the text and single views: when each is tried, and when a ``holds`` counts."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from poqi_checker.poqi_protocol.planner import all_cases
from poqi_checker.poqi_protocol.results.verdicts import SearchSize
from poqi_core.readings import LITERAL, PAPER
from poqi_core.runs.faults_and_networks import SILENCE, Partition
from tests.checker.helpers.partial_answers import asked, begun

NAMED = replace(PAPER, name_sample="yes")
EARLY_REWARDS = replace(NAMED, reward_when="not_rejected")


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("question", "reason"),
    [
        (asked(), "views leak"),
        (asked("total-order", NAMED, samples=2, byzantine=(0,), labels=1), "views leak"),
        (asked(engine="plain"), "names the engine plain"),
        (asked(readings=LITERAL), "needs stop_after_decision=yes"),
        (asked(network="lossy", losses=1), "views leak"),
        (asked("agreement", samples=2), "views leak"),
        (asked("unanimity", NAMED, samples=2), "only total-order and agreement"),
        (asked("agreement", EARLY_REWARDS), "views leak"),
        (asked("total-order", EARLY_REWARDS, samples=2), "views leak"),
        (asked("agreement", EARLY_REWARDS, samples=2), "needs reward_when=decided"),
        (asked("termination"), "more than decisions"),
        (asked("view-consistency"), "more than decisions"),
        (asked(byzantine=(0,), labels=1), "only one case"),
        (asked("total-order", NAMED, case="?AAB,?AAB"), "only one case"),
        (asked(nodes=10, labels=20), "more than 100,000 cases"),
        (asked("blame-soundness"), "signed messages"),
    ],
)
def test_the_edited_rules_are_the_last_obstacle_to_single_views(question, reason, rules) -> None:
    rules.obstacle = "views leak"
    assert reason in all_cases.obstacle_to_views(question, question.properties[0])


@pytest.fixture
def arguments(monkeypatch) -> SimpleNamespace:
    """Let the arguments succeed, note their ``labels``, and let no random run get anywhere."""
    script = SimpleNamespace(labels=[], random_run=SimpleNamespace(violated=()))

    def of_one_node(bounds):
        script.labels.append(bounds[0].labels)
        return SearchSize(5, 7)

    monkeypatch.setattr(all_cases, "prove_integrity", lambda config: SearchSize(5, 7))
    monkeypatch.setattr(all_cases, "decides_in_order", of_one_node)
    monkeypatch.setattr(all_cases, "decides_one_label", lambda instance: SearchSize(1, 1))
    monkeypatch.setattr(
        all_cases, "holding_in_any_order", lambda _, asked: (asked, SearchSize(3, 4))
    )
    monkeypatch.setattr(all_cases, "run_of", lambda *_: script.random_run)
    return script


def settled(question) -> str:
    answer = begun(question)
    is_of_one_node = question.properties == (all_cases.INTEGRITY,)
    (all_cases.by_text if is_of_one_node else all_cases.by_single_views)(answer, question)
    return "holds" if answer.found else "perhaps" if answer.fallbacks else "open"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("question", "without_a_random_run"),
    [
        (asked(views=1, labels=3), "holds"),
        (asked(fault=SILENCE, byzantine=()), "holds"),
        (asked(fault=SILENCE), "perhaps"),
        (asked("total-order", NAMED, samples=2), "holds"),
        (asked("integrity", samples=2), "holds"),
        (asked("integrity", samples=2, network="lossy", losses=1), "holds"),
        (asked(network="lossy", partition=Partition(((0, 1), (2, 3)))), "perhaps"),
        (asked("integrity", case="?AAB,?AAA", adversary_labels=1), "perhaps"),
    ],
)
def test_a_holds_needs_a_run_in_which_it_could_fail(question, without_a_random_run, arguments):
    assert settled(question) == without_a_random_run
    arguments.random_run.violated = [question.properties[0].name]
    assert settled(question) == "holds"


def test_total_order_needs_one_label_in_every_case_and_covers_an_extra_one(arguments, monkeypatch):
    question = asked("total-order", NAMED, samples=2, labels=3)
    assert (settled(question), arguments.labels) == ("holds", [4])
    monkeypatch.setattr(
        all_cases,
        "decides_one_label",
        lambda case: None if 2 in case.predicted[0] else SearchSize(),
    )
    assert settled(question) == "open"


@pytest.mark.parametrize(
    ("question", "states"),
    [
        (asked("integrity", samples=2), 5),
        (asked(), 3),
        # One node has 5 states, and the views have 1 for each row of predictions.
        (asked("total-order", NAMED, samples=2), 5 + len([*asked().sorted_patterns()])),
    ],
)
def test_the_states_of_an_argument_count_for_verdict_and_answer(question, states, arguments):
    answer = begun(question)
    is_of_one_node = question.properties == (all_cases.INTEGRITY,)
    (all_cases.by_text if is_of_one_node else all_cases.by_single_views)(answer, question)
    whole = answer.whole()
    assert (whole.results[0].states, whole.states, whole.shared_states) == (states,) * 3
