"""Make all runs of an experiment that are not stored yet, in several processes."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from itertools import product
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_common.parallel import in_processes
from poqi_common.progress import StepProgress
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.lying import Attacker, Conspiracy, DrawnLies, RunSetting
from poqi_ensembles.experiments.measurement import Measurement, measure
from poqi_ensembles.experiments.methods import AnyMethod, Ensemble, ProtocolMethod
from poqi_ensembles.experiments.store import RunStore, has_users_code
from poqi_runner.errors import writing
from poqi_runner.simulation.attacks import Attack

type Runs = Mapping[tuple[str, str, tuple[int, ...]], Sequence[Measurement]]
"""``(title of a method, title of an attack, liars)`` -> the result for each seed."""

type _RunKey = tuple[str, str, tuple[int, ...], int]
"""A key of :data:`Runs`, and a seed.  A user's function may not be hashable, so it has a title."""

_HONEST = RunSetting(Attacker("", kind=Attack), (), 0)
"""Without liars all attacks are alike, so each method is run once."""


class _Job(NamedTuple):
    """Runs that are made in one process, because they share their lies."""

    setting: RunSetting
    methods: Sequence[AnyMethod]

    @property
    def has_users_code(self) -> bool:
        return any(has_users_code(method, self.setting) for method in self.methods)


def run_all(ensemble: Ensemble, design: Design, store: RunStore | None, workers: int) -> Runs:
    """Run every method under every attack and choice of liars, and show the progress.

    Raises:
        DataError: a user's code fails, or a run cannot be stored.
    """
    finished: dict[_RunKey, Measurement] = {}
    jobs: list[_Job] = []
    for setting in _all_settings(design):
        missing = []
        for method in design.methods:
            stored = None if store is None else store.load(method, setting)
            if stored is None:
                missing.append(method)
            else:
                finished[_key(method, setting)] = stored
        jobs += _jobs(setting, missing)

    def results_of(job: _Job) -> Iterator[tuple[_RunKey, Measurement]]:
        results = measure(ensemble, job.setting, job.methods)
        for method, result in zip(job.methods, results, strict=True):
            if store is not None:
                store.save(method, job.setting, result)
            yield _key(method, job.setting), result

    # Runs with more liars take longer; they go first, so that no worker is idle in the end.
    ours = [job for job in jobs if not job.has_users_code]
    ours.sort(key=lambda job: -len(job.setting.liars))
    total = len(finished) + sum(len(job.methods) for job in jobs)
    with StepProgress(total, "runs") as progress:
        # A user's code runs first and in her process: a mistake shows at once, a debugger can stop
        # in it, and libraries with threads or a GPU are not forked.
        for job in (job for job in jobs if job.has_users_code):
            for key, result in results_of(job):
                finished[key] = result
                progress(len(finished))
        numbers = range(len(ours))
        pool = in_processes(lambda number: dict(results_of(ours[number])), numbers, workers)
        with closing(pool):
            for _, results in pool:
                finished |= results
                progress(len(finished))
    return {
        (method.title, attacker.title, liars): [
            finished[_key(method, setting)] for setting in _settings(design, attacker, liars)
        ]
        for attacker, liars, method in product(design.attackers, design.placements, design.methods)
    }


def draw_lies(ensemble: Ensemble, design: Design, folder: Path) -> Design:
    """Call each attack function for all its runs; return the design with their lies in its place.

    Raises:
        DataError: a function fails, or its lies cannot be written to ``folder``.
    """
    attackers = [*design.attackers]
    for number, attacker in enumerate(design.attackers):
        if attacker.function is None:
            continue
        drawn = DrawnLies(folder / f"lies-{number}")
        attackers[number] = attacker._replace(function=drawn)
        for liars in filter(None, design.placements):
            for setting in _settings(design, attacker, liars):
                lies = Conspiracy(ensemble, setting).call_function()
                with writing(drawn.folder):
                    drawn.folder.mkdir(exist_ok=True)
                    np.save(drawn.file_of(setting), lies)
    return design._replace(attackers=attackers)


def _all_settings(design: Design) -> Iterator[RunSetting]:
    if () in design.placements:
        yield _HONEST
    for liars, attacker in product(filter(None, design.placements), design.attackers):
        yield from _settings(design, attacker, liars)


def _settings(design: Design, attacker: Attacker, liars: tuple[int, ...]) -> list[RunSetting]:
    if not liars:
        return [_HONEST]
    if not attacker.has_seeds:
        return [RunSetting(attacker, liars, 0)]
    return [RunSetting(attacker, liars, design.first_seed + seed) for seed in range(design.seeds)]


def _jobs(setting: RunSetting, methods: Sequence[AnyMethod]) -> list[_Job]:
    """Give each protocol a job, and all other methods one together."""
    if setting.attacker.function is not None:  # It is called once, as it may draw lots.
        return [_Job(setting, methods)]
    groups: list[Sequence[AnyMethod]] = [
        [method] for method in methods if isinstance(method, ProtocolMethod)
    ]
    groups.append([method for method in methods if not isinstance(method, ProtocolMethod)])
    return [_Job(setting, group) for group in groups if group]


def _key(method: AnyMethod, setting: RunSetting) -> _RunKey:
    return method.title, setting.attacker.title, setting.liars, setting.seed
