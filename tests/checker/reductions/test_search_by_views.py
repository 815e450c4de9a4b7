"""Tests of the ``views`` engine, which explores each view separately and joins the views."""

from collections import Counter
from dataclasses import replace
from itertools import islice

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.results.counterexamples import rank_of
from poqi_checker.poqi_protocol.search_by_views.conditions import (
    obstacle_to_separate_views,
)
from poqi_checker.question import Question
from poqi_checker.separate_views import obstacle_in_options
from poqi_core.properties import property_named
from tests.checker.helpers.check_command import refusal
from tests.checker.helpers.random_questions import questions_in_small_rounds
from tests.checker.helpers.random_questions_for_views import questions_for_views
from tests.checker.helpers.replayed_counterexamples import assert_replays
from tests.checker.helpers.safeguards import obstacle_to_views
from tests.soaking import in_soak

UNSAFE = {"view-consistency", "reward-consistency", "termination"}


def composed(nodes: int, faults: int, pattern: str | None = None) -> Question:
    predictions = None if pattern is None else parse_patterns(pattern)
    return Question(
        nodes, faults, engine="views", predictions=predictions, network="asynchronous", samples=1
    )


@pytest.mark.slow  # Runs a search.
@pytest.mark.each_value
@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
@pytest.mark.parametrize(
    ("nodes", "faults", "pattern", "broken"),
    [
        # Two quorums of five share honest nodes, but a node can reject what others decide.
        (7, 2, "??AAABB", UNSAFE),
        (10, 3, "???AAAAABB", UNSAFE),
        *in_soak((13, 4, "????AAAAABBBB", UNSAFE)),
        # A quorum needs all nodes, so nobody rejects what another node decides.
        (7, 3, "?A?AA?B", {"termination"}),
        # Without faults, four nodes are too few to commit, and three too few to reject.
        (7, 2, "AAAABBB", {"termination"}),
        (7, 2, "AAAAAAB", set()),
    ],
)
def test_large_systems_are_exhausted_up_to_a_conflict(
    nodes: int, faults: int, pattern: str, broken: set[str], network: str
) -> None:
    answered = answer(replace(composed(nodes, faults, pattern), network=network))
    assert {one.name for one in answered.results if one.verdict.value == "violated"} == broken
    assert_replays(answered)
    assert {one.run.network for one in answered.results if one.run is not None} <= {network}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("nodes", "patterns"),
    [
        (7, "?AABBCC"),  # Two quorums of three nodes need not share a node.
        (4, "?AAB,?ABB"),  # A conflict sample can get a different label at each node.
    ],
    ids=["small quorums", "two samples"],
)
def test_agreement_breaks(nodes: int, patterns: str) -> None:
    predictions = parse_patterns(patterns)
    samples = len(predictions)
    question = Question(
        nodes,
        1,
        engine="views",
        predictions=predictions,
        samples=samples,
        network="asynchronous",
    )
    answered = answer(question)
    verdicts = {result.name: result.verdict.value for result in answered.results}
    assert verdicts["agreement"] == "violated"
    assert verdicts["integrity"] == "holds"
    assert_replays(answered)


@pytest.mark.slow  # Runs a search.
def test_a_shortest_run_replaces_the_run_of_composed_views() -> None:
    question = replace(composed(5, 1, "?AABB"), views=1, properties=(property_named("agreement"),))
    (first,) = answer(question).results
    (best,) = answer(question, Limits(shortest=600)).results
    (reduced,) = answer(replace(question, engine="reduced")).results
    assert not first.shortest
    assert best.shortest
    assert best.run is not None
    assert reduced.run is not None
    assert rank_of(best.run) == rank_of(reduced.run)


@pytest.mark.slow  # Runs a search.
def test_shortest_runs_are_only_searched_in_instances_that_can_have_them() -> None:
    question = Question(
        4, 1, properties=(property_named("view-consistency"),), network="asynchronous", samples=1
    )
    found = answer(question)
    (result,) = found.results
    assert (result.steps, result.predictions, result.byzantine) == (14, ("A?AB",), (1,))
    assert result.shortest
    assert found.states < 1_000
    (early,) = answer(replace(question, nodes=5), Limits(states=100)).results
    assert early.verdict.value == "violated", "a verdict does not wait for a shortest run"
    assert (early.shortest, early.engine) == (False, "views")


@pytest.mark.slow  # Runs a search.
def test_composed_views_find_the_same_counterexamples_as_the_reduced_engine() -> None:
    """The ``views`` and ``reduced`` engines are compared on random variants of the protocol.

    Each question covers all predictions of the honest nodes, and every choice of the faulty nodes.
    """
    violated = 0
    for drawn in islice(questions_for_views(0), 16):
        if drawn.nodes > 3 or drawn.faults > 1:
            continue
        question = replace(drawn, predictions=None, views=min(drawn.views or 1, 2), properties=())
        question = replace(
            question,
            properties=tuple(
                entry
                for entry in question.properties
                if not obstacle_to_separate_views(question, entry)
            ),
        )
        reduced = answer(replace(question, engine="reduced")).results
        for mine, theirs in zip(answer(question).results, reduced, strict=True):
            assert replace(mine, method=theirs.method, run=theirs.run) == theirs, question
            violated += mine.run is not None
    assert violated > 1


@pytest.mark.slow  # Runs a search.
def test_in_rounds_composed_views_never_contradict_the_engine_for_rounds() -> None:
    """In lock-step rounds, the ``views`` engine agrees with ``reduced`` or gives no verdict.

    It answers ``undetermined`` if it finds a violation in the asynchronous network, but cannot
    replay the run in rounds.
    """
    known: Counter[str] = Counter()
    questions = (
        replace(question, samples=1, predictions=(question.predictions or ())[:1])
        for question in questions_in_small_rounds(0)
    )
    closed = (
        question
        for question in questions
        if not (obstacle_in_options(question) or obstacle_to_views(question.config))
    )
    for question in islice(closed, 8):
        inside = replace(question, network="rounds", engine="views", properties=())
        flat = answer(replace(inside, engine="reduced", properties=inside.properties))
        for mine, theirs in zip(answer(inside).results, flat.results, strict=True):
            known[mine.verdict.value] += 1
            if mine.verdict.value != "undetermined":
                assert mine.verdict.value == theirs.verdict.value, (mine.name, question)
    assert known["holds"] > known["undetermined"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--property termination --views 2", "cannot check termination"),
        ("--property termination --samples 2", "cannot check termination"),
        ("--reading reward_when=not_rejected --samples 2", "reward_when=not_rejected"),
        ("--samples 2 --views 2", "which --views cuts off"),
        (
            "--reading reward_when=not_rejected --property reward-consistency",
            "cannot check reward-consistency",
        ),
    ],
)
def test_questions_that_composed_views_cannot_answer_are_refused(
    options: str, message: str
) -> None:
    samples = "" if "--samples" in options else "--samples 1"
    assert message in refusal(
        f"-n 4 -f 1 {samples} --network asynchronous --engine views {options}"
    )
