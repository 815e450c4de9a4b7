"""Start a node, or all nodes of a cluster that are on this machine.

A node runs until Ctrl-C.  After a crash, start it again: it resumes where it stopped.
"""

import argparse
from pathlib import Path

from poqi_cluster.admin.supervisor import StartOptions, start
from poqi_cluster.models.worker import SECONDS

_EPILOG = """\
examples:
  poqi cluster start lab
  poqi cluster start lab/node0

Clients reach a node at the address http in cluster.toml: POST /v1/classify, GET /health, /metrics.
"""


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.epilog = _EPILOG
    parser.add_argument(
        "folder", type=Path, metavar="FOLDER", help="folder of a node, or of a cluster"
    )
    parser.add_argument(
        "--model-seconds",
        type=float,
        default=SECONDS,
        metavar="S",
        help=f"time limit of a model for a batch, after which it abstains (default: {SECONDS:g})",
    )
    parser.add_argument(
        "--listen",
        default="",
        metavar="HOST[:PORT]",
        help="address at which the node listens, if others reach it at another one, as in a "
        "container (0.0.0.0 for all addresses); the port for clients is one higher",
    )
    parser.add_argument(
        "--log", choices=("text", "json"), default="text", help="format of the log (default: text)"
    )


def run(arguments: argparse.Namespace) -> int:
    """Run one node, or all nodes in a folder, until Ctrl-C."""
    options = StartOptions(
        model_seconds=arguments.model_seconds,
        listen=arguments.listen,
        log_in_json=arguments.log == "json",
    )
    return start(arguments.folder, options)
