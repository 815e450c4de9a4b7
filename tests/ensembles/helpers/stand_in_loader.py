"""A stand-in for ``torch.utils.data`` on NumPy's arrays, for the tests that run without torch.

It has only what torch documents for a loader in one process.  A test that is marked ``torch``
compares its batches with those of the real one.
"""

import numpy as np


class Tensor:
    """What PoQI uses of a ``torch.Tensor``."""

    def __init__(self, values):
        self.values = np.array(values)
        self.shape, self.ndim = self.values.shape, self.values.ndim
        self.dtype = f"torch.{self.values.dtype}"

    def __array__(self, dtype=None, copy=None):
        return self.values

    def __iter__(self):
        return map(Tensor, self.values)

    def detach(self):
        return self

    def cpu(self):
        return self

    def clone(self):
        return Tensor(self.values)

    def double(self):
        return Tensor(self.values.astype(np.float64))

    def is_floating_point(self):
        return self.values.dtype.kind == "f"

    def numpy(self):
        return self.values


class Dataset:
    pass


class IterableDataset(Dataset):
    pass


class Subset(Dataset):
    pass


def default_collate(items):
    first = items[0]
    if isinstance(first, dict):
        return {key: default_collate([item[key] for item in items]) for key in first}
    if isinstance(first, list | tuple):
        return [default_collate(column) for column in zip(*items, strict=True)]
    return items if isinstance(first, str) else np.stack(items)


class RandomSampler:
    pass


class BatchSampler:
    def __init__(self, sampler, batch_size, drop_last):
        self.sampler, self.batch_size, self.drop_last = sampler, batch_size, drop_last

    def __iter__(self):
        indices, size = [*self.sampler], self.batch_size
        end = len(indices) - len(indices) % size if self.drop_last else len(indices)
        return (indices[start : start + size] for start in range(0, end, size))


class DataLoader:
    def __init__(
        self,
        dataset,
        batch_size=1,
        sampler=None,
        batch_sampler=None,
        collate_fn=None,
        drop_last=False,
    ):
        self.dataset, self.drop_last = dataset, drop_last
        self.sampler = range(len(dataset)) if sampler is None else sampler
        if batch_sampler is None:
            batch_sampler = BatchSampler(self.sampler, batch_size, drop_last)
        self.batch_sampler = batch_sampler
        self.collate_fn = collate_fn or default_collate

    def __iter__(self):
        for indices in self.batch_sampler:
            if hasattr(self.dataset, "__getitems__"):
                yield self.collate_fn(self.dataset.__getitems__(indices))
            else:
                yield self.collate_fn([self.dataset[index] for index in indices])
