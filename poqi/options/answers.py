"""Options that name the answers of models, or the models themselves, and the true labels."""

import argparse
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from poqi.evaluating.source import KINDS, AnswerSource, ModelsToAsk, list_names
from poqi.options.common import whole_number_from
from poqi_common.arguments import spell_flag
from poqi_common.errors import CommandError
from poqi_common.utf8 import UTF_8
from poqi_ensembles.formats.csv import lines_in
from poqi_ensembles.formats.table import NO_HEADER
from poqi_ensembles.kinds.texts.statements import TEXT_TYPES
from poqi_ensembles.models.names import CACHE
from poqi_ensembles.reading.models import EXCLUDED_BY_DEFAULT, names_in
from poqi_ensembles.reading.schema import FORMS, OF_LABELS, SCHEMA_FILE, Schema, keys_in, schemas_of
from poqi_runner.errors import DataError
from poqi_runner.paper.published import DATA_SETS


def add_source_options(parser: argparse.ArgumentParser, *, has_data_set: bool = True) -> None:
    """Declare the options that :func:`read_source` reads.

    Without ``has_data_set``, the command can give ``--data-set`` a meaning of its own.
    """
    _add_model_options(parser)
    _add_outputs_options(parser, has_data_set=has_data_set)


def _add_model_options(parser: argparse.ArgumentParser) -> None:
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
        "--data",
        metavar="DIR",
        type=Path,
        help="folder with the --data-set (default: POQI_DATA, or a download)",
    )
    models.add_argument(
        "--device",
        metavar="NAME",
        help="cpu, cuda, cuda:1 or mps (default: a GPU, if there is one)",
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


def _add_outputs_options(parser: argparse.ArgumentParser, *, has_data_set: bool) -> None:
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
    parser.set_defaults(data_set=None)
    if has_data_set:
        data.add_argument(
            "--data-set",
            choices=DATA_SETS,
            metavar="NAME",
            help="cifar10 (default), fashion_mnist, svhn: bundled outputs, or --model's inputs",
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
        choices=KINDS,
        metavar="KIND",
        help="/".join(kind for kind in KINDS if kind not in FORMS),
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
        ("--encoding", "NAME", "encoding of text, such as cp1252 (default: utf-8)"),
    ):
        tables.add_argument(option, metavar=metavar, help=meaning)


def _header(text: str) -> int:
    """Convert the value of ``--header`` to a number; the word "none" becomes ``NO_HEADER``."""
    return NO_HEADER if text.casefold() == "none" else int(text)


def read_source(arguments: argparse.Namespace) -> AnswerSource:
    """Return the source that the options describe.

    Raises:
        CommandError: they are invalid or contradict each other.
    """
    try:
        schemas = _read_schemas(arguments.schema or [])
        classes = _read_classes(arguments.classes, arguments.encoding)
    except DataError as error:
        raise CommandError(str(error)) from None
    return AnswerSource(
        answers=arguments.outputs and tuple(arguments.outputs),
        truth=arguments.labels,
        data_set=arguments.data_set,
        inputs=arguments.inputs and tuple(arguments.inputs),
        models=ModelsToAsk(
            names=arguments.model and tuple(arguments.model),
            cache=arguments.cache,
            batch_size=arguments.batch_size,
            fresh=arguments.fresh,
            device=arguments.device,
            prepare=arguments.prepare and _parse_keys(arguments.prepare),
            prompt=arguments.prompt,
            system=arguments.system,
            data=arguments.data,
        ),
        samples=arguments.samples,
        nodes=list_names(arguments.nodes),
        exclude=list_names(arguments.exclude),
        classes=classes,
        sample_names=arguments.sample_names,
        kind=arguments.kind,
        text_type=arguments.text_type,
        schemas=schemas,
        header=arguments.header,
        index_col=arguments.index_col,
        label_col=arguments.label_col,
        usecols=list_names(arguments.usecols),
        models_in=arguments.models_in,
        sep=arguments.sep,
        decimal=arguments.decimal,
        encoding=arguments.encoding,
    )


def _parse_keys(words: list[str]) -> dict[str, str]:
    """Parse ``KEY=VALUE`` in each word; a word can also have several, with spaces between."""
    pairs = (pair.partition("=") for word in words for pair in word.split())
    return {key: value for key, _, value in pairs}


def _read_schemas(words: list[str]) -> tuple[Schema, ...]:
    """Parse ``--schema``: keys, or one file of keys.

    Raises:
        CommandError, DataError: the schema is invalid.
    """
    if not words:
        return ()
    files = [word for word in words if "=" not in word or Path(word).is_file()]
    if not files:
        return schemas_of(keys_in(words), "--schema")
    # Messages advise these keys whatever else the command has.
    keys = keys_in([word for word in words if word not in files])
    if files[1:] or keys.keys() - OF_LABELS:
        raise CommandError(f"--schema takes one file, or keys such as answer=pred; not {files[0]}")
    (settings,) = schemas_of(keys, "--schema")
    return tuple(map(settings.over, schemas_of(files[0], "--schema")))


def _read_classes(text: str | None, encoding: str | None) -> tuple[str, ...]:
    """Parse ``--classes``: a comma-separated list of names, or a file with one name per line.

    Raises:
        CommandError: the value is a single word, and no file has this name.
    """
    if text is None:
        return ()
    with suppress(OSError):  # A list of names can exceed the maximum path length.
        if Path(text).is_file():
            return tuple(lines_in(Path(text), encoding or UTF_8))
    names = names_in(text)
    if len(names) < 2:
        raise CommandError(
            f"there is no file {text}, and --classes needs several names; write all names with "
            "commas between them, or a file with a name in each line"
        )
    return tuple(names)


def spell_source(arguments: argparse.Namespace) -> Iterator[str]:
    """Yield the words with which another command names the same source."""
    parser = argparse.ArgumentParser()
    add_source_options(parser)
    for name in vars(parser.parse_args([])):
        value = getattr(arguments, name)
        flag = spell_flag(name)
        if name == "model":
            for model in value or ():
                yield from spell_option(flag, model)
        elif name == "header" and value == NO_HEADER:
            yield from (flag, "none")
        elif isinstance(value, list):
            yield from (flag, *map(_spell_item, value))
        elif value is True:
            yield flag
        else:
            yield from spell_option(flag, value)


def spell_option(flag: str, value: object) -> list[str]:
    """Return the words for an option with one value; none if the value is None."""
    if value is None:
        return []
    return [f"{flag}={value}"] if str(value).startswith("-") else [flag, str(value)]


def _spell_item(item: Path | str) -> str:
    """Spell a file or key in a list.  No key begins with a dash, and a file must not seem to."""
    return f"./{item}" if str(item).startswith("-") else str(item)
