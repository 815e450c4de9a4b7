"""The patch of ``docs/guide/repair.md`` applies, and the checker says of it what that page says."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import poqi_traces
from tests.changed_cores import CORE, answered, edit_file, run_with
from tests.checker.helpers import sample_trials
from tests.checker.helpers.edit_trials import run_with_repair
from tests.soaking import SOAK_SEED, in_soak, scaled

PATCH = Path(__file__).parents[3] / "docs" / "guide" / "repair.patch"
REPAIR = "-n 4 -f 1 --reading timeout=vote --reading own_vote=returned"
ABSTRACT = f"{REPAIR} --abstract rewards,heard"


@pytest.fixture
def repaired(tmp_path: Path) -> Path:
    """Return a folder with the patched core."""
    shutil.copytree(CORE, tmp_path / CORE.name, ignore=shutil.ignore_patterns("__pycache__"))
    subprocess.run(["git", "apply", str(PATCH)], cwd=tmp_path, check=True)
    return tmp_path


def test_the_patch_applies(repaired: Path) -> None:
    assert "grade: int" in (repaired / CORE.name / "node" / "state.py").read_text("utf-8")


@pytest.mark.slow
def test_the_repair_holds_beside_a_liar_with_one_label(repaired: Path) -> None:
    case = "--predictions AAB? --adversary-labels 1"
    found = answered(repaired, f"{ABSTRACT} {case} --property agreement,termination")
    verdicts = [(one["verdict"], one["vacuous"], one["method"]) for one in found["results"]]
    assert verdicts == [("holds", False, "plain search")] * 2
    assert "any possible value of heard and rewards" in found["scope"]
    assert "any possible value of heard and rewards" in found["limits"]["bounds"]
    *wider, plain = (one["command"] for one in found["follow_ups"])
    assert all("--abstract heard,rewards" in command for command in wider)
    assert ("--abstract" in plain, plain.endswith("--engine plain")) == (False, True)


@pytest.mark.slow
def test_a_node_that_goes_on_after_its_decision_is_not_called_stuck(repaired: Path) -> None:
    readings = REPAIR.removeprefix("-n 4 -f 1 ").split()
    options = "--data-set", "fashion_mnist", "--samples", "2", "--explain", "0"
    text = run_with(repaired, "poqi", "evaluate", *readings, *options).out
    assert text.startswith("Sample 0 is decided")
    assert not re.search("deadlock|waiting", text)


@pytest.mark.slow
def test_one_conflict_view_is_too_few(repaired: Path) -> None:
    edit_file(repaired, "protocols/published.py", ("views_left <=", "node.config.faults + 1", "1"))
    case = "--predictions AAB? --fault silence"
    found = answered(repaired, f"{ABSTRACT} {case} --property termination --trace out.itf.json")
    assert found["verdict"] == "violated"
    assert run_with(repaired, "poqi", "trace", "replay", "out.itf.json").status == 0


@pytest.mark.slow
def test_blame_convicts_none_of_the_repairs_nodes(repaired: Path) -> None:
    edit_file(repaired, "protocols/published.py", ("views_left <=", "node.config.faults + 1", "1"))
    case = "--predictions AAB? --fault silence --property termination --trace out.itf.json"
    answered(repaired, f"{ABSTRACT} {case}")
    found = json.loads(run_with(repaired, "poqi", "blame", "--json", "out.itf.json").out)
    assert (found["accused"], found["fits_rules"]) == ([], False)
    assert poqi_traces.blame(poqi_traces.read(repaired / "out.itf.json")) == ()


@pytest.mark.slow
def test_a_limit_on_the_exact_search_names_the_abstraction(repaired: Path) -> None:
    question = (
        "--network rounds --engine plain --predictions AA?B --property agreement --max-states 3"
    )
    exact = answered(repaired, f"{REPAIR} {question}")
    assert exact["verdict"] == "undetermined"
    assert any("--abstract rewards,heard" in note for note in exact["notes"])
    assert "any possible value" not in exact["scope"]
    assert not any(
        "--abstract" in one for one in answered(repaired, f"{ABSTRACT} {question}")["notes"]
    )


@pytest.mark.slow
def test_every_line_says_that_the_repair_holds_for_any_number_of_samples(repaired: Path) -> None:
    question = f"{ABSTRACT},sample --fault silence --property agreement,total-order,termination"
    found = answered(repaired, question)
    assert {one["summary"] for one in found["results"]} == {
        "holds for any number of samples and 2 labels"
    }
    assert not any(one["vacuous"] for one in found["results"])
    assert "any number of samples" in found["scope"]
    assert "any number of samples" in found["limits"]["bounds"]
    assert "opaque number" in found["limits"]["only tested"]
    assert found["follow_ups"] == []
    assert "abstract search" in found["unreached_in"]
    table = run_with(repaired, "poqi", "check", *question.split(), "--workers", "1", "--verbose")
    assert table.status == 0
    for text in json.dumps(found), " ".join((table.out + table.err).split()):
        assert "any number of samples" in text
        assert not re.search(r"\b(1|one|second|two) samples?\b|--samples", text)


@pytest.mark.slow
def test_the_induction_holds_only_where_the_exact_search_does(repaired: Path) -> None:
    """``-`` is a silent node, and ``?`` a liar."""
    words = str(SOAK_SEED or 0), str(scaled(ci=12, soak=60)), "AAB-", "ABA-", *in_soak("AAB?")
    ended = run_with_repair(repaired, "-m", sample_trials.__name__, *words, capture_output=True)
    assert ended.returncode == 0, ended.stderr
    trials = [json.loads(line) for line in ended.stdout.splitlines()]
    for trial in trials:
        violated = {name for names in trial["violated"].values() for name in names}
        assert violated.isdisjoint(trial["holding"]), trial
        if trial["edit"] is None:
            assert (len(trial["holding"]), len(trial["violated"])) == (6, 3), trial
    assert any(trial["edit"] and trial["holding"] for trial in trials)
    assert any(one["violated"].get("3") and not one["violated"]["1"] for one in trials)
