"""Remove a node from a running cluster.

Examples:
  poqi cluster remove lab 4
  poqi cluster remove lab node4

Nodes with higher numbers move down by one: node 5 becomes node 4, but its folder is still
lab/node5.  A number can thus become ambiguous.  If the command asks which node you mean, name its
folder, or add --yes to remove the node that has this number now.
"""

import argparse
from pathlib import Path

from poqi.options.common import add_tolerance_option
from poqi_cluster.admin.nodes import remove
from poqi_cluster.errors import LeftError
from poqi_common.errors import Exit
from poqi_common.terminal import print_message
from poqi_common.words import counted


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("cluster", type=Path, metavar="CLUSTER", help="folder of the cluster")
    parser.add_argument("node", metavar="NODE", help="number or folder of the node")
    add_tolerance_option(parser)
    parser.add_argument(
        "--yes",
        action="store_true",
        help="remove the node with this number even if its folder has a different number",
    )


def run(arguments: argparse.Namespace) -> int:
    """Let the cluster decide that a node leaves."""
    try:
        left = remove(arguments.cluster, arguments.node, arguments.faults, is_sure=arguments.yes)
    except LeftError as error:
        print_message(str(error))
        return Exit.OK
    print_message(
        f"node {left.number} leaves; of {counted(left.members, 'node')} {left.faults} may lie"
    )
    if not left.faults:
        print_message(
            "one faulty node can now give wrong answers; to tolerate one, have at least 4 nodes"
        )
    if left.todo:
        print_message(left.todo)
    for number, folder in left.renumbered.items():
        print_message(f"{folder} is node {number} from now on")
    return Exit.OK
