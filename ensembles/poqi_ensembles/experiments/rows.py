"""The rows of an experiment: accuracy, the certified bound, a paired comparison, and costs."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from statistics import mean
from typing import NamedTuple

import numpy as np

from poqi_common.core_edits import EDITED, name_with_edits
from poqi_common.words import counted, joined
from poqi_ensembles.experiments.design import Design, one_line
from poqi_ensembles.experiments.draws import LIARS
from poqi_ensembles.experiments.measurement import Measurement
from poqi_ensembles.experiments.methods import AnyMethod, BaselineMethod, find_protocol
from poqi_ensembles.experiments.schedule import Runs
from poqi_ensembles.findings.premises import LIES_ARE_PROBABILITIES, ROUNDS_ARE_KEPT
from poqi_runner.simulation.costs import sum_up
from poqi_runner.voting.significance import (
    interval_of_accuracy,
    interval_of_difference,
    p_of_difference,
    paired_test,
)
from poqi_runner.voting.weights import Floats

SAMPLES, SEEDS_AND_SAMPLES = "samples", "seeds and samples"
"""What the intervals are over, in an experiment with one seed and with several."""

BETWEEN_SEEDS = "; "
"""What separates the liars of one seed from those of the next."""

type CertifiedShares = Mapping[tuple[str, tuple[int, ...]], float]
"""``(title of a method, liars)`` -> the share of samples that stay right, if that is certified."""


class ExperimentRow(NamedTuple):
    """One method under one attack and choice of liars.  Accuracies are shares, from 0 to 1.

    The costs are those of one sample, and None unless they were asked for.

    Attributes:
        liars: the number of liars.
        accuracy: the mean over the honest nodes and the seeds; an undecided sample is wrong.
        low: the lower end of the 95 % interval of the accuracy.
        high: its upper end.
        varies: what the intervals and the test are over, ``samples`` or ``seeds and samples``.
        differ: the samples for which two honest nodes have different labels.
        certified: the samples that stay right whatever these liars do; None without a certificate.
        difference: the accuracy minus that of the first method; None for that method.
        p_value: of the paired test of this difference, which is exact if there is one seed.
        seeds: the number of runs.
        faulty_nodes: the names of the liars, with commas between them; if they are drawn, those of
            each seed, with semicolons between the seeds.
        assumption: what the method's certificate needs; empty if it needs nothing but these liars.
        rules: ``shipped`` or ``edited``: what the method's protocol runs; empty if it has none.
        no_label: the samples without a common label: an honest node has none, or two differ.
        stuck: the samples that the simulation gave up, because an honest node was stuck.
        difference_low: the lower end of the paired 95 % interval of ``difference``.
        difference_high: its upper end.
        messages: the mean number of messages that honest nodes send.
        messages_p99: its 99th percentile.
        bytes: the mean size of all these messages.
        bytes_p99: its 99th percentile.
        delays: the mean number of message delays until the last honest node has decided, over the
            samples that all finish; None if there is no such sample.
        delays_p99: its 99th percentile over all samples; None if more than 1 % are unfinished.
        unfinished: the samples that an honest node never finishes, so that their delay is infinite.
        nodes: the number of nodes, N.
        faults: the f of the method's protocol; without one, that of the trimmed mean.
        drawn: what each seed draws beside the lies, such as ``order, liars``.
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
    no_label: float | None = None
    stuck: float | None = None
    difference_low: float | None = None
    difference_high: float | None = None
    messages: float | None = None
    messages_p99: int | None = None
    bytes: float | None = None
    bytes_p99: int | None = None
    delays: float | None = None
    delays_p99: int | None = None
    unfinished: float | None = None
    nodes: int | None = None
    faults: int | None = None
    drawn: str = ""

    @property
    def title(self) -> str:
        """The method as tables and figures name it, such as ``paper (edited)``."""
        return name_with_edits(self.method, self.rules == EDITED)

    @property
    def has_drawn_liars(self) -> bool:
        """True if each seed has liars of its own."""
        return bool(self.liars) and LIARS in self.drawn

    def name_liars(self) -> str:
        """Return the liars for a heading, such as ``2 liars: vgg11, vgg16``."""
        if self.has_drawn_liars:
            return counted(self.liars, "drawn liar")
        return f"{counted(self.liars, 'liar')}: {self.faulty_nodes}" if self.liars else "no liars"


def rows_of(
    design: Design, runs: Runs, certified: CertifiedShares, names: Sequence[str]
) -> Iterator[ExperimentRow]:
    """Yield a row for each attack, choice of liars and method; ``names`` are the models'."""
    first = design.methods[0].title
    for attacker, liars, method in product(design.attackers, design.placements, design.methods):
        own = runs[method.title, attacker.title, liars]
        low, high = interval_of_accuracy(_stack_shares(own))
        bound = certified.get((method.title, liars))
        assumption = "" if bound is None else _assumption_of(method)
        if assumption == LIES_ARE_PROBABILITIES and any(run.has_large_lies for run in own):
            bound = None
        row = ExperimentRow(
            method=method.title,
            attack=attacker.title,
            liars=len(liars),
            accuracy=mean(run.accuracy for run in own),
            low=low,
            high=high,
            varies=SAMPLES if design.seeds == 1 else SEEDS_AND_SAMPLES,
            differ=mean(run.differ for run in own),
            certified=bound,
            difference=None,
            p_value=None,
            seeds=len(own),
            faulty_nodes=name_models(liars, names),
            assumption=assumption,
            no_label=mean(run.no_label or 0.0 for run in own),
            stuck=mean(run.stuck or 0.0 for run in own),
        )
        if method.title != first:
            row = _with_comparison(row, own, runs[first, attacker.title, liars])
        yield _with_costs(row, own)


def name_models(numbers: Sequence[int], names: Sequence[str]) -> str:
    """Return the names of some models, with commas between them."""
    return ", ".join(one_line(names[number]) for number in numbers)


def _stack_shares(runs: Sequence[Measurement]) -> Floats:
    """Return the share of the honest nodes that are right, of shape (seeds, samples)."""
    return np.stack([run.right / len(run.by_node) for run in runs])


def _assumption_of(method: AnyMethod) -> str:
    if isinstance(method, BaselineMethod) and method.name == "weighted_average":
        return LIES_ARE_PROBABILITIES
    protocol = find_protocol(method)
    return ROUNDS_ARE_KEPT if protocol and protocol.readings.agree_on == "broadcast" else ""


def has_costs(rows: Sequence[ExperimentRow]) -> bool:
    """Return whether the experiment has measured its costs."""
    return any(row.messages is not None for row in rows)


def has_sizes(rows: Sequence[ExperimentRow]) -> bool:
    """Return whether the experiment has several numbers of nodes."""
    return len({row.nodes for row in rows}) > 1


def name_varied(rows: Sequence[ExperimentRow]) -> str:
    """Return what the intervals are over.  In a result of an old release, the rows can differ."""
    return " or ".join(sorted({row.varies for row in rows}))


def state_assumptions(rows: Sequence[ExperimentRow]) -> list[str]:
    """Return a sentence for each assumption of a certificate, to be printed with the figures."""
    titles: dict[str, dict[str, None]] = {}
    for row in rows:
        if row.assumption:
            titles.setdefault(row.assumption, {})[row.title] = None
    return [f"{joined([*own])}: certified only if {what}." for what, own in titles.items()]


def _with_comparison(
    row: ExperimentRow, own: Sequence[Measurement], first: Sequence[Measurement]
) -> ExperimentRow:
    differences = _stack_shares(own) - _stack_shares(first)
    low, high = interval_of_difference(differences)
    is_exact = row.varies == SAMPLES
    return row._replace(
        difference=row.accuracy - mean(run.accuracy for run in first),
        difference_low=low,
        difference_high=high,
        p_value=(
            paired_test(own[0].right, first[0].right) if is_exact else p_of_difference(differences)
        ),
    )


def _with_costs(row: ExperimentRow, own: Sequence[Measurement]) -> ExperimentRow:
    """Add the costs, over the samples of all seeds."""
    costs = [run.costs for run in own if run.costs]
    if not costs:
        return row
    unfinished = sum(one.unfinished for one in costs)
    messages, messages_p99 = sum_up(one.messages for one in costs)
    size, size_p99 = sum_up(one.bytes for one in costs)
    delays, delays_p99 = sum_up((one.delays for one in costs), infinite=unfinished)
    return row._replace(
        messages=messages,
        messages_p99=messages_p99,
        bytes=size,
        bytes_p99=size_p99,
        delays=delays,
        delays_p99=delays_p99,
        unfinished=unfinished / sum(len(run.right) for run in own),
    )
