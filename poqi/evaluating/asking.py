"""Options with which ``evaluate``, ``certify`` and ``robustness`` run the models themselves."""

import argparse
import sys
from pathlib import Path

from poqi.command_line.options import whole_number_from
from poqi.evaluating.inputs import ONLY_FOR_EVALUATE, request_of
from poqi_common.errors import CommandError, Exit, install_hint
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_warnings, printable
from poqi_runner.errors import DataError
from poqi_runner.models.names import CACHE

_ABOUT_THE_TABLE = ("index_col", "label_col", "usecols", "header", "sep", "decimal", "encoding")
"""Options that describe the table of ``--inputs`` if there is a ``--model``."""

_ABOUT_OUTPUTS = ("outputs", "data_set", "models_in", "sample_names")

_ABOUT_MODELS = ("cache", "batch_size", "fresh", "device", "prepare", "prompt")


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
        help="module:function, hf:NAME, torchvision:NAME, chat:NAME@URL, a file or URL",
    )
    parser.set_defaults(asked=None)
    models = parser.add_argument_group("running models")
    models.add_argument(
        "--prompt", metavar="TEXT", help="question with {input} for chat models, or its file"
    )
    models.add_argument(
        "--prepare",
        metavar="KEY",
        nargs="+",
        action="extend",
        help="pictures for torch, such as resize=32 crop=none mean=0.5 std=0.25",
    )
    models.add_argument(
        "--device", metavar="NAME", help="cpu, cuda, cuda:1 or mps (a GPU, if torch finds one)"
    )
    models.add_argument(
        "--fresh", action="store_true", default=None, help="ask anew, whatever the cache has"
    )
    models.add_argument(
        "--cache", metavar="DIR", type=Path, help=f"folder for the models' outputs ({CACHE})"
    )
    models.add_argument(
        "--batch-size",
        metavar="K",
        type=whole_number_from(1),
        help="inputs in one call of a model (grows while calls are quick)",
    )


def ask_models(arguments: argparse.Namespace, command: str, *, needs_truth: bool = False) -> None:
    """Run each ``--model``, and change ``arguments`` as if ``--outputs`` named their files.

    The answers become ``arguments.asked``.  The inputs become ``arguments.previews``, also beside
    ``--outputs``.

    Raises:
        CommandError: options contradict each other, or a model or the inputs cannot be used.
    """
    _check(arguments)
    if arguments.inputs is None:
        return
    # Lazy imports, so that commands without models start faster.
    from poqi_runner.models.ask import Job, ModelProgress, ask_in_turn
    from poqi_runner.models.inputs import InputColumns, labels_in, read_input_set
    from poqi_runner.models.model import RunOptions

    request = request_of(arguments)
    if arguments.model and (request.parts[0].role or request.schemas[1:]) and arguments.schema:
        raise CommandError("with --model, --schema takes only keys such as extract; leave it out")

    def tell(progress: ModelProgress) -> None:
        if progress.change:
            _say(f"{progress.name} was asked anew: {progress.change}")
        print_warnings(command, progress.warnings)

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
        prepare = dict(
            word.partition("=")[::2] for word in " ".join(arguments.prepare or ()).split()
        )
        options = RunOptions(
            [*map(str, request.classes)], arguments.device, prepare, arguments.prompt or ""
        )
        is_other = request.kind in ONLY_FOR_EVALUATE or request.parts[0].has_replies
        cache = arguments.cache or Path(CACHE)
        labels = None
        if arguments.labels is not None and not is_other:
            labels = labels_in(arguments.labels, request.settings.dialect)
        job = Job(options, cache, arguments.batch_size, bool(arguments.fresh), not is_other, labels)
        asked = ask_in_turn(arguments.model, inputs, job, tell)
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
    for preparation in dict.fromkeys(asked.preparation.values()):
        names = [name for name, own in asked.preparation.items() if own == preparation]
        who = "each model" if len(names) == len(asked.files) else ", ".join(names)
        _say(f"for {who}, {preparation}" + "; --prepare changes that" * ("pictures" in preparation))
    cached, total = sum(asked.cached.values()), len(inputs) * len(asked.files)
    _say(
        f"{cached:,} of {total:,} answers from the cache in {cache}"
        + "; --fresh asks anew" * bool(cached)
    )
    if min(asked.unanswered.values()) == len(inputs):
        raise CommandError("no model has answered any input")
    vars(arguments).update(
        dict.fromkeys(_ABOUT_THE_TABLE),
        outputs=[*asked.files.values()],
        previews=inputs,
        asked=asked,
    )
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
    elif given := [name for name in _ABOUT_MODELS if getattr(arguments, name) is not None]:
        option = f"--{given[0].replace('_', '-')}"
        raise CommandError(f"{option} is for --model; saved answers follow --outputs")


def _say(line: str) -> None:
    print(printable(line), file=sys.stderr, flush=True)
