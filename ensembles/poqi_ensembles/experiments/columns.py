"""The figures of an experiment's rows as text, in blocks of columns that each fit a screen."""

from collections.abc import Sequence
from typing import NamedTuple

from poqi_common.words import percent, percent_at_least
from poqi_ensembles.experiments.rows import ExperimentRow, has_costs, state_assumptions


class Block(NamedTuple):
    """Some columns; ``figures`` has the cells of each of the ``rows``.

    The ``footnotes`` say what the figures must not be printed without.
    """

    rows: Sequence[ExperimentRow]
    head: Sequence[str]
    figures: Sequence[Sequence[str]]
    footnotes: Sequence[str] = ()

    def without_empty_rows(self) -> Block:
        """Return the block as a table of its own, which needs no row for the first method."""
        kept = [place for place, cells in enumerate(self.figures) if any(cells)]
        return self._replace(
            rows=[self.rows[at] for at in kept], figures=[self.figures[at] for at in kept]
        )


def format_accuracies(rows: Sequence[ExperimentRow]) -> Block:
    """Return the accuracies, with what explains a loss, and the certified bounds."""
    lacks_labels = any(row.no_label for row in rows)
    head = ["accuracy", "95 % interval", *["no label"] * lacks_labels, "differ", "certified"]
    figures = [
        [
            percent(row.accuracy, 2),
            f"{100 * row.low:.2f}–{100 * row.high:.2f}",
            *[percent(row.no_label or 0.0, 2)] * lacks_labels,
            percent(row.differ, 2),
            "" if row.certified is None else percent_at_least(row.certified, 2),
        ]
        for row in rows
    ]
    return Block(rows, head, figures, state_assumptions(rows))


def format_differences(rows: Sequence[ExperimentRow]) -> Block | None:
    """Return the comparisons with the first method; None if it is the only one."""
    if all(row.p_value is None for row in rows):
        return None
    return Block(rows, ("difference", "95 % interval", "p"), [*map(_format_difference, rows)])


def format_costs(rows: Sequence[ExperimentRow]) -> Block | None:
    """Return the costs of a sample; None if they were not measured."""
    if not has_costs(rows):
        return None
    head = "messages", "p99", "bytes", "p99", "delays", "p99"
    if not (footnotes := explain_unfinished(rows)):
        return Block(rows, head, [*map(_format_cost, rows)])
    figures = [[*_format_cost(row), percent(row.unfinished or 0.0, 2)] for row in rows]
    return Block(rows, (*head, "never"), figures, footnotes)


def explain_unfinished(rows: Sequence[ExperimentRow]) -> list[str]:
    """Return a sentence on what the mean of the delays leaves out, if it leaves out any sample."""
    sentence = (
        "never: the % of samples that an honest node never finishes. The mean of the delays leaves "
        "them out. Their delay is infinite, so above 1 % there is no p99."
    )
    return [sentence] if any(row.unfinished for row in rows) else []


def _format_difference(row: ExperimentRow) -> list[str]:
    if row.p_value is None:
        return ["", "", ""]
    low, high = row.difference_low, row.difference_high
    return [
        _format_points(row.difference or 0.0),
        "" if low is None or high is None else f"{_format_points(low)} to {_format_points(high)}",
        "<0.001" if row.p_value < 0.001 else f"{row.p_value:.3f}",
    ]


def _format_points(share: float) -> str:
    # Means over nodes or seeds that are equal can differ by the error of a float.
    return f"{100 * share:+.2f}" if abs(share) > 1e-12 else "0.00"


def _format_cost(row: ExperimentRow) -> list[str]:
    figures = row.messages, row.messages_p99, row.bytes, row.bytes_p99, row.delays, row.delays_p99
    forms = ",.1f", ",", ",.0f", ",", ",.1f", ","
    pairs = zip(figures, forms, strict=True)
    return ["" if figure is None else format(figure, form) for figure, form in pairs]
