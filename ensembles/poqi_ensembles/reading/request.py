"""What the user asks the reader for, beside the answers themselves."""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import NamedTuple

from poqi_ensembles.reading.schema import FORMS, KIND_OF_ROLE, Schema
from poqi_ensembles.reading.truth_keys import TruthKeys

type Options = Sequence[str] | Sequence[Sequence[str]] | Mapping[Hashable, Sequence[str]]
"""Possible answers: one list shared by all questions, or one list per question (in question order,
or in a dict keyed by question name)."""

type Match = Callable[[str, Sequence[str]], str | None]
"""Function ``(text, options)`` that returns the option named in the text, or None."""

type ReadProgress = Callable[[float, int], object]
"""Progress callback that receives ``(files read, total files)``; the first can be fractional."""


def unwatched(done: float, total: int) -> None:
    """Ignore a progress report."""


class ReadRequest(NamedTuple):
    """How the answers of models are read.  Everything is optional.

    Attributes:
        schemas: where things are, for each part of the data; empty to use the file ``schema.toml``
            beside the data.  If no schema says where the answers are, that is inferred.
        settings: single keys, such as options of a command, which apply to every schema.
        usecols: the columns with outputs, as a hint for inference.
        models_in: a hint for inference that each model has its own ``files``, ``columns`` or
            ``rows``, or that all files are one model's ``folder``; or the column of their names.
        wanted: names or patterns of the models that take part, in order; None for all.
        unwanted: names or patterns of models to leave out.  If both ``wanted`` and ``unwanted`` are
            None, files with ``crossval`` in their name are left out.
        classes: the class names in order; empty to take those in the data.
        finds_classes: True to look for the ``classes`` inside votes that are longer texts.
        samples: the sample names in order, or a file with them; empty to take those in the data.
        first: the number of leading samples to keep; None for all.
        truth: a file with the true labels, or the labels themselves; None to look for them in the
            data; False if they are not needed.
        options: the possible answers to look for in free text.
        match: finds the option in a text; None for :func:`poqi.match_option`.
        text_type: what free texts state, if the user says so.
        faults: f, if the user has chosen it; no more models than this can add a picture.
        voters: the names and numbers by which the user refers to models, for their weights or as
            liars.  These may not be taken for something else.
        needs_table: True if the caller needs a place for every vote, whose number is limited.
        hashes: gives the hash of each input by its name, if the user gives the inputs.
        file_names: a file or folder -> the name of its model, if the user gives them in a dict.
        keeps_probabilities: True to leave a row as it is if it sums to 1 but for rounding.
        truth_keys: the key of each label in ``truth``; None if the labels go by position.
        truth_width: if ``truth`` has the marked column of each one-hot row, the rows' width; or 0.
        crashed: the names, patterns or numbers of the models that are down, and so do not vote.
        is_vote: True if the caller only votes, so that no liar may be able to stop it.
    """

    schemas: tuple[Schema, ...] = ()
    settings: Schema = Schema()
    usecols: tuple[str, ...] = ()
    models_in: str | None = None
    wanted: Sequence[str] | None = None
    unwanted: Sequence[str] | None = None
    classes: tuple[Hashable, ...] = ()
    finds_classes: bool = False
    samples: Sequence[Hashable] | Path = ()
    first: int | None = None
    truth: Path | Sequence[Hashable] | bool | None = None
    options: Options = ()
    match: Match | None = None
    text_type: str | None = None
    faults: int | None = None
    voters: tuple[object, ...] = ()
    needs_table: bool = False
    hashes: Callable[[], Mapping[str, bytes]] | None = None
    file_names: Mapping[Path, str] = MappingProxyType({})
    keeps_probabilities: bool = False
    truth_keys: TruthKeys | None = None
    truth_width: int = 0
    crashed: tuple[str, ...] = ()
    is_vote: bool = False

    @property
    def parts(self) -> tuple[Schema, ...]:
        """The schemas with the settings filled in; at least one."""
        return tuple(self.settings.over(one) for one in self.schemas) or (self.settings,)

    @property
    def index_col(self) -> str | None:
        """The column with the names of the samples, if the user has said it."""
        return next(iter(self.parts[0].sample), None)

    @property
    def label_col(self) -> str | None:
        """The column with the true labels, if the user has said it."""
        return self.parts[0].truth

    @property
    def match_by(self) -> str | None:
        """The schema's key ``match``: a column of the true labels, or ``position``."""
        return self.parts[0].match

    @property
    def model_col(self) -> str | None:
        """The column that ``models_in`` names; None if it names another place."""
        return None if self.models_in in ("files", "columns", "rows", "folder") else self.models_in

    @property
    def named_answers(self) -> set[str]:
        """The answers that the user has named, as classes or as options."""
        lists = self.options.values() if isinstance(self.options, Mapping) else self.options
        options = (
            one
            for own in lists
            for one in (own if isinstance(own, Iterable) and not isinstance(own, str) else [own])
        )
        in_schemas = (name for part in self.parts for name in part.classes)
        return {*map(str, (*self.classes, *in_schemas, *options))}

    @property
    def kind(self) -> str | None:
        """The kind of the answers, if the user has said it."""
        schema = self.parts[0]
        if self.options or self.text_type:
            return "texts"
        if schema.kind in FORMS or any(part.box for part in self.parts):
            return "boxes"
        return schema.kind or KIND_OF_ROLE.get(schema.role)
