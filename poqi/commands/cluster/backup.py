"""Back up a cluster or a node, while the nodes keep running.

Examples:
  poqi cluster backup lab lab.tgz
  poqi cluster backup node0 node0.tgz

The backup has the settings, tokens and history of the nodes that run from the folder, but no
private keys.  To restore it after all nodes were lost:

  tar -xzf lab.tgz
  poqi cluster recover lab

To unpack the backup of a single node:

  mkdir lab; tar -xzf node0.tgz -C lab
"""

import argparse
from pathlib import Path

from poqi_cluster.admin.backup import back_up
from poqi_common.errors import Exit
from poqi_common.file_kinds import FileKind
from poqi_common.output import check_writable
from poqi_common.terminal import print_message, print_warnings
from poqi_traces.text.words import node_names


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "folder", type=Path, metavar="FOLDER", help="folder of the cluster, or of a node"
    )
    parser.add_argument("file", type=Path, metavar="FILE", help="archive to write, as tar and gzip")


def run(arguments: argparse.Namespace) -> int:
    """Write the backup, and say which nodes it has."""
    check_writable(arguments.file, FileKind.BACKUP)
    made = back_up(arguments.folder, arguments.file)
    print_message(
        f"{arguments.file} has {node_names(made.included)}, with tokens but no private keys"
    )
    print_warnings("cluster backup", made.damaged)
    if made.missing:
        print_message(
            f"it lacks {node_names(made.missing)}; one node is enough to recover the cluster"
        )
    return Exit.OK
