"""A failure of the program or the machine prints one line, and has its own exit status."""

import errno
import os
import resource
import subprocess
import sys
from concurrent.futures.process import BrokenProcessPool

import pytest

from poqi.commands import paper_readings as readings
from poqi.main import main

PROGRAM = (sys.executable, "-m", "poqi")
QUESTION = "-n 4 -f 1 --network asynchronous --predictions ?AAB --views 1"
VIOLATED = (
    *PROGRAM,
    *f"check {QUESTION} --reading check_final=no --property decided-validity".split(),
)


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize(
    "command", [(*PROGRAM, "paper", "readings"), (*PROGRAM, "--help"), VIOLATED]
)
def test_a_full_disk_behind_standard_output(command: tuple[str, ...]) -> None:
    with open("/dev/full", "wb") as full:  # noqa: PTH123
        ended = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert ended.returncode == 4
    assert ended.stderr.endswith("cannot write to standard output: No space left on device\n")
    assert ended.stderr.count("\n") == 1


@pytest.mark.slow  # Starts other programs.
@pytest.mark.parametrize(
    ("command", "status"), [((*PROGRAM, "paper", "readings"), 0), (VIOLATED, 1)]
)
def test_a_closed_pipe_changes_no_exit_status(command: tuple[str, ...], status: int) -> None:
    reading, writing = os.pipe()
    os.close(reading)
    ended = subprocess.run(command, stdout=writing, stderr=subprocess.PIPE, check=False)
    os.close(writing)
    assert (ended.returncode, ended.stderr) == (status, b"")


@pytest.mark.parametrize(
    ("error", "says"),
    [
        (
            ValueError("no such\nthing"),
            "report it with the command that reproduces it: poqi paper readings",
        ),
        (MemoryError(), "not enough memory"),
        (OSError(errno.ENOMEM, "Cannot allocate memory"), "not enough memory"),
        (BrokenProcessPool("terminated abruptly"), "a worker process was killed"),
        (OSError(errno.EMFILE, "Too many open files"), "too few open files (ulimit -n)"),
        (BlockingIOError(errno.EAGAIN, "try again"), "too few processes (ulimit -u)"),
        (FileNotFoundError(errno.ENOENT, "No such file"), "the current folder no longer exists"),
        (OSError(errno.ENOSPC, "No space left on device", "/x/y"), "/x/y: No space left on device"),
    ],
)
def test_an_error_that_nobody_expected_is_one_line(
    error: Exception,
    says: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    def fail(_: object) -> int:
        raise error

    monkeypatch.setattr(readings, "run", fail)
    assert main(["paper", "readings"]) == 4
    printed = capsys.readouterr().err
    assert says in printed
    assert printed.count("\n") == 1


@pytest.mark.slow  # Starts other programs.
def test_workers_that_cannot_all_be_started() -> None:
    """If some workers fail to start, the others are stopped, and the command does not hang."""
    sweep = (
        "check -n 3 -f 1 --samples 1 --network rounds --property integrity "
        "--engine reduced --workers 3"
    )
    ended = subprocess.run(
        [*PROGRAM, *sweep.split()],
        capture_output=True,
        text=True,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (16, 16)),
        timeout=240,
    )
    assert ended.returncode == 4
    assert "this shell allows too few open files (ulimit -n)" in ended.stderr
    assert ended.stderr.count("\n") == 1


@pytest.mark.slow  # Starts other programs.
def test_a_budget_of_memory_does_not_count_the_program_that_started_it() -> None:
    """On Linux a process inherits its parent's peak memory, which ``--max-memory`` must ignore."""
    much = bytearray(b"1") * (300 << 20)
    command = (
        "check -n 3 -f 1 --samples 1 --network rounds --property integrity "
        "--max-memory 250 --workers 1"
    )
    ended = subprocess.run([*PROGRAM, *command.split()], capture_output=True, text=True)
    assert (ended.returncode, ended.stderr) == (0, "")
    assert much


@pytest.mark.slow  # Starts other programs.
def test_a_closed_standard_input_is_no_trace() -> None:
    """``poqi show -`` reads a trace from the standard input.

    A command started by a daemon may lack a standard input, and the error must say so.
    """
    ended = subprocess.run(
        ["sh", "-c", '"$@" <&-', "sh", *PROGRAM, "show", "-"], capture_output=True, text=True
    )
    assert ended.returncode == 2
    assert ended.stderr == "poqi show: the standard input is closed; name a file\n"


@pytest.mark.parametrize("words", [[], ["evaluate"], ["evaluate", "--samples"]])
def test_a_misplaced_address_is_quoted_without_its_key(words: list[str], capsys) -> None:
    assert main([*words, "http://127.0.0.1:9/v1?token=MADEUP"]) == 2
    assert "MADEUP" not in capsys.readouterr().err


def test_a_bug_report_has_no_key(monkeypatch, capsys) -> None:
    monkeypatch.setattr("poqi.commands.evaluate.run", lambda _: 1 / 0)
    assert main(["evaluate", "--model", "http://127.0.0.1:9/v1?token=MADEUP"]) == 4
    assert "MADEUP" not in capsys.readouterr().err
