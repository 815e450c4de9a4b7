"""Options with which ``evaluate``, ``certify`` and ``robustness`` run the models themselves."""

import argparse
import sys
from pathlib import Path

from poqi.command_line.options import whole_number_from
from poqi.evaluating.inputs import request_of
from poqi_common.errors import CommandError, Exit, install_hint
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_warnings, printable
from poqi_runner.errors import DataError
from poqi_runner.models.names import CACHE

_ABOUT_THE_TABLE = ("index_col", "label_col", "usecols", "header", "sep", "decimal", "encoding")
"""Options that describe the table of ``--inputs`` if there is a ``--model``."""

_ABOUT_OUTPUTS = ("outputs", "data_set", "schema", "models_in", "sample_names")


def add_model_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that name models and their inputs."""
    parser.add_argument(
        "--inputs",
        metavar="PATH",
        nargs="+",
        type=Path,
        help="folder of pictures (subfolders are true labels), texts, or a table",
    )
    parser.add_argument(
        "--model",
        action="append",
        help="module:function, hf:NAME, FILE.onnx, FILE.joblib or a URL; repeat it",
    )
    parser.add_argument(
        "--cache", metavar="DIR", type=Path, help=f"folder for the models' outputs ({CACHE})"
    )
    parser.add_argument(
        "--batch-size",
        metavar="K",
        type=whole_number_from(1),
        help="inputs in one call of a model (grows while calls are quick)",
    )


def ask_models(arguments: argparse.Namespace, command: str, *, needs_truth: bool = False) -> None:
    """Run each ``--model``, and change ``arguments`` as if ``--outputs`` named their files.

    The inputs become ``arguments.previews``, also beside ``--outputs``.

    Raises:
        CommandError: options contradict each other, or a model or the inputs cannot be used.
    """
    _check(arguments)
    if arguments.inputs is None:
        return
    # Lazy imports, so that commands without models start faster.
    from poqi_runner.models.ask import ask_in_turn
    from poqi_runner.models.inputs import InputColumns, read_input_set

    request, files, has_answers = request_of(arguments), [], False
    try:
        if not arguments.model:
            arguments.previews = read_input_set(arguments.inputs)
            return
        columns = InputColumns(arguments.index_col, arguments.label_col, request.usecols)
        with TaskProgress("reading the inputs"):
            inputs = read_input_set(arguments.inputs, columns, request.settings.dialect)
        if arguments.samples is not None and not 1 <= arguments.samples <= len(inputs):
            raise CommandError(
                f"--samples must be from 1 to {len(inputs)}, not {arguments.samples}"
            )
        inputs = inputs.first(arguments.samples)
        if arguments.labels is not None and not arguments.labels.exists():
            raise CommandError(f"there is no file {arguments.labels}")
        _say(f"{len(inputs):,} inputs: {inputs.meaning}")
        if needs_truth and not inputs.truth and arguments.labels is None:
            raise CommandError(
                f"{command} needs true labels; put the inputs into a subfolder for each class, or "
                "name a column with --label-col or a file with --labels"
            )
        classes, cache = [*map(str, request.classes)], arguments.cache or Path(CACHE)
        for one in ask_in_turn(arguments.model, inputs, classes, cache, arguments.batch_size):
            _say(
                f"{one.file}: {one.reused:,} answers from the cache"
                if one.reused
                else str(one.file)
            )
            print_warnings(command, [one.warning] if one.warning else [])
            files.append(one.file)
            has_answers |= one.unanswered < len(inputs)
    except DataError as error:
        raise CommandError(str(error)) from None
    except KeyboardInterrupt:
        raise CommandError(
            "interrupted; the same command continues where it stopped", Exit.INTERRUPTED
        ) from None
    except ModuleNotFoundError as error:
        if error.name != "PIL":
            raise
        raise CommandError(f"pictures need Pillow; {install_hint('models')}") from None
    if not has_answers:
        raise CommandError("no model has answered any input")
    vars(arguments).update(dict.fromkeys(_ABOUT_THE_TABLE), outputs=files, previews=inputs)
    arguments.profile = arguments.profile or "hardened"


def _check(arguments: argparse.Namespace) -> None:
    """Check that the options fit together.

    Raises:
        CommandError: they do not.
    """
    if arguments.model:
        if arguments.inputs is None:
            raise CommandError("--model needs --inputs: a folder of pictures, texts, or a table")
        for name in _ABOUT_OUTPUTS:
            if getattr(arguments, name) is not None:
                option = f"--{name.replace('_', '-')}"
                raise CommandError(f"{option} is for saved outputs; with --model, leave it out")
    elif arguments.inputs is not None and arguments.outputs is None:
        raise CommandError("--inputs needs a --model for each model, or their saved --outputs")
    elif arguments.cache is not None or arguments.batch_size is not None:
        raise CommandError("--cache and --batch-size are for --model; saved ones follow --outputs")


def _say(line: str) -> None:
    print(printable(line), file=sys.stderr, flush=True)
