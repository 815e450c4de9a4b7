"""Class ``AgreedNumbers``, the result of :func:`poqi.agree` for numbers."""

from collections.abc import Hashable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from poqi_common.file_kinds import AGREED_NUMBERS
from poqi_common.fitted_tables import table_of_first_models
from poqi_common.output import KnowsInputs
from poqi_common.words import counted, inflected
from poqi_ensembles.agreement.export import PAGES, Columns, Results, keys_beside, save
from poqi_ensembles.agreement.vote import describe_edited_vote
from poqi_ensembles.findings.premises import ON_ONE_MACHINE
from poqi_ensembles.findings.table import SAMPLE, apart_from, make_frame
from poqi_runner.errors import setting
from poqi_runner.votes import KeyColumns
from poqi_runner.voting.decisions import Gate

if TYPE_CHECKING:
    from pandas import DataFrame

_SHOWN = 10
"""Maximum number of samples, and of models, in the printed table."""

NO_PAGE = "numbers have no report page; save them as a table, such as agreed.csv"


@dataclass(frozen=True, eq=False, repr=False)
class AgreedNumbers(KnowsInputs):
    """Agreed numbers: the result of :func:`poqi.agree` with ``kind="numbers"``.

    ``repr`` prints the first ten numbers, each with the range of the honest models' median.  That
    range assumes that all answers are counted on one machine.

    Attributes:
        answers: the median of all models for each sample, NaN if too few models answer; float64,
            or the dtype of the asked estimators if that holds all medians.
        lowest: the median without the f largest answers.  If f models lie, the median of the honest
            models is at least this number.
        highest: the median without the f smallest answers.  If f models lie, the median of the
            honest models is at most this number.
        predictions: the answers of each model, NaN if it has none; float64, shape (models,
            samples).
        faults: f, the number of lying models that the median tolerates if all models answer.
        nodes: the names of the models; empty if they have none.
        samples: the names of the samples; empty if they have none.
        gate: ``faults`` and ``min_support`` as the user chose them; None in older results.
        key_columns: name of each of the user's columns that name the samples -> its cells; or None.
        edited_rules: the places at which ``poqi_core`` was edited; empty for the shipped rules.
    """

    answers: NDArray[np.float64]
    lowest: NDArray[np.float64]
    highest: NDArray[np.float64]
    predictions: NDArray[np.float64]
    faults: int
    nodes: tuple[str, ...] = ()
    samples: tuple[Hashable, ...] = ()
    gate: Gate | None = None
    key_columns: KeyColumns | None = None
    edited_rules: tuple[str, ...] = ()

    @property
    def undecided(self) -> NDArray[np.int64]:
        """The indexes of the samples that too few models answer, in ascending order."""
        return np.flatnonzero(np.isnan(self.answers))

    @property
    def liars_withstood(self) -> NDArray[np.int64]:
        """For each sample the f of ``lowest`` and ``highest``; 0 if it is undecided."""
        faults = (self.gate or Gate(self.faults)).faults_among(self._answered)
        return np.where(np.isnan(self.answers), 0, faults)

    @property
    def _answered(self) -> NDArray[np.int64]:
        return np.asarray((~np.isnan(self.predictions)).sum(axis=0))

    def to_frame(self, package: str = "pandas") -> "DataFrame":  # noqa: UP037
        """Return a table with a row for each sample.

        The table has these columns: the agreed number, ``lowest``, ``highest``, and the number that
        each model gives.

        Args:
            package: ``pandas`` or ``polars``.

        Raises:
            ValueError: each answer consists of several numbers, or the package is not supported.
        """
        return make_frame(package, self.samples, self._columns())

    def save(self, path: str | Path, *, overwrite: bool = False) -> None:
        """Write the table of :meth:`to_frame` and the key columns.

        Args:
            path: the file, whose name ends in ``.csv``, ``.tsv``, ``.json``, ``.jsonl`` or
                ``.parquet``.  Numbers have no report page.
            overwrite: True to replace also a file that is not PoQI's own result of this kind.

        Raises:
            ValueError: the extension is not supported, or each answer consists of several numbers.
            FileExistsError: the file was read for this result, or needs ``overwrite``.
            OSError: the file cannot be written.
        """
        if Path(path).suffix.lower() in PAGES:
            raise ValueError(f"cannot write {path}: {NO_PAGE}")
        save(Path(path), self.results(), self._inputs, overwrite=overwrite)

    def results(self, *, with_models: bool = True) -> Results:
        """Return the table to write, with or without the answers of the models."""
        samples = self.samples or range(len(self.answers))

        def table() -> Columns:
            own = self._columns(with_models=with_models)
            return {SAMPLE: samples, **own, **keys_beside(own, samples, self.key_columns)}

        return Results(table=table)

    def _columns(self, *, with_models: bool = True) -> dict[str, list[float]]:
        if self.answers.ndim > 1:
            raise ValueError(
                f"answers of shape {self.answers.shape} do not fit a table; use the attribute "
                "answers instead"
            )
        columns = dict(
            zip(AGREED_NUMBERS[1:], (self.answers, self.lowest, self.highest), strict=True)
        )
        if with_models:
            names = apart_from(columns, self._node_names, "model")
            columns |= zip(names, self.predictions, strict=True)
        return {name: held.tolist() for name, held in columns.items()}

    @property
    def _node_names(self) -> tuple[str, ...]:
        return self.nodes or tuple(f"node {node}" for node in range(len(self.predictions)))

    def __repr__(self) -> str:
        return "\n\n".join(self._list_paragraphs())

    def _list_paragraphs(self) -> list[str]:
        """Return the sentences and the table, which ``poqi evaluate`` prints too."""
        decided = np.count_nonzero(~np.isnan(self.answers))
        liars = counted(self.faults, "liar")
        rows = [["sample", "agreed", f"with {liars}", *self._node_names[:_SHOWN]]]
        for index in list(np.ndindex(self.answers.shape))[:_SHOWN]:
            sample = self.samples[index[0]] if self.samples else index[0]
            cells = [f"{node[index]:g}" for node in self.predictions[:_SHOWN]]
            between = f"{self.lowest[index]:g} to {self.highest[index]:g}"
            name = ", ".join(map(str, (sample, *index[1:])))
            rows.append([name, f"{self.answers[index]:g}", between, *cells])
        safety = [
            f"With up to {liars} among them, the median of the honest nodes is in the range shown. "
            f"{ON_ONE_MACHINE}"
            if self.faults
            else "No liar is tolerated, which takes four nodes."
        ]
        if self.edited_rules:
            safety.append(f"Warning: {describe_edited_vote(self.edited_rules)}.")
        gate = self.gate or Gate(self.faults)
        if gate.faults is None:
            fewer = np.count_nonzero(self.liars_withstood[~np.isnan(self.answers)] < self.faults)
            safety.append(
                "The nodes are a crowd, so f follows from each sample's answers; it is lower for "
                f"{counted(int(fewer), 'number')}."
            )
        if alone := np.count_nonzero(~np.isnan(self.answers) & (self._answered == 1)):
            safety.append(f"With the answer of only one node: {alone:,}.")
        if len(self.undecided):
            safety.append(f"Undecided, as too few nodes answer: {len(self.undecided):,}.")
            if gate.min_support <= gate.faults_among(self._answered).max():
                safety.append(f"With {setting('faults', 0)}, any answer counts, also a liar's.")
        summary = (
            f"{counted(len(self.predictions), 'node')} "
            f"{inflected(len(self.predictions), 'agrees', 'agree')} on {decided:,} of "
            f"{counted(self.answers.size, 'number')}, by their median. {' '.join(safety)}"
        )
        return [summary, table_of_first_models(rows, 3, len(self.predictions))]
