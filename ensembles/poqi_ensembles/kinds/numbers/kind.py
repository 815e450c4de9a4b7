"""Numbers: the models agree on their median, and the effect of lies is bounded."""

from collections.abc import Hashable
from dataclasses import dataclass
from pathlib import Path
from typing import cast

import numpy as np
from numpy.typing import NDArray

from poqi_common.core_edits import describe_edits, edited_rules
from poqi_ensembles.agreement.export import Results
from poqi_ensembles.findings.answer_array import in_type
from poqi_ensembles.formats.coded import Indices, text_of
from poqi_ensembles.kinds.aligned import AlignedAnswers
from poqi_ensembles.kinds.comparison import TruthComparison, figure_rows, on_samples, true_like
from poqi_ensembles.kinds.encoding import matched
from poqi_ensembles.kinds.numbers.result import AgreedNumbers
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.truth import TrueLabels
from poqi_ensembles.reading.align import column_beside
from poqi_ensembles.reading.column_copies import find_differing
from poqi_ensembles.reading.files import how_to_name_labels
from poqi_runner.errors import DataError, setting
from poqi_runner.votes import NodeAnswers
from poqi_runner.voting.medians import medians_of
from poqi_runner.voting.rules import Rules


@dataclass(frozen=True, eq=False, kw_only=True)
class LoadedNumbers(LoadedAnswers):
    """Numbers of all models, with NaN where a model has none; shape (models, samples, ...)."""

    numbers: NDArray[np.float64]


def read(aligned: AlignedAnswers) -> LoadedNumbers:
    """Read the numbers of the models, and the true ones.

    Raises:
        DataError: the schema takes them for votes or scores.
    """
    if (role := aligned.search.models[0].role) != "number":
        raise DataError(
            f"for {setting('kind', 'numbers')}, name the fields with {setting('number')} in place "
            f"of {setting(role)}"
        )
    job, models = aligned.job, matched(aligned.job)
    no_votes = np.empty((len(job.models), job.axis.size, 0), np.int64)
    return LoadedNumbers(
        NodeAnswers(no_votes, (*models.nodes,), (), models.samples),
        aligned.sources("numbers"),
        truth=_true_numbers(aligned),
        kind="numbers",
        numbers=np.stack([*models.nodes.values()]),
    )


def _true_numbers(aligned: AlignedAnswers) -> TrueLabels | None:
    """Read the true numbers from their own table, or from a column beside the answers.

    Raises:
        DataError: the user has named a column in which half of the models have their own numbers.
    """
    search = aligned.search
    if (table := aligned.true_table) is not None:
        true = aligned.truth_as_model(table, "number")
        (numbers,) = matched(true.job).nodes.values()
        return aligned.as_labels(table, true, cast("Indices", numbers))
    name = None if search.request.truth is False else search.named_column()
    if not name or (beside := column_beside(search.models, search.axis, name)) is None:
        return None
    cells, others = beside
    if others and search.find and search.schema.truth:
        if 2 * len(differing := find_differing(search.models, name)) >= len(search.models):
            raise DataError(
                f"{differing[0].title} and other files have different numbers in {name}, but only "
                f"one can be true; if these are the models' answers, {how_to_name_labels()}"
            )
    column = np.array([*map(_number_or_nan, cells.values)])[cells.codes]
    path, match = search.models[0].path or Path(), search.match_beside(name)
    return TrueLabels(path, column[: aligned.job.axis.size], name, match=match)


def _number_or_nan(text: Hashable) -> float:
    """Parse a number; return NaN for anything else."""
    try:
        return float(text_of(text))
    except ValueError:
        return np.nan


def check_rules(rules: Rules) -> None:
    """Check that a median can follow the rules.

    Raises:
        ValueError: they ask for an attack, the published protocol, or weights.
    """
    if rules.exchanges_messages:
        raise ValueError(
            f"{setting('kind', 'numbers')} cannot be combined with {setting('attack')}, or with "
            f"{setting('profile', 'paper')} or {setting('profile', 'literal')}"
        )
    if rules.weights is not None or rules.known is not None:
        option = setting("weights" if rules.known is None else "known")
        raise ValueError(f"the median of numbers has no weights; leave out {option}")


def vote(reading: LoadedNumbers, rules: Rules) -> AgreedNumbers:
    """Let models agree on the median of their numbers.

    ``rules`` supplies f and ``min_support``, the minimum number of answers per sample.

    Raises:
        ValueError: there are too few models for f liars, or :func:`check_rules` refuses the rules.
    """
    check_rules(rules)
    _refuse_ignored_edits(rules)
    numbers, answers = reading.numbers, reading.answers
    gate = rules.gate(np.where(np.isnan(numbers), -1, 0), may_be_crowd=answers.may_be_crowd)
    medians, lowest, highest = medians_of(numbers, gate.faults, gate.min_support)
    return AgreedNumbers(
        in_type(medians, answers.answer_type),
        lowest,
        highest,
        predictions=numbers,
        faults=rules.tolerated_faults(len(numbers)),
        nodes=answers.nodes,
        samples=answers.samples,
        gate=gate,
        key_columns=answers.key_columns,
        edited_rules=edited_rules(),
    )


def _refuse_ignored_edits(rules: Rules) -> None:
    """Refuse an edit that could change the median of nodes, as none are simulated for numbers."""
    edits = [
        edit
        for edit in edited_rules(rules.readings.agree_on)
        if edit != "protocols/median.py:middle" and not edit.startswith("protocols/plurality.py")
    ]
    if edits:
        raise ValueError(
            f"{describe_edits(edits)}, but a vote on numbers runs only the function middle of "
            "protocols/median.py; undo the other edits"
        )


def compare(reading: LoadedNumbers, rules: Rules) -> TruthComparison[AgreedNumbers]:
    """Vote, and compute the mean absolute errors."""
    result = vote(reading, rules)
    if reading.truth is None:
        return TruthComparison(result, paragraphs=result._list_paragraphs())
    true = true_like(result.answers, reading.truth.values)
    errors = [f"{np.nanmean(abs(own - true)):g}" for own in (result.answers, *result.predictions)]
    header = f"mean error{on_samples(~np.isnan(true))}"
    coverage = (~np.isnan(result.predictions))[:, ~np.isnan(true)].mean(axis=1)
    rows = figure_rows(header, reading.names, errors, coverage.tolist())
    return TruthComparison(result, rows, paragraphs=result._list_paragraphs())


def write(comparison: TruthComparison[AgreedNumbers], reading: LoadedNumbers) -> Results:
    """Return the table of the agreed numbers and their ranges."""
    return comparison.result.results(with_models=False)
