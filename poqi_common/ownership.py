"""Give what root creates in the folder of a node or a cluster to the owner of that folder.

A node usually runs as a user of its own, and its operator types commands with ``sudo``.  The node
could not read a key that belongs to root.  Anywhere else, root's files stay root's.
"""

import errno
import os
from pathlib import Path

_MARKS = "node.toml", "cluster.toml"
"""Files by which the folder of a node or a cluster is known."""


def _is_root() -> bool:
    return hasattr(os, "geteuid") and os.geteuid() == 0


def inherit_owner(path: Path) -> None:
    """Give a new file or folder to the owner of its folder, if root made it in a node or cluster.

    Raises:
        OSError: the file is missing, or the disk fails.
    """
    if not _is_root():
        return
    folder = path.parent.resolve()
    if any((above / mark).exists() for above in (folder, *folder.parents) for mark in _MARKS):
        _give(path, folder.stat())


def inherit_owner_throughout(folder: Path) -> None:
    """Give a node or cluster that root has just created to the owner of the folder around it.

    Raises:
        OSError: the disk fails.
    """
    if _is_root():
        around = folder.resolve().parent.stat()
        # The content comes first: once a folder has changed hands, its owner can put links into it.
        for path in sorted((folder, *folder.rglob("*")), reverse=True):
            _give(path, around)


def _give(path: Path, folder: os.stat_result) -> None:
    found = path.lstat()
    # Through a link, the folder's owner could get a file that is kept somewhere else.
    has_other_names = found.st_nlink > 1 and not path.is_dir()
    if found.st_uid != 0 or folder.st_uid == 0 or has_other_names:
        return
    try:
        os.chown(path, folder.st_uid, folder.st_gid, follow_symlinks=False)
    except OSError as error:
        # Some file systems have no owners, and a container may not know this one.
        if error.errno not in (errno.EPERM, errno.EINVAL, errno.ENOTSUP):
            raise


def make_folder(folder: Path, mode: int = 0o777, *, exist_ok: bool = False) -> None:
    """Create a folder and any missing ones above it, each with :func:`inherit_owner`.

    Raises:
        OSError: the folder cannot be created.
    """
    if not folder.parent.exists():
        make_folder(folder.parent, exist_ok=True)
    if not (exist_ok and folder.is_dir()):
        folder.mkdir(mode)
        inherit_owner(folder)
