"""Back up a cluster or a node while it runs; :mod:`.recovery` makes a new cluster from the backup.

A backup has no private keys.  A node that was started from an old copy of its folder could
contradict what it has signed since, and without its key that is impossible.  In place of the keys
and the journal, the folder of each node has a ``backup.json`` with its settings and protocol state.
"""

import errno
import os
import shutil
import tarfile
from collections.abc import Mapping
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

from msgspec import Struct, json, structs

from poqi_cluster.admin.folders import REPLACED, node_paths
from poqi_cluster.admin.membership import Operator
from poqi_cluster.admin.provision import known_models
from poqi_cluster.config import CLUSTER_FILE, NODE_FILE, TLS_FILE, NodeFolder, read_node
from poqi_cluster.decision import DecidedBatch
from poqi_cluster.errors import ClusterError, DiskFullError
from poqi_cluster.history.damage import checked_parts
from poqi_cluster.history.pruning import Retention
from poqi_cluster.history.recorder import Recorder
from poqi_cluster.history.store import HISTORY_FILE, HISTORY_FILES, HistoryFile
from poqi_cluster.membership.epochs import EPOCHS_FILE, read_epochs, write_epochs
from poqi_cluster.membership.keys import NEXT_KEYS
from poqi_cluster.network.wire import StateFrame
from poqi_cluster.node.replica import CoreAndJournal
from poqi_cluster.node.requests import KeptForOthers
from poqi_cluster.storage.documents import FORMAT, read_json
from poqi_cluster.storage.journal import EARLIER_JOURNAL, JOURNAL, inodes
from poqi_cluster.storage.lock import LOCK
from poqi_common.errors import CommandError
from poqi_common.file_kinds import BACKUP_FILE
from poqi_common.fileio import replacing
from poqi_common.retry import TransientError, retry
from poqi_common.temporary_folder import temporary_folder
from poqi_core.version import __version__

_PRIVATE = {NODE_FILE, TLS_FILE}
"""Names of the files with private keys, which are left out wherever they are."""

_COPYING = 5.0
"""Seconds for which a copy is repeated if the node begins a new journal or epoch meanwhile."""


class NodeBackup(Struct, frozen=True):
    """Content of ``backup.json``: what a new node needs to take the place of an old one.

    Attributes:
        key: the public key of the old node.
        epoch: the epoch of ``state``.
        state: the protocol state in which the node began its last batch.
        models: node number -> model, for all nodes whose model was known.
        model: the model of the node; this and the next three are as in :class:`.NodeFile`.
        limits: the limits of its history; None in a backup of PoQI 0.4.
    """

    key: bytes
    epoch: int
    state: StateFrame
    models: dict[int, str]
    model: str
    token: str
    listen: str
    listen_http: str
    format: int = FORMAT
    poqi: str = __version__
    limits: Retention | None = None


class BackedUp(NamedTuple):
    """Numbers of the nodes that a backup has and lacks, and a sentence for each damaged file."""

    included: list[int]
    missing: list[int]
    damaged: list[str]


def back_up(folder: Path, file: Path) -> BackedUp:
    """Write the ``folder`` of a cluster or node to ``file``, as a gzipped tar archive.

    A damaged history is left out, and so is a node whose journal is damaged.

    Raises:
        CommandError: no node has run from ``folder``, or ``file`` cannot be written.
        ClusterError: the journals or the histories of all nodes are damaged; ``file`` is unchanged.
    """
    operator = Operator(folder, is_gathered=True, may_be_node=True)
    nodes = operator.originals
    if not nodes:
        raise CommandError(
            f"no node runs from {folder}, so it has no journal to back up; on the machine of a "
            f"node, name that node's folder: poqi cluster backup node0 {file.name}"
        )
    models, name = known_models(operator), Path(folder.resolve().name)
    included, damaged, has_history = [], list[str](), False
    try:
        with (
            temporary_folder(".backup", file.parent) as temporary,
            replacing(file, private=True) as stream,
            tarfile.open(fileobj=stream, mode="w:gz", compresslevel=1) as archive,
        ):
            # The archive may be written into the folder that it holds.
            own = {Path(path).resolve() for path in (temporary, stream.name, file)}
            if not operator.is_node:
                skipped = {path.name for path in node_paths(folder)} | {REPLACED}
                _add(archive, folder, name, skipped, own)
            for number, node in nodes.items():
                copy = temporary / str(number)
                try:
                    damaged += _copy_node(node.path, copy, models)
                except ClusterError as error:
                    damaged.append(f"node {number} is left out: {error}")
                    continue
                included.append(number)
                has_history |= (copy / HISTORY_FILE).exists() or not node.cluster.history
                place = name if operator.is_node else name / node.path.name
                changing = {LOCK, NEXT_KEYS, CLUSTER_FILE, EPOCHS_FILE}
                for pattern in f"{JOURNAL}*", f"{HISTORY_FILES}*":
                    changing |= {path.name for path in node.path.glob(pattern)}
                _add(archive, node.path, place, changing, own)
                for copied in sorted(copy.iterdir()):
                    archive.add(copied, place / copied.name)
                shutil.rmtree(copy)
            if damaged and not has_history:
                raise ClusterError(
                    f"{file} was not written, as no node is sound; {'; '.join(damaged)}"
                )
    except OSError as error:
        is_read = error.filename and Path(error.filename).is_relative_to(folder)
        what = f"copy {error.filename} to" if is_read else "write"
        raise CommandError(f"cannot {what} {file}: {error.strerror or error}") from None
    members = range(len(operator.cluster.members))
    return BackedUp(
        sorted(included), [number for number in members if number not in included], damaged
    )


def _add(
    archive: tarfile.TarFile, folder: Path, place: Path, skipped: set[str], own: set[Path]
) -> None:
    """Add a folder to an archive, without private keys, the names ``skipped`` and paths ``own``."""
    archive.add(folder.resolve(), place, recursive=False)
    for path in sorted(folder.iterdir()):
        if path.name in skipped | _PRIVATE or path.resolve() in own:
            continue
        with suppress(FileNotFoundError):  # The temporary file of an atomic write has gone.
            if path.is_dir() and not path.is_symlink():
                _add(archive, path, place / path.name, set(), own)
            elif not path.match(".*.new"):
                archive.add(path, place / path.name)


def _copy_node(path: Path, copy: Path, models: Mapping[int, str]) -> list[str]:
    """Write a consistent copy of what the node in ``path`` keeps changing into the folder ``copy``.

    The journal is copied first.  The copy of the history then shows the moment just after that,
    however long it takes, and however often the node begins a new journal meanwhile.

    Returns:
        A sentence for each history that is left out, as it is damaged.

    Raises:
        ClusterError: the journal or the settings are damaged.
        OSError: the copy cannot be written.
    """
    copy.mkdir()
    with temporary_folder(parent=copy.parent) as replayed:
        damaged = []
        node = retry(partial(_copy_journals, path, replayed), _COPYING)
        for history in sorted(path.glob(HISTORY_FILES), key=lambda file: file.name != HISTORY_FILE):
            if damage := _copy_history(history, replayed / history.name):
                damaged += [f"a history is left out: {damage}"]
        # Without its file, the journal would begin a history that lacks what the node had.
        is_kept = (replayed / HISTORY_FILE).exists()
        if node.cluster.history and not is_kept and not (path / HISTORY_FILE).exists():
            damaged.append(f"{path / HISTORY_FILE} is missing")
        try:
            state = last_state(structs.replace(node, path=replayed))
        except ClusterError as error:
            raise ClusterError(str(error).replace(str(replayed), str(path))) from None
        for kept in (
            *replayed.glob(HISTORY_FILES),
            replayed / CLUSTER_FILE,
            replayed / EPOCHS_FILE,
        ):
            if is_kept or kept.name != HISTORY_FILE:
                kept.rename(copy / kept.name)
    settings = node.model, node.token, node.listen, node.listen_http
    backup = NodeBackup(
        node.public, node.cluster.epoch, state, dict(models), *settings, limits=Retention.of(node)
    )
    (copy / BACKUP_FILE).touch(0o600)
    (copy / BACKUP_FILE).write_bytes(json.encode(backup) + b"\n")
    return damaged


def _copy_journals(path: Path, copy: Path) -> NodeFolder:
    """Copy the journals and the members of the node in ``path``, and return its settings.

    Raises:
        TransientError: a file is damaged, or the node has replaced one meanwhile.
    """
    journals = [path / EARLIER_JOURNAL, path / JOURNAL]
    try:
        before, node = inodes(path), read_node(path)
        write_epochs(copy, read_epochs(path), node.cluster)
        for journal in filter(Path.exists, journals):
            shutil.copy(journal, copy)
        if before != inodes(path) or not before[-1]:
            raise ClusterError(f"{path / JOURNAL} is missing")
    except (ClusterError, FileNotFoundError) as error:
        raise TransientError(ClusterError(str(error)), 0.5) from None
    return node


def _copy_history(history: Path, copy: Path) -> str:
    """Copy a history file and check the copy; return how it is damaged, or "" if it is sound.

    Raises:
        OSError: the disk is full.
    """
    try:
        with HistoryFile(history) as file:
            file.copy_to(copy)
        for _ in checked_parts(copy):
            pass
    except DiskFullError:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC)) from None
    except ClusterError as error:
        copy.unlink(missing_ok=True)
        return str(error).replace(str(copy), str(history))
    return ""


def last_state(folder: NodeFolder) -> StateFrame:
    """Return the protocol state in which a stopped node began its last batch.

    Its history gets the last decisions, which only the journal has if the node was killed.

    Raises:
        RunsError: the node is still running.
        ClusterError: the node's journal is lost or damaged.
    """
    decisions: list[DecidedBatch] = []
    core = CoreAndJournal(folder, lambda peers, data, soon: None, decisions.append, KeptForOthers())
    with closing(core), ExitStack() as opened:
        recorder = None
        with suppress(ClusterError):  # A node whose history is damaged is not lost.
            if folder.cluster.history:
                recorder = opened.enter_context(closing(Recorder(folder)))
        core.recover(recorder.next_sample if recorder else None)
        for decision in decisions:
            if recorder and decision.parts:
                recorder.record(decision, decision.answers(core.config))
        return core.batch_start


def read_backups(folder: Path) -> dict[Path, NodeBackup]:
    """Read the unpacked backups of nodes in the ``folder`` of a cluster, keyed by their folders.

    Raises:
        ClusterError: a backup is damaged, or was written by a later release.
    """
    files = sorted(folder.glob(f"*/{BACKUP_FILE}"))
    return {file.parent: read_json(file, NodeBackup) for file in files}
