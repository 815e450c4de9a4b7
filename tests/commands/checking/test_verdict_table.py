"""The table of a check: its lines, its counts, and the run that it saves."""

import json
import re
import shlex
import signal
from random import Random

import pytest

import poqi
import poqi_traces
from poqi.checking import report
from poqi.checking.verdict_table import Row, VerdictTable, format_table
from poqi.main import main
from poqi_core.properties import OF_THE_PAPER
from tests.commands.command_line.test_width import too_wide

TAUGHT = "-n 4 -f 1 --samples 2 --network rounds"
SMALL = "-n 4 -f 1 --network asynchronous --predictions ?AAB --views 1"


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
        table = VerdictTable("protocol", "faults", "bounds", rows, pointer=pointer.strip())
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
    assert re.fullmatch(r"proof from the text, [\d,]+ states", rows_of(out)[2][2])
    pointer = "Counterexample to agreement: poqi show out.itf.json\n"
    terms = ["total-order-strict", "decided-validity"]
    assert re.findall(r"(\S+) = ", " ".join(out.split())) == terms
    assert " lied: " in out
    assert out.endswith(f"8 violated, 2 hold. {pointer}")
    trace = poqi_traces.read("out.itf.json")
    assert (trace.violation.property, len(trace.run.faulty)) == ("agreement", 1)
    main(["trace", "replay", "out.itf.json", "--reading", "name_sample=yes"])
    assert "no longer violates agreement" in " ".join(capsys.readouterr().out.split())


@pytest.mark.slow
def test_python_prints_the_table_of_the_command_and_json_has_its_states(check) -> None:
    _, out, _ = check(SMALL)
    printed = str(poqi.check(4, 1, network="asynchronous", predictions="?AAB", views=1))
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
def test_what_needs_a_second_sample_is_violated_unless_one_is_stated(name, check) -> None:
    question = f"-n 4 -f 1 --property {name}"
    status, out, err = check(f"{question} --first --trace run.json")
    assert (status, rows_of(out)[-1][:2], err) == (1, [name, "violated"], "")
    trace = poqi_traces.read("run.json")
    assert (trace.violation.property, trace.run.config.samples) == (name, 2)
    assert len(poqi_traces.replay(trace)) == trace.steps
    status, out, err = check(f"{question} --samples 1 --trace other.json")
    assert (status, "violated" in out) == (0, False)
    assert err == "no counterexample was found; other.json was not written"


@pytest.mark.slow
@pytest.mark.parametrize("command", ["check", "simulate --runs 5 --seed 1"])
def test_the_trace_is_of_the_first_line_whatever_the_order_of_the_options(command, capsys) -> None:
    options = "-n 2 -f 0 --network asynchronous --predictions AB --workers 1"
    options += " --property view-consistency,agreement"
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


@pytest.mark.slow
def test_ctrl_c_while_the_run_is_saved_loses_no_verdict(check, monkeypatch) -> None:
    monkeypatch.setattr(report, "write_result", lambda *_: signal.raise_signal(signal.SIGINT))
    before = signal.getsignal(signal.SIGINT)
    try:
        status, out, _ = check(f"{SMALL} --property termination,agreement --trace run.json")
    finally:
        signal.signal(signal.SIGINT, before)
    assert (status, [row[1] for row in rows_of(out)]) == (1, ["holds", "violated"])


def test_the_help_explains_the_bounds_and_begins_with_the_default_check(check) -> None:
    explained, _, named = check("--help")[1].partition("more options")
    assert "Examples:\n  poqi check -n 4 -f 1\n" in explained
    for option in "samples", "views", "labels", "fault", "network":
        assert f"\n  --{option} " in explained
    assert ("--members" in explained, "--members" in named) == (False, True)


@pytest.mark.parametrize(("width", "fits"), [(80, True), (81, False)])
def test_each_part_joins_its_line_if_that_has_at_most_80_columns(width: int, fits: bool) -> None:
    def lines(row: Row, bounds: str = "b", pointer: str = "") -> list[str]:
        table = VerdictTable("p", "faults", bounds, [row], pointer=pointer)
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


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "options"), [("check", SMALL), ("simulate", f"{SMALL} --runs 1")]
)
def test_the_help_names_the_properties_of_the_table(command, options, monkeypatch, capsys) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    main([command, "--help"])
    named = re.search(r"default for paper: (.*)\)", capsys.readouterr().out)[1]
    main([command, *options.split(), "--workers", "1"])
    assert named.split(", ") == [row[0] for row in rows_of(capsys.readouterr().out)]
