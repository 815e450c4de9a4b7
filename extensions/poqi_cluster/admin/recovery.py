"""Recover from a lost quorum: make a new cluster from the remaining nodes, or from a backup.

Clients cannot verify that the new cluster continues the old one.  So the operator has to give every
client the new ``cluster.toml`` and ``epochs.json``.
"""

import secrets
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import nullcontext, suppress
from pathlib import Path
from typing import NamedTuple

from msgspec import structs

from poqi_cluster.admin.backup import NodeBackup, last_state, read_backups
from poqi_cluster.admin.folders import move_away, node_paths
from poqi_cluster.admin.membership import Operator
from poqi_cluster.admin.provision import (
    complete_model,
    create_node,
    known_limits,
    model_of,
    node_at,
    with_limits,
)
from poqi_cluster.auth import TOKEN_FILE, copy_clients, write_token
from poqi_cluster.config import (
    CERTIFICATES_FILE,
    NODE_FILE,
    ClusterDescription,
    Member,
    NodeFolder,
    read_cluster,
    read_node_file,
    write_node_file,
)
from poqi_cluster.errors import ClusterError, RunsError, trying_to
from poqi_cluster.history.ledger import origin_after
from poqi_cluster.history.pruning import Retention
from poqi_cluster.history.recorder import last_head
from poqi_cluster.membership.epochs import (
    Epochs,
    first_state,
    first_state_of,
    read_epochs,
    write_epochs,
)
from poqi_cluster.membership.keys import write_first_keys
from poqi_cluster.network.signatures import WireFormat
from poqi_cluster.network.wire import StateFrame
from poqi_cluster.storage.journal import (
    JOURNAL,
    has_run,
    latest_entries,
    latest_unsigned_ballot,
    latest_writer,
)
from poqi_cluster.storage.lock import lock_folder
from poqi_cluster.storage.outdated import UnprovedMarkError
from poqi_cluster.storage.records import MessageEntry
from poqi_common.errors import CommandError
from poqi_common.file_kinds import BACKUP_FILE
from poqi_common.ownership import inherit_owner
from poqi_core.protocols.rules import most_faults


class Recovered(NamedTuple):
    """Result of a recovery: the new cluster, and the folders of its nodes."""

    cluster: ClusterDescription
    sample: int
    """Number of the sample that the new cluster decides next."""
    stay: Mapping[int, NodeFolder]
    """Node number -> folder, for the nodes that keep their keys."""
    new: Mapping[int, NodeFolder]
    """Node number -> folder, for the nodes that replace lost ones."""


def recover(folder: Path, model: str | None, without: Collection[int]) -> Recovered:
    """Make a new cluster from the remaining nodes, if they are too few for a quorum.

    If this function is interrupted, it can be called again.

    Args:
        folder: the folder of the cluster, with the folders of the remaining nodes or their backups.
        model: the model to run on the nodes that replace lost ones.  If None, the model is inferred
            from the remaining nodes.
        without: the numbers of lost nodes that are not replaced.

    Raises:
        CommandError: enough nodes remain for the old cluster to continue; or nodes still run; or a
            number in ``without`` is wrong.
        ClusterError: a folder cannot be read or written.
    """
    if (folder / NODE_FILE).exists() or (folder / BACKUP_FILE).exists():
        raise CommandError(
            f"{folder} is the folder of a node; move it into the folder of the cluster, or into an "
            "empty one, and name that"
        )
    backups = read_backups(folder)
    _share_latest(folder, backups)
    operator = Operator(folder, is_gathered=True)
    before, copies = operator.cluster, operator.nodes()
    if _is_unused_recovery(operator):
        _check_that_a_quorum_is_lost(operator, copies)
    states, doubts = _states_of_survivors(operator)
    restored = {
        number: path
        for path, backup in backups.items()
        if (number := before.number_of(backup.key)) is not None and number not in states
    }
    if doubts and len(states) < before.config.nodes_needed:
        raise CommandError(
            f"nothing was changed.  {doubts[0]}.  If too few nodes are left for that, move the "
            f"folder out of {folder}, and repeat this command"
        )
    if not states and not restored:
        raise CommandError(
            f"{folder} has no node with an undamaged journal; copy the folders of the nodes that "
            "are left into it from their machines, or unpack a backup"
        )
    _check_that_a_quorum_is_lost(operator, states)
    if wrong := [number for number in without if number in states or number >= len(before.members)]:
        raise CommandError(f"--without {wrong[0]}: this node is not lost, or does not exist")
    if len(set(without)) == len(before.members):
        raise CommandError("--without leaves no node")
    current = [backup for backup in backups.values() if backup.epoch == before.epoch]
    known = [*states.values(), *(backup.state for backup in current)]
    latest = max(known or [first_state_of(folder, before)], key=lambda state: state.sample)
    models = {number: name for backup in current for number, name in backup.models.items()}
    found_head = last_head([*node_paths(folder), *backups], before.history)
    limits = known_limits(operator, (backup.limits for backup in backups.values() if backup.limits))
    members, old_numbers = list[Member](), list[int]()
    for number, member in enumerate(before.members):
        if number in without:
            continue
        old_numbers.append(number)
        if number in restored:
            member = _restore(operator, number, restored[number], backups[restored[number]], limits)
        elif number not in states:
            stored = model or complete_model(models.get(number, ""), number)
            its_model = stored or model_of(operator, number)
            path, member = create_node(operator, number, member.host, its_model)
            write_node_file(path, with_limits(read_node_file(path), limits))
            copy_clients(restored.values(), path)
        members.append(member)
    epochs = _new_epochs(before, members, latest, read_epochs(folder))
    epochs = structs.replace(epochs, last_head=found_head)
    write_epochs(folder, epochs, epochs.first)
    paths = Operator(folder).nodes()  # This also moves new folders to the places of lost ones.
    lost = {number: copy.path for number, copy in copies.items()} | restored
    for number in lost.keys() & without:
        move_away(lost[number])
    _share_latest(folder, {})
    for node in paths.values():
        (node.path / BACKUP_FILE).unlink(missing_ok=True)
    return Recovered(
        *(epochs.first, latest.sample),
        {number: paths[number] for number, old in enumerate(old_numbers) if old in states},
        {number: paths[number] for number, old in enumerate(old_numbers) if old not in states},
    )


def _is_unused_recovery(operator: Operator) -> bool:
    """Return whether the cluster was recovered already, and none of its folders has run since."""
    epochs, cluster = read_epochs(operator.folder), operator.cluster
    if epochs.start is None or epochs.first != cluster:
        return False
    for node in operator.nodes().values():
        with suppress(ClusterError):
            if has_run(node.path) and latest_writer(node.path / JOURNAL).epoch == cluster.epoch:
                return False
    return not read_backups(operator.folder)


def _states_of_survivors(operator: Operator) -> tuple[dict[int, StateFrame], list[str]]:
    """Map each remaining node to its last state, and keep only these as the operator's originals.

    A node without its journal could contradict itself, so it counts as lost.  So does a folder that
    has never run, or whose node the others have heard from later than its journal says.  Such a
    folder is a copy, and its keys are also on the machine that was lost.

    Returns:
        The states, and a sentence for each folder that only an unproved mark calls an old copy.

    Raises:
        CommandError: a node is still running.
    """
    folders, states, marked = operator.originals, {}, {}
    for number, node in folders.items():
        try:
            states[number] = last_state(node)
        except RunsError as error:
            raise CommandError(f"{error}; stop all nodes first") from None
        except UnprovedMarkError as error:
            marked[number] = str(error)
        except ClusterError:
            continue
    reached = _samples_reached(operator.cluster, [folders[number] for number in states])
    states = {number: one for number, one in states.items() if one.sample >= reached[number]}
    # The settings of a copy must not reach new nodes either.
    operator.originals = {number: folders[number] for number in states}
    doubts = []
    for number, doubt in marked.items():
        with suppress(ClusterError):  # A node whose journal is damaged is lost in any case.
            end = latest_unsigned_ballot(folders[number].path / JOURNAL)
            if end is None or end.state.sample >= reached[number]:
                doubts.append(doubt)
    return states, doubts


def _samples_reached(cluster: ClusterDescription, witnesses: Iterable[NodeFolder]) -> Counter[int]:
    """Return the sample that each node has reached, by its signature or by f+1 other journals."""
    wire, reached = WireFormat(cluster), Counter[int]()
    claims = defaultdict[int, Counter[int]](Counter)
    for witness in witnesses:
        for entry in reversed(latest_entries(witness.path)):
            if not isinstance(entry, MessageEntry) or not 0 <= entry.sender < len(cluster.members):
                continue
            node, sample = entry.sender, entry.frame.sample
            claims[node][witness.number] = max(claims[node][witness.number], sample)
            if sample > reached[node] and wire.proves(wire.signature_of_sender(entry.frame), node):
                reached[node] = sample
    for node, claimed in claims.items():
        vouched = sorted(claimed.values(), reverse=True)[cluster.faults :]
        reached[node] = max([reached[node], *vouched])
    return reached


def _restore(
    operator: Operator, number: int, path: Path, backup: NodeBackup, limits: Retention
) -> Member:
    """Turn the backup of a node into a new node with new keys, and return its public part.

    Raises:
        ClusterError: the folder cannot be written.
    """
    node = node_at(operator, number, operator.member(number).host, backup.model)
    node = node.with_settings(
        token=backup.token, listen=backup.listen, listen_http=backup.listen_http
    )
    file = with_limits(node.file, backup.limits or limits)
    with trying_to("write", path):
        write_first_keys(path, node._replace(file=file))
    return node.member


def _new_epochs(
    before: ClusterDescription, members: Sequence[Member], state: StateFrame, epochs: Epochs
) -> Epochs:
    """Return the ``epochs.json`` of a new cluster that replaces a cluster with too few nodes.

    ``state`` is the protocol state in which the new cluster begins.  ``epochs`` is the old
    cluster's ``epochs.json``, kept so that old certificates can be verified.
    """
    # All signatures cover the identity, so a node that still runs in the old cluster cannot sign
    # anything for the new one.
    cluster = structs.replace(
        before,
        identity=secrets.token_bytes(len(before.identity)),
        members=tuple(members),
        faults=most_faults(len(members)),
        epoch=before.epoch + 1,
    )
    if before.history:
        origin = origin_after(before.history, cluster.with_new_history().history, is_agreed=False)
        cluster = structs.replace(cluster, history=origin)
    return Epochs(cluster, start=first_state(before, cluster, state), earlier=epochs)


def _share_latest(folder: Path, backups: Mapping[Path, NodeBackup]) -> None:
    """Copy the newest list of members to the folders of the cluster and of all its nodes."""
    paths = [folder, *node_paths(folder)]
    known = {}
    for path in [*paths, *backups]:
        with suppress(ClusterError):
            known[path] = read_cluster(path)
    if not known:
        raise CommandError(f"{folder} is not the folder of a cluster: it has no cluster.toml")
    source = max(known, key=lambda path: known[path].epoch)
    latest, epochs = known[source], read_epochs(source)
    nodes = [path for path in known if path != folder]
    if nodes and not (folder / TOKEN_FILE).exists():  # Only folders of nodes are left.
        newest = max(nodes, key=lambda path: (known[path].epoch, has_run(path)))
        token = (backups.get(newest) or read_node_file(newest)).token
        write_token(folder, token)
        (folder / CERTIFICATES_FILE).touch()
        inherit_owner(folder / CERTIFICATES_FILE)
    for path in paths:
        if path not in known or known[path].epoch < latest.epoch:
            with suppress(RunsError), nullcontext() if path == folder else lock_folder(path):
                if path == folder or latest.number_of(read_node_file(path).public) is not None:
                    write_epochs(path, epochs, latest)


def _check_that_a_quorum_is_lost(operator: Operator, left: Collection[int]) -> None:
    """Refuse to make a new cluster while the old one can still decide.

    ``left`` contains the numbers of the remaining nodes, whose folders have a journal.

    Raises:
        CommandError: enough nodes remain, or a node still runs elsewhere.
    """
    members, needed = operator.cluster.members, operator.cluster.config.nodes_needed
    if len(left) >= needed:
        raise CommandError(
            f"{len(left)} of {len(members)} nodes are left, and {needed} are enough to decide: "
            "start them, and give the others new keys with poqi cluster replace.  If a folder is "
            f"only an old copy of a lost node, move it out of {operator.folder}"
        )
    if elsewhere := [number for number in operator.answering if number not in left]:
        raise CommandError(
            f"node {elsewhere[0]} runs elsewhere and is not lost: stop it, and copy its folder "
            f"into {operator.folder}"
        )
