"""Estimators of scikit-learn, and of libraries with its interface, as models."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence, Sized
from contextlib import nullcontext, suppress
from functools import cache, partial
from math import nan
from typing import TYPE_CHECKING, cast
from warnings import catch_warnings, filterwarnings

import numpy as np

from poqi_common.words import counted, listed
from poqi_ensembles.models.estimators.categories import lists_values
from poqi_ensembles.models.model import (
    AnswerKind,
    Features,
    GivenRows,
    InputBatch,
    LoadedModel,
    ModelLoadError,
)
from poqi_ensembles.models.names import ModelAddress
from poqi_ensembles.models.tabular.columns import ColumnFinder
from poqi_ensembles.models.tabular.rows import TableRow, labels_of, slice_of
from poqi_runner.arrays import AnyArray
from poqi_runner.provenance import Note

if TYPE_CHECKING:
    from poqi_ensembles.models.estimators.features import FeatureTable
    from poqi_ensembles.models.tabular.frames import InputFrame

_Method = Callable[[object], object]

_Form = Callable[[], object]
"""Makes some inputs in one form.  Each call gives a copy, as an estimator may change its input."""

_UNSAVED = ModelAddress("FILE.joblib")


def model_of_estimator(estimator: object, address: ModelAddress = _UNSAVED) -> LoadedModel:
    """Answer as an estimator's ``predict`` does, with its probabilities where they say the same.

    Raises:
        ModelLoadError: the object cannot predict.
    """
    model = _Estimator(estimator, address)
    return LoadedModel(
        model.answer,
        model.classes,
        kind=_kind_of(estimator),
        warnings=lambda: sorted(model.warnings),
        features=model.features,
        on_rows=model.on_rows,
        labels=model.labels,
    )


class _Estimator:
    """Fitted estimator.  It gets what the user has given, and other forms only if it refuses."""

    def __init__(self, estimator: object, address: ModelAddress) -> None:
        self._estimator, self._address = estimator, address
        self._known = np.asarray(_classes_of(estimator) if _are_flat(estimator) else ())
        predict = cast("_Method | None", getattr(estimator, "predict", None))
        score = getattr(estimator, "predict_proba", None) if self._known.size else None
        if (method := predict or score) is None:
            raise ModelLoadError(
                f"{address.place} has a {type(estimator).__name__}, which cannot predict"
            )
        self._predict, self._score = method, score if predict else None
        # A forest of scikit-learn predicts the first class with the highest probability.
        is_forest = getattr(predict, "__qualname__", "") == "ForestClassifier.predict"
        self._highest = score if is_forest else None
        self._columns = columns = _columns_of(estimator)
        if columns and address.fields and address.fields != columns:
            raise ModelLoadError(
                f"{address.place} was fitted on the columns {listed(columns)}; leave out ?fields="
            )
        self.classes = tuple(map(class_text, self._known.tolist())) if score else ()
        self._width = 0 if columns else int(getattr(estimator, "n_features_in_", None) or 0)
        reads_texts = lists_values(estimator, columns or range(self._width))
        width = 0 if address.fields else self._width
        self.features = Features(columns or address.fields, width, True, reads_texts)
        self.warnings: set[str] = set()
        self._types: set[np.dtype[np.int64]] = set()

    def labels(self) -> Note:
        """Describe the classes, and the type of the predictions so far."""
        classes = [one for one in self._known.tolist() if isinstance(one, str | int | float)]
        kind = np.result_type(*self._types).str if self._types else ""
        return {"classes": [*classes], "type": kind}

    def answer(self, inputs: InputBatch) -> object:
        """Answer arrays, texts or lists, or the records that a node gets."""
        return self._answer(self._forms_of_values(inputs), len(inputs))

    def on_rows(self, inputs: GivenRows) -> Callable[[list[int]], object]:
        """Return a function that answers inputs, which it gets by their positions."""
        table, has_scores = cache(partial(self._table_of, inputs.frame, inputs.fields)), True

        def forms(rows: list[int]) -> Iterator[_Form]:
            if self._takes_given(inputs, len(rows)):
                yield partial(slice_of, inputs.given, rows, self._labels_in(inputs))
            if inputs.frame is not None:
                yield from table().forms(rows)
            elif not hasattr(inputs.given, "tocsr"):  # Dense rows might not fit into memory.
                values = [*map(inputs.value, rows)]
                are_arrays = isinstance(values[0], np.ndarray | np.generic)
                yield from self._forms_of_values(np.array(values) if are_arrays else values)

        def answer(rows: list[int]) -> object:
            nonlocal has_scores
            with catch_warnings() if self._width else nullcontext():
                if self._width:  # scikit-learn warns of a frame if it was fitted on an array.
                    filterwarnings("ignore", "X has feature names")
                said = self._answer(forms(rows), len(rows), with_scores=has_scores)
            has_scores = not isinstance(said, list)  # One label makes the file keep only labels.
            return said

        return answer

    def _takes_given(self, inputs: GivenRows, count: int) -> bool:
        if inputs.given is None or inputs.fields is None:
            return inputs.given is not None
        if isinstance(inputs.given, list):
            return not (self._columns or self._width)
        # A model of texts would go through a frame, and answer the name of its one column.
        return bool(self._columns or self._width or count > 1 or inputs.fields[1:])

    def _labels_in(self, inputs: GivenRows) -> Sequence[Hashable] | None:
        """Return the columns that the estimator gets of a given table."""
        if inputs.fields is None:
            return None
        names = self.features.names or inputs.fields
        if isinstance(inputs.given, list):
            return names
        return ColumnFinder(labels_of(inputs.given)).labels(names)

    def _table_of(self, frame: InputFrame | None, fields: Sequence[str] | None) -> FeatureTable:
        from poqi_ensembles.models.estimators.features import (
            FeatureTable,  # Only frames need pandas.
        )

        assert frame is not None
        self._check_order(fields or (), is_ordered=frame.is_ordered)
        features = Features((*(self.features.names or fields or ()),), self._width)
        table = FeatureTable(self._estimator, features, frame, has_names=bool(self._columns))
        self.warnings.update(table.warnings)
        return table

    def _forms_of_values(self, inputs: InputBatch) -> Iterator[_Form]:
        if not isinstance(inputs, list):
            yield inputs.reshape(len(inputs), -1).copy
        elif any(isinstance(one, str) for one in inputs):
            if len(self._columns) == 1:
                yield from self._forms_of_records([{self._columns[0]: text} for text in inputs])
            else:
                yield inputs.copy
        elif not isinstance(inputs[0], dict):
            yield _array_of(inputs).copy
        else:
            yield from self._forms_of_records(cast("list[dict[str, object]]", inputs))

    def _forms_of_records(self, records: list[dict[str, object]]) -> Iterator[_Form]:
        if self._columns:
            from poqi_ensembles.models.tabular.frames import frame_of_records

            yield from self._table_of(frame_of_records(records), ()).forms([*range(len(records))])
            return
        if not (self._width or self._address.fields):
            yield partial(slice_of, records, [*range(len(records))], None)
        fields = self._address.fields or (*records[0],)
        self._check_order(fields, is_ordered=isinstance(records[0], TableRow))
        if lacking := [name for name in fields if any(name not in one for one in records)]:
            raise ValueError(f"a record lacks the field {lacking[0]!r}, which the model needs")
        rows = [[nan if one[name] is None else one[name] for name in fields] for one in records]
        yield _array_of(rows).copy

    def _check_order(self, fields: Sequence[str], *, is_ordered: bool) -> None:
        if not (self.features.names or is_ordered) and len(fields) > 1:
            raise ValueError(f"the model has no names of columns; {self._address.hint(fields)}")

    def _answer(self, forms: Iterable[_Form], count: int, *, with_scores: bool = True) -> object:
        """Answer ``count`` inputs in the first of their forms that the estimator takes."""
        errors: list[Exception] = []
        for form in forms:
            try:
                scores = np.asarray(self._highest(form())) if self._highest else None
                said = self._predict(form()) if scores is None else self._known[scores.argmax(1)]
                if len(cast("Sized", said)) != count:  # To go through a frame gives its names.
                    raise ValueError(
                        f"the model gave not one answer for each of {counted(count, 'input')}"
                    )
            except Exception as error:
                errors.append(error)
                continue
            is_typed = hasattr(said, "__array__")
            labels = np.asarray(said, None if is_typed else object)
            if labels.shape[1:] not in ((), (1,)):  # A column for each tag
                return said if self._score is None else labels.astype(np.float32)
            if is_typed and labels.dtype.kind in "biufUO":
                self._types.add(labels.dtype)
            if self._score is not None and with_scores:
                scores = np.asarray(self._score(form())) if scores is None else scores
                return as_decided(scores, self.classes, labels.ravel().tolist())
            if self._score is not None or (self._known.size and labels.dtype.kind == "f"):
                return _texts_of(labels.ravel().tolist())
            return said
        raise errors[0]


def _columns_of(estimator: object) -> tuple[str, ...]:
    """Return the names of the columns on which an estimator was fitted; none for an array."""
    given = getattr(estimator, "feature_names_in_", getattr(estimator, "feature_names_", None))
    names = () if given is None else tuple(map(str, given))
    # LightGBM and CatBoost invent names for an array.
    prefix = "Column_" if hasattr(_last_step(estimator), "booster_") else ""
    may_invent = prefix or not hasattr(estimator, "feature_names_in_")
    are_invented = may_invent and all(name == f"{prefix}{n}" for n, name in enumerate(names))
    return () if are_invented else names


def _array_of(rows: Sequence[object]) -> AnyArray:
    """Convert rows to an array in which numbers beside texts stay numbers."""
    array = np.asarray(rows)
    return cast("AnyArray", np.array(rows, object) if array.dtype.kind == "U" else array)


def _last_step(estimator: object) -> object:
    return getattr(estimator, "steps", [("", estimator)])[-1][1]


def _classes_of(estimator: object) -> Sequence[AnyArray]:
    classes = getattr(estimator, "classes_", None)
    return () if classes is None else cast("Sequence[AnyArray]", classes)


def _are_flat(estimator: object) -> bool:
    """Return False for an estimator with several outputs, each of which has its own classes."""
    return not any(map(np.ndim, _classes_of(estimator)))


def _kind_of(estimator: object) -> AnswerKind:
    if getattr(_last_step(estimator), "multilabel_", False):
        return "multilabel"
    if len(_classes_of(estimator)):
        return "classes" if _are_flat(estimator) else ""
    with suppress(ImportError, AttributeError):  # Not every object with predict is of this library.
        from sklearn.base import is_regressor

        return "numbers" if is_regressor(estimator) else ""
    return "numbers" if getattr(estimator, "_estimator_type", "") == "regressor" else ""


def as_decided(scores: AnyArray, classes: Sequence[str], labels: Sequence[object]) -> object:
    """Return a model's scores if they choose its own ``labels``, and else these.

    A tuned threshold, or the calibration of an SVC, can make them differ.
    """
    names = classes or [*map(str, range(scores.shape[1]))]
    decided = _texts_of(labels)
    if len(classes) == 1:  # A single column would be read as the score of a second class.
        return decided
    is_clear = ((scores == scores.max(axis=1, keepdims=True)).sum(axis=1) == 1).all()
    is_same = is_clear and decided == [names[best] for best in scores.argmax(axis=1).tolist()]
    return scores if is_same else decided


def _texts_of(labels: Sequence[object]) -> list[str]:
    return [*map({label: class_text(label) for label in {*labels}}.__getitem__, labels)]


def class_text(name: object) -> str:
    """Write a class as a text, and a whole number without decimals."""
    return str(int(name) if isinstance(name, float) and name.is_integer() else name)
