"""A trial with ``--samples 10`` works wherever the full run does, and gives its first rows."""

import json
import sys
from pathlib import Path

import pytest

import poqi
from poqi.main import main
from tests.ensembles.helpers.chat_servers import chat_server, reply
from tests.soaking import scaled

pytestmark = pytest.mark.slow  # Runs models.

MODELS = """
import numpy as np
NAMES = ["ant", "bee", "cow"]
def number(texts): return [int(text[0]) for text in texts]
def score(texts): return np.eye(3)[number(texts)] * 0.7 + 0.1
def name(texts): return [NAMES[one] for one in number(texts)]
def shifted(texts): return [NAMES[(one + 1) % 3] for one in number(texts)]
def named(texts): return [dict(zip(NAMES, row)) for row in score(texts).tolist()]
def size(texts): return [one + 0.5 for one in number(texts)]
"""
LABELS = {"words": ["ant", "bee", "cow"], "from 0": [0, 1, 2], "from 1": [1, 2, 3]}


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("zoo.py").write_text(MODELS)


def command_for(functions: str, labels: list[object], place: str) -> list[str]:
    """Write 36 inputs, sorted by their class, with the true labels in this place."""
    rows = [(f"r{n}", f"{n // 12} text {n}", labels[n // 12]) for n in range(36)]
    column = ",label" if place == "column" else ""
    lines = [f"{name},{text}" + (f",{label}" if column else "") for name, text, label in rows]
    Path("in.csv").write_text("\n".join([f"id,text{column}", *lines]))
    models = [f"--model=m{n}=zoo:{name}" for n, name in enumerate(functions.split())]
    if place == "list":
        Path("true.txt").write_text("\n".join(str(label) for *_, label in rows))
        models.append("--labels=true.txt")
    elif place == "table":
        lines = [f"{name},{label}" for name, _, label in reversed(rows)]
        Path("true.csv").write_text("\n".join(["id,label", *lines]))
        models.append("--labels=true.csv")
    return ["evaluate", "--inputs=in.csv", *models]


QUICK = [
    ("score score score score", "words", "column"),
    ("named named named named", "from 1", "column"),
    ("name name name shifted", "words", "list"),
]
ALL = [
    (functions, labels, place)
    for functions in (
        *(" ".join([name] * 4) for name in ("score", "number", "name", "named")),
        "score score number number",
        "named named score name",
        "name name name shifted",
        "shifted shifted shifted name",
    )
    for labels in LABELS
    for place in ("column", "list", "table", "none")
    if place != "none" or labels == "words"
]


@pytest.mark.parametrize(
    ("functions", "labels", "place"),
    scaled(ci=[one for one in ALL if one in QUICK], soak=ALL),
)
def test_a_trial_is_as_accurate_as_the_full_run(
    functions: str, labels: str, place: str, capsys: pytest.CaptureFixture[str]
) -> None:
    """Each model is right on all inputs or on none, so ten inputs show its accuracy."""
    command = [*command_for(functions, LABELS[labels], place), "--json"]
    status = main([*command, "--samples=10"])
    trial = capsys.readouterr()
    if main(command) != 0:
        assert "number" in functions or labels != "words"
        return
    full = json.loads(capsys.readouterr().out)["accuracy"]
    assert status == 0, trial.err
    accuracy = json.loads(trial.out)["accuracy"]
    if accuracy is None and full is not None:
        assert labels != "words"
        assert "accuracy is not measured" in trial.err
    else:
        assert (accuracy and accuracy["nodes"]) == (full and full["nodes"])


@pytest.mark.parametrize("place", ["column", "list", "table"])
def test_a_trial_of_numbers(place: str, capsys: pytest.CaptureFixture[str]) -> None:
    command = [*command_for("size size size", [0.5, 1.5, 2.5], place), "--kind=numbers"]
    assert main([*command, "--samples=10"]) == 0, capsys.readouterr().err


def test_a_trial_may_be_larger_than_the_inputs(capsys: pytest.CaptureFixture[str]) -> None:
    command = command_for("name name name name", LABELS["words"], "column")
    assert main([*command, "--samples=100", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["samples"] == 36


def saved_samples(capsys: pytest.CaptureFixture[str]) -> int:
    capsys.readouterr()
    assert main(["evaluate", "--outputs=poqi-outputs", "--json"]) == 0
    return json.loads(capsys.readouterr().out)["samples"]


@pytest.mark.parametrize("functions", ["score score", "chat"])
def test_a_trial_keeps_the_saved_outputs_of_the_other_samples(functions: str, capsys) -> None:
    with chat_server(lambda asked: reply(LABELS["words"][int(asked.question[0])])) as (api, got):
        command = command_for(functions, LABELS["words"], "column")
        if functions == "chat":
            command[-1:] = [f"--model=chat:m@{api}", "--prompt={input}", "--classes=ant,bee,cow"]
        most = 0
        for samples in 26, 30, 13, 36, 20, 1:
            assert main([*command, f"--samples={samples}", "--json"]) == 0
            assert json.loads(capsys.readouterr().out)["samples"] == samples
            assert saved_samples(capsys) == (most := max(most, samples))
        assert len(got) <= 36
        assert main([*command, "--samples=26", "--fresh"]) == 0
        assert saved_samples(capsys) == 26


def test_a_trial_of_a_changed_model_keeps_none_of_its_old_outputs(capsys) -> None:
    command = command_for("name", LABELS["words"], "column")
    assert main(command) == 0
    Path("zoo.py").write_text(f"{MODELS}\nname = lambda texts: NAMES[:1] * len(texts)")
    assert main([*command, "--samples=26"]) == 0
    assert saved_samples(capsys) == 26


@pytest.mark.filterwarnings("ignore:m has no answer")
def test_fewer_samples_add_their_answers_to_those_of_the_others() -> None:
    Path("moody.py").write_text(
        "import os\ndef echo(texts):\n"
        "    assert 'b' not in texts or os.path.exists('ca' + 'lm')\n    return texts"
    )
    poqi.ask({"m": "moody:echo"}, [*"abcd"])
    Path("calm").touch()
    assert poqi.ask({"m": "moody:echo"}, [*"ab"]).arrays["m"]["answers"].tolist() == [*"ab"]
    assert poqi.agree("poqi-outputs").answers.tolist() == [*"abcd"]
