"""An edited outcome is run on all evidence within the bounds, and on random evidence beyond.

The proofs of the steps are left out here; ``edits/test_edits_of_hardened.py`` has them.
"""

import json
import shlex
from dataclasses import replace
from itertools import islice

import pytest

from poqi.main import main
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.planned_evidence import play_evidence
from poqi_checker.poqi_protocol.conformance.shipped import noting_edited_outcome
from poqi_checker.poqi_protocol.planner import edited_outcome, proof
from poqi_checker.poqi_protocol.planner.searches import with_true_symmetry
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.poqi_protocol.search_of_evidence import walks
from poqi_checker.question import Question, properties_named
from poqi_core.history import Facet
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.properties import Property, Violation
from poqi_core.protocols import outcome_from_evidence
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.edited_outcomes import at_the_end, before_the_vote, take_steps_as_proved
from tests.soaking import in_soak

CHECK = "check -n 4 -f 1 --profile hardened --workers 1"


@pytest.fixture
def proved_steps(monkeypatch):
    take_steps_as_proved(monkeypatch)


def checked(capsys, options):
    status = main(shlex.split(options if options.startswith("check") else f"{CHECK} {options}"))
    return status, *(" ".join(text.split()) for text in capsys.readouterr())


def _walks_without_violations(question, properties):
    """Stand for walks that have missed a rare flaw."""
    return (walk for walk in walks.draw_walks(question, properties) if not walk.violated)


def results_of(capsys, options):
    found = json.loads(checked(capsys, f"{options} --json")[1])
    return {one["property"]: one for one in found["results"]}, found


@pytest.mark.slow
@pytest.mark.parametrize(
    "question",
    [
        Question(4, 1, HARDENED, samples=4),
        Question(7, 2, HARDENED, samples=2, labels=3),
        Question(4, 1, HARDENED, "rounds", samples=3),
        Question(5, 2, SYNCHRONOUS, "rounds", samples=3),
    ],
)
def test_nodes_can_be_led_to_the_evidence_of_any_walk(question):
    for walk in islice(walks.draw_walks(question, properties_named(["integrity"])), 12):

        def has_that_evidence(records, _, walk=walk):
            settled = ([basis.evidence for basis in one.evidence] for one in records.values())
            return Violation("", ()) if all(one == walk.evidence for one in settled) else None

        samples = enumerate(walk.evidence)
        assert all(is_valid_evidence(question.config, *pair) for pair in samples)
        reached = Property("reached", "", Facet.EVIDENCE, has_that_evidence)
        assert play_evidence(question, walk.instance, walk.evidence, reached) is not None


def test_a_question_about_the_first_samples_of_a_walk_has_the_same_walk():
    question, asked = (
        Question(4, 1, HARDENED, samples=6, drawn=True),
        properties_named(["integrity"]),
    )
    for number, walk in enumerate(islice(walks.draw_walks(question, asked), 15)):
        own = replace(question, samples=3, predictions=walk.instance.predicted[:3])
        again = next(islice(walks.draw_walks(own, asked), number, None))
        assert again.evidence == walk.evidence[:3]


@pytest.mark.slow
def test_a_walk_finds_a_violation_before_any_proof(monkeypatch, proved_steps):
    before_the_vote(monkeypatch, "support = 1")
    monkeypatch.setattr(proof, "step_against_agreement", lambda *_: pytest.fail("it was proved"))
    (entry,) = asked = properties_named(["decided-validity"])
    (result,) = answer(
        Question(4, 1, HARDENED, properties=asked, samples=1), Limits(shortest_work=0)
    ).results
    assert violates(result.run, entry)


@pytest.mark.parametrize(
    ("options", "is_walked"),
    [
        ({}, True),
        ({"ballots": 1}, True),
        ({"adversary_evidence": 2}, False),
        ({"engine": "plain"}, False),
    ],
)
def test_no_walk_goes_beyond_the_lies_or_the_engine_that_were_asked(options, is_walked):
    question = Question(4, 1, HARDENED, samples=1, **options)
    assert (edited_outcome.obstacle_to_walks(question, question.properties[0]) is None) == is_walked


@pytest.mark.slow  # Tests the symmetry of labels.
def test_labels_are_not_renamed_for_an_edited_outcome_of_views(monkeypatch):
    question = Question(4, 1, replace(HARDENED, outcome="vote"), network="asynchronous", samples=1)
    assert with_true_symmetry(question).instances_count == 4 * 4
    edit(monkeypatch, outcome_from_evidence, "_decide_by_views", "+= earned", "+= 2 * earned")
    assert with_true_symmetry(noting_edited_outcome(question)).instances_count == 4 * 21


@pytest.mark.slow  # Proves the outcome.
@pytest.mark.usefixtures("proved_steps")
class TestWithProvedSteps:
    def test_only_what_no_label_changes_is_called_proved(self, monkeypatch, capsys):
        poor = "ABSTAINS if 2 * parts[n] < max(parts) else own for n, own in zip(nodes, labels)"
        before_the_vote(monkeypatch, f"labels = tuple({poor})")
        names = "agreement,integrity,decided-validity,reward-consistency,termination"
        results, found = results_of(capsys, f"--samples 2 --property {names}")
        assert {name: (one["method"], one["summary"]) for name, one in results.items()} == {
            "agreement": ("proof (z3)", "holds"),
            "integrity": ("proof (z3)", "holds"),
            "reward-consistency": ("proof (z3)", "holds"),
            "decided-validity": ("search of outcomes", "holds for 2 samples and 2 labels"),
            "termination": ("proof (z3)", "holds under partial synchrony"),
        }
        assert "outcome is pure and ends each sample and view once" in found["scope"]
        assert "step and outcome" not in found["scope"]
        assert "outcome of a batch" not in found["scope"]

    def test_nothing_is_called_proved_of_python_that_z3_cannot_follow(self, monkeypatch, capsys):
        at_the_end(monkeypatch, "parts[:] = [round(part ** 0.99) for part in parts]")
        results, found = results_of(capsys, "--samples 1 --property agreement,termination")
        assert results["agreement"]["method"] == "search of outcomes"
        assert "any number of samples" not in found["limits"]["bounds"]
        assert (results["termination"]["method"], results["termination"]["summary"]) == (
            "search of outcomes",
            "holds under partial synchrony for one sample and 2 labels",
        )
        assert "that the edited outcome is pure;" in found["scope"]
        assert "the outcome is not proved to end each sample" in found["notes"][0]
        many = results_of(capsys, "--property agreement,total-order --samples 6")[0]
        assert {one["verdict"] for one in many.values()} == {"undetermined"}

    @pytest.mark.parametrize(
        ("profile", "line"),
        [
            ("hardened", "view -= max(parts) > 5 * PARTS"),
            ("hardened", "facts += [Rejected(number, view)] if max(parts) > 5 * PARTS else []"),
        ],
    )
    def test_a_view_that_may_end_twice_gets_no_proof(self, profile, line, monkeypatch, capsys):
        at_the_end(monkeypatch, line)
        monkeypatch.setattr(edited_outcome, "draw_walks", _walks_without_violations)
        asked = f"--profile {profile} --property view-consistency,reward-consistency --samples"
        few, found = results_of(capsys, f"{asked} 1")
        assert {(one["verdict"], one["method"]) for one in few.values()} == {
            ("holds", "search of outcomes")
        }
        assert "does not go on to a later view" in found["notes"][0]
        many = results_of(capsys, f"{asked} 5")[0]
        assert {one["verdict"] for one in many.values()} == {"undetermined"}

    @pytest.mark.parametrize("liar", [2, *in_soak(0)])
    def test_no_node_and_no_label_stands_for_another(self, liar, monkeypatch):
        """One node decides alone, if it says A while all others say B."""
        alone = f"dict(zip(nodes, labels)).get({liar}) == 0 and labels.count(1) == 3"
        before_the_vote(monkeypatch, f"if {alone}: labels = (0,) * len(nodes)")
        monkeypatch.setattr(edited_outcome, "draw_walks", lambda *_: ())
        (entry,) = asked = properties_named(["decided-validity"])
        for readings in HARDENED, SYNCHRONOUS:
            network = "rounds" if readings is SYNCHRONOUS else "asynchronous"
            (result,) = answer(
                Question(4, 1, readings, network, properties=asked, samples=1)
            ).results
            assert result.byzantine == (liar,)
            assert result.method_in_words == "search of outcomes"
            assert violates(result.run, entry)

    @pytest.mark.parametrize(
        ("line", "proved", "walked"),
        [
            (
                "for n in range(4): parts[n] = max(0, parts[n] - PARTS // 4) + 0 // total",
                "raises ZeroDivisionError",
                "for 5 samples, the outcome raises ZeroDivisionError",
            ),
            (
                "facts = facts if max(parts) < 4 * PARTS else []",
                "does not end each sample exactly once",
                "for 3 samples, the outcome does not end the sample exactly once",
            ),
        ],
    )
    def test_a_late_flaw_is_shown_and_leaves_termination_undetermined(
        self, line, proved, walked, monkeypatch, capsys
    ):
        monkeypatch.setattr(walks, "_WORK", 2_400)  # One walk in a hundred loses all rewards.
        at_the_end(monkeypatch, f"total = sum(parts)\n    {line}")
        results, found = results_of(capsys, "--samples 1 --property termination")
        assert results["termination"]["summary"].endswith("for one sample and 2 labels")
        assert walked not in str(found)
        results, found = results_of(capsys, "--property termination")
        assert found["verdict"] == results["termination"]["verdict"] == "undetermined"
        assert walked in results["termination"]["reason"]
        assert proved in found["notes"][0]
        assert walked in found["notes"][1]
        status, out, err = checked(capsys, found["notes"][1].splitlines()[-1].split("poqi ")[1])
        assert status == 3, err
        assert "termination undetermined" in out


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("profile", ["synchronous"])
def test_the_shipped_outcome_of_views_is_searched_and_says_so(profile, capsys):
    names = "agreement,decided-validity,evidence-agreement"
    options = f"--profile {profile} --reading outcome=vote --samples 1 --property {names}"
    results, _ = results_of(capsys, options)
    assert [(one["verdict"], one["method"]) for one in results.values()] == [
        ("holds", "search of outcomes"),
        ("holds", "search of outcomes"),
        ("holds", "proof (z3)"),
    ]


def test_a_pickled_search_of_outcomes_keeps_its_method():
    released = "the steps are proved, and the edited outcome ran on all evidence within the bounds"
    assert CheckMethod(released) is CheckMethod.OUTCOMES
