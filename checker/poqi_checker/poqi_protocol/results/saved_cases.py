"""The folder of ``poqi check --save``, which keeps the result of each finished case.

A file ``cases-*.json`` has the description of its check (:mod:`.check_identity`), the cases that
ended within about a second, and a checksum of both.  Files are written atomically and never
changed, and each is valid without the others.  The first has no cases; it claims the folder.
The files of other code (rules, properties, checker or Python) stay, but their cases are not used.
"""

import json
import re
import time
from collections.abc import Callable, Hashable, Iterable, Mapping
from contextlib import suppress
from functools import lru_cache
from hashlib import sha256
from math import inf
from pathlib import Path
from typing import NamedTuple
from uuid import uuid4

from poqi_checker.instance import Instance, Pattern, QuestionError, pattern_text
from poqi_checker.poqi_protocol.results.check_identity import (
    identify_check,
    is_same_release,
    list_changes_of_code,
    list_differences,
    select_question,
)
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import (
    Finding,
    InstanceResult,
    RulesMet,
    SearchSize,
    Status,
    Views,
)
from poqi_checker.question import Question
from poqi_common.file_kinds import MARK
from poqi_common.fileio import write_file
from poqi_common.words import first_of
from poqi_core.runs.run import Delivery, Run
from poqi_core.version import __version__, format_fields, why_unreadable
from poqi_traces.itf.codec import Json, UnstorableError, decode, encode

FORMAT = 1
"""The format of the files."""

SECONDS_BETWEEN_FILES = 1.0
"""Quick cases share a file, since a write takes longer than their search."""

_FILE = re.compile(r"cases-\d+-[0-9a-f]+\.json")


class _SavedRun(NamedTuple):
    """The events of a counterexample, and its case.  Cases that are searched together share it."""

    case: str
    deliveries: tuple[Delivery, ...]


class _SavedCase(NamedTuple):
    """An :class:`.InstanceResult` without its case.

    Attributes:
        statuses: property name -> the name of its :class:`.Status`, if it has no run.
        runs: property name -> its counterexample.
        views: property name -> the names of its searches within single views, between blanks.
        sizes: each such name -> the size of that search.
    """

    statuses: Mapping[str, str]
    runs: Mapping[str, _SavedRun]
    explored: tuple[str, ...]
    by_sets: tuple[str, ...]
    states: int
    transitions: int
    covered: int
    work: int
    shares: Mapping[str, int]
    views: Mapping[str, str]
    sizes: Mapping[str, SearchSize]
    taken_lines: tuple[int, ...] = ()


class _Place(NamedTuple):
    """What a result answers: a task (:func:`.name_task`), for the case with these predictions."""

    task: str
    case: str

    @staticmethod
    def of(task: str, instance: Instance) -> _Place:
        return _Place(task, _name_case(instance.predicted))


def _name_case(patterns: Iterable[Pattern]) -> str:
    return ",".join(map(pattern_text, patterns))


class CaseFolder:
    """The cases that earlier commands have saved for one check, and those that this one adds."""

    def __init__(self, path: Path, question: Question, warn: Callable[[str], None]) -> None:
        """Read or create the folder ``path``; ``warn`` hears of each file that is of no use.

        Raises:
            QuestionError: the folder serves another question, or cannot be read or created.
        """
        self.path = path
        self.added = 0
        """How many cases this command has written."""
        self._warn = warn
        self._check, outside = identify_check(question)
        self.obstacle = _explain_outside_reads(path, outside) if outside else None
        """Why the folder is neither read nor written; None if it is."""
        self.restart: str | None = None
        """Why none of the cases in the folder is of use; None if it has none of other code."""
        self._writers: dict[Path, str] = {}
        """Each file of other code -> the words for that."""
        self._saved: dict[_Place, tuple[Path, str]] = {}
        """The file and the JSON text of each earlier result; text takes far less memory."""
        self._used: set[_Place] = set()
        self._new: set[_Place] = set()
        self._unwritten: list[Json] = []
        self._last_write = -inf
        self._has_failed = False
        if self.obstacle is not None:
            warn(self.obstacle)
            return
        try:
            self._open()
        except OSError as error:
            reason = "it is a file" if isinstance(error, FileExistsError) else error
            raise QuestionError(
                f"the cases cannot be saved in {path}: {reason}; name another folder"
            ) from None

    @property
    def found(self) -> int:
        """How many cases of earlier commands have been used."""
        return len(self._used)

    @property
    def unsaved(self) -> int:
        """How many finished cases are not written; after a search, their write has failed."""
        return len(self._unwritten)

    def _open(self) -> None:
        self.path.mkdir(parents=True, exist_ok=True)
        if any(self.path.glob("part-*/search.json")):
            raise self._refusal("has the search of a custom protocol")
        files = sorted(file for file in self.path.iterdir() if _FILE.fullmatch(file.name))
        damaged = [file for file in files if not self._read(file)]
        for file in damaged:
            self._warn(f"{file} is damaged, so its cases are searched again; you can delete it")
        if len(damaged) + len(self._writers) == len(files):
            if self._writers:
                self.restart = (
                    f"{self.path} has the cases of {self._writers[max(self._writers)]}, so the "
                    "check starts again; the old files stay"
                )
                self._warn(self.restart)
            self._write_file([])

    def _read(self, file: Path) -> bool:
        """Take the cases of ``file``; return False if it is damaged."""
        try:
            content = json.loads(file.read_bytes())
            is_numbered = isinstance(content["format"], int)
        except OSError, ValueError, LookupError, TypeError, RecursionError:
            return False
        if is_numbered and (reason := why_unreadable(content, FORMAT)):
            raise self._refusal(f"has {file.name}, which cannot be read: {reason}")
        check, cases = content.get("check"), content.get("cases")
        if not isinstance(check, dict) or content.get("checksum") != _checksum(check, cases):
            return False
        if writer := _name_other_code(content.get("poqi"), check, self._check):
            self._compare(select_question(check, self._check), select_question(self._check, check))
            self._writers[file] = writer
            return True
        self._compare(check, self._check)
        try:
            self._saved |= {
                _Place(one["task"], one["case"]): (file, json.dumps(one["result"])) for one in cases
            }
        except LookupError, TypeError:
            return False
        return True

    def _compare(self, there: Mapping[str, Json], here: Mapping[str, Json]) -> None:
        """Refuse the folder if its description differs from that of this check."""
        if differences := list(list_differences(there, here)):
            raise self._refusal(f"has the cases of another check ({'; '.join(differences)})")

    def _refusal(self, reason: str) -> QuestionError:
        return QuestionError(f"{self.path} {reason}; name another folder")

    def recall(
        self, question: Question, task: str, instances: Iterable[Instance]
    ) -> dict[Instance, InstanceResult]:
        """Return the saved results of ``task`` in a pass over ``question``, their runs replayed."""
        results: dict[Instance, InstanceResult] = {}
        cases = {_name_case(one.predicted): one for one in instances} if self._saved else {}
        for name, instance in cases.items():
            if (place := _Place(task, name)) not in self._saved:
                continue
            file, text = self._saved[place]
            try:
                results[instance] = _restore(text, instance, question, cases)
            except Exception as error:  # The rules can raise anything at an event that is made up.
                del self._saved[place]
                self._warn(f"the case {place.case} in {file} is searched again: {error}")
        return results

    def note_use(self, task: str, instance: Instance) -> None:
        """Count a result of :meth:`recall` as found; a limit or a violation can come before it."""
        self._used.add(_Place.of(task, instance))

    def add(self, task: str, *results: InstanceResult) -> None:
        """Save ``results`` with the next file, except those whose search a limit has ended."""
        for result in results if self.obstacle is None else ():
            place = _Place.of(task, result.instance)
            # A comment moves the line that a result names, and is no edit.
            if result.exhausted is None and not result.met.place and place not in self._new:
                self._new.add(place)
                with suppress(UnstorableError):  # Edited rules can send what no file holds.
                    self._unwritten.append({**place._asdict(), "result": _as_json(result)})
        self.write_if_due()

    def write_if_due(self) -> None:
        """Call :meth:`write`, unless that has just been done."""
        if time.monotonic() >= self._last_write + SECONDS_BETWEEN_FILES:
            self.write()

    def write(self) -> None:
        """Write the added cases.  If that fails, the search goes on, and the next call retries."""
        if not self._unwritten:
            return
        try:
            self._write_file(self._unwritten)
        except OSError as error:
            if not self._has_failed:
                self._warn(f"the cases cannot be saved in {self.path}: {error}; the search goes on")
            self._has_failed = True
        else:
            self.added += len(self._unwritten)
            self._unwritten = []
        self._last_write = time.monotonic()

    def _write_file(self, cases: list[Json]) -> None:
        head = {"created": MARK, **format_fields(FORMAT), "checksum": _checksum(self._check, cases)}
        # The time sorts a result after one that it replaces, and chance keeps two commands apart.
        name = f"cases-{time.time_ns():020}-{uuid4().hex[:8]}.json"
        write_file(self.path / name, json.dumps(head | {"check": self._check, "cases": cases}))


def _explain_outside_reads(path: Path, outside: list[str]) -> str:
    return (
        f"no cases are saved in {path} or taken from it, as the rules or your properties use "
        f"{first_of(outside, 3)}, which can differ in the next check"
    )


def _name_other_code(version: object, there: Mapping[str, Json], here: Mapping[str, Json]) -> str:
    """Return words for the code that has written a file; none if it is the code that runs."""
    if is_same_release(there, here):
        changes = "; ".join(list_changes_of_code(there, here))
        return changes and f"other code ({changes})"
    if version != __version__:
        return f"PoQI {version!s:.20}"
    if there.get("python") != here["python"]:
        return f"PoQI under Python {there.get('python')!s:.20}"
    return f"another build of PoQI {version}"


def _checksum(check: object, cases: object) -> str:
    return sha256(json.dumps([check, cases], sort_keys=True).encode()).hexdigest()


@lru_cache(maxsize=4096)
def name_view(search: Hashable) -> str:
    """Return the name under which a search within one view is saved; a name stays as it is."""
    return search if isinstance(search, str) else sha256(repr(search).encode()).hexdigest()[:12]


def _as_json(result: InstanceResult) -> Json:
    findings = result.findings.items()
    saved = _SavedCase(
        {name: one.name for name, one in findings if isinstance(one, Status)},
        {name: _describe_run(one) for name, one in findings if isinstance(one, Run)},
        tuple(sorted(result.explored)),
        tuple(sorted(result.by_sets)),
        result.states,
        result.transitions,
        result.covered,
        result.work,
        result.shares,
        {name: " ".join(map(name_view, views)) for name, views in result.views.items()},
        {name_view(key): size for views in result.views.values() for key, size in views.items()},
        result.met.taken_lines,
    )
    return encode(_SavedCase, saved)


def _describe_run(run: Run) -> _SavedRun:
    patterns = (tuple(map(row.get, range(run.config.nodes))) for row in run.predicted)
    return _SavedRun(_name_case(patterns), run.deliveries)


def _restore(
    text: str, instance: Instance, question: Question, cases: Mapping[str, Instance]
) -> InstanceResult:
    """Return the result that ``text`` holds; each of its runs must be in one of the ``cases``.

    Raises:
        Exception: the text is no result, or a run in it is no counterexample.
    """
    saved = decode(_SavedCase, json.loads(text), "result")
    findings: dict[str, Finding] = {name: Status[one] for name, one in saved.statuses.items()}
    properties = {entry.name: entry for entry in question.properties}
    for name, (case, deliveries) in saved.runs.items():
        findings[name] = run = cases[case].run(question.network, deliveries)
        if not violates(run, properties[name]):
            raise ValueError(f"its saved run does not violate {name}")
    views: dict[str, Views] = {
        name: {key: saved.sizes[key] for key in keys.split()} for name, keys in saved.views.items()
    }
    return InstanceResult(
        instance,
        findings,
        frozenset(saved.explored),
        saved.states,
        saved.transitions,
        None,
        saved.covered,
        saved.work,
        saved.shares,
        views,
        by_sets=frozenset(saved.by_sets),
        met=RulesMet(saved.taken_lines),
        is_watched=True,  # A case is saved after the watch has judged it.
    )
