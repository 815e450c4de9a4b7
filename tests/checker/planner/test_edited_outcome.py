"""An edited outcome is run on all evidence within the bounds, and on random evidence beyond.

The proofs of the steps are left out here; ``tests/test_edits_of_hardened.py`` has them.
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
from poqi_checker.poqi_protocol.conformance import explanation
from poqi_checker.poqi_protocol.planner import edited_outcome, proof
from poqi_checker.poqi_protocol.planner.searches import with_true_symmetry
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.search_of_evidence import walks
from poqi_checker.question import Question, properties_named
from poqi_core.history import Facet
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.properties import Property, Violation
from poqi_core.protocols import outcome_from_evidence
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.edited_outcomes import at_the_end, before_the_vote, take_steps_as_proved

CHECK = "check -n 4 -f 1 --profile hardened --workers 1"


@pytest.fixture
def proved_steps(monkeypatch):
    take_steps_as_proved(monkeypatch)


def checked(capsys, options):
    status = main(shlex.split(options if options.startswith("check") else f"{CHECK} {options}"))
    return status, *(" ".join(text.split()) for text in capsys.readouterr())


def results_of(capsys, options):
    found = json.loads(checked(capsys, f"{options} --json")[1])
    return {one["property"]: one for one in found["results"]}, found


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
        ({"engine": "full"}, False),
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
    assert with_true_symmetry(question).instances_count == 4 * 8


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
        assert "that the edited outcome is pure and ends every sample" in found["scope"]
        assert "step and outcome" not in found["scope"]
        assert "outcome of a batch" not in found["scope"]

    def test_any_python_keeps_the_proof_of_agreement(self, monkeypatch, capsys):
        at_the_end(monkeypatch, "parts[:] = [round(part ** 0.99) for part in parts]")
        results, found = results_of(capsys, "--samples 1 --property agreement,termination")
        assert results["agreement"]["method"] == "proof (z3)"
        assert (results["termination"]["method"], results["termination"]["summary"]) == (
            "search of outcomes",
            "holds under partial synchrony for one sample and 2 labels",
        )
        assert "that the edited outcome is pure;" in found["scope"]
        assert "the outcome is not proved to end every sample" in found["notes"][0]
        many = results_of(capsys, "--property agreement,total-order --samples 6")[0]
        assert {(one["verdict"], one["method"]) for one in many.values()} == {
            ("holds", "proof (z3)")
        }

    @pytest.mark.parametrize("liar", [0, 2])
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
        at_the_end(monkeypatch, f"total = sum(parts)\n    {line}")
        results, found = results_of(capsys, "--samples 1 --property termination")
        assert results["termination"]["summary"].endswith("for one sample and 2 labels")
        assert walked not in str(found)
        results, found = results_of(capsys, "--property termination")
        assert found["verdict"] == results["termination"]["verdict"] == "undetermined"
        assert walked in results["termination"]["reason"]
        assert proved in found["notes"][0]
        assert walked in found["notes"][1]
        status, out, _ = checked(capsys, found["notes"][1].splitlines()[-1].split("poqi ")[1])
        assert status == 3
        assert "termination undetermined" in out

    @pytest.mark.parametrize("is_read", [False, True])
    def test_a_lost_reward_ends_the_proof_of_steps_that_read_them(
        self, is_read, monkeypatch, capsys
    ):
        for module in edited_outcome, explanation:
            monkeypatch.setattr(module, "read_rewards", lambda _: is_read)
        kept = "tuple(one for one in after if view < 2 or one > 1)"
        edit(monkeypatch, outcome_from_evidence, "compute_outcome", "tuple(after)", kept)
        results, found = results_of(capsys, "--samples 1 --property agreement,termination")
        method = "search of outcomes" if is_read else "proof (z3)"
        assert (results["agreement"]["verdict"], results["agreement"]["method"]) == (
            "holds",
            method,
        )
        assert results["termination"]["method"] == "search of outcomes"
        assert ("as long as each node has a reward" in found["scope"]) == is_read
        late = results_of(capsys, "--property agreement,termination")[1]
        assert "the outcome loses the reward of a node" in late["notes"][1]
        agreement = results_of(capsys, "--property agreement --samples 2")[0]["agreement"]
        assert agreement["verdict"] == ("undetermined" if is_read else "holds")

    def test_an_outcome_that_reports_something_else_gets_no_holds(self, monkeypatch, capsys):
        at_the_end(monkeypatch, "facts += [Settled(0, ())] if labels == (1, 0, 2, -1) else []")
        agreement = results_of(capsys, "--samples 1 --property agreement")[0]["agreement"]
        assert agreement["verdict"] == "undetermined"
        assert "lacks what nodes need" in agreement["reason"]
