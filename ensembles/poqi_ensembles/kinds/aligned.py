"""Answers that a schema has selected, matched by sample: what a kind of answers reads."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_ensembles.errors import extend_message
from poqi_ensembles.formats.coded import Coded, Indices, text_of
from poqi_ensembles.formats.table import Table
from poqi_ensembles.kinds.encoding import Encoding
from poqi_ensembles.kinds.match_key import (
    advise_on_match,
    check_repeated_ids,
    find_id_column,
    match_as_told,
)
from poqi_ensembles.kinds.output_samples import RowMatch
from poqi_ensembles.kinds.outputs import Source
from poqi_ensembles.kinds.truth import TrueLabels, TruthSearch
from poqi_ensembles.kinds.truth_doubts import (
    doubts_about_last_column,
    doubts_about_position,
    doubts_about_unread_ids,
)
from poqi_ensembles.kinds.truth_rows import match_by_ids, place_rows
from poqi_ensembles.reading.answers import Complaints, ModelAnswers
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.label_match import LabelMatch, MatchedBy
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Paths, Schema
from poqi_runner.errors import DataError


class TrueAnswers(NamedTuple):
    """True answers that are written like those of a model, and how they have met the samples.

    Attributes:
        job: encodes them as its only model.
        has_row: whether each sample has met a row.
    """

    job: Encoding
    match: LabelMatch
    has_row: NDArray[np.bool_]


class AlignedAnswers(NamedTuple):
    """Answers of all models before they are encoded, and the places of the true ones.

    Attributes:
        has_schema: False for plain lists and arrays.
    """

    job: Encoding
    search: TruthSearch
    has_schema: bool

    @property
    def true_table(self) -> Table | None:
        """The table of true answers, if there is one and they are wanted."""
        table, told = self.search.files.truth, self.search.request.match_by
        if table is None or self.search.request.truth is False:
            return None
        key = find_id_column(table, told) if told else None
        # The answers are in the last column by default, which must not be that of the ids.
        return table._replace(columns=(*sorted(table.columns, key=lambda one: one is not key),))

    def sources(self, usual: str, kinds: Mapping[str, str] | None = None) -> tuple[Source, ...]:
        """Return the origin of each model, whose values are ``usual`` unless ``kinds`` has it."""
        return tuple(
            Source(
                model.name,
                model.path or Path(model.name),
                (kinds or {}).get(model.name, usual),
                model.alias,
            )
            for model in self.job.models
        )

    def truth_as_model(self, table: Table, role: str, paths: Paths = ()) -> TrueAnswers:
        """Select true answers that are written like those of a model, and align them.

        They are at ``paths``, or else in the column that the user names, or in the last.

        Raises:
            DataError: they do not fit the models' answers.
        """
        job, schema, outputs = self.job, self.search.schema, self.search.outputs
        told = self.search.request.match_by
        sample = tuple(path for path in schema.sample if path in map(path_of, table.scalars))
        own = Schema(
            sample=() if told else sample,
            split=schema.split if role == "tags" else None,
            name="the truth",
        )
        if not (paths or schema.truth):
            job.complaints.warn(*doubts_about_last_column(table, outputs))
        paths = paths or (schema.truth or path_of(table.columns[-1].name),)
        (true,), used = select([own.with_values(role, paths)], [table])
        complaints = Complaints([true])
        if told:
            way = match_as_told(table, told, outputs)
            check_repeated_ids(table, told, way, true.array)
            true, at = _sorted_by(way, true, table)
        else:
            way, true, at = self._guess_rows(table, true, used)
        axis = job.axis._replace(positions={true.name: at})
        return TrueAnswers(
            Encoding([true], axis, complaints, job.kind, is_described=True),
            way.summarize(table.path, [name for name, key in used.items() if key == role]),
            way.rows >= 0,
        )

    def _guess_rows(
        self, table: Table, true: ModelAnswers, used: Mapping[str, str]
    ) -> tuple[RowMatch, ModelAnswers, Indices | None]:
        """Return how true answers meet the samples, these answers, and the position of each.

        Raises:
            DataError: they do not fit the samples.
        """
        outputs, are_masks = self.search.outputs, true.role == "answer"
        columns = [one for one in table.scalars.values() if one.shape == (true.rows,)]
        others = [one for one in columns if not used.get(one.name)] if true.samples is None else []
        if not are_masks and (way := match_by_ids(table, true, others, outputs)):
            return way, *_sorted_by(way, true, table)
        try:
            at = place_rows(true, outputs)
        except DataError as error:
            keys = [one for one in columns if used.get(one.name) != true.role]
            extend_message(error, "" if are_masks else advise_on_match(table, keys, outputs))
            raise
        rows = np.arange(outputs.axis.size)
        # Masks are taken from the table itself, and so stay in its order.
        if are_masks or true.samples is None:
            self.job.complaints.warn(
                *doubts_about_unread_ids(table, others, outputs)
                if are_masks
                else doubts_about_position(table, others, outputs)
            )
            return RowMatch(MatchedBy.POSITION, rows), true, at
        if at is not None:
            placed = np.flatnonzero((at >= 0) & (at < len(rows)))
            rows = np.full(len(rows), -1)
            rows[at[placed]] = placed
        ids = tuple(name for name, key in used.items() if key == "sample")
        return RowMatch(MatchedBy.COLUMN, rows, ids), true, at

    def as_labels(self, table: Table, truth: TrueAnswers, values: Indices) -> TrueLabels:
        """Return the encoded ``values`` of a result of :meth:`truth_as_model` with their origin."""
        return TrueLabels(
            table.path,
            values,
            self.search.schema.truth or "",
            without_output=self._count_without_output(truth.job),
            match=truth.match,
            has_row=truth.has_row,
        )

    def _count_without_output(self, truth: Encoding) -> int:
        """Count the true answers whose sample no model has."""
        (true,), size = truth.models, self.search.axis.size
        if true.samples is None:
            return 0
        if (at := truth.axis.positions[true.name]) is None:
            at = np.arange(true.rows)
        if isinstance(true.values, Coded):
            is_blank = np.array([one is None for one in true.values.values])[true.values.codes]
        else:
            is_blank = np.isnan(true.values)
        is_unmet = (at >= size) & ~is_blank.reshape(len(at), -1).all(axis=1)
        names = map(text_of, true.samples.decoded()[is_unmet].tolist())
        return self.search.outputs.count_without_output([(name,) for name in names], size)


def _sorted_by(
    way: RowMatch, true: ModelAnswers, table: Table
) -> tuple[ModelAnswers, Indices | None]:
    """Return true answers in the order of the samples, and their positions; others come last."""
    if way.by is MatchedBy.POSITION:
        return true, None
    ids, places = table.scalars[way.id_columns[0]].texts, np.flatnonzero(way.rows >= 0)
    unmet = np.flatnonzero(~np.isin(ids.codes, ids.codes[way.rows[places]]))
    rows = np.concatenate([way.rows[places], unmet])
    values = true.values.take(rows) if isinstance(true.values, Coded) else true.values[rows]
    at = np.concatenate([places, len(way.rows) + np.arange(len(unmet))])
    return replace(true, values=values, samples=ids.take(rows)), at
