"""Results that a program has pickled with an earlier release load whole, and can be used."""

import pickle
import subprocess
import sys
from pathlib import Path
from zipfile import ZipFile

import pytest

import poqi_traces
from poqi_checker.question import Question
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, LITERAL

ARCHIVES = {path.parent.name: path for path in Path(__file__).parent.glob("*/pickles.zip")}
STORED = [
    (release, name)
    for release in sorted(ARCHIVES)
    for name in ZipFile(ARCHIVES[release]).namelist()
]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("release", "name"), STORED)
def test_a_pickled_result_has_what_it_had(release: str, name: str, tmp_path: Path) -> None:
    with ZipFile(ARCHIVES[release]) as archive:
        result = pickle.loads(archive.read(name))
    assert repr(pickle.loads(pickle.dumps(result))) == repr(result)
    if name in ("scores", "attack", "paper", "votes", "weights", "crowd"):
        assert result.labels[:2].tolist() == [0, 0]
        assert result.predictions[0, :4].tolist() == [0, 0, 1, 2]
        assert result.histories[0][0].label == 0
        assert result.support[0] >= 3
    elif name == "tags":
        assert result.answers.tolist() == [{"cat", "dog"}, {"cat"}]
    elif name == "numbers":
        assert (result.answers[0], result.liars_withstood[0]) == (2.5, 1)
    elif name == "masks":
        assert result.labels[0].tolist() == [[1, 0, 0], [0, 1, 0]]
    elif name == "boxes":
        assert result.answers[0]["boxes"].tolist() == [[0, 0, 10, 10]]
    elif name == "certify":
        assert (len(result.certified), result.faults, result.nodes) == (4, 1, 4)
    elif name.endswith("evaluation"):
        frame = result.to_frame()
        assert (frame.poqi == frame.truth).mean() == result.accuracy["poqi"] > 0
        assert "Sample 0" in str(result.explain(0))
    elif name == "robustness":
        assert result.names == ("ann", "bob", "eve", "joe")
        assert result.readings.items()[:-1] == HARDENED.items()[:-1]
        assert result.readings.outcome == ("vote" if release == "7d2d6f3d" else "plurality")
    else:
        assert result.holds is False
        assert result.counterexample.trace.run.config.readings == LITERAL
        assert poqi_traces.replay(result.counterexample.trace)
        result.counterexample.save(tmp_path / "run.json")
    lacks_votes = release == "7d2d6f3d" and name in ("certify", "robustness")
    if not lacks_votes and name not in ("numbers", "check"):
        result.save(tmp_path / "report.html")


def test_a_pickled_question_keeps_a_reworded_property_as_one_of_poqi() -> None:
    agreement = property_named("agreement")
    mine = agreement._replace(name="mine", meaning="my words")
    stored = Question(
        4,
        1,
        properties=(agreement._replace(meaning="earlier words"), mine),
        network="asynchronous",
        samples=1,
    )
    assert pickle.loads(pickle.dumps(stored)).properties == (agreement, mine)


@pytest.mark.slow  # Starts other programs.
def test_a_program_need_not_import_poqi_first() -> None:
    program = (
        "import pickle, sys, zipfile\n"
        "print(pickle.loads(zipfile.ZipFile(sys.argv[1]).read('crowd')).labels[:2])"
    )
    command = [sys.executable, "-c", program, ARCHIVES["2c0ba706"]]
    assert subprocess.run(command, capture_output=True, text=True).stdout == "[0 0]\n"
