"""Get a proof that a certificate is in the history of its cluster.

Examples:
  poqi cluster prove cat.cert --cluster lab
  poqi cluster verify cat.cert cat.png --cluster lab --proof cat.tlog-proof

The proof shows the place of the decision in the history.  It is checked without asking the cluster,
by poqi cluster verify or by any tool for transparency logs (C2SP tlog-proof).  Only verify,
which has the inputs, checks the labels that the certificate lists.

Exit status: 0 done, 1 the certificate's signatures are not valid or the history contradicts it, 3
the history does not reach the certificate, 4 no node answers.
"""

import argparse
from pathlib import Path

from poqi.commands.cluster._history_options import CLUSTER_HELP, add_file_option, opened_history
from poqi_cluster.certificate import CertificateError, certificate_of, read_certificate, signers
from poqi_cluster.errors import ClusterError
from poqi_cluster.history.receipt import UnprovableError, receipt_for
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import FileKind
from poqi_common.output import check_writable, is_same_file, stream_for_answer, write_result
from poqi_common.terminal import print_message, print_warnings
from poqi_traces.text.words import node_names


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.add_argument(
        "certificate",
        type=Path,
        metavar="CERTIFICATE",
        help="file that poqi cluster classify --save wrote",
    )
    parser.add_argument("--cluster", type=Path, required=True, metavar="CLUSTER", help=CLUSTER_HELP)
    parser.add_argument(
        "--out",
        type=Path,
        metavar="FILE",
        help="file for the proof (default: CERTIFICATE.tlog-proof)",
    )
    add_file_option(parser)


def run(arguments: argparse.Namespace) -> int:
    """Ask the nodes for the proof, check it, and write it."""
    path: Path = arguments.certificate
    out: Path = arguments.out or path.parent / f"{path.stem}.tlog-proof"
    if is_same_file(out, path):
        raise CommandError(f"the proof would replace {path}; name another file with --out")
    check_writable(out, FileKind.PROOF_OF_AN_ENTRY)
    try:
        certificate = certificate_of(read_certificate(path))
    except CertificateError as error:
        raise CommandError(f"{path} cannot be used: {error}") from None
    except ClusterError as error:
        raise CommandError(str(error)) from None
    with opened_history(arguments.cluster, arguments.file) as reader:
        if certificate.epoch not in reader.clusters:
            print_warnings("cluster prove", reader.left_out())
        try:
            if certificate.epoch in reader.clusters:
                signers(reader.clusters[certificate.epoch], certificate)
            receipt = receipt_for(reader, certificate)
        except CertificateError as error:
            print_message(f"{path} is not in the history: {error}", stream_for_answer(out))
            return Exit.VIOLATED
        except UnprovableError as error:
            print_message(
                f"{path} cannot be proved to be in the history: {error}", stream_for_answer(out)
            )
            return Exit.UNDETERMINED
    write_result(out, str(receipt))
    place = f"entry {receipt.position:,} of {reader.head.size:,}"
    signing = node_names(receipt.checkpoint.signers(reader.cluster))
    print_message(
        f"{path} is {place}, under a head of {signing}; the proof is in {out}",
        stream_for_answer(out),
    )
    return Exit.OK
