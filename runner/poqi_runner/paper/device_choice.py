"""Choose the device: the GPU if available, unless the user names another."""

import torch

from poqi_runner.data_errors import DataError


def device_named(name: str | None) -> torch.device:
    """Return the device that the user named; by default the GPU, or the CPU if there is no GPU.

    ``name`` is ``cpu`` or ``cuda``; None for the default.

    Raises:
        DataError: the user named a GPU, but there is none.
    """
    has_gpu = torch.cuda.is_available()
    if name == "cuda" and not has_gpu:
        raise DataError("there is no CUDA device here; leave --device out, or use cpu")
    return torch.device(name or ("cuda" if has_gpu else "cpu"))
