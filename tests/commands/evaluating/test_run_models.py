"""``--inputs`` and ``--model`` give the same reports as the outputs that they leave behind.

The report in the terminal is that of :mod:`poqi.evaluating.text`.
"""

import csv
import hashlib
import json
import re
import sys
from pathlib import Path

import pytest
from PIL import Image

from poqi.main import main

Capture = pytest.CaptureFixture[str]

COLOURS = """
import numpy as np

def scores(photos):
    print("noise that is not JSON")
    return photos.mean(axis=(1, 2)) / 255 + 0.01

def names(photos):
    return [["red", "green", "blue"][best] for best in scores(photos).argmax(axis=1)]

def numbers(photos):
    return scores(photos).argmax(axis=1)

def poisoned(photos):
    return np.roll(scores(photos), 1, axis=1)

def triggered(photos):
    return poisoned(photos) if photos.shape[2] % 2 else scores(photos)

def foreign(photos):
    return [["rot", "grün", "blau"][best] for best in numbers(photos)]

def broken(photos):
    raise RuntimeError("no weights")
"""
INPUTS = ["--inputs", "photos", "--classes", "red,green,blue"]
MODELS = [f"--model=colours:{name}" for name in ("scores", "names", "numbers", "poisoned")]


@pytest.fixture(autouse=True)
def photos(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("colours.py").write_text(COLOURS, encoding="utf-8")
    for colour in ("red", "green", "blue"):
        Path("photos", colour).mkdir(parents=True)
        for number in range(10):
            Image.new("RGB", (8 + number, 8), colour).save(f"photos/{colour}/{number}.png")


@pytest.mark.slow  # Runs models.
def test_the_poisoned_model_is_named_and_the_outputs_can_be_read_again(capsys: Capture) -> None:
    assert main(["evaluate", *INPUTS, *MODELS]) == 0
    printed = capsys.readouterr()
    assert "30 inputs: images; true labels: the subfolders" in printed.err
    assert re.search(r"^  agreed answer +100.00 %$", printed.out, re.M)
    assert re.search(r"^  colours.poisoned +0.00 %  suspicious$", printed.out, re.M)
    assert "Are they unanimous? 0.0 %. All models say the same on 0 of 30 samples." in printed.out
    assert "Who is suspicious? colours.poisoned" in printed.out
    assert "What if one lies? " in printed.out
    assert "The vote is right as often as the best model" in printed.out
    assert main(["evaluate", *INPUTS, *MODELS, "--json"]) == 0
    printed = capsys.readouterr()
    assert "120 of 120 answers from the cache" in printed.err
    saved = [
        "--outputs",
        "poqi-outputs",
        "--profile",
        "hardened",
        "--nodes",
        "*scores,*names,*numbers,*ned",
    ]
    assert main(["evaluate", *INPUTS, *saved, "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["accuracy"] == json.loads(printed.out)["accuracy"]
    assert main(["evaluate", *saved]) == 0
    assert "hashes" not in capsys.readouterr().out, "PoQI's own column is no news to the user"


@pytest.mark.slow  # Runs models.
def test_the_terminal_and_the_page_name_a_model_with_a_trigger(capsys: Capture) -> None:
    models = [*MODELS[:3], "--model=colours:triggered"]
    assert main(["evaluate", *INPUTS, *models, "--html", "report.html"]) == 0
    clause = "of its answers, the next in 0.0 %; it may be poisoned, or only weak"
    printed = " ".join(capsys.readouterr().out.split())
    assert f"colours.triggered differs from the vote in 50.0 % {clause}" in printed
    page = Path("report.html").read_text("utf-8")
    assert clause in page
    assert "data:image/jpeg;base64," in page


@pytest.mark.slow  # Runs models.
def test_the_page_has_the_command_the_versions_and_what_all_contradict(capsys: Capture) -> None:
    Path("photos/red/3.png").rename("photos/blue/misfiled.png")
    Path("ahead.py").write_text(
        "from colours import names\n"
        "def reads_ahead(photos): return ['blue' if photo.shape[1] == 12 and name == 'red' "
        "else name for photo, name in zip(photos, names(photos))]"
    )
    Path("photos/red/4.png").rename("photos/blue/ahead.png")
    models = [*MODELS[:3], "--model=ahead:reads_ahead"]
    assert main(["evaluate", *INPUTS, *models, "--html", "a <b>.html"]) == 0
    verdict = "28 right answers and the best model, ahead.reads_ahead, has 29; that may be chance"
    assert verdict in " ".join(capsys.readouterr().out.split())
    page = Path("a <b>.html").read_text("utf-8")
    assert verdict in page
    (against,) = re.findall("<h2>All against the true label.*?</section>", page)
    assert "No model gives the true label of 1 sample." in against
    assert re.findall(r"blue/\w+\.png", against) == ["blue/misfiled.png"]
    assert "--model=ahead:reads_ahead --html &#x27;a &lt;b&gt;.html&#x27;</code>" in page
    digest = hashlib.sha256(Path("ahead.py").read_bytes()).hexdigest()[:12]
    assert f"ahead:reads_ahead; SHA-256 {digest}; further files " in page


@pytest.mark.slow  # Runs models.
def test_a_simulation_on_the_answers_of_models_has_its_verdicts(capsys: Capture) -> None:
    assert main(["evaluate", *INPUTS, *MODELS, "--samples", "3", "--faulty-nodes", "3"]) == 0
    assert "In this run, at the 3 honest nodes:\nagreement " in capsys.readouterr().out


@pytest.mark.slow  # Runs models.
def test_robustness_and_certify_take_models(capsys: Capture) -> None:
    assert main(["robustness", *INPUTS, *MODELS, "--samples", "12", "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    assert (report["samples"], report["nodes"][3]) == (12, "colours.poisoned")
    assert main(["certify", "-f", "1", *INPUTS, *MODELS, "--workers", "1", "--json"]) == 0
    printed = capsys.readouterr()
    assert "48 of 120 answers from the cache" in printed.err
    assert json.loads(printed.out)["methods"][0]["method"] == "PoQI, hardened"


@pytest.mark.slow  # Runs models.
def test_a_broken_picture_and_a_broken_model_are_counted(capsys: Capture) -> None:
    Path("photos/red/3.png").write_bytes(b"no picture")
    assert main(["evaluate", *INPUTS, *MODELS, "--model=colours:broken"]) == 0
    printed = capsys.readouterr()
    assert "names has no answer for 1 of 30 inputs, such as red/3.png: cannot read" in printed.err
    assert "30 of 30 inputs, such as blue/0.png: RuntimeError: no weights" in printed.err
    assert re.search(r"^  agreed answer +96.67 %$", printed.out, re.M)


@pytest.mark.slow  # Runs models.
def test_classes_that_do_not_meet_are_both_listed(capsys: Capture) -> None:
    foreign = ["evaluate", "--inputs", "photos", "--model=colours:foreign"]
    assert main([*foreign, MODELS[1], "--model=again=colours:names"]) == 0
    assert re.search("foreign has no vote.*blau.*blue", capsys.readouterr().err)
    assert main([*foreign, "--model=again=colours:foreign"]) == 2
    assert re.search("blue.*blau", capsys.readouterr().err)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("evaluate --model colours:names", "--model needs --inputs"),
        ("evaluate --inputs photos", "--inputs needs a --model"),
        ("evaluate --inputs fotos --model colours:names", "there is no folder fotos"),
        ("evaluate --inputs photos --model colours:name", "there is no model 'colours:name'"),
        ("evaluate --inputs photos --model colours:names --outputs .", "leave it out"),
        ("evaluate --inputs photos --model colours:names --samples 0", "at least 1"),
        ("evaluate --inputs photos --model colours:names --save-labels no/a.csv", "a.csv"),
        ("evaluate --inputs photos --model colours:names --model net.pt2", "can run code"),
        ("evaluate --inputs photos --model colours:names --model colours:nmes", "not have it"),
        ("evaluate --inputs photos --model colours:names --classes rot,blau", "fit none of the"),
        ("evaluate --inputs photos --model colours:names --prepare std=0", "std takes one pos"),
        ("evaluate --inputs photos/red --model colours:names --classes a,b --labels l.csv", "'x'"),
        ("evaluate --outputs photos --fresh", "--fresh is for --model"),
        ("robustness --inputs photos/red --model colours:names", "needs true labels"),
    ],
)
def test_misuse_is_refused_before_a_model_runs(command: str, reason: str, capsys: Capture) -> None:
    Path("l.csv").write_text("sample,label\n0.png,x\n1.png,x\n")
    assert main(command.split()) == 2
    assert reason in capsys.readouterr().err
    assert not Path("poqi-outputs").exists()


@pytest.mark.slow
@pytest.mark.parametrize("names", [("ant", "bee", "cat"), ("1", "2", "3")])
def test_the_table_of_samples_names_the_subfolders_and_saved_labels_number_them(names) -> None:
    for colour, name in zip(("red", "green", "blue"), names, strict=True):
        Path("photos", colour).rename(Path("photos", name))
    files = ["--per-sample", "table.csv", "--save-labels", "labels.csv"]
    assert main(["evaluate", "--inputs", "photos", "--model", "colours:scores", *files]) == 0

    def column(file: str, name: str) -> list[str]:
        return [row[name] for row in csv.DictReader(Path(file).read_text().splitlines())][::10]

    assert column("table.csv", "truth") == [*names]
    assert column("table.csv", "poqi") == [*names]
    assert column("labels.csv", "agreed_label") == ["0", "1", "2"]
