"""Reading the answers and true labels that a request names."""

from dataclasses import replace

from poqi.evaluating.source import ONLY_FOR_EVALUATE, AnswerSource
from poqi.evaluating.votes import all_warnings, warnings_about_first
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.terminal import fitted, join_paragraphs, printable
from poqi_ensembles.guessing.guess import understood
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.load import read
from poqi_ensembles.models.answers.tables import OTHER_INPUTS
from poqi_runner.errors import DataError
from poqi_runner.paper.outputs import SHIPPED, shipped_outputs


def load_answers(
    source: AnswerSource,
    *,
    needs_table: bool = False,
    faults: int | None = None,
    keeps_probabilities: bool = False,
    crashed: tuple[str, ...] = (),
) -> LoadedAnswers:
    """Read the answers of the models, and the true ones if there are any.

    The keyword arguments are those of :class:`~poqi_ensembles.reading.request.ReadRequest`.

    Raises:
        DataError: a file is missing or damaged, or does not fit the others.
    """
    request = source.build_read_request()._replace(
        needs_table=needs_table,
        faults=faults,
        keeps_probabilities=keeps_probabilities,
        crashed=crashed,
    )
    paths = (shipped_outputs(source.data_set or SHIPPED[0]),) if source.is_bundled else source.paths
    if not paths:
        return read(source.answers, request)
    for path in paths:
        if not path.exists():
            raise DataError(f"there is no folder {path}, nor a file of that name")
    inputs = source.previews
    if inputs is not None:
        request = request._replace(hashes=lambda: dict(zip(inputs, inputs.hashes, strict=True)))
    with StepProgress(None, "files read") as progress:
        reading = read(paths, request, progress.of)
    if OTHER_INPUTS not in reading.answers.warnings:
        reading = replace(reading, previews=inputs)
    # The bundled outputs have their own true labels, in which nothing can be mismatched.
    return reading.with_label_match(None) if source.is_bundled and source.truth is None else reading


def load_labelled_answers(
    source: AnswerSource, *, keeps_probabilities: bool = False
) -> tuple[LoadedAnswers, list[str]]:
    """Read votes or scores, each with a true label, and return them with the warnings about them.

    Raises:
        CommandError: the source has another kind of answers.
        DataError: a file is missing or damaged, or does not fit the others.
    """
    if source.kind in ONLY_FOR_EVALUATE:
        raise CommandError(
            f"{spell_argument('kind', source.kind)} is supported only by poqi evaluate"
        )
    reading = load_answers(source, needs_table=True, keeps_probabilities=keeps_probabilities)
    reading = reading.labelled()
    if not reading.has_classes:  # The caller refuses these.
        return reading, []
    with TaskProgress("comparing the models with the true labels"):
        return reading, [*all_warnings(reading), *warnings_about_first(source.samples, reading)]


def describe_reading(
    source: AnswerSource, reading: LoadedAnswers, *, is_verbose: bool = False
) -> str:
    """Say how the true labels and the files were understood; "" if there is nothing to say."""
    labels = fitted("\n".join(describe_labels(reading)))
    return join_paragraphs([labels, describe_files(source, reading, is_verbose=is_verbose)])


def describe_labels(reading: LoadedAnswers) -> list[str]:
    """Return the lines that say how the true labels have met the samples, and count the unused."""
    match = reading.label_match
    lines = printable(match.describe()) if match else "", reading.describe_unused_labels()
    return [*filter(None, lines)]


def describe_files(source: AnswerSource, reading: LoadedAnswers, *, is_verbose: bool) -> str:
    """Show how the user's own files were understood; "" if there are no such tables."""
    has_tables = source.paths and not reading.is_by_picture
    return understood(reading, is_verbose=is_verbose) if has_tables else ""
