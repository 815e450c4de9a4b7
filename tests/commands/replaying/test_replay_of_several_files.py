"""``poqi trace replay`` has a line for each file, and counts them.

Tests of :mod:`poqi.commands.trace_replay` and :mod:`poqi.replaying.replay_answer`.
"""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from poqi_core.protocols import published, rules
from tests.core.helpers.core_runs import execution
from tests.released.test_kept_work import HERE, RELEASE_0_9
from tests.traces.helpers.goal_runs import played, reaching
from tests.traces.test_examples import FOLDER, ROOT


@pytest.fixture
def replayed(tmp_path: Path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for name in "split", "lying-primary", "silent-primary":
        shutil.copy(FOLDER / f"{name}.itf.json", name.split("-")[0])
    narrow = replace(poqi_traces.read("silent").run, views=1)
    Path("narrow").write_text(poqi_traces.write(poqi_traces.record(narrow, "termination")))
    lying = poqi_traces.read("lying").run
    plain = poqi_traces.record(replace(lying, deliveries=lying.deliveries[:1]), None)
    Path("plain").write_text(poqi_traces.write(plain))

    def run(words: str) -> tuple[int, list[str]]:
        return main(["trace", "replay", *words.split()]), capsys.readouterr().out.splitlines()

    return run


@pytest.mark.slow
def test_status_0_means_that_all_reproduce(replayed) -> None:
    assert replayed("split silent plain") == (
        0,
        [
            "split: still violates agreement",
            "silent: still violates termination",
            "plain: takes the same 1 step",
            "3 files: 2 violated, 1 unchanged",
        ],
    )


@pytest.mark.slow
def test_an_edit_is_tried_on_each_file(replayed, monkeypatch) -> None:
    monkeypatch.setattr(rules.Thresholds, "rejects", lambda self, votes: 2 * votes > self.nodes)
    monkeypatch.setattr(published, "EARNED", 2)
    assert replayed("split lying plain silent") == (
        1,
        [
            "split: differs; no longer violates agreement",
            "lying: differs; still violates agreement",
            "plain: differs",
            "silent: still violates termination",
            "4 files: 2 violated, 1 not violated, 1 different",
        ],
    )


@pytest.mark.slow
def test_it_goes_on_after_a_bad_file_and_has_the_highest_status(replayed) -> None:
    assert replayed("absent narrow silent plain --reading timeout=vote") == (
        3,
        [
            "absent: not replayed: cannot read absent: No such file or directory",
            "narrow: unknown for termination",
            "silent: no longer violates termination",
            "plain: sends and decides the same",
            "4 files: 1 not replayed, 1 unknown, 1 not violated, 1 unchanged",
        ],
    )


def test_it_goes_on_after_a_rule_has_failed(replayed, monkeypatch) -> None:
    monkeypatch.setattr(published, "on_decision", lambda node, message: 1 / 0)
    status, (first, second, _) = replayed("lying silent")
    assert (status, second) == (2, "silent: still violates termination")
    assert "ZeroDivisionError" in first


@pytest.mark.slow
def test_a_property_that_was_not_checked_gets_no_verdict(replayed, monkeypatch) -> None:
    Path("own").write_text(poqi_traces.write(played(execution("AAAA"), reaching(0))))
    shutil.copy(ROOT / "tests/released/c1434ea/ordered.itf.json", "old")
    status, lines = replayed("own old")
    assert (status, lines[-1]) == (1, "2 files: 1 unchanged, 1 different")
    monkeypatch.setattr(rules.Thresholds, "quorum", 4)
    status, lines = replayed("own split")
    assert (status, "unknown" in lines[0]) == (3, True)


@pytest.mark.slow
def test_a_run_whose_verdict_was_corrected_is_not_judged_again(replayed) -> None:
    shutil.copy(HERE / RELEASE_0_9 / "ballots.itf.json", "ballots")
    status, lines = replayed("ballots split")
    assert status == 3
    assert lines[0].endswith("differs; unknown for termination")
    assert "undetermined" in json.loads("".join(replayed("ballots --json")[1]))


@pytest.mark.slow
def test_json_has_the_object_of_each_file_on_a_line(replayed) -> None:
    status, (first, bad, last) = replayed("lying absent silent --json")
    assert [first, last] == replayed("lying --json")[1] + replayed("silent --json")[1]
    assert (status, json.loads(bad)["file"]) == (2, "absent")
    assert "No such file" in json.loads(bad)["error"]
