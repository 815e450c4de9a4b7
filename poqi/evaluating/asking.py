"""Options with which ``evaluate``, ``certify`` and ``robustness`` run the models themselves."""

import argparse
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from poqi.evaluating.inputs import ONLY_FOR_EVALUATE, request_of
from poqi.options.common import whole_number_from
from poqi_common.errors import CommandError, Exit, install_hint
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_warnings, printable
from poqi_common.words import listed
from poqi_runner.errors import DataError
from poqi_runner.models.names import CACHE
from poqi_runner.reading.request import ReadRequest

if TYPE_CHECKING:
    from poqi_runner.models.ask import Announcement
    from poqi_runner.models.asking.answering import Job, ModelProgress
    from poqi_runner.models.inputs.input_set import InputSet
    from poqi_runner.models.inputs.needs import ColumnNeeds
    from poqi_runner.models.result import AskedModels

_ABOUT_THE_TABLE = ("index_col", "label_col", "usecols", "header", "sep", "decimal", "encoding")
"""Options that describe the table of ``--inputs`` if there is a ``--model``."""

_ABOUT_OUTPUTS = ("outputs", "data_set", "models_in", "sample_names")

_ABOUT_MODELS = ("cache", "batch_size", "fresh", "device", "prepare", "prompt", "system")

_LONGEST_PROMPT = 2000
"""Number of characters of a prompt that are printed."""


def add_model_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that name models and their inputs."""
    parser.add_argument(
        "--inputs",
        metavar="PATH",
        nargs="+",
        type=Path,
        help="folder of images (subfolders are true labels), texts, or a table",
    )
    parser.add_argument(
        "--model",
        action="append",
        help="module:function, hf:NAME, torchvision:NAME, chat:NAME@URL, a file or URL",
    )
    parser.set_defaults(asked=None, previews=None)
    models = parser.add_argument_group("running models")
    models.add_argument(
        "--prompt",
        metavar="TEXT",
        help="question with {input} or {COLUMN} for chat models, or its file",
    )
    models.add_argument(
        "--system", metavar="TEXT", help="system prompt for chat models, or its file"
    )
    models.add_argument(
        "--prepare",
        metavar="KEY",
        nargs="+",
        action="extend",
        help="images for torch and ONNX, such as resize=32 crop=none mean=0.5 std=0.25",
    )
    models.add_argument(
        "--device",
        metavar="NAME",
        help="cpu, cuda, cuda:1 or mps (default: a GPU, if torch finds one)",
    )
    models.add_argument(
        "--fresh",
        action="store_true",
        default=None,
        help="run the models again, whatever the cache has",
    )
    models.add_argument(
        "--cache",
        metavar="DIR",
        type=Path,
        help=f"folder for the models' outputs (default: {CACHE})",
    )
    models.add_argument(
        "--batch-size",
        metavar="K",
        type=whole_number_from(1),
        help="inputs in one call of a model (default: grows while that saves time)",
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
    from poqi_runner.models.ask import ask_in_turn
    from poqi_runner.models.inputs.input_set import InputColumns, read_input_set

    request = request_of(arguments)
    if not arguments.model:
        with _as_command_errors():
            columns = InputColumns(classes=[*map(str, request.classes)])
            arguments.previews = read_input_set(arguments.inputs, columns)
        return
    if (request.parts[0].role or request.schemas[1:]) and arguments.schema:
        raise CommandError("with --model, --schema takes only keys such as extract; leave it out")
    with _as_command_errors():
        job = _job_of(arguments, request)

        def read(needs: "ColumnNeeds") -> "InputSet":
            inputs = _inputs_of(arguments, request, job, needs)
            if needs_truth and not inputs.truth and arguments.labels is None:
                print_warnings(command, inputs.warnings)
                raise CommandError(
                    f"{command} needs true labels; put the inputs into a subfolder for each class, "
                    "or name a column with --label-col or a file with --labels"
                )
            return inputs

        asked = ask_in_turn(arguments.model, read, job, lambda news: _tell(news, command))
    inputs = asked.inputs
    _sum_up(asked, job.cache)
    if min(asked.unanswered.values()) == len(inputs):
        raise CommandError("no model has answered any input")
    if job.has_classes and not (asked.classes or arguments.labels):
        _say_folders(asked)
    if not inputs.later:
        arguments.samples = None
    elif request.kind != "texts":
        asked = _as_trial(arguments, asked, job, command, needs_truth=needs_truth)
    vars(arguments).update(
        dict.fromkeys(_ABOUT_THE_TABLE),
        outputs=[*asked.files.values()],
        previews=inputs,
        asked=asked,
    )
    arguments.profile = arguments.profile or "hardened"


@contextmanager
def _as_command_errors() -> Iterator[None]:
    try:
        yield
    except DataError as error:
        raise CommandError(str(error)) from None
    except KeyboardInterrupt:
        raise CommandError(
            "interrupted; the same command continues where it stopped", Exit.INTERRUPTED
        ) from None
    except ModuleNotFoundError as error:
        if error.name != "PIL":
            raise
        raise CommandError(f"images need Pillow; {install_hint('models')}") from None


def _job_of(arguments: argparse.Namespace, request: ReadRequest) -> "Job":
    """Collect the options for all models.

    Raises:
        CommandError, DataError: the file of ``--labels`` is missing, or cannot be read.
    """
    from poqi_runner.models.asking.answering import Job
    from poqi_runner.models.inputs.input_set import labels_in
    from poqi_runner.models.model import RunOptions

    if arguments.labels is not None and not arguments.labels.exists():
        raise CommandError(f"there is no file {arguments.labels}")
    prepare = dict(word.partition("=")[::2] for word in " ".join(arguments.prepare or ()).split())
    classes = [*map(str, request.classes)]
    has_classes = request.kind not in ONLY_FOR_EVALUATE and not request.parts[0].has_replies
    labels = None
    if arguments.labels is not None and has_classes:
        labels = labels_in(arguments.labels, request.settings.dialect, classes)
    files = [*arguments.inputs, arguments.labels, getattr(arguments, "save_labels", None)]
    return Job(
        RunOptions(
            classes, arguments.device, prepare, arguments.prompt or "", arguments.system or ""
        ),
        arguments.cache or Path(CACHE),
        arguments.batch_size,
        bool(arguments.fresh),
        has_classes,
        labels,
        [*filter(None, files)],
    )


def _inputs_of(
    arguments: argparse.Namespace, request: ReadRequest, job: "Job", needs: "ColumnNeeds"
) -> "InputSet":
    """Read the inputs, or the first ``--samples`` of them, and say how they were understood.

    Raises:
        CommandError, DataError: they cannot be read.
    """
    from poqi_runner.models.inputs.input_set import InputColumns, read_input_set

    if arguments.samples is not None and arguments.samples < 1:
        raise CommandError(f"--samples must be at least 1, not {arguments.samples}")
    columns = InputColumns(
        arguments.index_col,
        arguments.label_col,
        request.usecols,
        job.options.classes,
        job.labels or (),
        needs,
    )
    with TaskProgress("reading the inputs"):
        inputs = read_input_set(arguments.inputs, columns, request.settings.dialect)
    inputs = inputs.first(arguments.samples)
    _say(f"{len(inputs):,} inputs: {inputs.meaning}")
    return inputs


def _as_trial(
    arguments: argparse.Namespace,
    asked: "AskedModels",
    job: "Job",
    command: str,
    *,
    needs_truth: bool,
) -> "AskedModels":
    """Let the answers to the first inputs be read as those to all would be.

    Raises:
        CommandError: the command needs true labels, and these answers cannot be matched to them.
    """
    from poqi_runner.models.trial import classes_of_full_run, without_truth

    classes = classes_of_full_run(asked, job)
    if classes is not None:
        return replace(asked, classes=classes)
    problem = (
        f"{len(asked.inputs):,} inputs do not show which classes the numbers of the true labels "
        "mean; name the classes in their order with --classes"
    )
    if needs_truth:
        raise CommandError(problem)
    print_warnings(command, [f"accuracy is not measured, since {problem}"])
    arguments.labels = None
    return without_truth(asked)


def _tell(news: "Announcement | ModelProgress", command: str) -> None:
    from poqi_runner.models.ask import Announcement

    if isinstance(news, Announcement):
        if news.namesakes:
            pairs = ", ".join(f"{name} is {model}" for name, model in news.namesakes.items())
            _say(f"{pairs}; --model NAME=MODEL gives a model another name")
        _say_prompts("the system prompt", news.system_prompts)
        _say_prompts("the first prompt", news.prompts)
    elif news.change:
        _say(f"{news.name} was run again: {news.change}")
    print_warnings(command, news.warnings)


def _say_prompts(title: str, prompts: Mapping[str, str]) -> None:
    for prompt, names in _grouped(prompts).items():
        _say(f"{title} for {', '.join(names)}:")
        for line in prompt[:_LONGEST_PROMPT].split("\n"):
            _say(f"  {line}")
        if len(prompt) > _LONGEST_PROMPT:
            _say(f"and {len(prompt) - _LONGEST_PROMPT:,} more characters")


def _sum_up(asked: "AskedModels", cache: Path) -> None:
    """Say how the inputs were prepared, and how many answers were in the cache."""
    for preparation, names in _grouped(asked.preparation).items():
        who = "each model" if len(names) == len(asked.files) else ", ".join(names)
        hint = "; --prepare changes that" if asked.inputs.has_images else ""
        _say(f"for {who}, {preparation}{hint}")
    cached = sum(asked.cached.values())
    total = len(asked.inputs) * len(asked.files)
    hint = "; --fresh runs the models again" if cached else ""
    _say(f"{cached:,} of {total:,} answers from the cache in {cache}{hint}")


def _say_folders(asked: "AskedModels") -> None:
    """Say which subfolder each class number means, if the models have only numbers."""
    from poqi_runner.models.answers.folders import classes_of_folders
    from poqi_runner.models.cache.outputs import note_in

    files = asked.arrays.values()
    if classes := classes_of_folders(files, map(note_in, files), asked.inputs.later):
        order = f"in the order of the subfolders: {listed(classes)}"
        _say(f"the classes, {order}; --classes changes that")


def _grouped(texts: Mapping[str, str]) -> dict[str, list[str]]:
    """Return for each text the models that have it."""
    groups: dict[str, list[str]] = {}
    for name, text in texts.items():
        groups.setdefault(text, []).append(name)
    return groups


def _check(arguments: argparse.Namespace) -> None:
    """Check that the options fit together.

    Raises:
        CommandError: they do not.
    """
    if arguments.model:
        if arguments.inputs is None:
            raise CommandError("--model needs --inputs: a folder of images, texts, or a table")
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
