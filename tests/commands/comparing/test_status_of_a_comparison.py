"""Both sides of ``poqi compare`` get one question, and without a verdict its status is not 0."""

import json
import subprocess

import pytest

from tests.changed_cores import copy_with
from tests.checker.helpers.check_command import run_command
from tests.checker.helpers.edited_outcomes import RICH_NODE_DECIDES, WINNER
from tests.commands.comparing.test_compare import CORE, compare_in

pytestmark = pytest.mark.slow  # Starts other programs.

WITH_OTHER_DEFAULTS = "10afb1c85"
"""The last release that asks about one sample in the asynchronous network by default."""

CUT = "-n 5 -f 1 --samples 1 --property agreement --engine plain --max-states 1"


def compared(options: str) -> tuple[int, dict]:
    status, out, _ = run_command(f"compare {options} --json")
    return status, json.loads(out)


@pytest.fixture
def release() -> str:
    words = ["git", "cat-file", "-e", WITH_OTHER_DEFAULTS]
    if subprocess.run(words, cwd=CORE, capture_output=True).returncode:
        pytest.skip("the history of the repository is not here, and so no earlier release")
    return f"--unchanged {WITH_OTHER_DEFAULTS}"


def test_without_a_verdict_the_status_is_3() -> None:
    status, found = compared(f"{CUT} --reading quorum=intersecting")
    assert (status, found["changed"], found["undetermined"]) == (3, [], ["agreement"])


def test_a_release_with_other_defaults_gets_the_same_question(release: str) -> None:
    """With one sample, two nodes terminate, and their integrity is vacuous."""
    status, found = compared(f"-n 2 -f 0 {release}")
    assert (status, found["changed"], found["undetermined"]) == (0, [], [])
    assert found["unchanged"]["termination"]["verdict"] == "violated"
    assert found["unchanged"].keys() == found["yours"].keys()


def test_a_late_violation_is_a_difference_unless_the_samples_are_stated(tmp_path) -> None:
    edit = "def _decide_by_plurality", WINNER, f"{RICH_NODE_DECIDES}\n            {WINNER}"
    copy_with(tmp_path, "protocols/outcome_from_evidence.py", edit)
    question = "-n 3 -f 1 --profile synchronous --property decided-validity --workers 1 --json"
    words = [*question.split(), "--unchanged", str(CORE)]
    ended = compare_in(tmp_path, *words)
    yours = json.loads(ended.stdout)["yours"]["decided-validity"]
    assert (ended.returncode, yours["verdict"]) == (1, "violated")
    assert len(yours["predictions"]) > 2
    assert compare_in(tmp_path, *words, "--samples", "2").returncode == 0


def test_also_beside_an_earlier_release(release: str) -> None:
    status, found = compared(f"{CUT} {release}")
    assert (status, found["changed"], found["undetermined"]) == (3, [], ["agreement"])
