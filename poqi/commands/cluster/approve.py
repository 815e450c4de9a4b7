"""Approve that nodes join or leave, as the operator of one node.

Examples:
  poqi cluster approve change.json node1
  poqi cluster approve change.json node1 --yes
  poqi cluster approve change.json lab --yes

The first command shows the change, and the second one approves it.  The third approves it with the
keys of all nodes in lab.  As soon as enough nodes have approved the change, it is sent to them.
"""

import argparse
from collections.abc import Iterator
from pathlib import Path

from poqi_cluster.admin.membership import ProposedChange
from poqi_cluster.config import ClusterDescription, limits_in_words
from poqi_common.errors import Exit
from poqi_common.terminal import print_message
from poqi_common.words import counted


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "file", type=Path, metavar="FILE", help="file with the change, from another operator"
    )
    parser.add_argument(
        "node",
        type=Path,
        metavar="NODE",
        help="folder of your node, or of the cluster for all keys in it",
    )
    parser.add_argument("--yes", action="store_true", help="approve the change")


def run(arguments: argparse.Namespace) -> int:
    """Show which nodes would join or leave a cluster; with ``--yes``, approve this change."""
    change = ProposedChange(arguments.file, arguments.node)
    if change.after is None:
        print_message("the nodes have decided this change already")
        return Exit.OK
    for line in _told(change.before, change.after):
        print_message(line)
    if not arguments.yes:
        print_message("approve it with --yes")
        return Exit.OK
    missing, is_decided = change.approve()
    if missing > 0:
        print_message(f"{missing} more must approve it; give them {arguments.file}")
    else:
        print_message(
            "the nodes have decided it" if is_decided else "the nodes have not decided it yet"
        )
    return Exit.OK


def _told(before: ClusterDescription, after: ClusterDescription) -> Iterator[str]:
    """Yield a line for each node that joins or leaves a cluster.

    If the number of tolerated liars changes, a final line gives the new number.
    """
    for number, member in enumerate(before.members):
        if after.number_of(member.key) is None:
            yield f"node {number} at {member.address} leaves"
    for number, member in enumerate(after.members):
        if before.number_of(member.key) is None:
            keys = f"new keys, {member.fingerprint}"
            yield f"node {number} at {member.address} takes part with {keys}"
        elif member not in before.members:
            yield f"node {number} gets another address or TLS certificate, at {member.address}"
    if after.history != before.history:
        instead = ", and give up the old one" if before.history else ""
        yield f"the nodes begin a history{instead}"
    if after.history_limits != before.history_limits:
        yield f"the nodes prune their history at {limits_in_words(after.history_limits)}"
    if after.faults != before.faults:
        yield f"{counted(after.faults, 'node')} may lie instead of {before.faults}"
