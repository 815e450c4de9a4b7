"""Answers that a schema has selected, matched by sample: what a kind of answers reads."""

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_runner.formats.coded import Coded, text_of
from poqi_runner.formats.table import Table
from poqi_runner.kinds.encoding import Encoding
from poqi_runner.kinds.outputs import Source
from poqi_runner.kinds.truth import TruthSearch
from poqi_runner.kinds.truth_rows import (
    place_rows,
    sort_by_ids,
    warnings_about_last_column,
    warnings_about_position,
    warnings_about_unread_ids,
)
from poqi_runner.reading.answers import Complaints
from poqi_runner.reading.fields import select
from poqi_runner.reading.paths import path_of
from poqi_runner.reading.schema import Paths, Schema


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
        return None if self.search.request.truth is False else self.search.files.truth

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

    def truth_as_model(self, table: Table, role: str, paths: Paths = ()) -> Encoding:
        """Select true answers that are written like those of a model, and align them.

        They are at ``paths``, or else in the column that the user names, or in the last.

        Raises:
            DataError: they do not fit the models' answers.
        """
        job, schema, outputs = self.job, self.search.schema, self.search.outputs
        sample = tuple(path for path in schema.sample if path in map(path_of, table.scalars))
        own = Schema(
            sample=sample, split=schema.split if role == "tags" else None, name="the truth"
        )
        if not (paths or schema.truth):
            job.complaints.warn(*warnings_about_last_column(table, outputs))
        paths = paths or (schema.truth or path_of(table.columns[-1].name),)
        (true,), used = select([own.with_values(role, paths)], [table])
        complaints = Complaints([true])
        columns = [one for one in table.scalars.values() if one.shape == (true.rows,)]
        others = [one for one in columns if not used.get(one.name)] if true.samples is None else []
        if role == "answer":  # Masks are taken from the table itself, and so stay in its order.
            job.complaints.warn(*warnings_about_unread_ids(table, outputs))
        if role != "answer" and (by_ids := sort_by_ids(true, others, outputs)):
            true, at = by_ids, None
        else:
            at = place_rows(true, outputs)
            job.complaints.warn(*warnings_about_position(table.path, others, outputs))
        axis = job.axis._replace(positions={true.name: at})
        return Encoding([true], axis, complaints, job.kind, is_described=True)

    def count_without_output(self, truth: Encoding) -> int:
        """Count the answers in a result of :meth:`truth_as_model` whose sample no model has."""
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
