"""Check that all nodes have one whole history, with the right labels.

Examples:
  poqi cluster audit lab
  poqi cluster audit lab --save lab.checkpoint
  poqi cluster audit lab --since lab.checkpoint --save lab.checkpoint
  poqi cluster audit lab --since lab.checkpoint --save lab.checkpoint --only-new

Keep the saved checkpoint away from the nodes: a later audit then shows that nothing in it was
changed or removed, even by all operators together.

Exit status: 0 the audit passes, 1 it fails, 3 something could not be checked, 4 no node answers.
"""

import argparse
import json
from collections.abc import Iterator
from pathlib import Path

from poqi.commands.cluster._history_options import (
    CLUSTER_HELP,
    add_file_option,
    iso_time,
    opened_history,
    read_note,
)
from poqi.options.common import seconds, whole_number_from
from poqi_cluster.history.audit import Audit, ReplicaAudit, audit
from poqi_cluster.history.checkpoint import SignedHead, base64
from poqi_cluster.history.ledger import Head
from poqi_cluster.history.reader import HistoryReader
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import FileKind
from poqi_common.output import check_writable, print_answer, stream_for_answer, write_result
from poqi_common.progress import StepProgress
from poqi_common.terminal import print_message, printable
from poqi_common.words import counted, inflected, joined
from poqi_core.version import format_fields
from poqi_traces.text.words import node_names

_WAIT = 10.0
"""Default seconds to wait for each node that is slow or lacks the latest entries."""


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument("cluster", type=Path, metavar="CLUSTER", help=CLUSTER_HELP)
    parser.add_argument(
        "--since", type=Path, metavar="CHECKPOINT", help="earlier head that the history must extend"
    )
    parser.add_argument(
        "--only-new",
        action="store_true",
        help="read only the entries after --since; --save then writes only if the audit passes",
    )
    parser.add_argument(
        "--save", type=Path, metavar="OUT", help="write the signed head, unless the audit fails"
    )
    parser.add_argument(
        "--wait",
        type=seconds,
        default=_WAIT,
        metavar="S",
        help=f"seconds to wait for each node that lags (default: {_WAIT:g})",
    )
    parser.add_argument(
        "--pruned",
        type=whole_number_from(0),
        default=0,
        metavar="N",
        help="accept that the entries before N are pruned, although the limits do not explain it",
    )
    add_file_option(parser)
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def run(arguments: argparse.Namespace) -> int:
    """Audit the history at all nodes, and print what was found at each."""
    if arguments.only_new and arguments.since is None:
        raise CommandError("--only-new needs --since, with the head that a full audit has saved")
    check_writable(arguments.save, FileKind.CHECKPOINT)
    try:
        saved = SignedHead.of(read_note(arguments.since)) if arguments.since else None
    except ValueError:
        raise CommandError(
            f"{arguments.since} is damaged, or is not a checkpoint; --save writes one"
        ) from None
    since = saved.head if saved else None
    with opened_history(arguments.cluster, arguments.file) as reader:
        if saved and saved.is_damaged(reader.keys):
            raise CommandError(
                f"{arguments.since} is damaged: its signatures do not match its head; use a copy "
                "of the file, or save a new head with a full audit"
            )
        with StepProgress(None, "entries") as progress:
            found = audit(
                reader,
                since,
                arguments.wait,
                progress.of,
                arguments.pruned,
                only_new=arguments.only_new,
            )
        lines = map(printable, _lines(found, reader, since))
        report = json.dumps(_fields(found, reader)) if arguments.json else "\n".join(lines)
    if arguments.json:
        print_answer(report, arguments.save)
    else:
        print_message(report, stream_for_answer(arguments.save))
    is_sound = found.verdict != "violated" and not found.doubt
    # The next audit of what is new would skip whatever this one could not check.
    may_save = found.verdict == "holds" if arguments.only_new else is_sound
    if arguments.save and reader.checkpoint and may_save:
        write_result(arguments.save, str(reader.checkpoint))
    return Exit.of_verdict(found.verdict)


def _fields(found: Audit, reader: HistoryReader) -> dict[str, object]:
    nodes = [
        {
            "name": node.replica.name,
            "violation": node.violation or None,
            "doubt": node.doubt or None,
            "entries": node.replica.extent.size,
            "first_leaf": node.replica.extent.first_leaf,
            "first_body": node.replica.extent.first_body,
            "checked": node.checked,
            "decisions": node.decisions,
            "labels": node.labels,
        }
        for node in found.nodes
    ]
    return {
        **format_fields(1, "schema"),
        "verdict": found.verdict,
        "origin": reader.cluster.history,
        "entries": reader.head.size if reader.checkpoint else None,
        "root": base64(reader.head.root) if reader.checkpoint else None,
        "checked": found.checked,
        "unchecked": found.unchecked,
        "not_reread": found.first_new,
        "until": iso_time(found.until) if found.until else None,
        "current": found.is_current,
        "violation": found.violation or found.stopped or None,
        "doubt": found.doubt or found.unknown or None,
        "left_out": reader.left_out(),
        "nodes": nodes,
    }


def _lines(found: Audit, reader: HistoryReader, since: Head[bytes] | None) -> Iterator[str]:
    for node in found.nodes:
        yield f"{node.replica.name}  {node.violation or node.doubt or _checked(node)}"
    if reader.checkpoint is not None:
        _, size, root = reader.head
        signers = node_names(reader.checkpoint.signers(reader.cluster))
        yield f"head: {counted(size, 'entry')} with the root {base64(root)}, signed by {signers}"
    if since is not None:
        extends = f"the history extends the earlier head of {counted(since.size, 'entry')}"
        yield found.violation or found.doubt or extends
    yield f"entries: {found.checked:,} checked, {found.unchecked:,} not checked"
    if found.first_new:
        yield (
            f"the first {counted(found.first_new, 'entry')} "
            f"{inflected(found.first_new, 'was', 'were')} not reread; only a full audit does that"
        )
    yield from reader.left_out()
    if found.until and not found.is_current:
        yield f"checked up to {iso_time(found.until)}; later decisions may be missing"
    yield _verdict(found)


def _verdict(found: Audit) -> str:
    if found.verdict == "holds":
        end = "the last decision" if found.is_current else "that time"
        if found.first_new:
            return (
                f"audit passed: all extend the earlier head alike up to {end}, and each new label "
                "that was checked follows from its signed votes"
            )
        return (
            f"audit passed: all have one history up to {end}, and each label that was checked "
            "follows from its signed votes"
        )
    if wrong := [node.replica.name for node in found.nodes if node.violation]:
        return f"audit failed: the history of {joined(wrong)} is wrong"
    if found.verdict == "violated":
        return f"audit failed: {found.stopped or 'the history does not extend the earlier head'}"
    unchecked = [node.replica.name for node in found.nodes if node.doubt]
    if found.doubt:
        unchecked.append("the earlier head")
    why = f"{joined(unchecked)} could not be checked" if unchecked else found.unknown
    return f"audit undetermined: nothing wrong was found, but {why}"


def _checked(node: ReplicaAudit) -> str:
    replica = node.replica
    told = (
        f"{counted(node.size, 'entry')}; {counted(node.labels, 'label')} "
        f"{inflected(node.labels, 'follows', 'follow')} from their votes"
    )
    if replica.extent.first_body:
        told += f"; votes before entry {replica.extent.first_body:,} are pruned"
    if replica.file is not None and str(replica.file) != replica.name:
        told += f"; it does not answer, so {replica.file} was read"
    return told
