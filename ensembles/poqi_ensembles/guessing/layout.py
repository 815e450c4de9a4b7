"""Candidate layouts of a table, and the facts that support them.

A table can often be read in several ways.  For example, each column can be a class or a model.
Facts about the numbers decide first, and hints in the column names break ties.  A layout only
proposes a schema; :mod:`poqi_ensembles.reading.fields` does the reading.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from poqi_common.words import first_of
from poqi_ensembles.formats.cells import as_text, is_missing
from poqi_ensembles.formats.table import Column, Rows, Table, thinned
from poqi_ensembles.guessing.groups import Grouping
from poqi_ensembles.guessing.statistics import argmax_of, constant_sum
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.paths import captured, is_pattern, path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Paths, Schema
from poqi_ensembles.reading.spelling import classes_of_labels, common_start
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError

ROWS_SUM_UP = "rows sum up"
"""Entry of ``TableLayout.facts`` for scores that have the same sum for every sample."""

_MOST_LISTED = 8
"""Number of columns up to which a proposed schema lists them, and does not use a pattern."""


class TableLayout(NamedTuple):
    """Candidate layout of a table: where its models, samples and classes are.

    Attributes:
        description: a phrase for the user, such as ``a column for each class``.
        schemas: the proposal; several if the columns of the models follow no one pattern.
        outcome: stands for the votes under this layout.  Layouts with equal ones are alike.
        facts: observations about the data that support this layout, such as ``rows sum up``.
        hints: the number of clues in the names that support this layout; used to break ties.
        models_in: ``columns`` if each model has its own columns, ``rows`` if each model has its own
            row, or else empty.
        width: the number of scores that a model has for a sample.
        is_one_sample: True if the whole table is about one sample, with a row for each class.
        is_unlikely: True if it is only a suspicion beside a layout with a column for each model.
        warning: what the user is told if this layout is chosen.
    """

    description: str
    schemas: tuple[Schema, ...]
    outcome: object = None
    facts: frozenset[str] = frozenset()
    hints: int = 0
    models_in: str = ""
    width: int = 0
    is_one_sample: bool = False
    is_unlikely: bool = False
    warning: str = ""

    @classmethod
    def of_scores(
        cls,
        what: str,
        schema: Schema,
        scores: Sequence[Rows],
        facts: Iterable[str] = (),
        hints: int = 0,
    ) -> TableLayout:
        """Create a layout from some rows of each model's scores."""
        outcome = b"|".join(argmax_of(rows).tobytes() for rows in scores)
        return cls(what, (schema,), outcome, frozenset(facts), hints, width=scores[0].shape[1])

    @property
    def voters(self) -> tuple[str, ...]:
        """The columns that are each a model with votes or numbers; empty for other layouts."""
        return self.outcome if isinstance(self.outcome, tuple) else ()

    @property
    def caption(self) -> str:
        """A phrase that tells this layout from others of the same table."""
        return f"the voters {first_of(self.voters, 5)}" if self.voters else self.description

    @property
    def key(self) -> tuple[str, tuple[Schema, ...]]:
        """Key that identifies this layout across tables."""
        return self.description, self.schemas


@dataclass(frozen=True)
class LayoutRival(Rival):
    """A reading in which a table, and those with its columns, have the layout of ``choice``."""

    choice: tuple[Table, TableLayout] | None = None


class LayoutError(DataError):
    """Error for tables of which ``table`` is one, and whose layout only the user can settle."""

    def __init__(self, message: str, table: Table, rivals: Sequence[Rival] = ()) -> None:
        super().__init__(message)
        self.table = table
        self.rivals = rivals


class CountsError(LayoutError):
    """Error for counts of anonymous votes, of which every reading would be wrong."""


@dataclass(frozen=True, eq=False)
class SharedColumns:
    """What is known about a group of tables with the same columns, for inferring their layout.

    Attributes:
        group: the tables.
        tables: the number of tables in all groups.
        labels: the names of the true labels, such as ``cat``; empty if the true labels are numbers.
        label_count: the number of distinct true labels; 0 if there is no file of true labels.
        equal_columns: the columns that are identical in all files, and so cannot be a model's
            answers.
        cell_kinds: the kind of cells in each column, as
            :func:`~poqi_ensembles.guessing.statistics.kind_of_cells` returns it.
        bystanders: the columns of numbers that only describe the samples or the run, and those of
            a model's second and further choices.
        first_choices: the columns with the best class of a model, beside its further choices.
        fractional: the columns that contain non-integers, and so can be scores.
        groupings: the candidate ways to group the columns by model.
    """

    options: ReadRequest
    group: Sequence[Table] = ()
    tables: int = 1
    labels: tuple[str, ...] = ()
    label_count: int = 0
    equal_columns: frozenset[str] = frozenset()
    cell_kinds: Mapping[str, str] = field(default_factory=dict)
    bystanders: frozenset[str] = frozenset()
    first_choices: tuple[str, ...] = ()
    fractional: tuple[str, ...] = ()
    groupings: tuple[Grouping, ...] = ()
    _texts: dict[str, frozenset[str]] = field(default_factory=dict, init=False)

    @cached_property
    def _columns(self) -> list[dict[str, Column]]:
        return [{one.name: one for one in table.columns} for table in self.group]

    def texts(self, name: str) -> frozenset[str]:
        """Return the distinct texts of a column across all tables, excluding missing values."""
        if name not in self._texts:
            columns = (own[name] for own in self._columns if name in own)
            texts = {str(text) for one in columns for text in one.texts.values}
            self._texts[name] = frozenset(
                text for text in texts if not is_missing(text) or text in self.options.named_answers
            )
        return self._texts[name]


def paths_of(*names: str) -> Paths:
    """Return the paths of columns."""
    return tuple(map(path_of, names))


def with_model_in_each(role: str, names: Collection[str], table: Table) -> Schema:
    """Return the schema in which each of the columns ``names`` has a model's ``role``."""
    taken = {*names}
    others = [column.name for column in table.columns if column.name not in taken]
    return Schema(ignore=paths_of(*others)).with_values(role, ("{model}",))


def pattern_for(
    names: Sequence[str], table: Table, placeholder: str, *, is_cut: bool = False
) -> tuple[Paths, Paths]:
    """Return ``(paths, ignore)`` that select columns, each of which is a model, sample or class.

    With ``is_cut``, words at the beginning or end of all names are left out of what is captured.
    """
    paths, before, after = paths_of(*names), "", ""
    if is_cut:
        before = re.sub(r"[^\W_]+$", "", common_start(paths))
        after = re.sub(r"[^\W_]+$", "", common_start([one[::-1] for one in paths]))[::-1]
    pattern = f"{before}{{{placeholder}}}{after}"
    if is_pattern(before + after) or any(captured(pattern, one) is None for one in paths):
        pattern = f"{{{placeholder}}}"
    taken = {*names}
    others = [path_of(one.name) for one in table.columns if one.name and one.name not in taken]
    ignore = tuple(one for one in others if captured(pattern, one) is not None)
    is_listed = (
        not is_cut and placeholder != "sample" and len(names) <= max(_MOST_LISTED, len(ignore))
    )
    return (paths, ()) if is_listed else ((pattern,), ignore)


def has_best_class(name: str) -> str:
    """Return the entry of ``TableLayout.facts`` for a column that repeats what the scores say."""
    return f"{name} has the class with the greatest number"


def facts_about(
    rows: Rows, classes: Sequence[str], other_columns: Mapping[str, AnyArray], shared: SharedColumns
) -> frozenset[str]:
    """Return the facts that support reading each column of ``rows`` as a class.

    For example, each row sums to 1, or the columns are named after the true labels.  ``rows`` is a
    subset of the table; shape (samples, classes).  ``classes`` contains the column names, if any.
    """
    found = set()
    if constant_sum(rows):
        found.add(ROWS_SUM_UP)
    if shared.labels and classes_of_labels(shared.labels, classes):
        found.add("the true labels are classes")
        if len(shared.labels) == len(classes):
            found.add("all classes are true labels")
    answers = argmax_of(rows)
    for name, cells in other_columns.items():
        labels = as_text(thinned(cells))
        if len(labels) != len(rows) or not 1 < len({*labels}) <= max(rows.shape[1], 2):
            continue
        indices = classes_of_labels({*labels}, classes) or _numbers(labels, rows.shape[1])
        if indices and (answers == [indices[label] for label in labels]).mean() > 0.995:
            found.add(has_best_class(name))
    return frozenset(found)


def _numbers(labels: Sequence[str], classes: int) -> dict[str, int]:
    """Map labels such as ``"3"`` to class indices; return {} unless all are valid indices."""
    found = {label: int(label) for label in {*labels} if label.isdecimal()}
    fits = len(found) == len({*labels}) and max(found.values(), default=classes) < classes
    return found if fits else {}
