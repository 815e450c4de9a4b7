"""Integrity is shown for one node alone only where a search of all nodes finds it to hold."""

from dataclasses import replace
from fractions import Fraction

import pytest

from poqi_checker.answer import answer
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.all_cases import INTEGRITY
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.question import Question
from poqi_core.node.node_in_step import Node
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import CRASH
from tests.checker.helpers.single_methods import holding_in_all_cases
from tests.selection import as_slow
from tests.soaking import in_soak


def question_of(patterns: str, faults: int = 1, **options) -> Question:
    predictions = parse_patterns(patterns)
    return Question(
        len(predictions[0]),
        faults,
        predictions=predictions,
        samples=len(predictions),
        properties=(INTEGRITY,),
        **{"network": "asynchronous"} | options,
    )


def holds_alone(question: Question) -> bool:
    notice_edits()
    return bool(holding_in_all_cases(question))


TIMERS = replace(PAPER, timeout="vote")


@pytest.mark.parametrize(
    "question",
    [
        question_of("AAA,ABA", network="rounds"),
        *as_slow(  # A long search.
            question_of("AA?,AB?", network="rounds", fault=CRASH, readings=TIMERS, views=2)
        ),
        *in_soak(
            question_of("AAA,ABB,AAA"),
            question_of("A?A,A?B", views=1, adversary_labels=1),
            question_of("AAA,ABB", readings=replace(PAPER, decide="obey")),
            question_of("AAA,ABB", readings=replace(PAPER, reward_when="not_rejected")),
            question_of("AAA,ABB", readings=replace(PAPER, conflict_rule="group")),
        ),
    ],
)
def test_the_plain_search_agrees(question: Question, monkeypatch) -> None:
    monkeypatch.setattr(Effort, "is_one_quick_case", False)
    assert holds_alone(question)
    (alone,) = answer(question).results
    (plain,) = answer(replace(question, engine="plain")).results
    assert replace(alone, method=plain.method) == plain


@pytest.mark.slow  # Runs a search.
def test_where_nobody_decides_integrity_stays_vacuous() -> None:
    question = question_of("ABC,ABC")
    assert not holds_alone(question)
    assert answer(question).results[0].vacuous


@pytest.mark.slow  # Runs a search.
def test_liars_that_follow_the_protocol_complete_a_quorum_of_all_nodes() -> None:
    assert holds_alone(question_of("AA???,AB???", faults=2, network="rounds"))


@pytest.mark.slow  # Runs a search.
def test_liars_decide_nothing_for_honest_nodes_that_disagree() -> None:
    assert not holds_alone(question_of("AB?,AB?"))


@pytest.mark.slow  # Runs a search.
def test_three_samples_and_seven_nodes_need_no_search_of_all_nodes() -> None:
    for nodes, faults, samples in (4, 1, 3), *in_soak((7, 2, 2)):
        found = answer(
            Question(
                nodes, faults, samples=samples, properties=(INTEGRITY,), network="asynchronous"
            )
        )
        (result,) = found.results
        assert (result.verdict.value, result.vacuous, found.is_at_once) == ("holds", False, True)


def _if_labels_differ(node: Node) -> bool:
    return any(len({*conflict.labels} - {None}) > 1 for conflict in node.state.conflicts)


def _if_the_primary_has_most(node: Node) -> bool:
    return node.state.rewards[node.primary] == max(node.state.rewards) >= Fraction(1)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "keeps",
    [_if_labels_differ, _if_the_primary_has_most],
)
def test_a_rule_that_keeps_a_decided_conflict_is_noticed(
    keeps, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Some of the edits depend on the labels and rewards, which the search leaves out."""
    resolve = published._resolve_conflicts

    def resolve_and_keep(node: Node) -> None:
        kept = node.state.conflicts if keeps(node) else ()
        resolve(node)
        node.state = node.state._replace(conflicts=kept)

    question = question_of("ABC,AAA,AAA")
    assert holds_alone(question)
    monkeypatch.setattr(published, "_resolve_conflicts", resolve_and_keep)
    assert not holds_alone(question)
    (plain,) = answer(replace(question, engine="reduced")).results
    assert plain.verdict.value == "violated"
