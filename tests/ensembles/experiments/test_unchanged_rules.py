"""A method on the unchanged rules gets the figures that it has without the edit."""

import json
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
import time
from functools import partial
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_core.protocols import hardened, published
from poqi_core.version import __version__
from tests.changed_cores import run_with
from tests.checker.helpers.edited_functions import edit
from tests.commands.comparing.test_compare import CORE, LARGER_QUORUM, QUORUM, copy_core

pytestmark = pytest.mark.slow  # Starts other programs.

PAPER = "paper,quorum=majority"
VOTES = "ann,bob,eve,joe,truth\n" + "a,a,b,a,a\nb,b,b,a,b\n" * 2
COMMAND = "experiment --outputs votes.csv --attacks colluding --liars 0 --workers 1 --json"


def break_the_rules(monkeypatch) -> None:
    edit(monkeypatch, published, "on_preprepare", "agrees = message", "agrees = False and message")
    edit(monkeypatch, hardened, "_decide", "    settle(node, evidence)", "    settle(node, ())")


def list_figures(result: poqi.Experiment, *methods: str) -> list[tuple]:
    return [row._replace(method="") for row in result.rows if row.method in methods]


def test_the_figures_are_those_of_the_shipped_rules(experiment, monkeypatch, tmp_path) -> None:
    class Noise(poqi.Attack):
        def show(self, view):
            return self.generator(view.sample).random(super().show(view).shape)

    def first_vote(votes):
        return votes[0]

    def run(before: str, *yours: str, **options) -> poqi.Experiment:
        theirs = before + PAPER, f"{before}hardened", poqi.inside(f"{before}hardened", first_vote)
        attacks = ["equivocating", "adaptive", Noise]
        methods = ["majority", *theirs, *yours]
        return experiment(methods=methods, attacks=attacks, liars=[0, [1]], seeds=2, **options)

    shipped = run("", store=tmp_path / "other")
    break_the_rules(monkeypatch)
    # The first call stores the edited runs, and the second the unchanged ones beside them.
    edited = experiment(methods=["majority", PAPER], attacks="adaptive", liars=0)
    both = run("unchanged:", PAPER, unchanged=CORE, workers=2)
    for method in PAPER, "hardened", "hardened+first_vote":
        assert list_figures(both, f"unchanged:{method}") == list_figures(shipped, method)
    assert all(row.certified is not None for row in both.rows if "hardened" in row.method)
    assert {row.rules for row in both.rows if row.method == PAPER} == {"edited"}
    assert both.runs[PAPER, "adaptive", ()][0].accuracy == edited.rows[1].accuracy
    assert edited.rows[1].accuracy < shipped.runs[PAPER, "adaptive", ()][0].accuracy
    assert f"unchanged: the rules of the folder {CORE}." in both.notes
    assert "poqi certify" not in both.advice, "it would run the edited rules"


def test_both_cores_get_the_same_lies_of_a_function_that_draws_lots(experiment, drawn) -> None:
    def guess(scores, liars):
        return np.random.default_rng().random((len(liars), *scores.shape[1:]))

    guess.lock = threading.Lock()  # No other process needs the function.
    methods = PAPER, f"unchanged:{PAPER}"
    options = {"attacks": guess, "liars": [[0], [3]], "seeds": 2, "unchanged": CORE}
    runs = experiment(*drawn(samples=60), methods=methods, **options).runs
    yours, theirs = (
        [run.right.tolist() for liars in [(0,), (3,)] for run in runs[method, "guess", liars]]
        for method in methods
    )
    assert yours == theirs
    assert len({*map(str, yours)}) == 4


@pytest.fixture
def clone(tmp_path: Path, monkeypatch) -> Path:
    """Return a repository with a committed core, and with votes."""
    monkeypatch.chdir(tmp_path)
    copy_core(tmp_path / CORE.name)
    Path("votes.csv").write_text(VOTES, encoding="utf-8")
    subprocess.run(["git", "init", "-q"], check=True)
    commit()
    return tmp_path


def commit() -> None:
    subprocess.run(["git", "add", CORE.name], check=True)
    author = "-c", "user.name=test", "-c", "user.email=test@example.org"
    subprocess.run(["git", *author, "commit", "-qm", "Rules"], check=True)


def edit_quorum(new: str) -> None:
    shutil.rmtree(CORE.name)
    copy_core(Path(CORE.name), QUORUM, new)


def test_the_unchanged_rules_are_those_of_a_commit(clone: Path) -> None:
    def run(*options: str):
        methods = "--methods", "paper,timeout=vote", "unchanged:paper,timeout=vote"
        return run_with(clone, "poqi", *COMMAND.split(), *methods, "--store", "runs", *options)

    def list_rows(*options: str) -> list[tuple[str, bool]]:
        ended = run(*options)
        assert ended.status == 0, ended.err
        answer = json.loads(ended.out)
        assert any(note.startswith("unchanged: the rules of commit ") for note in answer["notes"])
        return [(row["rules"], row["accuracy"] == 1) for row in answer["rows"]]

    edit_quorum(LARGER_QUORUM)
    assert list_rows() == [("edited", False), ("shipped", True)]
    commit()
    refused = run()
    assert (refused.status, refused.out) == (2, "")
    assert "which has all your edits" in " ".join(refused.err.split())
    assert "neither a commit nor" in " ".join(run("--unchanged", "^HEAD").err.split())
    assert list_rows("--unchanged", "HEAD~") == [("edited", False), ("shipped", True)]
    edit_quorum(f"{QUORUM} + 0")
    assert list_rows() == [("edited", True), ("edited", False)]


def test_a_rule_in_a_file_runs_inside_the_unchanged_protocol(clone: Path, capsys) -> None:
    Path("rules.py").write_text("def third(votes):\n    print('noise')\n    return votes[2]\n")
    method = "unchanged:synchronous+rules.py:third"
    assert main([*COMMAND.split(), "--methods", method, "--unchanged", CORE.name]) == 0
    (row,) = json.loads(capsys.readouterr().out)["rows"]
    assert (row["method"], row["accuracy"]) == ("unchanged:synchronous+third", 0.5)


def test_a_core_that_this_release_cannot_run_is_refused(experiment, tmp_path: Path) -> None:
    old = copy_core(tmp_path / "old")
    for file in old.rglob("*.py"):
        text = file.read_text(encoding="utf-8").replace("has_broadcast", "former_name")
        file.write_text(text.replace(f'"{__version__}"', '"0.16.0"'), encoding="utf-8")
    with pytest.raises(ValueError, match=r"cannot run .* the core of PoQI 0.16.0 \(AttributeError"):
        experiment(methods="unchanged:paper", unchanged=old)


def fail_on_lies(votes):
    if (votes[0] != votes[3]).all():
        raise KeyError("no such vote")
    return votes[0]


class Locked:
    def __init__(self) -> None:
        self.lock = threading.Lock()

    def __call__(self, votes):
        return votes[0]


class Unsendable(Locked):
    def __getstate__(self):
        raise RuntimeError("no way")


class Unloadable(Locked):
    def __reduce__(self):
        return sys.exit, ()

    def __deepcopy__(self, memo):
        return self


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"methods": "unchanged:majority"}, "stands directly before a profile"),
        ({"methods": "paper"}, "no method runs on the rules of unchanged="),
        ({"unchanged": "nowhere"}, "neither a commit nor a folder"),
        ({"methods": "unchanged:paper,timeout=ballot"}, "^the method unchanged:.* needs agree_on"),
        ({"methods": poqi.inside("unchanged:hardened", Locked())}, "cannot be sent"),
        ({"methods": poqi.inside("unchanged:hardened", Unsendable())}, r"sent \(no way\)"),
        ({"methods": poqi.inside("unchanged:hardened", Unloadable())}, "there raises SystemExit"),
        ({"methods": poqi.inside("unchanged:hardened", fail_on_lies)}, "raised KeyError"),
        ({"methods": {"a": "unchanged:paper", "a (edited)": "mean"}}, "two methods would be"),
    ],
)
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_mistake_is_named(options, error, experiment) -> None:
    usual = {"methods": "unchanged:paper", "unchanged": CORE, "attacks": "colluding"}
    with pytest.raises(ValueError, match=error):
        experiment(np.tile([0, 1], (4, 2)), [0, 1, 0, 1], kind="votes", **usual | options)


LEARNED = {"model": 0, "label": 0}
"""What a script has changed in this module; the second process has these first values."""


def follow_the_best(votes):
    return votes[LEARNED["model"]]


class Favourite(poqi.Attack):
    def show(self, view):
        return 0 * super().show(view) + np.eye(3)[LEARNED["label"]]


WITH_STATE = [
    {"methods": poqi.inside("unchanged:synchronous", follow_the_best)},
    {"methods": "unchanged:synchronous", "attacks": Favourite, "seeds": 1},
]


@pytest.mark.filterwarnings("error:.*gives other results")
@pytest.mark.parametrize("options", WITH_STATE, ids=["rule", "attack"])
def test_state_that_the_second_process_lacks_is_told(options, experiment, monkeypatch) -> None:
    scores = np.tile(0.1 + 0.7 * np.eye(3), (4, 1, 1))  # Only random votes tell the models apart.
    run = partial(experiment, scores, [0, 1, 2], unchanged=CORE, **options)
    run()
    monkeypatch.setitem(LEARNED, "model", 2)
    monkeypatch.setitem(LEARNED, "label", 2)
    with pytest.raises(ValueError, match=f"gives other results.* imports {__name__} afresh"):
        run()
    break_the_rules(monkeypatch)
    with pytest.warns(UserWarning, match="unless it calls what you have edited"):
        run()


@pytest.mark.filterwarnings("error:.*gives other results")
def test_the_global_generators_go_along(experiment, drawn) -> None:
    class Guess(poqi.Attack):
        def show(self, view):
            return np.random.random(super().show(view).shape) + np.eye(3)[random.randrange(3)]

    def run(method: str, **options) -> list[int]:
        random.seed(1)
        np.random.seed(1)
        found = experiment(*drawn(samples=60), methods=method, attacks=Guess, seeds=1, **options)
        return [run.right.tolist() for (run,) in found.runs.values()]

    assert run("unchanged:synchronous", unchanged=CORE) == run("synchronous")


def test_lots_that_cannot_be_repeated_get_a_warning(experiment) -> None:
    class Unseeded(poqi.Attack):
        def show(self, view):
            return np.random.default_rng().random(super().show(view).shape)

    with pytest.warns(UserWarning, match="not only by the lots that it draws"):
        experiment(methods="unchanged:synchronous", attacks=Unseeded, seeds=1, unchanged=CORE)


ENDINGS = """
import os, pathlib, signal, time
from concurrent.futures.process import BrokenProcessPool
from poqi.experimenting import other_core

def end(*_):
    {}

if os.getppid() != {}:  # This is the second process.
    other_core.run_methods = end

def first(votes):
    return votes[0]
"""


def start_with_ending(line: str, tmp_path: Path) -> subprocess.Popen:
    """Start an experiment whose second process executes ``line`` in place of its runs."""
    Path("ending.py").write_text(ENDINGS.format(line, os.getpid()), encoding="utf-8")
    Path("rules.py").write_text("import ending\ndef rule(votes):\n    return ending.first(votes)\n")
    (tmp_path / "temporary").mkdir()
    methods = "--methods", "unchanged:synchronous+rules.py:rule", "--unchanged", CORE.name
    command = [sys.executable, "-m", "poqi", *COMMAND.split(), *methods]
    environment = os.environ | {"TMPDIR": str(tmp_path / "temporary")}
    return subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True)


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("raise KeyError('ours')", "internal error: KeyError"),
        ("signal.raise_signal(signal.SIGKILL)", "was killed, perhaps for lack of memory"),
    ],
)
def test_an_error_of_the_second_process_names_its_cause(line, cause, clone: Path) -> None:
    command = start_with_ending(line, clone)
    assert cause in " ".join(command.communicate(timeout=240)[1].split())
    assert command.returncode == 4


@pytest.mark.parametrize("number", [signal.SIGTERM])
def test_a_request_to_end_leaves_no_temporary_folder(number, clone: Path) -> None:
    command = start_with_ending("pathlib.Path('begun').touch(); time.sleep(240)", clone)
    while not Path("begun").exists() and command.poll() is None:
        time.sleep(0.02)
    assert len([*(clone / "temporary").iterdir()]) > 1
    command.send_signal(number)
    command.communicate(timeout=60)  # The second process holds this pipe until it has ended too.
    assert command.returncode == -number
    assert [*(clone / "temporary").iterdir()] == []
