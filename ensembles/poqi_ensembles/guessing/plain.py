"""Tell whether a plain list or array has votes, scores, tags or numbers."""

from collections.abc import Sequence

import numpy as np

from poqi_ensembles.formats.cells import are_integers
from poqi_ensembles.formats.coded import Coded, text_of
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.guessing.statistics import are_counts, constant_sum
from poqi_ensembles.kinds.classes.scores import are_mostly_tied, axes_of_probabilities, sum_to
from poqi_ensembles.reading.answers import most, usual
from poqi_ensembles.reading.containers import FIRST_ROWS, is_whole
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Schema
from poqi_runner.errors import DataError, setting


def plain_schemas(tables: Sequence[Table], kind: str | None) -> list[Schema]:
    """Say of tables with one column whether it has votes, scores, tags or numbers.

    Raises:
        DataError: whole numbers of three or more axes could be votes or scores.
    """
    columns = [table.columns[-1] for table in tables]
    role = {"multilabel": "tags", "numbers": "number", "votes": "answer", "texts": "answer"}.get(
        kind or ""
    )
    if role is None and kind is None and most(map(_has_sets, columns)):
        role = "tags"
    if kind is None:
        _check_axes(tables)
    roles = [role or _role_of(column, kind) for column in columns]
    # Arrays of whole numbers can fit both, and are read as most of them suggest.
    open_roles = [one for one, column in zip(roles, columns, strict=True) if _is_open(column)]
    if open_roles and usual(open_roles) == "":
        shape = columns[roles.index("")].shape
        raise DataError(
            f"{tables[roles.index('')].path} has whole numbers of shape {shape}: are they class "
            f"numbers, or a score for each class? Use {setting('kind', 'votes')} or "
            f"{setting('kind', 'logits')}"
        )
    return [
        Schema(sample=tuple(one.name for one in table.columns[:-1])).with_values(
            usual(open_roles) if _is_open(column) else own, (path_of(column.name),)
        )
        for table, column, own in zip(tables, columns, roles, strict=True)
    ]


def _check_axes(tables: Sequence[Table]) -> None:
    """Check that the lists of supposed models are not the rows or columns of something else.

    Raises:
        DataError: they look like the probabilities of one model, or like counts of votes.
    """
    arrays = [table.columns[-1].held for table in tables]
    flat = [one for one in arrays if not isinstance(one, Coded) and one.ndim == 1]
    if len(flat) < max(len(arrays), 2) or len({*map(len, flat)}) > 1 or len(flat[0]) < 2:
        return
    if all(one.dtype.kind == "f" for one in flat):
        rows = np.stack(flat).astype(np.float64)
        if rows.min() >= 0 and (
            sum_to(1, rows) or (len(rows) > 2 and sum_to(1, rows[:, :FIRST_ROWS].T))
        ):
            raise DataError(
                f"{tables[0].path} has numbers that add up to 1, like the probabilities of a "
                "single "
                "sample; give an array (samples, classes) for each model, or use "
                f"{setting('kind', 'votes')}"
            )
    rows = np.stack([one[:FIRST_ROWS] for one in flat], axis=1).astype(np.float64)
    if len(flat) > 2 and are_integers(rows) and (constant_sum(rows) or 0) > 1 and are_counts(rows):
        raise DataError(
            "the numbers of most samples add up to the same total, so they may be counts of how "
            f"often each class was chosen; use {setting('kind', 'votes')} if each list has the "
            "votes of a model"
        )


def _has_sets(column: Column) -> bool:
    return column.is_nested and any(isinstance(one, frozenset) for one in column.coded.values)


def _is_open(column: Column) -> bool:
    held = column.held
    return (
        not isinstance(held, Coded)
        and column.shape[1:] not in ((), (1,))
        and held.dtype.kind in "biuf"
        and is_whole(held)
    )


def _role_of(column: Column, kind: str | None) -> str:
    """Return ``answer`` or ``scores`` for one model's column; "" if it could be either."""
    held = column.held
    if column.labels is not None:
        return "scores"
    if isinstance(held, Coded) or held.dtype.kind not in "biuf":
        is_numeric = len(column.shape) > 1 and all(
            isinstance(one, str | float) and text_of(one).lstrip("-").replace(".", "", 1).isdigit()
            for one in column.coded.values
        )
        return "scores" if is_numeric else "answer"
    if kind in ("probabilities", "logits"):
        return "scores"
    if held.shape[1:] in ((), (1,)):
        return "answer" if is_whole(held) else "scores"
    if not is_whole(held):
        return "scores"
    rows, is_float = held.reshape(-1, held.shape[-1]), held.dtype.kind == "f"
    if not rows.any():
        return "scores" if is_float and kind != "masks" else "answer"
    totals = rows.sum(axis=1)
    if held.ndim > 2 and axes_of_probabilities(held):
        return "scores"
    if kind == "masks":
        return "answer"
    if rows.min() < 0 or np.isin(totals, (0, totals.max(initial=1))).all():
        return "scores"
    if rows.max() <= 1 or are_mostly_tied(rows):
        return "answer"
    return "scores" if is_float or held.ndim == 2 else ""
