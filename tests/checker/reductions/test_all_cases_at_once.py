"""The arguments that settle all cases at once agree with the search of each case, or step aside."""

from dataclasses import replace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.poqi_protocol.search_by_views.conditions import obstacle_to_separate_views
from poqi_checker.poqi_protocol.search_of_evidence.counts import holding_by_counts
from poqi_checker.question import Question, TooManyInstancesError, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.protocols import outcome_from_evidence, plurality, published
from poqi_core.readings import EXPERIMENTS, HARDENED, PAPER, REGISTER, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.single_methods import holding_in_all_cases
from tests.soaking import in_soak

ABOUT_DECISIONS = properties_named(
    ["agreement", "integrity", "total-order", "decided-validity", "unanimity", "acceptance"]
)


def summary(results) -> dict[str, tuple[Verdict, bool]]:
    return {result.name: (result.verdict, result.vacuous) for result in results}


def case_by_case(question: Question) -> dict[str, tuple[Verdict, bool]]:
    methods = {}
    for entry in question.properties:
        if question.config.uses_evidence:
            methods[entry.name] = CheckMethod.PROOF
        elif obstacle_to_separate_views(question, entry) is None:
            methods[entry.name] = CheckMethod.COMPOSED
    cases = tuple(question.instances())
    sweep = InstanceSweep(question, cases, Limits(shortest_work=0), None, methods)
    return summary(sweep.answer().results)


def by_single_views(question: Question) -> dict[str, tuple[Verdict, bool]]:
    notice_edits()
    return summary(holding_in_all_cases(question))


def other_readings():
    for entry in REGISTER:
        if entry.sections != "repair" and entry.name not in ("stop_after_decision", "other_view"):
            for value in (*entry.answers, *([2] if entry.takes_numbers else [])):
                if value not in (PAPER.value(entry.name), "ballot"):
                    yield replace(PAPER, **{entry.name: value})


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "question",
    [
        Question(4, 1, network="asynchronous", samples=1),
        Question(5, 1, network="asynchronous", samples=1),
        Question(4, 1, EXPERIMENTS, network="asynchronous", samples=1),
        Question(4, 1, byzantine=(1, 2), views=2, network="asynchronous", samples=1),
        Question(4, 1, byzantine=(), labels=3, network="asynchronous", samples=1),
        Question(4, 1, adversary_labels=1, start_view=2, network="asynchronous", samples=1),
        *(
            Question(nodes, faults, readings, network="asynchronous", samples=1)
            for readings in (PAPER, *other_readings())
            for nodes, faults in ((3, 1), *in_soak((2, 1), (4, 1), (5, 1), (5, 2), (6, 1)))
        ),
        *in_soak(Question(7, 2, network="asynchronous", samples=1)),
    ],
)
def test_single_views_settle_only_what_holds_in_each_case(question: Question) -> None:
    question = replace(question, properties=ABOUT_DECISIONS)
    settled = by_single_views(question)
    assert "integrity" in settled
    assert settled.items() <= case_by_case(question).items()


def test_single_views_settle_agreement_only_if_quorums_meet() -> None:
    asked = properties_named(["agreement", "decided-validity"])
    assert set(
        by_single_views(Question(4, 1, properties=asked, network="asynchronous", samples=1))
    ) == {one.name for one in asked}
    assert set(
        by_single_views(Question(5, 1, properties=asked, network="asynchronous", samples=1))
    ) == {"decided-validity"}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "change",
    [
        (
            "_declare_conflict",
            "node.emit(Undecided(state.sample))",
            "node.emit(Decided(state.sample, node.label or 0, state.view, DecisionRule.EXPERTS))",
        ),
        ("_count_commit", ">= node.config.quorum", ">= node.config.quorum - 2 * (node.id == 2)"),
        ("_count_commit", ">= node.config.quorum", ">= node.config.quorum - 2 * node.state.view"),
    ],
    ids=["a conflict decides the own label", "one node is hasty", "later views are hasty"],
)
def test_single_views_step_aside_if_an_edit_breaks_their_premise(change, monkeypatch) -> None:
    question = Question(
        4, 1, properties=properties_named(["agreement"]), network="asynchronous", samples=1
    )
    edit(monkeypatch, published, *change)
    assert not by_single_views(question)
    assert answer(question, Limits(shortest_work=0)).verdict is Verdict.VIOLATED


def by_counts(question: Question) -> dict[str, tuple[Verdict, bool]]:
    notice_edits()
    return summary(holding_by_counts(question, question.properties).values())


def repaired(nodes: int, faults: int, readings=HARDENED, **options) -> Question:
    return Question(nodes, faults, readings, "rounds", **{"samples": 1} | options)


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    "question",
    [
        repaired(4, 1, samples=2, byzantine=(1,)),
        repaired(3, 1, SYNCHRONOUS, samples=2),
        repaired(3, 1, SYNCHRONOUS, abstentions=True),
        *(
            repaired(*size, replace(readings, outcome=outcome), **more)
            for readings, sizes in (
                (HARDENED, ((3, 0), *in_soak((1, 0), (4, 1), (5, 1)))),
                (SYNCHRONOUS, ((2, 0), *in_soak((3, 1), (4, 1), (5, 2)))),
            )
            for size in sizes
            for outcome in ("median",)
            for more in ({"labels": 3}, {"samples": 2}, {"abstentions": True})
        ),
        *in_soak(
            repaired(4, 1, samples=2, byzantine=(1,), abstentions=True),
            repaired(4, 1, samples=3),
            repaired(7, 2),
        ),
    ],
)
def test_counting_votes_gives_the_verdicts_of_all_evidence(question: Question) -> None:
    assert by_counts(question) == case_by_case(question)


@pytest.mark.slow  # Runs a proof.
def test_counting_leaves_open_what_some_evidence_violates() -> None:
    asked = properties_named(["same-label", "agreement"])
    assert set(by_counts(repaired(4, 1, samples=2, properties=asked))) == {"agreement"}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "change",
    [
        (plurality, "plurality", "Counter(labels)", "Counter((*labels, labels[0]))"),
        (
            outcome_from_evidence,
            "_decide_by_plurality",
            "plurality(labels, support,",
            "plurality(labels, support - (max(parts) > PARTS),",
        ),
        (
            plurality,
            "plurality",
            "if count == votes}",
            "if count >= votes - (max(rewards) > min(rewards))}",
        ),
    ],
    ids=["the first vote counts twice", "rewards lower the support", "rewards outweigh a vote"],
)
def test_counting_steps_aside_if_an_edit_breaks_its_premise(change, monkeypatch) -> None:
    edit(monkeypatch, *change)
    assert not by_counts(repaired(7, 2, samples=2))


@pytest.mark.slow  # Runs a search.
def test_ten_nodes_need_no_list_of_their_cases() -> None:
    asked = properties_named(["agreement"])
    question = Question(10, 3, network="rounds", samples=2, properties=asked)
    (result,) = answer(question, Limits(shortest_work=0)).results
    assert violates(result.run, *asked)
    repair = repaired(10, 3, SYNCHRONOUS, samples=2, properties=asked)
    assert by_counts(repair) == {"agreement": (Verdict.HOLDS, False)}


@pytest.mark.slow  # Runs a search.
def test_a_question_is_refused_only_for_cases_that_it_would_have_to_search(monkeypatch) -> None:
    monkeypatch.setattr("poqi_checker.poqi_protocol.planner.directed.run_of", lambda *_: None)
    monkeypatch.setattr("poqi_checker.poqi_protocol.planner.searches.MOST_INSTANCES", 10)
    asked = properties_named(["integrity", "total-order-strict"])
    question = Question(3, 1, byzantine=(), samples=2, properties=asked, network="asynchronous")
    found = answer(question)
    assert [result.verdict.value for result in found.results] == ["holds", "undetermined"]
    assert found.exhausted is Resource.CASES
    with pytest.raises(TooManyInstancesError):
        answer(replace(question, properties=question.properties[1:]))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("predictions", "name"),
    [
        ((0, None, 0, 1), "view-consistency"),
        *in_soak(((None, 0, 0, 1, 1), "agreement"), ((0, None, 0, 1, 1), "reward-consistency")),
    ],
)
def test_a_run_from_the_asynchronous_network_is_called_shortest_only_if_it_is(predictions, name):
    options = {"predictions": (predictions,), "views": 1, "properties": properties_named([name])}
    question = Question(len(predictions), 1, network="rounds", **options)
    (result,) = answer(question).results
    (plain,) = answer(replace(question, engine="reduced")).results
    assert (result.shortest, result.steps, result.run.network) == (True, plain.steps, "rounds")
