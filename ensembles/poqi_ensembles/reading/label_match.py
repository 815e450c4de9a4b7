"""How the true labels have met the samples, as reports state it."""

from enum import StrEnum
from pathlib import Path
from typing import NamedTuple

from poqi_common.words import counted, first_of, joined
from poqi_ensembles.formats.header import is_unnamed

_SHOWN = 3
"""Maximum number of columns of answers that a report names."""


class LabelSource(StrEnum):
    """Place of the true labels."""

    FILE = "file"
    """A file of their own, or a folder of masks."""
    OUTPUTS = "outputs"
    INPUTS = "inputs"
    """The table or data set about which PoQI has asked the models."""
    SUBFOLDERS = "subfolders"
    """The names of the folders that have the inputs."""
    ARGUMENT = "argument"
    """The argument ``truth`` of a function."""


class MatchedBy(StrEnum):
    """What gives a sample its true label."""

    POSITION = "position"
    COLUMN = "column"
    KEY = "key"
    """The keys of a dict."""
    INDEX = "index"
    """The index of a Series."""
    IMAGE = "image"
    """The name or id of an image, for masks and boxes."""
    SAME_ROW = "same_row"
    """Nothing had to be matched: each label came with its sample's input or answers."""


_SOURCES = {
    LabelSource.OUTPUTS: "the outputs",
    LabelSource.INPUTS: "the inputs",
    LabelSource.SUBFOLDERS: "the subfolders of the inputs",
    LabelSource.ARGUMENT: "the argument truth",
}

_WAYS = {
    MatchedBy.POSITION: "by position",
    MatchedBy.KEY: "by its keys",
    MatchedBy.INDEX: "by its index",
    MatchedBy.IMAGE: "by the names of the images",
    MatchedBy.SAME_ROW: "given with each sample",
}


class LabelMatch(NamedTuple):
    """Where the true labels are from, and how they have met the samples.

    Attributes:
        path: the file or folder; None if there is not just one.
        columns: the columns with the true answers; empty if they have no name.
        id_columns: for a match by column, the columns with the ids of the samples.
        first_id: the id that the first sample was given, if the outputs only count their samples.
        matched: the number of samples that have met a row, whose label can still be empty.
        unit: what ``matched`` and ``samples`` count.
    """

    source: LabelSource
    path: str | None
    columns: tuple[str, ...]
    by: MatchedBy
    id_columns: tuple[str, ...] = ()
    first_id: int = 0
    matched: int = 0
    samples: int = 0
    unit: str = "sample"

    @classmethod
    def of_images(cls, path: Path, matched: int, images: int) -> LabelMatch:
        """Return the match of true masks or boxes, which ``matched`` of so many images have."""
        match = cls(LabelSource.FILE, str(path), (), MatchedBy.IMAGE, unit="image")
        return match._replace(matched=matched, samples=images)

    def describe(self) -> str:
        """Return the line of a report."""
        parts = [Path(self.path).name or self.path if self.path else _SOURCES[self.source]]
        if self.columns[1:]:
            parts.append(f"columns {first_of(self.columns, _SHOWN)}")
        elif self.columns:
            parts.append(_with_word_column(self.columns[0]))
        count = f"{self.matched:,} of {counted(self.samples, self.unit)}"
        return f"true labels: {', '.join([*parts, self.describe_way()])} ({count})"

    def describe_way(self) -> str:
        """Say what gives a sample its label, such as ``by id``."""
        if self.by is not MatchedBy.COLUMN:
            return _WAYS[self.by]
        # A column can be called position too.
        names = [
            _with_word_column(name) if name == MatchedBy.POSITION else name
            for name in self.id_columns
        ]
        start = f" counted from {self.first_id}" if self.first_id else ""
        return f"by {joined(names)}{start}"


def _with_word_column(name: str) -> str:
    return name if is_unnamed(name) else f"column {name}"
