"""Find the edited lines that no run of a question reaches; a ``holds`` says nothing about them.

The plain and the reduced search of the published protocol report the lines that their steps have
run.  For any other line, the first random runs are played again, until it has run.

Only *steps of runs* count: an event that can happen to a node in a state that it has reached,
also if the node ignores the event.  The tests of premises make up states, and do not count.

Unless the user has stated the bound that may hide such a line, :mod:`.gate` withdraws the ``holds``
of a search.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from functools import cache
from itertools import islice, takewhile
from random import Random

from poqi_checker.budget import ExhaustedError, Resource
from poqi_checker.poqi_protocol.adversary.player import watching_steps
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.planner.directed import draw_cases
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.searches import with_abstentions
from poqi_checker.poqi_protocol.results.cache import note_result, recall_result
from poqi_checker.poqi_protocol.results.idle_lines import find_idle_lines
from poqi_checker.poqi_protocol.results.unreached_lines import TakenLines, UnreachedLines
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult
from poqi_checker.poqi_protocol.search_of_evidence.engine import KnownOutcomes, judge_all_evidence
from poqi_checker.question import Question
from poqi_common.arguments import spell_argument
from poqi_common.edited_lines import LineWatch, SourceLine

_REPORTING = CheckMethod.STATE_SETS, CheckMethod.REDUCED, CheckMethod.FULL, CheckMethod.FAST
"""The searches that report their lines."""

_PROVED_STEPS = "poqi_core/protocols/hardened.py", "poqi_core/protocols/broadcast.py"


def find_unreached_lines(answer: PartialAnswer, question: Question) -> UnreachedLines | None:
    """Return the edited lines that no run of ``question`` has reached; None if there are none.

    A limit ends these runs, and nothing else.

    Raises:
        RuleError: an edited rule raises an exception, or is not deterministic.
    """
    if not question.safeguards.are_rules_edited:
        return None
    lines = TakenLines(question.readings.agree_on)
    watch, results = lines.watch, [*filter(None, map(answer.result_of, question.properties))]
    # A verdict that the network ``ordered`` takes over from rounds has seen other runs, too.
    is_reported = question.edits_published_rules and not question.is_ordered
    searched = [one for one in results if is_reported and one.method in _REPORTING]
    watch.leave_out({watch.edited[index] for one in searched for index in one.taken_lines})
    if not watch.has_unreached:
        return None
    # Rare evidence escapes random runs, and that must not decide a verdict.
    repeats_outcomes = question.has_edited_outcome and question.has_default_samples
    repeats_outcomes &= any(one.method is CheckMethod.OUTCOMES for one in results)
    is_searched = bool(searched) or repeats_outcomes
    edited, key = watch.list_unreached(), (_build_key(question, watch), repeats_outcomes)
    if isinstance(known := recall_result(key), list):
        places, played = known
        return UnreachedLines(tuple(edited[place] for place in places), played, is_searched)
    played, stopped_by = 0, None
    try:
        if answer.is_interrupted:
            raise KeyboardInterrupt
        with answer.working_on("looking for edited lines that no run reaches"):
            for _ in islice(_trace_runs(question, lines), Effort(question).first_runs):
                played += 1
            if repeats_outcomes:
                _trace_outcomes(question, watch)
    except ExhaustedError:
        stopped_by = answer.budget.exhausted
    except KeyboardInterrupt:
        stopped_by = Resource.CTRL_C
    if not (left := watch.list_unreached()):
        return None
    if stopped_by is None:
        note_result(key, [[*map(edited.index, left)], played])
    return UnreachedLines(left, played, is_searched, stopped_by)


def list_hidden_lines(
    question: Question, result: PropertyResult, unreached: Sequence[SourceLine]
) -> list[SourceLine]:
    """Return the ``unreached`` lines that a default bound may hide from a search's ``result``."""
    if question.has_edited_outcome:
        is_default = question.has_default_samples
    else:
        states_rounds = question.fault.crashes or question.abstract
        is_default = question.has_default_network and not states_rounds
    if result.method is CheckMethod.OUTCOMES:  # The proof covers the steps.
        is_default &= question.has_edited_outcome
        unreached = [line for line in unreached if line.file not in _PROVED_STEPS]
    if not (is_default and unreached):
        return []
    idle = find_idle_lines(question.config)
    return [line for line in unreached if line not in idle]


def explain_hidden_line(question: Question, line: SourceLine) -> str:
    """Say that ``line`` is not reached, what may reach it, and what accepts the bounds."""
    wider = spell_argument("samples", question.samples + 1)
    if question.has_edited_outcome:
        accepting = spell_argument("samples", question.samples)
    else:
        accepting = spell_argument("network", question.network)
        if question.network == "rounds" and not question.config.has_broadcast:
            wider = spell_argument("network", "asynchronous")
    return (
        f"no run has reached your edit in {line.file}:{line.line}; a check with {wider} may reach "
        f"it, and {accepting} accepts these bounds"
    )


def _trace_runs(question: Question, lines: TakenLines) -> Iterator[None]:
    """Play and trace one random run for each item, until every line is reached."""
    # Only for these does a run go on once the network is timely.
    judged = list(filter(question.assumes_timely, question.properties))
    note_once = cache(lines.note)  # Runs have most of their steps in common.
    for instance, seed in takewhile(lambda _: lines.watch.has_unreached, draw_cases(question)):
        with watching_steps(note_once):
            run = run_of(question, instance, judged, Random(seed)).run
        lines.trace(run)
        yield


def _trace_outcomes(question: Question, watch: LineWatch) -> None:
    """Repeat the search of outcomes under the tracer, until every line is reached."""
    asked, known = with_abstentions(question), KnownOutcomes()
    with watch.tracing():
        for case in takewhile(lambda _: watch.has_unreached, asked.instances()):
            judge_all_evidence(asked, case, (), known)


def _build_key(question: Question, watch: LineWatch) -> Hashable:
    """Return what identifies the runs, and the lines; a comment moves these without an edit."""
    names = tuple(entry.name for entry in question.properties)
    effort = Effort(question).first_runs, question.instances_count
    return "unreached", replace(question, properties=()), names, effort, watch.list_unreached()
