"""Let a cluster classify images, texts or records.

Examples:
  poqi cluster classify lab lab/images/7.png
  poqi cluster classify lab cat.png --save cat.cert
  poqi cluster classify lab --text "I would buy it again"

FILE is an image, or holds several inputs: along the first axis of an array (.npy), one text per
line (.txt), one JSON value per line (.jsonl), or in a JSON list (.json).  An answer is accepted
only if so many nodes have signed it that at least one of them must be honest.

Exit status: 0 done, 2 wrong options or files, 3 the nodes agree on no label, 4 no answer.
"""

import argparse
import json
import sys
from functools import partial
from pathlib import Path
from time import perf_counter

from poqi.options.common import seconds
from poqi_cluster.certificate import certificate_text
from poqi_cluster.client.cluster import Answer, Cluster, answer_fields
from poqi_cluster.client.inputs import load_inputs
from poqi_cluster.client.readiness import LOADING, wait_for_answer
from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import Inputs, inputs_of
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import FileKind
from poqi_common.output import check_writable, print_answer, stream_for_answer, write_result
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_message
from poqi_core.version import format_fields
from poqi_traces.text.words import node_names


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "cluster", type=Path, metavar="CLUSTER", help="folder of the cluster, or of a node"
    )
    parser.add_argument("files", type=Path, nargs="*", metavar="FILE", help="file with inputs")
    parser.add_argument(
        "--text", action="append", default=[], metavar="TEXT", help="text to classify; repeatable"
    )
    parser.add_argument(
        "--save",
        type=Path,
        metavar="OUT",
        help="write the proof of the answer, for poqi cluster verify",
    )
    parser.add_argument(
        "--wait",
        type=seconds,
        default=LOADING,
        metavar="S",
        help=f"seconds to wait while nodes load their models (default: {LOADING:g})",
    )
    parser.add_argument(
        "--json", action="store_true", help="print one JSON object for each file or text"
    )


def _answer(cluster: Cluster, inputs: Inputs, wait: float) -> Answer:
    """Query the cluster, and print a notice while waiting for its nodes to start.

    Raises:
        ClusterError: there is no answer after ``wait`` seconds.
    """
    with TaskProgress("waiting for an answer") as line:

        def say() -> None:
            line.clear()
            print_message(
                f"poqi cluster classify: waiting up to {wait:g} s for the nodes", file=sys.stderr
            )

        return wait_for_answer(partial(cluster.classify, inputs), wait, say)


def run(arguments: argparse.Namespace) -> int:
    """Ask for the labels of each file and text, and print them."""
    files: list[Path] = arguments.files
    save: Path | None = arguments.save
    texts: list[str] = arguments.text
    if not files and not texts:
        raise CommandError("name a file, or give a --text")
    if save is not None and len(files) + len(texts) > 1:
        raise CommandError("--save keeps one certificate; name one file or --text")
    check_writable(save, FileKind.CERTIFICATE)
    try:
        cluster = Cluster(arguments.cluster)
        asked = [("file", str(file), load_inputs(file)) for file in files]
        asked += [("text", text, inputs_of([text])) for text in texts]
    except (ClusterError, ValueError) as error:
        raise CommandError(str(error)) from None
    status = Exit.OK
    for kind, what, inputs in asked:
        began = perf_counter()
        answer = _answer(cluster, inputs, arguments.wait)
        milliseconds = 1000 * (perf_counter() - began)
        if arguments.json:
            fields = {**format_fields(1, "schema"), kind: what, **answer_fields(answer)}
            print_answer(json.dumps(fields), save)
        else:
            said = _told(what, answer, cluster.description.faults, milliseconds)
            print_message(said, stream_for_answer(save))
        if not _has_label(answer):
            status = Exit.UNDETERMINED
            print_message(
                f"poqi cluster classify: the nodes did not agree on a label for {what}; if "
                "their models cannot read it, the logs of the nodes say why",
                file=sys.stderr,
            )
        if save is not None:
            write_result(save, certificate_text(answer.document))
    return status


def _has_label(answer: Answer) -> bool:
    """Return whether at least one input has a label."""
    return any(label is not None for label in answer.labels)


def _told(what: str, answer: Answer, faults: int, milliseconds: float) -> str:
    """Format an answer, with the nodes that signed it."""
    names = answer.names if _has_label(answer) else answer.names[:1]
    ties = answer.certificate.count_ties()
    signers = node_names(answer.nodes)
    return (
        f"{what}: {', '.join(names)}  (signed by {signers}, of which at most {faults} may lie; "
        f"{milliseconds:.0f} ms{f'; {ties}' if ties else ''})"
    )
