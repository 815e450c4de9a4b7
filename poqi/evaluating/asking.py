"""Running the models that a command names with ``--model``, and telling the user about it."""

import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from poqi.evaluating.source import ONLY_FOR_EVALUATE, AnswerSource, ModelsToAsk
from poqi.evaluating.voters import Voters, check_before_asking
from poqi_common.errors import CommandError, Exit, install_hint
from poqi_common.progress import TaskProgress
from poqi_common.terminal import print_message, print_warnings, printable
from poqi_common.words import counted, inflected, listed
from poqi_ensembles.models.cache.order import record_order
from poqi_ensembles.models.names import CACHE
from poqi_ensembles.reading.models import choose_nodes
from poqi_ensembles.reading.request import ReadRequest
from poqi_runner.errors import DataError
from poqi_runner.paper.datasets import data_set

if TYPE_CHECKING:
    from poqi_ensembles.models.ask import Announcement
    from poqi_ensembles.models.asking.answering import Job, ModelProgress
    from poqi_ensembles.models.inputs.input_set import InputSet
    from poqi_ensembles.models.inputs.needs import ColumnNeeds
    from poqi_ensembles.models.result import AskedModels

_LONGEST_PROMPT = 2000
"""Number of characters of a prompt that are printed."""


def ask_models(
    source: AnswerSource,
    command: str,
    *,
    needs_truth: bool = False,
    result_files: Sequence[Path | None] = (),
    check: Callable[[Voters], object] = lambda voters: None,
) -> AnswerSource:
    """Read the source's inputs, run its models, and return the source of their saved answers.

    Args:
        source: what the user has named; it is returned as it is if it has no inputs.
        command: the name of the command, for its warnings.
        needs_truth: True to refuse inputs without true labels, before any model runs.
        result_files: the files that the command writes, which are not a part of any model.
        check: raises an error if the command's options do not fit the models, before any runs.

    Raises:
        CommandError: a model or the inputs cannot be used.
    """
    if source.inputs is None and not source.models.names:
        return source
    # Lazy imports, so that commands without models start faster.
    from poqi_ensembles.models.ask import Announcement, ask_in_turn
    from poqi_ensembles.models.inputs.roles import InputColumns
    from poqi_ensembles.models.inputs.sources import read_input_set

    if source.data_set is not None:
        source = replace(source, classes=source.classes or data_set(source.data_set).class_names)
    request = source.build_read_request()
    if not source.models.names:
        with _as_command_errors():
            columns = InputColumns(classes=list(map(str, source.classes)))
            return replace(source, previews=read_input_set(list(source.inputs or ()), columns))
    if source.schemas and (request.parts[0].role or source.schemas[1:]):
        raise CommandError("with --model, --schema takes only keys such as extract; leave it out")
    if needs_truth and source.kind in ONLY_FOR_EVALUATE:
        raise CommandError(f"--kind {source.kind} is supported only by poqi evaluate")

    def tell(news: Announcement | ModelProgress) -> None:
        if isinstance(news, Announcement) and news.kinds:
            check_before_asking(source, news.kinds, news.has_estimator, check)
        _tell(news, command)

    with _as_command_errors():
        job = _build_job(source, request, result_files)

        def read(needs: ColumnNeeds) -> InputSet:
            inputs = _read_inputs(source, request, job, needs)
            if needs_truth and not inputs.truth and source.truth is None:
                print_warnings(command, inputs.warnings)
                raise CommandError(
                    f"{command} needs true labels; put the inputs into a subfolder for each class, "
                    "or name a column with --label-col or a file with --labels"
                )
            return inputs

        asked = ask_in_turn(list(source.models.names), read, job, tell)
    if source.nodes:
        with suppress(DataError):  # The reader reports an unknown name.
            nodes, _ = choose_nodes([*asked.files], source.nodes, (), job.cache)
            record_order([asked.files[name] for name in nodes])
    _sum_up(asked, job.cache)
    if min(asked.unanswered.values()) == len(asked.inputs):
        raise CommandError("no model has answered any input")
    if job.has_classes and not (asked.classes or source.truth):
        with _as_command_errors():
            _say_folders(asked)
    # The options that describe a table were about the inputs, not about the saved answers.
    answered = replace(
        source,
        answers=asked,
        data_set=None,
        inputs=source.inputs or (),
        models=ModelsToAsk(),
        header=None,
        index_col=None,
        label_col=None,
        usecols=None,
        sep=None,
        decimal=None,
        encoding=None,
    )
    if not asked.inputs.later:
        return replace(answered, samples=None)
    if request.kind == "texts":
        return answered
    return _read_as_trial(answered, asked, job, command, needs_truth=needs_truth)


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


def _build_job(
    source: AnswerSource, request: ReadRequest, result_files: Sequence[Path | None]
) -> Job:
    """Collect the options for all models.

    Raises:
        CommandError, DataError: the file of ``--labels`` is missing, or cannot be read.
    """
    from poqi.evaluating.paper_inputs import spell_preparation
    from poqi_ensembles.models.asking.answering import Job
    from poqi_ensembles.models.inputs.tables import labels_in
    from poqi_ensembles.models.model import RunOptions

    truth_file = source.truth if isinstance(source.truth, Path) else None
    if truth_file is not None and not truth_file.exists():
        raise CommandError(f"there is no file {truth_file}")
    models = source.models
    classes = list(map(str, source.classes))
    has_classes = request.kind not in ONLY_FOR_EVALUATE and not request.parts[0].has_replies
    labels = None
    if truth_file is not None and has_classes:
        labels = labels_in(truth_file, request.settings.dialect, classes)
    files = [*(source.inputs or ()), truth_file, *result_files]
    prepare = dict(models.prepare or {})
    return Job(
        RunOptions(classes, models.device, prepare, models.prompt or "", models.system or ""),
        models.cache or Path(CACHE),
        models.batch_size,
        bool(models.fresh),
        has_classes,
        labels,
        list(filter(None, files)),
        spell_preparation(data_set(source.data_set)) if source.data_set else "",
    )


def _read_inputs(
    source: AnswerSource, request: ReadRequest, job: Job, needs: ColumnNeeds
) -> InputSet:
    """Read the inputs, or the first ``--samples`` of them, and say how they were understood.

    Raises:
        CommandError, DataError: they cannot be read.
    """
    from poqi.evaluating.paper_inputs import load_test_set
    from poqi_ensembles.models.inputs.roles import InputColumns
    from poqi_ensembles.models.inputs.sources import read_input_set

    if source.samples is not None and source.samples < 1:
        raise CommandError(f"--samples must be at least 1, not {source.samples}")
    columns = InputColumns(
        source.index_col,
        source.label_col,
        request.usecols,
        job.options.classes,
        job.labels or (),
        needs,
    )
    if source.data_set is not None:
        inputs = load_test_set(data_set(source.data_set), source.models.data)
    else:
        with TaskProgress("reading the inputs"):
            inputs = read_input_set(list(source.inputs or ()), columns, request.settings.dialect)
    inputs = inputs.first(source.samples)
    _say(f"{counted(len(inputs), 'input')}: {inputs.meaning}")
    return inputs


def _read_as_trial(
    source: AnswerSource, asked: AskedModels, job: Job, command: str, *, needs_truth: bool
) -> AnswerSource:
    """Let the answers to the first inputs be read as those to all would be.

    Raises:
        CommandError: the command needs true labels, and these answers cannot be matched to them.
    """
    from poqi_ensembles.models.trial import classes_of_full_run, without_truth

    classes = classes_of_full_run(asked, job)
    if classes is not None:
        return replace(source, answers=replace(asked, classes=classes))
    problem = (
        f"{counted(len(asked.inputs), 'input')} {inflected(len(asked.inputs), 'does', 'do')} not "
        "show which classes the numbers of the true labels mean; name the classes in their order "
        "with --classes"
    )
    if needs_truth:
        raise CommandError(problem)
    print_warnings(command, [f"accuracy is not measured, since {problem}"])
    return replace(source, answers=without_truth(asked), truth=None)


def _tell(news: Announcement | ModelProgress, command: str) -> None:
    from poqi_ensembles.models.ask import Announcement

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


def _sum_up(asked: AskedModels, cache: Path) -> None:
    """Say how the inputs were prepared, and how many answers were in the cache."""
    for preparation, names in _grouped(asked.preparation).items():
        who = "each model" if len(names) == len(asked.files) else ", ".join(names)
        hint = "; --prepare changes that" if asked.inputs.has_images else ""
        _say(f"for {who}, {preparation}{hint}")
    cached = sum(asked.cached.values())
    total = len(asked.inputs) * len(asked.files)
    hint = "; --fresh runs the models again" if cached else ""
    _say(f"{cached:,} of {counted(total, 'answer')} from the cache in {cache}{hint}")


def _say_folders(asked: AskedModels) -> None:
    """Say which subfolder each class number means, if the models have only numbers."""
    from poqi_ensembles.models.answers.folders import classes_of_folders
    from poqi_ensembles.models.cache.outputs import note_in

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


def _say(line: str) -> None:
    print_message(printable(line), sys.stderr)
