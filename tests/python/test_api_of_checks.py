"""What :func:`poqi.check` makes of its arguments, and how its result is shown."""

import pickle
import warnings
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

import poqi
from poqi.checking import api
from poqi_common.file_kinds import sealed
from poqi_core.properties import property_named
from poqi_traces import own_html, own_svg, write_own
from poqi_traces.custom.trace import own_from_text

RESULT = poqi.CheckResult({"termination": "holds", "order": "holds"}, {}, ("order",), "Scope: all.")


@pytest.mark.parametrize(
    ("named", "options"),
    [
        ({"views": 1}, {"views": 1}),
        ({"network": "lossy", "partition": "0,1/2,3@rounds=1-2"}, {"network": "lossy"}),
        ({"max_seconds": -1}, {"max_seconds": 0}),
        ({"max_seconds": 0.5}, {"max_seconds": 0.5}),
        ({"properties": property_named("agreement")}, {"properties": ("agreement",)}),
    ],
)
def test_the_arguments_reach_the_search(named, options, monkeypatch) -> None:
    def search(request, *_, **__):
        values = vars(request.question) | vars(request.search)
        assert {name: values[name] for name in options} == options
        return SimpleNamespace(is_interrupted=True)

    monkeypatch.setattr(api, "search", search)
    with (
        warnings.catch_warnings(record=True, action="always") as caught,
        pytest.raises(KeyboardInterrupt),
    ):
        poqi.check(4, 1, **named)
    assert not caught


def test_a_wrong_property_is_refused() -> None:
    with pytest.raises(ValueError, match=r"properties must be names or objects .* not 7"):
        poqi.check(4, 1, ["agreement", 7])


def test_a_result_without_descriptions_shows_its_verdicts() -> None:
    result = pickle.loads(pickle.dumps(RESULT))
    assert repr(result) == "<CheckResult holds: termination; vacuous: order>"
    assert str(result).splitlines() == [
        "termination  holds",
        "order        vacuous",
        "Scope: all.",
    ]


@pytest.mark.parametrize(
    ("verdict", "holds"), [("holds", True), ("undetermined", None), ("violated", False)]
)
def test_the_four_properties_count_for_the_truth_of_a_result(verdict: str, holds) -> None:
    four = replace(RESULT, verdicts={"agreement": verdict})
    assert replace(RESULT, four_properties=four).holds is holds


def test_a_property_that_is_too_large_to_check_does_not() -> None:
    four = replace(RESULT, verdicts={"agreement": "undetermined"})
    assert replace(RESULT, four_properties=four, not_checked=("agreement",)).holds is True


def test_a_run_of_another_protocol_is_shown_and_saved_as_one(tmp_path: Path, capsys) -> None:
    stored = Path(__file__).parents[1] / "released/0c69ca82/echo.itf.json"
    trace = own_from_text(stored.read_text("utf-8"))
    found = poqi.Counterexample(trace)
    found.show()
    assert capsys.readouterr().out == f"{trace}\n"
    assert trace.headline in repr(found)
    for name, writer in ("run.json", write_own), ("run.svg", own_svg), ("run.html", own_html):
        found.save(tmp_path / name)
        assert (tmp_path / name).read_bytes() == sealed(writer(trace).encode())
