"""With ``--model``, the readings choose the profile, and misfit options cost no model's time."""

import sys
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main
from tests.selection import as_slow

SOURCE = """
import numpy as np

def scores(batch):
    open("ran", "w").close()
    return np.asarray(batch)
"""

MODELS = "--inputs x.npy --labels y.npy " + " ".join(
    f"--model net_{name}=marking:scores" for name in "abcd"
)


@pytest.fixture
def run(tmp_path: Path, monkeypatch, capsys):
    """Return a function from a command to its status and to what it prints."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("marking.py").write_text(SOURCE)
    Path("gold.csv").write_text("sample,label\n0,1\n")
    scores = np.random.default_rng(0).normal(size=(6, 3))
    np.save("x.npy", scores)
    np.save("y.npy", scores.argmax(axis=1))

    def run(command: str, source: str = MODELS) -> tuple[int, str]:
        status = main([*command.split(), *source.split()])
        printed = capsys.readouterr()
        return status, " ".join(printed.err.split()) if status else printed.out

    return run


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "profile"),
    [
        ("--reading timeout=vote", "paper"),
        ("--reading quorum=majority", "paper"),
        *as_slow(
            ("--reading other_view=vote --html page.html", "paper"),
            ("--reading reward=set --reading quorum=majority", "paper"),
            ("--reading agree_on=label --faulty-nodes net_d", "paper"),
            ("--weights net_a=2,net_b=1,net_c=1 --exclude net_d", None),
        ),
    ],
)
def test_readings_and_answers_select_the_profile(options, profile, run) -> None:
    status, printed = run(f"evaluate {options}")
    assert status == 0, printed
    assert (f"profile {profile}" if profile else "not the protocol") in printed


@pytest.mark.slow
def test_a_page_of_saved_outputs_keeps_paper_for_such_a_reading(run) -> None:
    status, text = run("evaluate --reading timeout=vote --html page.html", "--samples 5")
    assert status == 0, text
    assert "profile paper" in text


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("command", "words"),
    [
        ("evaluate --profile hardened --reading timeout=vote", "has no votes"),
        ("evaluate --reading timeout=vote --reading outcome=plurality", "has no votes"),
        ("evaluate --reading timeout=soon", "cannot be 'soon'"),
        ("evaluate --simulate --weights learned", "simulated nodes have no weights"),
        ("evaluate --weights learned --profile paper", "--weights needs the profile"),
        ("evaluate --weights learned --reading timeout=vote", "--weights needs the profile"),
        ("evaluate --weights learned --explain 0", "counts votes without one"),
        ("evaluate --weights 1,2", "2 weights for 4 models"),
        ("evaluate --known gold.csv --faulty-nodes 0", "--known needs the profile"),
        ("evaluate --known gold.csv --crashed-nodes 0", "only counted"),
        ("evaluate --known gold.csv --weights 1,1,1,2", "chooses the weights itself"),
        ("evaluate --known missing.csv", "no file missing.csv"),
        ("evaluate --profile synchronous --network asynchronous", "use the network rounds"),
        ("evaluate -f 4", "f must be from 0 to 3"),
        ("evaluate --faulty-nodes 3 --exclude net_a", "there is no node 3"),
        ("evaluate --faulty-nodes 1 --crashed-nodes net_b", "name it once"),
        ("evaluate --nodes net_e", "no node called 'net_e'"),
        ("evaluate --seed -1", "the seed must be"),
        ("evaluate --kind multilabel --reading timeout=vote", "only to scores and votes"),
        ("evaluate --kind numbers --json", "--json is not supported"),
        ("evaluate --kind numbers --html page.html", "cannot write page.html"),
        ("evaluate --kind numbers --weights learned", "has no weights"),
        ("experiment -f 4", "must be from 0 to 3"),
        ("experiment --liars 5", "number of liars"),
        ("certify -f 4", "must be from 0 to 3"),
        ("certify -f 1 --faulty-nodes net_e", "no node called 'net_e'"),
        ("certify -f 1 --kind numbers", "only by poqi evaluate"),
        ("robustness --reading timeout=vote", "has no votes"),
    ],
)
def test_options_that_cannot_fit_are_refused_before_a_model_runs(command, words, run) -> None:
    status, error = run(command)
    assert status == 2
    assert words in error
    assert not Path("ran").exists()


@pytest.mark.slow
def test_options_that_fit_only_tags_pass_if_a_model_gives_tags(run) -> None:
    import joblib
    from sklearn.multiclass import OneVsRestClassifier
    from sklearn.tree import DecisionTreeClassifier

    inputs = np.load("x.npy")
    tagger = OneVsRestClassifier(DecisionTreeClassifier())
    joblib.dump(tagger.fit(inputs, (inputs > 0).astype(int)), "tree.joblib")
    trees = " ".join(f"--model {name}=tree.joblib" for name in "abcd")
    status, printed = run("evaluate --weights 1,1,1,2 --profile paper", f"--inputs x.npy {trees}")
    assert status == 0, printed

    # The kind of an estimator in a module shows only when that is imported.
    Path("taggers.py").write_text("import joblib\ntree = joblib.load('tree.joblib')\n")
    trees = " ".join(f"--model {name}=taggers:tree" for name in "efgh")
    status, printed = run("evaluate --weights 1,1,1,2 --profile paper", f"--inputs x.npy {trees}")
    assert status == 0, printed
