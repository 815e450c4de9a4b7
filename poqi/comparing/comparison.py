"""Two answers of ``poqi check --json`` side by side: with the unchanged rules, and with yours.

The unchanged rules may be those of an earlier release, whose answer lacks the newer fields.
"""

import textwrap
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from itertools import zip_longest
from typing import NamedTuple, NotRequired, TypedDict

from poqi.checking.follow_ups import (
    JsonFollowUp,
    find_place_in_paper,
    spell_follow_ups,
)
from poqi.checking.scope_table import scope_table
from poqi.comparing.new_deadlock import DeadlockSearch
from poqi_checker.poqi_protocol.planner.notes import ObstacleNote, select_main_notes
from poqi_checker.poqi_protocol.results.verdicts import ONLY_TESTED
from poqi_common.errors import Exit
from poqi_common.terminal import columns, end_with, fitted, join_paragraphs, table
from poqi_common.words import counted
from poqi_core.properties import OF_THE_PAPER

_GAP = 2
"""The spaces between two columns of a table."""

type JsonResult = Mapping[str, object]
"""The JSON fields of one property; empty if it was not asked."""


class JsonReport(TypedDict):
    """The fields of ``poqi check --json`` that a comparison reads."""

    results: Sequence[JsonResult]
    scope: str
    unchecked: NotRequired[Sequence[JsonResult]]
    notes: NotRequired[Sequence[str]]
    obstacles: NotRequired[Sequence[ObstacleNote]]
    follow_ups: NotRequired[Sequence[JsonFollowUp]]
    limits: NotRequired[Mapping[str, str]]


class Change(NamedTuple):
    """A verdict that differs between the rules."""

    name: str
    before: JsonResult
    after: JsonResult


def read_verdict(result: JsonResult) -> str:
    """Return the verdict without its bounds; ``vacuous`` counts as one of its own."""
    verdict = result.get("verdict") or result.get("summary", "not asked")
    return "vacuous" if result.get("vacuous") else str(verdict)


@dataclass(frozen=True)
class Comparison:
    """The answers to one question, ``before`` and ``after`` a change of the rules.

    Attributes:
        notes: what the reader should know about the two sides.
        advice: the lines that follow a ``holds`` of the user's rules.
        fault_free: what cases without a faulty node have shown, if they were tried.
        is_default: True if the user has named only a protocol and limits.
    """

    before: JsonReport
    after: JsonReport
    notes: Sequence[str] = ()
    advice: Sequence[str] = ()
    fault_free: DeadlockSearch | None = None
    is_default: bool = False

    @property
    def may_hide_deadlock(self) -> bool:
        """True if a violation has ended, and termination is not known to hold now."""
        turns = {(read_verdict(one.before), read_verdict(one.after)) for one in self.changes}
        termination = _by_name(self.after).get("termination", {})
        return ("violated", "holds") in turns and read_verdict(termination) != "holds"

    @property
    def has_one_property(self) -> bool:
        """True if only one property was asked."""
        return len(self.after["results"]) == 1

    @property
    def changes(self) -> list[Change]:
        """The verdicts that differ; a side without a verdict makes no difference."""
        return [
            Change(name, before, after)
            for name, before, after in self._pairs
            if read_verdict(before) != read_verdict(after) and _have_verdicts(before, after)
        ]

    @property
    def undetermined(self) -> list[str]:
        """The properties for which a side has no verdict to compare."""
        return [name for name, *both in self._pairs if not _have_verdicts(*both)]

    @property
    def status(self) -> Exit:
        """The exit status: a difference counts as a violation."""
        if self.changes:
            return Exit.VIOLATED
        return Exit.UNDETERMINED if self.undetermined else Exit.OK

    @property
    def _pairs(self) -> list[Change]:
        """Each property that some side has checked, with both of its results."""
        before, after = _by_name(self.before), _by_name(self.after)
        results = *self.after["results"], *self.before["results"]
        names = dict.fromkeys(str(result["property"]) for result in results)
        return [Change(name, before.get(name, {}), after.get(name, {})) for name in names]

    def _count_changes(self) -> str:
        undetermined = len(self.undetermined)
        rest = f", {undetermined} undetermined" if undetermined else ""
        return f"{counted(len(self.changes), 'verdict')} changed{rest}"

    def _list_fields(self, names: Container[str]) -> dict[str, object]:
        pairs = [pair for pair in self._pairs if pair.name in names]
        return {
            "changed": [change.name for change in self.changes if change.name in names],
            "undetermined": [name for name in self.undetermined if name in names],
            "unchanged": {name: before for name, before, _ in pairs if before},
            "yours": {name: after for name, _, after in pairs if after},
        }

    def as_json(self) -> dict[str, object]:
        """Return the fields of ``poqi compare --json``."""
        fields = self._list_fields([pair.name for pair in self._pairs])
        if self.is_default:
            fields["four_properties"] = self._list_fields(OF_THE_PAPER)
        if self.fault_free is not None:
            fields["fault_free"] = asdict(self.fault_free)
        return fields

    def as_text(self, *, is_verbose: bool) -> str:
        """Return the notes, and then the verdicts, so that these stay on the screen."""
        return join_paragraphs([self._format_notes(is_verbose), self._format_answer()])

    def _format_notes(self, is_verbose: bool) -> str:
        """Return what limits your verdicts, and what they leave open."""
        notes = self.after.get("notes", ())
        shown = notes if is_verbose else select_main_notes(notes, self.after.get("obstacles", ()))
        lines = [*_caveats(self.after), *(f"note: {note}" for note in shown)]
        if any(map(_is_checked_holds, self.after["results"])):
            lines += self.advice
        lines += spell_follow_ups(self.after.get("follow_ups", ()))
        scopes = []
        if is_verbose:
            scopes += [f"unchanged: {self.before['scope']}", f"yours: {self.after['scope']}"]
        elif "limits" in self.after:
            scopes.append(scope_table(self.after["limits"].items()))
        return fitted(join_paragraphs([*scopes, "\n".join(lines)]))

    def _format_answer(self) -> str:
        """Return the table of verdicts, and its sum."""
        lines = [self._count_changes()]
        if self.fault_free is not None:
            lines += self.fault_free.as_lines()
        lines += [f"note: {note}" for note in self.notes]
        if any(result.get("premises_only_tested") for result in self.after["results"]):
            lines.append(f"Your rules hold by a shortcut ({ONLY_TESTED}).")
        return end_with(self._table(), fitted("\n".join(lines)))

    def _table(self) -> str:
        """Return the verdicts in two columns, with the lines that neither side has checked."""
        before, after = _by_name(self.before), _by_name(self.after)
        names = sorted(after | before, key=find_place_in_paper)
        rows = [[one, _summary(before.get(one, {})), _summary(after.get(one, {}))] for one in names]
        return _fit_table([["property", "unchanged", "yours"], *rows])


def _fit_table(rows: Sequence[Sequence[str]]) -> str:
    """Return the table, in which long verdicts wrap to fit the terminal."""
    names, *verdicts = (max(map(len, column)) for column in zip(*rows, strict=True))
    room = max(columns() - names - 2 * _GAP, 2 * len("undetermined"))
    # The column with the shorter verdicts leaves its spare room to the other one.
    width = max(room // 2, room - min(verdicts))

    def wrap(row: Sequence[str]) -> Iterator[Sequence[str]]:
        name, *both = row
        wrapped = (textwrap.wrap(cell, width, break_on_hyphens=False) for cell in both)
        return zip_longest([name], *wrapped, fillvalue="")

    return table([line for row in rows for line in wrap(row)])


def _by_name(report: JsonReport) -> dict[str, JsonResult]:
    """Return the fields of each line of the check's table."""
    results = *report["results"], *report.get("unchecked", ())
    return {str(result["property"]): result for result in results}


def _have_verdicts(*results: JsonResult) -> bool:
    return all(read_verdict(result) in ("holds", "vacuous", "violated") for result in results)


def _summary(result: JsonResult) -> str:
    mark = f" ({ONLY_TESTED})" if result.get("premises_only_tested") else ""
    return _word_verdict(result) + mark


def _word_verdict(result: JsonResult) -> str:
    """Return the verdict as ``poqi check`` words it; custom protocols have no such field."""
    if "summary" in result:
        return str(result["summary"])
    steps = result.get("steps")
    return read_verdict(result) + (
        f" in {counted(steps, 'step')}" if steps and isinstance(steps, int) else ""
    )


def _is_checked_holds(result: JsonResult) -> bool:
    return result["verdict"] == "holds" and result.get("engine") != "assumed"


def _caveats(report: JsonReport) -> Iterator[str]:
    """Yield why a verdict is undetermined, or what a ``holds`` assumes."""
    for name, result in _by_name(report).items():
        verdict = read_verdict(result)
        has_caveat = verdict == "undetermined" or (verdict == "holds" and result.get("reason"))
        if has_caveat and "description" in result:
            yield f"{name}: {result['description']}"
