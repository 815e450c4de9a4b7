"""Where the cache cannot see what a function has loaded, the function runs again."""

import json
import os
import random
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_ensembles.models.cache.weights import WeightFiles

pytestmark = pytest.mark.usefixtures("own_folder")

TEXTS = [f"text{number}" for number in range(30)]

MODEL = """
def answer(texts):
    with open("calls.log", "a") as log:
        log.write("x" * len(texts))
    return [{answer} for text in texts]
"""


def ask(texts: list[str] = TEXTS) -> tuple[object, int]:
    """Return the last agreed answer, and about how many inputs the model was asked."""
    Path("calls.log").write_text("")
    asked = poqi.ask(["mine:answer"], texts)
    return poqi.agree(asked).answers[-1], len(Path("calls.log").read_text())


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@pytest.mark.parametrize("imports", ["import os, xgboost", "import os, brings_loader"])
@pytest.mark.parametrize("answer", ["SIZE", "str(SIZE)", "[SIZE == n for n in (0.0, 1.0, 2.0)]"])
def test_a_module_with_a_compiled_loader_and_no_weights_in_sight_always_runs(
    imports: str,
    answer: str,
    tmp_path_factory: pytest.TempPathFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Python sees as little of ``stat`` as of what compiled code opens."""
    far = tmp_path_factory.mktemp("far")
    (far / "xgboost").mkdir()
    (far / "xgboost/__init__.py").touch()
    (far / "brings_loader.py").write_text("import xgboost")
    monkeypatch.syspath_prepend(far)
    source = f"{imports}\nSIZE = os.stat({str(far)!r} + '/wei' + 'ghts').st_size\n"
    answer = answer.replace("SIZE == n", "0.1 + 0.7 * (SIZE == n)")
    Path("mine.py").write_text(source + MODEL.format(answer=answer))
    try:
        for size, calls in (1, 30), (1, 30), (2, 30):
            (far / "weights").write_bytes(bytes(size))
            said, asked = ask()
            assert (int(said), asked) == (size, calls)
    finally:
        for name in ("xgboost", "brings_loader"):
            sys.modules.pop(name, None)


@pytest.mark.slow  # Runs models.
def test_a_file_of_weights_vouches_for_a_compiled_loader() -> None:
    Path("mine.py").write_text("import lightgbm\nFILE = 'net.model'" + MODEL.format(answer="text"))
    for weights, calls in ("1", 30), ("1", 0), ("2", 30):
        Path("net.model").write_text(weights)
        assert ask()[1] == calls


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("file", ["runs/7/best.pt", "best.npz", "linked/best.pkl"])
def test_a_checkpoint_that_appears_is_noticed(
    file: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    Path("linked").symlink_to(tmp_path_factory.mktemp("far"))
    Path("runs/7").mkdir(parents=True)
    source = f"import os\nHAS = os.path.exists(os.path.join(*{file.split('/')}))\n"
    Path("mine.py").write_text(source + MODEL.format(answer="'new' if HAS else 'old'"))
    assert (ask(), ask()) == (("old", 30), ("old", 0))
    Path(file).touch()
    assert (ask(), ask()) == (("new", 30), ("new", 0))


NEWEST = [
    "max(glob.glob('runs/*.w'), key=os.path.getmtime)",
    "sorted(Path('runs').rglob('*.w'), key=lambda path: path.stat().st_mtime)[-1]",
    "max(os.scandir('runs'), key=lambda entry: entry.stat().st_mtime)",
    "heapq.nlargest(1, ['runs/' + name + '.w' for name in 'abc'], key=os.path.getmtime)[0]",
    "max(['runs/' + name + '.w' for name in 'abc'], key=lambda file: os.lstat(file).st_mtime)",
]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("newest", NEWEST)
def test_a_module_that_loads_the_newest_file_has_the_answers_of_that(newest: str) -> None:
    source = f"import glob, heapq, os\nfrom pathlib import Path\nSAID = Path({newest}).read_text()"
    Path("mine.py").write_text(source + MODEL.format(answer="SAID"))
    Path("runs").mkdir()
    Path("poqi-outputs").mkdir()
    draw = random.Random(0)
    for step, name in enumerate([*"abc", *draw.sample("ab", 2), "c"]):
        file = Path(f"runs/{name}.w")
        if step != 4:  # There, only the time changes.
            file.write_text(f"step{step}")
        os.utime(file, (step, step))
        if step >= 2:
            assert (ask(), ask()) == ((file.read_text(), 30), (file.read_text(), 0))


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("found", ["glob.glob('**/*.w', recursive=True)", "Path().glob('*.w')"])
def test_of_a_pattern_only_the_matches_count(found: str) -> None:
    source = f"import glob\nfrom pathlib import Path\nFOUND = len([*{found}])"
    Path("mine.py").write_text(source + MODEL.format(answer="text"))
    Path("poqi-outputs").mkdir()
    for file in "a.w", "notes.txt":
        Path(file).touch()
    ask(), ask()
    for file, calls in ("notes.txt", 0), ("a.w", 30):
        Path(file).write_text("more")
        assert ask()[1] == calls


@pytest.mark.slow  # Runs models.
def test_a_file_that_appears_for_a_pattern_is_noticed() -> None:
    source = "import glob\nFOUND = glob.glob('runs/*/best')"
    Path("mine.py").write_text(source + MODEL.format(answer="'new' if FOUND else 'old'"))
    Path("runs/7").mkdir(parents=True)
    assert (ask(), ask()) == (("old", 30), ("old", 0))
    Path("runs/7/best").touch()
    assert ask() == ("new", 30)


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize(("source", "calls"), [("import os\nos.listdir('runs')", 30), ("", 0)])
def test_a_note_of_release_0_23_does_not_vouch_for_listed_files(source: str, calls: int) -> None:
    Path("runs").mkdir()
    Path("mine.py").write_text(source + MODEL.format(answer="text"))
    ask()
    arrays = {**np.load(file := "poqi-outputs/mine.answer.npz")}
    note = {key: one for key, one in json.loads(str(arrays["note"])).items() if key != "seen"}
    np.savez(file, **arrays | {"note": np.array(json.dumps(note))})
    assert (ask()[1], ask()[1]) == (calls, 0)


@pytest.mark.slow  # Runs models.
def test_other_weights_do_not_concern_a_function_that_only_opens_files() -> None:
    Path("mine.py").write_text(MODEL.format(answer="text"))
    ask()
    Path("unrelated.ckpt").touch()
    assert ask()[1] == 0


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("changed", range(3))
def test_a_model_that_changes_only_some_answers_is_run_again(changed: int) -> None:
    """New weights often move one class alone, so any of the checked answers must count."""
    said = f"'new' if HAS and int(text[4:]) % 3 == {changed} else 'abc'[int(text[4:]) % 3]"
    source = "import os\nHAS = os.path.exists('be' + 'st.pt')\n"
    Path("mine.py").write_text(source + MODEL.format(answer=said))
    ask()
    Path("best.pt").touch()
    answers = poqi.ask(["mine:answer"], TEXTS).arrays["mine.answer"]["answers"].tolist()
    assert answers == ["new" if n % 3 == changed else "abc"[n % 3] for n in range(30)]


@pytest.mark.slow  # Runs models.
def test_the_files_of_a_run_are_not_weights() -> None:
    Path("mine.py").write_text("import os\nos.stat('.')\n" + MODEL.format(answer="int(text.sum())"))
    command = ["evaluate", "--inputs=rows.npy", "--model=mine:answer", "--save-labels=agreed.npz"]
    for rows in (20, 20, 21):
        np.save("rows.npy", np.arange(rows)[:, None])
        assert main(command) == 0
        poqi.ask([list], ["other"], cache=f"other{rows}")
    assert Path("calls.log").stat().st_size == 21


@pytest.mark.slow  # Runs models.
def test_another_file_of_inputs_is_no_change_of_weights() -> None:
    Path("mine.py").write_text("import os\nos.stat('.')\n" + MODEL.format(answer="int(text[0])"))
    for name, rows, cached in ("a.npy", 5, 0), ("b.npy", 7, 5), ("a.npy", 0, 5):
        if rows:
            np.save(name, np.arange(rows)[:, None])
        assert poqi.ask({"m": "mine:answer"}, name).cached == {"m": cached}


@pytest.mark.slow  # Runs models.
def test_the_preparation_of_other_models_does_not_run_a_function_again() -> None:
    Path("mine.py").write_text(MODEL.format(answer="text"))
    ask()
    with pytest.warns(UserWarning, match="does not use prepare"):
        assert poqi.ask(["mine:answer"], TEXTS, prepare={"resize": 8}).cached == {"mine.answer": 30}


def test_weights_below_an_ignored_folder_do_not_count() -> None:
    def digests() -> list[str]:
        return WeightFiles(Path.cwd(), [Path("inputs")]).digests(())

    Path("inputs/deep").mkdir(parents=True)
    before = digests()
    Path("inputs/deep/best.pt").touch()
    assert digests() == before
    Path("best.pt").touch()
    assert digests() != before


@pytest.mark.slow  # Starts Python.
def test_the_watch_is_silent_while_python_exits() -> None:
    script = """
import os, sys
from poqi_ensembles.models.cache import reads

class Late:
    def __del__(self, audit=sys.audit):
        audit("open", "late.txt", "r", 0)

with reads.Reads().watching():
    os.late = reads, Late()  # Python clears the modules in the reverse order of their import.
    sys.kept = os
"""
    ended = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True)
    assert (ended.returncode, ended.stderr) == (0, "")
