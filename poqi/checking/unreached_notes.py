"""The note and the JSON on the edited lines that no run behind a ``holds`` has reached."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from poqi.checking.scope import Scope
from poqi.checking.spelling import build_request, chosen_engine, spell_check
from poqi_checker.budget import STOP_REASONS
from poqi_checker.poqi_protocol.results.unreached_lines import UnreachedLines
from poqi_common.edited_lines import SourceLine
from poqi_common.words import counted
from poqi_core.properties import EVERY_PROPERTY

_BUILT_IN = {entry.name for entry in EVERY_PROPERTY}


def describe_unreached(scope: Scope) -> Iterator[str]:
    """Yield the note if there are such lines, and another if they have cost a ``holds``."""
    if (unreached := scope.answer.unreached) is not None:
        subject = "this edited line" if len(unreached.lines) == 1 else "these edited lines"
        runs = _describe_runs(scope, unreached)
        places = "".join(f"\n  {place}" for place in _spell_lines(unreached.lines))
        yield f"no run has reached {subject}, in {runs}:{places}"
        # No command can name a user's own property.
        if names := [name for name in unreached.withdrawn if name in _BUILT_IN]:
            request = build_request(scope.profile, scope.question, *names)
            command = spell_check(request, engine=chosen_engine(scope.question))
            yield f"this command accepts these bounds:\n  {command}"


def list_unreached_fields(scope: Scope) -> dict[str, object]:
    """Return the JSON fields ``unreached_lines`` and ``unreached_in``, if there are such lines."""
    if (unreached := scope.answer.unreached) is None:
        return {}
    return {
        "unreached_lines": [line._asdict() for line in unreached.lines],
        "unreached_in": _describe_runs(scope, unreached),
    }


def _describe_runs(scope: Scope, unreached: UnreachedLines) -> str:
    question, runs = scope.question, counted(unreached.random_runs, "random run")
    if unreached.is_searched:
        runs += " and the abstract search" if question.abstract else " and the search"
    runs += f" with {question.samples_in_words}"
    stopped_by = unreached.stopped_by
    return runs if stopped_by is None else f"{runs} (then {STOP_REASONS[stopped_by]})"


def _spell_lines(lines: Sequence[SourceLine]) -> Iterator[str]:
    """Yield each file with its lines, such as ``poqi_core/step.py:57-59, 80``."""
    for file, in_file in groupby(lines, lambda one: one.file):
        spans: list[list[int]] = []
        for _, line in in_file:
            if spans and line == spans[-1][-1] + 1:
                spans[-1][1:] = [line]
            else:
                spans.append([line])
        yield f"{file}:{', '.join('-'.join(map(str, span)) for span in spans)}"
