"""The report page of ``evaluate``, ``robustness`` and ``certify``."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from poqi.evaluating.source import AnswerSource
from poqi_common.progress import TaskProgress
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.agreement.export import PAGES, Results, check_save_labels, save_labels
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.kinds.classes.kind import vote
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.report.page import Report
from poqi_runner.paper.outputs import CLASS_NAMES, SHIPPED
from poqi_runner.voting.rules import Rules


def check_html(path: Path | None) -> None:
    """Check before any work that the page can be written.

    Raises:
        CommandError: it cannot.
    """
    check_save_labels(path, PAGES)


def write_html(
    path: Path | None, report: Callable[[], Report], reading: LoadedAnswers, warnings: Sequence[str]
) -> None:
    """Write the page, if there is a ``path``, with the command's warnings among its notes.

    Raises:
        CommandError: the file cannot be written.
    """
    if path is not None:
        with TaskProgress("writing the page"):
            content = with_notes(report(), reading, warnings)
        save_labels(path, Results(report=lambda: content))


def with_notes(report: Report, reading: LoadedAnswers, warnings: Sequence[str]) -> Report:
    """Return the report with the count of unused true labels and the warnings among its notes."""
    unused = reading.describe_unused_labels()
    notes = (*report.notes, f"{unused.capitalize()}.") if unused else report.notes
    return report._replace(notes=(*notes, *(f"Warning: {one}" for one in warnings)))


def vote_without_liars(source: AnswerSource, reading: LoadedAnswers, faults: int) -> Agreement:
    """Return the vote in which nobody lies, for the report of an analysis with this f."""
    rules = Rules(faults=min(faults, most_faults(len(reading.sources))))
    return name_bundled_classes(vote(reading, rules), source)


def name_bundled_classes(agreement: Agreement, source: AnswerSource) -> Agreement:
    """Name the classes of the outputs that come with PoQI; their saved labels stay numbers."""
    if not source.is_bundled or agreement.classes:
        return agreement
    return replace(agreement, classes=list_bundled_classes(source))


def list_bundled_classes(source: AnswerSource) -> tuple[str, ...]:
    """Return the names of the classes in the outputs that come with PoQI; none for others."""
    return tuple(CLASS_NAMES[source.data_set or SHIPPED[0]].split()) if source.is_bundled else ()
