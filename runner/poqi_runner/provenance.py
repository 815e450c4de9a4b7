"""Provenance note in files that PoQI writes: format version, machine, package versions."""

import hashlib
import platform
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from poqi_core.version import why_unreadable
from poqi_runner.errors import DataError

if TYPE_CHECKING:
    import torch

type Json = bool | int | float | str | list[Json] | dict[str, Json] | None
"""Value that can be written as JSON."""

Note = dict[str, Json]
"""Metadata that PoQI stores in a file: the format version, and the program, settings and data that
produced the file."""

FORMAT = 1
"""Version of the file format for outputs, weights and experiment results."""


def check_format(note: object, path: Path) -> None:
    """Check that this version of PoQI supports the format of a file that PoQI wrote.

    ``note`` is the :data:`Note` in the file.

    Raises:
        DataError: a newer version of PoQI wrote the file in an unknown format.
    """
    reason = why_unreadable(note, FORMAT) if isinstance(note, dict) else None
    if reason is not None:
        raise DataError(f"{path} cannot be used: {reason}")


def digest(path: Path) -> str:
    """Compute the SHA-256 of a file, in hexadecimal."""
    with path.open("rb") as stream:
        return hashlib.file_digest(stream, "sha256").hexdigest()


def machine_and_versions(device: torch.device) -> Note:
    """Describe the machine and the versions of the installed packages.

    Results can differ in their last bits between machines or versions.
    """
    # Lazy imports: only training and inference need them, and torch may not be installed.
    from importlib.metadata import version

    import torch

    return {
        "device": torch.cuda.get_device_name(device) if device.type == "cuda" else device.type,
        "threads": torch.get_num_threads(),
        "versions": {
            "python": platform.python_version(),
            **{package: version(package) for package in ("numpy", "torch")},
        },
        "machine": {"system": sys.platform, "architecture": platform.machine()},
    }
