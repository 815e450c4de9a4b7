"""Add a node to a running cluster.

Examples:
  poqi cluster add lab
  poqi cluster add lab --host 10.0.0.9 --model my_models:resnet

If the command says that the new node must be started first, start it, and run the command again.
"""

import argparse
from pathlib import Path

from poqi.options.common import add_tolerance_option, model_name, whole_number_from
from poqi_cluster.admin.folders import how_to_start
from poqi_cluster.admin.nodes import add
from poqi_common.errors import Exit
from poqi_common.terminal import print_message
from poqi_common.words import counted


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("cluster", type=Path, metavar="CLUSTER", help="folder of the cluster")
    parser.add_argument("--host", metavar="HOST", help="machine on which the new node runs")
    parser.add_argument(
        "--port",
        type=whole_number_from(1),
        metavar="P",
        help="its port for nodes; the port for clients is one higher",
    )
    parser.add_argument(
        "--model", type=model_name, metavar="MODULE:FUNCTION", help="model of the new node"
    )
    add_tolerance_option(parser)


def run(arguments: argparse.Namespace) -> int:
    """Create the folder of the new node, and let the cluster accept the node."""
    new = add(arguments.cluster, arguments.host, arguments.model, arguments.faults, arguments.port)
    takes_part = "is to take part" if new.todo else "takes part"
    print_message(f"node {new.number} {takes_part}; of {new.number + 1} nodes {new.faults} may lie")
    for remark in new.remarks:
        print_message(remark)
    if start := how_to_start(new.folder):
        print_message(start)
        if new.cluster.config.nodes_needed == new.number and not new.todo:
            print_message(f"until it runs, all {counted(new.number, 'other node')} must run")
    return Exit.OK
