"""Create a new cluster, with a folder and keys for each node.

Examples:
  poqi cluster create lab
  poqi cluster create lab --nodes 7 --model my_models:resnet --classes cat,dog,ship
  poqi cluster create lab --hosts 10.0.0.1,10.0.0.2,10.0.0.3,10.0.0.4
  poqi cluster create flats --model rents:forest --kind numbers
  poqi cluster create lab --member a.toml --member b.toml --member c.toml --member d.toml

Without --model, the nodes get small models that recognize handwritten digits, and the folder
contains some images to try.
With --hosts, copy lab/node0 to the first machine, lab/node1 to the second one, and so on.
With --member, each node has made its own keys (poqi cluster keygen), and lab has none.
"""

import argparse
from pathlib import Path

from poqi.options.common import add_tolerance_option, model_name, whole_number_from
from poqi_cluster.admin.create import FIRST_PORT, NODES, THIS_MACHINE, create, create_from_members
from poqi_cluster.errors import as_misuse
from poqi_cluster.models.labels import DECIMALS, MOST_DECIMALS, number_text
from poqi_cluster.network.sockets import listen_setting
from poqi_common.errors import CommandError, Exit
from poqi_common.terminal import print_message
from poqi_common.words import counted
from poqi_core.messages.message_limits import LARGEST_NUMBER
from poqi_traces.itf.file import MOST_NODES


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("folder", type=Path, metavar="FOLDER", help="folder to create")
    parser.add_argument(
        "--nodes",
        type=whole_number_from(1, MOST_NODES),
        metavar="N",
        help=f"number of nodes on this machine, up to {MOST_NODES:,} (default: {NODES})",
    )
    parser.add_argument(
        "--model",
        type=model_name,
        action="append",
        default=[],
        metavar="MODEL",
        help="module:function, hf:NAME, FILE.onnx, FILE.joblib, or the address of a model server "
        "(Open Inference Protocol); for all nodes, or repeat it for each node",
    )
    parser.add_argument("--classes", default="", metavar="A,B,...", help="names of the labels")
    parser.add_argument(
        "--kind",
        choices=("classes", "numbers"),
        default="classes",
        metavar="KIND",
        help="answers: classes for a vote, or numbers for a median (default: classes)",
    )
    parser.add_argument(
        "--decimals",
        type=int,
        choices=range(MOST_DECIMALS + 1),
        metavar="D",
        help=f"number of decimals of these numbers (default: {DECIMALS})",
    )
    parser.add_argument(
        "--hosts", metavar="A,B,...", help="machine of each node, by name or address"
    )
    parser.add_argument(
        "--member",
        type=Path,
        action="append",
        default=[],
        metavar="FILE",
        help="member.toml of a node, from poqi cluster keygen; repeat it for each node",
    )
    add_tolerance_option(parser)
    parser.add_argument(
        "--port",
        type=whole_number_from(1),
        default=FIRST_PORT,
        metavar="P",
        help=f"first port that the nodes use (default: {FIRST_PORT})",
    )
    parser.add_argument(
        "--listen",
        default="",
        metavar="HOST[:PORT]",
        help="address at which each node listens, if others reach it at another one, as in a "
        "container (0.0.0.0 for all addresses); the port for clients is one higher",
    )


def run(arguments: argparse.Namespace) -> int:
    """Create the folders of the cluster and of its nodes."""
    folder: Path = arguments.folder
    named = [host.strip(" []") for host in (arguments.hosts or "").split(",")]
    hosts = named if arguments.hosts else [THIS_MACHINE] * (arguments.nodes or NODES)
    if arguments.hosts and arguments.nodes not in (None, len(hosts)):
        raise CommandError(f"--hosts names {counted(len(hosts), 'node')}; leave out --nodes")
    models: list[str] = arguments.model
    classes = arguments.classes.split(",") if arguments.classes else ()
    decimals = _decimals(arguments)
    files: list[Path] = arguments.member
    given = arguments.hosts, arguments.nodes, models, arguments.listen, arguments.port != FIRST_PORT
    if files and any(given):
        raise CommandError(
            "with --member, each node has its address and model already; leave out --hosts, "
            "--nodes, --model, --port and --listen"
        )
    with as_misuse():
        listen_setting(arguments.listen)
        if files:
            cluster = create_from_members(folder, files, arguments.faults, classes, decimals)
        else:
            cluster = create(
                *(folder, hosts, models, arguments.faults, classes, arguments.port),
                *(arguments.listen, decimals),
            )
    print_message(
        f"{folder}: {counted(len(cluster.members), 'node')}, of which {cluster.faults} may lie"
    )
    if decimals is not None:
        most = number_text(LARGEST_NUMBER, decimals)
        print_message(
            f"answers are numbers with {counted(decimals, 'decimal')}, from -{most} to {most}"
        )
    if not cluster.faults:
        print_message("to tolerate a node that lies, create at least 4")
    if files:
        print_message(
            f"copy cluster.toml and token from {folder} into each node's folder, and start it"
        )
    elif not models:
        print_message(f"try: poqi cluster start {folder}")
        print_message(f"and: poqi cluster classify {folder} {folder / 'images' / '7.png'}")
    return Exit.OK


def _decimals(arguments: argparse.Namespace) -> int | None:
    """Return the number of decimals of numeric answers; None if the models answer with classes.

    Raises:
        CommandError: options contradict each other.
    """
    if arguments.kind == "classes":
        if arguments.decimals is not None:
            raise CommandError("--decimals needs --kind numbers")
        return None
    if arguments.classes:
        raise CommandError("--kind numbers has no classes; leave --classes out")
    if not arguments.model and not arguments.member:
        raise CommandError("the example models return classes, not numbers; name a --model")
    return DECIMALS if arguments.decimals is None else int(arguments.decimals)
