"""Give a running node new keys, in case the old ones were copied.

Examples:
  poqi cluster rotate lab 2
  poqi cluster rotate node2

The keys are made in the folder from which the node runs, so run this on the node's machine.
Afterwards, signatures with the old keys no longer count, and the old keys are deleted.
"""

import argparse
from pathlib import Path

from poqi_cluster.admin.nodes import rotate
from poqi_common.errors import Exit
from poqi_common.terminal import print_message


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "cluster", type=Path, metavar="FOLDER", help="folder of the node, or of the cluster"
    )
    parser.add_argument(
        "node", nargs="?", metavar="NODE", help="number or folder of the node in a cluster's folder"
    )


def run(arguments: argparse.Namespace) -> int:
    """Create new keys for the node, and let the cluster accept them."""
    node = rotate(arguments.cluster, arguments.node)
    print_message(f"node {node.number} {'gets' if node.todo else 'has'} new keys")
    for remark in node.remarks:
        print_message(remark)
    return Exit.OK
