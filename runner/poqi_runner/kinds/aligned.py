"""Answers that a schema has selected, matched by sample: what a kind of answers reads."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import numpy as np

from poqi_runner.formats.cells import as_text
from poqi_runner.formats.coded import Coded, text_of
from poqi_runner.formats.table import Table
from poqi_runner.kinds.encoding import Encoding
from poqi_runner.kinds.outputs import Source
from poqi_runner.kinds.truth import TruthSearch, are_shuffled_numbers
from poqi_runner.reading.align import align
from poqi_runner.reading.answers import Complaints, ModelAnswers
from poqi_runner.reading.fields import select
from poqi_runner.reading.names import names_samples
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
        job, schema = self.job, self.search.schema
        sample = tuple(path for path in schema.sample if path in map(path_of, table.scalars))
        if not sample:
            self._warn_of_shuffled_ids(table)
        own = Schema(
            sample=sample, split=schema.split if role == "tags" else None, name="the truth"
        )
        paths = paths or (schema.truth or path_of(table.columns[-1].name),)
        (true,) = select([own.with_values(role, paths)], [table]).models
        names = job.axis.names or range(self.search.axis.size)
        if later := self.search.files.later:  # In a trial, the truth has the other samples too.
            names = (*names, *(f"\0{number}" for number in range(len(later))))
        leader = ModelAnswers(
            "the answers", role, np.empty(len(names)), samples=Coded(names, np.arange(len(names)))
        )
        complaints = Complaints([true])
        at = align([leader, replace(leader, name="again"), true], complaints).positions[true.name]
        axis = job.axis._replace(positions={true.name: at})
        return Encoding([true], axis, complaints, job.kind, is_described=True)

    def _warn_of_shuffled_ids(self, table: Table) -> None:
        for name, column in table.scalars.items():
            if names_samples(name) and are_shuffled_numbers(as_text(column.cells), table.rows):
                self.job.complaints.warn(
                    f"the rows of {table.path} go by position, but its column {name} numbers them "
                    "in another order; if the outputs have that order, sort the rows by it"
                )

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
        return self.search.count_without_output([(name,) for name in names], size)
