"""Whatever names a protocol says whether its rules are edited, and programs keep the plain name."""

import csv
import json
import pickle
import re
from pathlib import Path

import numpy as np
import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi_core.protocols import broadcast, published
from tests.checker.helpers.edited_functions import edit

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]

PLACE = "protocols/published.py:on_sample"
QUESTION = "-n 4 -f 1 --network rounds --predictions AAB? --fault silence --property termination"
CHECK = f"check {QUESTION} --workers 1 --trace out.itf.json"
ANSWERS = "--outputs votes.csv --label-col truth"
EVALUATE = f"evaluate {ANSWERS} --profile paper"
EXPERIMENT = (
    f"experiment {ANSWERS} --methods paper,quorum=majority majority --attacks adaptive --liars 1 "
    "--workers 1 --store runs"
)
PAPER, METHOD = "paper (edited)", "paper,quorum=majority (edited)"

TEXTS = [
    (CHECK, "-", [f"\n{PAPER}, N=4, f=1"]),
    (f"{CHECK} --verbose", "-", [f" {PAPER}, N=4"]),
    (f"simulate {QUESTION} --runs 3", "-", [PAPER]),
    ("show out.itf.json", "-", [f"profile {PAPER}\n", PLACE]),
    ("show --brief out.itf.json", "-", [PAPER]),
    ("show --svg out.svg out.itf.json", "out.svg", [f"profile {PAPER};"]),
    ("show --all --svg out.svg out.itf.json", "out.svg", [f"run of {PAPER}."]),
    ("show --html out.html out.itf.json", "out.html", [f"profile {PAPER}<"]),
    ("blame out.itf.json", "-", [PAPER]),
    ("trace replay out.itf.json --profile paper", "-", [f"profile {PAPER}"]),
    (EVALUATE, "-", [f"profile {PAPER}", f"PoQI, {PAPER}"]),
    (f"{EVALUATE} --reading quorum=majority", "-", [f"{PAPER} with quorum=majority"]),
    (f"{EVALUATE} --explain 1", "-", [f"Profile {PAPER}"]),
    (
        f"{EVALUATE} --html out.html",
        "out.html",
        [f">{PAPER}<", f"profile {PAPER}", "PoQI (edited)"],
    ),
    (f"{EVALUATE} --per-sample out.csv", "out.csv", [",rules,", ",edited,"]),
    (f"certify {ANSWERS} -f 1 --profile paper --workers 1", "-", [f"PoQI, {PAPER}"]),
    (f"certify {ANSWERS} -f 1 --profile paper --witness 1", "-", [f"{PAPER}: "]),
    (EXPERIMENT, "-", [f"\n  {METHOD}", f"minus that of {METHOD}", f"\n{METHOD}: adaptive"]),
    (f"{EXPERIMENT} --save out.md", "out.md", [f"| {METHOD} "]),
    (f"{EXPERIMENT} --save out.tex", "out.tex", [f"{{{METHOD}}}"]),
    (f"{EXPERIMENT} --save out.svg", "out.svg", [f">{METHOD}<"]),
    (f"{EXPERIMENT} --save out.csv", "out.csv", [",edited,"]),
]
"""A command, the file that it writes or ``-``, and what that has if ``paper`` is edited."""


@pytest.fixture(autouse=True)
def _votes(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    rows = "a,a,a,a,a\nb,b,b,a,b\n" * 2
    Path("votes.csv").write_text(f"ann,bob,eve,joe,truth\n{rows}", encoding="utf-8")


def edit_paper(monkeypatch) -> None:
    """Edit a rule in a way that changes no run."""
    edit(
        monkeypatch, published, "on_sample", "    return _then", "    assert node\n    return _then"
    )


def printed(command: str, capsys, file: str = "-") -> str:
    capsys.readouterr()
    if file != "-":  # An earlier command may have left another kind of file there.
        Path(file).unlink(missing_ok=True)
    assert main(command.split()) in (0, 1, 3)
    out = capsys.readouterr().out
    return out if file == "-" else Path(file).read_text(encoding="utf-8")


def test_every_text_and_picture_names_the_edit(monkeypatch, capsys) -> None:
    edit_paper(monkeypatch)
    for command, file, parts in TEXTS:
        text = printed(command, capsys, file)
        assert [part for part in parts if part not in text] == [], command
        # A command to copy has the plain name, as no option takes the other.
        assert not re.search(r"--\w+ '?\S+ \(edited\)", text), command


@pytest.mark.parametrize("is_other_edited", [False, True])
def test_shipped_rules_keep_their_name(is_other_edited: bool, monkeypatch, capsys) -> None:
    if is_other_edited:
        edit(monkeypatch, broadcast, "on_sample", '"""\n', '"""\n    assert node\n')
    for command, file, _ in TEXTS:
        text = printed(command, capsys, file)
        assert not re.search(r"\(edited\)|,edited\b|edited protocol", text), command


@pytest.mark.parametrize(
    "command", [CHECK, f"simulate {QUESTION} --runs 3", "show out.itf.json", "blame out.itf.json"]
)
def test_json_gains_the_edits(command: str, monkeypatch, capsys) -> None:
    printed(CHECK, capsys)
    assert "edited_rules" not in json.loads(printed(f"{command} --json", capsys))
    edit_paper(monkeypatch)
    printed(CHECK, capsys)
    assert json.loads(printed(f"{command} --json", capsys))["edited_rules"] == [PLACE]


def test_programs_find_a_profile_and_a_method_under_its_plain_name(monkeypatch, capsys) -> None:
    edit_paper(monkeypatch)
    assert json.loads(printed(f"{EVALUATE} --json", capsys))["configuration"]["profile"] == "paper"
    rows = json.loads(printed(f"{EXPERIMENT} --json --save out.csv", capsys))["rows"]
    for table in rows, csv.DictReader(Path("out.csv").read_text(encoding="utf-8").splitlines()):
        found = [(row["method"], row["rules"]) for row in table]
        assert found == [("paper,quorum=majority", "edited"), ("majority", "")]


def test_results_remember_an_edit_that_is_undone(monkeypatch, capsys) -> None:
    scores = np.tile(0.1 + 0.8 * np.eye(2), (4, 1, 1))
    with monkeypatch.context() as patch:
        edit_paper(patch)
        printed(CHECK, capsys)
        results = [
            poqi.check(4, 1, "termination", network="rounds", predictions="AAB?", fault="silence"),
            poqi.evaluate(scores, [0, 1]),
            poqi.experiment(scores, [0, 1], methods="paper", liars=0, store="runs", workers=1),
        ]
    for result in results:
        assert PAPER in str(pickle.loads(pickle.dumps(result)))
    trace = poqi_traces.read("out.itf.json")
    assert (trace.origin.profile, trace.edited_rules) == ("paper", (PLACE,))
    assert f"profile {PAPER}\n" in printed("show out.itf.json", capsys)


def test_shipped_rules_say_whose_run_they_do_not_repeat(monkeypatch, capsys) -> None:
    with monkeypatch.context() as patch:
        edit(patch, published, "on_preprepare", "if not node.log.objected:", "if False:")
        printed(CHECK, capsys)
    for command in "show --brief", "trace replay":
        assert f"is a run of {PAPER}" in printed(f"{command} out.itf.json", capsys)


def test_the_papers_tables_mark_only_the_figures_of_the_edit(monkeypatch, capsys) -> None:
    edit_paper(monkeypatch)
    text = printed("paper tables --samples 3 --seeds 1 --workers 1 --output runs", capsys)
    rows = {tuple(map(str.strip, line.split("|")[1:3])) for line in text.splitlines()}
    assert {row for row in rows if "PoQI" in str(row)} == {
        ("PoQI", "published"),
        ("PoQI (edited)", "here"),
    }
    assert "profile experiments (edited)" in text


@pytest.mark.parametrize(
    ("options", "bound"),
    [
        ("--losses 1", "at most 1 message lost"),
        ("--losses 1 --reading timeout=vote", "at most 1 message lost or timer expiring early"),
        ("--losses 2 --reading collect=round", "at most 2 messages lost or timers expiring early"),
    ],
)
def test_the_bounds_of_a_lossy_network_name_early_timers(options, bound, capsys) -> None:
    command = f"{CHECK.replace('rounds', 'lossy')} --first {options}"
    assert f"lock-step rounds with {bound};" in printed(command, capsys)
    assert f"lossy ({bound})," in printed("show out.itf.json", capsys)
