"""The outputs file of one model, which is also its cache.

The file has the arrays ``samples``; ``scores`` with ``classes``, or else ``answers`` or
``replies``; ``truth`` if it is known; ``hashes`` of the inputs; and a ``note`` about the model.
If the model gets more than a hash shows, such as a prompt, the answers are kept by their ``keys``.
A run on some of its samples keeps the rows of the others.  After a run on other inputs, the earlier
answers move to a hidden file of the same form; chat models have a log instead (:mod:`.replies`).
"""

import json
from collections.abc import Mapping, Sequence
from math import isnan
from pathlib import Path
from typing import NamedTuple
from zipfile import BadZipFile

import numpy as np

from poqi_common.fileio import replacing
from poqi_core.version import format_fields
from poqi_ensembles.formats.table import column_of_text
from poqi_ensembles.models.cache.authors import AUTHORS
from poqi_ensembles.models.cache.reads import Dependencies
from poqi_ensembles.models.estimators.estimator import class_text
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import Author
from poqi_ensembles.models.names import alias_of, answering_part, form_of
from poqi_ensembles.models.tabular.rows import HASH_BYTES
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, setting, writing
from poqi_runner.provenance import FORMAT, Note, check_format

UNANSWERED = bytes(HASH_BYTES)
"""Hash that the file has for an input about which the model must still be asked."""

REQUESTS = "requests"
"""Key in the note about a chat model under which release 0.7 has the ``keys``, in hex."""

_MOST_CHARACTERS = 1 << 22
"""Size above which replies are kept as JSON, since an array pads each text to the longest."""


class ScoreRow(NamedTuple):
    """Scores of one input; ``classes`` is empty if they have no names."""

    scores: AnyArray
    classes: tuple[str, ...] = ()


type Said = ScoreRow | str | float | None
"""What a model has said about one input; None if it abstains."""


class _Rows(NamedTuple):
    """What a file says about each sample beside its answer; ``truth`` can be empty."""

    names: list[str]
    truth: list[str]
    hashes: list[bytes]
    keys: list[bytes]

    @classmethod
    def of(cls, arrays: Mapping[str, AnyArray]) -> _Rows:
        truth = arrays["truth"].tolist() if "truth" in arrays else []
        return cls(arrays["samples"].tolist(), truth, hashes_in(arrays), keys_in(arrays))


class CachedAnswers:
    """File with the answers of one model.

    Attributes:
        answers: key of an input -> the model's answer.
        dependencies: what the model has read, apart from the file of its digest.
        about: the model's ``kind`` of answers, its ``preparation`` and so on.
        change: why the answers in the file do not count; "" if they do, or if there are none.
    """

    def __init__(
        self, path: Path, identity: Note | None, classes: Sequence[str], dependencies: Dependencies
    ) -> None:
        """Read the answers that the model ``identity`` gave before; for None there are none.

        ``classes`` name the scores of a model that does not name them itself.

        Raises:
            DataError: the file was not written by this class, and so must not be replaced.
        """
        self.path, self._identity, self._classes = path, identity, [*classes]
        self._earlier = earlier_file(path)
        self.answers: dict[bytes, Said] = {}
        self.dependencies, self.change = dependencies, ""
        self.about: Note = {}
        self._stored: Mapping[str, AnyArray] | None = None
        """Arrays that the file had before this run, if they are of this model."""
        self._saved: Mapping[str, AnyArray] | None = None
        """Arrays in the file, if it has the answers as they are now."""
        self._moved: set[bytes] | None = None
        """Keys in the hidden file; None if it does not count."""
        self._load()

    def _load(self) -> None:
        for file in filter(Path.exists, (self._earlier, self.path)):
            note, arrays = read_outputs(file)
            if self._identity is None:
                continue
            is_same = is_same_model(note, self._identity)
            change = self.dependencies.change_since(note) if is_same else "the model"
            self.change = change and f"{change} has changed"
            if change:
                continue
            saved = {**arrays}
            if note.get("has_given_classes"):  # They may be given otherwise this time.
                is_current = arrays.pop("classes").tolist() == self._classes
            else:
                is_current = not self._lacks_classes(arrays)
            about = about_in(note)
            self.answers |= answers_in(arrays, about, keys_in(arrays))
            self.about |= about
            if file == self.path:
                is_current &= note["model"] == self._identity
                self._stored = saved
                self._saved = saved if is_current else None
            else:
                self._moved = {*self.answers}

    def forget(self) -> None:
        """Drop all answers; the files keep them until new ones are saved."""
        self.answers.clear()
        self.about, self.change = {}, ""
        self._moved = self._saved = self._stored = None

    def switch_to(self, author: Author) -> None:
        """Drop all answers, because the server now answers with another model."""
        self.forget()

    def save(self, inputs: InputSet, keys: Sequence[bytes]) -> Mapping[str, AnyArray]:
        """Write a row for each input, unless the file is up to date, and return its arrays.

        Raises:
            DataError: the file cannot be written, or the answers do not fit together.
        """
        own = _Rows([*inputs.names], [*inputs.truth], [*inputs.hashes], [*keys])
        rows = self._with_stored(own)
        self._keep_others(rows.keys)
        arrays = self._save_rows(self._marked(rows))
        return arrays if rows is own else self._arrays(self._marked(own))

    def _with_stored(self, own: _Rows) -> _Rows:
        """Return the rows of the file, if a run's ``own`` are only some of its samples."""
        if self._stored is None or len(self._stored["samples"]) <= len(own.names):
            return own
        rows = _Rows.of(self._stored)
        row_of = {name: row for row, name in enumerate(rows.names)}
        for position, name in enumerate(own.names):
            row = row_of.get(name)
            if row is None or rows.hashes[row] not in (own.hashes[position], UNANSWERED):
                return own
            rows.hashes[row], rows.keys[row] = own.hashes[position], own.keys[position]
            if rows.truth and own.truth:
                rows.truth[row] = own.truth[position]
        return own if self.answers.keys().isdisjoint({*rows.keys} - {*own.keys}) else rows

    def _keep_others(self, keys: Sequence[bytes]) -> None:
        """Write the answers that have none of these ``keys`` to the hidden file."""
        if (others := self.answers.keys() - keys) - (self._moved or set()):
            self._write(self._earlier, self._arrays(_Rows([], [], [*others], [*others])))
            self._moved = others

    def _marked(self, rows: _Rows) -> _Rows:
        hashes, keys = [*rows.hashes], [*rows.keys]
        for row in [row for row, key in enumerate(keys) if key not in self.answers]:
            hashes[row] = keys[row] = UNANSWERED
        return rows._replace(hashes=hashes, keys=keys)

    def _save_rows(self, rows: _Rows) -> Mapping[str, AnyArray]:
        if self._saved and _Rows.of(self._saved) == rows:
            about = about_in(note_in(self._saved))
            if {key: one for key, one in about.items() if key != REQUESTS} == self.about:
                return self._saved
        arrays = self._arrays(rows)
        # A server that is down must not cost the answers that it gave before.
        if self.answers or self.change or self._identity is None or not self.path.exists():
            if self._moved is None:
                with writing(self._earlier):
                    self._earlier.unlink(missing_ok=True)
            self._write(self.path, arrays)
            self._saved = arrays
        return arrays

    def _lacks_classes(self, arrays: Mapping[str, AnyArray]) -> bool:
        """Return whether the arrays have scores without names, which the given classes fit."""
        is_unnamed = "scores" in arrays and "classes" not in arrays
        return is_unnamed and arrays["scores"].shape[1:] == (len(self._classes),)

    def _arrays(self, rows: _Rows) -> dict[str, AnyArray]:
        said = [self.answers.get(key) for key in rows.keys]
        columns = {"samples": rows.names, "truth": rows.truth}
        arrays = {name: np.array(cells) for name, cells in columns.items() if cells}
        longest = max(len(str(text)) for text in said) if self.about.get("kind") == "texts" else 0
        if longest * len(said) > _MOST_CHARACTERS:
            arrays["replies"] = np.frombuffer(json.dumps(said).encode(), np.uint8)
        else:
            arrays |= _arrays_of(said, self.path.stem)
        note = {
            **format_fields(FORMAT),
            "model": self._identity,
            "about": self.about,
            "files": self.dependencies.files,
            "variables": self.dependencies.variables,
            "seen": self.dependencies.seen_outside(self.path.parent),
        }
        if self._lacks_classes(arrays):
            arrays["classes"], note["has_given_classes"] = np.array(self._classes), True
        arrays["hashes"] = np.frombuffer(b"".join(rows.hashes), np.uint8)
        if rows.keys != rows.hashes:  # Without an axis, no reader takes it for a column.
            arrays["keys"] = np.array(np.void(b"".join(rows.keys)))
        return arrays | {"note": np.array(json.dumps(note))}

    def _write(self, path: Path, arrays: Mapping[str, AnyArray]) -> None:
        with writing(path):
            path.parent.mkdir(parents=True, exist_ok=True)
            with replacing(path) as file:
                np.savez(file, **arrays)  # type: ignore[arg-type]


def earlier_file(path: Path) -> Path:
    """Return the hidden file with the answers to inputs that the outputs file ``path`` lacks."""
    return path.with_name(f".{path.stem}.earlier")


def about_in(note: Note) -> Note:
    """Return what the note of an outputs file says about its model."""
    about = note.get("about")
    return about if isinstance(about, dict) else {}


def is_same_model(note: Note, identity: Note) -> bool:
    """Return whether a file's note describes this model, apart from what changes no answer."""
    saved, about = note["model"], note.get("about")
    if not isinstance(saved, dict):
        return False
    name = str(identity["name"])
    ignored = {"name": ""}
    if form_of(name) == "function" and isinstance(about, dict) and about.get("preparation") == "":
        ignored["prepare"] = ""  # The model has turned out not to be a network.
    earlier = str(saved.get("name"))
    is_named_alike = answering_part(earlier) == answering_part(name)
    is_named_alike &= alias_of(earlier) == alias_of(name)
    return is_named_alike and {**saved, **ignored} == {**identity, **ignored}


def read_outputs(path: Path) -> tuple[Note, dict[str, AnyArray]]:
    """Read the note and the arrays of an outputs file.

    Raises:
        DataError: it is damaged, or of another origin.
    """
    try:
        with np.load(path) as file:
            arrays = {**file}
        note = note_in(arrays)
        is_ours = "model" in note and "hashes" in arrays
    except OSError, ValueError, KeyError, TypeError, EOFError, BadZipFile:
        is_ours = False
    if not is_ours:
        raise DataError(
            f"{path} is damaged, or was not written by asking a model; remove it, or choose "
            f"another folder with {setting('cache')}"
        )
    check_format(note, path)
    return note, arrays


def note_in(arrays: Mapping[str, AnyArray]) -> Note:
    """Return the note among the arrays of an outputs file.

    Raises:
        KeyError, ValueError, TypeError: they have none.
    """
    return {**json.loads(str(arrays["note"]))}


def answers_in(
    arrays: Mapping[str, AnyArray], about: Note, keys: Sequence[bytes]
) -> dict[bytes, Said]:
    """Return the answers of an outputs file, by the ``keys`` of its rows."""
    said: list[Said]
    values = unpacked(arrays)["scores" if "scores" in arrays else "answers"]
    if values.ndim > 1:
        said = rows_of(values, tuple(arrays["classes"].tolist() if "classes" in arrays else ()))
    else:
        said = [None if one == "" or one != one else one for one in values.tolist()]
    pairs = [*zip(keys, said, strict=True)]
    if about.get("kind") == "texts" and AUTHORS not in about:
        # In a file without authors, an empty reply may be an error with the status 200.
        pairs = [(key, answer) for key, answer in pairs if answer is not None]
    return {one: answer for one, answer in pairs if one != UNANSWERED}


def unpacked(arrays: Mapping[str, AnyArray]) -> dict[str, AnyArray]:
    """Return the arrays of a file, with long ``replies`` as its ``answers``."""
    plain = {**arrays}
    if "replies" in plain:
        texts = json.loads(plain.pop("replies").tobytes())
        plain["answers"] = column_of_text([text or "" for text in texts])
    return plain


def hashes_in(arrays: Mapping[str, AnyArray]) -> list[bytes]:
    """Return the hash of each row's input."""
    return _split(arrays["hashes"].tobytes())


def keys_in(arrays: Mapping[str, AnyArray]) -> list[bytes]:
    """Return the key of each row's answer, or :data:`UNANSWERED`."""
    if "keys" in arrays:
        return _split(arrays["keys"].tobytes())
    if requests := about_in(note_in(arrays)).get(REQUESTS):
        pairs = zip(hashes_in(arrays), _split(bytes.fromhex(str(requests))), strict=True)
        return [content if content == UNANSWERED else key for content, key in pairs]
    return hashes_in(arrays)


def _split(data: bytes) -> list[bytes]:
    return [data[first : first + HASH_BYTES] for first in range(0, len(data), HASH_BYTES)]


def rows_of(scores: AnyArray, classes: tuple[str, ...]) -> list[Said]:
    """Split the scores of several inputs; a row of NaN abstains."""
    is_empty = np.ravel(np.isnan(scores.reshape(len(scores), -1)).all(axis=1)).tolist()
    return [
        None if empty else ScoreRow(row, classes)
        for row, empty in zip(scores, is_empty, strict=True)
    ]


def _arrays_of(said: Sequence[Said], model: str) -> dict[str, AnyArray]:
    """Join the answers of a model.  If only the best classes have scores, the very best is kept.

    Raises:
        DataError: scores without names differ in their number.
    """
    rows = [one for one in said if isinstance(one, ScoreRow)]
    if len(shapes := {one.scores.shape for one in rows if not one.classes}) > 1:
        raise DataError(
            f"{model} gives scores of the shape {min(shapes)} for some inputs and {max(shapes)} "
            "for others; it must give a score for each class"
        )
    orders = {id(one.classes): one.classes for one in rows}.values()
    if rows and len(rows) + said.count(None) == len(said) and len({*orders}) == 1:
        kind = np.result_type(np.float32, *{one.scores.dtype for one in rows})
        scores = np.full((len(said), *rows[0].scores.shape), np.nan, kind)
        scores[[one is not None for one in said]] = [one.scores for one in rows]
        return {"scores": scores} | (
            {"classes": np.array(rows[0].classes)} if rows[0].classes else {}
        )
    answers = [best_of(one) if isinstance(one, ScoreRow) else one for one in said]
    if any(isinstance(one, str) for one in answers):
        texts = {one: "" if one is None else class_text(one) for one in {*answers}}
        return {"answers": np.array([*map(texts.__getitem__, answers)])}
    numbers = np.array([np.nan if one is None else one for one in answers])
    # A fraction cannot be the number of a class.
    return {"scores" if (np.nan_to_num(numbers.astype(float)) % 1).any() else "answers": numbers}


def best_of(said: Said) -> str | float | None:
    """Return the class with the highest score; other answers stay as they are."""
    if not isinstance(said, ScoreRow):
        return said
    best = int(said.scores.argmax())
    if isnan(said.scores.flat[best]):  # NaN counts as the highest.
        return None
    return said.classes[best] if said.classes else best
