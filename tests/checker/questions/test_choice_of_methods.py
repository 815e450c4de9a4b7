"""The table in ``planner/methods.py``: its two laws on drawn questions, and its obstacles.

These tests are about the choice of a method, so a stand-in answers for the conformance check, and
few random runs are played.  ``tests/checker/proofs`` proves the rules.
"""

from dataclasses import replace
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.all_nodes import engine as all_nodes
from poqi_checker.poqi_protocol.planner import (
    all_cases,
    directed,
    proof,
    searches,
    termination,
)
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    ForbiddenStep,
    SearchResult,
    Status,
)
from poqi_checker.poqi_protocol.search_of_evidence import counts, engine
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.node.state import initial
from poqi_core.properties import Violation
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import CRASH, NONE, PARTIALLY_SYNCHRONOUS, SILENCE
from tests.checker.helpers.safeguards import with_safeguards
from tests.soaking import seed_range

LIMITS = Limits(states=5, shortest_work=0, shrinks=False)
"""So few states that a verdict is either that of an argument or a run, or undetermined."""
SAFETY = "agreement", "integrity", "total-order", "decided-validity", "unanimity"
OTHERS = "termination", "blame-soundness", "validity", "reward-consistency"
ARGUMENTS = CheckMethod.PROOF, CheckMethod.TEXT, CheckMethod.SINGLE_VIEWS
NETWORKS = {
    PAPER: ["asynchronous", "rounds"],
    HARDENED: ["asynchronous", "rounds", "lossy", PARTIALLY_SYNCHRONOUS],
    SYNCHRONOUS: ["rounds"],
}


@pytest.fixture(autouse=True, scope="module")
def forget_edits_of_other_tests() -> None:
    notice_edits()


@pytest.fixture(autouse=True)
def conforming_rules(monkeypatch) -> None:
    for module in proof, termination:
        monkeypatch.setattr(module, "step_against_agreement", lambda *_: None)
        monkeypatch.setattr(module, "proved_config", lambda config: config)
    monkeypatch.setattr(termination, "missed_duty", lambda *_: None)
    for module in proof, termination, counts:
        monkeypatch.setattr(module, "has_other_outcome", lambda config: False)
    monkeypatch.setattr(engine, "treats_samples_alone", lambda config: True)
    monkeypatch.setattr(Effort, "usual_runs", 1)
    monkeypatch.setattr(all_cases, "_RANDOM_RUNS", 20)
    # Each of these takes a digest of the whole core.
    monkeypatch.setattr("poqi_checker.answer.notice_edits", lambda: None)
    monkeypatch.setattr(directed, "note_passes", lambda *_: None)


@pytest.fixture
def endless_search(monkeypatch) -> None:
    """Let each search of all nodes end at its limit of states, without the time that this takes."""

    def explore(question, instance, groups, budget, limits, shared=None):
        budget.stop(Resource.STATES)
        unfinished = {entry.name: Status.UNFINISHED for group in groups for entry in group}
        yield SearchResult(unfinished, states=1)

    monkeypatch.setattr(all_nodes, "explore", explore)


has_endless_search = pytest.mark.usefixtures("endless_search")


def asked(*names: str, readings=HARDENED, nodes=4, faults=1, **options) -> Question:
    options = {"samples": 1, "network": "asynchronous"} | options
    return Question(nodes, faults, readings, properties=properties_named(names), **options)


def drawn(random: Random, names: list[str]) -> Question:
    readings = random.choice([PAPER, HARDENED, HARDENED, SYNCHRONOUS])
    return asked(
        *names,
        readings=readings,
        network=random.choice(NETWORKS[readings]),
        samples=1 if readings == PAPER else random.choice([1, 1, 2]),
        views=1 if readings == PAPER else None,
        byzantine=random.choice([None, (0,), (2,)]),
    )


@pytest.mark.slow  # Runs a search.
@has_endless_search
def test_a_verdict_does_not_depend_on_the_properties_beside_it() -> None:
    beside_a_limit = set()
    for seed in seed_range(ci=8, soak=300):
        random = Random(seed)
        names = [random.choice(SAFETY), *random.sample(OTHERS, 2)]
        question = drawn(random, random.sample(names, len(names)))
        together = answer(question, LIMITS)
        for entry, result in zip(question.properties, together.results, strict=True):
            alone = answer(replace(question, properties=(entry,), adds_termination=False), LIMITS)
            if alone.states == alone.shared_states:  # Searches share the limit.
                (own,) = alone.results
                assert (result.verdict, result.vacuous) == (own.verdict, own.vacuous), question
                assert result.method == own.method or not own, question
            if result and together.exhausted is Resource.STATES:
                beside_a_limit.add(result.method)
    assert CheckMethod.PROOF in beside_a_limit


def weaker_questions(question: Question) -> list[Question]:
    weaker = [replace(question, fault=SILENCE), replace(question, fault=NONE, byzantine=None)]
    if question.network in ("rounds", "lossy"):
        weaker.append(replace(question, fault=CRASH))
    return weaker


@pytest.mark.slow  # Runs a search.
@has_endless_search
def test_a_weaker_fault_loses_no_proof_of_safety() -> None:
    kept = set()
    for seed in seed_range(ci=8, soak=300):
        random = Random(seed)
        question = drawn(random, random.sample(SAFETY, 2))
        pairs = zip(question.properties, answer(question, LIMITS).results, strict=True)
        proved = tuple(entry for entry, result in pairs if result and result.method in ARGUMENTS)
        for weaker in weaker_questions(replace(question, properties=proved)) if proved else ():
            for result in answer(weaker, LIMITS).results:
                assert (result.verdict, result.method in ARGUMENTS) == (Verdict.HOLDS, True), weaker
                kept.add((result.method, weaker.fault))
    assert kept >= {(CheckMethod.PROOF, fault) for fault in (SILENCE, CRASH, NONE)}
    assert (CheckMethod.SINGLE_VIEWS, SILENCE) in kept


def test_silent_nodes_add_no_label_to_the_outcomes_but_crashing_ones_do() -> None:
    one_vote = replace(HARDENED, support=1)
    options = {"readings": one_vote, "network": "rounds", "predictions": parse_patterns("?BCD")}
    for fault, holds in (SILENCE, True), (CRASH, False):
        question = asked("decided-validity", fault=fault, **options)
        assert bool(counts.holding_by_counts(question, question.properties)) == holds


@pytest.mark.slow
def test_an_argument_needs_a_run_in_which_silent_nodes_let_the_others_decide() -> None:
    question = asked("agreement", readings=PAPER, fault=SILENCE, byzantine=(0,), views=1)
    (result,) = answer(question).results
    assert (result.vacuous, result.method) == (True, CheckMethod.REDUCED)
    (result,) = answer(question, replace(LIMITS, states=1)).results
    assert (result.verdict, result.method) == (Verdict.HOLDS, CheckMethod.SINGLE_VIEWS)
    assert result.reason.startswith("perhaps vacuously")


@pytest.mark.slow_after_first
@pytest.mark.parametrize("names", [["termination"], ["agreement", "termination"]])
def test_termination_by_name_has_the_verdict_of_the_default_check(names: list[str]) -> None:
    result = answer(asked(*names), LIMITS).results[-1]
    assert (result.verdict, result.method) == (Verdict.HOLDS, CheckMethod.DUTIES)
    assert result.reason == termination.ASSUMPTION


def test_only_termination_itself_moves_to_the_timely_network() -> None:
    (built_in,) = properties_named(["termination"])
    own = built_in._replace(name="own", violation=lambda records, predicted: None)
    question = Question(4, 1, HARDENED, properties=(built_in, own), samples=1)
    assert [question.assumes_timely(entry) for entry in question.properties] == [True, False]
    assert not asked("agreement").adds_termination


@pytest.mark.parametrize(
    ("options", "is_proved"),
    [
        ({"nodes": 10, "labels": 1}, True),
        ({"nodes": 11}, False),
        ({"samples": 9, "labels": 1}, True),
        ({"nodes": 2, "faults": 0}, True),
        ({"nodes": 1, "faults": 0}, False),
        ({"nodes": 3}, False),
        ({"byzantine": (0, 1)}, False),
        ({"readings": replace(HARDENED, outcome="vote")}, False),
        ({"fault": SILENCE}, True),
        ({"ballots": 2}, False),
    ],
    ids=str,
)
def test_termination_is_added_up_to_the_limits_in_provable(options, is_proved) -> None:
    assert asked(**options).adds_termination == is_proved


@pytest.mark.slow
@has_endless_search
def test_a_long_search_takes_no_verdict_from_a_quicker_engine() -> None:
    options = {"readings": PAPER, "views": 1, "byzantine": (0,), "labels": 1}
    quick = answer(asked("agreement", **options))
    found = answer(asked("blame-soundness", "agreement", **options))
    assert [(result.verdict, result.method) for result in found.results] == [
        (Verdict.UNDETERMINED, CheckMethod.REDUCED),
        (Verdict.HOLDS, CheckMethod.COMPOSED),
    ]
    assert (found.exhausted, found.finished, found.states) == (Resource.STATES, 0, quick.states + 1)


@pytest.mark.slow
@has_endless_search
def test_the_obstacles_are_the_notes_of_an_undetermined_verdict(monkeypatch) -> None:
    question = asked("agreement", "blame-soundness")
    found = answer(question, LIMITS)
    assert [result.covers_all_ballots for result in found.results] == [True, False]
    assert found.random_runs == 1, "the runs of the proof are counted, not those of the search"
    assert list(failure_notes(question, found)) == [
        "the proof of agreement and the search of evidence cannot settle blame-soundness: the "
        "property reads more than the outcome of the evidence"
    ]


def test_a_settled_property_has_no_note_on_its_obstacles() -> None:
    question = asked("termination", readings=PAPER, predictions=parse_patterns("?AAA"))
    found = answer(question)
    assert found.results[0].obstacles
    assert not list(failure_notes(question, found))


@pytest.mark.slow
@has_endless_search
def test_a_property_with_too_many_cases_leaves_the_others_their_verdicts(monkeypatch) -> None:
    monkeypatch.setattr(searches, "MOST_INSTANCES", 31)
    question = asked("agreement", "blame-soundness")
    found = answer(question, LIMITS)
    assert (bool(found.results[0]), found.exhausted) == (True, Resource.CASES)
    assert "more than 31 cases" in [*failure_notes(question, found)][-1]
    monkeypatch.setattr(searches, "MOST_INSTANCES", 32)
    assert answer(question, LIMITS).exhausted is Resource.STATES


def refute_every_proof(monkeypatch) -> None:
    def step(config, workers):
        return ForbiddenStep(config, initial(config, 0), (), "errs", is_confirmed=False)

    monkeypatch.setattr(proof, "step_against_agreement", step)


@pytest.mark.slow  # Runs a search.
def test_a_refuted_proof_closes_only_its_own_properties(monkeypatch) -> None:
    refute_every_proof(monkeypatch)
    question = asked("agreement", "blame-soundness", "termination", nodes=2, faults=0, labels=1)
    found = answer(question)
    assert [bool(result) for result in found.results] == [False, True, True]
    assert "no property can hold by it" in next(failure_notes(question, found))


@pytest.mark.slow
def test_beside_an_unsafe_edit_termination_gets_only_its_first_runs(monkeypatch) -> None:
    agreement, ending = properties_named(["agreement", "termination"])
    broken = agreement._replace(violation=lambda records, predicted: Violation("always", ()))
    monkeypatch.setattr(proof, "holding_by_counts", lambda *_: {})
    question = Question(4, 1, HARDENED, properties=(broken, ending), samples=1)
    assert [bool(result) for result in answer(question, LIMITS).results] == [False, True]
    refute_every_proof(monkeypatch)
    unsafe, result = answer(question, LIMITS).results
    assert (unsafe.verdict, result.verdict) == (Verdict.VIOLATED, Verdict.UNDETERMINED)
    assert "if it is checked alone" in result.reason


@pytest.mark.slow
@has_endless_search
def test_without_lies_a_search_follows_a_refuted_proof(monkeypatch) -> None:
    refute_every_proof(monkeypatch)
    question = asked("agreement", fault=SILENCE)
    found = answer(question, LIMITS)
    assert (found.results[0].method, found.forbidden_step) == (CheckMethod.REDUCED, None)
    assert "node 0 errs" in next(failure_notes(question, found))


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("is_edited", "proved_at"), [(False, 4), (True, 4), (True, 5)])
def test_edited_rules_hold_only_at_a_size_that_is_proved(is_edited, proved_at, monkeypatch) -> None:
    with_safeguards(monkeypatch, are_rules_edited=is_edited)
    monkeypatch.setattr(proof, "proved_config", lambda config: replace(config, nodes=proved_at))
    found = answer(asked("agreement", nodes=5), LIMITS)
    if is_edited and proved_at < 5:
        assert (found.verdict, found.finished, found.states) == (Verdict.UNDETERMINED, 0, 0)
        assert found.results[0].reason.startswith("these edited rules are proved only at N=4; ")
    else:
        assert (found.verdict, found.finished) == (Verdict.HOLDS, found.instances)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("is_edited", "nodes", "passes", "method"),
    [
        (False, 4, False, CheckMethod.PROOF),
        (True, 4, True, CheckMethod.BROADCAST),
        (True, 4, False, CheckMethod.REDUCED),
        (True, 5, False, CheckMethod.PROOF),
    ],
)
@has_endless_search
def test_only_a_small_edited_broadcast_is_searched(
    is_edited, nodes, passes, method, monkeypatch
) -> None:
    with_safeguards(monkeypatch, are_rules_edited=is_edited)
    monkeypatch.setattr(proof, "broadcast_holds", lambda *_: passes)
    question = asked("agreement", readings=SYNCHRONOUS, nodes=nodes, network="rounds")
    assert answer(question, LIMITS).results[0].method is method


@pytest.mark.slow
def test_ctrl_c_in_one_method_asks_no_further_one(monkeypatch) -> None:
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr(termination, "missed_duty", interrupt)
    found = answer(asked("agreement", "termination", "blame-soundness"))
    assert [bool(result) for result in found.results] == [True, False, False]
    assert (found.exhausted, found.states) == (Resource.CTRL_C, 0)


def test_runs_that_have_followed_a_refuted_duty_are_not_played_again(monkeypatch) -> None:
    def step(config, workers):
        return ForbiddenStep(config, initial(config, 0), (), "waits", is_confirmed=False)

    monkeypatch.setattr(termination, "missed_duty", step)
    (result,) = answer(asked("termination"), LIMITS).results
    assert (result.verdict, result.obstacles) == (Verdict.UNDETERMINED, ())
    assert result.reason == f"{proof.NOT_COVERED}; no violation in 1 random run"
