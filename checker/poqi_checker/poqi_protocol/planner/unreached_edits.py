"""Find the edited lines that no run of a question reaches; a ``holds`` says nothing about them.

The first random runs are played again, and then the plain search gets a fixed amount of work.  Both
end as soon as every edited line has run, so a usual edit costs a few runs.
With ``--abstract``, the lines of the abstract search count, and the exact search is left out.

Only *steps of runs* count: an event that can happen to a node in a state that it has reached,
also if the node ignores the event.  Adversaries and searches call ``step`` for more than that, and
the tests of premises make up states.  So the steps are collected first, and then repeated under a
tracer.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import cache
from itertools import chain, groupby, islice
from operator import itemgetter
from random import Random

from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by
from poqi_checker.instance import Instance, is_renaming
from poqi_checker.poqi_protocol.adversary.player import (
    Player,
    Watcher,
    checked_step,
    watching_steps,
)
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.adversary.uniform import play_uniformly
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import RememberedRules
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import (
    PlainSearchEngine,
)
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import PlainSearchInRounds
from poqi_checker.poqi_protocol.planner.directed import draw_cases
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.partial_answer import PartialAnswer
from poqi_checker.poqi_protocol.planner.searches import with_true_symmetry
from poqi_checker.poqi_protocol.results.cache import note_result, recall_result
from poqi_checker.poqi_protocol.results.unreached_lines import (
    SearchedCases,
    UnreachedLines,
    watch_edited_lines,
)
from poqi_checker.poqi_protocol.stand_ins.step_memory import StepMemory, Transition
from poqi_checker.question import MOST_INSTANCES, Question
from poqi_common.edited_lines import LineWatch, SourceLine
from poqi_common.garbage import collector_paused
from poqi_common.resources import occupied_kibibytes
from poqi_core.config import Config
from poqi_core.history import Facet
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.node.state import NodeState, awaited_sample
from poqi_core.protocols.running_timers import duration, running_timers
from poqi_core.runs.run import Run

WORK = 1_000_000
"""The work of the plain search; with four nodes and one sample, enough for a few cases."""


def find_unreached_lines(answer: PartialAnswer, question: Question) -> UnreachedLines | None:
    """Return the edited lines that no run of ``question`` has reached; None if there are none.

    A limit ends these runs, and nothing else.

    Raises:
        RuleError: an edited rule raises an exception, or is not deterministic.
    """
    if not question.safeguards.are_rules_edited:
        return None
    watch = watch_edited_lines(question.readings.agree_on)
    taken = {index for result in answer.found.results for index in result.taken_lines}
    watch.leave_out({line for index, line in enumerate(watch.list_unreached()) if index in taken})
    if not watch.has_unreached:
        return None
    edited, key = watch.list_unreached(), _build_key(question, watch)
    if isinstance(known := recall_result(key), list):
        places, played, searched = known
        lines = tuple(edited[place] for place in places)
        return UnreachedLines(lines, played, searched and SearchedCases(*searched))
    runs = _TracedRuns(question, watch)
    with _within_limits(answer, "looking for edited lines that no run reaches") as budget:
        runs.play(budget)
    if not (lines := watch.list_unreached()):
        return None
    if budget.exhausted is None:
        note_result(key, [[*map(edited.index, lines)], runs.played, runs.searched])
    return UnreachedLines(lines, runs.played, runs.searched, budget.exhausted)


def find_line_of_late_messages(
    question: Question, lines: Sequence[SourceLine]
) -> SourceLine | None:
    """Return the first of the edited ``lines`` that random asynchronous runs reach, if any."""
    watch = watch_edited_lines(question.readings.agree_on)
    watch.leave_out({*watch.list_unreached()}.difference(lines))
    _TracedRuns(question, watch).play_random_runs(
        2 * Effort(question).usual_runs, _play_with_delays
    )
    return next((line for line in lines if line not in watch.list_unreached()), None)


def _play_with_delays(instance: Instance, random: Random) -> Run:
    player = Player(instance.run("asynchronous", ()), ())
    play_uniformly(player, instance, random)
    return player.result().run


def _build_key(question: Question, watch: LineWatch) -> Hashable:
    """Return what identifies the runs, and the lines; a comment moves these without an edit."""
    names = tuple(entry.name for entry in question.properties)
    effort = Effort(question).first_runs, question.instances_count, WORK
    return "unreached", replace(question, properties=()), names, effort, watch.list_unreached()


def _has_runs_in_rounds(question: Question) -> bool:
    """Return whether each run of the plain search in reliable rounds is a run of ``question``."""
    return not (question.config.uses_evidence or question.is_ordered or question.partition)


class _TracedRuns:
    """The runs in which the lines of a watch are sought.

    Attributes:
        played: the number of random runs so far.
        searched: the cases that the plain search has finished; None before it begins.
    """

    def __init__(self, question: Question, watch: LineWatch) -> None:
        self._question, self._watch = question, watch
        self.played = 0
        self.searched: SearchedCases | None = None
        self._new: list[tuple[Config, NodeState, Event]] = []

    def play(self, budget: Budget) -> None:
        """Play random runs, and then search, until every line is reached."""
        with suppress(ExhaustedError), bounded_by(budget):
            self.play_random_runs(Effort(self._question).first_runs, self._play_as_usual)
        is_wanted = self._watch.has_unreached and budget.exhausted is None
        if self._question.abstract or not (is_wanted and _has_runs_in_rounds(self._question)):
            return
        rounds = with_true_symmetry(_in_rounds(self._question))
        if rounds.instances_count <= MOST_INSTANCES:
            with collector_paused(), budget.turn(budget.work.done + WORK):
                self._search(rounds, budget)

    def _play_as_usual(self, instance: Instance, random: Random) -> Run:
        question = self._question
        # Only for these does a run go on once the network is timely.
        judged = list(filter(question.assumes_timely, question.properties))
        return run_of(question, instance, judged, random).run

    def play_random_runs(self, most: int, play: Callable[[Instance, Random], Run]) -> None:
        """Play at ``most`` so many random runs, until every line is reached."""
        note_once = cache(self._note)  # Runs have most of their steps in common.
        for instance, seed in islice(draw_cases(self._question), most):
            with watching_steps(note_once):
                run = play(instance, Random(seed))
            self._trace(run)
            self.played += 1
            if not self._watch.has_unreached:
                return

    def _search(self, question: Question, budget: Budget) -> None:
        engine = PlainSearchEngine(lambda run: RememberedRules(run, _WatchedSteps(run, self._note)))
        self.searched = SearchedCases(question.samples, 0, question.instances_count)
        for case in _list_cases(question):
            search = engine.build_search(replace(case, may_go_back=True), Facet(0))
            with suppress(ExhaustedError), bounded_by(budget):
                for _ in search.explore(budget):
                    pass
                self.searched = self.searched._replace(finished=self.searched.finished + 1)
            for state, timer in _list_expired_timers(search):
                self._note(case.config, state, timer)
            self._trace(case.run("rounds", ()))
            if budget.exhausted is not None or not self._watch.has_unreached:
                break
        engine.close()

    def _note(self, config: Config, state: NodeState, event: Event) -> None:
        self._new.append((config, state, event))

    def _trace(self, run: Run) -> None:
        """Begin ``run``, repeat the new steps, and ask the nodes what they wait for."""
        with self._watch.tracing(), bounded_by(None):
            for known, steps in groupby(self._new, itemgetter(0)):
                config = replace(known)  # A copy computes its cached thresholds again.
                for node in run.running:
                    replace(run, config=config).initial_state(node)
                for state, in_state in groupby(steps, itemgetter(1)):
                    awaited_sample(state)
                    for timer in running_timers(config, state):
                        duration(timer)
                    for _, _, event in in_state:
                        checked_step(config, state, event)
        self._new.clear()


class _WatchedSteps(StepMemory):
    """The steps of a search, which report each message or sample that takes a new way.

    A search also asks what a timer would do, long before it can expire.
    """

    def __init__(self, run: Run, watcher: Watcher) -> None:
        super().__init__(run.config)
        self._run, self._watcher = run, watcher

    def _learn(self, state: NodeState, event: Event) -> Transition:
        if isinstance(event, Received | Sample) and self._run.is_within_limits(state):
            self._watcher(self._config, state, event)
        return super()._learn(state, event)


def _list_expired_timers(search: PlainSearchInRounds) -> Iterator[tuple[NodeState, Event]]:
    rules = search.nodes.events.rules
    for here, _ in search.nodes.locals.values:
        for event in map(rules.events.values.__getitem__, here.due | here.uncertain):
            if not isinstance(event, Received | Sample) and rules.is_within_limits(here.state):
                yield rules.states.values[here.state], event


def _in_rounds(question: Question) -> Question:
    """Return ``question`` in reliable rounds, which the plain search can take."""
    return replace(question, network="rounds", losses=0, partition=None, engine="auto", abstract=())


def _list_cases(question: Question) -> Iterator[Instance]:
    """Yield the cases so that the first ones have all predictions, and then each faulty node.

    Those that only rename the labels of another come last, as most rules treat them alike.
    """
    first, *others = (replace(question, byzantine=one).instances() for one in question.placements)
    renamed = []
    for case in chain(first, map(next, others), *others):
        if is_renaming(case.predicted):
            renamed.append(case)
        else:
            yield case
    yield from renamed


@contextmanager
def _within_limits(answer: PartialAnswer, activity: str) -> Iterator[Budget]:
    """Give the block a budget with the limits that are left.  Ctrl-C only stops that budget."""
    with answer.working_on(activity), bounded_by(None):
        budget, limits = answer.budget, answer.limits_left()
        budget.states, budget.memory = limits.states, occupied_kibibytes
        budget.kibibytes = limits.mebibytes and limits.mebibytes * 1024
        budget.stop(Resource.CTRL_C if answer.is_interrupted else None)
        try:
            yield budget
        except KeyboardInterrupt:
            budget.stop(Resource.CTRL_C)
