"""A table does not wait for a long certificate, and its note has the command for that."""

import json
import re
import shlex
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.certifying import certification, work_limits
from poqi.main import main
from poqi_checker.poqi_protocol.analyses.worst_case import canonical_rotation
from poqi_core.protocols import hardened
from tests.checker.helpers.edited_functions import edit

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def fail(*_, **__):
    pytest.fail("the table waits")


def test_the_search_for_13_models_is_not_begun(experiment, drawn, monkeypatch) -> None:
    monkeypatch.setattr(certification, "PublishedProtocol", fail)
    table = drawn(models=13, samples=12)
    found = experiment(*table, methods=["paper", "majority"], attacks="colluding", liars=[0, 4])
    assert [row.certified is None for row in found.rows] == [True, False] * 2
    (note,) = [note for note in found.notes if "left out" in note]
    assert f"{work_limits.MOST_SEARCH:,}" in note
    assert re.findall(r"faulty_nodes=(\[.*\])", note) == ["[]", "[9, 10, 11, 12]"]


def test_seven_models_stay_below_the_limit_whatever_they_answer() -> None:
    patterns = [(0,)]
    for _ in range(6):
        patterns = [(*one, label) for one in patterns for label in range(max(one) + 2)]
    work_limits.check_search(len({canonical_rotation(one)[0] for one in patterns}), 7)


@pytest.mark.parametrize(
    ("method", "limit", "work"),
    [
        ("paper", "MOST_SEARCH", 1 * 4**3),
        ("synchronous+my rules.py:second", "MOST_ENUMERATION", 3 * 2 * 4 * 2),
    ],
)
def test_the_command_of_a_note_gives_what_is_left_out(
    method, limit, work, tmp_path, monkeypatch, capsys
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("my rules.py").write_text("def second(votes):\n    return votes[1]")
    Path("my votes.csv").write_text("ann,bob,eve,joe,gold\n" + "a,a,a,a,a\nb,b,b,b,b\n" * 6)
    asked = "experiment --outputs 'my votes.csv' --label-col gold --attacks colluding --workers 1"
    words = [*shlex.split(asked), "--methods", method, "--liars", "0", "eve", "--json"]
    found = []
    for most in 4 * work, work, work - 1:
        monkeypatch.setattr(work_limits, limit, most)
        assert main(words) == 0
        found.append(json.loads(capsys.readouterr().out))
    rows = [[row["certified"] for row in one["rows"]] for one in found]
    assert (None in rows[0], rows[1][1], rows[2][1]) == (False, rows[0][1], None)
    commands = re.findall(r"poqi (certify .*--faulty-nodes.*)", "\n".join(found[2]["notes"]))
    expected = [share for share, now in zip(rows[0], rows[2], strict=True) if now is None]
    for command, share in zip(commands, expected, strict=True):
        assert main([*shlex.split(command), "--workers", "1", "--json"]) == 0
        methods = json.loads(capsys.readouterr().out)["methods"]
        title = "PoQI, paper" if method == "paper" else "synchronous+second"
        (figures,) = [one["every_placement"] for one in methods if one["method"] == title]
        assert figures["certified"] - figures["blocked"] == share


@pytest.mark.parametrize(("models", "has_command"), [(8, True), (11, False)])
def test_edited_rules_of_many_nodes_are_not_proved(models, has_command, experiment, monkeypatch):
    monkeypatch.setattr(certification, "RepairedProtocol", fail)
    edit(monkeypatch, hardened, "_decide", "    node.send(proof)\n", "")
    table = np.zeros((models, 1), int), [0]
    methods = "hardened", poqi.inside("hardened", lambda votes: votes[0])
    found = experiment(*table, methods=methods, liars=0, kind="votes", classes=["a", "b"])
    assert [row.certified for row in found.rows] == [None, None]
    assert "\n".join(found.notes).count("poqi.certify(") == 2 * has_command
