"""The engine ``plain`` in rounds: its verdicts, its limits, and its check of the default."""

from collections import Counter
from contextlib import suppress
from dataclasses import replace
from random import Random

import pytest

from poqi_checker import budget
from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import suits_plain_search_in_rounds
from poqi_checker.poqi_protocol.planner.searches import asks_for_plain_search_in_rounds
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core.config import ConfigError
from poqi_core.protocols import published
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, NONE, SILENCE
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, verdicts
from tests.checker.helpers.published_readings import random_published_readings
from tests.checker.helpers.random_questions import random_pattern
from tests.soaking import in_soak, seed_range

# Each test runs a search.
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_runs_with_copies")]

QUICK = Limits(shortest_work=0, shrinks=False)


def full(names: str = "agreement", **options) -> Question:
    return asked(names, **{"network": "rounds", "engine": "plain"} | options)


@pytest.mark.parametrize(
    ("question", "has_sets"),
    [
        (full(), True),
        (full("reward-consistency", fault=CRASH), True),
        (full("termination"), True),
        *((full(name), False) for name in ("participation", "validity")),
        *((full(readings=repair), False) for repair in (HARDENED, SYNCHRONOUS)),
        (full(network="lossy", losses=1), False),
        (full(network="asynchronous"), False),
        (full(engine="reduced"), False),
    ],
)
def test_where_sets_are_kept(question: Question, has_sets: bool) -> None:
    assert asks_for_plain_search_in_rounds(question, *question.properties) == has_sets


def test_sets_of_states_judge_agreement_and_termination_together() -> None:
    found = answer(full("termination,agreement", views=1), replace(QUICK, states=1_000))
    assert (verdicts(found), found.methods) == ("violated holds", {CheckMethod.STATE_SETS})
    assert not found.results[1].vacuous


def test_termination_is_left_to_single_states_if_a_run_is_cut() -> None:
    (whole,) = answer(full("termination", case="ABBB")).results
    assert (whole.verdict, whole.method) == (Verdict.HOLDS, CheckMethod.STATE_SETS)
    (cut,) = answer(full("termination", case="ABBB", views=1)).results
    assert (cut.verdict, cut.beyond, cut.method) == (Verdict.UNDETERMINED, True, CheckMethod.FULL)


@pytest.mark.parametrize("is_endless", [False, True])
def test_an_echo_is_stuck_and_an_endless_exchange_undetermined(
    monkeypatch, is_endless: bool
) -> None:
    # A node answers a prediction with its own, and stays as it is.
    echo = "node.send(NodePrediction(node.id, 0, 0), only=1 - node.id)"
    reply = (
        f"if node.is_primary or {is_endless}:\n        return {echo}\n    return Reason.DUPLICATE"
    )
    edit(monkeypatch, published, "on_prediction", "log = node.log", reply)
    edit(monkeypatch, published, "propose_if_primary", "_prepare_if_collected(node)", "")
    (result,) = answer(full("termination", nodes=2, faults=0, case="AA"), QUICK).results
    assert result.verdict is (Verdict.UNDETERMINED if is_endless else Verdict.VIOLATED)


def test_a_violation_is_shrunk_and_not_called_shortest() -> None:
    question = full(case="AAB?,BBB?", views=2)
    (raw,), (shrunk,) = (answer(question, one).results for one in (QUICK, Limits(shortest=60)))
    assert violates(shrunk.run, *question.properties)
    assert shrunk.steps < raw.steps
    assert (raw.shortest, shrunk.shortest, shrunk.engine) == (False, False, "plain")


def test_a_violation_ends_the_search_only_of_its_own_property() -> None:
    options = {"nodes": 3, "faults": 0, "byzantine": (0,), "views": 1}
    alone = answer(full(**options))
    both = answer(full("agreement,integrity", **options))
    assert (verdicts(both), alone.finished, both.finished) == ("violated holds", 1, 2)
    one_case = full("agreement,integrity", case="?AA", **options)
    whole = answer(one_case).states
    assert alone.states < whole
    assert verdicts(answer(one_case, Limits(states=whole))) == "violated holds"
    assert verdicts(answer(one_case, Limits(states=whole - 1))) == "violated undetermined"


@pytest.mark.parametrize(("case", "is_vacuous"), [("AAAB", False), ("AABB", True)])
def test_agreement_is_vacuous_if_nobody_decides(case: str, is_vacuous: bool) -> None:
    (result,) = answer(full(case=case, views=1)).results
    assert (result.verdict, result.vacuous) == (Verdict.HOLDS, is_vacuous)


@pytest.mark.parametrize("states", [None, 150, 400])
def test_workers_change_no_answer(states: int | None) -> None:
    question = full("agreement,integrity,view-consistency", nodes=3, samples=2, fault=CRASH)
    one, three = (answer(question, replace(QUICK, states=states, workers=n)) for n in (1, 3))
    assert replace(one, seconds=0) == replace(three, seconds=0)
    assert one.exhausted is (states and Resource.STATES)


@pytest.mark.parametrize(
    ("limits", "reason"),
    [(Limits(states=5), Resource.STATES), (Limits(mebibytes=1), Resource.MEMORY)],
)
def test_a_limit_ends_the_search_within_a_large_round(limits: Limits, reason: Resource) -> None:
    found = answer(full(nodes=10, faults=3, case="???AAAABBB"), limits)
    assert (verdicts(found), found.exhausted) == ("undetermined", reason)


def test_ctrl_c_ends_the_search_after_it_has_shown_progress(monkeypatch) -> None:
    shown = []
    monkeypatch.setattr(budget, "interrupted", lambda: any(one.states for one in shown))
    found = answer(full(case="AAB?"), report=shown.append)
    assert (verdicts(found), found.exhausted) == ("undetermined", Resource.CTRL_C)


def test_an_early_decision_in_one_rare_state_is_found(monkeypatch) -> None:
    rare = (
        "node.state.view == 2 and len(commits) == 3 and node.log.objectors.bit_count() == 1 "
        "and not node.log.heard"
    )
    edit(monkeypatch, published, "_count_commit", "if has_quorum", f"if (has_quorum or {rare})")
    assert verdicts(answer(full(views=3), QUICK)) == "violated"


# It checks the default


def compare_with_the_default(question: Question) -> Counter:
    """Let sets of states try each ``holds`` of the default; count the methods that they confirm."""
    safety = [
        entry for entry in question.properties if suits_plain_search_in_rounds(question, entry)
    ]
    default = answer(question.about(safety), replace(QUICK, searches=question.fault != BYZANTINE))
    holding = {entry: one for entry, one in zip(safety, default.results, strict=True) if one}
    if holding:
        second = answer(replace(question, engine="plain", properties=tuple(holding)), QUICK)
        assert second.verdict is Verdict.HOLDS, (second, question)
    return Counter(one.engine for one in holding.values() if not one.vacuous)


def draw_question(random: Random, nodes: int, samples: int, views: int | None) -> Question:
    """Return a question about all cases of one sample, or about one case of several."""
    while True:
        fault = random.choice((BYZANTINE, BYZANTINE, CRASH, SILENCE, NONE))
        faulty = None if fault == NONE else random.randrange(nodes)
        case = tuple(random_pattern(random, nodes, faulty) for _ in range(samples))
        try:
            return Question(
                nodes,
                1,
                random_published_readings(random),
                "rounds",
                predictions=None if samples == 1 else case,
                samples=samples,
                views=views,
                fault=fault,
            )
        except ConfigError:
            continue


@pytest.mark.parametrize("size", [(3, 1, 1), (3, 2, 1), *in_soak((4, 1, 2), (4, 2, 1))], ids=str)
def test_it_refutes_no_holds_under_drawn_readings(size: tuple[int, int, int]) -> None:
    confirmed = Counter()
    for seed in seed_range(ci=2, soak=8):
        confirmed += compare_with_the_default(draw_question(Random(f"{size} {seed}"), *size))
    assert confirmed


@pytest.mark.parametrize("nodes", [3, *in_soak(4)])
def test_it_confirms_the_papers_rules_in_all_views_of_one_sample(nodes: int) -> None:
    assert compare_with_the_default(Question(nodes, 1, network="rounds", samples=1))["views"]


EDITS = (
    ("_count_commit", ">= node.config.quorum", ">= node.config.quorum - 2 * ({})"),
    ("_commit_if_quorum", ">= node.config.quorum", ">= node.config.quorum - ({})"),
    ("_reject_if_outvoted", "objectors.bit_count()", "objectors.bit_count() + ({})"),
    ("on_preprepare", "== label_of(own)", "== label_of(own) or {}"),
    ("on_prepare", "and not log.objected", "and (not log.objected or {})"),
)
CONDITIONS = "True", "node.is_primary", "node.state.view == 1", "node.log.objectors > 0"


def test_it_refutes_no_holds_of_drawn_edits() -> None:
    confirmed = Counter()
    for random in map(Random, seed_range(ci=2, soak=40)):
        function, old, new = random.choice(EDITS)
        with pytest.MonkeyPatch.context() as patch:
            edit(patch, published, function, old, new.format(random.choice(CONDITIONS)))
            question = Question(3, 1, network="rounds", views=2, samples=1, engine="views")
            with suppress(QuestionError):  # The edit has failed the test of a premise.
                confirmed += compare_with_the_default(question)
    assert confirmed["views"]


@pytest.mark.slow
@pytest.mark.parametrize("network", ["ordered", "asynchronous", "lossy"])
def test_an_endless_exchange_terminates_in_no_network(monkeypatch, network) -> None:
    reply = "return node.send(NodePrediction(node.id, 0, 0), only=1 - node.id)"
    edit(monkeypatch, published, "on_prediction", "log = node.log", reply)
    edit(monkeypatch, published, "propose_if_primary", "_prepare_if_collected(node)", "")
    question = full("termination", nodes=2, faults=0, case="AA")
    (result,) = answer(replace(question, network=network, engine="auto"), QUICK).results
    assert result.verdict is not Verdict.HOLDS
