"""``poqi paper tables`` on whatever ``poqi evaluate`` reads.

Tests of :mod:`poqi.commands.paper_tables`, :mod:`poqi.evaluating.paper_data_sets`,
:mod:`poqi_ensembles.paper.experiments` and :mod:`poqi_ensembles.paper.tables`.
"""

import json
import re
import shlex
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi.main import main
from tests.commands.command_line.test_width import WIDTH, too_wide
from tests.commands.paper.test_paper_tables import rows_of

SAMPLES = 10
TABLES = "paper tables --seeds 1 --workers 1"


@pytest.fixture
def poqi(capsys, monkeypatch, tmp_path: Path):
    """Return a function that runs a command in an empty folder, and returns what it prints."""
    monkeypatch.chdir(tmp_path)

    def run(command: str, status: int = 0) -> str:
        assert main(shlex.split(command)) == status
        return capsys.readouterr()[bool(status)]

    return run


def save_networks(networks: int, classes: int = 10) -> None:
    draw = np.random.default_rng(networks)
    truth = draw.integers(classes, size=SAMPLES)
    Path("outputs").mkdir()
    np.save("truth.npy", truth)
    for node in range(networks):
        logits = 3 * np.eye(classes)[truth] + draw.normal(size=(SAMPLES, classes))
        np.save(f"outputs/net{node}.npy", logits)


OWN = "--outputs outputs --labels truth.npy"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("networks", "liars"), [(1, "0"), (2, "0"), (3, "01"), (7, "013")])
def test_rows_that_need_more_networks_are_left_out(networks: int, liars: str, poqi) -> None:
    save_networks(networks)
    page = poqi(f"{TABLES} {OWN}")
    assert re.findall(rf"Table II.* (\d) liars? of {networks}", page) == [*liars]
    assert re.findall(r"rows with (\d) liars? are left out", page) == sorted({*"13"} - {*liars})
    assert "| published" not in page
    assert "--data-set" in page


@pytest.mark.slow
def test_the_figures_are_those_of_evaluate(poqi) -> None:
    save_networks(4)
    rows = rows_of(poqi(f"{TABLES} {OWN}"))
    fields = json.loads(poqi(f"evaluate {OWN} --profile experiments --faulty-nodes 3 --json"))
    for title, method in ("PoQI", "poqi"), ("Majority Voting", "majority"):
        shares = [f"{100 * own[method]:.2f}"[:5] for own in fields["accuracy"]["by_node"][:3]]
        assert [title, "here", "your data", *shares, "-"] in rows
    assert ["net2", "here", f"{100 * fields['accuracy']['nodes'][2]:.2f}"[:5]] in rows


@pytest.mark.slow
@pytest.mark.parametrize(
    ("data_set", "own", "others"),
    [
        ("cifar10", "95.27", "94.12"),
        ("svhn", "94.12", "95.27"),
        ("fashion_mnist", "92.33", "16.40"),
    ],
)
def test_only_the_named_data_set_has_published_figures(data_set, own, others, poqi) -> None:
    save_networks(3)
    page = poqi(f"{TABLES} {OWN} --data-set {data_set}")
    assert ["PoQI", "published", own] in rows_of(page)
    assert others not in page
    assert "1 liar of 3" in page


@pytest.mark.slow  # Simulates nodes.
def test_the_note_on_the_weighted_average_can_be_followed(poqi) -> None:
    page = poqi(f"{TABLES} --samples 30 --data-set cifar10 --nodes resnet*,vgg*")
    ours = re.search(r"is 16.40 at N1, and ours ([\d.]+\d)", " ".join(page.split()))[1]
    assert ["Weighted Average", "here", "Cifar-10", ours] in [row[:4] for row in rows_of(page)]
    (command,) = re.findall(r"^  poqi (.*) --amplitude 100$", page, re.M)
    usual, large = (json.loads(poqi(f"{command} --json --amplitude {a}")) for a in (1, 100))
    assert (large["samples"], large["configuration"]["nodes"]) == (30, 4)
    usual, large = (fields["accuracy"]["by_node"][0] for fields in (usual, large))
    assert f"{100 * usual['weighted_average']:.2f}"[:5] == ours
    assert large["weighted_average"] < 0.4
    assert (large["majority"], large["poqi"]) == (usual["majority"], usual["poqi"])


@pytest.mark.slow
def test_a_table_of_votes_whose_names_look_like_markdown_or_methods(poqi) -> None:
    votes = {"a|b": [*"xyxy"], "PoQI": [*"xyxx"], "*c*": [*"xyyy"], "truth": [*"xyxy"]}
    pd.DataFrame(votes).to_csv("votes.csv", index=False)
    page = poqi(f"{TABLES} --outputs votes.csv --schema answer={{model}} truth=truth")
    assert re.search(r"^\| a\\\|b +\| here \| 100.0", page, re.M)
    assert [row[2] for row in rows_of(page) if row[:1] == ["PoQI"]][:2] == ["75.00", "100.0"]


@pytest.mark.slow
def test_files_of_single_networks_are_one_ensemble(poqi) -> None:
    truth = np.arange(2 * SAMPLES) % 10
    for node, name in enumerate("abc"):
        said = np.where(truth == node, 9, truth)
        vectors = (0.9 * np.eye(10)[said] + 0.01)[np.newaxis].astype(np.float16)
        note = json.dumps({"data_set": "svhn"})
        np.savez(f"{name}.npz", names=[name], vectors=vectors, labels=truth, note=note)
    page = poqi(f"{TABLES} --outputs a.npz b.npz c.npz")
    assert "1 liar of 3" in page
    assert ["PoQI", "published", "94.12"] in rows_of(page)
    assert "is for svhn, not cifar10" in poqi(f"{TABLES} --outputs a.npz --data-set cifar10", 2)


@pytest.mark.slow
def test_outputs_that_do_not_fit_are_refused(poqi) -> None:
    save_networks(3, classes=4)
    assert "has 10 classes, but these outputs have 4" in poqi(f"{TABLES} {OWN} --data-set svhn", 2)
    Path("truth.npy").unlink()
    assert "no true labels" in poqi(f"{TABLES} --outputs outputs", 2)
    assert "name yours with --outputs" in poqi(f"{TABLES} --data-set svhn", 2)


@pytest.mark.slow  # Runs experiments.
@pytest.mark.parametrize(("networks", "options"), [(12, ""), (3, "--all --seeds 2")])
def test_a_narrow_terminal_gets_every_figure(networks, options, poqi, monkeypatch) -> None:
    save_networks(networks)
    command = f"{TABLES} {OWN} --samples 3 --data-set cifar10 {options}"
    markdown = poqi(command)
    monkeypatch.setenv("COLUMNS", str(WIDTH))
    text = poqi(command)
    assert too_wide(text) == []
    assert sorted(re.findall(r"\d+\.\d+", text)) == sorted(re.findall(r"\d+\.\d+", markdown))


def save_outputs(file: str, data_set: object, networks: int) -> None:
    """Save the outputs of networks that are always right, as ``poqi paper outputs`` does."""
    truth = np.arange(SAMPLES) // 2 * 2
    vectors = np.tile(0.9 * np.eye(10)[truth] + 0.01, (networks, 1, 1)).astype(np.float16)
    names = [f"{file}{node}" for node in range(networks)]
    note = json.dumps({"data_set": data_set})
    np.savez(f"{file}.npz", names=names, vectors=vectors, labels=truth, note=note)


def notes_of(page: str) -> str:
    return " ".join(page.rpartition("\n\n")[2].split())


@pytest.mark.slow
def test_files_of_different_data_sets_get_a_column_each(poqi) -> None:
    save_outputs("a", "svhn", 1)
    save_outputs("b", "fashion_mnist", 3)
    notes = notes_of(poqi(f"{TABLES} --outputs a.npz b.npz"))
    assert re.findall(r"(\S+) here: 10 samples, quorum .*? from N1 on (.*?)\.", notes) == [
        ("SVHN", "a0"),
        ("F-MNIST", "b0, b1, b2"),
    ]


def test_a_single_network_beside_an_ensemble_of_its_data_set_gets_no_column(poqi) -> None:
    save_outputs("a", "svhn", 1)
    save_outputs("b", "svhn", 2)
    assert "b.npz would have 2 of the 3 votes" in poqi(f"{TABLES} --outputs a.npz b.npz", 2)


@pytest.mark.slow
def test_a_file_of_paper_outputs_gets_each_row_that_leaves_one_honest_node(poqi) -> None:
    save_outputs("a", "svhn", 3)
    page = poqi(f"{TABLES} --outputs a.npz")
    assert "The rows with 3 liars are left out: they need 4 networks" in notes_of(page)
    assert ["PoQI", "published", "92.33", "95.27", "94.12"] in rows_of(page), "of all data sets"


@pytest.mark.slow
def test_three_liars_are_the_first_the_middle_and_the_last_node(poqi) -> None:
    save_outputs("a", "svhn", 4)
    rows = rows_of(poqi(f"{TABLES} --outputs a.npz --samples 2"))
    assert ["", "", "", "N1", "N2", "N3", "N4"] in rows
    *_, last = (row[3:] for row in rows if row[:2] == ["PoQI", "here †"])
    assert [cell == "-" for cell in last] == [True, False, True, True]


@pytest.mark.parametrize("note", ['{"data_set": "imagenet"}', "null"])
def test_a_file_with_another_note_is_read_like_any_outputs(note: str, poqi) -> None:
    save_outputs("a", "svhn", 2)
    np.savez("a.npz", **{**np.load("a.npz"), "note": note})
    assert "a.npz has outputs but no true labels" in poqi(f"{TABLES} --outputs a.npz", 2)


@pytest.mark.slow
def test_the_notes_say_what_was_run_and_stderr_how_it_was_read(poqi, capsys) -> None:
    save_networks(3)
    np.save("truth.npy", np.arange(1, SAMPLES + 1))
    assert main(f"{TABLES} {OWN} --data-set cifar10".split()) == 0
    page, reading = capsys.readouterr()
    assert "schema" in reading
    assert "schema" not in page
    for note in (
        "PoQI here is the profile experiments. An undecided sample counts as wrong.",
        "Cifar-10 here: the true labels 1 to 10 are taken as the classes 0 to 9.",
        "A dash is a liar",
        "The networks are not the paper's.",
        "With one liar, the published Weighted Average is 16.40 at N1",
    ):
        assert f"- {note}" in notes_of(page)
    *notes, command = page.rpartition("\n\n")[2].splitlines()
    assert command == f"  poqi evaluate {OWN} --faulty-nodes 2 --amplitude 100"
    assert max(map(len, notes)) <= 100, "also in a wide terminal"


@pytest.mark.slow
def test_the_tables_are_markdown_as_long_as_they_fit(poqi, monkeypatch) -> None:
    save_networks(1)
    command = f"{TABLES} {OWN} --all"
    page = poqi(command)
    assert "attack" not in page, "one network leaves no room for a liar"
    width = max(map(len, page.rpartition("\n\n")[0].splitlines()))
    for room in width, width - 1:
        monkeypatch.setenv("COLUMNS", str(room))
        assert ("|" in poqi(command)) == (room == width)


@pytest.mark.slow
def test_a_crowd_is_refused(poqi) -> None:
    rows = [(f"t{n}", f"w{(n + k) % 60}", "xy"[n % 2]) for n in range(60) for k in range(3)]
    table = pd.DataFrame(rows, columns=["task", "worker", "label"])
    table.assign(truth=table.label).to_csv("votes.csv", index=False)
    assert "these voters are a crowd" in poqi(f"{TABLES} --outputs votes.csv", 2)
