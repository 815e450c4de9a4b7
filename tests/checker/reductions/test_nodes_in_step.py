"""Single views settle several samples only where a search of each case agrees.

Tests of ``planner.all_cases``, ``search_by_views.any_order`` and ``search_by_views.alone``.
"""

from dataclasses import replace
from itertools import cycle, permutations
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.analyses.worst_case import PublishedProtocol
from poqi_checker.poqi_protocol.planner.all_cases import by_single_views
from poqi_checker.poqi_protocol.planner.methods import METHODS, ask
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.poqi_protocol.search_by_views.alone import decides_in_order
from poqi_checker.poqi_protocol.search_by_views.any_order import avoids_conflict, keeps_in_step
from poqi_checker.question import Question
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, NONE, SILENCE
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, begun, verdicts
from tests.checker.reductions import test_all_cases_at_once as plain
from tests.selection import as_slow
from tests.soaking import seed_range

BOTH = "agreement,total-order"
SINGLE_VIEWS = [method for method in METHODS if method.name == "single views"]
REJECTS = "node.emit(Rejected(node.state.sample, node.state.view))"
DISORDERLY = [
    ("_reject_if_outvoted", REJECTS, f"{REJECTS}; node.emit(Undecided(node.state.sample))"),
    ("_reject_if_outvoted", "config.conflict_after", "config.conflict_after - (node.id == 2)"),
    ("_declare_conflict", "node.emit(Conflicted(state.sample, state.view - 1))", "pass"),
    ("_decide", "state.view + 1)", "state.view + 1 + (node.id == 2))"),
    ("_reject_if_outvoted", "log=EMPTY_LOG", "log=EMPTY_LOG, opened=node.state.opened - node.id"),
]
EDITS = [
    *DISORDERLY[:2],
    ("_count_commit", ">= node.config.quorum", ">= node.config.quorum - 1"),
    ("_reject_if_outvoted", "objectors.bit_count()", "objectors.bit_count() + 1"),
    ("_reject_if_outvoted", "objectors.bit_count()", "objectors.bit_count() - 1"),
]


@pytest.fixture(autouse=True)
def shipped_rules(monkeypatch):
    notice_edits()
    yield
    monkeypatch.undo()
    notice_edits()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "expected", "obstacle"),
    [
        ({"nodes": 3, "fault": NONE}, "holds holds", "None"),
        ({"nodes": 3}, "undetermined holds", "conflict sample"),
        ({"nodes": 4}, "undetermined undetermined", "another reject"),
        *as_slow(
            ({"nodes": 4, "fault": SILENCE}, "undetermined undetermined", "another reject"),
            ({"readings": replace(PAPER, name_sample="yes")}, "undetermined holds", "another"),
            (
                {"nodes": 5, "labels": 1, "readings": replace(PAPER, check_final="no")},
                "undetermined undetermined",
                "different labels",
            ),
        ),
    ],
)
def test_each_condition_lets_single_views_step_aside(options, expected, obstacle) -> None:
    partial = begun(asked(BOTH, samples=2, network="rounds", **options))
    assert obstacle in str(by_single_views(partial, partial.question))
    assert verdicts(partial.found) == expected


@pytest.mark.slow
@pytest.mark.parametrize("change", DISORDERLY)
def test_one_node_shows_an_edit_that_ends_a_sample_out_of_turn(change, monkeypatch) -> None:
    edit(monkeypatch, published, *change)
    notice_edits()
    instance = Question(3, 1, samples=2, network="asynchronous").instance(parse_patterns("AAA,AAA"))
    assert decides_in_order((instance, (0, 1, 2))) is None


@pytest.mark.slow
@pytest.mark.parametrize("after", [1, 2, 3, "N", 5])
def test_a_conflict_is_avoided_only_if_no_order_of_the_primaries_has_one(after) -> None:
    readings = replace(PAPER, conflict_after=after)
    protocol = PublishedProtocol(4, 1, readings)
    for row in parse_patterns("AAAA,AAAB,AABB,?AAA,?AAB"):
        instance = Question(4, 1, readings, network="asynchronous", samples=1).instance((row,))
        has_conflict = any(protocol.worst_case(order).conflict for order in {*permutations(row)})
        assert avoids_conflict(instance) != has_conflict
        assert keeps_in_step(instance) == (row != (None, 0, 0, 1))


def draw_question(random: Random) -> Question:
    readings = random.choice([*plain.other_readings()])
    fault = random.choice([NONE, NONE, BYZANTINE, BYZANTINE, CRASH, SILENCE])
    if fault in (CRASH, SILENCE):  # With four nodes, the search of each case would take minutes.
        return asked(BOTH, readings, 3, samples=2, fault=fault, network="rounds")
    return asked(BOTH, readings, random.choice([3, 4]), samples=2, fault=fault)


@pytest.mark.slow
def test_a_search_confirms_each_holds_of_drawn_questions(monkeypatch) -> None:
    counts, obstacles = set(), set()
    changes = cycle([*[None] * 6, *EDITS])
    for seed, change in zip(seed_range(ci=12, soak=120, first=12), changes, strict=False):
        question = draw_question(Random(seed))
        with monkeypatch.context() as patch:
            if change is not None:
                edit(patch, published, *change)
            notice_edits()
            partial = begun(question)
            for method in SINGLE_VIEWS:
                ask(method, partial)
            settled = plain.summary(filter(None, partial.found.results))
            if holding := [entry for entry in question.properties if entry.name in settled]:
                assert settled == plain.case_by_case(question.about(holding)), seed
        counts.add(len(settled))
        obstacles.update(filter(None, map(partial.find_last_obstacle, question.properties)))
    assert counts == {0, 1, 2}
    for words in "another reject", "conflict sample", "different labels", "out of order":
        assert words in "; ".join(obstacles)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "faults", "fault"), [("total-order", 3, BYZANTINE), (BOTH, 2, NONE)]
)
def test_the_papers_seven_nodes_need_no_search_of_their_cases(names, faults, fault) -> None:
    question = asked(names, nodes=7, faults=faults, fault=fault, samples=2, network="rounds")
    found = answer(question, Limits(states=1))
    assert (bool(found), found.methods) == (True, {CheckMethod.SINGLE_VIEWS})
    assert not any(result.vacuous or result.reason for result in found.results)
