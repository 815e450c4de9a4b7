"""The rows of an experiment: accuracy with its interval, the certified bound, and a paired test."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from statistics import mean
from typing import NamedTuple, TypeAlias

from poqi_common.core_edits import EDITED, name_with_edits
from poqi_common.words import joined
from poqi_ensembles.experiments.design import Design, one_line
from poqi_ensembles.experiments.measurement import Measurement
from poqi_ensembles.experiments.methods import AnyMethod, BaselineMethod, find_protocol
from poqi_ensembles.experiments.schedule import Runs
from poqi_ensembles.findings.premises import LIES_ARE_PROBABILITIES, ROUNDS_ARE_KEPT
from poqi_runner.voting.significance import (
    interval_over_samples,
    interval_over_seeds,
    paired_test,
)

CertifiedShares: TypeAlias = Mapping[tuple[str, tuple[int, ...]], float]
"""``(title of a method, liars)`` -> the share of samples that stay right, if that is certified."""


class ExperimentRow(NamedTuple):
    """One method under one attack and choice of liars.  All figures are shares, from 0 to 1.

    Attributes:
        liars: the number of liars.
        accuracy: the mean over the honest nodes and the seeds; an undecided sample is wrong.
        low: the lower end of the 95 % interval of the accuracy.
        high: its upper end.
        varies: what the interval is over, ``samples`` or ``seeds``.
        differ: the samples for which two honest nodes have different labels.
        certified: the samples that stay right whatever these liars do; None without a certificate.
        difference: the accuracy minus that of the first method; None for that method.
        p_value: of the exact paired test of this difference, over the samples.
        seeds: the number of runs.
        faulty_nodes: the names of the liars, with commas between them.
        assumption: what the method's certificate needs; empty if it needs nothing but these liars.
        rules: ``shipped`` or ``edited``: what the method's protocol runs; empty if it has none.
    """

    method: str
    attack: str
    liars: int
    accuracy: float
    low: float
    high: float
    varies: str
    differ: float
    certified: float | None
    difference: float | None
    p_value: float | None
    seeds: int
    faulty_nodes: str
    assumption: str = ""
    rules: str = ""

    @property
    def title(self) -> str:
        """The method as tables and figures name it, such as ``paper (edited)``."""
        return name_with_edits(self.method, self.rules == EDITED)


def rows_of(
    design: Design, runs: Runs, certified: CertifiedShares, names: Sequence[str]
) -> Iterator[ExperimentRow]:
    """Yield a row for each attack, choice of liars and method; ``names`` are the models'."""
    first = design.methods[0].title
    for attacker, liars, method in product(design.attackers, design.placements, design.methods):
        own = runs[method.title, attacker.title, liars]
        accuracies = [run.accuracy for run in own]
        # Seeds that all give one figure would make an interval of no width.
        varies = "seeds" if len({*accuracies}) > 1 else "samples"
        if varies == "seeds":
            low, high = interval_over_seeds(accuracies)
        else:
            low, high = interval_over_samples(accuracies[0], len(own[0].right))
        bound = certified.get((method.title, liars))
        assumption = "" if bound is None else _assumption_of(method)
        if assumption == LIES_ARE_PROBABILITIES and any(run.has_large_lies for run in own):
            bound = None
        difference = p_value = None
        if method.title != first:
            difference, p_value = _comparison(own, runs[first, attacker.title, liars])
        yield ExperimentRow(
            method=method.title,
            attack=attacker.title,
            liars=len(liars),
            accuracy=mean(accuracies),
            low=low,
            high=high,
            varies=varies,
            differ=mean(run.differ for run in own),
            certified=bound,
            difference=difference,
            p_value=p_value,
            seeds=len(own),
            faulty_nodes=", ".join(one_line(names[node]) for node in liars),
            assumption=assumption,
        )


def _assumption_of(method: AnyMethod) -> str:
    if isinstance(method, BaselineMethod) and method.name == "weighted_average":
        return LIES_ARE_PROBABILITIES
    protocol = find_protocol(method)
    return ROUNDS_ARE_KEPT if protocol and protocol.readings.agree_on == "broadcast" else ""


def state_assumptions(rows: Sequence[ExperimentRow]) -> list[str]:
    """Return a sentence for each assumption of a certificate, to be printed with the figures."""
    titles: dict[str, dict[str, None]] = {}
    for row in rows:
        if row.assumption:
            titles.setdefault(row.assumption, {})[row.title] = None
    return [f"{joined([*own])}: certified only if {what}." for what, own in titles.items()]


def _comparison(own: Sequence[Measurement], first: Sequence[Measurement]) -> tuple[float, float]:
    """Return the difference in accuracy, and its p-value."""
    difference = mean(run.accuracy for run in own) - mean(run.accuracy for run in first)
    # All nodes and seeds see the same sample, so only the samples are independent.
    return difference, paired_test(sum(run.right for run in own), sum(run.right for run in first))
