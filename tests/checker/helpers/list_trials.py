"""Try the written edits that outdate a list of lies or timers, which :mod:`.round_sets` shares.

Their judge is the runs whose liars are copies of the rules, five times as many as a check plays.
No method may let a property hold that these violate.  Copies send only what the rules send, so an
edit that reads a field is also held to what it is known to do.  This command tries the edits whose
names have one of the words, or all, and counts them by kind and by the verdict on agreement::

    python -m tests.checker.helpers.list_trials [WORD ...]
"""

import inspect
import sys
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.copy_runs import CopyRuns
from poqi_checker.poqi_protocol.results.verdicts import PropertyResult
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_common.public_calls import public_call
from poqi_core.protocols import published
from tests.checker.helpers.added_parts import copy_with_added_parts
from tests.checker.helpers.edit_trials import (
    NOT_FINISHED,
    LateError,
    cpu_limit,
    list_holding,
    run_with_repair,
)
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.written_edits import KINDS_BEYOND_LISTS, Edit, Read, applied, write_edits

RUNS = 1_000
"""The runs of the judge; a check of such a case plays a fifth of them."""

SECONDS = 60
"""The CPU time of one edit, against hangs."""

JUDGED = properties_named(["agreement,integrity,view-consistency,termination"])


class Trial(NamedTuple):
    """The ``verdict`` of a whole check on agreement, and what the checker has got wrong."""

    verdict: str
    faults: tuple[str, ...] = ()


def list_edits(source: str) -> list[Edit]:
    """Return the edits of the rules in ``source``, which has the added parts."""
    return list(write_edits(source, kinds=KINDS_BEYOND_LISTS))


def _ask(edit: Edit) -> Question:
    """Return a case in which the liar can send the message that ``edit`` reads."""
    needs_primary = edit.read is None or edit.read.field.startswith("PrePrepare")
    return asked(case="?AAB" if needs_primary else "AAB?", network="rounds", views=1)


def _list_faults_about(read: Read, result: PropertyResult) -> Iterator[str]:
    is_named = read.field in (result.reason or "")
    if read.is_listed and is_named:
        yield f"{read.field} is not varied in full: {result.reason}"
    if read.is_listed and read.is_unsafe and result.verdict is not Verdict.VIOLATED:
        yield f"the check misses a value of {read.field}"
    if not (read.is_listed or is_named or result.verdict is Verdict.VIOLATED):
        yield f"the check says {result.summary}, and does not name {read.field}"


def try_edit(edit: Edit) -> Trial:
    """Ask each method by itself about what must not hold, and then the whole check."""
    question, read = _ask(edit), edit.read
    try:
        with applied(edit), public_call(), cpu_limit(SECONDS):
            judge = CopyRuns(replace(question, properties=JUDGED))
            judge.play(RUNS)
            if judge.error is not None:
                raise judge.error
            refuted = set(judge.violations)
            if read is not None and read.is_unsafe:
                refuted.add("agreement")
            if read is not None and not read.is_listed:
                refuted.update(entry.name for entry in JUDGED)
            faults = list(list_holding(question, [one for one in JUDGED if one.name in refuted]))
            (result,) = answer(question, Limits(shortest_work=0, shrinks=False)).results
    except LateError:
        return Trial(NOT_FINISHED)
    if result and "agreement" in refuted:
        faults.append("agreement holds by the whole check")
    if read is not None:
        faults += _list_faults_about(read, result)
    return Trial(result.verdict.value, tuple(faults))


def main(words: list[str]) -> int:
    if not hasattr(published, "on_grace_over"):
        with TemporaryDirectory() as folder:
            copy_with_added_parts(Path(folder))
            return run_with_repair(Path(folder), "-m", __spec__.name, *words).returncode
    counts, wrong = Counter(), 0
    for edit in list_edits(inspect.getsource(published)):
        if any(word in edit.name for word in words or [""]):
            began, trial = time.process_time(), try_edit(edit)
            counts[edit.kind, trial.verdict] += 1
            wrong += bool(trial.faults)
            told = "; ".join((trial.verdict, *trial.faults))
            print(f"{edit.name} ({time.process_time() - began:.1f} s): {told}", flush=True)
    for (kind, verdict), count in sorted(counts.items()):
        print(f"{kind}: {count} {verdict}")
    print(f"{wrong} of {counts.total()} with a wrong answer")
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
