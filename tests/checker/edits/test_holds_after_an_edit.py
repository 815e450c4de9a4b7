"""After an unsafe edit of the repaired protocols, the default engine does not say ``holds``."""

from dataclasses import replace
from pathlib import Path

import pytest

from poqi_checker import answer as answering
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from tests.changed_cores import answered, copy_with, edit_file, run_with
from tests.soaking import in_soak, scaled

ROUNDS = "--profile synchronous --network rounds --samples 2 --property"
BALLOTS = "--profile hardened -n 4 -f 1 --samples 1 --property"
UNSIGNED = "protocols/broadcast.py", ("def on_message", " | 1 << state.node", "")
UNCHECKED = "protocols/hardened.py", ("def _on_proposal", "if not is_valid_evidence(", "if not (")


@pytest.mark.slow  # Checks an edited copy of the core.
@pytest.mark.parametrize(
    ("edit", "question"),
    [
        (UNSIGNED, f"-n 4 -f 1 {ROUNDS} agreement"),
        (UNSIGNED, f"-n 7 -f 2 {ROUNDS} evidence-agreement"),
        (UNCHECKED, f"{BALLOTS} decided-validity"),
        (
            (
                "protocols/outcome_from_evidence.py",
                ("def settle", "=outcome.", "=node.id % 2 and state.rewards or outcome."),
            ),
            f"-n 4 -f 1 {ROUNDS} reward-consistency",
        ),
        *in_soak(
            (
                ("protocols/hardened.py", ("def on_message", "sample != state", "sample > state")),
                "--profile hardened -n 4 -f 1 --samples 2 --property agreement",
            )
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


@pytest.mark.slow  # Checks an edited copy of the core.
def test_without_a_counterexample_the_answer_is_undetermined(tmp_path: Path) -> None:
    """A further round does no harm, but the proof has f+1 rounds."""
    copy_with(tmp_path, "protocols/rules.py", ("def broadcast_rounds", "faults + 1", "faults + 2"))
    question = (
        "-n 3 -f 1 --profile synchronous --network rounds --property agreement --predictions ?AB"
    )
    ended = run_with(tmp_path, "poqi", "check", *question.split(), "--verbose")
    text = " ".join(ended.out.split())
    assert ended.status == 3
    assert "the proof does not cover these rules; no violation in 1,875 random runs" in text
    assert "exhaustively" not in text
    assert "--engine reduced searches all runs" in text
    assert answered(tmp_path, f"{question} --engine reduced")["verdict"] == "holds"


@pytest.mark.slow  # Checks an edited copy of the core.
def test_liars_send_the_malformed_evidence_that_edited_rules_accept(tmp_path: Path) -> None:
    copy_with(tmp_path, *UNCHECKED)
    found = answered(
        tmp_path,
        f"{BALLOTS} decided-validity --ballots 1 --predictions ?AAA --adversary-evidence 6",
    )
    assert found["verdict"] == "violated"


@pytest.mark.slow  # Checks an edited copy of the core.
def test_liars_speak_for_others_if_edited_rules_let_them(tmp_path: Path) -> None:
    """Each quorum needs all three nodes, so the honest ones disagree only on forged votes."""
    anybody = "def reason_to_ignore", "author(message) != sender", "False"
    copy_with(tmp_path, "node/message_validity.py", anybody)
    # The quorum also needs a commit in the receiver's name, against which a node has its own guard.
    edit_file(
        tmp_path, "protocols/published.py", ("def on_commit", "message.node == node.id", "False")
    )
    found = answered(
        tmp_path,
        "-n 3 -f 1 --network asynchronous --predictions ?AB --views 1 --property agreement",
    )
    assert found["verdict"] == "violated"


@pytest.mark.slow  # Checks an edited copy of the core.
def test_validity_of_the_broadcast_is_evaluated(tmp_path: Path) -> None:
    """No proof reads the properties, so only a run notices that this one is false."""
    wrong = "def _validity_of_broadcast", "!= label", "!= label or len(evidence) == 2"
    copy_with(tmp_path, "properties.py", wrong)
    found = answered(
        tmp_path, "-n 3 -f 1 --samples 1 --profile synchronous --network rounds --property validity"
    )
    assert found["verdict"] == "violated"


@pytest.mark.slow  # Checks an edited copy of the core.
def test_an_edit_does_not_get_the_cached_result_of_other_code(tmp_path: Path) -> None:
    question = "-n 3 -f 1 --samples 1 --profile synchronous --network rounds --property agreement"
    copy_with(tmp_path / "before", UNSIGNED[0])
    copy_with(tmp_path / "after", *UNSIGNED)
    assert answered(tmp_path / "before", question)["verdict"] == "holds"
    found = answered(tmp_path / "after", question)
    assert found["verdict"] == "violated"
    # The random runs would find that, too; the note shows that the code was checked again.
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
    4,
    1,
    predictions=parse_patterns("?AAB"),
    properties=properties_named(["termination"]),
    network="asynchronous",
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


HARDENED = "protocols/hardened.py"
SAME_EVIDENCE = f"{BALLOTS} evidence-agreement"
EXPIRES = (
    "    log = log._replace(lock=None) if log.lock and ballot > log.lock.ballot + 3 else log\n"
)
LOCK_EXPIRES = "def _change_ballot", "    own = ", f"{EXPIRES}    own = "


@pytest.mark.slow  # Checks an edited copy of the core.
def test_a_refuted_step_voids_the_proof_for_every_property(tmp_path: Path) -> None:
    """No run violates unanimity, but its ``holds`` would rest on the proof."""
    copy_with(tmp_path, HARDENED, LOCK_EXPIRES)
    found = answered(tmp_path, f"{SAME_EVIDENCE} --property unanimity")
    assert [result["verdict"] for result in found["results"]] == ["violated", "undetermined"]
    assert "the proof does not cover these rules" in found["notes"][0]
    assert "--ballots" not in " ".join(found["notes"])


COUNTER = "class NodeState", "\n\nEMPTY_LOG", "    time_outs: int = 0\n\n\nEMPTY_LOG"
CHANGES = "        _change_ballot(node, event.ballot + 1)"
COUNTS = "        node.state = node.state._replace(time_outs=node.state.time_outs + 1)\n"
SMALL = "--profile hardened -n 2 -f 0 --samples 1 --property agreement"


def with_counter(folder: Path, *edits: tuple[str, str, str]) -> None:
    copy_with(folder, HARDENED, ("def on_time_out", CHANGES, COUNTS + CHANGES), *edits)
    edit_file(folder, "node/state.py", COUNTER)


@pytest.mark.slow  # Checks an edited copy of the core.
def test_a_further_field_output_and_repeat_still_hold(tmp_path: Path) -> None:
    prepare = "    node.send(EvidencePrepare(state.node, state.sample, log.ballot, evidence))\n"
    with_counter(
        tmp_path,
        ("def _prepare(", prepare, prepare * 2),
        ("def _change_ballot", "node.send(own)", "node.send(own); node.emit('a line for a log')"),
        ("def _change_ballot", "node.send(own)", "node.send(own, only=_leader(node))"),
    )
    found = answered(tmp_path, SMALL)
    assert (found["verdict"], found["results"][0]["vacuous"]) == ("holds", False)


@pytest.mark.slow  # Checks an edited copy of the core.
def test_a_further_field_can_have_any_value(tmp_path: Path) -> None:
    """Only a node that has timed out in an earlier sample has counted one in ballot 0."""
    hasty = "node.config.quorum - (node.state.time_outs > 0 == log.ballot)"
    with_counter(tmp_path, ("def _count_prepare", "node.config.quorum", hasty))
    found = answered(tmp_path, SMALL)
    assert found["verdict"] == "undetermined"
    assert "from a state that no run may reach" in found["notes"][1]


@pytest.mark.slow  # Checks an edited copy of the core.
def test_nothing_holds_because_nothing_happens(tmp_path: Path) -> None:
    refuses = (
        "def _on_proposal",
        "    _prepare(node, message.evidence)\n    return None",
        "    pass",
    )
    copy_with(tmp_path, HARDENED, refuses)
    (result,) = answered(tmp_path, SMALL)["results"]
    assert (result["vacuous"], result["reason"]) == (True, "a run without faults decides nothing")


@pytest.mark.slow  # Checks an edited copy of the core.
@pytest.mark.parametrize("command", ["check", "simulate"])
def test_a_rule_that_is_not_deterministic_is_the_users_error(command: str, tmp_path: Path) -> None:
    by_chance = "if __import__('random').random() < 0.2 or prepares.bit_count() <"
    copy_with(tmp_path, HARDENED, ("def _count_prepare", "if prepares.bit_count() <", by_chance))
    ended = run_with(tmp_path, "poqi", command, *SAME_EVIDENCE.split())
    assert ended.status == 2
    assert "a rule is not deterministic" in ended.err


LOCKS_RESPECTED = "def _on_proposal", "if message.ballot and not"
WITHOUT_LOCK = "    log = log._replace(lock=None) if {} else log\n    own = "
GIVES_UP = "    if event.ballot >= 30:\n        settle(node, ())\n    elif begun:\n"
FAR_FROM_PLAIN_RUNS = {
    "a retry limit": ("def on_time_out", "    if begun:\n", GIVES_UP),
    "no locks in late ballots": (*LOCKS_RESPECTED, "if 0 < message.ballot < 14 and not"),
    "no locks for one label": (
        *LOCKS_RESPECTED,
        "if message.ballot and message.evidence[0].label != 500 and not",
    ),
    "a jump drops the lock": (
        "def _change_ballot",
        "    own = ",
        WITHOUT_LOCK.format("ballot > log.ballot + 3"),
    ),
    "ballots wrap around": ("def on_time_out", "event.ballot + 1)", "(event.ballot + 1) % 16)"),
    "very old messages count": (
        "def _misplaced(",
        "ballot == current",
        "ballot in (current, current - 8)",
    ),
}


@pytest.mark.slow  # Checks an edited copy of the core.
@pytest.mark.parametrize("name", scaled(ci=[*FAR_FROM_PLAIN_RUNS][:1], soak=FAR_FROM_PLAIN_RUNS))
def test_the_refuted_step_leads_to_a_counterexample(name: str, tmp_path: Path) -> None:
    copy_with(tmp_path, HARDENED, FAR_FROM_PLAIN_RUNS[name])
    assert answered(tmp_path, f"{BALLOTS} agreement")["verdict"] == "violated"


@pytest.mark.slow  # Checks an edited copy of the core.
def test_a_safe_step_outside_the_proof_stays_undetermined(tmp_path: Path) -> None:
    """Peers refuse a lock with too few signers, and a decision still takes a quorum of commits."""
    hasty = "def _count_prepare", "node.config.quorum", "node.config.quorum - 2 * (log.ballot > 7)"
    copy_with(tmp_path, HARDENED, hasty)
    size = scaled(ci="-n 2 -f 0", soak="-n 4 -f 1") + " --samples 1"
    found = answered(tmp_path, f"--profile hardened {size} --property agreement")
    assert found["verdict"] == "undetermined"
    assert "the proof does not cover these rules" in found["notes"][0]
