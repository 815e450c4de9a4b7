"""Chunks follow the number of workers, and neither they nor the memory change an answer."""

import os
import signal
from collections import Counter
from concurrent.futures import Future
from dataclasses import replace
from random import Random

import pytest

from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.planner import machines, parallel
from poqi_checker.poqi_protocol.planner.machines import Line, Machines
from poqi_checker.poqi_protocol.planner.workers import SearchedChunk, results_that_fit
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, InstanceResult, Status
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.readings import PAPER, with_changes
from tests.checker.helpers.late_violation import LATE, InlineExecutor

README = Question(
    4, 1, network="rounds", engine="plain", samples=2, properties=properties_named(["agreement"])
)

GIGABYTE = 1024


def sweep(question: Question, **limits):
    methods = {entry.name: CheckMethod.STATE_SETS for entry in question.properties}
    cases = tuple(question.instances())
    return parallel.InstanceSweep(
        question, cases, Limits(shortest_work=0, **limits), None, methods
    ).answer()


def make_up(instance, exhausted: Resource | None = None) -> InstanceResult:
    finding = Status.HOLDS if exhausted is None else Status.UNFINISHED
    return InstanceResult(instance, {"agreement": finding}, frozenset(), 1, 1, exhausted, 0, 0)


@pytest.fixture
def spread(monkeypatch):
    """Return the workers, and the sizes of the chunks that they get together in the end."""

    def run(question: Question, **limits) -> tuple[int, list[int]]:
        calls = []

        def noting(chunks, search, budget, workers, tell, keep):
            calls.append((workers, [*map(len, chunks)]))
            yield from (make_up(case) for chunk in chunks for case in chunk)

        monkeypatch.setattr(parallel, "results_in_order", noting)
        assert sweep(question, **limits).verdict is Verdict.HOLDS
        *first, others = calls
        assert [sizes for _, sizes in first] == ([] if question.abstract else [[1]])
        return others

    return run


def test_each_of_32_workers_gets_a_chunk_and_two_share_as_much_as_one(spread) -> None:
    assert spread(README, workers=32) == (32, [4] * 7 + [3] + [4] * 24)
    assert len(spread(README, workers=8)[1]) == 8
    assert spread(README, workers=2)[1] == spread(README, workers=1)[1] == [31, 32, 32, 32]


def test_chunks_that_can_change_a_verdict_do_not_follow_the_workers(spread) -> None:
    assert spread(replace(README, abstract=("rewards",)), workers=32)[1] == [32, 32, 32, 32]
    assert spread(README, workers=32, states=1000)[1] == [31, 32, 32, 32]


@pytest.mark.slow
def test_other_machines_search_the_first_abstract_case_with_its_kind() -> None:
    class Counting(InlineExecutor):
        calls = 0

        def submit(self, function, /, *arguments):
            self.calls += 1
            return super().submit(function, *arguments)

    question = replace(README, nodes=3, faults=0, samples=1, views=1, abstract=("rewards",))
    here = sweep(question)
    there = sweep(question, machines=Machines(executor := Counting(), 2, None))
    assert executor.calls
    assert (there.verdict, there.states, there.finished) == (
        here.verdict,
        here.states,
        here.finished,
    )
    assert here.finished == here.instances > 1


def test_no_more_workers_begin_than_there_is_room_for_this_process(spread, monkeypatch) -> None:
    monkeypatch.setattr(parallel, "occupied_kibibytes", lambda: 100 * 1024)
    assert spread(README, workers=32, mebibytes=850) == spread(README, workers=8)
    assert spread(README, workers=32, mebibytes=50)[0] == 1


@pytest.mark.slow
def test_the_run_of_a_late_case_does_not_depend_on_the_workers() -> None:
    # With two views, the search of BA? finds another run after that of AB? than alone.
    readings = with_changes(PAPER, {"quorum": "majority"})
    question = Question(3, 1, readings, "rounds", "plain", views=2, properties=(LATE,), samples=1)
    (alone,) = sweep(question).results
    assert (alone.verdict, alone.predictions) == (Verdict.VIOLATED, ("BA?",))
    for limits in {"workers": 12}, {"machines": Machines(InlineExecutor(), 12, None)}:
        (found,) = sweep(question, **limits).results
        assert replace(found, states=None) == replace(alone, states=None)


class LostWorker(BaseException):
    """A search cannot catch it."""


class ShortJobs(Machines, Line):
    """One chunk after another; the worker is lost after each case that has a number in ``last``."""

    def __init__(self, last: range) -> None:
        super().__init__(InlineExecutor(), None, None)
        self.line, self.last, self.letters, self.cases = self, last, [], 0

    def send(self, letter: bytes) -> None:
        self.letters.append(letter)
        self.cases += 1
        if self.cases in self.last:
            raise LostWorker

    def collect(self):
        letters, self.letters = self.letters, []
        return letters

    def submit(self, function, *arguments):
        try:
            return super().submit(function, *arguments)
        except LostWorker:
            (future := Future()).set_exception(InterruptedError())
            return future

    def is_loss_of_chunk(self, error) -> bool:
        return isinstance(error, InterruptedError)


class DeadlyJobs(ShortJobs):
    """Each worker is lost before it has reported a case."""

    def send(self, letter: bytes) -> None:
        self.cases += 1
        raise LostWorker


@pytest.mark.slow
def test_a_chunk_that_the_executor_keeps_giving_up_is_undetermined_and_no_misuse() -> None:
    question = replace(README, nodes=3, faults=0, samples=1, views=1)
    found = sweep(question, machines=(others := DeadlyJobs(range(0))))
    assert (found.exhausted, others.has_given_up) == (Resource.WORKER, True)


@pytest.mark.slow
def test_a_lost_chunk_of_an_abstraction_goes_on_where_it_was() -> None:
    question = replace(README, nodes=3, faults=0, samples=1, views=1, abstract=("rewards",))
    found = sweep(question, machines=(others := ShortJobs(range(100))))
    assert found.verdict is sweep(question).verdict is Verdict.HOLDS
    assert others.cases == found.instances - 1 > 1


@pytest.mark.parametrize("seed", range(20))
def test_each_chunk_comes_once_and_in_order_whatever_memory_it_needs(seed) -> None:
    random = Random(seed)
    most_sharers = [random.choice([1, 3, 8, 32, 32]) for _ in range(random.randint(1, 40))]
    doomed, ended = {one for one in range(len(most_sharers)) if random.random() < 0.1}, Counter()

    def attempt(numbers, workers):
        for number in numbers:
            if number in doomed:
                doomed.remove(number)
                yield None
            elif workers > most_sharers[number]:
                yield SearchedChunk([make_up(number, Resource.MEMORY)], workers)
            else:
                ended[number] += 1
                yield SearchedChunk([make_up(number)], workers)

    results = list(results_that_fit(len(most_sharers), attempt, 32))
    assert results == [*map(make_up, range(len(most_sharers)))]
    assert {*ended.values()} == {1}


@pytest.mark.slow  # Forks workers.
@pytest.mark.each_value
@pytest.mark.parametrize("is_remote", [False, True])
@pytest.mark.parametrize(("needed", "end"), [(400, None), (1000, None), (1001, Resource.MEMORY)])
def test_workers_lose_no_verdict_that_one_process_has_the_memory_for(
    is_remote, needed, end, monkeypatch
) -> None:
    late = tuple(README.instances())[70]

    def needing(asked, *engines):
        lacks = asked.instance == late and asked.budget.kibibytes < needed * GIGABYTE * 1024
        return make_up(asked.instance, Resource.MEMORY if lacks else None)

    monkeypatch.setattr(parallel, "answer_instance", needing)
    monkeypatch.setattr(machines, "cores", lambda: 4)
    others = Machines(InlineExecutor(), 8, 1000 * GIGABYTE) if is_remote else None
    found = sweep(README, workers=8, mebibytes=1000 * GIGABYTE, machines=others)
    assert (found.exhausted, found.finished) == (end, 70 if end else 128)


@pytest.mark.slow  # Forks workers.
@pytest.mark.parametrize(("kills", "end"), [(1, None), (2, Resource.WORKER)])
def test_a_killed_worker_costs_only_its_chunk(kills, end, monkeypatch, tmp_path) -> None:
    cases, log = tuple(README.instances()), tmp_path / "searched"

    def dying(asked, *engines):
        with log.open("a") as file:
            print(cases.index(asked.instance), file=file)
        if asked.instance == cases[34] and log.read_text().split().count("34") <= kills:
            os.kill(os.getpid(), signal.SIGKILL)
        return make_up(asked.instance)

    monkeypatch.setattr(parallel, "answer_instance", dying)
    found = sweep(README, workers=2)
    assert (found.exhausted, found.finished) == (end, 32 if end else 128)
    searched = Counter(map(int, log.read_text().split()))
    assert {case for case, times in searched.items() if times > 1} == {32, 33, 34}


@pytest.mark.slow
@pytest.mark.parametrize("limits", [{}, {"states": 10**9}])
def test_the_run_of_a_late_case_does_not_depend_on_lost_workers(limits) -> None:
    readings = with_changes(PAPER, {"quorum": "majority"})
    question = Question(3, 1, readings, "rounds", "plain", views=2, properties=(LATE,), samples=1)
    others = ShortJobs(range(1, 9))
    assert sweep(question, machines=others, **limits).results == sweep(question, **limits).results
    assert others.cases >= 8
