"""One pass over a ``DataLoader`` of torch, which shows the indices and the items of each batch."""

import sys
from collections.abc import Callable, Iterable, Iterator, Sequence, Sized
from contextlib import suppress
from copy import copy
from functools import partial
from itertools import islice, pairwise
from operator import index
from typing import NamedTuple, Protocol, SupportsIndex, TypeGuard, cast

from poqi_ensembles.models.data_sets.collation import is_array
from poqi_ensembles.models.data_sets.items import Item, item_of
from poqi_runner.errors import DataError


class Loader(Iterable[object], Protocol):
    """What PoQI reads of a ``DataLoader``."""

    dataset: object
    sampler: Iterable[object]
    batch_sampler: Iterable[object] | None
    collate_fn: Callable[[Sequence[object]], object]
    drop_last: bool


class OwnBatch(NamedTuple):
    """What the user's own code has made of some ``items``; these are None if they are unknown."""

    batch: object
    items: list[Item] | None = None


def is_of_torch(given: object, name: str) -> bool:
    """Return whether an object is of a class in ``torch.utils.data``, without importing torch."""
    module = sys.modules.get("torch.utils.data")
    return module is not None and isinstance(given, getattr(module, name))


def is_loader(given: object) -> TypeGuard[Loader]:
    """Return whether an object is a ``DataLoader``."""
    return is_of_torch(given, "DataLoader")


class LoaderPass:
    """The loader's own iteration, with its workers and its random numbers."""

    def __init__(self, loader: Loader, *, is_named: bool = False) -> None:
        """Prepare a pass; ``is_named`` is True if the user names a part of the items."""
        self._item_of = partial(item_of, is_named=is_named)
        self._loader = loader
        self._has_indices = not is_of_torch(loader.dataset, "IterableDataset")
        self._drawn: list[object] = []
        """What the sampler has given for each step: an index, or a list of them."""

    def __iter__(self) -> Iterator[list[Item] | OwnBatch]:
        """Yield the items of each step; or its batch, if torch's collation has not made that."""
        loader, torch_data = self._loader, sys.modules["torch.utils.data"]
        collates = loader.batch_sampler is not None
        name = "batch_sampler" if collates else "sampler"
        if type(loader).__iter__ is not torch_data.DataLoader.__iter__:
            steps = 0
            for batch in loader:
                steps += 1
                yield OwnBatch(batch) if collates or _is_batch(batch) else [self._item_of(batch)]
            if self._has_indices:  # Its pass cannot be watched, so another draw stands for it.
                self._drawn += islice(getattr(loader, name), steps)
            return
        twin = copy(loader)  # The user's object stays as it is.  A loader forbids most assignments.
        vars(twin).update(_iterator=None, persistent_workers=False, in_order=True, pin_memory=False)
        if self._has_indices:
            vars(twin)[name] = _WatchedSampler(getattr(loader, name), self._drawn)
        if collates:
            is_default = loader.collate_fn is torch_data.default_collate
            fetches_batches = self._has_indices and hasattr(loader.dataset, "__getitems__")
            collate = None if is_default else loader.collate_fn
            vars(twin)["collate_fn"] = _Collation(collate, fetches_batches, self._item_of)
            yield from self._choose_readings(cast("Iterable[_Step]", twin))
            return
        for step, item in enumerate(twin):
            has_several = self._has_indices and is_array(self._drawn[step])
            yield OwnBatch(item) if has_several or _is_batch(item) else [self._item_of(item)]

    def _choose_readings(self, steps: Iterable[_Step]) -> Iterator[list[Item] | OwnBatch]:
        """Tell by the first step whether ``__getitems__`` gives items, or the parts of a batch."""
        are_parts = False
        for number, step in enumerate(steps):
            if not isinstance(step, _FetchedList):
                yield step
                continue
            if number == 0:
                count = len(cast("Sized", self._drawn[0]))
                are_parts = step.rows == count and (step.entries != count or not step.are_alike)
            yield step.as_parts if are_parts else step.as_items

    def warnings(self, count: int, *, is_sorted: bool) -> Iterator[str]:
        """Yield how the ``count`` inputs of this pass differ from those of the data set.

        ``is_sorted`` is True if the collation has changed the order inside a batch.
        """
        indices, items = self._indices(), self._loader.dataset
        # A shuffle of few inputs can keep their order by chance, but the next pass will not.
        shuffles = is_of_torch(self._loader.sampler, "RandomSampler") and len(indices) > 1
        if shuffles or is_sorted or any(first >= second for first, second in pairwise(indices)):
            yield (
                "the DataLoader shuffles, sorts or repeats its inputs, so the answers and the true "
                "labels are in the order of this one pass; for the order of the data set, give its "
                "dataset"
            )
        seen = min(count, len({*indices}) or count)
        # The length of a stream can be an estimate.
        is_counted = isinstance(items, Sized) and (self._has_indices or self._loader.drop_last)
        if is_counted and seen < (total := len(cast("Sized", items))):
            why = "has drop_last=True, and " if self._loader.drop_last else ""
            yield (
                f"the DataLoader {why}gives only {seen:,} of {total:,} inputs; for all, give its "
                "dataset"
            )

    def _indices(self) -> list[int]:
        """Return the indices that were drawn; none if the data set has other keys."""
        steps = (step if is_array(step) or type(step) is tuple else [step] for step in self._drawn)
        with suppress(TypeError):
            return [index(key) for keys in steps for key in cast("Iterable[SupportsIndex]", keys)]
        return []


def _is_batch(item: object) -> bool:
    """Return whether a data set gives a batch of its own: inputs, and a class for each."""
    if not isinstance(item, tuple | list) or len(item) != 2:
        return False
    inputs, labels = item
    are_classes = getattr(labels, "ndim", 0) == 1 and "int" in str(labels.dtype)
    return are_classes and getattr(inputs, "ndim", 0) > 1 and len(inputs) == len(labels)


class _WatchedSampler:
    """Sampler that adds what another one gives to a list."""

    def __init__(self, sampler: Iterable[object], drawn: list[object]) -> None:
        self._sampler, self._drawn = sampler, drawn

    def __iter__(self) -> Iterator[object]:
        # Not a generator: a sampler that shuffles at once must draw its numbers at the usual time.
        return map(self._noted, self._sampler)

    def _noted(self, step: object) -> object:
        is_several = isinstance(step, list | range)
        self._drawn.append([*cast("Iterable[object]", step)] if is_several else step)
        return step


class _FetchedList(NamedTuple):
    """Both readings of a list from ``__getitems__``; a worker does not know the batch's size.

    Attributes:
        entries: the length of the list.
        rows: the length of its last entry.
        are_alike: True if the entries are of one kind, as items are.
    """

    as_items: list[Item] | OwnBatch
    as_parts: OwnBatch
    entries: int
    rows: int
    are_alike: bool


type _Step = list[Item] | OwnBatch | _FetchedList


class _Collation(NamedTuple):
    """Function that a loader, or its worker, calls in place of the user's ``own`` collation."""

    own: Callable[[Sequence[object]], object] | None
    fetches_batches: bool
    item_of: Callable[[object], Item]

    def __call__(self, items: Sequence[object]) -> _Step:
        if self.own is None:
            return list(map(self.item_of, items))
        if not isinstance(items, list):  # The data set has fetched a whole batch.
            return OwnBatch(self.own(items))
        entries = list(items)
        known = None
        # A collation can change the items, and can take what PoQI cannot.  Many skip None.
        with suppress(DataError):
            known = [self.item_of(item) for item in items if item is not None]
        batch = self.own(items)
        if batch is None:
            return []
        step: list[Item] | OwnBatch = OwnBatch(batch, known)
        if isinstance(batch, Sequence) and set(map(id, entries)).issuperset(map(id, batch)):
            step = list(map(self.item_of, batch))
        last = entries[-1] if entries else None
        if not (self.fetches_batches and (isinstance(last, list) or is_array(last))):
            return step
        are_alike = len(set(map(_describe_kind, entries))) == 1
        return _FetchedList(
            step, OwnBatch(batch), len(entries), len(cast("Sized", last)), are_alike
        )


def _describe_kind(entry: object) -> object:
    begins_with_text = isinstance(entry, list) and any(isinstance(v, str) for v in entry[:1])
    return type(entry), getattr(entry, "ndim", 0), begins_with_text
