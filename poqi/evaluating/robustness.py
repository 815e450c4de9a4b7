"""Compute accuracy with one or two lying models, for ``poqi robustness``."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NamedTuple

from poqi.evaluating.certification import (
    CertificationRequest,
    Placement,
    certify_aggregations,
    certify_protocol,
    every_placement,
)
from poqi_common.parallel import in_processes
from poqi_common.progress import StepProgress
from poqi_common.resources import cores
from poqi_common.terminal import fitted, table
from poqi_core.protocols.thresholds import most_faults
from poqi_core.readings import HARDENED, Readings
from poqi_runner.loading.outputs import Outputs
from poqi_runner.loading.truth import TrueLabels
from poqi_runner.report.charts import figure_table
from poqi_runner.report.markup import percent
from poqi_runner.report.page import Report, ShortAnswer, section
from poqi_runner.report.vote import vote_report
from poqi_runner.simulation.evaluation import Settings, changes_of, simulation_of
from poqi_runner.voting.export import Results, save
from poqi_runner.voting.findings import VoteFindings

SAMPLES = 1000
"""Default number of samples.  With seven models they take about 4 seconds."""

MOST_LIARS = 2
"""Maximum number of simultaneous liars that is evaluated."""

_HEADER = ("right labels in %", "random lies", "guaranteed", "one machine")


class RobustnessRow(NamedTuple):
    """Accuracy, from 0 to 1, with one particular set of liars.

    Attributes:
        liars: the numbers of the lying models, in ascending order; empty if nobody lies.
        random_lies: the accuracy if the liars answer at random.
        guaranteed: the worst-case accuracy over all lies and message orders.  None if there are
            more liars than the protocol tolerates.
        majority_vote: the worst-case accuracy of a majority vote on a trusted machine.
    """

    liars: Placement
    random_lies: float
    guaranteed: float | None
    majority_vote: float


@dataclass(frozen=True, repr=False)
class Robustness:
    """Result of ``poqi robustness``: accuracy with up to two liars.  ``repr`` prints a table.

    Attributes:
        names: the names of the models.
        samples: the number of samples.
        faults: f, the number of lying models that the protocol tolerates.
        readings: the variant of the protocol that was evaluated.
        rows: one row without liars, one for each model as the only liar, and one for the worst
            pair.
        vote: the vote without liars, for the report; None in results of earlier releases.
    """

    names: tuple[str, ...]
    samples: int
    faults: int
    readings: Readings
    rows: tuple[RobustnessRow, ...]
    vote: VoteFindings | None = field(default=None, compare=False)

    @property
    def _with_one_liar(self) -> float:
        return min(row.guaranteed or 0 for row in self.rows if len(row.liars) == 1)

    @property
    def sentence(self) -> str:
        """The result in one sentence."""
        one, pair = self._with_one_liar, self.rows[-1]
        begin = f"If one of your {len(self.names)} models lies, "
        if not one:
            return f"{begin}no sample is guaranteed to get the right label."
        return (
            f"{begin}the agreed label is still right for at least {_percent(one)} % of the "
            "samples, whatever the liar does; if two lie, "
            + (
                f"for {_percent(pair.guaranteed)} %."
                if pair.guaranteed
                else "nothing is guaranteed, but a majority vote on one machine that you trust is "
                f"right for {_percent(pair.majority_vote)} %."
            )
        )

    def __repr__(self) -> str:
        return as_text(self)

    def save(self, path: str | Path) -> None:
        """Write the report to an ``.html`` file.

        Raises:
            ValueError: the file has another ending.
            OSError: the file cannot be written.
        """
        save(Path(path), Results(report=self.report))

    def report(self) -> Report:
        """Return the content of the report that :meth:`save` writes and a notebook shows."""
        if self.vote is None:
            raise ValueError("this result has no votes for a report; call poqi.robustness again")
        one = self._with_one_liar
        headline = f"{_percent(one)} %" if one else "No guarantee"
        figures = figure_table(_HEADER, _titled_rows(self), _percent)
        return vote_report(self.vote).with_analysis(
            ShortAnswer(headline, self.sentence, is_alarming=not one),
            section("If one or two lie", self.scope, figures),
        )

    def _repr_html_(self) -> str | None:
        return None if self.vote is None else self.report().fragment()

    @property
    def scope(self) -> str:
        """Sentence that states which samples, rules and liars the figures cover."""
        harm = "a majority vote" if self.rows[-1].guaranteed is None else "the guarantee"
        changed = ", ".join(changes_of(self.readings, HARDENED))
        return (
            f"Scope: the first {self.samples:,} samples, profile hardened with f = "
            f"{self.faults}{changed and f' and {changed}'}; random lies: one run each; "
            "guaranteed: against every lie and every order of messages; one machine: guaranteed "
            f"by a majority vote on one trusted machine; pair: the one that harms {harm} most."
        )


def _percent(share: float) -> str:
    """Format a share as a percentage, rounded down so that a guarantee is never overstated."""
    return percent(share)


def robustness(outputs: Outputs, labels: TrueLabels, readings: Readings = HARDENED) -> Robustness:
    """Compute the accuracy for every choice of up to two lying models.

    There must be at least three models.  ``readings`` selects the rules of the protocol.

    Raises:
        ConfigError: the rules cannot be used with this number of models.
        QuestionError: the checker cannot compute the result for these rules.
        SettingsError: the rules need another kind of network.
    """
    nodes, samples, workers = outputs.nodes, outputs.samples, cores()
    faults = min(MOST_LIARS, most_faults(nodes))
    single, pairs = every_placement(nodes, 1), every_placement(nodes, MOST_LIARS)

    request = CertificationRequest(outputs, labels, faults, [(), *single, *pairs], workers)
    _, voting = next(certify_aggregations(request))
    voted = dict(zip(request.placements, voting.certified.mean(axis=1).tolist(), strict=True))

    tolerable = [liars for liars in request.placements if len(liars) <= faults]
    harm = certify_protocol(replace(request, placements=tolerable), readings)
    assert harm.conflict is not None
    # Exclude possible conflict samples, which can end without any label.
    right = harm.certified & ~harm.conflict
    guaranteed = dict(zip(tolerable, right.mean(axis=1).tolist(), strict=True))

    def right_with_random_lies(liars: Placement) -> float:
        """Return the accuracy if ``liars`` answer at random."""
        settings = Settings(liars, faults, readings, "hardened")
        held = simulation_of(outputs.vectors, settings).run().labels
        return float((held == labels.values).all(axis=0).mean())

    # Among equally harmful pairs take the one that harms a majority vote most.
    worst = min(pairs, key=lambda pair: (guaranteed.get(pair, 0), voted[pair]))
    chosen = [(), *single, worst]
    measured = {}
    with StepProgress(len(chosen), "runs") as progress:
        # Runs with more liars take longer, so start them first.
        for liars, share in in_processes(right_with_random_lies, chosen[::-1], workers):
            measured[liars] = share
            progress(len(measured))
    rows = (RobustnessRow(one, measured[one], guaranteed.get(one), voted[one]) for one in chosen)
    return Robustness(outputs.names, samples, faults, readings, tuple(rows))


def _titled_rows(answer: Robustness) -> Iterator[tuple[str, tuple[float | None, ...]]]:
    """Yield who lies in each row, in words, and the row's figures."""
    for row in answer.rows:
        names = " and ".join(answer.names[node] for node in row.liars)
        pair = "pair" if row.guaranteed is None else "worst pair"
        yield ("nobody lies", f"{names} lies", f"{pair}: {names}")[len(row.liars)], row[1:]


def as_text(answer: Robustness) -> str:
    """Format the result as a summary sentence, a table, and the scope of the figures."""
    rows = [[*_HEADER]]
    for who, figures in _titled_rows(answer):
        shares = ("-" if share is None else _percent(share) for share in figures)
        rows.append([who, *map(str.rjust, shares, map(len, _HEADER[1:]))])
    return "\n".join([fitted(answer.sentence), "", table(rows), "", fitted(answer.scope)])
