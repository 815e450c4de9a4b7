"""An abstraction loses no record and no stuck run of the exact search, and invents no violation."""

from collections import Counter
from contextlib import suppress
from dataclasses import replace
from itertools import count
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Budget, ExhaustedError, Limits
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.abstraction import steps as abstract_steps
from poqi_checker.poqi_protocol.abstraction.engine import AbstractEngine, build_rules, list_attempts
from poqi_checker.poqi_protocol.abstraction.search import AbstractRules, OutdatedError
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import PlainSearchEngine
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.poqi_protocol.stand_ins import scan as abstract_scan
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError
from poqi_checker.verdict import Verdict
from poqi_common import edited_lines
from poqi_core.history import EVERY_FACET, Facet
from poqi_core.messages.events import Sample, TimeOut
from poqi_core.properties import property_named
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, FAULTS, NONE
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.reductions.test_plain_search_in_rounds import case_of, draw_case, list_records
from tests.soaking import scaled, seed_range

FIELDS = "heard", "rewards"
WITHOUT_REWARDS = EVERY_FACET & ~Facet.REWARDS
AGREEMENT, TERMINATION = map(property_named, ("agreement", "termination"))

EDITS = (
    ("_count_commit", ">= node.config.quorum", ">= node.config.quorum + ({})"),
    ("_commit_if_quorum", ">= node.config.quorum", ">= node.config.quorum + ({})"),
    ("_reject_if_outvoted", "objectors.bit_count()", "objectors.bit_count() - ({})"),
    ("on_preprepare", "== label_of(own)", "== label_of(own) or {}"),
    ("_decide", "state.sample, label,", "state.sample, 0 if {} else label,"),
)
CONDITIONS = (
    "node.reward < 1",
    "min(node.state.rewards) < 1",
    "node.state.rewards[0] != node.state.rewards[1]",
    "1 in node.state.heard",
    "node.state.view == 1",
)


@pytest.fixture(autouse=True)
def known_premises(monkeypatch) -> None:
    """Spare the comparison with the shipped core, which would take most of the time."""
    for module in abstract_scan, edited_lines:  # An edit in memory is scanned in any case.
        monkeypatch.setattr(module, "edited_rules", lambda: ())


def summarise(search, case: Instance, budget: Budget) -> set:
    """Return all that a verdict rests on, as one set."""
    found = {list_records(search, case, numbers) for _, numbers in search.explore(budget)}
    found |= {("stuck", list_records(search, case, numbers)) for numbers in search.stuck}
    found |= {"cut"} if search.is_cut else set()
    return found if search.nodes.events.rules.are_runs_finite() else found | {"endless"}


def search_exactly(case: Instance, most_states: int | None = None) -> set:
    search = PlainSearchEngine().build_search(case, WITHOUT_REWARDS)
    return summarise(search, case, Budget(states=most_states))


def search_abstractly(cases: list[Instance], fields) -> set:
    attempts = list_attempts(cases, build_rules(cases[0], fields), WITHOUT_REWARDS)
    while True:
        with suppress(OutdatedError):
            return summarise(next(attempts), cases[0], Budget())


def compare(case: Instance, fields, met: Counter) -> None:
    """Compare the searches, unless the case is too large or the abstraction steps aside."""
    with suppress(ExhaustedError, UnsupportedError):
        exact = search_exactly(case, scaled(ci=120, soak=1_500))
        abstract = search_abstractly([case], fields)
        assert abstract >= exact, (case, fields)
        assert search_abstractly([case], ()) == exact, case
        met.update(cases=1, coarser=abstract != exact, cut="cut" in exact)


def test_a_small_case_keeps_its_records() -> None:
    case = case_of("ABB,AAA", fault=NONE)
    exact = search_exactly(case)
    assert len(exact) > 5
    assert search_abstractly([case], FIELDS) >= exact


@pytest.mark.slow
def test_quoted_rewards_add_transitions_only_if_the_rules_read_them() -> None:
    case = case_of("?AA,?AA", replace(PAPER, timeout="vote"), fault=BYZANTINE, adversary_labels=1)

    def count_transitions(case) -> int:
        attempts = list_attempts([case], build_rules(case, FIELDS), WITHOUT_REWARDS)
        while True:
            with suppress(OutdatedError):
                summarise(search := next(attempts), case, Budget())
                return search.transitions

    # No liar is varied by the name of another type, so only honest quotes make the difference.
    read = replace(case, read_fields=frozenset({"Ruling.reward"}))
    assert count_transitions(read) > count_transitions(case)


@pytest.mark.slow
@pytest.mark.parametrize("is_edited", [False, True], ids=["readings", "edits"])
@pytest.mark.parametrize("fault", FAULTS.values(), ids=FAULTS)
def test_drawn_cases_lose_nothing(fault, is_edited: bool) -> None:
    seeds, met = seed_range(ci=12, soak=150), Counter()
    for seed in count(seeds.start):
        random = Random(f"{fault.name} {is_edited} {seed}")
        case = draw_case(random, fault)
        fields = random.choice((FIELDS, FIELDS, ("rewards",), ("heard",), (*FIELDS, "conflicts")))
        with pytest.MonkeyPatch.context() as patch:
            for function, old, new in random.sample(EDITS, 2 * is_edited):
                edit(patch, published, function, old, new.format(random.choice(CONDITIONS)))
            compare(case, fields, met)
        if met["cases"] == len(seeds):
            break
        assert seed < seeds.start + 4 * len(seeds), "most cases are skipped"


@pytest.mark.slow
def test_cases_that_are_searched_together_lose_nothing() -> None:
    cases = [case_of(pattern, views=2) for pattern in ("?AB", "?BA", "?BB")]
    alone = [search_exactly(case) for case in cases]
    assert search_abstractly(cases, ()) == set().union(*alone) != alone[0]


@pytest.mark.slow
@pytest.mark.parametrize("fault", [BYZANTINE, CRASH], ids=lambda fault: fault.name)
def test_each_value_of_a_pool_reaches_the_step_that_reads_it(monkeypatch, fault) -> None:
    # A node notes if it leaves a view without a proposal, and its next decision shows that.
    old = "view=node.state.view + 1,"
    noted = f"{old} heard=(None,) * 3 + (node.log.heard, node.log.objected),"
    edit(monkeypatch, published, "_reject_if_outvoted", old, noted)
    shown = "state.sample, sum(map(bool, state.heard[3:])),"
    edit(monkeypatch, published, "_decide", "state.sample, label,", shown)
    readings = replace(PAPER, timeout="vote")
    labels = {"adversary_labels": 2} if fault.forges else {}
    case = case_of("?AA", readings, fault=fault, views=2, **labels)
    exact = search_exactly(case)
    assert search_abstractly([case], FIELDS) >= exact


def test_a_pool_that_grows_outdates_the_steps_that_have_read_it(monkeypatch) -> None:
    old = "_replace(prediction=event.prediction"
    edit(monkeypatch, published, "_take_sample", old, f"{old}, heard=(event.prediction,)")
    edit(
        monkeypatch,
        published,
        "on_time_out",
        "if node.is_primary",
        "node.emit(node.state.heard)\n    if False",
    )
    case = case_of("AAA", replace(PAPER, timeout="vote"), faults=1, fault=NONE)
    rules = AbstractRules(
        case.run("rounds", ()), abstract_steps.AbstractSteps(case.config, ["heard"])
    )
    first, second, timer = map(rules.events.number, (Sample(0, 0), Sample(0, 1), TimeOut(0)))
    start = rules.start[1].state
    begun = rules.effect(start, first).state
    assert not rules.list_picks(rules.effect(begun, timer).state)
    rules.settle()
    rules.effect(start, second)
    with pytest.raises(OutdatedError):
        rules.settle()
    assert len(rules.list_picks(rules.effect(begun, timer).state)) == 2
    rules.settle()


def judge(case: Instance, fields=FIELDS, entry=TERMINATION, cases=()):
    engine = AbstractEngine(fields, [case, *cases])
    return engine.answer(case, [entry], Budget()).findings[entry.name]


def test_a_violation_is_a_real_run() -> None:
    run = judge(case_of("ABC", fault=NONE, faults=1))
    assert violates(run, TERMINATION)


@pytest.mark.slow
def test_cases_are_searched_alone_if_a_node_asks_for_its_prediction_again(monkeypatch) -> None:
    old = "view=node.state.view + 1,"
    edit(monkeypatch, published, "_reject_if_outvoted", old, f"{old} prediction=None,")
    first, second = (case_of(text, faults=1, fault=NONE) for text in ("BAAA", "BAAB"))
    together = AbstractEngine(FIELDS, [first, second])
    assert together.answer(first, [TERMINATION], Budget()).findings == {"termination": Status.HOLDS}
    (run,) = together.answer(second, [TERMINATION], Budget()).findings.values()
    assert violates(run, TERMINATION)


@pytest.mark.slow
def test_an_abstract_run_that_is_not_real_gives_no_violation(monkeypatch) -> None:
    # Each node stores its label in ``heard``, and decides that.  Pools forget which case it is.
    old = "_replace(prediction=event.prediction"
    edit(monkeypatch, published, "_take_sample", old, f"{old}, heard=(event.prediction,) * 4")
    edit(monkeypatch, published, "_decide", "state.sample, label,", "state.sample, state.heard[0],")
    first, second = (case_of(text, faults=1, fault=NONE, views=1) for text in ("AAAB", "ABBB"))
    edit(monkeypatch, published, "_count_commit", "if has_quorum", "if node.id < 3 and has_quorum")
    assert judge(first, (), AGREEMENT, [second]) is Status.HOLDS
    assert judge(first, FIELDS, AGREEMENT, [second]) is Status.SPURIOUS


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("function", "old", "new", "status"),
    [
        ("timers", "TimeOut(state.view)", "TimeOut(len(state.heard))", Status.NEEDS_FIELD),
        ("on_preprepare", "if node.log.heard", "if node.log != EMPTY_LOG", Status.USES_WHOLE_STATE),
        ("on_preprepare", "if agrees", "if agrees / 0", Status.RULE_RAISES),
        (
            "_count_vote",
            "node.log = node.log._replace(objectors=node.log.objectors | 1 << voter)",
            "node.record_reward(voter, 0)",
            Status.FIELD_DECIDES_STEP,
        ),
    ],
)
def test_it_steps_aside_where_it_cannot_follow(monkeypatch, function, old, new, status) -> None:
    edit(monkeypatch, published, function, old, new)
    assert judge(case_of("ABB", replace(PAPER, timeout="vote"), fault=NONE)) is status


@pytest.mark.slow
@pytest.mark.parametrize("is_undone", [False, True], ids=["noted", "noted and undone"])
def test_termination_does_not_hold_if_noted_lies_lead_in_a_circle(monkeypatch, is_undone) -> None:
    # Only a liar repeats its vote, and a node does nothing about that but note it.
    noted = f"node.log._replace(decided=() if {is_undone} and node.log.decided else (9,))"
    edit(monkeypatch, published, "on_view_change", "return Reason.DUPLICATE", f"node.log = {noted}")
    readings = replace(PAPER, decide="obey")
    case = case_of("AAA?", readings, faults=1, fault=BYZANTINE, views=1, adversary_labels=1)
    assert ("endless" in search_exactly(case)) == is_undone
    assert judge(case) is (Status.MAY_NOT_END if is_undone else Status.HOLDS)


def test_termination_does_not_hold_of_a_run_that_is_cut() -> None:
    assert judge(case_of("ABB", faults=1, fault=NONE, views=1)) is not Status.HOLDS
    assert judge(case_of("ABBB", faults=1, fault=NONE, views=1)) is Status.MAY_NOT_END


@pytest.mark.slow
def test_a_property_of_an_abstracted_field_is_undetermined() -> None:
    names = "agreement,reward-consistency"
    question = asked(names, case="AAAB", network="rounds", engine="plain", fault=NONE)
    agreement, rewards = answer(replace(question, abstract=FIELDS), Limits()).results
    assert (agreement.verdict, rewards.verdict) == (Verdict.HOLDS, Verdict.UNDETERMINED)
    assert rewards.reason == Status.NEEDS_FIELD.value
