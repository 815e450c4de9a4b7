"""After an unsafe edit of the repaired protocols, the default engine does not say ``holds``."""

from dataclasses import replace
from pathlib import Path

import pytest
from changed_cores import run_with
from test_edited_rules import answered, copy_with

from poqi_checker import answer as answering
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict

ROUNDS = "--profile synchronous --network rounds --samples 2 --property"
BALLOTS = "--profile hardened -n 4 -f 1 --property"
UNSIGNED = "protocols/broadcast.py", ("def on_message", " | 1 << state.node", "")
UNCHECKED = "protocols/hardened.py", ("def _on_proposal", "if not is_valid_evidence(", "if not (")


@pytest.mark.parametrize(
    ("edit", "question"),
    [
        (UNSIGNED, f"-n 4 -f 1 {ROUNDS} agreement"),
        pytest.param(UNSIGNED, f"-n 7 -f 2 {ROUNDS} evidence-agreement", marks=pytest.mark.slow),
        pytest.param(UNCHECKED, f"{BALLOTS} decided-validity", marks=pytest.mark.slow),
        pytest.param(
            (
                "protocols/outcome_from_evidence.py",
                ("def settle", "=outcome.", "=node.id % 2 and state.rewards or outcome."),
            ),
            f"-n 4 -f 1 {ROUNDS} reward-consistency",
            marks=pytest.mark.slow,
        ),
        pytest.param(
            ("protocols/hardened.py", ("def on_message", "sample != state", "sample > state")),
            f"{BALLOTS} agreement --samples 2",
            marks=pytest.mark.long,
        ),
    ],
)
def test_the_step_is_named_and_a_counterexample_is_found(edit, question, tmp_path: Path) -> None:
    copy_with(tmp_path, *edit)
    found = answered(tmp_path, question)
    assert found["verdict"] == "violated"
    assert "the proof does not cover these rules" in found["notes"][0]
    assert "in the last of these steps" in found["notes"][1]
    assert found["scope"].startswith("Scope: some runs of")


@pytest.mark.slow
def test_without_a_counterexample_the_answer_is_undetermined(tmp_path: Path) -> None:
    """To relay to the author as well is harmless, but it is not a step of the proof."""
    copy_with(tmp_path, "protocols/broadcast.py", ("def on_message", ", but=author", ""))
    question = (
        "-n 3 -f 1 --profile synchronous --network rounds --property agreement --predictions ?AB"
    )
    ended = run_with(tmp_path, "poqi", "check", *question.split())
    text = " ".join(ended.out.split())
    assert ended.status == 3
    assert "undetermined (the proof does not cover these rules)" in text
    assert "exhaustively" not in text
    assert "--engine reduced searches all runs" in text
    assert answered(tmp_path, f"{question} --engine reduced")["verdict"] == "holds"


@pytest.mark.slow
def test_liars_send_the_malformed_evidence_that_edited_rules_accept(tmp_path: Path) -> None:
    copy_with(tmp_path, *UNCHECKED)
    found = answered(
        tmp_path,
        f"{BALLOTS} decided-validity --ballots 1 --predictions ?AAA --adversary-evidence 6",
    )
    assert found["verdict"] == "violated"


@pytest.mark.slow
def test_liars_speak_for_others_if_edited_rules_let_them(tmp_path: Path) -> None:
    anybody = "def reason_to_ignore", "author(message) != sender", "False"
    copy_with(tmp_path, "node/message_validity.py", anybody)
    found = answered(tmp_path, "-n 4 -f 1 --predictions ?AAB --views 1 --property agreement")
    assert found["verdict"] == "violated"
    assert "nodes that may not send them" in found["notes"][0]


@pytest.mark.slow
def test_validity_of_the_broadcast_is_evaluated(tmp_path: Path) -> None:
    """The link does not read the properties, so only a search notices that this one is false."""
    wrong = "def _validity_of_broadcast", "!= label", "!= label or len(evidence) == 2"
    copy_with(tmp_path, "properties.py", wrong)
    found = answered(
        tmp_path, "-n 3 -f 1 --profile synchronous --network rounds --property validity"
    )
    assert (found["verdict"], found["results"][0]["engine"]) == ("violated", "reduced")


def test_an_edit_does_not_get_the_cached_result_of_other_code(tmp_path: Path) -> None:
    question = "-n 3 -f 1 --profile synchronous --network rounds --property agreement"
    copy_with(tmp_path / "before", UNSIGNED[0])
    copy_with(tmp_path / "after", *UNSIGNED)
    assert answered(tmp_path / "before", question)["verdict"] == "holds"
    found = answered(tmp_path / "after", question)
    assert found["verdict"] == "violated"
    # The random runs would find that, too; the note shows that the link was checked again.
    assert any("the proof does not cover these rules" in note for note in found["notes"])


@pytest.fixture
def search_that_misses_everything(monkeypatch) -> None:
    search = InstanceSweep.answer

    def blind(sweep):
        found = search(sweep)
        holding = (PropertyResult(result.name, Verdict.HOLDS) for result in found.results)
        return replace(found, results=tuple(holding))

    monkeypatch.setattr(InstanceSweep, "answer", blind)


SPLIT = Question(
    4, 1, predictions=parse_patterns("?AAB"), properties=properties_named(["termination"])
)


@pytest.mark.usefixtures("search_that_misses_everything")
def test_random_runs_refute_a_holds_that_a_shortcut_got_wrong() -> None:
    found = answering.answer(SPLIT)
    (result,) = found.results
    assert (result.verdict, result.engine) == (Verdict.VIOLATED, "random")
    assert violates(result.run, SPLIT.properties[0])
    assert "a random run violates termination" in next(failure_notes(SPLIT, found))


@pytest.mark.usefixtures("search_that_misses_everything")
def test_nothing_holds_without_its_random_runs() -> None:
    found = answering.answer(SPLIT, Limits(seconds=-60))
    assert (found.verdict, found.exhausted) == (Verdict.UNDETERMINED, Resource.SECONDS)
