"""Tests of answering a question with several workers, under limits, and after Ctrl-C."""

from dataclasses import replace

import pytest

from poqi_checker import budget
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner.engines import InstanceQuestion, answer_instance
from poqi_checker.poqi_protocol.results.counterexamples import CheckerError
from poqi_checker.poqi_protocol.results.verdicts import InstanceResult, QuestionResult
from poqi_checker.progress import Progress
from poqi_checker.question import Question
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.runs.run import Run
from tests.checker.helpers.check_command import report
from tests.core.helpers.core_runs import execute

FORGED = Question(
    4,
    1,
    replace(PAPER, check_final="no"),
    predictions=parse_patterns("?AAB"),
    views=1,
    properties=(property_named("decided-validity"),),
    network="asynchronous",
)
"""A question in which a faulty primary can make nodes decide a label that nobody predicted."""

SWEPT = Question(3, 1, replace(PAPER, check_final="no"), views=1, network="asynchronous", samples=1)
"""A question with six instances: one of three nodes is faulty, and the others predict AA or AB."""


def timeless(found: QuestionResult) -> QuestionResult:
    return replace(found, seconds=0)


@pytest.mark.slow  # Runs a search.
def test_one_worker_and_two_give_the_same_answer() -> None:
    one, two = (answer(SWEPT, Limits(workers=workers)) for workers in (1, 2))
    assert timeless(one) == timeless(two)
    assert one.finished == one.instances == 6
    assert {result.verdict.value for result in one.results} == {"holds", "violated"}


@pytest.mark.slow
def test_a_counterexample_runs_on_the_core_to_its_violation() -> None:
    (result,) = answer(FORGED).results
    assert result.run is not None
    assert result.verdict.value == "violated"
    assert result.predictions == ("?AAB",)
    assert result.byzantine == (0,)
    records = {executed.delivery.node: executed.record for executed in execute(result.run)}
    assert any(
        entry.label not in result.run.predicted[0].values()
        for record in records.values()
        for entry in record.history
    )


@pytest.mark.slow  # Runs a search.
def test_the_counterexample_of_a_sweep_is_the_shortest_of_its_instances() -> None:
    swept = answer(SWEPT)
    alone = [
        answer(replace(SWEPT, predictions=instance.predicted)) for instance in SWEPT.instances()
    ]
    for place, result in enumerate(swept.results):
        steps = [found.results[place].steps for found in alone]
        known = [number for number in steps if number is not None]
        assert result.steps == (min(known) if known else None)


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["reduced", "plain"])
def test_a_budget_of_states_that_runs_out_leaves_a_property_undetermined(engine: str) -> None:
    fields = report(
        f"-n 4 -f 1 --network asynchronous --predictions A?AB --engine {engine} --max-states 3"
    )
    assert fields["exhausted"] == "states"
    assert fields["instances_finished"] < fields["instances"]
    results = {result["property"]: result for result in fields["results"]}
    assert results["agreement"]["verdict"] == "undetermined"
    assert results.pop("validity")["engine"] == "assumed"
    assert all(result["vacuous"] or result["verdict"] != "holds" for result in results.values())


@pytest.mark.slow  # Runs a search.
def test_a_budget_of_states_ends_a_search_that_is_stuck_in_the_lies_for_one_state() -> None:
    question = "-n 5 -f 2 --samples 1 --profile synchronous --network rounds --property agreement"
    fields = report(f"{question} --engine reduced --max-states 100")
    assert (fields["verdict"], fields["exhausted"]) == ("undetermined", "states")
    assert fields["states"] < 100


@pytest.mark.parametrize("workers", [1, 2])
def test_a_budget_of_time_that_runs_out_leaves_a_property_undetermined(workers: int) -> None:
    fields = report(
        "-n 4 -f 1 --samples 1 --network asynchronous --property agreement --max-seconds 1e-6",
        workers,
    )
    assert (fields["verdict"], fields["exhausted"]) == ("undetermined", "time")


def test_a_budget_of_memory_that_runs_out_leaves_a_property_undetermined() -> None:
    fields = report(
        "-n 4 -f 1 --samples 1 --network asynchronous --property agreement "
        "--engine views --max-memory 1"
    )
    assert (fields["verdict"], fields["exhausted"]) == ("undetermined", "memory")


@pytest.mark.slow  # Runs a search.
def test_a_budget_that_suffices_changes_nothing() -> None:
    unbounded = answer(SWEPT)
    bounded = answer(SWEPT, Limits(seconds=3_600, states=10_000_000, mebibytes=1_000_000))
    assert timeless(unbounded) == timeless(bounded)


@pytest.mark.slow  # Runs a search.
def test_ctrl_c_ends_the_search_and_keeps_its_results(monkeypatch: pytest.MonkeyPatch) -> None:
    settled = 0

    def interrupted(progress: Progress) -> None:
        nonlocal settled
        settled = max(settled, progress.done)
        if progress.done == 2:
            raise KeyboardInterrupt

    found = answer(SWEPT, Limits(), interrupted)
    assert settled == 2
    assert found.exhausted.value == "patience"
    assert found.finished == 2
    assert found.verdict.value in ("violated", "undetermined")
    # Only an argument for all cases can have settled a property before the search.
    assert {result.method.name for result in found.results if result} == {"SINGLE_VIEWS"}


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("engine", ["plain", "reduced"])
def test_progress_tells_where_the_search_is(engine: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(budget, "_SECONDS_BETWEEN_CHECKS", 0.001)  # The search may be very short.
    small = replace(SWEPT, engine=engine, predictions=parse_patterns("?AB"))
    reports: list[Progress] = []
    found = answer(small, Limits(workers=1), reports.append)
    assert max(progress.states for progress in reports) == reports[-1].states == found.states
    assert reports[-1].done == reports[-1].instances == found.instances
    assert any(progress.depth > 3 and progress.frontier > 1 for progress in reports)
    assert all(progress.frontier <= progress.states for progress in reports)
    assert all(progress.kibibytes > 1_000 for progress in reports)


@pytest.mark.slow  # Runs a search.
def test_a_counterexample_that_does_not_replay_raises_an_internal_error(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def without_first_event(asked: InstanceQuestion, *caches) -> InstanceResult:
        result = answer_instance(asked, *caches)
        return replace(
            result,
            findings={
                name: replace(found, deliveries=found.deliveries[1:])
                if isinstance(found, Run)
                else found
                for name, found in result.findings.items()
            },
        )

    monkeypatch.setattr(
        "poqi_checker.poqi_protocol.planner.parallel.answer_instance",
        without_first_event,
    )
    with pytest.raises(CheckerError, match="decided-validity"):
        answer(FORGED)


LARGE = Question(
    25,
    4,
    predictions=parse_patterns("????AAAAABBBBBCCCCCDDDDDE"),
    start_view=4,
    ballots=2,
    network="asynchronous",
)
ENDLESS = {
    "a round of tens of thousands": Question(
        4, 1, network="lossy", losses=1, engine="plain", predictions=parse_patterns("?AAB"), views=2
    ),
    "sets of states": replace(LARGE, network="rounds", engine="plain"),
    "abstracted fields": replace(LARGE, network="rounds", abstract=("rewards",)),
    "views": LARGE,
    "views of several samples": replace(
        LARGE, samples=2, predictions=(LARGE.predictions or ()) * 2
    ),
    "views tried in rounds": replace(LARGE, network="rounds"),
    "every interleaving": replace(LARGE, engine="plain"),
    "macro-steps": replace(LARGE, readings=replace(PAPER, stop_after_decision="no")),
    "evidence": replace(LARGE, readings=HARDENED),
    "evidence in rounds": replace(LARGE, readings=HARDENED, network="rounds"),
    "broadcast": replace(LARGE, readings=SYNCHRONOUS, network="rounds", engine="reduced"),
}
"""Questions whose search takes minutes or never ends; each uses a different part of the checker."""


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("question", ENDLESS.values(), ids=ENDLESS)
def test_a_budget_of_time_ends_every_search(question: Question) -> None:
    answer(question, Limits(seconds=0))  # The first check of a process would use up the time.
    found = answer(question, Limits(seconds=0.5))
    assert found.exhausted.value == "time"
    assert found.finished == 0
    assert found.seconds < 10


@pytest.mark.slow  # Runs a search.
def test_the_search_for_a_shorter_stuck_run_ends_with_its_allowance() -> None:
    """Each instance costs work, even if it is settled without a state."""
    entry = property_named("termination")
    question = Question(
        4,
        1,
        replace(PAPER, timeout="vote"),
        labels=3,
        properties=(entry,),
        network="asynchronous",
        samples=1,
    )
    short, long = (answer(question, Limits(shortest_work=work)) for work in (20_000, 10**8))
    assert (short.results[0].shortest, long.results[0].shortest) == (False, True)
    assert short.states < long.states
