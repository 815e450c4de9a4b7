"""A repair may add types of messages, and fields to messages."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.changed_cores import answered, copy_with, edit_file, run_with

pytestmark = pytest.mark.slow  # Checks edited copies of the core.

TYPES, PUBLISHED = "messages/message_types.py", "protocols/published.py"
HARDENED = "protocols/hardened.py"
SAMPLE = "metadata=OPTIONAL)\n"
NUDGE = "@dataclass(frozen=True, slots=True)\nclass Nudge:\n"
SMALL = "-n 3 -f 1 --network rounds --predictions ?AB --views 1 --property agreement --engine plain"

COUNT_LIES = """
import json, sys
from collections import Counter
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_core.readings import PROFILES

question = Question(4, 1, PROFILES[sys.argv[1]], sys.argv[2], views=2, ballots=2)
instance = question.instance(parse_patterns("?AAB"))
listed = [one.received.message for one in byzantine_messages(instance)]
runs = Counter()
for number in range(40):
    run = random_run(question, 0, number).run
    lies = [one.event for one in run.deliveries if getattr(one.event, "sender", None) in run.faulty]
    runs.update({type(one.message).__name__ for one in lies})
print(json.dumps([[*map(repr, listed)], runs]))
"""


def run_script(core: Path, script: str, *arguments: str) -> str:
    """Return what ``script`` prints with the ``poqi_core`` in the folder ``core``."""
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(core), *sys.path])}
    command = [sys.executable, "-c", script, *arguments]
    ended = subprocess.run(command, cwd=core, env=environment, capture_output=True, text=True)
    assert ended.returncode == 0, ended.stderr
    return ended.stdout


def count_lies(core: Path, profile: str, network: str) -> tuple[list[str], dict[str, int]]:
    """Return the lies of a search, and in how many of 40 random runs each type has an effect."""
    listed, runs = json.loads(run_script(core, COUNT_LIES, profile, network))
    return listed, runs


def test_a_field_without_a_default_or_an_effect_keeps_the_verdict(tmp_path: Path) -> None:
    copy_with(tmp_path, TYPES, ("class Commit", "    view: int\n", "    view: int\n    at: int\n"))
    edit_file(tmp_path, PUBLISHED, ("def _commit(", "node.state.view, ", "node.state.view, 7, "))
    assert answered(tmp_path, SMALL)["verdict"] == "holds"


def test_liars_object_also_if_votes_have_got_a_label(tmp_path: Path) -> None:
    copy_with(tmp_path, TYPES, ("class ViewChange", SAMPLE, f"{SAMPLE}    label: Label = 0\n"))
    listed, runs = count_lies(tmp_path, "paper", "rounds")
    assert any("objection=True" in lie and "label=1" in lie for lie in listed)
    assert runs["ViewChange"]


def test_most_random_runs_send_a_new_type_of_the_published_protocol(tmp_path: Path) -> None:
    """A fifth of the runs are uniform, and all others are planned."""
    fields = "    node: int\n    view: int\n    sample: int\n    urgent: bool\n"
    new = f"{NUDGE}{fields}\n\nLabelMessage: TypeAlias = Nudge |"
    copy_with(tmp_path, TYPES, ("EvidenceMessage: ", "LabelMessage: TypeAlias =", new))
    handler = "on_decision(node, message)\n    return on_time_out(node)\n"
    edit_file(tmp_path, PUBLISHED, ("def _handle_message", "on_decision(node, message)\n", handler))
    listed, runs = count_lies(tmp_path, "paper", "rounds")
    assert any(lie.startswith("Nudge(") for lie in listed)
    assert runs["Nudge"] > 16


def test_a_message_needs_the_field_sample_only_if_messages_name_it(tmp_path: Path) -> None:
    new = f"{NUDGE}    node: int\n    view: int\n\n\nLabelMessage: TypeAlias = Nudge |"
    copy_with(tmp_path, TYPES, ("EvidenceMessage: ", "LabelMessage: TypeAlias =", new))
    handler = "on_decision(node, message)\n    return on_time_out(node)\n"
    edit_file(
        tmp_path,
        PUBLISHED,
        ("", "    Decision,\n", "    Decision,\n    Nudge,\n"),
        ("def _handle_message", "on_decision(node, message)\n", handler),
        (
            "def _commit(",
            "    node.send(",
            "    node.send(Nudge(node.id, node.state.view))\n    node.send(",
        ),
    )
    check = ["check", "-n", "4", "-f", "1", "--network", "rounds", "--predictions", "AAB?,BBB?"]
    check += ["--property", "agreement", "--first", "--workers", "1", "--trace", "out.itf.json"]
    assert run_with(tmp_path, "poqi", *check).status == 1
    assert "nudge" in run_with(tmp_path, "poqi", "show", "out.itf.json").out
    replayed = run_with(
        tmp_path, "poqi", "trace", "replay", "out.itf.json", "--reading", "reward=set"
    )
    assert replayed.status in (0, 1), replayed.err
    refused = run_with(tmp_path, "poqi", *check, "--reading", "name_sample=yes")
    assert (refused.status, "give it the field sample" in refused.err) == (2, True)


def test_liars_send_new_types_and_votes_with_new_fields_in_ballots(tmp_path: Path) -> None:
    fields = "    node: int\n    sample: int\n    ballot: int\n"
    new = f"{NUDGE}{fields}\n\nEvidenceMessage: TypeAlias = Nudge |"
    copy_with(
        tmp_path,
        TYPES,
        ("class EvidenceCommit", "Evidence\n", "Evidence\n    urgent: bool = False\n"),
        ("class DecisionProof", "EvidenceMessage: TypeAlias =", new),
    )
    first = "    assert isinstance(message, EVIDENCE_MESSAGES)\n"
    answer = (
        '    if type(message).__name__ == "Nudge":\n'
        "        return node.send(BallotChange(node.id, message.sample, 1, None), only=sender)\n"
    )
    edit_file(tmp_path, HARDENED, ("def on_message", first, first + answer))
    listed, runs = count_lies(tmp_path, "hardened", "asynchronous")
    nudges = [lie for lie in listed if lie.startswith("Nudge(")]
    assert len(nudges) == len(set(nudges)) == 2
    assert any(lie.startswith("EvidenceCommit(") for lie in listed)
    assert runs["Nudge"] > 16


@pytest.mark.parametrize(
    ("command", "edit", "problem"),
    [
        (
            "simulate --profile hardened",
            ("class BallotChange", "None\n", "None\n    urgent: bool\n"),
            "fill the field urgent of BallotChange",
        ),
        (
            "check",
            ("class Commit", SAMPLE, f"{SAMPLE}    urgent: bool = field(kw_only=True)\n"),
            "fill the field urgent of Commit",
        ),
        ("check --views 1", ("class Decision:", "    view: int\n", ""), "send Decision"),
    ],
)
def test_an_unusable_message_is_refused_with_its_file(command, edit, problem, tmp_path) -> None:
    copy_with(tmp_path, TYPES, edit)
    ended = run_with(tmp_path, "poqi", *command.split(), "-n", "4", "-f", "1")
    assert ended.status == 2
    assert f"liars cannot {problem}; in poqi_core/messages/message_types.py" in ended.err
