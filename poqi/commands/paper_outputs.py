"""Run trained models on a test set, and save their softmax outputs.

Examples:
  poqi paper outputs --weights resnet20.safetensors --output resnet20.npz
  poqi paper outputs --data-set fashion_mnist --weights DIR/*.safetensors --output fashion_mnist.npz

The file also contains the true labels.  `poqi evaluate --outputs FILE` reads it.
"""

import argparse
import json
from pathlib import Path

from poqi.commands.paper_train import add_data_options
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import NO_KIND
from poqi_common.fileio import cache_folder
from poqi_common.fitted_tables import fitted_table
from poqi_common.output import check_writable
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.words import percent
from poqi_core.version import format_fields
from poqi_runner.errors import DataError
from poqi_runner.paper.datasets import data_set, load_samples
from poqi_runner.paper.outputs import write_outputs


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s --weights FILE [FILE ...] --output FILE [options]"
    parser.add_argument(
        "--weights",
        metavar="FILE",
        type=Path,
        nargs="+",
        required=True,
        help="files that poqi paper train wrote, one for each model",
    )
    parser.add_argument(
        "--output",
        metavar="FILE",
        type=Path,
        required=True,
        help="file to write, with the extension .npz",
    )
    add_data_options(parser)
    parser.add_argument("--json", action="store_true", help="print the origin of the file as JSON")


def run(arguments: argparse.Namespace) -> int:
    """Compute and write the outputs, and print the accuracy of each model."""
    output: Path = arguments.output
    if output.suffix != ".npz":
        raise CommandError(f"--output {output} must end in .npz")
    check_writable(output, NO_KIND)  # Outputs take long to compute, so none are replaced.
    with TaskProgress("loading torch"):
        from poqi_runner.paper.inference import run_networks
        from poqi_runner.paper.training import device_named

    try:
        described = data_set(arguments.data_set)
        test = load_samples(described, "test", arguments.data, cache_folder())
        device = device_named(arguments.device)
        with StepProgress(len(arguments.weights), "networks") as progress:
            file = run_networks(arguments.weights, described, test, device, progress)
    except DataError as error:
        raise CommandError(str(error)) from None
    right = (file.vectors.argmax(axis=2) == test.labels).mean(axis=1)
    rows = [
        [name, f"{percent(share, 2):>7}%"] for name, share in zip(file.names, right, strict=True)
    ]
    title = f"{len(test.labels):,} test images of {described.title}"
    table = "\n".join([title, fitted_table([["node", "accuracy"], *rows]), str(output)])
    print(
        json.dumps({**format_fields(1, "schema"), **file.note}) if arguments.json else table,
        flush=True,
    )
    try:
        write_outputs(output, file)
    except DataError as error:
        raise CommandError(str(error), Exit.FAILED) from None
    return Exit.OK
