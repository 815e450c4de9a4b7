"""Two answers of ``poqi check --json`` side by side: with the unchanged rules, and with yours.

The unchanged rules may be those of an earlier release, whose answer lacks the newer fields.
"""

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from itertools import chain, filterfalse, islice, zip_longest
from typing import NamedTuple, NotRequired, TypeAlias, TypedDict

from poqi.checking.follow_ups import JsonFollowUp, is_without_premises, spell_follow_ups
from poqi.checking.scope_table import scope_table
from poqi.comparing.new_deadlock import DeadlockSearch
from poqi_checker.poqi_protocol.planner.notes import ObstacleNote, select_main_notes
from poqi_checker.poqi_protocol.results.verdicts import ONLY_TESTED
from poqi_common.terminal import columns, end_with, fitted, join_paragraphs, table
from poqi_common.words import counted, joined
from poqi_core.properties import OF_THE_PAPER

_GAP = 2
"""The spaces between two columns of a table."""

JsonResult: TypeAlias = Mapping[str, object]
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
    heading: NotRequired[str]
    samples: NotRequired[int]
    network: NotRequired[str]
    four_properties: NotRequired["JsonReport"]


class Change(NamedTuple):
    """A verdict that differs between the rules.

    Attributes:
        title: the name, and what tells it from the same property in the other question.
        options: what turns the user's question into the one that has this verdict.
    """

    name: str
    before: JsonResult
    after: JsonResult
    title: str
    options: Sequence[str] = ()


def read_verdict(result: JsonResult) -> str:
    """Return the verdict without its bounds; ``vacuous`` counts as one of its own."""
    return "vacuous" if result.get("vacuous") else str(result.get("verdict", "not asked"))


@dataclass(frozen=True)
class Comparison:
    """The answers to one question, ``before`` and ``after`` a change of the rules.

    Attributes:
        notes: what the reader should know about the two sides.
        advice: the lines that follow a ``holds`` of the user's rules.
        fault_free: what cases without a faulty node have shown, if they were tried.
    """

    before: JsonReport
    after: JsonReport
    notes: Sequence[str] = ()
    advice: Sequence[str] = ()
    fault_free: DeadlockSearch | None = None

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
        """The verdicts that differ, those on the paper's four properties first."""
        return [*self._changes_of_the_four(), *self._other_changes()]

    @property
    def undetermined(self) -> list[str]:
        """The properties, of either question, for which a side has no verdict to compare."""
        four = self.after.get("four_properties")
        names = [] if four is None else _list_undetermined(self.before.get("four_properties"), four)
        return [*names, *_list_undetermined(self.before, self.after)]

    def _count_changes(self) -> str:
        """Say how many verdicts have changed; a limit changes only the exit status."""
        changed = sum(not _is_undetermined(one.before, one.after) for one in self.changes)
        undetermined = len(self.undetermined)
        rest = f", {undetermined} undetermined" if undetermined else ""
        return f"{counted(changed, 'verdict')} changed{rest}"

    def _other_changes(self) -> Iterator[Change]:
        for name, before, after in _pairs(self.before, self.after):
            if read_verdict(before) != read_verdict(after):
                yield Change(name, before, after, name)

    def _changes_of_the_four(self) -> Iterator[Change]:
        """Yield the changes among the four properties; a limit makes none."""
        old, new = self.before.get("four_properties"), self.after.get("four_properties")
        if old is None or new is None:
            return
        for name, before, after in _pairs(old, new):
            if read_verdict(before) != read_verdict(after) and not _is_undetermined(before, after):
                broken = new if read_verdict(after) == "violated" else old
                options = "--samples", str(broken["samples"]), "--network", broken["network"]
                title = f"{name} with {counted(broken['samples'], 'sample')}"
                yield Change(name, before, after, title, options)

    def as_json(self) -> dict[str, object]:
        """Return the fields of ``poqi compare --json``."""
        fields = _fields(self._other_changes(), self.before, self.after)
        if (four := self.after.get("four_properties")) is not None:
            before = self.before.get("four_properties")
            fields["four_properties"] = _fields(self._changes_of_the_four(), before, four)
        if self.fault_free is not None:
            fields["fault_free"] = asdict(self.fault_free)
        return fields

    def as_text(self, *, is_verbose: bool) -> str:
        """Return the notes, and then the verdicts, so that these stay on the screen."""
        return join_paragraphs([self._format_notes(is_verbose), self._format_answer(is_verbose)])

    def _format_notes(self, is_verbose: bool) -> str:
        """Return what limits your verdicts, and what they leave open."""
        reports = [*filter(None, [self.after.get("four_properties"), self.after])]
        lines = [caveat for report in reports for caveat in _caveats(report)]
        notes = dict.fromkeys(note for report in reports for note in report.get("notes", ()))
        obstacles = [one for report in reports for one in report.get("obstacles", ())]
        shown = notes if is_verbose else select_main_notes(notes, obstacles)
        lines += [f"note: {note}" for note in shown]
        if any(_is_checked_holds(result) for report in reports for result in report["results"]):
            lines += self.advice
        lines += spell_follow_ups(filterfalse(is_without_premises, self._follow_ups))
        scopes = []
        if is_verbose:
            for side, report in {"unchanged": self.before, "yours": self.after}.items():
                parts = filter(None, [report.get("four_properties"), report])
                scopes += [f"{side}: {part['scope']}" for part in parts]
        elif "limits" in self.after:
            scopes.append(scope_table(self.after["limits"].items()))
        return fitted(join_paragraphs([*scopes, "\n".join(lines)]))

    def _format_answer(self, is_verbose: bool) -> str:
        """Return the table of verdicts, its sum, and how to check without tested premises."""
        lines = [self._count_changes()]
        if self.fault_free is not None:
            lines += self.fault_free.as_lines()
        lines += [f"note: {note}" for note in self.notes]
        four = self.after.get("four_properties")
        if four is not None and (violated := _violated(four)):
            samples = counted(four["samples"], "sample")
            lines.append(f"With {samples}, your rules violate {joined(violated)}.")
        answer = end_with(self._table(is_verbose), fitted("\n".join(lines)))
        commands = spell_follow_ups(filter(is_without_premises, self._follow_ups))
        return end_with(answer, fitted("\n".join(commands)))

    @property
    def _follow_ups(self) -> list[JsonFollowUp]:
        reports = filter(None, [self.after.get("four_properties"), self.after])
        return [group for report in reports for group in report.get("follow_ups", ())]

    def _table(self, is_verbose: bool) -> str:
        """Return the verdicts in two columns; in a default check, with a heading for each part."""
        head = ["property", "unchanged", "yours"]
        pairs = list(_pairs(self.before, self.after))
        four = self.after.get("four_properties")
        if four is None:
            rows = _rows(list(_pairs(_with_omitted(self.before), _with_omitted(self.after))))
            rows.sort(key=lambda row: row[0] != "validity")
            return _fit_tables([head, *rows])[0]
        leading = _rows(list(_pairs(self.before.get("four_properties"), four)))
        others = _rows([pair for pair in pairs if is_verbose or not _says_nothing(four, *pair)])
        upper, lower = _fit_tables([head, *leading], others)
        return "\n".join([fitted(four["heading"]), upper, "", fitted(self.after["heading"]), lower])


def _fit_tables(*parts: Sequence[Sequence[str]]) -> list[str]:
    """Return tables with the same columns, in which long verdicts wrap to fit the terminal."""
    cells = zip(*chain.from_iterable(parts), strict=True)
    names, *verdicts = (max(map(len, column)) for column in cells)
    room = max(columns() - names - 2 * _GAP, 2 * len("undetermined"))
    # The column with the shorter verdicts leaves its spare room to the other one.
    width = max(room // 2, room - min(verdicts))

    def wrap(row: Sequence[str]) -> Iterator[Sequence[str]]:
        name, *both = row
        wrapped = (textwrap.wrap(cell, width, break_on_hyphens=False) for cell in both)
        return zip_longest([name], *wrapped, fillvalue="")

    rows = [[line for row in part for line in wrap(row)] for part in parts]
    lines = iter(table([*chain.from_iterable(rows)]).split("\n"))
    return ["\n".join(islice(lines, len(part))) for part in rows]


def _with_omitted(report: JsonReport) -> JsonReport:
    """Return ``report`` with a result for each line of its table; these count for no change."""
    return {**report, "results": [*report["results"], *report.get("unchecked", ())]}


def _by_name(report: JsonReport | None) -> dict[str, JsonResult]:
    results = () if report is None else report["results"]
    return {str(result["property"]): result for result in results}


def _pairs(
    before: JsonReport | None, after: JsonReport
) -> Iterator[tuple[str, JsonResult, JsonResult]]:
    """Yield each property that is asked ``after`` the change, with both of its results."""
    earlier = _by_name(before)
    for name, result in _by_name(after).items():
        yield name, earlier.get(name, {}), result


def _fields(
    changes: Iterator[Change], before: JsonReport | None, after: JsonReport
) -> dict[str, object]:
    changed = [change.name for change in changes]
    return {
        "changed": changed,
        "undetermined": _list_undetermined(before, after),
        "unchanged": _by_name(before),
        "yours": _by_name(after),
    }


def _is_undetermined(*results: JsonResult) -> bool:
    return "undetermined" in map(read_verdict, results)


def _list_undetermined(before: JsonReport | None, after: JsonReport) -> list[str]:
    return [name for name, *both in _pairs(before, after) if _is_undetermined(*both)]


def _rows(pairs: Sequence[tuple[str, JsonResult, JsonResult]]) -> list[list[str]]:
    return [[name, _summary(before), _summary(after)] for name, before, after in pairs]


def _summary(result: JsonResult) -> str:
    mark = f" ({ONLY_TESTED})" if result.get("premises_only_tested") else ""
    return _word_verdict(result) + mark


def _word_verdict(result: JsonResult) -> str:
    """Return the verdict as ``poqi check`` words it; custom protocols have no such field."""
    if samples := _failing_samples(result):  # Without the bounds, both verdicts fit one line.
        return f"{read_verdict(result)}; {samples} samples: violated"
    if "summary" in result:
        return str(result["summary"])
    steps = result.get("steps")
    return read_verdict(result) + (
        f" in {counted(steps, 'step')}" if steps and isinstance(steps, int) else ""
    )


def _failing_samples(result: JsonResult) -> object:
    """Return the samples of a random run that violates the property beyond the bounds; else 0."""
    if isinstance(beyond := result.get("violated_with_more_samples"), dict):
        return beyond["samples"]
    return 2 if result.get("violated_with_two_samples") else 0


def _is_checked_holds(result: JsonResult) -> bool:
    return result["verdict"] == "holds" and result.get("engine") != "assumed"


def _says_nothing(four: JsonReport, name: str, before: JsonResult, after: JsonResult) -> bool:
    """Return whether a row only repeats one of the four properties, and holds on both sides."""
    if _failing_samples(after) and name not in _violated(four):
        return False
    is_same = read_verdict(before) == read_verdict(after)
    return name in OF_THE_PAPER and is_same and after["verdict"] == "holds"


def _violated(report: JsonReport) -> list[str]:
    return [name for name, result in _by_name(report).items() if result["verdict"] == "violated"]


def _caveats(report: JsonReport) -> Iterator[str]:
    """Yield why a verdict is undetermined, or what a ``holds`` assumes."""
    where = f" with {counted(report['samples'], 'sample')}" if "samples" in report else ""
    for name, result in _by_name(report).items():
        verdict = read_verdict(result)
        has_caveat = verdict == "undetermined" or (verdict == "holds" and result.get("reason"))
        if has_caveat and "description" in result:
            yield f"{name}{where}: {result['description']}"
