"""Each form of an evaluation's report fits the terminal, and does what it promises or suggests.

The report is that of :mod:`poqi.evaluating.text`.  What it says of renumbered labels comes from
:mod:`poqi_ensembles.kinds.truth`, :mod:`poqi_ensembles.kinds.classes.kind` and
:mod:`poqi_ensembles.report.vote`, and its sample of the data from
:mod:`poqi_ensembles.guessing.guess`.
"""

import json
import os
import re
import shlex
import sys
import termios
import tomllib
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi.main import main
from tests.commands.command_line.test_width import WIDTH, too_wide
from tests.ensembles.helpers.read_files import doubt_of

SAMPLES = 24
LONG = "an_ensemble_member_with_a_name_that_says_everything_about_its_training_" * 2


@pytest.fixture(autouse=True)
def in_narrow_terminal(wide_terminal, monkeypatch, tmp_path: Path) -> None:
    monkeypatch.setenv("COLUMNS", str(WIDTH))
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def poqi(capsys):
    """Return a function that runs a command, and returns its stdout and stderr."""

    def run(command: str) -> tuple[str, str]:
        assert main(shlex.split(command)) == 0
        return tuple(capsys.readouterr())

    return run


def flat(text: str) -> str:
    return " ".join(text.split())


def save_answers(kind: str, names: list[str]) -> str:
    """Save answers of a kind with their truth, and return the options that name them."""
    draw = np.random.default_rng(0)
    shape = {"masks": (3, 4, 4), "multilabel": (SAMPLES, 3)}.get(kind, (SAMPLES,))
    truth = draw.integers(2 if kind == "multilabel" else 4, size=shape)
    said = {name: np.where(draw.random(shape) < 0.2, 1, truth) for name in names}
    Path("outputs").mkdir()
    if kind in ("votes", "texts"):
        classes = np.array([f"the class of things that are called {word}" for word in "abcd"])
        table = {name: classes[own] for name, own in (said | {"truth": truth}).items()}
        samples = [f"photos/a long walk by the river/picture {n}.jpg" for n in range(SAMPLES)]
        pd.DataFrame({"sample": samples} | table).to_csv("outputs/votes.csv", index=False)
        return f"--outputs outputs/votes.csv --kind {kind}"
    if kind == "boxes":
        for name, own in said.items():
            boxes = {"x1": 10.125, "y1": 20.125, "x2": 110.125, "y2": 220.125, "label": own[:3]}
            images = [f"{LONG}{n}.jpg" for n in range(3)]
            pd.DataFrame({"image": images} | boxes).to_csv(f"outputs/{name}.csv", index=False)
        return "--outputs outputs --kind boxes"
    for name, own in said.items():
        np.save(f"outputs/{name}.npy", 3.0 * np.eye(4)[own] if kind == "logits" else own)
    np.save("truth.npy", truth)
    return f"--outputs outputs --labels truth.npy --kind {kind}"


KINDS = "logits", "votes", "texts", "numbers", "multilabel", "masks", "boxes"
PANELS = {"long": [f"{LONG}{n}" for n in range(4)], "many": [f"network_{n}" for n in range(25)]}


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("panel", PANELS)
@pytest.mark.parametrize("kind", KINDS)
def test_a_vote_on_any_answers_fits_and_names_its_profile(kind: str, panel: str, poqi) -> None:
    source = save_answers(kind, PANELS[panel])
    shown = [poqi(f"evaluate {source} --profile hardened {more}")[0] for more in ("", "--verbose")]
    for text in shown:
        # A name in a sentence or a schema stays whole, in a line of its own.
        assert [line for line in too_wide(text) if LONG not in line or " " in line.strip()] == []
        assert "profile hardened" in flat(text)
    assert len(shown[1]) > len(shown[0].partition("--verbose adds")[0])


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "evaluate --profile experiments --faulty-nodes 0,2 --verbose",
        "evaluate --profile synchronous --faulty-nodes 1",
        "evaluate --reading quorum=majority --reading timeout=vote --verbose",
        "robustness",
        "paper tables --seeds 1 --workers 1 --data-set svhn",
    ],
)
def test_a_simulation_with_long_names_fits(command: str, poqi) -> None:
    names = [f"{LONG[:60]}{n}" for n in range(4)]
    Path("outputs").mkdir()
    draw = np.random.default_rng(1)
    truth = draw.integers(10, size=8)
    for name in names:
        np.save(f"outputs/{name}.npy", 2 * np.eye(10)[truth] + draw.normal(size=(8, 10)))
    np.save("outputs/labels.npy", truth)
    assert too_wide("".join(poqi(f"{command} --outputs outputs"))) == []


@pytest.mark.slow
def test_a_wrapped_schema_is_still_toml(poqi) -> None:
    source = save_answers("votes", PANELS["many"])
    keys = " ".join(f"answer={name}" for name in PANELS["many"])
    text = poqi(f"evaluate {source} --schema {keys} truth=truth")[0]
    schema = tomllib.loads(text.partition("by this schema:\n")[2].partition("\n\n")[0])
    assert schema["answer"] == PANELS["many"]


@pytest.mark.slow
def test_the_first_samples_show_as_many_models_as_fit(poqi, monkeypatch) -> None:
    header = "  sample  ann  bob  eve  a_very_wide_net"
    rows = ["sample,ann,bob,eve,a_very_wide_net", "p,a,a,a,a", "q,b,b,b,b"]
    Path("votes.csv").write_text("\n".join(rows))
    for width, shown in (len(header), header), (len(header) - 1, "  sample  ann  bob  eve  1 more"):
        monkeypatch.setenv("COLUMNS", str(width))
        assert shown in poqi("evaluate --outputs votes.csv")[0].splitlines()


@pytest.mark.slow
def test_the_schema_fits_a_terminal_that_shows_only_stderr(poqi, monkeypatch) -> None:
    source = save_answers("votes", PANELS["many"])
    monkeypatch.delenv("COLUMNS")
    keyboard, screen = os.openpty()
    termios.tcsetwinsize(screen, (24, WIDTH))
    with os.fdopen(keyboard), os.fdopen(screen, "w") as terminal, monkeypatch.context() as patch:
        patch.setattr(sys, "stderr", terminal)
        text = poqi(f"evaluate {source} --profile hardened")[0]
    assert too_wide(text[text.index("This schema") : text.index("Between machines")]) == []


PROMISES = {
    "notes on the baselines": "Weights of the weighted average",
    "each model's mistakes": "differs from agreed label",
    "rewards": "\nrewards: ",
    "messages": "\nmessages: ",
    "times": "\ntime: ",
}


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.each_value
@pytest.mark.parametrize(
    "options", ["", "--profile hardened", "--weights learned", "--faulty-nodes 1", "--model"]
)
@pytest.mark.parametrize("has_truth", [True, False])
def test_verbose_adds_just_what_it_promises(
    options: str, has_truth: bool, poqi, monkeypatch
) -> None:
    save_answers("logits", [*"abcd"])
    command = f"evaluate {'--labels truth.npy' * has_truth} "
    promises = PROMISES
    if options == "--model":
        monkeypatch.syspath_prepend(".")
        Path("promising.py").write_text("def scores(rows):\n    return rows\n")
        command += "--inputs outputs/a.npy --model a=promising:scores --model b=promising:scores"
        promises = PROMISES | {
            "version": "promising:scores",
            "other ways to vote": "trimmed mean  ",
        }
    else:
        command += f"--outputs outputs {options}"
    first, verbose = poqi(command)[0], poqi(f"{command} --verbose")[0]
    promise = flat(re.search(r"--verbose adds[^.]*", first)[0])
    for name, sign in promises.items():
        assert (sign in verbose) == (name in promise), name
        assert sign not in first, name


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize(
    "options",
    [
        "--faulty-nodes 6 --attack equivocating",
        "--faulty-nodes vgg11,vgg16 --seed 3 --amplitude 2.5 --network asynchronous -f 1 --verbose",
        "--data-set fashion_mnist --faulty-nodes 0,1 --reading timeout=vote --save-labels a.csv",
        "--faulty-nodes 0,1,2 --nodes vgg*,resnet* --attack equivocating --html page.html",
    ],
)
def test_the_suggested_commands_explain_the_first_failed_samples(options: str, poqi) -> None:
    text = poqi(f"evaluate --samples 40 {options}")[0]
    commands = re.findall(r"^  poqi (.*) --explain (\d+)$", text, re.M)
    fields = json.loads(poqi(f"evaluate --samples 40 {options} --json")[0])
    firsts = {one.get("first") for one in fields["properties"].values()} - {None}
    assert [sample for _, sample in commands] == sorted(firsts, key=int)
    for command, sample in commands:
        again = json.loads(poqi(f"{command} --json")[0])
        for name in "configuration", "properties", "accuracy", "rewards_by_node":
            assert again[name] == fields[name]
        assert "violate" in poqi(f"{command} --explain {sample}")[0]
    assert commands or "--html" in options


@pytest.mark.slow
@pytest.mark.parametrize("readings", ["", "--reading timeout=vote"])
def test_a_suggested_profile_takes_the_other_options(readings: str, poqi) -> None:
    command = f"evaluate --samples 10 {readings}"
    profiles = {*re.findall(r"--profile (\w+)", flat(poqi(command)[0]))}
    assert profiles or readings
    for profile in profiles:
        assert f"profile {profile}" in flat(poqi(f"{command} --profile {profile} --samples 2")[0])


@pytest.mark.slow
def test_a_sample_is_suggested_by_its_name(poqi) -> None:
    rows = [["-a b", *"xxxxyyy"], ["fine", *"yyyyyyy"]]
    pd.DataFrame(rows, columns=["sample", *"abcdefg"]).to_csv("votes.csv", index=False)
    text = poqi(
        "evaluate --outputs votes.csv --schema sample=sample answer={model} --profile paper"
    )[0]
    assert "1 sample deadlocked" in text
    (command,) = re.findall(r"^  poqi (.*)$", text, re.M)
    assert "-a b" in poqi(command)[0]


@pytest.mark.slow  # Simulates nodes.
def test_a_disagreement_is_not_counted_as_undecided(poqi) -> None:
    command = "evaluate --samples 480 --faulty-nodes 6 --profile paper"
    text = poqi(f"{command} --html page.html --save-labels agreed.csv")[0]
    ends = pd.read_csv("agreed.csv").decided_by.value_counts()
    assert f"undecided {ends['undecided']}, disagreement 1\n" in text
    assert re.search(r"\nagreement +violated +on 1 sample, first on sample 470\n", text)
    page = flat(re.sub("<[^>]*>", " ", Path("page.html").read_text("utf-8")))
    assert "1 has different labels at honest nodes. 37 are undecided" in page
    assert f"Among all 480 samples: {ends['undecided']} are undecided" in page
    assert "agreement violated on 1 sample" in page
    assert "profile paper" in page


def save_digits(labels_of) -> None:
    digits = np.arange(200) % 10
    Path("outputs").mkdir()
    np.save("outputs/labels.npy", labels_of(digits))
    for name in "abc":
        np.save(f"outputs/{name}.npy", 3.0 * np.eye(10)[digits])
    np.save("outputs/swapper.npy", 3.0 * np.eye(10)[np.where(digits < 2, 1 - digits, digits)])


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("command", ["evaluate --profile hardened", "robustness"])
@pytest.mark.parametrize(
    ("labels_of", "said", "label_of_1"),
    [
        (lambda digits: digits, "", "1"),
        (lambda digits: digits + 1, "1 to 10 are taken as the classes 0 to 9", "2"),
        (lambda digits: np.array([*"abcdefghij"])[digits], "order, are the classes 0 to 9", "1"),
    ],
)
def test_renumbered_labels_are_reported(command, labels_of, said, label_of_1, poqi) -> None:
    save_digits(labels_of)
    text, warnings = map(flat, poqi(f"{command} --outputs outputs --html page.html"))
    page = Path("page.html").read_text("utf-8")
    assert said in text.partition("accuracy in %")[0], "evaluate says it before its figures"
    assert said in page
    assert ("Renumbered" in page) == bool(said)
    assert re.findall(r"(\S+): its classes look permuted", warnings) == ["swapper"]
    assert f"class 0 is label {label_of_1}," in warnings


@pytest.mark.slow
def test_one_accuracy_is_one_figure_and_only_a_guarantee_is_rounded_down(poqi) -> None:
    Path("outputs").mkdir()
    np.save("outputs/labels.npy", [0, 1, 2])
    for name in "abcd":
        np.save(f"outputs/{name}.npy", 0.7 * np.eye(3)[[0, 1, 1]] + 0.1)
    for command in (
        "evaluate --html page.html",
        "experiment --methods majority --attacks random --liars 0 --workers 1",
        "paper tables --seeds 1 --workers 1",
    ):
        assert "66.67" in re.findall(r"66\.\d+", poqi(f"{command} --outputs outputs")[0])[:1]
    assert "66.67 %" in Path("page.html").read_text("utf-8")
    assert "nobody lies 66.67 66.66 66.66" in flat(poqi("robustness --outputs outputs")[0])
    assert "hardened 66.66 33.34" in flat(
        poqi("certify -f 1 --profile hardened --outputs outputs")[0]
    )


@pytest.mark.parametrize(("right_as_in_svhn", "stops"), [(100, False), (101, True)])
def test_svhn_is_suspected_if_it_makes_over_twice_as_many_answers_right(
    right_as_in_svhn: int, stops: bool
) -> None:
    digits = np.arange(50 + right_as_in_svhn) % 10
    said = np.where(np.arange(len(digits)) < 50, digits, (digits + 1) % 10)
    np.save("scores.npy", np.tile(0.9 * np.eye(10)[said] + 0.01, (3, 1, 1)))
    np.save("labels.npy", digits + 1)
    assert ("as in SVHN" in doubt_of("scores.npy", "--labels", "labels.npy")) == stops


@pytest.mark.slow
@pytest.mark.parametrize("options", ["--profile paper", "--profile paper --verbose", ""])
def test_accuracy_and_verdicts_are_on_the_last_screen(options: str, poqi) -> None:
    rows = [[*"xxxxxxxx"], [*"xxxxyyyx"], [*"xxxyyzzx"]]
    names = [f"{LONG[:40]}{n}" for n in range(7)]
    pd.DataFrame(rows, columns=[*names, "truth"]).to_csv("votes.csv", index=False)
    text = poqi(f"evaluate --outputs votes.csv {options}")[0]
    assert "This schema is a guess" in text
    screen = "\n".join(text.splitlines()[-23:])
    verdicts = "PoQI, paper.*gave up 1 sample, namely sample 1.*agreement.*deadlocked.*conflict"
    assert re.search(verdicts if options else "PoQI, hardened", screen, re.S)
