"""The cache of a chat model, in which each reply is stored under the request that was sent.

All replies of one model, at one address and with the same options, are in a hidden log that only
grows.  Each line is a JSON object with:

- ``voter``: the name under which the model was asked;
- ``alias``: that voter's alias, or ""; it also holds for the voter's lines above that have none;
- ``about``: the model that the replies name, and warnings;
- ``replies``: the hash of each prompt as it was sent, in hex -> the reply;
- ``by_input``: true if the keys are those of :func:`_former_key` instead;
- ``fresh``: true if the lines above with this alias no longer count.

The outputs file is written from the log, and has the replies to one prompt only.
"""

import hashlib
import json
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, cast
from zipfile import BadZipFile

import numpy as np

from poqi_common.fileio import replacing, write_file
from poqi_core.version import format_fields
from poqi_ensembles.formats.table import cleaned
from poqi_ensembles.models.cache.authors import AUTHORS, rival_of
from poqi_ensembles.models.cache.outputs import (
    REQUESTS,
    UNANSWERED,
    CachedAnswers,
    Said,
    about_in,
    answers_in,
    earlier_file,
    is_same_model,
    keys_in,
    note_in,
    read_outputs,
)
from poqi_ensembles.models.cache.reads import Dependencies
from poqi_ensembles.models.inputs.hashes import hash_of
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.inputs.prompts import filled
from poqi_ensembles.models.model import Author
from poqi_ensembles.models.names import (
    ModelAddress,
    address_of,
    alias_of,
    digest_of_request,
    file_name_for,
    form_of,
    long_name,
)
from poqi_runner.arrays import AnyArray
from poqi_runner.errors import DataError, naming_errors, writing
from poqi_runner.provenance import FORMAT, Note, check_format

_LOGGED = (AUTHORS, "served_as", "warnings")
"""Keys in the note about a model that stay true from run to run."""

_ZERO = ("0", "0.0")

_ONCE_HIDDEN = re.compile(r"([?&](api[-_]?key|code|sig|(access_)?token)=)[^&#\s]+")
"""Pattern for the only values that releases up to 0.22 hide, also from the name of a log."""


class _Entry(NamedTuple):
    """One line of the log.  The ``alias`` is None if it is unknown, or the line lacks it."""

    voter: str
    alias: str | None
    about: Note
    replies: Mapping[bytes, Said]
    by_input: bool = False
    fresh: bool = False


class CachedReplies(CachedAnswers):
    """Replies of one chat model.  The keys of its ``answers`` are the hashes of prompts."""

    def __init__(
        self,
        path: Path,
        identity: Note,
        address: ModelAddress,
        prompt: str,
        system: str,
        classes: Sequence[str],
    ) -> None:
        """Read all that the model ``identity`` has replied, to these prompts or to others.

        Raises:
            DataError: a file cannot be read, or must not be replaced.
        """
        self._model, self._prompt, self._system = identity, prompt, system
        self._alias = alias_of(str(identity["name"]))
        self._log = _log_of(path.parent, identity)
        self._is_shared = address.options.get("temperature", "0") in _ZERO
        """False with a temperature, at which voters of one model are independent samples."""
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
            if is_same_model(note, self._model):
                self._stored = arrays
        own: list[_Entry] = []
        others: list[_Entry] = []
        last: Note = {}
        for entry in _with_aliases(self._log):
            is_own = entry.voter == self.path.stem
            unknown = self._alias if is_own else ""
            has_alias = (unknown if entry.alias is None else entry.alias) == self._alias
            if not has_alias or not (entry.replies or entry.about):
                continue
            if entry.fresh:
                own, others = [] if is_own else own, []
            if is_own or self._is_shared:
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
                # Releases up to 0.23 have stored empty replies, which are failures.
                self.answers.update({key: text for key, text in entry.replies.items() if text})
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
            content if text is None else _key_of(text, self._system)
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
        converted = replace(inputs, written=())
        # In a key of release 0.5, a prompt has only the columns of the input itself.
        for view in (replace(converted, columns={}, prompted=()), converted):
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

    def add(self, key: bytes, reply: str | None) -> None:
        """Take a new reply, and put it into the log at once.

        Raises:
            DataError: the log cannot be written.
        """
        self.answers[key] = reply
        self._write_line({key: reply})

    def save(self, inputs: InputSet, keys: Sequence[bytes]) -> Mapping[str, AnyArray]:
        """Complete the log, write the outputs file, and return its arrays.

        Raises:
            DataError: a file cannot be written.
        """
        new = {key: said for key, said in self.answers.items() if key not in self._logged}
        if new or (self.answers and _logged_part(self.about) != self._logged_about):
            self._write_line(new)
        if self._saved:  # A file of release 0.7 may have the replies of another alias.
            saved = answers_in(self._saved, self.about, keys_in(self._saved))
            self._saved = self._saved if saved.items() <= self.answers.items() else None
        return super().save(inputs, keys)

    def _keep_others(self, keys: Sequence[bytes]) -> None:
        """Do nothing, since the log has all replies."""

    def _write_line(self, replies: Mapping[bytes, Said]) -> None:
        about = _logged_part(self.about)
        entry = _Entry(self.path.stem, self._alias, about, replies, fresh=self._is_fresh)
        _append(self._log, entry)
        self._logged |= replies.keys()
        self._logged_about, self._is_fresh = about, False


def keep_replies(path: Path) -> None:
    """Put what only a chat model's outputs file has into its log, before the file is replaced.

    The log lacks the replies if a release before 0.7 has written the file, or if it was copied
    alone.  It lacks the alias if release 0.7 has written it.  A file from before 0.7 does not say
    which prompts were sent, so not all of its replies may be found; it also gets a hidden copy.

    Raises:
        DataError: a file cannot be read or written.
    """
    for file in filter(_chat_model_in, (earlier_file(path), path)):
        note, arrays = read_outputs(file)
        model, about = cast("Note", note["model"]), about_in(note)
        keys, by_input = keys_in(arrays), "keys" not in arrays and REQUESTS not in about
        if by_input and {*keys} != {UNANSWERED}:
            _keep_copy(file, path.stem)
        if "keys" not in arrays and "system" in address_of(str(model["name"])).options:
            continue  # With this option, a file without keys answers another request.
        if by_input:
            keys = [key if key == UNANSWERED else _former_key(model, key) for key in keys]
        log, alias = _log_of(path.parent, model), alias_of(str(model["name"]))
        entries = [*_entries_in(log)]
        # In a file of release 0.7, a reply that the log has for another alias is that one's.
        own = [one for one in entries if REQUESTS in about or one.alias in (alias, None)]
        known = {key for entry in own for key in entry.replies}
        answers = answers_in(arrays, about, keys)
        if new := {key: said for key, said in answers.items() if key not in known}:
            _append(log, _Entry(path.stem, alias, _logged_part(about), new, by_input))
        elif [one.alias for one in entries if one.voter == path.stem][-1:] == [None]:
            with suppress(DataError):  # In a folder that is only read, the file stays too.
                _append(log, _Entry(path.stem, alias, {}, {}))


def _keep_copy(file: Path, voter: str) -> None:
    """Copy a file to a hidden name that its content decides, so that no copy replaces another."""
    with writing(file):
        content = file.read_bytes()
        copy = file.with_name(f".{voter}.{hashlib.sha256(content).hexdigest()[:12]}.npz")
        if not copy.exists():
            with replacing(copy) as stream:
                stream.write(content)


def claim_replies(path: Path, model: str, voters: Collection[str]) -> None:
    """Move the replies that a release up to 0.22 has stored for a model to where they belong now.

    Such a release has one log for addresses that differ only in a hidden value, so a voter takes
    its own lines; without any, it takes those of the voters that this run lacks.  The name of a
    voter, and of its file, could have the other values.

    Raises:
        DataError: a file cannot be read or written.
    """
    once = re.sub(r"(https?://)[^/\s]*@", r"\1", _ONCE_HIDDEN.sub(r"\1***", model))
    voter = file_name_for(once) if path.stem == long_name(model) else path.stem
    source, log = (_log_of(path.parent, {"name": name}) for name in (once, model))
    if source == log and voter == path.stem:
        return
    file = path.with_name(f"{voter}.npz")
    if file != path and _chat_model_in(file) and not path.exists():
        keep_replies(file)
        with writing(path):
            file.rename(path)
    entries = _with_aliases(source)
    owners = {entry.voter for entry in entries}
    is_new = voter not in owners and not log.exists()
    taken = owners - {*voters} if is_new else owners & {voter}
    renamed = [one._replace(voter=path.stem) if one.voter == voter else one for one in entries]
    for entry, new in zip(entries, renamed, strict=True):
        if entry.voter in taken and source != log:
            _append(log, new)
    if taken:
        kept = renamed if source == log else [one for one in entries if one.voter not in taken]
        with writing(source):
            write_file(source, "".join(map(_line_of, kept)))


def _chat_model_in(file: Path) -> Note:
    """Return the chat model whose answers a file has, from its note alone; empty for none."""
    with suppress(OSError, ValueError, KeyError, TypeError, EOFError, BadZipFile):
        with np.load(file) as arrays:
            model = note_in(arrays)["model"]
        if isinstance(model, dict) and form_of(str(model["name"])) == "chat":
            return model
    return {}


def _key_of(prompt: str, system: str) -> bytes:
    return hash_of(["prompt", prompt, system] if system else ["prompt", prompt])


def _without_blanks(prompt: str) -> str:
    return "".join(cleaned(prompt).split())


def _former_key(model: Note, content: bytes) -> bytes:
    """Return the key of a reply of releases up to 0.6, which know its template and its input."""
    return hash_of(["input", model.get("digest"), model.get("classes"), content.hex()])


def _logged_part(about: Note) -> Note:
    return {key: deepcopy(about[key]) for key in _LOGGED if key in about}


def _log_of(folder: Path, model: Note) -> Path:
    request = model.get("request") or digest_of_request(str(model["name"]))
    return folder / f".replies-{request}.jsonl"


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
                fields.get("alias"),
                {**fields["about"]},
                {bytes.fromhex(key): text for key, text in fields["replies"].items()},
                fields.get("by_input", False),
                fields.get("fresh", False),
            )
        yield entry


def _with_aliases(log: Path) -> list[_Entry]:
    """Read a log, and complete the lines without an alias from later ones, or from outputs files.

    Raises:
        DataError: it cannot be read, or has a newer format.
    """
    entries = [*_entries_in(log)]
    aliases: dict[str, str | None] = {}
    for number, entry in reversed([*enumerate(entries)]):
        if entry.alias is not None:
            aliases[entry.voter] = entry.alias
            continue
        if entry.voter not in aliases:
            model = _chat_model_in(log.with_name(f"{Path(entry.voter).name}.npz"))
            is_same = model and _log_of(log.parent, model) == log
            aliases[entry.voter] = alias_of(str(model["name"])) if is_same else None
        entries[number] = entry._replace(alias=aliases[entry.voter])
    return entries


def _line_of(entry: _Entry) -> str:
    """Return a line of the log; its first line break ends what a killed run has left."""
    replies = {key.hex(): said for key, said in entry.replies.items()}
    return "\n" + json.dumps({**format_fields(FORMAT), **entry._asdict(), "replies": replies})


def _append(log: Path, entry: _Entry) -> None:
    """Add a line in one write, so that runs at the same time lose nothing."""
    with writing(log):
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("ab") as file:
            file.write(_line_of(entry).encode())
