"""Batches of tensors for torch.  Networks that take the same images share one batch."""

from functools import cache
from operator import is_
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    from collections.abc import MutableMapping

    from torch import Tensor

_LARGE = 1 << 15
"""Number of values from which torch copies a tensor with several threads."""


def stack(tensors: list[Tensor]) -> Tensor:
    """Return a batch of detached tensors that never change.  A network may change the batch.

    To copy a batch of photos for each of seven networks takes a sixth of the time of decoding and
    preparing it.  So each gets a clone that is copied only if something writes to its memory.
    """
    import torch

    first, *others = tensors
    if not others or not all(one.dtype == torch.float32 and one.is_cpu for one in tensors):
        return torch.stack(tensors)
    known, batch = _last_batches().get(first, ([], first))
    if len(known) != len(others) or not all(map(is_, known, others, strict=True)):
        batch = _copy(tensors)
        _last_batches()[first] = others, batch
    return torch._lazy_clone(batch)


@cache
def _last_batches() -> MutableMapping[Tensor, tuple[list[Tensor], Tensor]]:
    """Return: a tensor, for as long as it lives -> the others in its last batch, and that batch."""
    from torch.utils.weak import WeakIdKeyDictionary

    batches: MutableMapping[Tensor, tuple[list[Tensor], Tensor]] = WeakIdKeyDictionary()
    return batches


def _copy(tensors: list[Tensor]) -> Tensor:
    import torch

    if tensors[0].numel() < _LARGE:
        return torch.stack(tensors)
    # For each tensor, torch would wait for its threads, whose cores are busy with the next images.
    batch = torch.empty(len(tensors), *tensors[0].shape, dtype=torch.float32, device="cpu")
    np.stack([one.numpy() for one in tensors], out=batch.numpy())
    return batch
