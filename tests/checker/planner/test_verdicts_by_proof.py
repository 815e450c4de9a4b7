"""What the planner concludes from the proof of agreement and that of termination."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.planner import proof, termination
from poqi_checker.poqi_protocol.results.deciding_bounds import deciding_bounds
from poqi_checker.safeguards import Safeguards
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS, SILENCE
from tests.checker.helpers.partial_answers import STEP, asked, begun, holding, still_open, verdicts

SAFETY = asked("agreement,integrity", HARDENED)
ENDING = asked("termination", HARDENED, network=PARTIALLY_SYNCHRONOUS)


@pytest.fixture(autouse=True)
def code(monkeypatch) -> SimpleNamespace:
    """Stand in for the checks of the code, which is proved up to ``most`` nodes.

    ``uncounted`` are the properties that counting votes leaves open, and ``swept`` those searched.
    """
    code = SimpleNamespace(step=None, duty=None, most=99, is_edited=False, uncounted=(), swept=[])

    def by_counts(question, properties):
        counted = (entry for entry in properties if entry.name not in code.uncounted)
        return {entry: holding(entry.name) for entry in counted}

    def proved_config(config):
        return replace(config, nodes=min(config.nodes, code.most))

    for module in proof, termination:
        monkeypatch.setattr(module, "step_against_agreement", lambda *_: code.step)
        monkeypatch.setattr(module, "has_other_outcome", lambda _: False)
        monkeypatch.setattr(module, "proved_config", proved_config)
        monkeypatch.setattr(module, "holding_by_counts", by_counts)
    monkeypatch.setattr(termination, "missed_duty", lambda *_: code.duty)
    edited = Safeguards(are_rules_edited=True)
    monkeypatch.setattr(Safeguards, "of", lambda _: edited if code.is_edited else Safeguards())
    monkeypatch.setattr(proof, "sweep", lambda _, left, method: code.swept.extend(left.properties))
    return code


def by_proof(question=SAFETY, report=None, **limits):
    answer = begun(question, report, **limits)
    return answer, proof.by_proof(answer, question)


def test_the_obstacles_are_those_of_the_options_and_of_the_property() -> None:
    questions = SAFETY, asked("agreement", HARDENED, nodes=2), asked("blame-soundness", HARDENED)
    said = [proof.obstacle(question, question.properties[0]) for question in questions]
    assert [reason and reason[:15] for reason in said] == [
        None,
        "the proof needs",
        "the property re",
    ]
    assert "only random runs" in termination.obstacle(ENDING, SAFETY.properties[0])


@pytest.mark.parametrize(
    ("nodes", "script", "expected", "played"),
    [
        (4, {}, "holds holds", 20),
        (4, {"is_edited": True}, "holds holds", 375),
        (4, {"step": STEP}, "undetermined undetermined", 5 * 375),
        (5, {"most": 4}, "holds holds", 257),
        (5, {"most": 4, "is_edited": True}, "undetermined undetermined", 5 * 257),
        # Seventeen nodes have too many cases for a search, so more runs stand in for it.
        (17, {}, "holds holds", 27),
        (17, {"most": 16}, "holds holds", 5 * 27),
    ],
    ids=str,
)
def test_the_less_is_proved_the_more_runs_follow(nodes, script, expected, played, code, runs):
    vars(code).update(script)
    answer, obstacle = by_proof(replace(SAFETY, nodes=nodes))
    assert (verdicts(answer.found), runs.played["agreement"]) == (expected, played)
    assert (obstacle is None, still_open(answer)) == ("holds" in expected, "")
    if code.is_edited and obstacle:
        assert answer.found.results[0].reason == f"{obstacle}; no violation in 1,285 random runs"


@pytest.mark.parametrize(
    ("stops", "is_confirmed", "played"),
    [(True, False, (126, 26)), (True, True, (1875, 375)), (False, False, (1875, 375))],
)
def test_a_comparison_plays_no_more_runs_if_the_proof_cannot_follow(
    stops, is_confirmed, played, code, runs
):
    vars(code).update(is_edited=True, step=STEP._replace(is_confirmed=is_confirmed))
    answer, obstacle = by_proof(stops_without_proof=stops)
    assert (obstacle, answer.found.forbidden_step) == (proof.NOT_COVERED, code.step)
    termination.by_duties(begun(ENDING, stops_without_proof=stops), ENDING)
    assert (runs.played["agreement"], runs.played["termination"]) == played


def test_a_comparison_tries_no_second_proof_of_what_the_first_cannot_follow(code) -> None:
    answer = begun(ENDING, stops_without_proof=True)
    answer.give_up_proof((), STEP._replace(is_confirmed=False))
    termination.by_duties(answer, ENDING)
    assert answer.whole().results[0].reason.startswith(proof.NOT_COVERED)


def test_only_what_counting_leaves_open_is_searched(code) -> None:
    code.uncounted = ["integrity"]
    assert verdicts(by_proof()[0].found) == "holds undetermined"
    assert code.swept == [SAFETY.properties[1]]


@pytest.mark.parametrize("name", ["agreement", "evidence-agreement"])
def test_a_run_that_contradicts_the_proof_lets_nothing_hold(name: str, runs) -> None:
    runs.violate = {name: 20}
    answer, obstacle = by_proof()
    assert (obstacle, any(answer.found.results)) == (proof.NOT_COVERED, False)
    assert answer.found.forbidden_step.reason.startswith(f"violates {name} in a random run")


def test_without_the_proof_a_violation_leaves_the_others_their_usual_runs(code, runs) -> None:
    vars(code).update(is_edited=True, step=STEP)
    runs.violate = {"agreement": 1, "integrity": 375}
    assert verdicts(by_proof()[0].found) == "violated violated"


def test_nothing_holds_if_a_rule_raises_in_a_run(runs) -> None:
    runs.error = RuleRaisesError("a rule raises")
    with pytest.raises(RuleRaisesError):
        by_proof()


@pytest.mark.parametrize("is_confirmed", [True, False])
def test_an_edit_that_the_proof_cannot_follow_is_told_at_once(is_confirmed: bool, code) -> None:
    vars(code).update(is_edited=True, step=STEP._replace(is_confirmed=is_confirmed))
    reports = []
    by_proof(report=reports.append)
    notice = "with N=4 and f=1, node 0 errs\nrandom runs now look for a violation"
    assert reports[-1].notice == ("" if is_confirmed else notice)


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ({"duty": STEP}, proof.NOT_COVERED),
        ({"step": STEP}, proof.NOT_COVERED),
        ({"most": 3}, "z3 does not decide these rules at this N within its limit of work"),
        ({"uncounted": ["termination"]}, "some outcome may leave a sample open"),
    ],
)
def test_termination_needs_each_of_its_premises(script, reason, code) -> None:
    vars(code).update(script)
    answer = begun(ENDING)
    termination.by_duties(answer, ENDING)
    (result,) = answer.whole().results
    assert (bool(result), result.reason) == (False, f"{reason}; no violation in 375 random runs")


@pytest.mark.parametrize(
    ("method", "script", "expected"),
    [
        (termination.by_duties, {}, ("holds", 20, None)),
        (termination.by_duties, {"violate": {"termination": 20}}, ("violated", 20, None)),
        (termination.by_duties, {"is_interrupted": True}, ("undetermined", 0, Resource.CTRL_C)),
        (termination.by_random_runs, {}, ("undetermined", 375, None)),
    ],
)
def test_few_runs_precede_the_proof_of_termination(method, script, expected, runs):
    vars(runs).update(script)
    reports = []
    answer = begun(ENDING, reports.append)
    answer.give_up_proof([], STEP)  # Without a violation, this shortens nothing.
    method(answer, ENDING)
    whole = answer.whole()
    assert (verdicts(whole), whole.random_runs, whole.exhausted) == expected
    assert reports[0].activity == "checking termination"


@pytest.mark.parametrize(
    ("options", "is_covered"),
    [
        ({"nodes": 3}, True),
        ({"nodes": 7, "faults": 3}, True),
        ({"nodes": 3, "fault": SILENCE, "byzantine": ()}, True),
        ({"nodes": 3, "fault": SILENCE}, False),
        ({"nodes": 2}, False),
        ({"nodes": 8, "faults": 3}, False),
        ({"byzantine": (0, 1)}, False),
        ({"faults": 2, "readings": SYNCHRONOUS, "network": "rounds"}, False),
    ],
    ids=str,
)
def test_agreement_in_ballots_is_provable_with_fewer_nodes_than_termination(options, is_covered):
    question = asked(**{"readings": HARDENED} | options)
    assert (proof.obstacle(question, question.properties[0]) is None) == is_covered
    assert "the proof needs N >" in termination.obstacle(question, ENDING.properties[0])


def test_with_few_nodes_the_ordinary_search_gets_what_counting_leaves_open(code) -> None:
    code.uncounted = ["integrity"]
    answer, _ = by_proof(replace(SAFETY, nodes=3))
    assert (verdicts(answer.found), still_open(answer)) == ("holds undetermined", "integrity")
    assert (code.swept, answer.reported_runs) == ([], None)


@pytest.mark.parametrize(("nodes", "bounds"), [(6, "for 2 labels"), (7, "")])
def test_with_few_nodes_no_theorem_covers_further_labels(nodes, bounds) -> None:
    answer, _ = by_proof(replace(SAFETY, nodes=nodes, faults=2))
    assert deciding_bounds(answer.question, answer.found.results[0]) == bounds
