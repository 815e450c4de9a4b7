"""``poqi check --ray`` with an engine that goes through cases, on a stand-in for Ray."""

import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import redirect_stderr
from dataclasses import replace
from io import StringIO
from pathlib import Path

import pytest

import poqi_core
from poqi.main import main
from poqi_checker.budget import Resource
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.planner import machines, parallel
from poqi_core.protocols.rules import Thresholds
from tests.checker.helpers.check_command import report
from tests.commands.helpers.ray_stand_in import standing_in

ROUNDS = "-n 3 -f 1 --views 1 --samples 1 --network rounds"
SMALL = f"{ROUNDS} --fault silence --engine plain --property agreement"
"""Six cases; the first is searched here, and for three workers the others are three chunks."""


@pytest.fixture
def ray():
    with standing_in() as stand_in:
        yield stand_in


def answer_of(options: str, workers: int = 1) -> dict:
    answer = report(options, workers)
    del answer["seconds"]
    return answer


@pytest.mark.parametrize(
    "options",
    [
        SMALL,
        *(
            pytest.param(options, marks=pytest.mark.slow)
            for options in (
                f"{ROUNDS} --engine plain",
                f"{ROUNDS} --engine plain --abstract rewards --property agreement,termination",
                f"{ROUNDS} --engine reduced --fault crash",
                "-n 3 -f 1 --network asynchronous --views 1 --samples 1 --engine views",
                "-n 2 -f 1 --samples 1 --profile hardened --ballots 1 --engine reduced",
            )
        ),
    ],
)
def test_the_answer_does_not_depend_on_the_machines(options, ray) -> None:
    alone = answer_of(options)
    for ray.cores in 1, 3:
        ray.calls = 0
        assert answer_of(f"{options} --ray {ray.address}") == alone
        assert ray.calls > 0


@pytest.mark.slow
def test_without_an_address_the_workers_of_this_machine_search(ray) -> None:
    assert answer_of(f"{SMALL} --ray") == answer_of(SMALL)
    assert (ray.joined, ray.calls) == ([], 0)


@pytest.mark.slow
def test_a_machine_can_be_lost_at_any_call(ray) -> None:
    undisturbed = answer_of(f"{SMALL} --ray {ray.address}")
    for call in range(1, ray.calls + 1):
        ray.cores, ray.calls, ray.fatal_call = 2, 0, call
        assert answer_of(f"{SMALL} --ray {ray.address}") == undisturbed
        assert ray.cores == 1


@pytest.mark.slow
def test_losses_without_an_end_leave_the_verdict_open_and_the_cases_saved(ray, tmp_path) -> None:
    ray.loses_all = True
    stopped = answer_of(f"{SMALL} --ray {ray.address} --save {tmp_path}")
    assert (stopped["verdict"], stopped["exhausted"]) == ("undetermined", Resource.WORKER.value)
    assert stopped["instances_finished"] == 1
    assert stopped["notes"][-1].endswith("the same command goes on from there")
    ray.loses_all = False
    resumed = answer_of(f"{SMALL} --ray {ray.address} --save {tmp_path}")
    assert not resumed.pop("notes")[0].startswith("found 0")
    assert resumed.items() < answer_of(SMALL).items()


@pytest.mark.slow
def test_a_stop_keeps_the_cases_of_a_running_chunk_and_kills_its_worker(ray, monkeypatch, tmp_path):
    search, begun = parallel.answer_instance, []

    def hanging(asked, *engines):
        begun.append(asked.instance)
        while len(begun) == 3 and asked.budget.spend(0, 0):  # The second case of the one chunk.
            time.sleep(0.01)
        return search(asked, *engines)

    ray.cores = 1
    monkeypatch.setattr(parallel, "answer_instance", hanging)
    monkeypatch.setattr(machines, "interrupted", lambda: len(begun) == 3)
    one_chunk = SMALL.replace("--samples 1", "--samples 2 --faulty-nodes 2")
    stopped = answer_of(f"{one_chunk} --ray {ray.address} --save {tmp_path}")
    assert stopped["exhausted"] == Resource.CTRL_C.value
    assert "and saved 2 more" in stopped["notes"][-1]
    assert [task.was_killed for task in ray.tasks] == [True]


@pytest.mark.slow  # Starts other programs.
def test_workers_that_lack_a_package_are_reported(ray) -> None:
    ray.is_apart, ray.has_packages = True, False
    error = main_error(ray, SMALL)
    assert error.startswith("poqi check: the workers cannot begin to search: ModuleNotFoundError")


def main_error(ray, options: str) -> str:
    with redirect_stderr(StringIO()) as printed:
        assert main(["check", *options.split(), "--workers", "1", "--ray", ray.address]) == 2
    return printed.getvalue().splitlines()[-1]


@pytest.mark.slow
def test_an_error_in_a_worker_is_that_of_the_command(ray, monkeypatch) -> None:
    search = parallel.answer_instance

    def failing(asked, *engines):
        if asked.instance.byzantine == (2,):
            raise QuestionError("a rule is wrong")
        return search(asked, *engines)

    monkeypatch.setattr(parallel, "answer_instance", failing)
    assert main_error(ray, SMALL) == "poqi check: a rule is wrong"


@pytest.mark.slow
def test_a_limit_on_states_ends_the_search_at_the_same_case(ray) -> None:
    limited = f"{SMALL} --max-states {answer_of(SMALL)['states'] * 2 // 3}"
    assert answer_of(f"{limited} --ray {ray.address}") == answer_of(limited)


@pytest.mark.slow
def test_the_workers_have_the_limits_of_the_command(ray, monkeypatch) -> None:
    search, budgets = parallel.answer_instance, []

    def noting(asked, *engines):
        budgets.append(replace(asked.budget))
        return search(asked, *engines)

    monkeypatch.setattr(parallel, "answer_instance", noting)
    ray.cores = 1
    answer_of(f"{SMALL} --ray {ray.address} --max-seconds 500 --max-memory 100000")
    assert [(0 < one.seconds < 500, one.kibibytes) for one in budgets] == [(True, 102_400_000)] * 6


@pytest.mark.parametrize("reason", [Resource.SECONDS, Resource.CTRL_C])
@pytest.mark.slow
def test_the_wait_for_a_core_ends_with_the_time_or_ctrl_c(reason, ray, monkeypatch) -> None:
    ray.cores = 0
    if reason is Resource.SECONDS:
        monkeypatch.setattr(machines, "_GRACE", -500)
    else:
        monkeypatch.setattr(machines, "interrupted", lambda: ray.tasks)
    stopped = answer_of(f"{SMALL} --ray {ray.address} --max-seconds 500")
    assert (stopped["exhausted"], stopped["instances_finished"]) == (reason.value, 1)


ON_OTHER_MACHINES = """
import json, sys
from tests.checker.helpers.check_command import report
from tests.commands.helpers.ray_stand_in import standing_in

with standing_in() as ray:
    ray.is_apart, ray.cores = True, 1
    print(json.dumps([report(f"{sys.argv[1]} --ray {ray.address}"), report(sys.argv[1])]))
"""


@pytest.mark.slow  # Starts other programs.
def test_a_worker_that_inherits_nothing_searches_the_edited_rules(tmp_path) -> None:
    core = shutil.copytree(Path(poqi_core.__file__).parent, tmp_path / "poqi_core")
    file, quorum = core / "protocols" / "rules.py", "return 2 * self.faults + 1"
    assert quorum in file.read_text(encoding="utf-8")
    file.write_text(file.read_text(encoding="utf-8").replace(quorum, "return 1"), encoding="utf-8")
    # Nodes now decide, but not in the first case, which no worker gets: its primary is silent.
    ran = subprocess.run(
        [sys.executable, "-c", ON_OTHER_MACHINES, SMALL],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": os.pathsep.join(filter(None, sys.path))},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ran.returncode == 0, ran.stderr
    on_ray, alone = (answer | {"seconds": 0} for answer in json.loads(ran.stdout))
    assert on_ray == alone
    summaries = [answer["results"][0]["summary"] for answer in (on_ray, answer_of(SMALL))]
    assert [summary.split()[0] for summary in summaries] == ["holds", "vacuous"]


@pytest.mark.slow  # Starts other programs.
def test_a_worker_with_other_rules_searches_nothing(ray, monkeypatch) -> None:
    ray.is_apart, ray.cores = True, 1
    monkeypatch.setattr(Thresholds, "quorum", property(lambda self: 2))
    assert "has other code than this machine (the rules differ)" in main_error(ray, SMALL)
