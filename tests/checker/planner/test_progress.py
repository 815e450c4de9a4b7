"""What ``poqi_checker.progress`` shows while a check runs."""

from random import Random

import pytest

from poqi_checker.poqi_protocol.planner.conclusion import conclude
from poqi_checker.progress import Progress, SearchProgress, in_a_line
from poqi_common import progress as lines
from poqi_core.properties import EVERY_PROPERTY
from tests.checker.helpers.partial_answers import asked, begun, holding


def test_a_drawn_line_keeps_its_counters_in_eighty_columns() -> None:
    for random in map(Random, range(300)):
        done, states, seconds = (random.randint(1, 10**digits) for digits in (5, 9, 4))
        names = tuple(entry.name for entry in EVERY_PROPERTY[: random.randrange(9)])
        activity = random.choice(["", "checking the code against the proof"])
        progress = Progress(done, done + 1, states, 30, 5_000, 1 << 20, names, activity)
        line, whole = in_a_line(progress, seconds, 99, 79), in_a_line(progress, seconds, 99)
        assert len(line) <= 79
        for counter in f"{done:,} of {done + 1:,} cases", f"{states:,} states", f" {seconds} s":
            assert counter in line
        assert in_a_line(progress, seconds, 99, len(whole)) == whole


@pytest.fixture
def clock(monkeypatch) -> list[float]:
    now = [0.0]
    monkeypatch.setattr(lines, "perf_counter", lambda: now[0])
    monkeypatch.setattr(lines.progress_times, "since", -100.0)
    monkeypatch.setattr(lines.progress_times, "next_line", 1e9)
    return now


@pytest.mark.parametrize("is_wanted", [True, False])
def test_the_verdicts_of_both_questions_are_listed_once_after_ten_seconds(is_wanted, clock, capsys):
    progress = SearchProgress(lists_verdicts=is_wanted)
    first = begun(asked("total-order"), progress.report)
    first.take([holding("total-order", vacuous=True)])
    conclude(first)
    second = begun(asked("total-order,agreement,integrity", samples=2), progress.report)
    second.take([holding("integrity")])
    printed = []
    for clock[0] in 9.9, 10, 20:
        second.teller(Progress(0, 1, 0, 0, 0, 0, ("agreement",)))
        printed.append(capsys.readouterr().err.splitlines()[1:])
    listed = ["  N=4, f=1, 1 sample", "    vacuous: total-order", "  N=4, f=1, 2 samples"]
    listed += ["    violated: agreement", "    holds: integrity", "    still open: total-order"]
    assert printed == [[], listed * is_wanted, []]


def test_the_list_waits_for_a_first_verdict(clock, capsys) -> None:
    answer = begun(asked("agreement,integrity"), SearchProgress(lists_verdicts=True).report)
    clock[0] = 15
    answer.tell_verdicts()
    assert not capsys.readouterr().err
    answer.take([holding("integrity")])
    answer.tell_verdicts()
    assert "holds: integrity" in capsys.readouterr().err
