"""Show the state of each node of a cluster.

Examples:
  poqi cluster status lab

Exit status: 0 if enough nodes are reachable to make a decision, 4 if not.
"""

import argparse
import json
from dataclasses import asdict
from pathlib import Path

from poqi_cluster.admin.folders import node_folders
from poqi_cluster.client.cluster import Cluster
from poqi_cluster.client.readiness import answering
from poqi_cluster.errors import as_misuse
from poqi_cluster.history.pruning import Retention
from poqi_cluster.monitoring.metrics import HistoryStatus
from poqi_common.errors import Exit
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_message
from poqi_common.words import counted, without_passwords
from poqi_core.version import format_fields
from poqi_ensembles.models.load import kind_of_digest


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "cluster", type=Path, metavar="CLUSTER", help="folder of the cluster, or of a node"
    )
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def _history_line(history: HistoryStatus) -> str:
    told = f"history: {counted(history.entries, 'entry')}, {history.signed:,} under a signed head"
    told += f"; votes are kept from entry {history.first_body:,} on" if history.first_body else ""
    if history.days > 0:
        told += f"; {history.bytes / 1e6:,.1f} MB; {Retention(history.days, history.gigabytes)}"
    if history.has_gap:
        told += "; it is fetching those that it lacks"
    return told


def run(arguments: argparse.Namespace) -> int:
    """Ask each node for its status, and print it."""
    with as_misuse():
        cluster = Cluster(arguments.cluster, seconds=3.0)
    with TaskProgress("asking the nodes"):
        statuses = cluster.status()
    members = cluster.description.members
    if arguments.json:
        nodes = [
            {"node": node, "error": status} if isinstance(status, str) else asdict(status)
            for node, status in enumerate(statuses)
        ]
        print(json.dumps({**format_fields(1, "schema"), "nodes": nodes}))
    else:
        folders = node_folders(arguments.cluster, cluster.description)
        for node, (member, status) in enumerate(zip(members, statuses, strict=True)):
            if isinstance(status, str):
                print_message(f"node {node}  {status}")
            else:
                print_message(
                    f"node {node}  {member.http}  "
                    f"{counted(status.counts.labels, 'label')} since its start, "
                    f"outvoted on {status.counts.outvoted}; "
                    f"{counted(status.waiting, 'request')} waiting; "
                    f"connected to {counted(len(status.connected), 'node')}"
                )
                if status.model:
                    digest = status.model_digest
                    digest = digest and f" ({kind_of_digest(digest)} {digest[:12]})"
                    model = without_passwords(status.model)  # An earlier release sends it whole.
                    print_message(f"        model {model}{digest}; lag {status.lag}")
                if status.history.origin:
                    print_message(f"        {_history_line(status.history)}")
                for problem in status.problems:
                    print_message(f"        {problem}")
            if node in folders and folders[node].path.resolve().name != f"node{node}":
                print_message(f"        its folder is {folders[node].path}")
    needed = cluster.description.config.nodes_needed
    return Exit.OK if len(answering(statuses)) >= needed else Exit.FAILED
