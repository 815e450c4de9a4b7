"""Train a neural network of the paper on one of its data sets.

Examples:
  poqi paper train --network resnet20 --data-set cifar10 --epochs 10 --output resnet20.safetensors
  poqi paper train --network vgg16 --data-set fashion_mnist --data DIR --output vgg16.safetensors

To resume an interrupted training, run the command again.  Interruptions do not change the result.
--data DIR has the files NAME_train.npz and NAME_test.npz, with the arrays images and labels.
"""

import argparse
import json
from pathlib import Path
from typing import cast

from poqi.options.common import whole_number_from
from poqi_common.errors import CommandError, Exit
from poqi_common.file_kinds import NO_KIND
from poqi_common.fileio import cache_folder
from poqi_common.output import STANDARD_STREAM, check_writable
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.terminal import print_message
from poqi_common.words import counted, percent
from poqi_core.version import format_fields
from poqi_runner.errors import DataError
from poqi_runner.paper.datasets import DATA_SETS, data_folder, data_set, load_samples
from poqi_runner.paper.published import NETWORKS


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s --network NAME --output FILE [options]"
    parser.add_argument(
        "--network", choices=NETWORKS, required=True, metavar="NAME", help=", ".join(NETWORKS)
    )
    parser.add_argument(
        "--output", metavar="FILE", type=Path, required=True, help="file for the trained weights"
    )
    add_data_options(parser)
    parser.add_argument(
        "--epochs",
        metavar="N",
        type=whole_number_from(1),
        help="number of epochs (default: 100, as in the paper)",
    )
    parser.add_argument(
        "--seed",
        metavar="S",
        type=whole_number_from(0),
        default=0,
        help="seed of all random choices (default: 0)",
    )
    parser.add_argument(
        "--save-every",
        metavar="SECONDS",
        type=whole_number_from(0),
        help="seconds between checkpoints of the training (default: 60)",
    )
    parser.add_argument(
        "--json", action="store_true", help="print the origin of the weights as JSON"
    )


def add_data_options(parser: argparse.ArgumentParser) -> None:
    """Declare the data set and device options of ``paper train`` and ``paper outputs``."""
    names = [known.name for known in DATA_SETS]
    parser.add_argument(
        "--data-set",
        choices=names,
        default="cifar10",
        metavar="NAME",
        help=f"{' or '.join(names)} (default: cifar10)",
    )
    parser.add_argument(
        "--data",
        metavar="DIR",
        type=Path,
        default=data_folder(),
        help="folder with the data set (default: POQI_DATA, or a download by torchvision)",
    )
    parser.add_argument(
        "--device",
        choices=["cpu", "cuda"],
        metavar="NAME",
        help="where to compute: cpu or cuda (default: cuda if there is a GPU)",
    )


def run(arguments: argparse.Namespace) -> int:
    """Train the network, and print its accuracy."""
    if arguments.output == STANDARD_STREAM:
        raise CommandError("--output must be a file, so that a training can be continued")
    # Training never replaces a file with content: it reads it, as it may be its own result.
    if not (arguments.output.is_file() and arguments.output.stat().st_size):
        check_writable(arguments.output, NO_KIND)
    with TaskProgress("loading torch"):
        from poqi_runner.paper.training import (
            EPOCHS,
            RECIPES,
            SAVE_EVERY,
            TrainingPlan,
            TrainingProgress,
            device_named,
            train,
        )

    try:
        described = data_set(arguments.data_set)
        samples = load_samples(described, "train", arguments.data, cache_folder())
        test = load_samples(described, "test", arguments.data, cache_folder())
        plan = TrainingPlan(
            arguments.network,
            described,
            EPOCHS if arguments.epochs is None else arguments.epochs,
            arguments.seed,
            RECIPES[described.name],
        )
        with StepProgress(None, "steps") as progress:

            def report(executed: TrainingProgress) -> None:
                """Show the latest step, epoch and loss in the progress line."""
                remark = f", epoch {executed.epoch}, loss {executed.loss:.3f}"
                progress.of(executed.step, executed.steps, remark)

            note = train(
                plan,
                samples,
                test,
                arguments.output,
                device_named(arguments.device),
                SAVE_EVERY if arguments.save_every is None else arguments.save_every,
                report,
            )
    except DataError as error:
        raise CommandError(str(error)) from None
    except KeyboardInterrupt:
        raise CommandError(
            "interrupted; the same command resumes from the last checkpoint",
            Exit.INTERRUPTED,
        ) from None
    accuracy = cast("float", note["test_accuracy"])
    if arguments.json:
        print(json.dumps({**format_fields(1, "schema"), **note}))
    else:
        print_message(
            f"{arguments.network} on {described.title}: {percent(accuracy, 2)}% of "
            f"{len(test.labels):,} test images after {counted(plan.epochs, 'epoch')}\n"
            f"{arguments.output}"
        )
    return Exit.OK
