"""Python shows what the terminal shows: the run of a default check, and a trace from a file."""

import pickle
import re
from base64 import b64decode
from pathlib import Path

import pytest

import poqi
import poqi_traces
from poqi.main import main
from poqi_traces import OwnTrace, ToldRun, ToldStep

EXAMPLE = sorted((Path(__file__).parents[2] / "traces" / "examples").glob("*.itf.json"))[0]


def picture_in(page: str) -> str:
    (picture,) = re.findall(r'src="data:image/svg\+xml;base64,([^"]*)"', page)
    return b64decode(picture).decode()


@pytest.mark.slow  # Runs searches.
@pytest.mark.parametrize(
    ("size", "names"),
    [((2, 0), ("view-consistency", "agreement"))],
)
def test_the_counterexample_is_the_run_that_the_command_saves(size, names, tmp_path) -> None:
    file = tmp_path / "run.json"
    options = [f"--property={name}" for name in names] + ["--workers", "1", "--trace", str(file)]
    main(["check", "-n", str(size[0]), "-f", str(size[1]), *options])
    result = pickle.loads(pickle.dumps(poqi.check(*size, names)))
    trace = result.counterexample.trace
    assert re.search(r"^([a-z-]+)  .*\bviolated", str(result), re.M)[1] == "agreement"
    assert (trace.violation.property, len(trace.run.predicted)) == ("agreement", 2)
    assert trace.run == poqi_traces.read(file).run
    assert picture_in(result._repr_html_()) == poqi_traces.svg(trace)


@pytest.mark.slow  # Runs searches.
def test_a_result_that_holds_has_no_counterexample() -> None:
    result = poqi.check(4, 1, "agreement", samples=1)
    assert (result.holds, result.counterexample) == (True, None)
    assert "<img" not in result._repr_html_()


@pytest.mark.slow
def test_a_trace_from_a_file_has_a_line_and_a_picture() -> None:
    trace = poqi_traces.read(EXAMPLE)
    assert (
        repr(trace) == f"<Trace: {trace.violation.property} is violated after {trace.steps} steps>"
    )
    assert picture_in(trace._repr_html_()) == poqi_traces.svg(trace)


def test_so_has_the_trace_of_a_custom_protocol_whose_names_stay_text() -> None:
    states = (("a", "idle"),)
    run = ToldRun((), (ToldStep("a", "starts", (), None, False),), states, begins=states)
    written = poqi_traces.write_own(OwnTrace(run, '"><b>', "protocol.py", ""))
    trace = poqi_traces.own_from_text(written)
    assert repr(trace) == '<OwnTrace: "><b>: violated after 1 step>'
    assert "<b>" not in trace._repr_html_()
    assert picture_in(trace._repr_html_()) == poqi_traces.own_svg(trace)
