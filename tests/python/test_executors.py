"""``poqi.check(executor=...)`` with the executors of Python itself."""

import multiprocessing
import os
import sys
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from dataclasses import replace

import pytest

import poqi
from poqi_checker.poqi_protocol.planner import parallel
from poqi_core.protocols import hardened, published
from poqi_core.runs.possible_events import DepartureError
from tests.checker.helpers import late_violation
from tests.checker.helpers.check_command import refusal, report
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.late_violation import LATE, InlineExecutor

SMALL = {"fault": "silence", "samples": 1, "views": 1, "network": "rounds", "engine": "plain"}


def check(properties="agreement", **more) -> poqi.CheckResult:
    return poqi.check(3, 1, properties, **SMALL | more)


def start_processes() -> ProcessPoolExecutor:
    return ProcessPoolExecutor(2, multiprocessing.get_context("fork"))


@pytest.mark.slow
@pytest.mark.parametrize("start", [lambda: ThreadPoolExecutor(3), start_processes])
def test_an_executor_gives_the_same_answer_and_stays_open(start, tmp_path) -> None:
    with start() as executor:
        assert str(check(executor=executor)) == str(check())
        assert check(executor=executor, save=tmp_path).notes[-1].endswith("and saved 6 more")
    with pytest.raises(ValueError, match="the executor must be open"):
        check(executor=executor)


def test_a_check_without_cases_to_spread_says_so() -> None:
    result = check(predictions="?AA", executor=InlineExecutor())
    assert result.verdicts == check(predictions="?AA").verdicts
    assert result.notes[-1].startswith("there were no cases to spread")


@pytest.mark.slow
def test_a_limit_on_states_ends_the_search_at_the_same_case() -> None:
    options = " ".join(f"--{name} {value}" for name, value in SMALL.items())
    limit = report(f"-n 3 -f 1 --property agreement {options}")["states"] * 2 // 3
    alone = check(max_states=limit, workers=1)
    assert alone.verdicts == {"agreement": "undetermined"}
    assert str(check(max_states=limit, executor=InlineExecutor(), workers=1)) == str(alone)


@pytest.mark.slow
def test_the_workers_have_the_limits_of_the_check(monkeypatch) -> None:
    search, budgets = parallel.answer_instance, []

    def noting(asked, *engines):
        budgets.append(replace(asked.budget))
        return search(asked, *engines)

    monkeypatch.setattr(parallel, "answer_instance", noting)
    with ThreadPoolExecutor(1) as executor:
        check(executor=executor, max_seconds=500, max_memory=100_000)
    assert [(0 < one.seconds < 500, one.kibibytes) for one in budgets] == [(True, 102_400_000)] * 6


def test_the_error_of_a_search_comes_as_itself_and_stops_the_other_threads(monkeypatch) -> None:
    search, running = parallel.answer_instance, []

    def failing(asked, *engines):
        if asked.instance.byzantine == (0,) and running:
            raise DepartureError(1, "it cannot be unpickled")
        running.append(asked.instance)
        while asked.instance.byzantine != (0,) and asked.budget.spend(0, 0):
            time.sleep(0.01)
        return search(asked, *engines)

    monkeypatch.setattr(parallel, "answer_instance", failing)
    with ThreadPoolExecutor(1) as executor, pytest.raises(RuntimeError, match="DepartureError"):
        check(executor=executor)


@pytest.mark.slow
def test_a_worker_with_other_code_of_a_property_is_refused(monkeypatch) -> None:
    with start_processes() as executor:
        executor.submit(int).result()  # The workers have the module as it is now.
        monkeypatch.setattr(
            late_violation.find_late_decision, "__code__", (lambda *_: None).__code__
        )
        with pytest.raises(ValueError, match="the values of your properties differ"):
            check(LATE, executor=executor)


@pytest.mark.slow
def test_a_worker_with_other_rules_of_any_protocol_is_refused(monkeypatch) -> None:
    with start_processes() as executor:
        executor.submit(int).result()
        edit(monkeypatch, hardened, "_ballot_of", "return -1", "return 0")
        with pytest.raises(ValueError, match=r"other code than this machine \(the rules differ"):
            check(executor=executor)


def find_late_decision_if_asked(records, predicted):
    return LATE.violation(records, predicted) if os.environ.get("IS_ASKED") else None


@pytest.mark.slow
@pytest.mark.parametrize("reader", ["property", "rule"])
def test_what_reads_from_outside_is_searched_here(reader, monkeypatch) -> None:
    asked = LATE._replace(violation=find_late_decision_if_asked)
    if reader == "rule":
        asked, line = LATE, "    label = label_of(final)\n"
        waiting = "    import os\n    if not os.environ.get('IS_ASKED'):\n        return None\n"
        edit(monkeypatch, published, "_count_commit", line, waiting + line)
    with start_processes() as executor:
        executor.submit(int).result()  # The workers have the environment as it is now.
        monkeypatch.setenv("IS_ASKED", "yes")
        liar = {"fault": "byzantine", "faulty_nodes": [2], "readings": {"quorum": "majority"}}
        result = check(asked, executor=executor, first=True, **liar)
    assert result.verdicts == {"late": "violated"}
    assert result.notes[-1].startswith("the cases were searched here, in one process, as the")
    assert "use os.environ (" in result.notes[-1]


def test_what_cannot_be_spread_is_refused(monkeypatch) -> None:
    monkeypatch.delitem(sys.modules, "cloudpickle", raising=False)
    with pytest.raises(ValueError, match="your properties cannot be sent to the workers"):
        check(LATE._replace(violation=lambda *_: None), executor=InlineExecutor())
    with pytest.raises(ValueError, match=r"must be a concurrent\.futures\.Executor, not 4"):
        check(executor=4)
    with pytest.raises(ValueError, match="executor cannot be used together with members"):
        poqi.check(4, 1, profile="hardened", members="0,1,2,new", executor=InlineExecutor())
    assert "--dask does not apply to several sizes" in refusal("-n 3-4 -f 1 --dask file")
