"""An estimator's columns as it was fitted on them: for files, and for objects that it refuses."""

from collections.abc import Callable, Hashable, Iterator
from contextlib import suppress
from math import nan

import pandas
from numpy import flatnonzero
from pandas import DataFrame, Series

from poqi_ensembles.formats.table import cleaned
from poqi_ensembles.models.estimators.categories import ColumnValues, values_expected_by
from poqi_ensembles.models.model import Features
from poqi_ensembles.models.tabular.frames import InputFrame, converted, with_columns


class FeatureTable:
    """Columns of one estimator.  Their types are settled for all rows, and so for any batch.

    Attributes:
        warnings: the cells that are not what the user may take them for.
    """

    def __init__(
        self, estimator: object, features: Features, frame: InputFrame, *, has_names: bool
    ) -> None:
        """Select the columns; ``has_names`` is False if the estimator goes by their positions.

        Raises:
            ValueError: the table lacks a column.
        """
        self._frame, self._has_names, self._width = frame, has_names, features.width
        self.warnings: list[str] = []
        self._refused: dict[int, str] = {}
        """Position of a row -> why the estimator's library has no answer for it."""
        self._labels = frame.label_of.labels(features.names)
        names = dict(zip(features.names, self._labels, strict=True))
        table = frame.read[self._labels]
        self._renamed: dict[Hashable, str] = {}
        if has_names:
            self._renamed = {label: name for name, label in names.items() if str(label) != name}
            table = with_columns(table, self._without_padding())
        with_texts = {label for label, kind in table.dtypes.items() if kind.kind == "O"}
        expected = values_expected_by(estimator, self._labels, with_texts)
        columns = {label: self._as_fitted(table[label], own) for label, own in expected.items()}
        self._table = with_columns(table, columns)
        numbers = {label: frame.numbers[label] for label in frame.numbers if label in table}
        numbers = {label: own for label, own in numbers.items() if label not in expected}
        self._with_numbers = with_columns(self._table, numbers) if numbers else None

    def _without_padding(self) -> dict[Hashable, Series]:
        """Trim the cells below names that the model knows only without the blanks before them."""
        padded = [
            label
            for label, name in self._renamed.items()
            if str(label).startswith(" ") and not name.startswith((" ", "_"))
        ]
        if not padded or (written := self._frame.written()) is None:
            return {}
        texts = {label: written[label].astype(str).str.lstrip() for label in padded}
        return {**converted(DataFrame(texts))}

    def _as_fitted(self, column: Series, expected: ColumnValues) -> Series:
        """Read the cells that have two readings as the estimator lists them."""
        written = None if (cells := self._frame.written()) is None else cells[column.name]
        if expected.is_free_text and expected.is_direct:
            texts = column if written is None else written
            return texts.astype(object).where(texts.notna(), "")
        if written is not None and expected.categories:
            with suppress(TypeError):  # A cell of JSON can be a list.
                column = _decided(column, written, expected)
        is_category = isinstance(column.dtype, pandas.CategoricalDtype)
        if is_category or not expected.is_direct:
            return column
        if not expected.is_categorical:
            # pandas takes a column of gaps for numbers, which an encoder of texts refuses.
            has_texts = any(isinstance(value, str) for value in expected.categories)
            return column.astype(object) if has_texts and column.isna().all() else column
        if expected.unlisted:  # With other categories, it would take one for another.
            return column.astype("category") if column.nunique() == expected.unlisted else column
        is_known = column.isin(expected.categories)
        rows = flatnonzero(column.notna() & ~is_known).tolist()
        unknown = dict(zip(rows, column.iloc[rows].tolist(), strict=True))
        if expected.refuses_others:
            for row, cell in unknown.items():
                self._refused[row] = f"it was not fitted on {cell!r} in {column.name!r}"
        elif rows:
            self.warnings.append(
                f"it was not fitted on some values of {column.name!r}, such as "
                f"{unknown[rows[0]]!r}; its library takes them for missing"
            )
        kind = pandas.CategoricalDtype(expected.categories)
        return column.astype(object).where(is_known).astype(kind)

    def forms(self, rows: list[int]) -> Iterator[Callable[[], object]]:
        """Yield what makes each form in which the estimator may take rows, the likeliest first.

        Raises:
            ValueError: a row has a category that the estimator refuses.
        """
        if refused := self._refused.keys() & rows:
            raise ValueError(self._refused[min(refused)])
        for table in self._table, self._with_numbers:
            if table is not None:
                yield from self._forms_of(table.iloc[rows])

    def _forms_of(self, part: DataFrame) -> list[Callable[[], object]]:
        def array() -> object:
            return part.to_numpy(copy=True)

        if self._has_names:
            return [lambda: part.rename(columns=self._renamed)]
        first = part.iloc[:, 0]
        if len(self._labels) == 1 and first.dtype.kind == "O" and not self._width:  # Texts
            return [first.copy, first.astype(object).where(first.notna(), "").tolist, part.copy]
        return [part.copy, array, lambda: part.to_dict("records")]


def _decided(column: Series, written: Series, expected: ColumnValues) -> Series:
    """Return a column in the reading that has the estimator's categories.

    ``NA`` can be a gap or a text, ``007`` a number or a text, and ``null`` NaN or None.  The blanks
    around a text can be a part of it, or padding.
    """
    values = [value for value in expected.categories if not pandas.isna(value)]
    known = {*values, *(value for value in expected.categories if value is None)}
    if expected.is_direct:
        texts = (cell for cell in column.unique() if isinstance(cell, str) and cell not in known)
        if padded := {text: cleaned(text) for text in texts if cleaned(text) in known}:
            column = column.astype(object).replace(padded)
            written = written.astype(object).replace(padded)
    gaps = column.isna()
    is_listed = written.astype(object).map(known.__contains__).astype(bool)
    are_texts = expected.is_direct and all(isinstance(value, str) for value in values)
    if (gaps & is_listed).any() or (are_texts and column.dtype.kind != "O"):
        return written.astype(object).where(is_listed | ~gaps, nan)
    if not expected.is_direct or column.dtype.kind != "O":
        return column
    # One text among numbers makes pandas keep all of them as texts.
    other = written if are_texts else pandas.to_numeric(column, errors="coerce")
    is_other = other.isin(values) & ~column.isin(values)
    return column.astype(object).mask(is_other, other) if is_other.any() else column
