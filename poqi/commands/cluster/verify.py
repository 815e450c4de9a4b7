"""Check the certificate of an answer, without asking the cluster.

Examples:
  poqi cluster verify cat.cert cat.png --cluster lab
  poqi cluster verify shop.cert --text "I would buy it again" --cluster lab
  poqi cluster verify cat.cert cat.png --cluster lab --proof cat.tlog-proof

To check a proof, you need the proof, the inputs, and the file cluster.toml, which is not secret.

Exit status: 0 the proof is valid, 1 it is not.
"""

import argparse
import json
from pathlib import Path

from poqi.commands.cluster._history_options import read_note
from poqi_cluster.certificate import CertificateError, read_certificate
from poqi_cluster.client.cluster import answer_fields, verified_answer
from poqi_cluster.client.inputs import load_inputs
from poqi_cluster.config import ClusterDescription, read_cluster
from poqi_cluster.errors import ClusterError, as_misuse
from poqi_cluster.history.receipt import Receipt
from poqi_cluster.inputs import Inputs, inputs_of
from poqi_cluster.membership.epochs import cluster_of, read_epochs
from poqi_common.errors import CommandError, Exit
from poqi_common.terminal import print_message
from poqi_core.version import format_fields
from poqi_traces.text.words import node_names


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "certificate",
        type=Path,
        metavar="CERTIFICATE",
        help="file that poqi cluster classify --save wrote",
    )
    parser.add_argument(
        "file",
        type=Path,
        nargs="?",
        metavar="FILE",
        help="file that was classified, if it was not a --text",
    )
    parser.add_argument("--text", metavar="TEXT", help="text that was classified")
    parser.add_argument(
        "--cluster",
        type=Path,
        required=True,
        metavar="CLUSTER",
        help="folder of the cluster, or its cluster.toml",
    )
    parser.add_argument(
        "--proof",
        type=Path,
        metavar="PROOF",
        help="also check that it is in the history, by the file that poqi cluster prove wrote",
    )
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def _inputs(arguments: argparse.Namespace) -> Inputs:
    """Read the inputs that were classified.

    Raises:
        CommandError: the file cannot be read, or neither a file nor a text is given.
    """
    if (arguments.file is None) == (arguments.text is None):
        raise CommandError("name the file that was classified, or give the --text")
    try:
        if arguments.text is not None:
            return inputs_of([arguments.text])
        return load_inputs(arguments.file)
    except ValueError as error:
        raise CommandError(str(error)) from None
    except ClusterError as error:
        raise CommandError(
            f"{error}; name the certificate first, and then what was classified"
        ) from None


def _receipt(path: Path) -> Receipt:
    try:
        return Receipt.of(read_note(path))
    except ValueError as error:
        raise CommandError(f"{path} cannot be used: {error}") from None


def _epochs(path: Path) -> list[ClusterDescription]:
    """Return the epochs that a folder or a ``cluster.toml`` knows."""
    return [read_cluster(path), *(read_epochs(path).clusters().values() if path.is_dir() else ())]


def run(arguments: argparse.Namespace) -> int:
    """Check the certificate of an answer, and print what it proves."""
    with as_misuse():
        inputs = _inputs(arguments)
        document = read_certificate(arguments.certificate)
        epoch = document.get("epoch") if isinstance(document, dict) else None
        cluster = cluster_of(arguments.cluster, epoch if isinstance(epoch, int) else 0)
        receipt = _receipt(arguments.proof) if arguments.proof else None
        clusters = _epochs(arguments.cluster) if receipt else []
    kind, what = ("file", str(arguments.file)) if arguments.file else ("text", arguments.text)
    try:
        answer = verified_answer(cluster, document, inputs)
        if receipt is not None:
            receipt.verify(answer.certificate, cluster, clusters)
    except CertificateError as error:
        told = f"{arguments.certificate} proves nothing about {what}: {error}"
        refusal = {kind: what, "proved": False, "error": str(error)}
        if arguments.json:
            print(json.dumps({**format_fields(1, "schema"), **refusal}))
        else:
            print_message(told)
        return Exit.VIOLATED
    if arguments.json:
        proof = {kind: what, "proved": True, **answer_fields(answer)}
        proof |= {} if receipt is None else {"entry": receipt.position}
        print(json.dumps({**format_fields(1, "schema"), **proof}))
    else:
        signers = f"{node_names(answer.nodes)} of {cluster.name}"
        verb, ties = "say" if len(answer.nodes) > 1 else "says", answer.certificate.count_ties()
        told = f"{signers} {verb} so{f'; {ties}' if ties else ''}"
        if receipt is not None:
            told += f"; it is entry {receipt.position:,} of the history"
        print_message(f"{what} is {', '.join(answer.names)}: {told}")
    return Exit.OK
