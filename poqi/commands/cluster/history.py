"""List what a cluster has decided, and which model said what.

Examples:
  poqi cluster history lab
  poqi cluster history lab --input lab/images/7.png
  poqi cluster history lab --since 2026-03-01 --until 2026-04-01 --out march.csv
  poqi evaluate --outputs march.csv
  poqi cluster history lab --policy lab.policy
  poqi cluster history lab --days 3650 --gigabytes 500

The history has the hash of each request, so --input finds a file that was sent as one request.
Decisions and their times are checked against a head that enough nodes have signed.

Exit status: 0 done, 1 a search finds nothing, 2 wrong options or no right to read, 4 no answer.
"""

import argparse
import codecs
import csv
import json
import math
import sys
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import nullcontext, suppress
from datetime import datetime
from pathlib import Path

from msgspec import UNSET

from poqi.commands.cluster._history_options import (
    CLUSTER_HELP,
    add_file_option,
    iso_time,
    opened_history,
)
from poqi.options.common import whole_number_from
from poqi_cluster.admin.history import set_limits, start_history
from poqi_cluster.client.inputs import load_inputs
from poqi_cluster.config import NO_LIMIT, ClusterDescription
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.checkpoint import policy_of
from poqi_cluster.history.claims import has_stopped
from poqi_cluster.history.listing import (
    Listed,
    ListedInput,
    ListedMembers,
    ListedModel,
    Listing,
    Selection,
)
from poqi_cluster.history.reader import HistoryReader
from poqi_cluster.history.tiles import KEYS_FILE, export_tiles
from poqi_cluster.inputs import as_sent, inputs_of, request_of
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import FileKind
from poqi_common.fileio import replacing
from poqi_common.output import STANDARD_STREAM, check_writable, print_answer, write_result
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.terminal import print_message, print_warnings, printable
from poqi_common.words import counted, joined
from poqi_core.version import format_fields
from poqi_ensembles.models.load import kind_of_digest

_LAST = 20
"""Default number of lines without a search."""

_NOT_BY_INPUT = (
    "; the history has only a hash of each whole request, so an input that was sent in a batch "
    "with others is not found alone: give --input a file with all of them in their order, or "
    "search by time"
)


def _time(text: str) -> float:
    try:
        return max(0.0, datetime.fromisoformat(text).timestamp())
    except ValueError, OverflowError, OSError:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not a time such as 2026-03-01, 2026-03-01T14:30 or 2026-03-01T14:30Z"
        ) from None


def _limit(text: str) -> float:
    with suppress(ValueError):
        if float(text) > 0:
            return min(float(text), NO_LIMIT)
    raise argparse.ArgumentTypeError(f"{text!r} is not a number above 0, or inf")


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    add = parser.add_argument
    add("cluster", type=Path, metavar="CLUSTER", help=CLUSTER_HELP)
    add(
        "--since", type=_time, metavar="TIME", help="list from this local time on: 2026-03-01T14:30"
    )
    add("--until", type=_time, metavar="TIME", help="list what was before this time")
    add("--input", type=Path, action="append", default=[], metavar="FILE", help="find this file")
    add("--text", action="append", default=[], metavar="TEXT", help="find this text")
    add("--last", type=whole_number_from(1), metavar="N", help=f"lines to list (default: {_LAST})")
    add_file_option(parser)
    add("--json", action="store_true", help="print one JSON object for each line")
    add("--out", type=Path, metavar="FILE", help="write all votes as a table for poqi evaluate")
    add("--tiles", type=Path, metavar="DIR", help="export it for other tools (C2SP tlog-tiles)")
    add("--policy", type=Path, metavar="FILE", help="write a policy that demands f+1 nodes (C2SP)")
    add("--days", type=_limit, metavar="N", help="let all nodes prune at this age from now on")
    add("--gigabytes", type=_limit, metavar="N", help="let all nodes prune beyond this size")
    add("--start", action="store_true", help="begin a history if the cluster has none")


def _selection(arguments: argparse.Namespace) -> Selection:
    try:
        sought = [*map(load_inputs, arguments.input), *(inputs_of([one]) for one in arguments.text)]
    except (ClusterError, ValueError) as error:
        raise CommandError(str(error)) from None
    requests = frozenset(request_of(one)[0] for inputs in sought for one in as_sent(inputs))
    since, until = arguments.since or 0.0, math.inf if arguments.until is None else arguments.until
    if since >= until:
        raise CommandError("--until must be later than --since")
    return Selection(since, until, requests or ())


def _is_search(arguments: argparse.Namespace, selection: Selection) -> bool:
    return selection != Selection() or arguments.since is not None


def _check_options(arguments: argparse.Namespace, selection: Selection) -> None:
    """Refuse options that do not go together."""
    has_limits = arguments.days or arguments.gigabytes
    of_whole = arguments.tiles, arguments.policy, arguments.start, has_limits
    out = arguments.out
    if sum(map(bool, (arguments.json, out, *of_whole))) > 1:
        raise CommandError("give only one of --json, --out, --tiles, --policy, --start and limits")
    if any(of_whole) and (_is_search(arguments, selection) or arguments.last):
        raise CommandError("that option is about the whole history; leave out the search")
    if out not in (None, STANDARD_STREAM) and out.suffix.lower() != ".csv":
        raise CommandError(f"the table is written as CSV; name {out.with_suffix('.csv')}")


def run(arguments: argparse.Namespace) -> int:
    """List, export or begin the history."""
    check_writable(arguments.out, FileKind.TABLE_OF_A_HISTORY)
    check_writable(arguments.policy, FileKind.POLICY)
    selection = _selection(arguments)
    _check_options(arguments, selection)
    if arguments.start:
        print_message(start_history(arguments.cluster))
        return Exit.OK
    if arguments.days or arguments.gigabytes:
        limits = arguments.days or UNSET, arguments.gigabytes or UNSET
        print_message(set_limits(arguments.cluster, limits))
        return Exit.OK
    with opened_history(arguments.cluster, arguments.file) as reader:
        if arguments.policy:
            return _write_policy(reader.cluster, arguments.policy)
        print_warnings("cluster history", list(_what_may_be_missing(reader)))
        if arguments.tiles:
            return _export(reader, arguments.tiles)
        return _list(reader, selection, arguments)


def _what_may_be_missing(reader: HistoryReader) -> Iterator[str]:
    yield from reader.left_out()
    silent = [replica.name for replica in reader.replicas if replica.is_silent]
    if silent and len(reader.readable()) <= reader.cluster.faults:
        yield f"{joined(silent)} did not answer in time, so entries may be missing"
    if has_stopped(reader):
        yield "the history lacks the latest decisions; poqi cluster audit says which"


def _list(reader: HistoryReader, selection: Selection, arguments: argparse.Namespace) -> int:
    """Print the selected lines or write their table, and return the exit status."""
    out = arguments.out
    is_search = _is_search(arguments, selection)
    listing = Listing(reader)
    listed: Iterable[Listed] = listing.selected(selection)
    if not is_search and (arguments.last or not out):
        listed = listing.latest(arguments.last or _LAST)
    elif arguments.last:
        listed = deque(listed, arguments.last)
    found = _write(listed, reader.cluster, out) if out else _print(listed, reader, arguments.json)
    if (is_search or out) and (pruned := listing.pruned_since(selection.since)):
        print_warnings("cluster history", [f"the entries before {pruned:,} are pruned"])
    if not found:
        why = _NOT_BY_INPUT if selection.requests else ""
        print_message(f"poqi cluster history: nothing was found{why}", file=sys.stderr)
    return Exit.OK if found or not is_search else Exit.VIOLATED


def _write_policy(cluster: ClusterDescription, out: Path) -> int:
    write_result(out, policy_of(cluster))
    quorum = f"{cluster.faults + 1} of the {counted(len(cluster.members), 'node')}"
    print_answer(f"{out} demands {quorum}; write it again after a membership change", out)
    return Exit.OK


def _export(reader: HistoryReader, folder: Path) -> int:
    keys, origin = folder / KEYS_FILE, reader.cluster.history.encode()
    is_export = keys.is_file() and keys.read_bytes().startswith(origin)
    if folder.exists() and not is_export and (not folder.is_dir() or any(folder.iterdir())):
        raise CommandError(f"{folder} exists, and is not an export of this history; name a new one")
    with StepProgress(None, "entries") as progress:
        export_tiles(reader, folder, progress.of)
    print_message(
        f"{folder} has the history up to its checkpoint of {counted(reader.head.size, 'entry')}"
    )
    return Exit.OK


def _print(listed: Iterable[Listed], reader: HistoryReader, as_json: bool) -> int:
    lines = 0
    for one in listed:
        lines += 1
        if as_json:
            where = {"entry": one.position, "time": iso_time(one.time)}
            print(
                json.dumps({**format_fields(1, "schema"), **where, **_fields(one, reader.cluster)})
            )
        else:
            time = datetime.fromtimestamp(one.time)
            print_message(printable(f"{time:%Y-%m-%d %H:%M:%S}  {_told(one, reader.cluster)}"))
    return lines


def _told(listed: Listed, cluster: ClusterDescription) -> str:
    match listed:
        case ListedMembers(_, _, epoch, nodes):
            return f"epoch {epoch} begins with {joined(nodes)}"
        case ListedModel(_, _, node, (name, digest)):
            hashed = f", {kind_of_digest(digest)} {digest}" if digest else ""
            return f"{node} declares the model {name}{hashed}"
    votes = (f"{voter.node} {cluster.class_name(label)}" for voter, label in listed.votes.items())
    return (
        f"sample {listed.sample}  request {listed.request.hex()[:8]}  "
        f"{cluster.class_name(listed.label)}  ({', '.join(votes) or 'no votes'})"
    )


def _fields(listed: Listed, cluster: ClusterDescription) -> dict[str, object]:
    match listed:
        case ListedMembers(_, _, epoch, nodes):
            return {"kind": "members", "epoch": epoch, "nodes": nodes}
        case ListedModel(_, _, node, (name, digest)):
            return {"kind": "model", "node": node, "model": name, "digest": digest}
    votes = [
        {"node": voter.node, "model": voter.model and voter.model.name, "label": label}
        | {"name": cluster.class_name(label)}
        for voter, label in listed.votes.items()
    ]
    decided = {"label": listed.label, "name": cluster.class_name(listed.label), "votes": votes}
    return {"kind": "input", "sample": listed.sample, "request": listed.request.hex(), **decided}


def _write(listed: Iterable[Listed], cluster: ClusterDescription, out: Path) -> int:
    """Write a row for each vote, and return the number of inputs."""
    inputs, models = 0, set[str]()
    try:
        with (
            TaskProgress("reading the history"),
            nullcontext(sys.stdout.buffer) if out == STANDARD_STREAM else replacing(out) as file,
        ):
            table = csv.writer(codecs.getwriter("utf-8")(file), lineterminator="\n")
            answer = "label" if cluster.decimals is UNSET else "number"
            table.writerow(("sample", "model", answer, "time", "request", f"agreed_{answer}"))
            for one in listed:
                if isinstance(one, ListedInput) and one.votes:
                    inputs += 1
                    agreed = "" if one.label is None else cluster.class_name(one.label)
                    decision = iso_time(one.time), one.request.hex(), agreed
                    for voter, label in one.votes.items():
                        models.add(model := str(voter))
                        table.writerow((one.sample, model, cluster.class_name(label), *decision))
    except BrokenPipeError:
        raise
    except OSError as error:
        raise CommandError(f"cannot write {out}: {error.strerror}", Exit.FAILED) from None
    print_answer(
        f"{out}: the votes of {counted(len(models), 'model')} on {counted(inputs, 'input')}", out
    )
    return inputs
