"""Default limits on the cores and the memory that a search may use.

A container or a batch system often allows less than the machine has.
"""

import os
from collections.abc import Iterator
from contextlib import suppress
from math import ceil
from pathlib import Path

import psutil

_CONTROL_GROUPS, _GROUPS_OF_THIS_PROCESS = Path("/sys/fs/cgroup"), Path("/proc/self/cgroup")
"""The root of Linux's cgroup file system, and the file that lists the cgroups of this process."""

_MEMORY_FILES = (
    ("memory.max", "memory.current", ""),
    ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_"),
)
"""For cgroups of version 2 and 1: the limit, the usage, and the prefix in ``memory.stat``."""


def cores() -> int:
    """Return the number of cores that this process may use."""
    allowed = os.process_cpu_count() or 1
    quotas = [*_limits("cpu.max"), *_limits("cpu.cfs_quota_us", "cpu.cfs_period_us")]
    return min([allowed, *(ceil(quota / period) for quota, period in quotas if quota > 0)])


def occupied_kibibytes() -> int:
    """Return the resident memory of this process, in KiB."""
    return int(psutil.Process().memory_info().rss) // 1024


def affordable_mebibytes() -> int:
    """Return the memory that this process may occupy, in MiB.

    This is the memory that the process occupies already, plus three quarters of the free memory.
    """
    occupied = occupied_kibibytes()
    free = [psutil.virtual_memory().available // 1024]
    for folder in _groups():
        for limit, usage, prefix in _MEMORY_FILES:
            with suppress(OSError, ValueError):  # The group has no such limit.
                allowed = int((folder / limit).read_text()) // 1024
                free.append(allowed - max(occupied, _used_kibibytes(folder, usage, prefix)))
    return (occupied + max(0, min(free)) * 3 // 4) // 1024


def _used_kibibytes(group: Path, usage: str, prefix: str) -> int:
    """Return what all processes of a cgroup use, without the caches that Linux can drop."""
    # The slab has the cached directory entries and inodes.
    caches = f"{prefix}active_file", f"{prefix}inactive_file", "slab_reclaimable"
    used = 0
    with suppress(OSError, ValueError):
        used = int((group / usage).read_text())
        for line in (group / "memory.stat").read_text().splitlines():
            name, _, size = line.partition(" ")
            used -= int(size) if name in caches else 0
        # Version 1 has only the sum of the kernel's memory, which is mostly that slab if large.
        used -= int((group / "memory.kmem.usage_in_bytes").read_text())
    return used // 1024


def share_of_memory(mebibytes: int, processes: int) -> int:
    """Divide ``mebibytes`` equally among ``processes``, and return one share in KiB."""
    return mebibytes * 1024 // processes


def _limits(*names: str) -> Iterator[list[int]]:
    """Yield the numbers in the files ``names``, for each of the :func:`_groups`.

    A cgroup is skipped if one of the files is missing or says "max" (no limit).
    """
    for folder in _groups():
        with suppress(OSError, ValueError):
            yield [int(word) for name in names for word in (folder / name).read_text().split()]


def _groups() -> Iterator[Path]:
    """Yield the folder of each cgroup of this process, and of its ancestors."""
    if not _GROUPS_OF_THIS_PROCESS.exists():
        return
    for line in _GROUPS_OF_THIS_PROCESS.read_text("utf-8").splitlines():
        _, controllers, path = line.split(":", 2)
        top = _CONTROL_GROUPS / controllers
        group = top / path.lstrip("/")
        for folder in (group, *group.parents):
            yield folder
            if folder == top:
                break
