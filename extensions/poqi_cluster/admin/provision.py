"""Choose a new node's machine, ports, settings and keys, and create its folder.

Settings come from the running nodes and their original folders (:mod:`.membership`), because a copy
of a folder may be outdated.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from statistics import median_high

from msgspec import structs

from poqi_cluster import example_models
from poqi_cluster.admin.create import FIRST_PORT
from poqi_cluster.admin.folders import NEW, folder_of, move_away
from poqi_cluster.admin.membership import Operator
from poqi_cluster.auth import CLIENTS_FILE, copy_clients, read_token
from poqi_cluster.config import (
    NODE_FILE,
    Member,
    NodeFile,
    NodeFolder,
    host_and_port,
    read_node_file,
)
from poqi_cluster.errors import as_misuse, trying_to
from poqi_cluster.history.pruning import Retention, limits_of_nodes
from poqi_cluster.membership.keys import (
    NEXT_KEYS,
    NewNode,
    new_node,
    read_new_node,
    write_next_keys,
    write_node,
)
from poqi_cluster.monitoring.metrics import NodeStatus
from poqi_cluster.storage.lock import lock_folder
from poqi_common.errors import CommandError
from poqi_common.words import without_passwords

_EVERYWHERE = ("0.0.0.0", "::", "[::]", "*")
"""Values of the setting ``listen`` that hold on any machine."""


def only_host(operator: Operator) -> str:
    """Return the machine on which all nodes run.

    Raises:
        CommandError: the nodes run on several machines.
    """
    if len(operator.cluster.hosts) > 1:
        raise CommandError("the nodes run on several machines; add --host HOST")
    return operator.cluster.hosts.pop()


def _setting[Setting](
    operator: Operator, read: Callable[[NodeFolder | NodeStatus], Setting]
) -> dict[int, Setting]:
    """Map node numbers to the value of one setting, as far as it is known.

    Copies of folders fill the gaps, unless one of them has turned out to be outdated.
    """
    running = {number: read(one) for number, one in operator.answering.items() if one.model}
    facts = running | {number: read(one) for number, one in operator.originals.items()}
    copies = {number: read(one) for number, one in operator.nodes().items()}
    is_outdated = any(facts.get(number, copy) != copy for number, copy in copies.items())
    return facts if is_outdated else copies | facts


def known_models(operator: Operator) -> dict[int, str]:
    """Map node numbers to the model that each node runs or ran last, as far as it is known."""
    reports = Counter(
        (number, model)
        for status in operator.answering.values()
        for number, model in enumerate(status.models)
        if model and number not in operator.answering and number not in operator.originals
    )
    # A model is code, so f liars must not be able to choose it.
    declared = dict(report for report, times in reports.items() if times > operator.cluster.faults)
    # Nodes report no keys, so a model that has one in its address is known only from a folder.
    shown = _setting(operator, lambda one: without_passwords(one.model)) | declared
    folders = {**operator.nodes(), **operator.originals}
    return shown | {
        number: folder.model
        for number, folder in folders.items()
        if without_passwords(folder.model) == shown.get(number)
    }


def model_of(operator: Operator, number: int) -> str:
    """Return the model that node ``number`` runs, or should run.

    If its model is not known, it is inferred from the other nodes.  If they all run the same model,
    return that model.  If they run different example models, return the example model that the
    fewest nodes run.

    Raises:
        CommandError: the model cannot be inferred, or the values in its address are not known.
    """
    return complete_model(_infer_model(operator, number), number)


def complete_model(model: str, number: int) -> str:
    """Return the model of node ``number``, unless it is only known as a node has reported it.

    Raises:
        CommandError: a value in its address is masked.
    """
    if "***" in model:
        raise CommandError(
            f"node {number} has the model {model}, whose hidden values are not known on this "
            "machine; add --model MODEL"
        )
    return model


def _infer_model(operator: Operator, number: int) -> str:
    known = known_models(operator)
    new = {_number(operator, node): node.file.model for node in operator.new_nodes().values()}
    if number in known | new:
        return (known | new)[number]  # A command that is repeated keeps its choice.
    others = set(known.values())
    if len(others) == 1:
        return others.pop()
    if others and others <= {*example_models.NAMES}:
        used = [*new.values(), *known.values()]
        return min(example_models.NAMES, key=used.count)  # Nodes with the same model fail together.
    raise CommandError(
        f"the model of node {number} is not known on this machine; add --model MODEL"
    )


def known_limits(operator: Operator, others: Iterable[Retention] = ()) -> Retention:
    """Return the median of the nodes' limits for their history, and of some ``others``."""
    limits = [*limits_of_nodes(operator.nodes(), operator.answering), *others] or [Retention()]
    return Retention(*map(median_high, zip(*limits, strict=True)))


def with_limits(node: NodeFile, limits: Retention) -> NodeFile:
    """Return the settings of a node with these ``limits`` for its history."""
    return structs.replace(node, history_days=limits.days, history_gigabytes=limits.gigabytes)


def notes_on(operator: Operator, path: Path) -> Iterator[str]:
    """Yield lines about the settings of the new node in ``path``, for its operator to check."""
    node = read_node_file(path)
    listens = f", and listens at {node.listen}" if node.listen else ""
    model = without_passwords(node.model)
    yield f"it has the model {model}{listens}; {path / NODE_FILE} has its settings"
    has_clients = any(one.named_clients for one in operator.answering.values())
    if has_clients and not (path / CLIENTS_FILE).exists():
        yield f"copy {CLIENTS_FILE} into its folder from the machine of a running node"


def create_node(
    operator: Operator, number: int, host: str, model: str, port: int | None = None
) -> tuple[Path, Member]:
    """Create the folder of a new node, with its keys.

    The node can be started before the cluster accepts it.  If an interrupted command has already
    created the folder, this folder is used, since operators may have approved its keys.  ``model``
    is a ``module:function`` or a URL, and ``port`` is as for :func:`next_keys`.

    Returns:
        The folder, and the node as it will be listed among the members.

    Raises:
        CommandError: ``host`` is not a valid name or address of a machine.
        ClusterError: the folder cannot be written.
    """
    waiting = {
        path: node
        for path, node in operator.new_nodes().items()
        if _number(operator, node) == number
    }
    for path, node in waiting.items():
        its_host, its_port = host_and_port(node.member.address)
        if (its_host, node.file.model) == (host, model) and port in (None, its_port):
            return path, node.member
    new = node_at(operator, number, host, model, port)  # Refuse a bad address before any move.
    for path in waiting:
        with lock_folder(path):
            move_away(path)
    path = folder_of(number, operator.folder, operator.nodes())
    if path.exists():
        path = path.with_name(path.name + NEW)
        move_away(path)
    with trying_to("write", path):
        write_node(path, operator.cluster, new)
        operator.update(path)
        copy_clients((original.path for original in operator.originals.values()), path)
    return path, new.member


def _number(operator: Operator, node: NewNode) -> int:
    """Return the number that a new node gets if it is added now."""
    return min(node.file.number, len(operator.cluster.members))


def next_keys(operator: Operator, number: int, host: str, port: int | None) -> NewNode:
    """Create new keys for a node that is to be at ``host``, unless they are pending already.

    ``port`` is the node's port for other nodes; None to choose one as :func:`node_at` does.

    Raises:
        CommandError: the address is not valid, or another node has it.
        ClusterError: the folder cannot be written.
    """
    own = operator.originals[number]
    node = node_at(operator, number, host, own.model, port)
    pending = read_new_node(own.path / NEXT_KEYS)
    if pending is not None and pending.member.address == node.member.address:
        return pending  # Operators may have approved these keys.
    if node.member.address != operator.member(number).address:
        listen = own.listen if own.listen in _EVERYWHERE else ""
        node = node.with_settings(moves=True, listen=listen)
    write_next_keys(own.path, node)
    return node


def node_at(
    operator: Operator, number: int, host: str, model: str, port: int | None = None
) -> NewNode:
    """Create keys and settings for a new node at ``host``.

    By default, a node that replaces an old node on the same machine takes over the old node's
    addresses.  Any other node gets the next free ports.

    Raises:
        CommandError: the address is not valid, or another node has it.
    """
    cluster, originals = operator.cluster, list(operator.originals.values())
    addresses = [host_and_port(member.address) for member in cluster.members]
    stays = number < len(addresses) and addresses[number][0] == host
    stays = stays and port in (None, addresses[number][1])
    for other, (known, taken) in enumerate(addresses):
        if port is not None and other != number and known == host and abs(taken - port) < 2:
            raise CommandError(f"node {other} has the ports {taken} and {taken + 1} of {host}")
    free = max((taken + 2 for known, taken in addresses if known == host), default=FIRST_PORT)
    token = originals[0].token if originals else read_token(operator.folder)
    with as_misuse():
        node = new_node(
            cluster.name, number, host, FIRST_PORT if stays else port or free, model, token
        )
    node = node._replace(file=with_limits(node.file, known_limits(operator)))
    listens = _setting(operator, lambda one: (one.listen, one.listen_http))
    if stays:
        member = operator.member(number).with_keys_of(node.member)
        node = node._replace(member=member).with_settings(address=member.address, http=member.http)
        listens = {number: listens[number]} if number in listens else listens
    if len(set(listens.values())) == 1:  # For example, all nodes run in containers.
        listen, listen_http = next(iter(listens.values()))
        node = node.with_settings(listen=listen, listen_http=listen_http)
    return node
