"""A count of one stands before a singular noun, and its verb is singular too."""

import re
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main
from poqi_common.words import counted
from tests.selection import as_slow

NOUNS = (
    "(?:sample|label|class|node|model|vote|answer|number|tag|pixel|image|row|name|weight|liar"
    "|fault|case|choice|state|step|run|view|ballot|input|letter|pattern)"
)
MISTAKE = re.compile(
    rf"(?<![\w.,=+-])1 (?:honest |faulty )?{NOUNS}e?s\b"
    rf"|(?<![\w.,=+-])(?<!of )1 {NOUNS} (?:are|have|were|agree|tolerate)\b|there are 1 "
)
OUTPUTS = {"scores": [[0.2, 0.7, 0.1]], "numbers": [2.5], "masks": [[[0, 1], [1, 2]]]}


@pytest.fixture
def _one_sample(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for kind, answers in OUTPUTS.items():
        Path(kind).mkdir()
        for model in "abcd":
            np.save(f"{kind}/{model}", answers)
    np.save("one", [1])
    np.save("two", [1, 0])


@pytest.mark.slow
@pytest.mark.usefixtures("_one_sample")
@pytest.mark.parametrize(
    ("command", "status"),
    [
        ("evaluate SCORES", 0),
        ("evaluate --outputs scores --labels two.npy", 2),
        ("evaluate --outputs numbers/a.npy --kind numbers --labels one.npy", 0),
        *as_slow(
            ("evaluate SCORES --verbose --html page.html", 0),
            ("evaluate SCORES --profile paper --faulty-nodes 1 --verbose --html page.html", 0),
            ("evaluate SCORES --crashed-nodes 1 --explain 0", 0),
            ("evaluate --outputs scores/a.npy --labels one.npy --html page.html", 0),
            ("evaluate --outputs scores --kind multilabel --html page.html", 0),
            ("evaluate --outputs masks --kind masks --labels masks/d.npy", 0),
            ("certify SCORES -f 1 --verbose --html page.html", 0),
            ("robustness SCORES", 0),
            ("experiment SCORES", 0),
            ("check -n 1 -f 0 --network asynchronous --samples 1 --labels 1 --verbose", 0),
            ("check -n 4 -f 1 --samples 1 --predictions A", 2),
            ("simulate -n 1 -f 0 --network asynchronous --samples 1 --runs 1 --seed 0", 3),
        ),
    ],
)
def test_commands_on_one_sample(command, status, capsys):
    arguments = command.replace("SCORES", "--outputs scores --labels one.npy").split()
    found, text = main(arguments), "".join(capsys.readouterr())
    assert found == status, text
    text += "".join(page.read_text("utf-8") for page in Path().glob("*.html"))
    # The number of a node is no count, as in "node 1 answers".
    text = re.sub(r"(?i)(node|primary|leader) 1\b|nodes:", "", " ".join(text.split()))
    assert not [text[max(one.start() - 40, 0) : one.end()] for one in MISTAKE.finditer(text)]


def test_plurals():
    plurals = {"entry": "entries", "key": "keys", "batch": "batches", "epoch": "epochs"}
    for noun, plural in {**plurals, "class": "classes", "box": "boxes"}.items():
        assert [counted(n, noun) for n in range(3)] == [f"0 {plural}", f"1 {noun}", f"2 {plural}"]
