"""What ``poqi_checker.progress`` shows while a check runs."""

import re
from contextlib import nullcontext
from multiprocessing import get_context
from random import Random

import pytest

from poqi_checker import budget
from poqi_checker.answer import answer as answer_question
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.conformance import check
from poqi_checker.poqi_protocol.conformance.kinds import Proved
from poqi_checker.progress import (
    Progress,
    SearchProgress,
    SharedProgress,
    WorkerProgress,
    in_a_line,
    report_progress,
)
from poqi_common import progress as lines
from poqi_core.properties import EVERY_PROPERTY
from poqi_core.readings import HARDENED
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
def test_the_verdicts_are_listed_once_after_ten_seconds(is_wanted, clock, capsys):
    progress = SearchProgress(lists_verdicts=is_wanted)
    answer = begun(asked("total-order,agreement,integrity", samples=2), progress.report)
    answer.take([holding("integrity")])
    printed = []
    for clock[0] in 9.9, 10, 20:
        answer.teller(Progress(0, 1, 0, 0, 0, 0, ("agreement",)))
        printed.append(capsys.readouterr().err.splitlines()[1:])
    listed = ["  N=4, f=1, 2 samples, network asynchronous"]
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


def test_a_first_violation_lists_the_verdicts_once_more(clock, capsys) -> None:
    answer = begun(
        asked("validity,agreement,integrity"), SearchProgress(lists_verdicts=True).report
    )
    answer.take([holding("validity")])
    clock[0] = 15
    printed = []
    for violated in (), (), ("agreement",), ("agreement", "integrity"):
        answer.teller(Progress(0, 1, 0, 0, 0, 0, violated))
        printed.append(re.findall(r"(holds|violated): ", capsys.readouterr().err))
    assert printed == [["holds"], [], ["holds", "violated"], []]


def test_the_check_of_the_code_counts_what_it_has_proved(monkeypatch) -> None:
    proved, shown = [], []

    def prove(kind):
        proved.append(kind)
        return Proved(None, frozenset())

    monkeypatch.setattr(check, "recall_proof", lambda _: None)
    monkeypatch.setattr(check, "proof_lock", nullcontext)
    monkeypatch.setattr(check, "_prove", prove)
    answer = begun(asked("agreement", HARDENED), lambda now: shown.append((len(proved), now)))
    with answer.working_on("checking"):
        check.missed_duty(answer.question.config)
    total = len(proved)
    assert total > 3
    assert [(done, now.activity) for done, now in shown if " of " in now.activity] == [
        (done, f"checking: {done} of {total} duties") for done in range(total + 1)
    ]
    assert shown[-1][1].activity == "checking"


@pytest.mark.slow
@pytest.mark.parametrize("start_view", [0, 2])
def test_a_search_in_rounds_tells_how_many_views_it_has_reached(start_view, monkeypatch) -> None:
    monkeypatch.setattr(budget, "_SECONDS_BETWEEN_CHECKS", 0)
    options = {"network": "rounds", "engine": "plain", "views": 3, "start_view": start_view}
    shown = []
    question = asked("integrity", case="ABCD", **options)
    assert answer_question(question, Limits(workers=1), lambda now: shown.append(now.views))
    reached = [views for views in shown if views != (0, 0)]
    assert reached == sorted(reached)
    assert {*reached} == {(1, 3), (2, 3), (3, 3)}


def test_of_several_workers_the_line_shows_the_one_with_the_fewest_views() -> None:
    shared = SharedProgress(3)

    def work(part: WorkerProgress) -> None:
        shared.reserve_part()
        report_progress(part)

    parts = WorkerProgress(5, views_reached=4, views=8), WorkerProgress(6, views_reached=2, views=8)
    for part in *parts, WorkerProgress(7):  # The third one's search does not tell.
        worker = get_context("fork").Process(target=work, args=(part,))
        worker.start()
        worker.join()
    assert shared.read() == WorkerProgress(18, views_reached=2, views=8)
