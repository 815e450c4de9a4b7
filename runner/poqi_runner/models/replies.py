"""The cache of a chat model, in which each reply is stored under the request that was sent.

All replies of one model, at one address and with the same options, are in a hidden log that only
grows.  Each line is a JSON object with:

- ``voter``: the name under which the model was asked;
- ``about``: the model that the replies name, and warnings;
- ``replies``: the hash of each prompt as it was sent, in hex -> the reply;
- ``by_input``: true if the keys are those of :func:`_former_key` instead;
- ``fresh``: true if the lines above no longer count.

The outputs file is written from the log, and has the replies of the last run only.
"""

import hashlib
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, cast
from zipfile import BadZipFile

import numpy as np

from poqi_core.version import format_fields
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, naming_errors, writing
from poqi_runner.formats.table import cleaned
from poqi_runner.models.authors import AUTHORS, rival_of
from poqi_runner.models.cache import (
    UNANSWERED,
    CachedAnswers,
    Said,
    about_in,
    answers_in,
    earlier_file,
    hashes_in,
    note_in,
    read_outputs,
    split_hashes,
)
from poqi_runner.models.inputs import HASH_BYTES, InputSet, hash_of
from poqi_runner.models.model import Author
from poqi_runner.models.names import address_of, answering_part, form_of
from poqi_runner.models.prompts import filled
from poqi_runner.models.reads import Dependencies
from poqi_runner.provenance import FORMAT, Note, check_format

_REQUESTS = "requests"
"""Key in the note about a model: the hashes of its rows' prompts, joined and in hex."""

_LOGGED = (AUTHORS, "served_as", "warnings")
"""Keys in the note about a model that stay true from run to run."""

_ZERO = ("0", "0.0")


class _Entry(NamedTuple):
    """One line of the log."""

    voter: str
    about: Note
    replies: Mapping[bytes, Said]
    by_input: bool = False
    fresh: bool = False


class CachedReplies(CachedAnswers):
    """Replies of one chat model.  The keys of its ``answers`` are the hashes of prompts."""

    def __init__(self, path: Path, identity: Note, prompt: str, classes: Sequence[str]) -> None:
        """Read all that the model ``identity`` has replied, to this ``prompt`` or to others.

        Raises:
            DataError: a file cannot be read, or must not be replaced.
        """
        self._model, self._prompt = identity, prompt
        self._log = _log_of(path.parent, identity)
        self._entries: list[_Entry] = []
        self._logged: set[bytes] = set()
        self._logged_about: Note = {}
        self._requests: list[bytes] = []
        self._former_keys: dict[bytes, bytes] = {}
        """Request -> the key under which an earlier release has stored its reply."""
        self._is_fresh = False
        super().__init__(path, identity, classes, Dependencies({}))

    def _load(self) -> None:
        if self.path.exists():
            note, arrays = read_outputs(self.path)
            if note["model"] == self._model:
                self._saved = arrays
            else:
                self.change = "the model has changed"
        # With a temperature, voters of one model are meant to be independent samples.
        is_shared = address_of(str(self._model["name"])).options.get("temperature", "0") in _ZERO
        own: list[_Entry] = []
        others: list[_Entry] = []
        last: Note = {}
        for entry in _entries_in(self._log):
            is_own = entry.voter == self.path.stem
            if entry.fresh:
                own, others = [] if is_own else own, []
            if is_own or is_shared:
                (own if is_own else others).append(entry)
                last = entry.about
        self._entries, self._logged_about = [*others, *own], last
        self._select(last)

    def _select(self, about: Note) -> None:
        """Take the replies of the model that ``about`` names, and of no other."""
        self.about = {"kind": "texts", AUTHORS: {}, **deepcopy(about)}
        authors = [Author(*pair) for pair in cast("dict[str, str]", self.about[AUTHORS]).items()]
        self.answers.clear()
        for entry in self._entries:
            if not any(rival_of(author, deepcopy(entry.about)) for author in authors):
                self.answers.update(entry.replies)
        self._logged = {*self.answers}
        self._take_former_replies()

    def _take_former_replies(self) -> None:
        for request, key in self._former_keys.items():
            if key in self.answers:
                self.answers.setdefault(request, self.answers[key])

    def keys_for(self, inputs: InputSet) -> Sequence[bytes]:
        """Return the hash of each input's prompt."""
        texts = (self._text(inputs, position) for position in range(len(inputs)))
        self._requests = [
            content if text is None else _key_of(text)
            for text, content in zip(texts, inputs.hashes, strict=True)
        ]
        is_complete = all(request in self.answers for request in self._requests)
        if not is_complete and any(entry.by_input for entry in self._entries):
            self._former_keys = dict(self._keys_of_earlier_releases(inputs))
            self._take_former_replies()
        if any(request in self.answers for request in self._requests):
            self.change = ""
        return self._requests

    def _text(self, inputs: InputSet, position: int) -> str | None:
        with suppress(DataError):  # The model will be told why this input has no prompt.
            return filled(self._prompt, inputs.row(position), self._classes)
        return None

    def _keys_of_earlier_releases(self, inputs: InputSet) -> Iterator[tuple[bytes, bytes]]:
        """Yield the request of each input, with the key under which releases up to 0.6 have it.

        They have rewritten numbers, and such a reply is to another question.  They have also
        trimmed cells, which is not worth paying for again.
        """
        for former in inputs.former:
            # Release 0.5 has offered a prompt only the columns of the input itself.
            for view in (replace(former, columns={}, prompted=()), former):
                for position, content in enumerate(view.hashes):
                    if (key := _former_key(self._model, content)) in self.answers:
                        sent, now = self._text(view, position), self._text(inputs, position)
                        if sent and now and _without_blanks(sent) == _without_blanks(now):
                            yield self._requests[position], key

    def forget(self) -> None:
        """Drop all replies, also those to other prompts, as soon as a new one is saved."""
        self._entries, self._is_fresh, self._saved, self.change = [], True, None, ""
        self._select({})

    def switch_to(self, author: Author) -> None:
        """Take the replies of the model that now answers.  Those of the last stay in the log."""
        self._saved = None
        self._select({AUTHORS: {author.asked: author.answered}})

    def save(self, inputs: InputSet) -> Mapping[str, AnyArray]:
        """Add new replies to the log, write the outputs file, and return its arrays.

        Raises:
            DataError: a file cannot be written.
        """
        new = {key: said for key, said in self.answers.items() if key not in self._logged}
        about = _logged_part(self.about)
        if new or (self.answers and about.get(AUTHORS) != self._logged_about.get(AUTHORS)):
            _append(self._log, _Entry(self.path.stem, about, new, fresh=self._is_fresh))
            self._logged |= new.keys()
            self._logged_about, self._is_fresh = about, False
        self.about[_REQUESTS] = b"".join(self._requests).hex()
        return self._save_rows(inputs, self._requests)


def keep_replies(path: Path) -> None:
    """Put a chat model's replies from an outputs file into their log, before it is replaced.

    The log lacks them if an earlier release has written the file, or if it was copied alone.

    Raises:
        DataError: a file cannot be read or written.
    """
    for file in filter(_has_replies, (earlier_file(path), path)):
        note, arrays = read_outputs(file)
        model, about = cast("Note", note["model"]), about_in(note)
        keys = hashes_in(arrays)
        if _REQUESTS in about:
            wanted = split_hashes(bytes.fromhex(str(about[_REQUESTS])))
        else:
            wanted = [_former_key(model, content) for content in keys]
        keys = [old if old == UNANSWERED else new for old, new in zip(keys, wanted, strict=True)]
        log = _log_of(path.parent, model)
        known = {key for entry in _entries_in(log) for key in entry.replies}
        answers = answers_in(arrays, about, keys)
        if new := {key: said for key, said in answers.items() if key not in known}:
            _append(log, _Entry(path.stem, _logged_part(about), new, _REQUESTS not in about))
        if file != path:
            with writing(file):
                file.unlink()


def _has_replies(file: Path) -> bool:
    """Return whether a file has a chat model's answers; only its note is read."""
    with suppress(OSError, ValueError, KeyError, TypeError, EOFError, BadZipFile):
        with np.load(file) as arrays:
            model = note_in(arrays)["model"]
        return isinstance(model, dict) and form_of(str(model["name"])) == "chat"
    return False


def _key_of(prompt: str) -> bytes:
    return hash_of(["prompt", prompt])


def _without_blanks(prompt: str) -> str:
    return "".join(cleaned(prompt).split())


def _former_key(model: Note, content: bytes) -> bytes:
    """Return the key of a reply of releases up to 0.6, which know its template and its input."""
    return hash_of(["input", model.get("digest"), model.get("classes"), content.hex()])


def _logged_part(about: Note) -> Note:
    return {key: deepcopy(about[key]) for key in _LOGGED if key in about}


def _log_of(folder: Path, model: Note) -> Path:
    asked = json.dumps(answering_part(str(model["name"])), sort_keys=True)
    return folder / f".replies-{hashlib.sha256(asked.encode()).hexdigest()[:HASH_BYTES]}.jsonl"


def _entries_in(log: Path) -> Iterator[_Entry]:
    """Read a log, if there is one.

    Raises:
        DataError: it cannot be read, or has a newer format.
    """
    with naming_errors(log, "log of replies"):
        lines = log.read_bytes().split(b"\n") if log.exists() else []
    for line in lines:
        try:
            fields = json.loads(line)
        except ValueError:  # A run that is killed can leave half a line.
            continue
        check_format(fields, log)
        with naming_errors(log, "log of replies"):
            entry = _Entry(
                fields["voter"],
                {**fields["about"]},
                {bytes.fromhex(key): text for key, text in fields["replies"].items()},
                fields.get("by_input", False),
                fields.get("fresh", False),
            )
        yield entry


def _append(log: Path, entry: _Entry) -> None:
    """Add a line in one write, so that runs at the same time lose nothing."""
    replies = {key.hex(): said for key, said in entry.replies.items()}
    line = json.dumps({**format_fields(FORMAT), **entry._asdict(), "replies": replies})
    with writing(log):
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("ab") as file:
            # The first line break ends what a killed run has left.
            file.write(f"\n{line}".encode())
