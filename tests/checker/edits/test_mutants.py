"""Mutation tests: one line of the protocol is changed, and ``poqi check`` or a test must notice.

The checker finds most mutants, with its default engine.  A test is used where the checker would
take too long, or where the mistake does not show in the networks that it simulates.
"""

import json
import shutil
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.changed_cores import CORE, copy_with, run_with
from tests.selection import as_slow

ROOT = Path(__file__).parents[3]


class Mutant(NamedTuple):
    """A mistake in one line of the protocol's code, which ``poqi check`` or a test must notice.

    Attributes:
        meaning: the mistake in words.
        file: the file in the folder ``poqi_core``.
        within: a text that marks where to search in the file, such as ``def on_prepare``.
        before: the code to replace.  Only its first occurrence after ``within`` is replaced.
        after: the replacement.
    """

    meaning: str
    file: str
    within: str
    before: str
    after: str
    question: str
    """The options for ``poqi check``, or the test that must fail, as ``test_file.py::test``."""


PUBLISHED = "-n 4 -f 1 --network asynchronous --predictions ?AAB --views 1"
SPLIT = "-n 4 -f 1 --network asynchronous --predictions AAB? --views 1"
HONEST = "-n 4 -f 1 --predictions AAAA --network rounds"
REJECTED = "-n 4 -f 1 --predictions ABBB --network rounds"
HARDENED = "--profile hardened -n 4 -f 1 --predictions ?AAB --property evidence-agreement"
HARDENED_HONEST = (
    "--profile hardened -n 2 -f 0 --predictions AB --ballots 1 --network rounds "
    "--property termination"
)
BROADCAST = (
    "--profile synchronous -n 3 -f 1 --predictions ?AB --network rounds --property agreement"
)
NUMBERS = "--profile hardened --reading outcome=median --property range-validity --ballots 1"

MUTANTS = (
    Mutant(
        "the highest number counts as one in the middle",
        "protocols/median.py",
        "def middle",
        "ascending[count // 2]",
        "ascending[-1]",
        f"{NUMBERS} -n 3 -f 1 --predictions BB?",
    ),
    Mutant(
        "a median is decided although only a liar says a number as high",
        "protocols/median.py",
        "def middle",
        "ascending[needed - 1] <=",
        "ascending[0] <=",
        f"{NUMBERS} -n 2 -f 1 --predictions B?",
    ),
    Mutant(
        "every node proposes, as if it were the primary",
        "protocols/published.py",
        "def propose_if_primary",
        " or not node.is_primary",
        "",
        f"{HONEST} --property termination",
    ),
    Mutant(
        "the primary waits for one prediction more than it should",
        "protocols/published.py",
        "def _prepare_if_collected",
        ">= wanted",
        "> wanted",
        f"{HONEST} --reading collect=4 --property termination",
    ),
    Mutant(
        "a validator does not look at the primary's final decision",
        "protocols/published.py",
        "def on_prepare",
        "final_label != label",
        "False",
        "test_attacks.py::test_an_invalid_message_is_ignored_with_the_reason",
    ),
    Mutant(
        "a node prepares a label that is not its own",
        "protocols/published.py",
        "def on_prepare",
        "valid = label == node.label and",
        "valid =",
        "test_attacks.py::test_an_invalid_message_is_ignored_with_the_reason",
    ),
    Mutant(
        "a node commits with one prepare fewer than a quorum",
        "protocols/published.py",
        "def _commit_if_quorum",
        ">= node.config.quorum",
        ">= node.config.quorum - 1",
        SPLIT,
    ),
    Mutant(
        "a node decides with one commit fewer than a quorum",
        "protocols/published.py",
        "def _count_commit",
        ">= node.config.quorum",
        ">= node.config.quorum - 1",
        SPLIT,
    ),
    Mutant(
        "a node decides again with one commit more than a quorum",
        "protocols/published.py",
        "def _count_commit",
        "has_quorum and label not in node.log.decided",
        "has_quorum",
        "-n 4 -f 1 --network asynchronous --faulty-nodes none --predictions AAAA --views 1 "
        "--reading stop_after_decision=no --property integrity",
    ),
    Mutant(
        "a node forgets its own label of a conflict sample",
        "protocols/published.py",
        "def _declare_conflict",
        "node.label",
        "None",
        "test_conflicts.py::test_a_node_knows_its_own_label_of_a_conflict_sample",
    ),
    Mutant(
        "a node heeds a second pre-prepare of a view",
        "protocols/published.py",
        "def on_preprepare",
        "if node.log.heard:",
        "if False:",
        f"{PUBLISHED} --property view-consistency",
    ),
    Mutant(
        "the primary's vote against itself counts",
        "protocols/published.py",
        "def on_view_change",
        "if message.node == node.primary:",
        "if False:",
        f"{PUBLISHED} --property view-consistency",
    ),
    Mutant(
        "a node that rejects a primary halves its own reward",
        "protocols/published.py",
        "def _reject_if_outvoted",
        "node.record_reward(node.primary, penalised(node.state.rewards[node.primary]))",
        "node.record_reward(node.id, penalised(node.state.rewards[node.id]))",
        f"{REJECTED} --property reward-consistency",
    ),
    Mutant(
        "votes against a primary count against the next one as well",
        "protocols/published.py",
        "def _reject_if_outvoted",
        "log=EMPTY_LOG",
        "log=EMPTY_LOG._replace(objectors=node.log.objectors)",
        f"{REJECTED} --property view-consistency",
    ),
    Mutant(
        "a node obeys the primary's word where a quorum of commits should decide",
        "protocols/published.py",
        "def _reason_to_ignore",
        "Decision() if not obeys",
        "Decision() if False",
        f"{PUBLISHED} --property agreement",
    ),
    Mutant(
        "another view's proposal causes a vote only if it has the node's own label",
        "protocols/published.py",
        "def on_other_view",
        "node.label not in (None, message.label)",
        "node.label == message.label",
        "-n 2 -f 0 --network asynchronous --predictions AA,AA,AA --reading quorum=majority "
        "--reading other_view=vote --property view-consistency",
    ),
    Mutant(
        "a node's own commit never returns to it",
        "node/message_validity.py",
        "def returns_to_sender",
        "Commit | ViewChange",
        "ViewChange",
        "-n 3 -f 1 --predictions AAA --network rounds --reading own_vote=returned "
        "--property termination",
    ),
    Mutant(
        "2f identical messages are a quorum",
        "protocols/rules.py",
        "def quorum",
        "2 * self.faults + 1",
        "2 * self.faults",
        f"{PUBLISHED} --property agreement",
    ),
    Mutant(
        "half of N+f is a quorum, so that two of them need not share an honest node",
        "protocols/rules.py",
        "def quorum",
        "(self.nodes + self.faults) // 2 + 1",
        "(self.nodes + self.faults) // 2",
        HARDENED,
    ),
    Mutant(
        "a node prepares every proposal of its ballot",
        "protocols/hardened.py",
        "def _on_proposal",
        "if log.candidate is not None:",
        "if False:",
        "test_hardened.py::test_a_node_prepares_once_in_a_ballot_and_commits_nothing_in_one_that_"
        "it_has_left",
    ),
    Mutant(
        "a node commits with one prepare more than a quorum only",
        "protocols/hardened.py",
        "def _count_prepare",
        "< node.config.quorum",
        "<= node.config.quorum",
        HARDENED_HONEST,
    ),
    Mutant(
        "a node counts the prepares of others as its own",
        "protocols/hardened.py",
        "def _on_prepare",
        "_count_prepare(node, candidate, message.node)",
        "_count_prepare(node, candidate, node.id)",
        HARDENED_HONEST,
    ),
    Mutant(
        "of the early messages of a kind the oldest is kept",
        "node/early_messages.py",
        "def _others_if_latest_of_its_kind",
        "not _is_newer(message, known)",
        "True",
        "test_hardened.py::test_the_early_message_from_the_highest_ballot_is_kept",
    ),
    Mutant(
        "of the decisions that a node has missed the latest is kept",
        "node/early_messages.py",
        "def _others_if_latest_of_its_kind",
        "if isinstance(message, DecisionProof) and isinstance(known, DecisionProof)",
        "if False",
        "test_hardened_terminates.py::test_a_node_can_hear_decisions_in_any_order",
    ),
    Mutant(
        "a node that prepares still remembers who has come to its ballot",
        "protocols/hardened.py",
        "def _prepare",
        "change.ballot > log.ballot",
        "change.ballot >= log.ballot",
        "test_hardened.py::test_a_node_that_prepares_forgets_who_has_come_to_its_ballot",
    ),
    Mutant(
        "a leader proposes before a quorum has come to its ballot",
        "protocols/hardened.py",
        "def _propose_if_enough",
        "if log.ballot and len(changes) < config.ballot_changes:",
        "if False:",
        "test_hardened.py::test_a_leader_proposes_nothing_before_a_quorum_has_come_to_its_ballot",
    ),
    Mutant(
        "a node forgets its answer when it hears one for another sample",
        "protocols/hardened.py",
        "def on_sample",
        "known is not None and event.index == node.state.sample",
        "known is not None",
        "test_hardened.py::test_an_answer_counts_once_and_for_the_sample_that_the_node_works_on",
    ),
    Mutant(
        "a node that nobody follows goes on from ballot to ballot",
        "protocols/hardened.py",
        "def on_time_out",
        "if begun:",
        "if begun or event.again:",
        "test_hardened_terminates.py::test_nodes_decide_soon_after_an_outage_of_any_length",
    ),
    Mutant(
        "a node that has decided goes on with any sample",
        "protocols/published.py",
        "def _take_sample",
        "event.index == state.sample + 1 and state.decided",
        "state.decided",
        "test_normal_operation.py::test_reading_stop_after_decision_no_only_the_next_sample_ends_a_decided_one",
    ),
    Mutant(
        "a primary counts prepares before its own",
        "protocols/published.py",
        "def on_prepare",
        " or (node.is_primary and not log.prepared)",
        "",
        "test_normal_operation.py::test_a_primary_counts_no_prepare_before_its_own",
    ),
    Mutant(
        "prepares add up whatever their final decision",
        "node/counted_messages.py",
        "def _index",
        "tally.label == label and tally.final_label == final_label",
        "tally.label == label",
        "test_normal_operation.py::test_prepares_with_different_final_labels_are_counted_separately",
    ),
    Mutant(
        "a leader counts those who have gone on to a later ballot",
        "protocols/hardened.py",
        "def _changes",
        "change.ballot == log.ballot",
        "change.ballot >= log.ballot",
        "test_ballots.py::test_a_leader_does_not_count_nodes_that_are_in_a_later_ballot",
    ),
    Mutant(
        "a node takes any lock that a proposal shows",
        "protocols/hardened.py",
        "def _on_proposal",
        " and _is_lock(node, lock, message.ballot)",
        "",
        "test_ballots.py::test_a_proposal_with_a_lock_that_no_quorum_has_signed",
    ),
    Mutant(
        "in the last round a prediction can come with the signature of its author alone",
        "protocols/broadcast.py",
        "def _is_signed",
        "signers.bit_count() >= node.state.broadcast.round",
        "True",
        BROADCAST,
    ),
    Mutant(
        "a node keeps to itself what it accepts",
        "protocols/broadcast.py",
        "def on_message",
        "if log.round < node.config.broadcast_rounds:",
        "if False:",
        BROADCAST,
    ),
    Mutant(
        "of two predictions of one author the first stays in the evidence",
        "protocols/broadcast.py",
        "def on_message",
        "accepted=others, equivocators",
        "equivocators",
        BROADCAST,
    ),
)


PASSES = "holds None"
"""The result for a property without a violation, and also for a test that passes."""


def core_test(name: str) -> str:
    """Expand ``test_file.py::test`` to a full path, by finding the file under ``tests/core``."""
    file, _, test = name.partition("::")
    (path,) = (ROOT / "tests" / "core").rglob(file)
    return f"{path}::{test}"


def verdicts(core: Path, question: str) -> dict[str, str]:
    """Run ``poqi check`` or a test on a copy of ``poqi_core``, and return the results.

    ``core`` is the folder that contains the copy.  ``question`` holds the options for ``poqi
    check``, or names a test, such as ``test_file.py::test``.  The keys of the result are the names
    of the properties, or the name of the test.
    """
    if question.startswith("test_"):
        tested = run_with(core, "pytest", "-q", "-o", "pythonpath=", core_test(question))
        assert tested.status in (0, 1), tested.out + tested.err
        return {question: PASSES if tested.status == 0 else "fails"}
    asked = run_with(core, "poqi", "check", *question.split(), "--workers", "1", "--json")
    if asked.status not in (0, 1, 3):
        return {"the run itself": f"fails: {asked.err}"}
    return {
        found["property"]: f"{found['verdict']} {found.get('steps')}"
        for found in json.loads(asked.out)["results"]
    }


@cache
def expected(question: str) -> dict[str, str]:
    """Return the results for the unchanged protocol."""
    return {question: PASSES} if question.startswith("test_") else verdicts(ROOT, question)


(CHEAPEST,) = (one for one in MUTANTS if "one commit fewer than a quorum" in one.meaning)


@pytest.mark.parametrize(
    "mutant",
    [CHEAPEST, *as_slow(*(one for one in MUTANTS if one is not CHEAPEST))],  # Each starts Python.
    ids=lambda mutant: mutant.meaning,
)
def test_a_mistake_in_the_core_is_noticed(mutant: Mutant, tmp_path: Path) -> None:
    copy_with(tmp_path, mutant.file, (mutant.within, mutant.before, mutant.after))
    assert PASSES in expected(mutant.question).values()
    assert verdicts(tmp_path, mutant.question) != expected(mutant.question)


@pytest.mark.slow  # Checks a copy of the core.
def test_a_core_that_is_only_copied_gives_the_same_answers(tmp_path: Path) -> None:
    shutil.copytree(CORE, tmp_path / CORE.name)
    assert verdicts(tmp_path, PUBLISHED) == expected(PUBLISHED)
