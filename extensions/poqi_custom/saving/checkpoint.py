"""Checkpoint a long search on disk every 30 seconds, and resume it (``--save``).

The folder has a subfolder ``part-...`` for each choice of faulty processes.  There, ``search.json``
has the counts, the counterexamples and the journal (:mod:`.journal`), and names the files
``states-....bin``.  Those have the visited states, level by level, as rows of little-endian
integers, one for each field.  Nothing in the folder is code, or is run.
"""

import json
import os
import re
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple, cast
from uuid import uuid4
from zlib import crc32

import numpy as np

from poqi_checker.budget import Budget
from poqi_checker.engine.compiled.array_format import Numbers
from poqi_checker.engine.resume import Images, SavedStates, UnfinishedSearch
from poqi_checker.system import ModelError
from poqi_common.fileio import replacing
from poqi_core.version import __version__
from poqi_custom.processes.freeze import Strict
from poqi_custom.processes.guard import GuardedObserver
from poqi_custom.processes.observation import Seen
from poqi_custom.processes.user_code import is_installed
from poqi_custom.saving.digest import Digests
from poqi_custom.saving.fingerprint import ProtocolHash
from poqi_custom.saving.journal import FieldJournal, NumberedProcesses, SearchJournal
from poqi_custom.saving.user_files import digest_of_file
from poqi_custom.search.coupling import GuardedProcesses
from poqi_custom.steps.step import HandlerSystem
from poqi_traces.custom.trace import ToldRun
from poqi_traces.itf.codec import Json, decode, encode

FORMAT = 2
"""The format of the folder."""

_EVERY = 30.0
"""Seconds between two checkpoints."""
_ABOUT = "search.json"
_ANOTHER = "for another protocol, or another version of this protocol"
_BESIDE = "<protocol>"
"""Stands for the protocol's folder in a stored path, so that a project can be moved or copied."""
_ROWS_AT_ONCE = 1 << 18
_PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"
_PACKAGES = re.compile(r".*[/\\](?:site|dist)-packages[/\\]")
"""The folder of installed packages in a path.  It moves with a virtual environment."""


class _OutdatedError(Exception):
    """A saved search may be one of this protocol, but cannot be resumed; the text says why."""


class _StateFile(NamedTuple):
    """A file with some levels of the search.

    Attributes:
        width: the number of bytes in an integer.
        rows: the number of stored states in each level.
        checksum: the CRC-32 of the file.
    """

    name: str
    width: int
    rows: list[int]
    checksum: int


class _About(NamedTuple):
    """The content of ``search.json``.

    Attributes:
        python: the version of Python, whose bytecode is hashed.
        protocol, definition, reached: the hashes in the :class:`.ProtocolHash`.
        read: path -> digest, of each further file that the protocol has imported or read.
        facts: what the checker had learnt about the protocol when the search began.
        lies: the digest of the messages that liars could send.
        sizes, transitions, beyond: as in :class:`.UnfinishedSearch`.
        violated: property name -> shortest counterexample so far.
        journal: the :class:`.FieldJournal` of each field.
        images: :attr:`.UnfinishedSearch.images`, as ``(permutation, tables)`` pairs.
    """

    format: int
    poqi: str
    python: str
    protocol: str
    definition: str
    reached: str
    read: dict[str, str]
    facts: Json
    lies: str
    sizes: list[int]
    transitions: int
    beyond: bool
    violated: dict[str, Json]
    files: Sequence[_StateFile]
    journal: Sequence[FieldJournal]
    images: list[tuple[Sequence[int], list[list[int]]]]


class SearchFolder:
    """The folder that holds the checkpoints of a protocol.

    Attributes:
        notes: a sentence for each saved search that could not be resumed.
        is_resumed: whether the folder had a saved search when it was opened.
    """

    def __init__(self, path: Path, protocol: ProtocolHash, noted: Mapping[str, str]) -> None:
        """Open or create the folder ``path``, for the protocol with the given hash.

        ``noted`` comes from :func:`.noting_files`, and grows while the protocol runs.

        Raises:
            ModelError: the folder cannot be created.
        """
        self.path, self.protocol = path, protocol
        self.notes: list[str] = []
        self._noted = noted
        self._read = {self._stored(file): digest_of_file(file) for file in protocol.files}
        with self.writing():
            path.mkdir(parents=True, exist_ok=True)
        self.is_resumed = any(path.glob(f"part-*/{_ABOUT}"))

    def require_inputs(self, about: _About) -> None:
        """Check that the code and the values that a saved search used are unchanged.

        Raises:
            ModelError: the user has changed one.
            _OutdatedError: an upgrade has changed one, or has made them incomparable.
        """
        protocol = self.protocol
        if (about.definition, about.reached) == (protocol.definition, protocol.reached):
            self._read |= about.read
        elif about.python != _PYTHON:
            raise _OutdatedError(f"is of Python {about.python}, which compiles code differently")
        elif about.definition != protocol.definition:
            raise self.refusal(_ANOTHER)
        else:
            raise self.refusal("with other values or code that the protocol uses")

    def require_files(self, source: object, read: Mapping[str, str]) -> None:
        """Do what :meth:`require_inputs` does for the protocol's source and the files it read."""
        if source != self.protocol.source:
            raise self.refusal(_ANOTHER)
        known = {_PACKAGES.sub("", stored): digest for stored, digest in self.files_read().items()}
        upgraded = []
        for stored, digest in read.items():
            file = stored.replace(_BESIDE, str(self.protocol.folder), 1)
            name = _PACKAGES.sub("", stored)
            if digest == (known[name] if name in known else digest_of_file(file)):
                continue
            if name == stored:
                raise self.refusal(f"before {os.path.normpath(file)} was changed")
            upgraded.append(name)
        if upgraded:
            raise _OutdatedError(f"used another version of the installed {upgraded[0]}")

    def files_read(self) -> dict[str, str]:
        """Return path -> digest, for the files that this search and those before it rest on."""
        return self._read | {self._stored(file): it for file, it in self._noted.items()}

    def _stored(self, file: str) -> str:
        if not Path(file).is_absolute():
            return file  # Another working folder then means another file, as for the protocol.
        if is_installed(file):
            return file
        with suppress(ValueError):  # On Windows, the file can be on another drive.
            return f"{_BESIDE}/{os.path.relpath(file, self.protocol.folder)}"
        return file

    def refusal(self, saved: str) -> ModelError:
        """Return the error for a folder that cannot be used; ``saved`` says how it was saved."""
        return ModelError(
            f"{self.path} contains a search that was saved {saved}; name another folder"
        )

    def part(self, name: str, budget: Budget) -> Checkpoint:
        """Open the checkpoint of one part of the search; see :class:`Checkpoint`."""
        return Checkpoint(self, name, budget)

    def start_again(self, reason: str) -> None:
        """Note that a saved search is not resumed."""
        self.notes.append(f"the search started again, as the one saved in {self.path} {reason}")

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Turn the errors that a damaged file causes into a :class:`ModelError`."""
        try:
            yield
        except ModelError:
            raise
        except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
            raise ModelError(
                f"the search in {self.path} is damaged ({error}); name another folder"
            ) from None

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Turn the errors of saving, such as a full disk, into a :class:`ModelError`."""
        try:
            yield
        except (OSError, ValueError) as error:
            raise ModelError(f"the search cannot be saved in {self.path}: {error}") from None


class Checkpoint:
    """The checkpoint of one part of a search, such as one choice of faulty processes.

    Attributes:
        about: what was last read or written; None if there is no checkpoint.
    """

    def __init__(self, folder: SearchFolder, name: str, budget: Budget) -> None:
        """Open the part ``name`` of a folder, and add its counterexamples to ``budget``.

        Raises:
            ModelError: the checkpoint is damaged, has a newer format, or is of another protocol.
        """
        self.folder, self.path = folder, folder.path / f"part-{name}"
        self.about: _About | None = None
        if not (self.path / _ABOUT).exists():
            return
        with folder.reading():
            found = json.loads((self.path / _ABOUT).read_text("utf-8"))
            if found.get("format", 1) > FORMAT:
                raise ModelError(
                    f"the search in {folder.path} has the format {found['format']}, and this PoQI "
                    f"reads {FORMAT}; resume it with PoQI {found['poqi']}, or name another folder"
                )
            try:
                about = self._checked(found)
            except _OutdatedError as reason:
                aside = self.path.rename(folder.path / f"unused-{uuid4().hex[:8]}")
                folder.start_again(f"{reason}; it is kept in {aside}")
                return
            self.about = about._replace(
                files=[_StateFile(*one) for one in about.files],
                journal=[FieldJournal(*one) for one in about.journal],
            )
            for violated, run in about.violated.items():
                budget.store_violation(violated, decode(ToldRun, run, violated))

    def read_facts(self, restore: Callable[[Json], None]) -> None:
        """Pass on what the saved search had learnt about the protocol, if there is one."""
        if self.about is not None:
            with self.folder.reading():
                restore(self.about.facts)

    def start_again(self, reason: str) -> None:
        """Note that the saved search is not resumed."""
        self.folder.start_again(reason)

    def states(
        self,
        facts: Json,
        system: GuardedProcesses,
        observer: GuardedObserver[Seen, Seen | None],
        budget: Budget,
    ) -> SavedSearch:
        """Return the store that resumes and saves a search that has learnt these ``facts``."""
        digests = Digests(system, observer)
        lies = digests.of(frozenset(map(Strict, cast("HandlerSystem", system.inner).network.lies)))
        return SavedSearch(self, facts, lies, system, digests, budget)

    def _checked(self, found: dict[str, Json]) -> _About:
        """Return the content of ``search.json``; see :meth:`SearchFolder.require_inputs`."""
        # Whatever its format, the search of another protocol must stay in place.
        source = found.get("protocol", self.folder.protocol.source)
        self.folder.require_files(source, cast("Mapping[str, str]", found.get("read", {})))
        if found.get("format") != FORMAT or not found.keys() >= {*_About._fields}:
            raise _OutdatedError("has an earlier format")
        about = _About._make(found[name] for name in _About._fields)
        self.folder.require_inputs(about)
        return about

    def write_states(self, search: UnfinishedSearch, first: int, most: int) -> _StateFile:
        """Write the levels from ``first`` on to a new file; no number in them exceeds ``most``."""
        name, width = f"states-{uuid4().hex}.bin", np.min_scalar_type(most).itemsize
        rows, checksum = [0] * (len(search.sizes) - first), 0
        with replacing(self.path / name) as file:
            for index in range(len(rows)):
                for part in search.level(first + index):
                    content = np.asarray(part, f"<u{width}").tobytes()
                    file.write(content)
                    rows[index], checksum = rows[index] + len(part), crc32(content, checksum)
        return _StateFile(name, width, rows, checksum)

    def read_states(self, file: _StateFile, fields: int) -> list[Numbers]:
        """Return the levels in a file, each as an array with a row for each state.

        Raises:
            OSError, ValueError: the file is missing or damaged.
        """
        content = (self.path / Path(file.name).name).read_bytes()
        if crc32(content) != file.checksum:
            raise ValueError(f"{file.name} has the wrong checksum")
        states = np.frombuffer(content, f"<u{file.width}").reshape(sum(file.rows), fields)
        return np.split(states, np.cumsum(file.rows)[:-1])

    def write(self, about: _About) -> None:
        """Replace ``search.json``, and delete the files of states that it no longer names."""
        with replacing(self.path / _ABOUT) as file:
            file.write(json.dumps(about._asdict(), separators=(",", ":")).encode())
        self.about = about
        for path in self.path.glob("states-*.bin"):
            if all(path.name != file.name for file in about.files):
                path.unlink()


class SavedSearch(SavedStates[int, int, int, Seen, int]):
    """A store that writes the states of a search to a :class:`Checkpoint`, and loads them again."""

    def __init__(
        self,
        checkpoint: Checkpoint,
        facts: Json,
        lies: str,
        system: GuardedProcesses,
        digests: Digests,
        budget: Budget,
    ) -> None:
        """Prepare to load and save; only a search with the same ``facts`` and ``lies`` resumes."""
        self._checkpoint, self._facts, self._lies = checkpoint, facts, lies
        self._system, self._digests, self._budget = system, digests, budget
        self._files: list[_StateFile] = []
        """The files that this search has written."""
        self._is_reduced = self.is_resumed = False
        self._due = time.monotonic() + _EVERY

    def load(self, processes: NumberedProcesses, *, compiles: bool) -> UnfinishedSearch | None:
        """Return the saved search; None if there is none that can be resumed.

        Raises:
            ModelError: a file is damaged.
        """
        checkpoint, about, folder = (
            self._checkpoint,
            self._checkpoint.about,
            self._checkpoint.folder,
        )
        self._journal = SearchJournal(processes, self._system, self._digests)
        # With other facts, the search has learnt something since, and so has to restart anyway.
        if about is None or about.facts != self._facts:
            return None
        if about.lies != self._lies:
            folder.start_again("knew other messages that liars can send")
            return None
        if about.images and not compiles:
            folder.start_again("uses symmetry reduction, which only the engine fast has")
            return None
        with folder.reading():
            fields = len(processes.fields)
            rebuilt = self._journal.rebuild(about.journal) if len(about.journal) == fields else None
            if rebuilt is None:
                folder.start_again(
                    f"by PoQI {about.poqi} has states that its steps now do not give"
                )
                return None
            numbers = [np.array(new, np.int64) for new in rebuilt]
            levels = [it for file in about.files for it in checkpoint.read_states(file, fields)]
            if len(levels) != len(about.sizes) or not levels:
                raise ValueError("levels are missing")
            images = _renumbered(about, numbers, [len(one.locals) for one in processes.fields])

        def level(depth: int) -> Iterator[Numbers]:
            for first in range(0, len(levels[depth]), _ROWS_AT_ONCE):
                columns = levels[depth][first : first + _ROWS_AT_ONCE].T
                with folder.reading():
                    renumbered = [new[old] for new, old in zip(numbers, columns, strict=True)]
                yield np.stack(renumbered, 1)

        self.is_resumed = True
        return UnfinishedSearch(about.sizes, level, about.transitions, about.beyond, images)

    def is_due(self) -> bool:
        """Return whether it is time for the next checkpoint."""
        return time.monotonic() >= self._due

    def save(self, processes: NumberedProcesses, search: UnfinishedSearch) -> None:
        """Checkpoint the visited states, with the journal of their values.

        Raises:
            ModelError: the search cannot be saved, for example because the disk is full.
        """
        checkpoint, folder = self._checkpoint, self._checkpoint.folder
        if self._is_reduced != bool(search.images):
            self._is_reduced, self._files = bool(search.images), []
        with folder.writing():
            journal = self._journal.written()
            checkpoint.path.mkdir(exist_ok=True)
            first = sum(len(file.rows) for file in self._files)
            if first < len(search.sizes):
                most = max(len(field.values) for field in journal)
                self._files = [*self._files, checkpoint.write_states(search, first, most)]
            about = _About(
                FORMAT,
                __version__,
                _PYTHON,
                folder.protocol.source,
                folder.protocol.definition,
                folder.protocol.reached,
                folder.files_read(),
                self._facts,
                self._lies,
                list(search.sizes),
                search.transitions,
                search.beyond,
                {name: encode(ToldRun, run) for name, run in self._budget.violated.items()},
                self._files,
                journal,
                [(key, [it.tolist() for it in tables]) for key, tables in search.images.items()],
            )
            checkpoint.write(about)
        self._due = time.monotonic() + _EVERY


def _renumbered(about: _About, numbers: Sequence[Numbers], counts: Sequence[int]) -> Images:
    """Return the saved symmetries in the new ``numbers``; a field now has ``counts`` values."""
    images = {}
    for permutation, tables in about.images:
        renumbered = [np.zeros(count, np.int64) for count in counts]
        for field, table in enumerate(tables):
            renumbered[field][numbers[field][: len(table)]] = numbers[permutation[field]][table]
        images[tuple(permutation)] = renumbered
    return images
