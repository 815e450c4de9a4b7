"""Replace a node of a running cluster, if its disk or key was lost.

Examples:
  poqi cluster replace lab 2
  poqi cluster replace lab 2 --host 10.0.0.9 --model my_models:resnet

Node 2 gets a new folder with new keys.  If the old folder still exists, it is moved to
lab/replaced.
"""

import argparse
from pathlib import Path

from poqi.options.common import model_name, whole_number_from
from poqi_cluster.admin.folders import how_to_start
from poqi_cluster.admin.nodes import replace
from poqi_common.errors import Exit
from poqi_common.terminal import print_message


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("cluster", type=Path, metavar="CLUSTER", help="folder of the cluster")
    parser.add_argument("node", metavar="NODE", help="number or folder of the node")
    parser.add_argument("--host", metavar="HOST", help="machine on which the node runs from now on")
    parser.add_argument(
        "--port",
        type=whole_number_from(1),
        metavar="P",
        help="its port for nodes; the port for clients is one higher",
    )
    parser.add_argument(
        "--model", type=model_name, metavar="MODULE:FUNCTION", help="another model for the node"
    )


def run(arguments: argparse.Namespace) -> int:
    """Create the folder of the new node, and let the cluster accept it in place of the old one."""
    new = replace(
        arguments.cluster, arguments.node, arguments.host, arguments.model, arguments.port
    )
    print_message(f"node {new.number} {'gets' if new.todo else 'has'} new keys")
    for remark in new.remarks:
        print_message(remark)
    if start := how_to_start(new.folder):
        print_message(start)
    return Exit.OK
