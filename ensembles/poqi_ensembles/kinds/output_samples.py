"""The samples of the outputs, and one way in which the rows of true answers can meet them."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_ensembles.formats.cells import as_text
from poqi_ensembles.formats.coded import Indices, text_of, texts_of
from poqi_ensembles.formats.registry import table_in
from poqi_ensembles.formats.table import TableOptions
from poqi_ensembles.reading.align import SampleAxis, column_beside
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.label_match import LabelMatch, LabelSource, MatchedBy
from poqi_ensembles.reading.names import is_name
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.spelling import are_consecutive
from poqi_runner.errors import DataError


@dataclass(frozen=True, eq=False)
class RowMatch:
    """One way to give each sample a row of the true answers.

    Attributes:
        rows: the row of each sample, or -1.
        id_columns, first_id: as in :class:`.LabelMatch`.
        is_guess: True if the way counts only if it makes the models better than chance.
        wins_ties: True if the way is taken unless another one fits the models better.
        allows_gaps: True if labels that go by position may be empty.
    """

    by: MatchedBy
    rows: Indices
    id_columns: tuple[str, ...] = ()
    first_id: int = 0
    is_guess: bool = False
    wins_ties: bool = False
    allows_gaps: bool = False

    @property
    def keeps_order(self) -> bool:
        """True if sample i has row i."""
        return np.array_equal(self.rows, np.arange(len(self.rows)))

    def summarize(self, path: Path | None, columns: Sequence[str]) -> LabelMatch:
        """Return the match of the answers in ``columns``; without a ``path``, from Python."""
        return LabelMatch(
            LabelSource.FILE if path else LabelSource.ARGUMENT,
            str(path) if path else None,
            tuple(filter(None, columns)),
            self.by,
            tuple(map(path_of, self.id_columns)),
            self.first_id,
            matched=int(np.count_nonzero(self.rows >= 0)),
            samples=len(self.rows),
        )


class OutputSamples(NamedTuple):
    """The samples of the outputs; :class:`.TruthSearch` describes most attributes.

    Attributes:
        dialect: how the files of the outputs are read.
    """

    files: GivenFiles
    models: Sequence[ModelAnswers]
    axis: SampleAxis
    total: int
    used: Mapping[str, str]
    dialect: TableOptions

    def count_without_output(self, unmet: Collection[Sequence[str]], matched: int) -> int:
        """Count the true labels whose sample is in no output.

        ``unmet`` has the possible names of each label that none of the first ``matched`` samples
        has got.  The names of later samples are not read, so each is taken to have such a label.
        """
        if not unmet:
            return 0
        # A sample of too few models is left out with a warning of its own.
        strays = {
            text_of(name)
            for model in self.models
            if model.samples and (at := self.axis.positions[model.name]) is not None
            for name in map(model.samples.values.__getitem__, model.samples.codes[at < 0].tolist())
        }
        return max(sum(map(strays.isdisjoint, unmet)) - (self.total - matched), 0)

    def list_names(self) -> list[str]:
        """Return the name of each sample, or else its number."""
        return [*map(text_of, self.axis.names or range(self.axis.size))]

    def has_ids(self) -> bool:
        """Return whether the outputs name their samples, and do not only count their rows."""
        if columns := self.key_columns():
            return not all(counts_rows(name, self.list_names()) for name in columns)
        return bool(self.axis.names)

    def key_columns(self) -> set[str]:
        """Return what the user's columns or indexes with the names of the samples are called."""
        if self.files.authors:  # In the files of models that PoQI has asked, the column is its own.
            return set()
        if self.used:
            return {name for name, key in self.used.items() if key == "sample"}
        # No schema reads a Series for each model, whose table begins with the index.
        return {table.columns[0].name for table in self.files.tables if table.columns[1:]}

    def list_unused(self, column: str) -> list[str]:
        """Return each sample's cell in a column that no schema uses; none without such a column."""
        if self.used.get(column) != "":
            return []
        table = self.files.tables[0]
        if column in table.skipped and table.is_file and table.rows + table.unread == self.total:
            options = self.dialect._replace(use_of=lambda name: "texts" if name == column else "")
            with suppress(DataError, KeyError):
                cells = table_in(table.path, options, {self.total}).scalars[column].cells
                return as_text(cells[: self.axis.size])
        found = column_beside(self.models[:1], self.axis, path_of(column))
        return texts_of(found[0]) if found else []

    def have_one_order(self) -> bool:
        """Return whether most models have their rows in the order of the samples."""
        places = (self.axis.positions[model.name] for model in self.models)
        return most(at is None or bool((np.diff(at[at >= 0]) > 0).all()) for at in places)


def counts_rows(column: str, cells: Sequence[str]) -> bool:
    """Return whether a column only counts the rows, as the index that pandas writes does."""
    return (is_name(column) or column == "row") and are_consecutive(cells)


def are_row_numbers(cells: Sequence[str]) -> bool:
    """Return whether cells count up from 0 or 1, whatever their column is called."""
    return are_consecutive(cells) and int(cells[0]) <= 1
