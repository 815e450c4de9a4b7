"""Estimators of scikit-learn, and of libraries with its interface, as models."""

from collections.abc import Callable, Iterable, Sequence, Sized
from contextlib import suppress
from functools import cache
from math import nan
from typing import TYPE_CHECKING, cast

import numpy as np

from poqi_common.words import listed
from poqi_runner.arrays import AnyArray
from poqi_runner.models.model import (
    AnswerKind,
    Features,
    InputBatch,
    LoadedModel,
    ModelLoadError,
    TableRow,
)
from poqi_runner.models.names import ModelAddress

if TYPE_CHECKING:
    from poqi_runner.models.frames import InputFrame

_Method = Callable[[object], object]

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
        on_frame=model.on_frame,
    )


class _Estimator:
    """Fitted estimator, which gets the rows of a frame, or inputs that are not from a table."""

    def __init__(self, estimator: object, address: ModelAddress) -> None:
        self._estimator, self._address = estimator, address
        has_scores = hasattr(estimator, "predict_proba") and hasattr(estimator, "classes_")
        has_scores &= _are_flat(estimator)
        predict = cast("_Method | None", getattr(estimator, "predict", None))
        score = cast("_Method | None", getattr(estimator, "predict_proba") if has_scores else None)  # noqa: B009
        if (method := predict or score) is None:
            raise ModelLoadError(
                f"{address.place} has a {type(estimator).__name__}, which cannot predict"
            )
        self._predict, self._score = method, score if predict else None
        self._columns = columns = _columns_of(estimator)
        if columns and address.fields and address.fields != columns:
            raise ModelLoadError(
                f"{address.place} was fitted on the columns {listed(columns)}; leave out ?fields="
            )
        known = np.asarray(getattr(estimator, "classes_", ()) if has_scores else ()).tolist()
        self.classes = tuple(map(class_text, known))
        self._width = 0 if columns else int(getattr(estimator, "n_features_in_", None) or 0)
        width = 0 if address.fields else self._width
        self.features = Features(columns or address.fields, width, is_estimator=True)
        self.warnings: set[str] = set()

    def answer(self, inputs: InputBatch) -> object:
        """Answer arrays, texts or lists, or the records that a node gets."""
        if not isinstance(inputs, list):
            return self._answer([inputs.reshape(len(inputs), -1).copy], len(inputs))
        if any(isinstance(one, str) for one in inputs):
            if len(self._columns) != 1:
                return self._answer([inputs.copy], len(inputs))
            inputs = [{self._columns[0]: text} for text in inputs]
        if not isinstance(inputs[0], dict):
            return self._answer([_array_of(inputs).copy], len(inputs))
        records = cast("list[dict[str, object]]", inputs)
        if self._columns:
            from poqi_runner.models.frames import frame_of_records  # Only frames need pandas.

            return self.on_frame(frame_of_records(records))(range(len(records)))
        fields = self._address.fields or (*records[0],)
        self._check_order(fields, is_ordered=isinstance(records[0], TableRow))
        if lacking := [name for name in fields if any(name not in one for one in records)]:
            raise ValueError(f"a record lacks the field {lacking[0]!r}, which the model needs")
        rows = [[nan if one[name] is None else one[name] for name in fields] for one in records]
        return self._answer([_array_of(rows).copy], len(rows))

    def on_frame(self, frame: "InputFrame") -> Callable[[Sequence[int]], object]:
        """Return a function that answers rows of a table, which it gets by their positions."""
        from poqi_runner.models.features import FeatureTable

        @cache  # A table that does not fit is the failure of its rows.
        def table() -> FeatureTable:
            self._check_order(frame.fields, is_ordered=frame.is_ordered)
            features = self.features._replace(width=self._width)
            found = FeatureTable(self._estimator, features, frame, has_names=bool(self._columns))
            self.warnings.update(found.warnings)
            return found

        return lambda rows: self._answer(table().forms(rows), len(rows))

    def _check_order(self, fields: Sequence[str], *, is_ordered: bool) -> None:
        if not (self.features.names or is_ordered) and len(fields) > 1:
            raise ValueError(f"the model has no names of columns; {self._address.hint(fields)}")

    def _answer(self, forms: Iterable[Callable[[], object]], count: int) -> object:
        """Answer ``count`` inputs in the first of their forms that the estimator takes."""
        errors: list[Exception] = []
        for form in forms:
            try:
                said = self._predict(form())
                if len(cast("Sized", said)) != count:  # To go through a frame gives its names.
                    raise ValueError(f"the model gave not one answer for each of {count} inputs")
            except Exception as error:
                errors.append(error)
                continue
            if self._score is None:
                return said
            labels = np.asarray(said)
            if labels.shape[1:] not in ((), (1,)):  # A column for each tag
                return labels.astype(np.float32)
            scores = np.asarray(self._score(form()))
            return as_decided(scores, self.classes, labels.ravel().tolist())
        raise errors[0]


def _columns_of(estimator: object) -> tuple[str, ...]:
    """Return the names of the columns on which an estimator was fitted; none for an array."""
    names = tuple(map(str, getattr(estimator, "feature_names_in_", ())))
    are_invented = all(name == f"Column_{n}" for n, name in enumerate(names))  # By LightGBM
    return () if are_invented and hasattr(_last_step(estimator), "booster_") else names


def _array_of(rows: Sequence[object]) -> AnyArray:
    """Convert rows to an array in which numbers beside texts stay numbers."""
    array = np.asarray(rows)
    return cast("AnyArray", np.array(rows, object) if array.dtype.kind == "U" else array)


def _last_step(estimator: object) -> object:
    return getattr(estimator, "steps", [("", estimator)])[-1][1]


def _are_flat(estimator: object) -> bool:
    """Return False for an estimator with several outputs, each of which has its own classes."""
    return not any(map(np.ndim, getattr(estimator, "classes_", ())))


def _kind_of(estimator: object) -> AnswerKind:
    if getattr(_last_step(estimator), "multilabel_", False):
        return "multilabel"
    if hasattr(estimator, "classes_"):
        return "classes" if _are_flat(estimator) else ""
    with suppress(ImportError, AttributeError):  # Not every object with predict is of this library.
        from sklearn.base import is_regressor

        return "numbers" if is_regressor(estimator) else ""
    return ""


def as_decided(scores: AnyArray, classes: Sequence[str], labels: Sequence[object]) -> object:
    """Return a model's scores if they choose its own ``labels``, and else these.

    A tuned threshold, or the calibration of an SVC, can make them differ.
    """
    names = classes or [*map(str, range(scores.shape[1]))]
    decided = [*map(class_text, labels)]
    is_clear = ((scores == scores.max(axis=1, keepdims=True)).sum(axis=1) == 1).all()
    is_same = is_clear and decided == [names[best] for best in scores.argmax(axis=1)]
    return scores if is_same else decided


def class_text(name: object) -> str:
    """Write a class as a text, and a whole number without decimals."""
    return str(int(name) if isinstance(name, float) and name.is_integer() else name)
