"""Stored runs are taken only for the same rules, answers and settings, never for a user's code."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import poqi
import poqi_core
import poqi_runner
from poqi.experimenting import running
from poqi_core.protocols import outcome_from_evidence
from poqi_ensembles.experiments import schedule, store
from poqi_runner.simulation.attacks import ATTACKS, Colluding


@pytest.fixture
def made(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Return a list that gets the method of each run that is made."""
    titles, measure = [], schedule.measure

    def counting(ensemble, setting, methods):
        titles.extend(method.title for method in methods)
        return measure(ensemble, setting, methods)

    monkeypatch.setattr(schedule, "measure", counting)
    return titles


@pytest.mark.slow  # Runs experiments.
def test_after_ctrl_c_only_the_missing_runs_are_made(
    experiment, made, monkeypatch, tmp_path
) -> None:
    options = {"methods": ["mean", "hardened"], "liars": [0, 1]}
    save = store.RunStore.save

    def interrupting(*arguments):
        save(*arguments)
        if len(made) == 3:
            raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):  # noqa: PT012
        patch.setattr(store.RunStore, "save", interrupting)
        experiment(**options)
    resumed = experiment(**options)
    assert len(made) == 4
    assert resumed.rows == experiment(**options, store=tmp_path / "other", workers=2).rows


@pytest.mark.slow  # Runs experiments.
def test_each_change_of_a_setting_makes_a_new_run(drawn, experiment, made, monkeypatch) -> None:
    scores, truth = drawn()
    changes = [
        {},
        {"methods": "mean"},
        {"methods": "hardened"},
        {"methods": "hardened,support=1"},
        {"attacks": "random"},
        {"attacks": "random", "seeds": 2},
        {"liars": [[0]]},
        {"faults": 0},
    ]
    for count, change in enumerate(changes, 1):
        experiment(**change)
        assert len(made) == count, change
    made.clear()
    experiment(methods={"another title": "majority"})
    assert made == []
    experiment(scores**2 / (scores**2).sum(axis=-1, keepdims=True), truth)
    experiment(scores, np.append(truth[:-1], (truth[-1] + 1) % 3))
    monkeypatch.setattr(store, "_SOURCE", "with another baseline")
    experiment()
    monkeypatch.setattr(running, "running_code", lambda: "with another core")
    experiment()
    assert len(made) == 4


def test_a_users_code_is_never_stored(experiment, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setitem(ATTACKS, "colluding", type("Colluding", (Colluding,), {}))
    experiment(attacks=[lambda scores, liars: scores[liars], "colluding"])
    experiment(methods={"majority": lambda scores: scores[0].argmax(axis=-1)})
    assert not (tmp_path / "store").exists()


@pytest.mark.slow
def test_a_damaged_run_is_made_again(experiment, tmp_path: Path) -> None:
    before = experiment().rows
    (file,) = (tmp_path / "store").iterdir()
    for content in "", "[]", json.dumps({**json.loads(file.read_text()), "right": "AAAA"}):
        file.write_text(content)
        assert experiment().rows == before


@pytest.mark.slow
def test_only_a_folder_that_the_user_names_must_be_writable(
    experiment, tmp_path, monkeypatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    experiment(store=None)
    assert len([*(tmp_path / "poqi" / "experiments").iterdir()]) == 1
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "file"))
    assert experiment(store=None).rows
    with pytest.raises(ValueError, match="cannot write"):
        experiment(store=tmp_path / "file")


@pytest.mark.slow  # Runs a search.
def test_a_rule_that_is_replaced_in_memory_is_followed(experiment, monkeypatch) -> None:
    options = {"methods": "hardened,support=1", "liars": 0}
    before = experiment(**options).rows
    with monkeypatch.context() as patch:
        patch.setattr(outcome_from_evidence, "plurality", lambda *_: None)
        assert experiment(**options).rows[0].accuracy == 0 != before[0].accuracy
    assert experiment(**options).rows == before


@pytest.mark.slow  # Starts other programs.
def test_an_edited_file_of_the_core_is_followed(tmp_path: Path) -> None:
    options = {"methods": "experiments", "liars": 0, "samples": 40, "store": str(tmp_path / "runs")}
    assert poqi.experiment(**options).rows[0].accuracy > 0.9
    core = Path(shutil.copytree(poqi_core.__path__[0], tmp_path / "edited" / "poqi_core"))
    rules = core / "protocols" / "rules.py"
    rules.write_text(rules.read_text().replace("2 * objections >= self.nodes", "True"))
    program = f"import poqi; poqi.experiment(**{options})"
    environment = {**os.environ, "PYTHONPATH": str(core.parent)}
    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, env=environment, check=True)
    assert len([*(tmp_path / "runs").iterdir()]) == 2


@pytest.mark.slow  # Starts Python.
@pytest.mark.parametrize(
    ("package", "file"),
    [(poqi_runner, "voting/baselines.py")],
)
def test_an_edited_baseline_or_attack_makes_a_new_run(package, file, tmp_path: Path) -> None:
    options = {"methods": "majority", "liars": 0, "samples": 40, "store": str(tmp_path / "runs")}
    copy = Path(shutil.copytree(package.__path__[0], tmp_path / "edited" / package.__name__))
    program = [sys.executable, "-c", f"import poqi; poqi.experiment(**{options})"]
    environment = {**os.environ, "PYTHONPATH": str(copy.parent)}
    poqi.experiment(**options)
    for runs in (1, 2):
        subprocess.run(program, cwd=tmp_path, env=environment, check=True)
        assert len([*(tmp_path / "runs").iterdir()]) == runs
        (copy / file).write_text((copy / file).read_text() + "EDITED = True\n")
