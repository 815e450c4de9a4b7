"""Input file options of ``evaluate``, ``certify`` and ``robustness``."""

import argparse
from contextlib import suppress
from pathlib import Path

from poqi.command_line.errors import CommandError
from poqi_runner.file_formats.table_options import NO_HEADER, TableOptions
from poqi_runner.file_formats.text_files import lines_in
from poqi_runner.models_and_labels.node_choice import EXCLUDED_BY_DEFAULT
from poqi_runner.models_and_labels.outputs import OutputsPlan
from poqi_runner.models_and_labels.outputs_file import SHIPPED, shipped_outputs
from poqi_runner.table_layouts.boxes import FORMS
from poqi_runner.table_layouts.probabilities_or_logits import KINDS

VOTES = ("votes", "texts")
"""Values of ``--kind`` for answers that are votes for classes."""

MASKS_AND_NUMBERS = ("masks", "numbers", "multilabel")
"""Values of ``--kind`` for masks, numeric answers and multi-label answers."""

ONLY_FOR_EVALUATE = (*MASKS_AND_NUMBERS, "boxes", *FORMS)
"""Values of ``--kind`` that only the command ``poqi evaluate`` accepts."""


def add_outputs_options(parser: argparse.ArgumentParser, *, samples: int | None = None) -> None:
    """Declare the options that select the models' outputs and the true labels.

    ``samples`` is the default number of samples; None for all.
    """
    parser.add_argument(
        "--outputs",
        metavar="PATH",
        nargs="+",
        type=Path,
        help="folder or files with what the models answer (those of --data-set)",
    )
    parser.add_argument(
        "--labels",
        metavar="FILE",
        type=Path,
        help="file with the true labels (found beside the outputs)",
    )
    parser.set_defaults(default_samples=samples)
    default = "all" if samples is None else f"{samples:,}, or all if there are fewer"
    parser.add_argument(
        "--samples", metavar="K", type=int, help=f"only the first K samples ({default})"
    )
    data = parser.add_argument_group("data")
    data.add_argument(
        "--data-set",
        choices=SHIPPED,
        metavar="NAME",
        help=f"outputs that come with PoQI: {', '.join(SHIPPED)} ({SHIPPED[0]})",
    )
    data.add_argument(
        "--nodes",
        metavar="NAMES",
        help="models to use, in this order: names, or patterns such as vgg*",
    )
    data.add_argument(
        "--exclude",
        metavar="NAMES",
        help=f"models to leave out: names or patterns ({','.join(EXCLUDED_BY_DEFAULT)})",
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
        choices=(*KINDS, *VOTES, *ONLY_FOR_EVALUATE),
        metavar="KIND",
        help="/".join((*KINDS, *VOTES, *MASKS_AND_NUMBERS, "boxes")),
    )
    tables = parser.add_argument_group("tables, if PoQI misreads yours")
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


def _header(text: str) -> int:
    """Convert the value of ``--header`` to a number; the word "none" becomes ``NO_HEADER``."""
    return NO_HEADER if text.casefold() == "none" else int(text)


def plan_of(arguments: argparse.Namespace) -> OutputsPlan:
    """Build the plan of which files to read, and how, from the command-line options.

    Raises:
        CommandError: a file is missing, or ``--classes`` is invalid.
    """
    classes = _classes(arguments)
    return OutputsPlan(
        paths=_paths(arguments),
        wanted=_names(arguments.nodes),
        unwanted=_names(arguments.exclude),
        true=arguments.labels,
        classes=classes,
        kind=arguments.kind,
        tables=TableOptions(
            sep=arguments.sep,
            decimal=arguments.decimal,
            encoding=arguments.encoding,
            header=arguments.header,
            index_col=arguments.index_col,
            label_col=arguments.label_col,
            usecols=tuple(_names(arguments.usecols) or ()),
            models_in=arguments.models_in,
            nrows=arguments.default_samples if arguments.samples is None else arguments.samples,
            labels_only=arguments.kind in VOTES,
            free_texts=arguments.kind == "texts" or bool(classes),
            labels=classes,
        ),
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


def _paths(arguments: argparse.Namespace) -> tuple[Path, ...]:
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


def _names(listing: str | None) -> list[str] | None:
    """Split a comma-separated list; return None if the option was not given."""
    if listing is None:
        return None
    return [name.strip() for name in listing.split(",") if name.strip()]
