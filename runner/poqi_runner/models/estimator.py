"""Estimators of scikit-learn as models."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import cast

import numpy as np

from poqi_common.words import listed
from poqi_runner.arrays import AnyArray
from poqi_runner.models.model import AnswerKind, Features, InputBatch, LoadedModel, ModelLoadError
from poqi_runner.models.names import ModelAddress
from poqi_runner.models.tensors import Tensor, feed_of

_Method = Callable[[object], object]

_UNSAVED = ModelAddress("FILE.joblib")


def model_of_estimator(estimator: object, address: ModelAddress = _UNSAVED) -> LoadedModel:
    """Answer as an estimator's ``predict`` does, with its probabilities where they say the same.

    Raises:
        ModelLoadError: the object cannot predict.
    """
    has_scores = hasattr(estimator, "predict_proba") and hasattr(estimator, "classes_")
    has_scores &= _are_flat(estimator)
    predict = cast("_Method | None", getattr(estimator, "predict", None))
    score = cast("_Method | None", getattr(estimator, "predict_proba") if has_scores else None)  # noqa: B009
    if (method := predict or score) is None:
        raise ModelLoadError(
            f"{address.place} has a {type(estimator).__name__}, which cannot predict"
        )
    columns = [*getattr(estimator, "feature_names_in_", ())]
    if columns and address.fields and [*address.fields] != columns:
        raise ModelLoadError(
            f"{address.place} was fitted on the columns {listed(columns)}; leave out ?fields="
        )
    known = np.asarray(getattr(estimator, "classes_", ()) if has_scores else ()).tolist()
    classes = tuple(map(class_text, known))

    def table_of(inputs: InputBatch) -> object:
        if not isinstance(inputs, list):
            return inputs.reshape(len(inputs), -1)
        if isinstance(inputs[0], str):
            if len(columns) != 1:
                return inputs
            inputs = [{columns[0]: text} for text in inputs]
        if columns and isinstance(inputs[0], dict):
            import pandas  # The estimator was fitted on a frame, and checks its columns.

            frame = pandas.DataFrame(inputs)
            if lacking := [name for name in columns if name not in frame]:
                raise ValueError(
                    f"the inputs lack {listed(lacking)}, on which the model was fitted"
                )
            return frame[columns]
        return feed_of(inputs, [Tensor("X")], address)[0][0]

    def answer(inputs: InputBatch) -> object:
        table = table_of(inputs)
        said = method(table)
        if score is None or predict is None:
            return said
        labels = np.asarray(said)
        if labels.shape[1:] not in ((), (1,)):  # A column for each tag
            return labels.astype(np.float32)
        return as_decided(np.asarray(score(table)), classes, labels.ravel().tolist())

    width = 0 if columns else int(getattr(estimator, "n_features_in_", None) or 0)
    features = Features((*map(str, columns),) or address.fields, 0 if address.fields else width)
    return LoadedModel(answer, classes, kind=_kind_of(estimator), features=features)


def _are_flat(estimator: object) -> bool:
    """Return False for an estimator with several outputs, each of which has its own classes."""
    return not any(map(np.ndim, getattr(estimator, "classes_", ())))


def _kind_of(estimator: object) -> AnswerKind:
    last = getattr(estimator, "steps", [("", estimator)])[-1][1]
    if getattr(last, "multilabel_", False):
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
