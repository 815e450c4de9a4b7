"""A schema says where the samples, models, answers and true labels are in the user's data.

It is written as TOML, as ``KEY=VALUE`` on the command line, or as keywords in Python.  Data whose
files differ in their layout has several schemas, each for some of the files.
"""

import json
import re
import shlex
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from functools import partial
from os import PathLike
from pathlib import Path
from typing import NamedTuple, TypedDict

from poqi_common.arguments import spell_either
from poqi_common.output import protect
from poqi_common.toml import toml_lines
from poqi_common.utf8 import UTF_8, decode_utf8
from poqi_ensembles.formats.coded import without_zero_decimals
from poqi_ensembles.formats.table import NO_HEADER, TableOptions
from poqi_ensembles.reading.names import is_usual_name
from poqi_runner.errors import DataError, naming_errors

SCHEMA_FILE = "schema.toml"
"""Name of the file beside the data that is used if the user gives no schema."""

ROLES = ("box", "scores", "tags", "number", "answer")
"""Keys that say where the models' values are, and thereby of what kind they are."""

OF_LABELS = frozenset({"match", "trust_labels"})
"""Keys that say nothing about the answers, and so can be added to any schema."""

KINDS = ("votes", "probabilities", "logits", "masks", "texts", "numbers", "multilabel", "boxes")

KIND_OF_ROLE = {"tags": "multilabel", "number": "numbers"}
"""Role -> kind, for the roles that leave no choice of the kind."""

FORMS = ("xywh", "xyxy", "cxcywh")
"""Bounding box formats: ``xywh`` is (left, top, width, height), ``xyxy`` is (left, top, right,
bottom), and ``cxcywh`` is the centre with width and height."""

_PART = "part"
"""Key of the list of schemas, for data whose files differ."""

_PLACEHOLDERS = {"model", "sample", "class"}

type Paths = tuple[str, ...]

type _Given = str | int | Sequence[str | int]


class SchemaKeys(TypedDict, total=False):
    """Keys of a :class:`Schema` as keyword arguments; most take one value or a list."""

    files: _Given
    sheet: _Given
    sample: _Given
    model: _Given
    answer: _Given
    scores: _Given
    tags: _Given
    number: _Given
    box: _Given
    truth: str
    missing: _Given
    ignore: _Given
    extract: str | Mapping[str, str]
    json_field: str
    split: str
    width: int
    sep: str
    decimal: str
    encoding: str
    header: int | bool
    quotes: bool
    trust_labels: bool


type GivenSchema = str | PathLike[str] | Mapping[str, object]
"""The file of a schema, or its keys as a dict."""


class Schema(NamedTuple):
    """Where things are in some tables.  A key that is empty or None is not given.

    A path is the name of a column, its number if there is no header, or keys of nested data with
    slashes between them.  ``{model}``, ``{sample}``, ``{class}`` and ``*`` stand for any text.

    Attributes:
        files: patterns of the files.  By default each file is a model, called by its name.
        sheet: patterns of the sheets in workbooks.
        name: the name of the model, if nothing else gives it.
        sample: the paths that name a row's sample.  By default the rows are counted.
        model: the paths that name a row's model.
        answer: the paths of the votes.  Beside ``scores``, the class to which each score belongs.
        scores: the paths of probabilities or logits.
        tags: the paths of tags, of which a sample can have several.
        number: the paths of numbers, on whose median the models agree.
        box: the path of a box's four numbers, or four paths.  ``sample`` is then its picture,
            ``answer`` its class and ``scores`` its score, and ``kind`` can be its format.
        truth: the path of the true labels: in the file ``labels``, or else beside the answers.
        labels: the file with the true labels.
        kind: what the answers are, if the keys leave it open, such as ``logits`` or ``texts``.
        classes: the class names in order, or one file that lists them.
        missing: further values that mean no answer.
        ignore: patterns of the files and paths that other patterns skip.
        extract: pairs of a key, such as ``answer``, and a regex whose group is the wanted part.
        split: the separator between the tags in a cell, or between the votes of several models.
        width: the number of rows with the scores of one sample, if no path names the samples.
        header: the row with the names of the columns, from 0, or ``NO_HEADER``.
        quotes: False if quotation marks do not protect separators.
        json_field: the field with the answer, if each text has an object in JSON.
        match: how the rows of the true labels meet the samples: by this column, or ``position``.
        trust_labels: True to take the true labels as they were read, however badly they fit.
    """

    files: Paths = ()
    sheet: Paths = ()
    name: str | None = None
    sample: Paths = ()
    model: Paths = ()
    answer: Paths = ()
    scores: Paths = ()
    tags: Paths = ()
    number: Paths = ()
    box: Paths = ()
    truth: str | None = None
    labels: str | None = None
    kind: str | None = None
    classes: tuple[str, ...] = ()
    missing: tuple[str, ...] = ()
    ignore: Paths = ()
    extract: tuple[tuple[str, str], ...] = ()
    split: str | None = None
    width: int | None = None
    sep: str | None = None
    decimal: str | None = None
    encoding: str | None = None
    header: int | None = None
    quotes: bool | None = None
    json_field: str | None = None
    match: str | None = None
    trust_labels: bool | None = None

    @property
    def role(self) -> str:
        """The key that has the values, one of :data:`ROLES`; "" if they must still be inferred."""
        return next((key for key in ROLES if getattr(self, key)), "")

    @property
    def values(self) -> Paths:
        """The paths of the values."""
        return self.scores or self.tags or self.number or self.answer

    @property
    def keys(self) -> Paths:
        """The paths in the models' tables other than :attr:`values`."""
        truth = () if self.truth is None or self.labels is not None else (self.truth,)
        return (*self.sample, *self.model, *truth, *(self.answer if self.scores else ()))

    @property
    def given(self) -> dict[str, object]:
        """The keys that are given, with their values."""
        return {key: value for key, value in self._asdict().items() if value not in (None, ())}

    @property
    def has_replies(self) -> bool:
        """True if the cells are texts of which a part is the answer."""
        return self.json_field is not None or bool({"answer", "number"} & {*dict(self.extract)})

    @property
    def dialect(self) -> TableOptions:
        """The options with which the files are read."""
        return TableOptions(
            self.sep,
            self.decimal,
            self.encoding or UTF_8,
            self.header,
            self.quotes is not False,
            keeps_texts=not self.role and (self.kind == "texts" or self.has_replies),
            is_usual_name=partial(is_usual_name, given=(self.truth, *self.sample)),
        )

    def with_values(self, role: str, paths: Paths) -> Schema:
        """Return this schema with paths for ``role``, one of :data:`ROLES`."""
        return Schema._make(
            paths if key == role else one for key, one in zip(self._fields, self, strict=True)
        )

    def over(self, other: Schema) -> Schema:
        """Return this schema, with the keys that it lacks taken from ``other``."""
        return Schema._make(
            theirs if ours in (None, ()) else ours for ours, theirs in zip(self, other, strict=True)
        )


def schemas_of(given: GivenSchema, where: str = "the schema") -> tuple[Schema, ...]:
    """Check what the user has written, and return the schema of each part of the data.

    Raises:
        DataError: the file is missing or damaged, a key is unknown, or a value is invalid.
    """
    if isinstance(given, str | PathLike):
        protect(path := Path(given))
        with naming_errors(path, "schema in TOML or JSON"):
            text = decode_utf8(path.read_bytes())
            try:
                keys = json.loads(text) if text.lstrip().startswith("{") else tomllib.loads(text)
            except ValueError as error:
                raise DataError(f"{path} is not a schema in TOML or JSON: {error}") from None
        return schemas_of(keys, str(path))
    parts = given.get(_PART, [{}]) if isinstance(given, Mapping) else None
    if not isinstance(parts, list) or not parts or not all(isinstance(one, dict) for one in parts):
        raise DataError(f"{where} must have keys, such as answer, or a list '{_PART}' of such")
    common = {key: value for key, value in given.items() if key != _PART}
    schemas = tuple(_schema({**common, **part}, where) for part in parts)
    for key in OF_LABELS:
        if len({getattr(schema, key) for schema in schemas}) > 1:
            raise DataError(f"{where}: {key} is about the true labels; put it above the first part")
    return schemas


def keys_in(pairs: Sequence[str]) -> dict[str, object]:
    """Parse ``KEY=VALUE`` from the command line; a key that is repeated gives a list."""
    found: dict[str, list[str]] = {}
    for key, _, value in (pair.partition("=") for pair in pairs):
        found.setdefault(key.strip(), []).append(value)
    return {key: values[0] if len(values) == 1 else values for key, values in found.items()}


def _schema(keys: Mapping[str, object], where: str) -> Schema:
    for key in keys:
        if key not in Schema._fields:
            near = get_close_matches(str(key), Schema._fields, 1)
            known = f"did you mean {near[0]}?" if near else f"use {', '.join(Schema._fields)}"
            raise DataError(f"{where} has the unknown key {key!r}; {known}")
    try:
        schema = Schema._make(_value(key, keys.get(key)) for key in Schema._fields)
    except ValueError as error:
        raise DataError(f"{where}: {error}") from None
    roles = [key for key in ROLES if getattr(schema, key)]
    if schema.kind in FORMS and not schema.box:
        raise DataError(f"{where}: the kind {schema.kind} is a format of boxes, and needs box")
    if schema.box:
        roles = [key for key in roles if key not in ("scores", "answer")]
    if len(roles) > 1 and roles != ["scores", "answer"]:
        raise DataError(f"{where} has both {roles[0]} and {roles[1]}; keep one")
    for path in (*schema.files, *schema.sheet, *schema.values):
        if unknown := {*re.findall(r"\{(\w+)\}", path)} - _PLACEHOLDERS:
            raise DataError(
                f"{where}: {path!r} has {{{min(unknown)}}}; only {{model}}, {{sample}} and "
                "{class} stand for names"
            )
    return schema


def _value(key: str, value: object) -> object:
    """Convert what the user gave for a key to the type that :class:`Schema` has.

    Raises:
        ValueError: the value is invalid.
    """
    default = Schema._field_defaults[key]
    word = str(value).casefold()
    if value is None:
        return default
    if key == "extract":
        return tuple(_regexes(value if isinstance(value, Mapping) else {"answer": value}))
    if key == "header" and word in ("true", "false", "none"):
        return 0 if word == "true" else NO_HEADER
    if key in ("header", "width"):
        if not word.isdecimal() or int(word) < 2 * (key == "width"):
            wanted = "the number of a row, or false" if key == "header" else "2 or more"
            raise ValueError(f"{key} must be {wanted}, not {value!r}")
        return int(word)
    if key in ("quotes", "trust_labels"):
        if word not in ("true", "false"):
            raise ValueError(f"{key} must be true or false, not {value!r}")
        return word == "true"
    cells = value if isinstance(value, list | tuple) and default == () else [value]
    if not all(isinstance(cell, str | int | float | PathLike) for cell in cells):
        wanted = "a text or a list of texts" if default == () else "a text"
        raise ValueError(f"{key} must be {wanted}")
    texts = tuple(map(str, cells))
    if key == "missing":  # Cells such as -100.0 are compared without their decimals too.
        return tuple(map(without_zero_decimals, texts))
    if key == "kind" and texts[0] not in (*KINDS, *FORMS):
        raise ValueError(f"there is no kind {value!r}; the kinds are {', '.join(KINDS)}")
    if key in ("sep", "decimal") and len(texts[0].replace("\\t", "\t")) != 1:
        raise ValueError(f"{key} must be one character, not {value!r}")
    if (key == "split" and not value) or (key == "match" and not texts[0]):
        raise ValueError(f"{key} must not be empty")
    return texts if default == () else texts[0]


def _regexes(given: Mapping[object, object]) -> Iterator[tuple[str, str]]:
    for key, regex in given.items():
        if key not in ("answer", "number", "truth", "sample", "model"):
            raise ValueError(f"extract is for answer, number, truth, sample and model, not {key!r}")
        try:
            re.compile(str(regex))
        except re.error as error:
            raise ValueError(f"extract has the invalid regex {regex!r}: {error}") from None
        yield str(key), str(regex)


def as_keys(schemas: Sequence[Schema]) -> dict[str, object]:
    """Write schemas as the dict that :func:`schemas_of` reads; shared keys stand once."""
    parts = [{key: _written(key, value) for key, value in one.given.items()} for one in schemas]
    common = {
        key: value for key, value in parts[0].items() if all(one.get(key) == value for one in parts)
    }
    own = [{key: value for key, value in one.items() if key not in common} for one in parts]
    return {**common, _PART: own} if len(parts) > 1 else common


def _written(key: str, value: object) -> object:
    if not isinstance(value, tuple):
        return False if key == "header" and value == NO_HEADER else value
    if key == "extract":
        return dict(value)
    return value[0] if len(value) == 1 and key not in ("missing", "ignore") else [*value]


def as_toml(schemas: Sequence[Schema], width: int | None = None) -> list[str]:
    """Write schemas as the lines of a file that :func:`schemas_of` reads."""
    keys = as_keys(schemas)
    parts = keys.pop(_PART, [])
    lines = toml_lines(keys, width)
    for part in parts if isinstance(parts, list) else ():
        lines += [f"[[{_PART}]]", *toml_lines(part, width)]
    return lines


def written(schemas: Sequence[Schema], width: int | None = None) -> list[str]:
    """Write schemas for the user to edit: as TOML in a command, and else as an argument."""
    return spell_either(command=as_toml(schemas, width), call=[f"schema={as_keys(schemas)!r}"])


def as_argument(schema: Schema) -> str:
    """Write a schema of paths in one line: as an option in a command, and else as an argument."""
    pairs = [
        f"{key}={one}"
        for key, value in schema.given.items()
        for one in (value if isinstance(value, tuple) else [value])
    ]
    return spell_either(command=shlex.join(["--schema", *pairs]), call=written([schema])[0])


def how_to_give() -> str:
    """Say how the user gives a schema that :func:`written` has shown."""
    return spell_either(
        command=f"save its lines as {SCHEMA_FILE} beside the data, or in a file for --schema",
        call="pass it as an argument",
    )


def to_choose_from(offers: Mapping[str, Sequence[Schema]]) -> list[str]:
    """Write the lines that offer schemas, each below its caption."""
    lines = [f"Choose a schema, and {how_to_give()}:"]
    for caption, schemas in offers.items():
        lines += ["", f"# {' '.join(caption.split())}", *written(schemas)]
    return lines
