"""What a fitted estimator says about the values of its columns, in whichever step of a pipeline.

Encoders of scikit-learn, LightGBM and XGBoost list their categories, and a vectoriser takes texts.
Each column is followed through the steps, as far as they show what becomes of it.
"""

import json
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import NamedTuple, Protocol, cast
from weakref import WeakKeyDictionary

import numpy as np

from poqi_ensembles.models.model import Part
from poqi_ensembles.models.tabular.columns import ColumnFinder

_WRAPPED = (
    *("best_estimator_", "calibrated_classifiers_", "transformer_list", "estimators_"),
    *("estimator_", "regressor_", "estimator", "_preprocessor"),
)
"""Attributes with the estimators to which searches, ensembles and other wrappers pass a table."""


class ColumnValues(NamedTuple):
    """What an estimator expects in one column.

    Attributes:
        categories: the values on which it was fitted; empty if it does not list them.
        is_direct: True if no unknown step changes the cells before they meet these.
        is_categorical: True if the column must have pandas' type ``category``.
        is_free_text: True if each cell must be a text.
        unlisted: the number of categories, if only that is known.
        refuses_others: True if the library gives no answer for any other category.
    """

    categories: Sequence[object] = ()
    is_direct: bool = True
    is_categorical: bool = False
    is_free_text: bool = False
    unlisted: int = 0
    refuses_others: bool = False


class _Source(NamedTuple):
    """The table's column from which an input of a step comes; the label is None for none."""

    label: Hashable | None = None
    is_direct: bool = False


type _Sources = list[_Source] | None
"""The source of each input of a step; None if they are unknown."""


class _Step(Protocol):
    """The attributes that are used here; each library has some of them."""

    steps: list[tuple[str, object]]
    transformers_: list[tuple[str, object, object]]
    output_indices_: dict[str, Part]
    categories_: list[Iterable[object]]
    pandas_categorical: list[list[object]] | None
    params: dict[str, list[int]]
    feature_types: list[str] | None

    def get_feature_names_out(self) -> Iterable[str]: ...

    def get_booster(self) -> _Step: ...

    def save_raw(self, raw_format: str) -> bytearray: ...


_kept_by: WeakKeyDictionary[_Step, list[dict[str, list[int]]]] = WeakKeyDictionary()
"""Booster of XGBoost -> its categories.  To export it for each request of a node takes too long."""


def values_expected_by(
    estimator: object, labels: Sequence[Hashable], with_texts: Collection[Hashable]
) -> dict[Hashable, ColumnValues]:
    """Return what an estimator says about the columns ``labels``, which it gets in this order.

    ``with_texts`` has those among them that are not of numbers.
    """
    search = _Search(labels, with_texts)
    with suppress(Exception):  # An estimator is any code.  What it does not say, pandas decides.
        search.follow(estimator, [_Source(label, is_direct=True) for label in labels])
    return search.found


def lists_values(estimator: object, labels: Sequence[Hashable]) -> bool:
    """Return False only if :func:`values_expected_by` finds nothing, whatever the cells are."""
    search = _Search(labels, ())
    with suppress(Exception):
        search.follow(estimator, [_Source(label) for label in labels])
    return search.has_lists or not labels


class _Search:
    """Walk through the steps of an estimator.  The first that speaks of a column counts."""

    def __init__(self, labels: Sequence[Hashable], with_texts: Collection[Hashable]) -> None:
        self._find, self._with_texts = ColumnFinder(labels), with_texts
        self.found: dict[Hashable, ColumnValues] = {}
        self.has_lists = False

    def follow(self, given: object, sources: _Sources) -> _Sources:
        """Note what a step says about its inputs, and return the sources of its outputs."""
        step = cast("_Step", given)
        if hasattr(step, "steps"):
            for _, inner in step.steps:
                sources = self.follow(inner, sources)
            return sources
        if _passes_through(step):
            return sources
        names = [*map(str, getattr(step, "feature_names_in_", ()))]
        if sources is None or len(sources) != getattr(step, "n_features_in_", len(sources)):
            sources = [_Source(self._find(name)) for name in names]
        if hasattr(step, "transformers_"):
            return self._follow_columns(step, sources, names)
        if hasattr(step, "statistics_"):  # An imputer can drop columns, and add some.
            by_name = dict(
                zip(names or (f"x{n}" for n in range(len(sources))), sources, strict=True)
            )
            return [by_name.get(name, _Source()) for name in step.get_feature_names_out()]
        for source, values in self._values_in(step, sources):
            self.has_lists = True
            if source.label is not None:
                self.found.setdefault(source.label, values._replace(is_direct=source.is_direct))
        for wrapped in _wrapped_in(step):
            self.follow(wrapped, sources)
        return None

    def _follow_columns(self, step: _Step, sources: list[_Source], names: list[str]) -> _Sources:
        """Follow each part of a ``ColumnTransformer``."""
        outputs: list[_Source] = []
        for name, part, selection in step.transformers_ if sources else ():
            place = step.output_indices_[name]
            if width := place.stop - place.start:
                own = self.follow(
                    part, [sources[at] for at in _selected(selection, names, sources)]
                )
                outputs += own if own and len(own) == width else [_Source()] * width
        return outputs

    def _values_in(
        self, step: _Step, sources: list[_Source]
    ) -> Iterable[tuple[_Source, ColumnValues]]:
        if not sources:
            return ()
        if hasattr(step, "categories_"):
            return zip(sources, (ColumnValues([*own]) for own in step.categories_), strict=True)
        if hasattr(step, "build_analyzer"):
            return [(sources[0], ColumnValues(is_free_text=True))]
        if hasattr(step, "get_booster"):
            return _of_xgboost(step.get_booster(), sources)
        booster = cast("_Step", getattr(step, "booster_", step))
        return self._of_lightgbm(booster, sources) if hasattr(booster, "pandas_categorical") else ()

    def _of_lightgbm(
        self, booster: _Step, sources: list[_Source]
    ) -> Iterator[tuple[_Source, ColumnValues]]:
        """Match LightGBM's lists to their columns, of which it keeps only the order."""
        lists = booster.pandas_categorical or []
        self.has_lists |= bool(lists)
        texts = {at for at, source in enumerate(sources) if source.label in self._with_texts}
        # This lacks ordered categories, and has what the user has named instead.
        declared = {*booster.params.get("categorical_column", ())}
        places = next((own for own in (texts, texts | declared) if len(own) == len(lists)), ())
        for at, own in zip(sorted(places), lists, strict=False):
            yield sources[at], ColumnValues(own, is_categorical=True)


def _of_xgboost(booster: _Step, sources: list[_Source]) -> Iterator[tuple[_Source, ColumnValues]]:
    """Yield the categorical columns, whose values XGBoost keeps from version 3.1 on."""
    if "c" not in (booster.feature_types or ()):
        return
    if booster not in _kept_by:
        model = json.loads(booster.save_raw("json"))["learner"]["gradient_booster"]
        _kept_by[booster] = model.get("gbtree", model)["model"]["cats"]["enc"]
    for source, kept in zip(sources, _kept_by[booster], strict=False):
        # Version 3.5 gives the bytes of names a key of their own.
        values, offsets = kept.get("utf8_bytes") or kept.get("values", []), kept.get("offsets")
        if offsets and not all(0 <= byte < 128 for byte in values):
            # Version 3.2 cuts the names in the wrong places if one is not ASCII.
            yield source, ColumnValues(is_categorical=True, unlisted=len(offsets) - 1)
        elif offsets:
            names = [bytes(values[start:end]).decode() for start, end in pairwise(offsets)]
            yield source, ColumnValues(names, is_categorical=True, refuses_others=True)
        elif values:
            yield source, ColumnValues(values, is_categorical=True, refuses_others=True)


def _passes_through(step: object) -> bool:
    """Return whether a step leaves a table as it is when the estimator predicts."""
    is_identity = type(step).__name__ == "FunctionTransformer" and not getattr(step, "func", None)
    return isinstance(step, str | None) or is_identity or hasattr(step, "fit_resample")


def _selected(selection: object, names: list[str], sources: list[_Source]) -> list[int]:
    """Return the positions of the columns that names, numbers, a slice or a mask select."""
    positions = np.arange(len(sources))
    if isinstance(selection, slice):
        start, stop = selection.start, selection.stop
        start = names.index(start) if isinstance(start, str) else start
        stop = names.index(stop) + 1 if isinstance(stop, str) else stop
        return [*positions[start:stop]]
    chosen = np.atleast_1d(np.asarray(selection))
    if chosen.dtype.kind in "biu":
        return [*positions[chosen]]
    position_of = {name: position for position, name in enumerate(names)}
    return [position_of[name] for name in chosen]


def _wrapped_in(step: object) -> list[object]:
    """Return the estimators that get the same columns as ``step``."""
    if hasattr(step, "n_estimators"):  # Each member of such an ensemble has its own columns.
        return []
    inner: object = next(
        (own for name in _WRAPPED if (own := getattr(step, name, None)) is not None), []
    )
    members = inner if isinstance(inner, list) else [inner]
    return [member[1] if isinstance(member, tuple) else member for member in members]
