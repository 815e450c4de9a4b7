"""A decoded image that several networks take, so that equal steps prepare it only once."""

import sys
from typing import TYPE_CHECKING, cast

import numpy as np

from poqi_ensembles.models.model import ImageKind, ImageSteps, is_out_of_memory
from poqi_runner.arrays import AnyArray

if TYPE_CHECKING:
    import torch

_KINDS = {(grey, deep): ImageKind(grey, deep) for grey in (False, True) for deep in (False, True)}


class SharedImage:
    """Pixels with their colours last, and all that steps have made of them.

    What it returns belongs to all networks, so each must get a copy.
    """

    __slots__ = ("_prepared", "_tensors", "kind", "nbytes", "pixels")

    def __init__(self, pixels: AnyArray) -> None:
        self.pixels, self.nbytes = pixels, pixels.nbytes
        self.kind = _KINDS[pixels.shape[2:] < (3,), pixels.dtype == np.uint16]
        self._prepared: dict[str, object] = {}
        self._tensors: dict[str, torch.Tensor] = {}

    def prepare(self, steps: ImageSteps) -> None:
        """Take the steps unless that is done.  A failure is kept for :meth:`get`."""
        if steps.key in self._prepared:
            return
        try:
            prepared = steps.apply(self.pixels)
        except (Exception, SystemExit) as error:  # The steps can be any code of the user's.
            prepared = error
        self._prepared[steps.key] = prepared
        parts = prepared.values() if isinstance(prepared, dict) else [prepared]
        self.nbytes += sum(getattr(part, "nbytes", 0) for part in parts)

    def get(self, steps: ImageSteps) -> object:
        """Return what the steps make of the image, or raise their error."""
        self.prepare(steps)
        prepared = self._prepared[steps.key]
        if isinstance(prepared, BaseException):
            if is_out_of_memory(prepared):  # Another try may succeed.
                del self._prepared[steps.key]
            raise prepared.with_traceback(None)
        return prepared

    def get_tensor(self, steps: ImageSteps) -> torch.Tensor:
        """Return the same as a tensor of torch, which must have been imported."""
        if (tensor := self._tensors.get(steps.key)) is None:
            # The object is new even if the steps return an old one, so it ends with this image.
            tensor = cast("torch.Tensor", sys.modules["torch"].as_tensor(self.get(steps)).detach())
            self._tensors[steps.key] = tensor
        return tensor


def image_in(value: object) -> AnyArray | None:
    """Return an input with its colours last, if it is an image of 8 or 16 bits."""
    is_whole = isinstance(value, np.ndarray) and value.dtype in (np.uint8, np.uint16)
    if not isinstance(value, np.ndarray) or not is_whole or value.ndim not in (2, 3):
        return None
    has_colours_first = value.ndim == 3 and value.shape[0] in (1, 3) and value.shape[2] > 4
    return value.transpose(1, 2, 0) if has_colours_first else value


def as_shared(value: object) -> object:
    """Return an image as a :class:`SharedImage`, and any other input as it is."""
    if isinstance(value, SharedImage) or (pixels := image_in(value)) is None:
        return value
    return SharedImage(pixels)
