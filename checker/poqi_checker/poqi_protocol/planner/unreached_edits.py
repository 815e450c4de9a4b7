"""Find the edited lines that no run of a question reaches; a ``holds`` says nothing about them.

The plain and the reduced search of the published protocol report the lines that their steps have
run.  For any other line, the first random runs are played again, until it has run.

Only *steps of runs* count: an event that can happen to a node in a state that it has reached,
also if the node ignores the event.  The tests of premises make up states, and do not count.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import replace
from functools import cache
from itertools import islice, takewhile
from random import Random

from poqi_checker.budget import ExhaustedError, Resource
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.player import Player, watching_steps
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.adversary.uniform import play_uniformly
from poqi_checker.poqi_protocol.planner.directed import draw_cases
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.results.cache import note_result, recall_result
from poqi_checker.poqi_protocol.results.unreached_lines import TakenLines, UnreachedLines
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.question import Question
from poqi_common.edited_lines import LineWatch, SourceLine
from poqi_core.runs.run import Run

_REPORTING = CheckMethod.STATE_SETS, CheckMethod.REDUCED, CheckMethod.FULL, CheckMethod.FAST
"""The searches that report their lines."""


def find_unreached_lines(answer: PartialAnswer, question: Question) -> UnreachedLines | None:
    """Return the edited lines that no run of ``question`` has reached; None if there are none.

    A limit ends these runs, and nothing else.

    Raises:
        RuleError: an edited rule raises an exception, or is not deterministic.
    """
    if not question.safeguards.are_rules_edited:
        return None
    lines = TakenLines(question.readings.agree_on)
    watch, results = lines.watch, map(answer.result_of, question.properties)
    # A verdict that the network ``ordered`` takes over from rounds has seen other runs, too.
    is_reported = question.edits_published_rules and not question.is_ordered
    searched = [one for one in results if is_reported and one and one.method in _REPORTING]
    watch.leave_out({watch.edited[index] for one in searched for index in one.taken_lines})
    if not watch.has_unreached:
        return None
    edited, key = watch.list_unreached(), _build_key(question, watch)
    if isinstance(known := recall_result(key), list):
        places, played = known
        return UnreachedLines(tuple(edited[place] for place in places), played, bool(searched))
    played, stopped_by = 0, None
    # Only for these does a run go on once the network is timely.
    judged = list(filter(question.assumes_timely, question.properties))
    runs = _trace_runs(question, lines, lambda case, seed: run_of(question, case, judged, seed).run)
    try:
        if answer.is_interrupted:
            raise KeyboardInterrupt
        with answer.working_on("looking for edited lines that no run reaches"):
            for _ in islice(runs, Effort(question).first_runs):
                played += 1
    except ExhaustedError:
        stopped_by = answer.budget.exhausted
    except KeyboardInterrupt:
        stopped_by = Resource.CTRL_C
    if not (left := watch.list_unreached()):
        return None
    if stopped_by is None:
        note_result(key, [[*map(edited.index, left)], played])
    return UnreachedLines(left, played, bool(searched), stopped_by)


def find_line_of_late_messages(
    question: Question, unreached: Sequence[SourceLine]
) -> SourceLine | None:
    """Return the first of the ``unreached`` lines that random asynchronous runs reach, if any."""
    lines = TakenLines(question.readings.agree_on)
    lines.watch.leave_out({*lines.watch.edited}.difference(unreached))
    list(islice(_trace_runs(question, lines, _play_with_delays), 2 * Effort(question).usual_runs))
    return min({*unreached}.difference(lines.watch.list_unreached()), default=None)


def _trace_runs(
    question: Question, lines: TakenLines, play: Callable[[Instance, Random], Run]
) -> Iterator[None]:
    """Play and trace one random run for each item, until every line is reached."""
    note_once = cache(lines.note)  # Runs have most of their steps in common.
    for instance, seed in takewhile(lambda _: lines.watch.has_unreached, draw_cases(question)):
        with watching_steps(note_once):
            run = play(instance, Random(seed))
        lines.trace(run)
        yield


def _play_with_delays(instance: Instance, random: Random) -> Run:
    player = Player(instance.run("asynchronous", ()), ())
    play_uniformly(player, instance, random)
    return player.result().run


def _build_key(question: Question, watch: LineWatch) -> Hashable:
    """Return what identifies the runs, and the lines; a comment moves these without an edit."""
    names = tuple(entry.name for entry in question.properties)
    effort = Effort(question).first_runs, question.instances_count
    return "unreached", replace(question, properties=()), names, effort, watch.list_unreached()
