"""``poqi check`` with ranges: ``options.sizes``, ``checking.sizes`` and ``checking.size_table``."""

import json
import os
import shlex
import signal
import subprocess
import sys
from copy import copy
from dataclasses import replace
from types import SimpleNamespace

import pytest

from poqi.checking import question_report, sizes, trust
from poqi.main import main
from poqi_checker import progress
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, unanswered
from poqi_checker.question import TooManyInstancesError
from poqi_checker.verdict import Verdict
from poqi_common import progress as progress_line
from poqi_core.properties import OF_THE_PAPER
from tests.checker.helpers.check_command import refusal, report
from tests.checker.helpers.partial_answers import holding


def check(options: str) -> int:
    return main(["check", *options.split()])


@pytest.fixture
def checks(monkeypatch, capsys) -> list:
    """Note each check.  All holds, but 8 nodes time out, 9 are refused, and 10 get Ctrl-C."""
    calls = []

    def answer(question, limits, _):
        calls.append(SimpleNamespace(question=question, limits=limits, before=capsys.readouterr()))
        if question.nodes == 9:
            raise TooManyInstancesError
        if question.nodes == 10:
            signal.raise_signal(signal.SIGINT)
        if question.nodes == 8:
            return unanswered(question, Resource.SECONDS)
        results = (holding(one.name, method=CheckMethod.REDUCED) for one in question.properties)
        return replace(unanswered(question, None), results=tuple(results))

    monkeypatch.setattr(sizes, "answer", answer)
    monkeypatch.setattr(question_report, "failure_notes", lambda *_, **__: ())
    # A real search has already tested these premises of the rules, which takes seconds.
    for premise in "ignored_events_have_no_effect", "compares_labels":
        monkeypatch.setattr(trust, premise, lambda _: True)
    monkeypatch.setattr(trust, "BY_VIEWS", SimpleNamespace(applies=lambda *_: False))
    handler = signal.getsignal(signal.SIGINT)
    yield calls
    signal.signal(signal.SIGINT, handler)


@pytest.mark.slow
def test_each_row_appears_before_the_next_size_is_checked(checks, capsys) -> None:
    assert check("-n 5,3-4,4 -f 1-2") == 0
    asked = [(call.question.nodes, call.question.faults) for call in checks]
    assert asked == [(3, 1), (4, 1), (5, 1), (5, 2)]
    assert checks[0].before.out.splitlines() == [
        "paper, lock-step rounds; 2 samples, all views up to a conflict, 2 labels",
        "f Byzantine nodes, any of the N; arbitrary messages over 3 labels at most",
        "",
        "N  f  validity      agreement     integrity     total-order",
    ]
    assert checks[1].before.out == "3  1  holds         holds         holds         holds\n"
    assert "\nLeft out: 2 sizes with N < 2f+1.\nN=3 f=1" in capsys.readouterr().out
    assert {(call.limits.seconds, call.limits.shrinks) for call in checks} == {(60, False)}


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "changes", "words"),
    [
        ("--labels 3", {"labels": 3}, "over 4 labels"),
        ("--views 2", {"views": 2}, "up to 2 views each"),
        ("--samples 1", {"samples": 1}, "; 1 sample,"),
        ("--network asynchronous", {"network": "asynchronous"}, "asynchronous network"),
        ("--fault none", {}, "no faulty node"),
        ("--profile hardened", {"network": "asynchronous"}, "; 2 samples (any number"),
        ("--profile hardened --fault crash", {}, "2 ballots each"),
        ("--property unanimity", {"names": ("unanimity",)}, "N  f  unanimity\n"),
        ("--max-seconds 5 --verbose", {"seconds": 5}, "\nScope\n"),
    ],
)
def test_an_option_changes_only_its_own_value(options, changes, words, checks, capsys) -> None:
    assert check(f"-n 4-4 -f 1 {options}") == 0
    (call,) = checks
    names = tuple(entry.name for entry in call.question.properties)
    found = vars(call.question) | {"names": names, "seconds": call.limits.seconds}
    usual = {"names": OF_THE_PAPER, "network": "rounds", "samples": 2, "labels": 2, "seconds": 60}
    assert (usual | changes).items() <= found.items()
    assert words in call.before.out + capsys.readouterr().out


@pytest.mark.parametrize(
    ("nodes", "status", "words"),
    [
        ("4,8", 3, "N=8 f=1: agreement: the time was up; --max-seconds"),
        ("4,9,30", 3, "N=9 f=1, N=30 f=1: not checked: there are more than 100,000"),
        ("9,30", 2, "\nnot checked: there are more than 100,000"),
        ("10,11", 3, "N=11 f=1: not checked: Ctrl-C"),
    ],
)
def test_a_size_without_a_verdict_gets_its_reason(nodes, status, words, checks, capsys) -> None:
    assert check(f"-n {nodes} -f 1 --samples 2 --property agreement") == status
    assert words in capsys.readouterr().out


def test_json_has_one_object_a_line_and_nothing_else(checks, capsys) -> None:
    assert check("-n 2,4,30 -f 1 --samples 2 --json") == 3
    out, err = capsys.readouterr()
    rows = [json.loads(line) for line in (checks[0].before.out + out).splitlines()]
    assert [
        (row["nodes"], row["faults"], row["verdict"], bool(row["refused"])) for row in rows
    ] == [
        (4, 1, "holds", False),
        (30, 1, "undetermined", True),
    ]
    assert err == "Left out: 1 size with N < 2f+1.\n"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "words"),
    [("-n 2,3 -f 0", "at least three nodes"), ("-n 5,6 -f 2 --profile hardened", "7 nodes are")],
)
def test_a_note_or_a_warning_is_given_once_and_before_the_table(options, words, checks) -> None:
    check(options)
    assert [call.before.err.count(words) for call in checks] == [1, 0]


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("-n 7-3 -f 1", "write 3-7"),
        ("-n 3..7 -f 1", "a range such as 3-7"),
        ("-n 4, -f 1", "a list such as 4,7"),
        ("-n 3-7", "required: -f"),
        ("-n 4 -f 2-1001", "every size has N < 2f+1"),
        ("-n 3-999999999 -f 1", "more than 1,000 sizes"),
        ("-n 3-7 -f 1 --property agrement", "did you mean agreement?"),
        ("-n 3-7 -f 1 --trace out.json", "--trace does not apply to several sizes"),
        ("-n 4 -f 0,1 --predictions AAAB", "--predictions does not"),
        ("-n 3-7 -f 1 --faulty-nodes 0", "--faulty-nodes does not"),
        ("-n 4,5 -f 1 --profile hardened --members 0,1,2,new", "--members does not"),
        ("own.py -n 3-7", "only to PoQI's own protocol"),
    ],
)
def test_misuse_is_refused_at_once(options, words, checks) -> None:
    assert (words in refusal(options), checks) == (True, [])


def test_sizes_that_are_all_refused_keep_their_own_reasons(capsys) -> None:
    assert check("-n 30,40,600 -f 1 --samples 2") == 2
    assert "N=600 f=1: the question spans 1200 views" in capsys.readouterr().err


@pytest.mark.parametrize("command", ["compare", "simulate", "explore"])
def test_other_commands_take_no_range(command, capsys) -> None:
    assert main([command, "-n", "3-4", "-f", "1"]) == 2
    assert "'3-4'" in capsys.readouterr().err


@pytest.mark.slow  # Runs several checks.
def test_the_last_line_shows_the_first_violation(capsys) -> None:
    assert check("-n 4,5,30 -f 1 --property validity,total-order") == 1
    out = capsys.readouterr().out
    assert "validity: assumed: reliable links" in out
    assert main(shlex.split(out.splitlines()[-1])[1:]) == 1
    shown = capsys.readouterr().out
    assert (shown.startswith("total-order is violated"), "N=4, f=1" in shown) == (True, True)


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["paper"])
def test_a_row_has_the_four_verdicts_of_the_default_check(profile, capsys) -> None:
    check(f"-n 3,4 -f 1 --profile {profile} --json --max-seconds 500")
    rows = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    for nodes, row in zip((3, 4), rows, strict=True):
        plain = report(f"-n {nodes} -f 1 --profile {profile}")["four_properties"]
        verdicts = [[result["verdict"] for result in each["results"]] for each in (row, plain)]
        assert verdicts[0] == verdicts[1]
        assert "undetermined" not in verdicts[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "rows"),
    [
        ("-n 3-7 -f 1-2", ["N=3 f=1, N=5 f=2, N=6 f=2"]),
        ("-n 3-3 -f 1 --fault crash", ["N=3 f=1"]),
        ("-n 3,4 -f 1 --profile hardened", ["N=3 f=1"]),
        ("-n 3,4 -f 1 --profile synchronous", []),
        ("-n 3,4 -f 1 --reading quorum=majority", []),
        ("-n 3,4 -f 1 --fault none", []),
        ("-n 1,3 -f 0", []),
    ],
)
def test_one_remark_names_the_rows_whose_quorum_needs_a_faulty_node(options, rows, checks, capsys):
    check(options)
    lines = [line.partition(": a quorum needs") for line in capsys.readouterr().out.splitlines()]
    assert [named for named, remark, _ in lines if remark] == rows


@pytest.fixture
def rows(checks, monkeypatch) -> SimpleNamespace:
    """Change the made-up results by ``changes[nodes, name]``; note the checks that end."""
    script, made_up = SimpleNamespace(changes={}, ended=[]), sizes.answer

    def answer(question, limits, tell):
        answered = made_up(question, limits, tell)
        tell(progress.Progress(0, 1, 7, 0, 0, 0, verdicts=(("agreement", "holds"),)))
        script.ended.append(question.nodes)
        results = (
            replace(one, **script.changes.get((question.nodes, one.name), {}))
            for one in answered.results
        )
        return replace(answered, results=tuple(results))

    monkeypatch.setattr(sizes, "answer", answer)
    return script


VIOLATED, UNDETERMINED = {"verdict": Verdict.VIOLATED}, {"verdict": Verdict.UNDETERMINED}


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("agreement", "order", "count"),
    [
        (VIOLATED, {}, 1),
        ({}, {}, 0),
        (UNDETERMINED, {}, 0),
        (VIOLATED, VIOLATED, 0),
        (VIOLATED, {"vacuous": True}, 0),
    ],
)
def test_order_without_agreement_is_explained(agreement, order, count, rows, capsys) -> None:
    rows.changes = {(4, "agreement"): agreement, (4, "total-order"): order}
    check("-n 4,5 -f 1")
    assert capsys.readouterr().out.count("total-order-strict") == count


def test_a_long_row_has_a_progress_line_and_no_list_of_verdicts(rows, monkeypatch, capsys) -> None:
    monkeypatch.setattr(progress, "SECONDS_BEFORE_VERDICTS", 0)
    monkeypatch.setenv("POQI_SINCE", "0")
    monkeypatch.setattr(progress_line, "progress_times", copy(progress_line.progress_times))
    monkeypatch.setattr(progress_line, "_PAUSE", 0)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    check("-n 4-4 -f 1")
    err = capsys.readouterr().err
    assert "7 states" in err
    assert err.endswith("\r\x1b[K")
    assert "\n" not in err


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("change", "leaves_at", "status", "begun", "ended"),
    [
        (VIOLATED, 0, 1, 2, 2),
        (VIOLATED, 4, 1, 4, 3),
        (VIOLATED, 9, 1, 5, 5),
        (UNDETERMINED, 0, 3, 5, 5),
    ],
)
def test_without_a_reader_it_ends_once_the_status_is_settled(
    change, leaves_at, status, begun, ended, rows, checks, monkeypatch
) -> None:
    rows.changes = {(4, "agreement"): change}
    monkeypatch.setattr(sizes, "has_reader_left", lambda: len(checks) >= leaves_at)
    assert check("-n 3-7 -f 1") == status
    assert len(checks) == begun
    assert len(rows.ended) == ended


@pytest.mark.slow
@pytest.mark.parametrize("has_left", [False, True])
@pytest.mark.parametrize("before", ["pass", "del select.poll; print(flush=True)"])
def test_a_real_pipe_tells_whether_its_reader_has_left(has_left, before) -> None:
    program = (
        "import select; from poqi_common import terminal; terminal.open_standard_streams(); "
        f"{before}; raise SystemExit(10 + terminal.has_reader_left())"
    )
    reading, writing = os.pipe()
    with os.fdopen(reading) as reader, os.fdopen(writing, "w") as writer:
        if has_left:
            reader.close()
        assert subprocess.call([sys.executable, "-c", program], stdout=writer) == 10 + has_left


@pytest.mark.slow  # Searches outcomes.
def test_only_the_proved_cells_are_said_to_cover_any_number_of_samples(capsys) -> None:
    asked = "-n 4-4 -f 1 --profile synchronous --property agreement"
    assert check(asked) == 0
    assert "Dolev and Strong), for any number of samples" in capsys.readouterr().out
    assert check(f"{asked} --reading outcome=vote") == 0
    assert "for any number of samples" not in capsys.readouterr().out
