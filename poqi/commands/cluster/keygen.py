"""Make a node's keys on its own machine, before the cluster exists.

Examples:
  poqi cluster keygen node0 --host 10.0.0.1 --model my_models:resnet

The private keys stay in the new folder.  Give its member.toml, which is public, to whoever runs
poqi cluster create --member.  Then copy cluster.toml and token from the cluster's folder into this
one, and start the node.
"""

import argparse
from pathlib import Path

from poqi.options.common import model_name, whole_number_from
from poqi_cluster.admin.create import FIRST_PORT, MEMBER_FILE, create_keys
from poqi_cluster.errors import as_misuse
from poqi_common.errors import Exit
from poqi_common.terminal import print_message


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("folder", type=Path, metavar="FOLDER", help="folder to create")
    parser.add_argument(
        "--host", required=True, metavar="HOST", help="name or address of this machine"
    )
    parser.add_argument(
        "--model",
        type=model_name,
        required=True,
        metavar="MODULE:FUNCTION",
        help="model of the node, or address of a model server",
    )
    parser.add_argument(
        "--port",
        type=whole_number_from(1),
        default=FIRST_PORT,
        metavar="P",
        help=f"port for nodes; the port for clients is one higher (default: {FIRST_PORT})",
    )


def run(arguments: argparse.Namespace) -> int:
    """Create the folder of the node, and say what to do next."""
    folder: Path = arguments.folder
    with as_misuse():
        member = create_keys(folder, arguments.host.strip(" []"), arguments.port, arguments.model)
    print_message(f"{folder} has the keys of a node at {member.address}")
    print_message(f"give {folder / MEMBER_FILE}, which is public, to poqi cluster create --member")
    print_message(
        f"then copy cluster.toml and token into {folder}, and run: poqi cluster start {folder}"
    )
    return Exit.OK
