"""Make a new cluster from survivors or a backup, after a large loss.

Examples:
  poqi cluster recover lab
  poqi cluster recover lab --without 3

First stop all remaining nodes, and copy their folders into the folder of the cluster.  They keep
their keys.  New nodes with new keys replace the lost ones.  Proofs of earlier answers stay valid.
If no node remains, unpack a backup (poqi cluster backup) first.
"""

import argparse
from pathlib import Path

from poqi.options.common import model_name, whole_number_from
from poqi_cluster.admin.recovery import recover
from poqi_cluster.history.pruning import Retention
from poqi_common.errors import Exit
from poqi_common.terminal import print_message
from poqi_common.words import counted, without_passwords


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("cluster", type=Path, metavar="CLUSTER", help="folder of the cluster")
    parser.add_argument(
        "--model", type=model_name, metavar="MODULE:FUNCTION", help="model of the new nodes"
    )
    parser.add_argument(
        "--without",
        type=whole_number_from(0),
        action="append",
        default=[],
        metavar="NODE",
        help="number of a lost node that is not replaced; repeatable",
    )


def run(arguments: argparse.Namespace) -> int:
    """Make a new cluster from the remaining nodes, and print what the operator must do next."""
    folder: Path = arguments.cluster
    made = recover(folder, arguments.model, arguments.without)
    members = counted(len(made.cluster.members), "node")
    print_message(f"{folder} is a new cluster of {members}, of which {made.cluster.faults} may lie")
    for number, node in made.stay.items():
        print_message(f"node {number} is kept: {node.path}")
    for number, node in made.new.items():
        model = without_passwords(node.model)
        print_message(f"node {number} is new: {node.path}, with the model {model}")
    print_message(
        f"it resumes after sample {made.sample - 1}: decisions that only the lost nodes knew are "
        "gone, so the most recent inputs can get different labels; earlier certificates stay "
        "valid"
    )
    if made.cluster.history:
        print_message(
            "a new history begins; the nodes keep the earlier one as history.ID.sqlite, which "
            "poqi cluster history and audit read with --file"
        )
        for limits in sorted({Retention.of(node) for node in made.new.values()}):
            print_message(
                f"new nodes prune at {limits}; poqi cluster history --days --gigabytes changes that"
            )
    print_message("give every client the new cluster.toml and epochs.json")
    print_message(f"start it: poqi cluster start {folder}")
    return Exit.OK
