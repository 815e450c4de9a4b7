"""After Ctrl-C, a long command prints its partial results, and leaves no process behind.

Each command here would take minutes, and is interrupted once its progress line appears.
"""

import os
import pty
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow  # Starts other programs.

SWEEP = (
    "check -n 4 -f 1 --samples 2 --views 1 --network rounds --property integrity --engine reduced "
    "--workers 2"
)
"""Question with 128 instances that take a second or two each."""
ONE = (
    "check -n 4 -f 1 --network asynchronous --views 3 --property agreement "
    "--predictions A?AB --engine"
)
CHECKS = {
    SWEEP: r"#*\.+ \d+ of 128 cases, [0-9,]+ states, [0-9,]+/s",
    f"{ONE} plain": r"[0-9,]+ states, [0-9,]+/s, frontier [0-9,]+, depth \d+, \d+ MiB",
    f"{ONE} fast": r"[0-9,]+ states, ",
}
OTHERS = {
    "certify -f 1 --profile paper --workers 2": "[0-9,]+ of [0-9,]+ patterns",
    "evaluate --network asynchronous --faulty-nodes 5,6": "[0-9,]+ of 10,000 samples",
}


def members(group: int) -> list[int]:
    """Return the running processes of a process group."""
    found = []
    for entry in Path("/proc").glob("[0-9]*/stat"):
        try:
            status = entry.read_text().rpartition(")")[2].split()
        except OSError:
            continue
        if int(status[2]) == group and status[0] != "Z":
            found.append(int(entry.parent.name))
    return found


@pytest.mark.parametrize("command", [*CHECKS, *OTHERS])
def test_ctrl_c_ends_with_what_is_known(command: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # An earlier start shows progress at once; a fast machine certifies within the usual delay.
    monkeypatch.setenv("POQI_SINCE", str(time.perf_counter() - 2))
    if "fast" in command:
        pytest.importorskip("numba")
    verbose = ["--verbose"] if command in CHECKS else []
    terminal, other_end = pty.openpty()
    process = subprocess.Popen(
        [sys.executable, "-m", "poqi", *command.split(), *verbose],
        stdout=subprocess.PIPE,
        stderr=other_end,
        text=True,
        start_new_session=True,
    )
    os.close(other_end)
    shown = ""
    while not re.search(rf"\r.*{(CHECKS | OTHERS)[command]}", shown):
        shown += os.read(terminal, 4096).decode()
    for _ in range(2 if command in CHECKS else 1):  # An impatient user presses twice.
        os.killpg(process.pid, signal.SIGINT)
        time.sleep(0.1)
    out, _ = process.communicate(timeout=240)
    while True:
        try:
            shown += os.read(terminal, 4096).decode()
        except OSError:
            break  # The terminal closes when the process ends.
    os.close(terminal)
    assert members(process.pid) == []
    if command in CHECKS:
        assert process.returncode == 3
        assert re.search(r"  undetermined(  .*|  .*\n\n.*)Ctrl-C was pressed\n", out)
        assert " finished when Ctrl-C was pressed" in out.partition("searched    in")[2]
        assert shown.endswith("\r\x1b[K")
    else:
        assert process.returncode == 130
        said = f"poqi {command.split()[0]}: interrupted; nothing was written"
        assert shown.endswith(f"\r\x1b[K{said}\r\n")


PRESSING = """
import pkgutil, signal, time
from unittest.mock import patch
from poqi.main import entry

def press():
    signal.raise_signal(signal.SIGINT)

def disturbed(*arguments, original=pkgutil.resolve_name({function!r})):
    {presses}
    return original(*arguments)

with patch({function!r}, disturbed):
    entry()
"""


def check_with_presses(folder, function, presses):
    """Run a check with ``python -m``; the code ``presses`` runs before the named ``function``."""
    (folder / "pressing.py").write_text(PRESSING.format(function=function, presses=presses))
    check = f"{ONE} plain --max-states 100 --workers 1"
    command = [sys.executable, "-m", "pressing", *check.split()]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=60)


@pytest.mark.parametrize(
    "function", ["poqi_checker.answer.conclude", "poqi.checking.search.build_report"]
)
def test_a_double_press_after_the_search_loses_no_report(function, tmp_path):
    ran = check_with_presses(tmp_path, function, "press(); press()")
    assert ran.returncode == 3, ran.stderr
    assert "undetermined" in ran.stdout


@pytest.mark.parametrize("last", ["press()", "exec('press()')"], ids=["plain", "generated code"])
def test_a_later_press_ends_a_search_that_hangs(last, tmp_path):
    """The press in between must not postpone the end.  Each new dataclass runs generated code."""
    search = "poqi_checker.poqi_protocol.planner.parallel.answer_instance"
    presses = "press(); time.sleep(0.6); " * 2 + f"{last}; time.sleep(600)"
    ran = check_with_presses(tmp_path, search, presses)
    assert ran.returncode == 3, ran.stderr
    assert "Ctrl-C was pressed" in ran.stdout


def test_workers_do_not_outlive_the_command() -> None:
    with_workers = (
        "check -n 7 -f 2 --samples 1 --network asynchronous --labels 3 --engine views --workers 2"
    )
    process = subprocess.Popen(
        [sys.executable, "-m", "poqi", *with_workers.split()], start_new_session=True
    )
    deadline = time.monotonic() + 240
    while len(members(process.pid)) < 3:
        assert time.monotonic() < deadline
        time.sleep(0.05)
    process.kill()
    process.wait()
    while members(process.pid):
        assert time.monotonic() < deadline
        time.sleep(0.05)
