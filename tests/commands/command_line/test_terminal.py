"""Tests of terminal output: width, colours, and the progress of long commands."""

import re
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from io import StringIO
from time import sleep

import pytest

from poqi.main import main
from poqi_checker.progress import Progress, SearchProgress, in_a_line
from poqi_common import progress
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.terminal import end_with, fitted

CHECK = "check -n 4 -f 1 --network asynchronous --predictions ?AAB --views 1"


@pytest.mark.parametrize(
    ("progress", "line"),
    [
        (
            Progress(4, 16, 120_000, 9, 5_000, 52 * 1024),
            "#####............... 4 of 16 cases, 120,000 states, 12,000/s, frontier 5,000, "
            "depth 9, 52 MiB, 10 s",
        ),
        (Progress(16, 16, 1_000, 0, 0, 2 * 1024), "1,000 states, 100/s, 2 MiB, 10 s"),
        (
            Progress(16, 16, 1_000, 0, 0, 2 * 1024, ("agreement",), views=(4, 4)),
            "violated: agreement, looking for a shortest counterexample, 1,000 states, 100/s, "
            "2 MiB, 10 s",
        ),
        (
            Progress(0, 1, 1_000, 0, 0, 2 * 1024, views=(3, 8)),
            "3 of 8 views reached, 1,000 states, 100/s, 2 MiB, 10 s",
        ),
        (Progress(0, 1, 1_000, 0, 0, 2 * 1024), "1,000 states, 100/s, 2 MiB, 10 s"),
        (
            Progress(0, 1, 1_000, 0, 0, 2 * 1024, ("agreement", "unanimity")),
            "violated: agreement unanimity, 1,000 states, 100/s, 2 MiB, 10 s",
        ),
    ],
)
def test_the_line_says_how_far_it_is(progress: Progress, line: str) -> None:
    assert in_a_line(progress, 10.0) == line


@pytest.mark.slow  # Runs a search.
def test_sentences_are_as_wide_as_the_terminal(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Sentences are wrapped, but lines with a command are not, so that people can copy them."""
    command = CHECK.split()
    assert main(command) == 1
    whole = capsys.readouterr().out
    assert max(map(len, whole.splitlines())) > 100
    for columns in ("60", "100"):
        monkeypatch.setenv("COLUMNS", columns)
        assert main(command) == 1
        out = capsys.readouterr().out
        # A command stays on one line, so that it can be copied.
        sentences = [line for line in out.splitlines() if not line.startswith("  poqi ")]
        assert max(map(len, sentences)) <= int(columns)
        # On a narrow screen, the notes move above the table.
        assert sorted(without_times(out)) == sorted(without_times(whole))
    assert fitted("no result:\n  poqi check " + "x " * 60).splitlines()[1].startswith("  poqi ")


def without_times(text: str) -> list[str]:
    return re.sub(r"[0-9.]+ s\b", "N s", text).split()


@pytest.mark.slow  # Runs a search.
def test_a_verdict_has_a_colour_on_a_terminal(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    command = CHECK.split()
    assert main(command) == 1
    out = capsys.readouterr().out
    assert "\x1b[32mholds\x1b[0m" in out
    assert "\x1b[31mviolated\x1b[0m  " in out
    monkeypatch.setenv("NO_COLOR", "1")
    assert main(command) == 1
    assert "\x1b" not in capsys.readouterr().out


class Clock:
    """A simulated clock for the progress messages of a command.

    Attributes:
        now: the time in seconds.
        shown: all that the command writes to standard error.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch, *, is_terminal: bool) -> None:
        self.now, self.shown = 100.0, StringIO()
        monkeypatch.setattr(self.shown, "isatty", partial(bool, is_terminal))
        monkeypatch.setattr("sys.stderr", self.shown)
        monkeypatch.setattr(progress, "perf_counter", lambda: self.now)
        monkeypatch.delenv("POQI_SINCE")
        progress.progress_times.begin()


def test_a_search_of_counted_cases_estimates_its_rest(monkeypatch: pytest.MonkeyPatch) -> None:
    clock, progress = Clock(monkeypatch, is_terminal=True), SearchProgress()
    for total in 200, 100:  # One line can serve several questions.
        for done in range(0, 50, 2):
            clock.now += 1
            progress.report(Progress(done, total, 1_000, 0, 0, 1024))
        last = clock.shown.getvalue().rpartition("\r")[2]
        assert f"48 of {total} cases, about {(total - 48) // 2} s left" in last


@pytest.mark.parametrize(
    ("total", "pace", "first"),
    [(256, 5, 26), (256, 137, 20), (4_096, 1, 300), (8, 60, 3)],
)
def test_the_first_cases_of_a_search_give_no_estimate(total, pace, first, monkeypatch) -> None:
    clock, progress = Clock(monkeypatch, is_terminal=True), SearchProgress()
    for done in range(1, first + 1):
        assert "left" not in clock.shown.getvalue()
        clock.now += pace
        progress.report(Progress(done, total, 1_000, 0, 0, 1024))
    assert "s left" in clock.shown.getvalue()


@pytest.mark.parametrize(
    ("progress", "line"),
    [
        (partial(TaskProgress, "reading the outputs"), "reading the outputs, 3 s"),
        (partial(StepProgress, 7, "runs"), f"{'.' * 20} 0 of 7 runs, 3 s"),
        (SearchProgress, "preparing the search, 3 s"),
    ],
)
def test_a_single_long_step_is_told_on_a_terminal(
    progress: Callable[[], AbstractContextManager[object]],
    line: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = Clock(monkeypatch, is_terminal=True)
    with progress():
        clock.now += 3
        while not clock.shown.getvalue():  # A thread writes the line.
            sleep(0.01)
    assert {*clock.shown.getvalue().split("\x1b[K")} == {f"\r{line}", "\r", ""}


def test_a_file_gets_a_line_every_half_minute(monkeypatch: pytest.MonkeyPatch) -> None:
    """If standard error is a file, a command writes its progress there every 30 seconds.

    Here the command does ten steps of 12 seconds each, so most steps get no line.
    """
    monkeypatch.setattr(TaskProgress, "_keep_showing", lambda line: None)
    clock = Clock(monkeypatch, is_terminal=False)
    for part in range(10):
        with TaskProgress(f"part {part}") as line:
            clock.now += 12
            line._show()
    assert clock.shown.getvalue().splitlines() == [f"part {part}, 12 s" for part in (2, 5, 8)]


def test_parts_that_are_short_are_told_once_the_command_is_long(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = Clock(monkeypatch, is_terminal=True)
    for part in range(4):
        with TaskProgress(f"part {part}") as line:
            clock.now += 0.9
            line._show()
    assert "part 1" not in clock.shown.getvalue()
    assert "part 2" in clock.shown.getvalue()


def test_the_time_left_is_that_of_the_latest_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    """The remaining time is estimated from the speed of the latest steps.

    The first 50 steps finish at once, as when a command resumes earlier work, and are ignored.  The
    next ten take 2 seconds each.  When step 61 takes far longer, the estimate grows, because the
    remaining steps may be slow, too.
    """
    clock = Clock(monkeypatch, is_terminal=True)
    steps = StepProgress(100, "runs")
    assert steps._line(0) == f"{'.' * 20} 0 of 100 runs, 0 s"
    clock.now += 1
    steps(50)
    for done in range(51, 61):
        clock.now += 2
        steps(done)
    assert steps._line(21).endswith("60 of 100 runs, 80 s left")
    assert steps._line(31).endswith("60 of 100 runs, 70 s left")
    assert steps._line(121).endswith("60 of 100 runs, 624 s left")
    steps(99)
    assert steps._line(121).endswith("99 of 100 runs, 121 s")


@pytest.mark.parametrize(
    ("line", "rows"), [("", 1), ("x" * 80, 1), ("x" * 81, 2), (f"\x1b[32m{'x' * 80}\x1b[0m", 1)]
)
def test_remarks_follow_an_answer_only_if_a_row_is_left_for_the_prompt(line, rows, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    answer, filling = f"heading\n{line}\nverdict", "\n".join(["remark"] * (20 - rows))
    assert end_with(answer, filling) == f"{answer}\n\n{filling}"
    assert end_with(answer, f"{filling}\nmore") == f"{filling}\nmore\n\n{answer}"
