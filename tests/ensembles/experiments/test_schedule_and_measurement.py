"""Which runs an experiment makes, in which order, and what one run measures."""

from contextlib import nullcontext
from itertools import count

import numpy as np
import pytest

from poqi_core import HARDENED
from poqi_ensembles.experiments import schedule
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.lying import Attacker, RunSetting
from poqi_ensembles.experiments.measurement import measure
from poqi_ensembles.experiments.methods import (
    BaselineMethod,
    Ensemble,
    FunctionMethod,
    ProtocolMethod,
)
from poqi_ensembles.experiments.store import RunStore
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.errors import DataError
from poqi_runner.simulation.attacks import ATTACKS, RANDOM_ATTACKS, Colluding


def ensemble_with(truth):
    """Return four models that answer 0, 1, 0."""
    votes = np.tile([0, 1, 0], (4, 1))
    return Ensemble(LabelledScores((*"abcd",), np.eye(2)[votes], np.array(truth), votes), 1)


ENSEMBLE = ensemble_with([0, 1, 1])
MEAN = BaselineMethod("mean", "mean")
OWN = FunctionMethod("own", lambda scores: scores[0].argmax(axis=-1))
COLLUDING = Attacker("colluding", Colluding)
ONE_LIAR = RunSetting(COLLUDING, (3,), 0)


def sending(lie):
    return Attacker("own", function=lambda scores, liars: np.tile(lie, (len(liars), 3, 1)))


def test_a_run_counts_the_honest_nodes_that_are_right():
    local, protocol = measure(
        ENSEMBLE, ONE_LIAR, [MEAN, ProtocolMethod("poqi", HARDENED, "hardened")]
    )
    for run in (local, protocol):
        assert (run.right.tolist(), run.by_node, run.differ) == ([3, 3, 0], [2 / 3] * 3, 0)
        assert run.accuracy == 2 / 3
    assert (local.decided_by, sum(protocol.decided_by.values())) == ({}, 1)


@pytest.mark.parametrize(("labels", "calls"), [([0, 0, 0], 2), ([0, 1, 1], 3)])
def test_each_node_calls_a_function_only_if_two_get_different_labels(labels, calls):
    called = count()
    method = FunctionMethod("lots", lambda scores: np.full(3, labels[next(called)]))
    (run,) = measure(ENSEMBLE, RunSetting(sending([0.0, 1.0]), (3,), 0), [method])
    assert run.by_node == [2 / 3 if label else 1 / 3 for label in labels]
    assert (next(called), run.differ) == (calls, max(labels))


@pytest.mark.parametrize(
    ("lie", "is_large"),
    [([0, 1], False), ([5, 6], False), ([0, 1.01], True), ([-0.01, 1], True)],
)
def test_lies_are_large_if_two_scores_differ_by_more_than_1(lie, is_large):
    (run,) = measure(ENSEMBLE, RunSetting(sending(lie), (3,), 0), [MEAN])
    assert run.has_large_lies is is_large


@pytest.fixture
def made(monkeypatch):
    """Return a list that gets the number of liars and the methods of each job."""
    jobs = []

    def noting(ensemble, setting, methods):
        jobs.append((len(setting.liars), *(method.title for method in methods)))
        return measure(ensemble, setting, methods)

    monkeypatch.setattr(schedule, "measure", noting)
    return jobs


def test_only_random_lies_are_run_for_each_seed_and_more_liars_go_first(made):
    random = Attacker("random", ATTACKS[min(RANDOM_ATTACKS)])
    design = Design([MEAN], [COLLUDING, random], [(), (3,)], seeds=2)
    runs = schedule.run_all(ENSEMBLE, design, None, workers=1)
    assert {key[1:]: len(seeds) for key, seeds in runs.items()} == {
        ("colluding", ()): 1,
        ("colluding", (3,)): 1,
        ("random", ()): 1,
        ("random", (3,)): 2,
    }
    assert made == [(1, "mean")] * 3 + [(0, "mean")]


@pytest.mark.parametrize(
    ("attacker", "jobs"),
    [
        (COLLUDING, [(1, "mean", "own"), (1, "poqi")]),
        (sending([0.0, 1.0]), [(1, "poqi", "mean", "own")]),
    ],
)
def test_a_users_code_runs_first_and_her_lies_are_shared(attacker, jobs, made, monkeypatch):
    shown = []
    monkeypatch.setattr(schedule, "StepProgress", lambda total, noun: nullcontext(shown.append))
    design = Design(
        [ProtocolMethod("poqi", HARDENED, "hardened"), MEAN, OWN], [attacker], [(3,)], seeds=1
    )
    schedule.run_all(ENSEMBLE, design, None, workers=1)
    assert (made, shown) == (jobs, [1, 2, 3])


def test_a_stored_run_is_not_made_again_unless_it_calls_a_users_code(made, tmp_path):
    store = RunStore(tmp_path / "runs", ENSEMBLE, "core")
    design = Design([MEAN, OWN], [COLLUDING, sending([0.0, 1.0])], [(3,)], seeds=1)
    for _ in range(2):
        runs = schedule.run_all(ENSEMBLE, design, store, workers=1)
        assert [run.right.tolist() for (run,) in runs.values()] == [[3, 3, 0]] * 4
    assert made[2:] == [(1, "own"), (1, "mean", "own")]
    assert (
        RunStore(tmp_path / "runs", ensemble_with([0, 1, 0]), "core").load(MEAN, ONE_LIAR) is None
    )


def test_only_an_optional_store_may_fail_to_keep_a_run(tmp_path):
    (tmp_path / "file").touch()
    (run,) = measure(ENSEMBLE, ONE_LIAR, [MEAN])
    RunStore(tmp_path / "file", ENSEMBLE, "core", is_optional=True).save(MEAN, ONE_LIAR, run)
    with pytest.raises(DataError, match="cannot write"):
        RunStore(tmp_path / "file", ENSEMBLE, "core").save(MEAN, ONE_LIAR, run)
