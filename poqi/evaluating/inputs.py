"""Options with which ``evaluate``, ``certify`` and ``robustness`` name and describe their input."""

import argparse
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from poqi.evaluating.votes import all_warnings, warnings_about_first
from poqi_common.errors import CommandError
from poqi_common.progress import StepProgress, TaskProgress
from poqi_runner.errors import DataError, NoFilesError
from poqi_runner.formats.csv import lines_in
from poqi_runner.formats.table import NO_HEADER
from poqi_runner.guessing.guess import understood
from poqi_runner.kinds.classes.scores import KINDS_OF_SCORES
from poqi_runner.kinds.masks.pixels import hold_pictures
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.kinds.texts.statements import TEXT_TYPES
from poqi_runner.load import read
from poqi_runner.reading.bundled import OUTPUTS_SCHEMA, SHIPPED, shipped_outputs
from poqi_runner.reading.models import EXCLUDED_BY_DEFAULT, names_in
from poqi_runner.reading.request import ReadRequest
from poqi_runner.reading.schema import FORMS, SCHEMA_FILE, Schema, keys_in, schemas_of

VOTES = ("votes", "texts")
"""Values of ``--kind`` for answers that are votes for classes."""

ONLY_FOR_EVALUATE = ("masks", "numbers", "multilabel", "boxes", *FORMS)
"""Values of ``--kind`` that only the command ``poqi evaluate`` accepts."""


def add_outputs_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that select the models' outputs and the true labels."""
    parser.add_argument(
        "--outputs",
        metavar="PATH",
        nargs="+",
        type=Path,
        help="folder or files of model outputs (default: the bundled ones)",
    )
    parser.add_argument(
        "--labels",
        metavar="FILE",
        type=Path,
        help="file with the true labels (default: found beside the outputs)",
    )
    parser.add_argument(
        "--samples", metavar="K", type=int, help="only the first K samples (default: all)"
    )
    data = parser.add_argument_group("data")
    data.add_argument(
        "--data-set",
        choices=SHIPPED,
        metavar="NAME",
        help=f"outputs that come with PoQI: {', '.join(SHIPPED)} (default: {SHIPPED[0]})",
    )
    data.add_argument(
        "--nodes",
        metavar="NAMES",
        help="models to use, in this order: names, or patterns such as vgg*",
    )
    data.add_argument(
        "--exclude",
        metavar="NAMES",
        help=f"models to leave out: names or patterns (default: {','.join(EXCLUDED_BY_DEFAULT)})",
    )
    data.add_argument(
        "--classes",
        metavar="NAMES",
        help="names of the classes in their order, or a file with them",
    )
    data.add_argument(
        "--sample-names",
        metavar="FILE",
        type=Path,
        help="file with the names of the samples in their order",
    )
    data.add_argument(
        "--kind",
        choices=(*KINDS_OF_SCORES, *VOTES, *ONLY_FOR_EVALUATE),
        metavar="KIND",
        help="/".join((*KINDS_OF_SCORES, *VOTES, *ONLY_FOR_EVALUATE[: -len(FORMS)])),
    )
    data.add_argument(
        "--text-type",
        choices=TEXT_TYPES,
        metavar="TYPE",
        help=f"what texts state: {'/'.join(TEXT_TYPES)} (default: by their form)",
    )
    tables = parser.add_argument_group("what your files mean, if PoQI asks or guesses wrong")
    tables.add_argument(
        "--schema",
        metavar="KEY",
        nargs="+",
        action="extend",
        help=f"such as sample=id answer=pred; or a file of keys ({SCHEMA_FILE})",
    )
    tables.add_argument(
        "--header",
        metavar="ROW",
        type=_header,
        help="row with the names of columns, from 0, or none",
    )
    for option, metavar, meaning in (
        ("--index-col", "NAME", "column with the names of the samples"),
        ("--label-col", "NAME", "column with the true labels"),
        ("--usecols", "NAMES", "columns or arrays with the answers of models"),
        (
            "--models-in",
            "WHERE",
            "models are in: files, columns, rows, the named column, or folder",
        ),
        ("--sep", "MARK", "character between two cells"),
        ("--decimal", "MARK", "character before decimals"),
        ("--encoding", "NAME", "encoding of text, such as cp1252"),
    ):
        tables.add_argument(option, metavar=metavar, help=meaning)
    # Python gives these as objects, in place of the texts of --schema and --classes.
    parser.set_defaults(schemas=(), class_names=())


def _header(text: str) -> int:
    """Convert the value of ``--header`` to a number; the word "none" becomes ``NO_HEADER``."""
    return NO_HEADER if text.casefold() == "none" else int(text)


def request_of(arguments: argparse.Namespace) -> ReadRequest:
    """Collect what the options say about the files.

    Raises:
        CommandError: the schema or ``--classes`` is invalid.
    """
    if arguments.text_type is not None and arguments.kind != "texts":
        raise CommandError("--text-type says what texts state; add --kind texts")
    given: list[str] = arguments.schema or []
    files = [one for one in given if "=" not in one or Path(one).is_file()]
    if files and len(given) > 1:
        raise CommandError(f"--schema takes one file, or keys such as answer=pred; not {files[0]}")
    options = {
        "sample": arguments.index_col,
        "truth": arguments.label_col,
        **{key: getattr(arguments, key) for key in ("sep", "decimal", "encoding")},
    }
    try:
        (settings,) = schemas_of(options, "the command")
        schemas = schemas_of(files[0] if files else keys_in(given), "--schema") if given else ()
    except DataError as error:
        raise CommandError(str(error)) from None
    return ReadRequest(
        schemas or arguments.schemas or ((OUTPUTS_SCHEMA,) if arguments.outputs is None else ()),
        Schema(kind=arguments.kind, header=arguments.header).over(settings),
        usecols=tuple(_names(arguments.usecols) or ()),
        models_in=arguments.models_in,
        wanted=_names(arguments.nodes),
        unwanted=_names(arguments.exclude),
        classes=_classes(arguments) or arguments.class_names,
        finds_classes=True,
        samples=arguments.sample_names or (),
        first=arguments.samples,
        truth=arguments.labels,
        faults=getattr(arguments, "assumed_faults", None),
        text_type=arguments.text_type,
        keeps_probabilities=getattr(arguments, "keeps_probabilities", False),
    )


def _classes(arguments: argparse.Namespace) -> tuple[str, ...]:
    """Parse ``--classes``: a comma-separated list of names, or a file with one name per line.

    Raises:
        CommandError: the value is a single word, and no file has this name.
    """
    given: str | None = arguments.classes
    if given is None:
        return ()
    with suppress(OSError):  # A list of names can exceed the maximum path length.
        if Path(given).is_file():
            return tuple(lines_in(Path(given), arguments.encoding))
    names = _names(given) or []
    if len(names) < 2:
        raise CommandError(
            f"there is no file {given}, and --classes needs several names; write all names with "
            "commas between them, or a file with a name in each line"
        )
    return tuple(names)


def paths_of(arguments: argparse.Namespace) -> tuple[Path, ...]:
    """Return the files or folders with the outputs.

    Raises:
        CommandError: a file or folder does not exist; or ``--outputs`` and ``--data-set`` are both
            given.
    """
    paths: list[Path] | None = arguments.outputs
    if paths is None:
        return (shipped_outputs(arguments.data_set or SHIPPED[0]),)
    if arguments.data_set is not None:
        raise CommandError("--data-set chooses outputs that come with PoQI; leave out --outputs")
    for path in paths:
        if not path.exists():
            raise CommandError(f"there is no folder {path}, nor a file of that name")
    return tuple(paths)


def _names(listing: str | list[str] | None) -> list[str] | None:
    """Return the names in an option; None if it was not given."""
    return None if listing is None else names_in(listing)


def reading_of(arguments: argparse.Namespace, *, needs_table: bool = False) -> LoadedAnswers:
    """Read the answers of the models, and the true ones if there are any.

    ``needs_table`` is True if the command needs a place for every vote, whose number is limited.

    Raises:
        CommandError: options contradict each other.
        poqi_runner.errors.DataError: a file is missing or damaged, or does not fit the others.
    """
    request, inputs = request_of(arguments)._replace(needs_table=needs_table), arguments.previews
    if arguments.asked is not None:
        return read(arguments.asked, request)
    if inputs is not None:
        request = request._replace(hashes=lambda: dict(zip(inputs, inputs.hashes, strict=True)))
    paths = paths_of(arguments)
    try:
        with StepProgress(None, "files read") as progress:
            return replace(read(paths, request, progress.of), previews=inputs)
    except NoFilesError as error:
        if request.kind is None and hold_pictures(paths):
            raise DataError(f"{error}; if these are masks, use --kind masks") from None
        raise


def labelled_answers(arguments: argparse.Namespace) -> tuple[LoadedAnswers, list[str]]:
    """Read votes or scores, each with a true label, and return them with the warnings about them.

    Raises:
        CommandError: ``--kind`` names other answers.
        poqi_runner.errors.DataError: a file is missing or damaged, or does not fit the others.
    """
    if arguments.kind in ONLY_FOR_EVALUATE:
        raise CommandError(f"--kind {arguments.kind} is supported only by poqi evaluate")
    reading = reading_of(arguments, needs_table=True).labelled()
    if not reading.has_classes:  # The caller refuses these.
        return reading, []
    with TaskProgress("comparing the models with the true labels"):
        return reading, [*all_warnings(reading), *warnings_about_first(arguments.samples, reading)]


def how_it_was_read(arguments: argparse.Namespace, reading: LoadedAnswers) -> str:
    """Return the end of a report, which shows how the user's own files were understood."""
    is_plain = arguments.asked or reading.is_by_picture
    return "" if arguments.outputs is None or is_plain else f"\n\n{understood(reading)}"
