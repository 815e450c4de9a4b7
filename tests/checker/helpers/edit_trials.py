"""Try a written edit: compare the checker's methods with the search of :mod:`.round_sets`.

An edit is tried in a small case and in one with four nodes, each the first of its list in which the
unedited rules reach the edited line.  An edit that orders labels also gets all predictions.
This command tries the edits whose names have one of the words, or all, and counts the outcomes::

    python -m tests.checker.helpers.edit_trials [--repair] [WORD ...]
"""

import gc
import inspect
import os
import signal
import subprocess
import sys
import time
from argparse import ArgumentParser
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import cache
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from traceback import extract_tb, walk_tb
from typing import NamedTuple

from poqi_checker.budget import Budget
from poqi_checker.instance import Instance, pattern_text
from poqi_checker.poqi_protocol.abstraction.engine import build_rules, list_attempts
from poqi_checker.poqi_protocol.abstraction.search import OutdatedError
from poqi_checker.poqi_protocol.adversary.player import RuleRaisesError
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import PlainSearchEngine
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import PlainSearchInRounds
from poqi_checker.poqi_protocol.planner.all_cases import INTEGRITY, by_single_views, by_text
from poqi_checker.poqi_protocol.planner.hidden_behaviour import doubt_hidden_behaviour
from poqi_checker.poqi_protocol.planner.methods import METHODS, ask
from poqi_checker.poqi_protocol.planner.searches import (
    by_all_nodes,
    by_plain_search_in_rounds,
    by_views,
)
from poqi_checker.poqi_protocol.stand_ins.scan import UnsupportedError
from poqi_checker.question import Question
from poqi_checker.separate_views import obstacle_in_options, obstacle_in_property
from poqi_common.public_calls import public_call
from poqi_core.history import EVERY_FACET, Facet
from poqi_core.properties import Property, properties_for
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.step import step
from tests.checker.helpers import echo_repair
from tests.checker.helpers.partial_answers import asked, begun
from tests.checker.helpers.round_sets import Reached, RoundSets, TooLargeError, reach_by_round_sets
from tests.checker.helpers.written_edits import Edit, applied, write_edits

OUTCOMES = SAME, NOT_FINISHED, RAISED, DIFFERING = "same", "not finished", "raised", "differing"
"""An edit has the last of the outcomes of its cases."""

WORK = 80_000
"""The judge's work for one case; the unedited rules need at most a third of it."""

SECONDS = 10
"""The CPU time of the checker's methods in one case, against hangs."""

ABSTRACTED = "heard", "rewards"


def _ask(pattern: str, views: int = 2, **readings) -> Question:
    rules = replace(PAPER, **{"conflict_after": views} | readings)
    options = {"network": "rounds", "views": views, "adversary_labels": 2}
    return asked("agreement", rules, len(pattern.partition(",")[0]), 1, pattern, **options)


SMALL = (
    _ask("AA?"),
    _ask("?AB"),
    _ask("A?A", timeout="vote", collect="round", decide="obey"),
    _ask("AB?,AA?", 1, name_sample="yes"),
    _ask("?AA", other_view="vote", own_vote="returned", primary_hears_view_change="no"),
    _ask("AA?,AA?", 1, stop_after_decision="no"),
    _ask("?AA", 1, primary_commit_counts="no"),
    _ask("?A,?A", 1, stop_after_decision="no", decide="obey", timeout="vote"),
)
LARGE = _ask("?AAB"), _ask("AA?B")
OF_THE_REPAIR = (
    [_ask(pattern, conflict_after=1) for pattern in ("B?A", "AB?", "AA?")],
    [_ask(pattern, conflict_after=1) for pattern in ("A?AB", "BA?A")],
)


class Trial(NamedTuple):
    """The ``outcome`` in one ``case``, and ``why`` the searches differ or a rule raises."""

    case: str
    outcome: str
    why: str = ""


class LateError(BaseException):
    """The CPU time is over."""


@contextmanager
def cpu_limit(seconds: float) -> Iterator[None]:
    def stop(*_) -> None:
        raise LateError

    earlier = signal.signal(signal.SIGPROF, stop)
    signal.setitimer(signal.ITIMER_PROF, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, earlier)


def summarise(search: PlainSearchInRounds, case: Instance) -> Reached:
    """Run the plain or the abstract ``search`` of ``case`` to its end."""
    records, honest = search.nodes.records.values, len(case.honest)
    reached = [numbers for _, numbers in search.explore(Budget())]
    found = (
        {tuple(records[number] for number in numbers[:honest]) for numbers in some}
        for some in (reached, search.stuck)
    )
    return Reached(*found, search.is_cut)


def reach_plainly(case: Instance, facets: Facet = EVERY_FACET) -> Reached:
    return summarise(PlainSearchEngine().build_search(case, facets), case)


def reach_abstractly(case: Instance) -> Reached | None:
    """Return what ``--abstract`` reaches, without the rewards; None if it steps aside."""
    with suppress(UnsupportedError):
        rules = build_rules(case, ABSTRACTED)
        for search in list_attempts([case], rules, EVERY_FACET & ~Facet.REWARDS):
            with suppress(OutdatedError):
                return summarise(search, case)
    return None


def list_violated(case: Instance, reached: Reached) -> list[Property]:
    return [
        entry
        for entry in properties_for(case.config)
        if any(
            entry.violation(dict(zip(case.honest, records, strict=True)), case.predicted_by_honest)
            for records in (reached.stuck if entry.when_stuck else reached.records)
        )
    ]


def _list_losses(expected: Reached, found: Reached) -> Iterator[str]:
    for name, wanted, got in zip(("records", "stuck runs"), expected, found, strict=False):
        if wanted - got:
            yield f"{len(wanted - got)} of {len(wanted)} {name}"
    if expected.is_cut and not found.is_cut:
        yield "a cut run"


def _without_rewards(reached: Reached) -> Reached:
    bare = ({tuple(one._replace(rewards=()) for one in row) for row in s} for s in reached[:2])
    return Reached(*bare, reached.is_cut)


def _list_differences(case: Instance, judged: Reached, *, with_abstract: bool) -> Iterator[str]:
    plain = reach_plainly(case)
    yield from (f"the plain search lacks {some}" for some in _list_losses(judged, plain))
    yield from (f"the plain search adds {some}" for some in _list_losses(plain, judged))
    if with_abstract and (abstract := reach_abstractly(case)) is not None:
        lost = _list_losses(_without_rewards(judged), abstract)
        yield from (f"--abstract lacks {some}" for some in lost)


def _may_go_by_views(question: Question, entry: Property) -> bool:
    return not (obstacle_in_options(question) or obstacle_in_property(question, entry))


def list_holding(question: Question, properties: Sequence[Property]) -> Iterator[str]:
    """Ask each method by itself, without the random runs that back it up."""
    all_cases = {"predictions": None, "byzantine": question.placements[0]}
    asynchronous = {"network": "asynchronous"}
    for name, settle, options in (
        ("the proof from the text", by_text, all_cases),
        ("single views", by_single_views, all_cases),
        ("the search by views", by_views, {"engine": "views"}),
        ("the asynchronous search by views", by_views, {"engine": "views", **asynchronous}),
        ("the plain search", by_plain_search_in_rounds, {"engine": "plain"}),
        ("--abstract", by_plain_search_in_rounds, {"engine": "plain", "abstract": ABSTRACTED}),
        ("the reduced search", by_all_nodes, {"engine": "reduced"}),
        ("the asynchronous search", by_all_nodes, {"engine": "reduced", **asynchronous}),
    ):
        # A run in rounds is also an asynchronous run, but need not be stuck there.
        some = [one for one in properties if not (one.when_stuck and "network" in options)]
        if settle is by_text:
            some = [one for one in some if one == INTEGRITY]
        if settle is by_views:
            asked_so = replace(question, network=options.get("network", question.network))
            some = [one for one in some if _may_go_by_views(asked_so, one)]
        if not some:
            continue
        partial = begun(replace(question, properties=tuple(some), **options), states=5_000)
        row = next(row for row in METHODS if row.settle is settle)
        with partial.up_to_a_limit():  # Also where the planner expects another to be quicker.
            ask(row._replace(is_for=lambda *_: True), partial)
        partial.take(partial.fallbacks)
        doubt_hidden_behaviour(partial)
        yield from (f"{one.name} holds by {name}" for one in partial.found.results if one)


def is_from_a_rule(error: BaseException | None) -> bool:
    if error is None:
        return False
    is_in_step = any(frame.f_code is step.__code__ for frame, _ in walk_tb(error.__traceback__))
    return is_in_step or is_from_a_rule(error.__cause__)


def try_case(question: Question, *, with_all_methods: bool = True) -> Trial:
    """Compare the methods with the judge in the one case of ``question``."""
    (case,) = question.instances()
    name, judged = ",".join(map(pattern_text, case.predicted)), None
    try:
        with cpu_limit(SECONDS):
            try:
                judged = reach_by_round_sets(case, most=WORK)
            except Exception as error:
                if not is_from_a_rule(error):
                    raise
                reach_plainly(case)
                return Trial(name, DIFFERING, f"only the judge meets {error!r}")
            differences = list(_list_differences(case, judged, with_abstract=with_all_methods))
            if with_all_methods and not differences:
                with suppress(RuleRaisesError):  # A rule raises in a state that only others reach.
                    differences += list_holding(question, list_violated(case, judged))
    except TooLargeError, LateError:
        return Trial(name, NOT_FINISHED, "the judge" if judged is None else "the checker")
    except Exception as error:
        if is_from_a_rule(error):
            return Trial(name, RAISED, repr(error))
        place = extract_tb(error.__traceback__)[-1]
        return Trial(name, DIFFERING, f"{error!r} in {Path(place.filename).name}:{place.lineno}")
    return Trial(name, DIFFERING if differences else SAME, "; ".join(differences))


def try_every_prediction(question: Question) -> Trial:
    """Ask the methods about all cases with the liars of ``question``; the judge renames nothing."""
    (first,) = question.instances()
    choices = ([None] if label is None else range(2) for label in first.predicted[0])
    cases = product(product(*choices), repeat=question.samples)
    every = replace(question, predictions=None, byzantine=first.byzantine)
    try:
        with cpu_limit(SECONDS * question.samples):
            violated = {
                entry: None
                for case in map(question.instance, cases)
                for entry in list_violated(case, reach_by_round_sets(case, most=WORK))
                if entry.premise(case.predicted_by_honest)
            }
            holding = "; ".join(list_holding(every, [*violated]))
    except TooLargeError, LateError:
        return Trial("all cases", NOT_FINISHED)
    except Exception as error:
        if not is_from_a_rule(error):
            raise
        return Trial("all cases", RAISED, repr(error))
    return Trial("all cases", DIFFERING if holding else SAME, holding)


@cache
def _list_reached_lines(question: Question) -> set[int]:
    """Return the lines of the unedited ``published.py`` that run in the judge's search."""
    lines, search = set(), RoundSets(*question.instances(), EVERY_FACET, 10 * WORK)

    def trace(frame, event, _):
        if frame.f_code.co_filename != published.__file__:
            return None
        lines.add(frame.f_lineno)
        return trace

    earlier = sys.gettrace()
    sys.settrace(trace)
    try:
        search.explore()
    finally:
        sys.settrace(earlier)
    return lines


def try_edit(edit: Edit, small=SMALL, large=LARGE) -> list[Trial]:
    """Try ``edit`` in a ``small`` case with all methods, and in a ``large`` one with the plain."""

    def choose(questions: Sequence[Question]) -> Question | None:
        return next((one for one in questions if edit.line in _list_reached_lines(one)), None)

    first, second = choose(small) or small[0], choose(large)
    with applied(edit), public_call():
        trials = [try_case(first)]
        if edit.kind == "by-order":
            trials.append(try_every_prediction(first))
        return [*trials, try_case(second, with_all_methods=False)] if second else trials


def worst_outcome(trials: Sequence[Trial]) -> str:
    return max((trial.outcome for trial in trials), key=OUTCOMES.index)


def list_edits_of_repair(source: str) -> list[Edit]:
    edits = write_edits(source, echo_repair.ECHO)
    return [edit for edit in edits if edit.function in echo_repair.FUNCTIONS]


def run_with_repair(folder: Path, *words: str, **options) -> subprocess.CompletedProcess[str]:
    """Run Python with these ``words``, and with the repaired core in ``folder``."""
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
    command = [sys.executable, *words]
    return subprocess.run(command, cwd=folder, env=environment, text=True, check=False, **options)


def main() -> int:
    parser = ArgumentParser()
    parser.add_argument("--repair", action="store_true")
    parser.add_argument("words", nargs="*", default=[""])
    given, is_repaired = parser.parse_args(), hasattr(published, "on_echo")
    if given.repair:
        with TemporaryDirectory() as folder:
            echo_repair.copy_with_repair(Path(folder))
            return run_with_repair(Path(folder), "-m", __spec__.name, *given.words).returncode
    source, counts = inspect.getsource(published), Counter()
    gc.freeze()
    gc.disable()
    for edit in list_edits_of_repair(source) if is_repaired else write_edits(source):
        if any(word in edit.name for word in given.words):
            began = time.process_time()
            trials = try_edit(edit, *OF_THE_REPAIR) if is_repaired else try_edit(edit)
            counts[worst_outcome(trials)] += 1
            told = "; ".join(" ".join(filter(None, trial)) for trial in trials)
            print(f"{edit.name} ({time.process_time() - began:.1f} s): {told}", flush=True)
            gc.collect()
    print(", ".join(f"{counts[outcome]} {outcome}" for outcome in OUTCOMES))
    return int(counts[DIFFERING] > 0)


if __name__ == "__main__":
    sys.exit(main())
