"""Move a node to another address.

Examples:
  poqi cluster move lab 2 --host 10.0.0.9
  poqi cluster move node2 --host 10.0.0.9 --port 7200

To move a node to another machine, stop it, copy its folder there, and name that folder.  The node
keeps its settings and history.  It gets new keys, so the folder that is left behind is worthless.
"""

import argparse
from pathlib import Path

from poqi.options.common import whole_number_from
from poqi_cluster.admin.folders import how_to_start
from poqi_cluster.admin.nodes import move
from poqi_common.errors import CommandError, Exit
from poqi_common.terminal import print_message


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "cluster", type=Path, metavar="FOLDER", help="folder of the node, or of the cluster"
    )
    parser.add_argument(
        "node", nargs="?", metavar="NODE", help="number or folder of the node in a cluster's folder"
    )
    parser.add_argument("--host", metavar="HOST", help="new host name or address")
    parser.add_argument(
        "--port",
        type=whole_number_from(1),
        metavar="P",
        help="new port for nodes; the port for clients is one higher",
    )


def run(arguments: argparse.Namespace) -> int:
    """Let the cluster accept the new address of the node."""
    if arguments.host is None and arguments.port is None:
        raise CommandError("name the new address with --host, --port or both")
    node = move(arguments.cluster, arguments.node, arguments.host, arguments.port)
    for remark in node.remarks:
        print_message(remark)
    if start := how_to_start(node.folder):
        print_message(start)
    return Exit.OK
