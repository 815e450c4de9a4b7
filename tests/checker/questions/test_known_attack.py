"""The known attack is called so, is a run of the question, and has liars who delay nothing."""

from dataclasses import replace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import ExhaustedError, Limits, Resource
from poqi_checker.poqi_protocol.planner import known_attack
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.known_attack import by_known_attack, is_target
from poqi_checker.poqi_protocol.planner.methods import ask_in_order
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_core.protocols import published, rules
from poqi_core.readings import EXPERIMENTS, HARDENED, PAPER
from poqi_core.runs.faults_and_networks import CRASH
from tests.checker.helpers.check_command import report
from tests.checker.helpers.partial_answers import asked, begun, verdicts
from tests.checker.helpers.timely_lies import mistimed_lies
from tests.soaking import in_soak

IN_ROUNDS = {"network": "rounds", "samples": 2}
AS_PRINTED = replace(PAPER, other_view="vote", reward="set")


def attacked_case(work=1, **options) -> str:
    question = asked(**IN_ROUNDS | options)
    found = begun(question, shortest_work=work)
    if is_target(question, question.properties[0]):
        by_known_attack(found, question)
    return ",".join(found.whole().results[0].predictions or ())


@pytest.mark.slow
@pytest.mark.parametrize(
    "readings", [PAPER, EXPERIMENTS, replace(PAPER, timeout="vote"), AS_PRINTED]
)
def test_it_answers_what_random_runs_leave_open_and_is_not_shortened(readings, monkeypatch) -> None:
    monkeypatch.setattr(RandomRuns, "play", lambda *_: None)
    question = asked("agreement,total-order", readings, **IN_ROUNDS)
    found = answer(question, Limits(shortest_work=600_000))
    assert found.states == 0
    for entry, result in zip(question.properties, found.results, strict=True):
        assert (result.method_in_words, result.shortest) == ("known attack", False)
        assert violates(result.run, entry)
        assert [*mistimed_lies(result.run)] == []


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "has_runs"), [(4, True), (5, True), (6, False), (7, False)])
def test_it_comes_before_the_random_runs_only_above_five_nodes(nodes, has_runs, monkeypatch):
    played = []
    monkeypatch.setattr(RandomRuns, "play", lambda *_: played.append(True))
    (result,) = answer(asked(nodes=nodes, **IN_ROUNDS), Limits(shortest_work=0)).results
    assert (result.method_in_words, bool(played)) == ("known attack", has_runs)


@pytest.mark.parametrize(("seconds", "verdict"), [(600, "violated"), (0, "undetermined")])
def test_it_is_played_if_the_random_runs_have_used_up_the_time(seconds, verdict, monkeypatch):
    found = begun(asked(**IN_ROUNDS), shortest_work=0, seconds=seconds)

    def run_out_of_time(*_):
        found.budget.stop(Resource.SECONDS)
        raise ExhaustedError

    monkeypatch.setattr(RandomRuns, "play", run_out_of_time)
    ask_in_order(found)
    assert verdicts(found.whole()) == verdict


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "case"),
    [
        ({"labels": 3, "views": 2}, "AAB?,BBB?"),
        ({"samples": 3, "byzantine": (3,)}, "AAB?,BBB?,BBB?"),
        ({"case": "BBA?,AAA?", "work": 0}, "BBA?,AAA?"),
        *(
            (options, "")
            for options in (
                *({"byzantine": (0,)}, {"byzantine": ()}, {"labels": 1}, {"samples": 1}),
                *({"fault": CRASH}, {"adversary_labels": 2}, {"network": "asynchronous"}),
                *({"names": "total-order-strict"}, {"engine": "views"}, {"start_view": 1}),
                *({"readings": HARDENED}, {"views": 1}, {"case": "AAB?,AAA?", "work": 0}),
                *({"case": "AAB?,BBB?"}, {"work": None}),  # These ask for a shortest run.
            )
        ),
    ],
    ids=str,
)
def test_it_is_played_only_within_the_question(options, case) -> None:
    assert attacked_case(**options) == case


@pytest.mark.parametrize(
    ("module", "name", "value", "case"),
    [
        (rules, "EARNED", 2, "AAB?,BBB?"),
        (published, "on_view_change", lambda *_: None, ""),
        (published, "on_view_change", lambda *_: 1 / 0, ""),
    ],
)
def test_edited_rules_decide_whether_it_succeeds(module, name, value, case, monkeypatch) -> None:
    with monkeypatch.context() as edit:
        edit.setattr(module, name, value)
        assert attacked_case() == case
    notice_edits()


@pytest.mark.slow
def test_the_json_names_it_and_claims_no_search(monkeypatch) -> None:
    monkeypatch.setattr(RandomRuns, "play", lambda *_: None)
    found = report("-n 4 -f 1 --samples 2 --network rounds --property agreement")
    (result,) = found["results"]
    assert (result["method"], result["engine"]) == ("known attack", "directed")
    assert "(known attack)" in result["description"]
    assert found["scope"].startswith("Scope: some runs of")


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [4, *in_soak(7)])
def test_random_runs_find_the_split_without_it(nodes, monkeypatch) -> None:
    monkeypatch.setattr(known_attack, "find_attacks", lambda _: [])
    question = asked("agreement,total-order", nodes=nodes, faults=nodes // 3, **IN_ROUNDS)
    found = answer(question, Limits(shortest_work=0, shrinks=False))
    assert [result.method_in_words for result in found.results] == ["random run"] * 2


@pytest.mark.slow
def test_no_search_for_a_shortest_split_is_begun(monkeypatch) -> None:
    """It would only use up its work, which takes longer than all the rest."""
    monkeypatch.delattr("poqi_checker.poqi_protocol.planner.shortest.InstanceSweep")
    question = asked(**IN_ROUNDS)
    (result,) = answer(question, Limits(shortest_work=600_000)).results
    assert violates(result.run, question.properties[0])
    assert result.steps < 36, "as many as the known attack has"
