"""Let the plain search and the further random runs take turns, under edited rules.

Either can be far quicker to find an edit's mistake.  The search leads, and the runs follow its
counted work.  A run counts as a fixed amount, so the winner depends on no clock and on no cache.

Once the runs are used up, the search goes on alone.  If the search by views is still to come, that
gets the question instead, as it is much quicker to show that a property holds.
"""

from collections.abc import Callable, Hashable
from dataclasses import replace

from poqi_checker.budget import ExhaustedError, Resource
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import can_search_by_sets
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.searches import (
    obstacle_to_search_by_views,
    with_true_symmetry,
)
from poqi_checker.poqi_protocol.results.cache import has_passed, note_passes
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, QuestionResult, SearchSize
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_checker.verdict import Verdict
from poqi_core.properties import EVERY_PROPERTY, Property

SHARE_OF_RUNS = 1 / 2
"""The work of the random runs for each unit that the search has had."""

_TURNS = 30
"""The most turns of the runs; each begins and ends with the cache on disk."""

_WORK_OF_A_PAIR = 200
"""The usual work of a random run, for each sample and each pair of nodes."""

_ENDS_FOR_ALL = Resource.SECONDS, Resource.CTRL_C


def take_turns(
    answer: PartialAnswer, question: Question, runs: range, play: Callable[[int], None]
) -> None:
    """Search the open properties of ``question``, and play the ``runs`` in between.

    ``play`` plays the runs up to a number.  Some may be left when the search ends.
    """
    searched = [
        entry for entry in answer.open(question.properties) if can_search_by_sets(question, entry)
    ]
    if not (runs and searched and answer.limits.searches and question.safeguards.attacks_first):
        return
    with answer.working_on("testing the rules"):
        question = with_true_symmetry(question.about(searched))
        if question.instances_count > MOST_INSTANCES:
            return
        gives_way = any(
            obstacle_to_search_by_views(question.about([one]), one) is None for one in searched
        )
    key = _build_key(question, runs) if gives_way else None
    if key is not None and has_passed(key):
        return
    rival = _RandomRival(answer, question, runs, play, gives_way=gives_way)
    methods = {entry.name: CheckMethod.STATE_SETS for entry in searched}
    cases, limits = tuple(question.instances()), answer.limits_left()
    swept = InstanceSweep(question, cases, limits, answer.teller, methods, rival=rival).answer()
    if rival.is_out_of_time:
        swept = replace(swept, exhausted=answer.budget.exhausted)
    _take(answer, question, swept, gives_way=gives_way)
    if key is not None and swept.exhausted is Resource.TURN and answer.open(searched) == searched:
        note_passes(key)  # The same turns would find nothing again.


def _build_key(question: Question, runs: range) -> Hashable | None:
    """Return what identifies the turns; None if they have a property of the user's."""
    if not {*question.properties} <= {one.for_protocol(question.config) for one in EVERY_PROPERTY}:
        return None
    names = tuple(entry.name for entry in question.properties)
    return "turns", replace(question, properties=()), names, runs.start, runs.stop, SHARE_OF_RUNS


def _take(
    answer: PartialAnswer, question: Question, swept: QuestionResult, *, gives_way: bool
) -> None:
    """Take what the search has found of the properties that no random run has violated."""
    left = {entry.name: entry for entry in answer.open(question.properties)}
    results = tuple(result for result in swept.results if result.name in left)
    is_final = swept.finished == swept.instances or swept.exhausted in _ENDS_FOR_ALL
    is_settled = all(result.verdict is Verdict.VIOLATED for result in results)
    if results and (is_final or is_settled or not gives_way):
        # As after any search by sets, the next method gets a termination that is beyond them.
        answer.close(
            left[one.name] for one in results if not (one.beyond and left[one.name].when_stuck)
        )
        exhausted = Resource.PROPERTIES if swept.exhausted is Resource.TURN else swept.exhausted
        answer.take_sweep(replace(swept, results=results, exhausted=exhausted))
    else:
        answer.count_shared(SearchSize(swept.states, swept.transitions))
        answer.take(result for result in results if result.verdict is Verdict.VIOLATED)
        if swept.exhausted is Resource.CTRL_C:
            raise KeyboardInterrupt


class _RandomRival:
    """The random runs, as the ``Rival`` of a sweep."""

    def __init__(
        self,
        answer: PartialAnswer,
        question: Question,
        runs: range,
        play: Callable[[int], None],
        *,
        gives_way: bool,
    ) -> None:
        self.is_out_of_time = False
        self._answer, self._runs, self._play, self._gives_way = answer, runs, play, gives_way
        self._played = runs.start
        pairs = question.nodes * (question.nodes + 2)
        self._work_of_a_run = _WORK_OF_A_PAIR * pairs * question.samples

    @property
    def wants_turns(self) -> bool:
        return self._played < self._runs.stop

    def keep_up(self, work: int) -> None:
        # The runs before the search were their first turn.
        due = int(SHARE_OF_RUNS * work / self._work_of_a_run)
        if due >= min(self._runs.stop, self._played + max(1, len(self._runs) // _TURNS)):
            self._played = min(due, self._runs.stop)
            try:
                self._play(self._played)
            except ExhaustedError:
                self.is_out_of_time = True

    def has_taken(self, entry: Property) -> bool:
        is_over = self.is_out_of_time or (self._gives_way and not self.wants_turns)
        return is_over or self._answer.result_of(entry).verdict is Verdict.VIOLATED
