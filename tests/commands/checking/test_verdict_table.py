"""The table of a check: its lines, its counts, the second sample, and the run that it saves."""

import json
import re
import shlex
import signal
import warnings
from random import Random

import pytest

import poqi
import poqi_traces
from poqi.checking import default_check, report
from poqi.checking.verdict_table import Row, VerdictTable, format_table
from poqi.main import main
from poqi_core.properties import OF_THE_PAPER
from tests.commands.command_line.test_width import too_wide

TAUGHT = "-n 4 -f 1 --samples 2 --network rounds"
SMALL = "-n 4 -f 1 --predictions ?AAB --views 1"


@pytest.fixture(autouse=True)
def small_terminal(wide_terminal, monkeypatch, tmp_path) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def check(capsys):
    """Return a function from options to the exit status, stdout and stderr of ``poqi check``."""

    def run(options: str) -> tuple[int, str, str]:
        status = main(["check", *shlex.split(options), "--workers", "1"])
        out, err = capsys.readouterr()
        return status, out, " ".join(err.split())

    return run


def rows_of(text: str) -> list[list[str]]:
    """Return name, verdict and details of each line of a property."""
    return [re.split("  +", line) for line in re.findall(r"^[a-z-]+  .*", text, re.M)]


@pytest.mark.slow
def test_any_row_has_one_line_and_no_reason_is_lost() -> None:
    for random in map(Random, range(200)):
        rows = [
            Row(
                "p" * random.randint(1, 18),
                random.choice(["holds", "violated", "undetermined", "not checked"]),
                ["d" * random.randint(1, 40) for _ in range(random.randint(0, 3))],
                " ".join(["why"] * random.randint(0, 30)),
            )
            for _ in range(random.randint(1, 12))
        ]
        pointer = "see " * random.randint(0, 25)
        table = VerdictTable("protocol", "faults", [("bounds", rows)], pointer=pointer.strip())
        text = format_table(table)
        assert too_wide(text) == []
        lines = text.split("\n\n")[1].splitlines()
        for row, line in zip(rows, lines, strict=True):
            assert line.split()[0] == row.name
            assert row.verdict in line
            assert "".join(row.details[:1]) in line
            assert row.reason in " ".join(text.split())
        assert sum(map(int, re.findall(r"\d+", text.splitlines()[-1]))) == len(rows)


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize("options", [TAUGHT, "-n 4 -f 1"])
def test_the_screen_has_room_and_the_trace_is_the_split(options, capsys) -> None:
    assert main(["check", *options.split(), "--workers", "1", "--trace", "out.itf.json"]) == 1
    out, err = capsys.readouterr()
    assert len((err + out).splitlines()) < 24
    assert too_wide(err + out) == []
    names = [row[0] for row in rows_of(out)]
    assert (tuple(names[:4]), len({*names})) == (OF_THE_PAPER, len(names))
    assert re.fullmatch(r"one node alone, [\d,]+ states", rows_of(out)[2][2])
    pointer = "Counterexample to agreement: poqi show out.itf.json\n"
    apart = (
        "5 violated, 4 hold, 1 vacuous. With --samples 2, random runs violate\n"
        "total-order-strict, decided-validity and unanimity.\n"
    )
    terms = ["vacuous"] * (options != TAUGHT) + ["total-order-strict", "decided-validity"]
    assert re.findall(r"(\S+) = ", " ".join(out.split())) == terms
    assert (" lied: " in out) == (options == TAUGHT)
    assert out.endswith(f"8 violated, 2 hold. {pointer}" if options == TAUGHT else pointer + apart)
    trace = poqi_traces.read("out.itf.json")
    assert (trace.violation.property, len(trace.run.faulty)) == ("agreement", 1)
    main(["trace", "replay", "out.itf.json", "--reading", "name_sample=yes"])
    assert "no longer violates agreement" in " ".join(capsys.readouterr().out.split())


@pytest.mark.slow
def test_python_prints_the_table_of_the_command_and_json_has_its_states(check) -> None:
    _, out, _ = check(SMALL)
    printed = str(poqi.check(4, 1, predictions="?AAB", views=1))
    assert printed.split("\n\n")[:2] == out.split("\n\n")[:2]
    assert ("--verbose" in printed, "--trace" in printed) == (False, False)
    found = json.loads(check(f"{SMALL} --json")[1])
    details = {row[0]: row[2] for row in rows_of(out)}
    counted = [result for result in found["results"] if result["states"]]
    assert found["states"] >= max(result["states"] for result in counted)
    for result in counted:
        assert details[result["property"]].split(", ")[1].startswith(f"{result['states']:,} state")


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("name", ["agreement", "total-order", "unanimity"])
def test_a_pass_that_a_second_sample_overturns_gets_a_second_column(name, check) -> None:
    question = f"-n 4 -f 1 --property {name}"
    status, out, err = check(f"{question} --trace run.json")
    assert re.search(rf"1 sample +2 samples\n{name}  (holds|vacuous)  \w.* states  violated", out)
    assert (status, "(status 0)" in out.splitlines()[-2]) == (0, True)
    assert out.endswith(f"With --samples 2, a random run violates {name}.\n")
    assert f"with --samples 2, {name} is violated" in err
    assert ("JSON" in err, "exit status" in err) == (False, True)
    trace = poqi_traces.read("run.json")
    assert (trace.violation.property, trace.run.config.samples) == (name, 2)
    assert len(poqi_traces.replay(trace)) == trace.steps
    _, out, again = check(f"{question} --json")
    assert ('"results"' in again, json.loads(out)["verdict"]) == (True, "holds")
    assert check(f"{question} --samples 2 --first")[0] == 1
    status, out, err = check(f"{question} --samples 1 --trace other.json")
    assert (status, "violated" in out) == (0, False)
    assert err == "no counterexample was found; other.json was not written"


@pytest.mark.slow  # Shrinks runs.
def test_python_warns_of_a_second_sample_and_keeps_its_fields() -> None:
    with pytest.warns(UserWarning, match="with samples=2, agreement, .* verdicts") as caught:
        result = poqi.check(4, 1)
    assert ("status" in str(caught[0].message), caught[0].filename) == (False, __file__)
    assert result.verdicts["agreement"] == "holds"
    assert next(iter(result.counterexamples)) == "view-consistency"
    assert result.counterexample is result.four_properties.counterexamples["agreement"]
    assert result.counterexample._repr_html_() in result._repr_html_()
    with pytest.warns(UserWarning, match="and for its status"):
        assert poqi.check(4, 1, "agreement").counterexample is None
    with warnings.catch_warnings(action="error"):
        assert poqi.check(4, 1, "agreement", samples=1)


@pytest.mark.parametrize("command", ["check", "simulate --runs 5 --seed 1"])
def test_the_trace_is_of_the_first_line_whatever_the_order_of_the_options(command, capsys) -> None:
    options = "-n 2 -f 0 --predictions AB --property view-consistency,agreement --workers 1"
    main([*command.split(), *options.split(), "--trace", "my run.json"])
    out = capsys.readouterr().out
    assert [row[:2] for row in rows_of(out)] == [
        ["agreement", "violated"],
        ["view-consistency", "violated"],
    ]
    assert poqi_traces.read("my run.json").violation.property == "agreement"
    assert " 'my run.json'" in out


@pytest.mark.slow
@pytest.mark.parametrize("command", ["check", "simulate"])
def test_a_crash_takes_rounds_unless_a_network_is_named(command, capsys) -> None:
    words = f"{command} -n 3 -f 1 --predictions AA? --views 1 --fault crash --workers 1".split()
    main([*words, "--property", "agreement", "--max-seconds", "0.05"])
    assert "lock-step rounds" in capsys.readouterr().out
    assert main([*words, "--network", "asynchronous"]) == 2
    result = getattr(poqi, command)(3, 1, predictions="AA?", fault="crash", max_seconds=0)
    assert "lock-step rounds" in result.scope


def test_ctrl_c_while_the_run_is_saved_loses_no_verdict(check, monkeypatch) -> None:
    monkeypatch.setattr(report, "write_result", lambda *_: signal.raise_signal(signal.SIGINT))
    before = signal.getsignal(signal.SIGINT)
    try:
        status, out, _ = check(f"{SMALL} --property termination,agreement --trace run.json")
    finally:
        signal.signal(signal.SIGINT, before)
    assert (status, [row[1] for row in rows_of(out)]) == (1, ["holds", "violated"])


@pytest.mark.slow
def test_ctrl_c_between_the_two_groups_keeps_the_four(check, monkeypatch) -> None:
    answer = default_check.answer

    def answer_and_interrupt(*asked):
        answered = answer(*asked)
        signal.raise_signal(signal.SIGINT)
        return answered

    monkeypatch.setattr(default_check, "answer", answer_and_interrupt)
    before = signal.getsignal(signal.SIGINT)
    try:
        status, out, _ = check("-n 2 -f 0")
    finally:
        signal.signal(signal.SIGINT, before)
    verdicts = [row[1] for row in rows_of(out)]
    assert verdicts[:4] == ["holds", "violated", "holds for 2 samples", "violated"]
    assert (status, verdicts[-1]) == (1, "undetermined")


def test_the_help_explains_the_bounds_and_teaches_a_check_that_states_them(check) -> None:
    explained, _, named = check("--help")[1].partition("more options")
    assert f"Examples:\n  poqi check {TAUGHT} --trace out.itf.json\n" in explained
    for option in "samples", "views", "labels", "fault", "network":
        assert f"\n  --{option} " in explained
    assert ("--members" in explained, "--members" in named) == (False, True)


@pytest.mark.parametrize(("width", "fits"), [(80, True), (81, False)])
def test_each_part_joins_its_line_if_that_has_at_most_80_columns(width: int, fits: bool) -> None:
    def lines(row: Row, bounds: str = "b", pointer: str = "") -> list[str]:
        table = VerdictTable("p", "faults", [(bounds, [row])], pointer=pointer)
        return format_table(table).splitlines()

    def filling(start: str) -> str:
        return "x" * (width - len(start))

    row = Row("a", "holds", ["m"])
    bounds, more, pointer = map(filling, ("p, ", "a  holds  m, ", "1 holds. "))
    assert lines(row, bounds)[0] == (f"p, {bounds}" if fits else "p")
    assert lines(row._replace(details=["m", more]))[3] == "a  holds  m" + f", {more}" * fits
    assert lines(row._replace(reason=more))[3:-1] == (
        [f"a  holds  m; {more}", ""] if fits else ["a  holds  m", "", f"a: {more}"]
    )
    assert lines(row, pointer=pointer)[5:] == (
        [f"1 holds. {pointer}"] if fits else [pointer, "1 holds."]
    )


@pytest.mark.parametrize(
    ("command", "options"), [("check", SMALL), ("simulate", f"{SMALL} --runs 1")]
)
def test_the_help_names_the_properties_of_the_table(command, options, monkeypatch, capsys) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    main([command, "--help"])
    named = re.search(r"default for paper: (.*)\)", capsys.readouterr().out)[1]
    main([command, *options.split(), "--workers", "1"])
    assert named.split(", ") == [row[0] for row in rows_of(capsys.readouterr().out)]


@pytest.mark.parametrize(("length", "is_head"), [(19, True), (20, False)])
def test_bounds_head_the_first_column_if_they_fit_its_longest_line(length, is_head) -> None:
    rows = [Row("agreement", "holds", ["abc"], failing_samples=2), Row("b", "holds")]
    bounds = "x" * (length + 2)
    lines = format_table(VerdictTable("p" * 80, "faults", [(bounds, rows)])).splitlines()
    assert (f"{bounds}  2 samples" in lines) is is_head
    assert any("1 sample " in line for line in lines) is not is_head
