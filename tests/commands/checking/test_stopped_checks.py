"""A check that is stopped keeps its finished cases, and says truly how to go on."""

import json
import os
import shlex
import signal
import subprocess
import sys
from concurrent.futures.process import BrokenProcessPool
from itertools import pairwise

import pytest

import poqi
from poqi.main import main
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner import parallel
from poqi_checker.poqi_protocol.results import saved_cases
from tests.checker.helpers.check_command import report
from tests.commands.helpers.dask_cluster import until

SMALL = "-n 3 -f 1 --fault silence --views 1 --samples 1 --network rounds --engine plain"
SAFETY = f"{SMALL} --property agreement"

HELD = """
import os, pathlib, sys, time
from poqi.main import entry
from poqi_checker.poqi_protocol.planner import parallel
from poqi_common import interrupt

search, is_stuck = parallel.answer_instance, sys.argv.pop() == "stuck"

def holding(asked, *engines):
    if asked.instance.byzantine != (0,):
        pathlib.Path(f"held-{os.getpid()}").touch()
        while asked.budget.spend(0, 0) or is_stuck:
            time.sleep(0.02)
    return search(asked, *engines)

parallel.answer_instance = holding
if is_stuck:
    assert interrupt._SECONDS_TO_END
    interrupt._SECONDS_TO_END = 1.5
entry()
"""
"""The command, in which the search of the third case goes on until it is stopped, or forever."""


@pytest.mark.slow  # Starts another program.
@pytest.mark.parametrize(
    ("workers", "send", "search"),
    [(2, os.kill, "held"), (1, os.kill, "stuck")],
)
def test_sigterm_ends_a_check_as_ctrl_c_does(workers, send, search, tmp_path) -> None:
    options = f"check {SAFETY} --workers {workers} --save kept --json {search}"
    command = subprocess.Popen(
        [sys.executable, "-c", HELD, *options.split()],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": os.pathsep.join(filter(None, sys.path))},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )
    try:
        until(lambda: len([*tmp_path.glob("held-*")]) == workers or command.poll() is not None)
        send(command.pid, signal.SIGTERM)
        out, err = command.communicate(timeout=240)
    finally:
        command.kill()
    assert command.returncode == 3, err
    assert json.loads(out)["exhausted"] == Resource.CTRL_C.value
    assert "has received SIGTERM" in err
    assert "found 2 finished cases" in report(f"{SAFETY} --save {tmp_path}/kept")["notes"][-1]


def test_only_the_command_takes_sigterm_and_only_while_it_checks(monkeypatch) -> None:
    search, handlers = parallel.answer_instance, set()

    def noting(asked, *engines):
        handlers.add(signal.getsignal(signal.SIGTERM))
        return search(asked, *engines)

    monkeypatch.setattr(parallel, "answer_instance", noting)
    poqi.check(
        3,
        1,
        "agreement",
        fault="silence",
        views=1,
        samples=1,
        engine="plain",
        network="asynchronous",
    )
    assert handlers == {signal.SIG_DFL}
    report(SAFETY)
    assert len(handlers) == 2
    assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "options",
    [
        f"{SAFETY} --max-states 5",
        f"{SMALL} --property agreement,validity --max-states 5",  # Only agreement stays open.
        f"{SAFETY} --abstract rewards --first --max-states 5 --max-seconds 500",
        "-n 2 -f 1 --reading quorum=majority --max-states 5",
    ],
)
def test_the_suggested_command_goes_on_from_the_folder(options, tmp_path, capsys) -> None:
    folder = tmp_path / "my cases"
    main(["check", *options.split(), "--workers", "1", "--save", str(folder)])
    lines = capsys.readouterr().out.replace("\\\n", "").splitlines()
    (command,) = {after for line, after in pairwise(lines) if line.endswith("without a limit:")}
    assert "--max" not in command
    assert main([*shlex.split(command)[1:], "--json"]) in (0, 1)
    assert f" in {folder}, and saved" in json.loads(capsys.readouterr().out)["notes"][-1]


@pytest.mark.slow
def test_no_progress_is_promised_unless_a_case_was_saved(monkeypatch, tmp_path) -> None:
    def fail(*_):
        raise OSError("the disk is full")

    limited = f"{SAFETY} --save {tmp_path} --max-states"
    half = report(SAFETY)["states"] // 2
    assert report(f"{limited} {half}")["notes"][-1].endswith("goes on from there")
    assert report(f"{limited} 1")["notes"][-1].endswith("and saved 0 more")
    monkeypatch.setattr(saved_cases, "write_file", fail)
    assert report(f"{limited} {half}")["notes"][-1].endswith("could not be saved")


def test_the_error_for_another_killed_worker_says_that_the_command_resumes(
    monkeypatch, tmp_path, capsys
) -> None:
    search = parallel.answer_instance

    def failing(asked, *engines):
        if asked.instance.byzantine == (2,):
            raise BrokenProcessPool
        return search(asked, *engines)

    monkeypatch.setattr(parallel, "answer_instance", failing)
    assert main(["check", *SAFETY.split(), "--workers", "1", "--save", str(tmp_path)]) == 4
    assert f"are in {tmp_path}, and the same command goes on" in capsys.readouterr().err
