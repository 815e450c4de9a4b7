"""Whatever scrolls away, a screen ends with the cause of its run."""

import re
import sys
from dataclasses import replace

import pytest

import poqi_traces
from poqi.main import main
from poqi_traces.common_order import Order
from tests.traces.test_examples import FOLDER

TIMELY, DEADLOCK = (str(FOLDER / f"{name}.itf.json") for name in ("timely-liar", "silent-primary"))
CHECK = "check -n 4 -f 1 --network rounds --fault silence --predictions ?AAA --property termination"


@pytest.fixture
def printed(capsys):
    """Return a function from the words of a command to its output."""

    def run(*words: str) -> str:
        assert main(words) in (0, 1)
        return capsys.readouterr().out

    return run


@pytest.mark.slow
@pytest.mark.parametrize("file", [TIMELY, DEADLOCK], ids=["safety", "deadlock"])
def test_a_run_ends_with_the_cause_that_opens_it(file, printed) -> None:
    whole, brief = printed("show", file), printed("show", "--brief", file)
    assert whole.startswith(f"{brief}\n  property ")
    cause = brief.partition("\n")[2].partition("\n- ")[0].split()
    assert cause
    assert whole.partition("\n  cause: ")[2].split() == cause


@pytest.mark.slow
@pytest.mark.parametrize("name", ["conflict-rule", "common-order", "other-view", "crash-conflict"])
def test_a_brief_run_ends_with_its_verdict_and_cause_in_sight(name, printed, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    brief = printed("show", "--brief", str(FOLDER / f"{name}.itf.json"))
    opening = brief.partition("\n- ")[0]
    assert re.search(" is violated after .*\nNode . (lied|crashed in view 8)", opening)
    assert opening in "\n".join(brief.splitlines()[-23:])


def test_the_sentence_of_the_search_is_verbose_and_stands_before_the_steps(printed) -> None:
    assert "Scope:" not in printed("show", DEADLOCK)
    head, _, _ = printed("show", "--verbose", DEADLOCK).partition("\nround 0\n")
    assert poqi_traces.read(DEADLOCK).origin.scope in " ".join(head.split())


@pytest.mark.parametrize("order", Order)
def test_a_common_order_is_told_without_that_sentence(order) -> None:
    trace = replace(poqi_traces.read(DEADLOCK), recorded_order=order)
    assert ("common order" in poqi_traces.show(trace)) == (order is not Order.ANY)


@pytest.mark.parametrize("other", ["--all", "--json", "--node=1", "--svg=-", "--verbose"])
def test_brief_drops_no_other_option_in_silence(other, capsys) -> None:
    assert main(["show", "--brief", other, DEADLOCK]) == 2
    assert "--brief" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("is_terminal", "rows", "options", "how"),
    [
        (True, 20, "", "add --verbose"),
        (True, 20, "--trace run.json", "poqi show run.json"),
        (True, 20, "--verbose", None),
        (True, 200, "", None),
        (False, 20, "", None),
    ],
)
def test_a_check_leaves_out_the_steps_that_do_not_fit_a_terminal(
    is_terminal, rows, options, how, printed, monkeypatch, tmp_path
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("LINES", str(rows))
    monkeypatch.setenv("NO_COLOR", "1")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: is_terminal)
    text = printed(*f"{CHECK} --workers 1 {options}".split())
    assert text.startswith("termination is violated")
    assert ("\nround 0\n" in text, f"screen: {how}\n" in text) == (how is None, how is not None)
    assert how is None or len(text.splitlines()) < rows


@pytest.mark.slow  # Shrinks a run.
def test_a_check_leaves_out_the_views_that_would_push_its_cause_away(printed, monkeypatch) -> None:
    for name, value in {"COLUMNS": "80", "LINES": "24", "NO_COLOR": "1"}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    step_four = "-n 4 -f 1 --samples 2 --network rounds --reading name_sample=yes"
    text = printed(*f"check {step_four} --property agreement --workers 1".split())
    assert len(text.splitlines()) < 24
    assert re.search(r"^Node . lied.*^agreement  violated", text, re.M | re.S)
