"""Read tables with one number per row: a confidence, or a class probability.

The number can be:

- the model's confidence in the label in the same row;
- the probability of the second of two classes;
- the score of one class, if each sample has a row for each class.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial

import numpy as np

from poqi_runner.file_formats.number_parsing import as_numbers
from poqi_runner.file_formats.rows_looked_at import Rows, some_rows, thinned
from poqi_runner.large_arrays import AnyArray
from poqi_runner.table_layouts.column_roles import (
    ALL_LABELS,
    MODEL_LABELS,
    ColumnRole,
    role_by_name,
)
from poqi_runner.table_layouts.layout import (
    ModelOutputs,
    SharedColumns,
    TableLayout,
    as_option,
    best_classes,
    encoded_texts,
)
from poqi_runner.table_layouts.number_statistics import constant_sum, is_ranked
from poqi_runner.table_layouts.only_labels import can_be_answers
from poqi_runner.table_layouts.top_k_answers import outputs_of_best_classes

_FEW = 15
"""The row limit that decides whether a table's scores are used to guess its layout.

A pattern in the scores counts only if the table has more rows than this.  In a smaller table, the
pattern could be chance: for example, all rows labelled ``yes`` could happen to score higher than
all rows labelled ``no``.
"""


def layouts_with_number_in_each_row(
    name: str, scores: AnyArray, other_columns: Mapping[str, AnyArray], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the possible layouts of a table whose only score column is ``name``."""
    values, usecols = as_numbers(scores), {*shared.options.usecols}
    labels = {other: texts for other in other_columns if len(texts := shared.texts(other)) > 1}
    answers = {  # Columns that may contain the model's answers.
        other: texts
        for other, texts in labels.items()
        if (other in usecols if usecols else can_be_answers(other, shared))
    }
    answer_columns = [other for other in other_columns if role_by_name(other) in MODEL_LABELS]
    if not answers and not answer_columns:
        yield from _one_after_the_other(values)
    for other in labels:
        texts = shared.encoded(other_columns[other])[0]
        if len(texts) == len(values) and role_by_name(other) is not ColumnRole.SAMPLE:
            yield from _in_one_sample(values, texts, shared)
    # A confidence can also be a log-probability or a percentage.
    shares = np.exp(values) if values.max(initial=0) <= 0 else values
    shares = shares / 100 if 1 < np.nanmax(shares) <= 100 else shares
    for other, texts in answers.items():
        # The top of K classes has a probability of at least 1/K.  K is padded by 2, because classes
        # that never win are missing from the labels.
        is_likely = len(values) <= _FEW or 1 / (len(texts) + 2) <= np.nanmin(shares)
        if np.nanmax(shares) <= 1 and (is_likely or np.nanmin(shares) > 0.05):
            cells = other_columns[other]
            others = {key: one for key, one in other_columns.items() if key != other}
            build = partial(_best_answers, cells, shares, others, texts)
            is_sure = is_likely and len(values) > _FEW
            facts = frozenset({f"{other} has the answers"} if is_sure else ())
            hints = int(is_likely and role_by_name(other) in ALL_LABELS)
            option = as_option("--usecols", other, name)
            what = f"the best class in {other}, and how sure it is in {name}"
            looked_at = _best_answers(thinned(cells), thinned(shares), {}, texts)[0].values
            yield TableLayout(what, (some_rows(looked_at),), build, facts, hints, option)
    # If a column says only ``spam``, the numbers are about this class, not the second of two.
    if usecols & {*other_columns} or any(
        _is_one_word(shared.texts(other)) for other in answer_columns
    ):
        return
    called = _two_classes(name, shared.labels)
    outputs = ModelOutputs("", values[:, np.newaxis], called, other_columns)
    sides = {
        f"{other} has the class with the greatest number"
        for other in answers
        if len(values) > _FEW
        and _have_two_sides(thinned(other_columns[other]), some_rows(outputs.values))
    }
    what, option = f"the second of two classes in {name}", as_option("--usecols", name)
    yield TableLayout.of(what, [outputs], sides, 0, option)


def _is_one_word(labels: Sequence[str]) -> bool:
    """Return whether a column has the same word in every row, such as ``spam``.

    ``labels`` are the column's distinct values.  The result is False for a number, such as ``1``.
    """
    return len(labels) == 1 and not labels[0].isdigit()


def _two_classes(name: str, labels: Sequence[str]) -> tuple[str, ...]:
    """Order two labels as ``(negative class, positive class)``; return () if that is unclear.

    The positive class is the label that occurs in the column's ``name``, such as ``yes`` in
    ``p_yes``.
    """
    first, second = labels if len(labels) == 2 else ("", "")
    inside = [label for label in (first, second) if label and label.casefold() in name.casefold()]
    if len(inside) != 1:
        return ()
    return (first, second) if inside == [second] else (second, first)


def _one_after_the_other(values: Rows) -> Iterator[TableLayout]:
    """Yield the layout in which the column is a flattened (samples, classes) array.

    The number of classes is inferred from where the cumulative sum reaches 1 or 100.
    """
    sums = values[:100_000].cumsum()
    ends = [np.flatnonzero(abs(sums - total) <= 0.1 * total) + 1 for total in (1, 100)]
    for classes in np.concatenate(ends).tolist():
        if classes < 2 or len(values) % classes:
            continue
        rows = values.reshape(-1, classes)
        if constant_sum(some_rows(rows)) and not is_ranked(some_rows(rows), ()):
            what = "all classes of a sample one after the other"
            yield TableLayout.of(what, [ModelOutputs("", rows)], {"rows sum up"})
            return


def _in_one_sample(
    values: Rows, names: Sequence[str], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the layout with a row for each class of a single sample."""
    row = values[np.newaxis]
    goes_down = bool((np.diff(values) <= 0).all()) and values[-1] >= 0 and values.sum() < 1.02
    if not (constant_sum(row) or goes_down):
        return
    # A few numbers can descend, or sum to 1, by chance.
    sure = shared.tables * len(values) >= 12
    outputs = ModelOutputs("", row, tuple(names), one_sample=True, complete=bool(constant_sum(row)))
    what = "a row for each class of a single sample"
    yield TableLayout.of(what, [outputs], {"rows sum up"} if sure else ())


def _best_answers(
    labels: AnyArray, shares: AnyArray, other_columns: Mapping[str, AnyArray], known: Sequence[str]
) -> tuple[ModelOutputs, ...]:
    return (
        outputs_of_best_classes(
            "", labels[:, np.newaxis], shares[:, np.newaxis], other_columns, known
        ),
    )


def _have_two_sides(labels: AnyArray, rows: Rows) -> bool:
    """Return whether the rows above a score threshold all have one label, and the rest another.

    The threshold is 0.5 for probabilities, and 0 for logits.
    """
    texts, indices = encoded_texts(labels)
    sides = best_classes(rows)
    return len(texts) == 2 and (sides == indices).mean() in (0, 1) and 0 < sides.mean() < 1
