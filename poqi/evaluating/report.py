"""The report page of ``evaluate``, ``robustness`` and ``certify``, and their option ``--html``."""

import argparse
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from poqi_common.errors import CommandError
from poqi_common.progress import TaskProgress
from poqi_core.protocols.rules import most_faults
from poqi_runner.agreement.export import PAGES, Results, check_save_labels, save_labels
from poqi_runner.agreement.result import Agreement
from poqi_runner.kinds.classes.kind import vote
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.bundled import CLASS_NAMES, SHIPPED
from poqi_runner.report.page import Report
from poqi_runner.voting.rules import Rules


def add_html_option(parser: argparse.ArgumentParser) -> None:
    """Declare ``--html``."""
    parser.add_argument(
        "--html", metavar="FILE", type=Path, help="write the report as a page, such as report.html"
    )


def check_html(path: Path | None, other: Path | None = None) -> None:
    """Check before any work that the page can be written, beside the command's ``other`` file.

    Raises:
        CommandError: it cannot.
    """
    check_save_labels(path, PAGES)
    if path is not None and other is not None and path.resolve() == other.resolve():
        raise CommandError(f"--html and --save-labels both name {path}; name another file")


def write_html(path: Path | None, report: Callable[[], Report], warnings: Sequence[str]) -> None:
    """Write the page, if there is a ``path``, with the command's warnings among its notes.

    Raises:
        CommandError: the file cannot be written.
    """
    if path is not None:
        with TaskProgress("writing the page"):
            content = report()
        notes = (*content.notes, *(f"Warning: {warning}" for warning in warnings))
        save_labels(path, Results(report=lambda: content._replace(notes=notes)))


def honest_vote(reading: LoadedAnswers, faults: int) -> Agreement:
    """Return the vote in which nobody lies, for the report of an analysis with this f."""
    rules = Rules(faults=min(faults, most_faults(len(reading.sources))))
    return vote(reading, rules)


def with_class_names(agreement: Agreement, arguments: argparse.Namespace) -> Agreement:
    """Name the classes of the outputs that come with PoQI; their saved labels stay numbers."""
    if arguments.outputs is not None or agreement.classes:
        return agreement
    return replace(agreement, classes=class_names(arguments))


def class_names(arguments: argparse.Namespace) -> tuple[str, ...]:
    """Return the names of the classes in the outputs that come with PoQI; none for others."""
    is_bundled = arguments.outputs is None
    return (*CLASS_NAMES[arguments.data_set or SHIPPED[0]].split(),) if is_bundled else ()
