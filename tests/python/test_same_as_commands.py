"""Tests that a function asks, warns and answers as its command does."""

import argparse
import inspect
import json
import shlex
import signal
import warnings

import numpy as np
import pytest

import poqi
import poqi_traces
from poqi.commands import module_of
from poqi.evaluating.source import AnswerOptions
from poqi.main import main
from poqi_checker.answer import answer
from poqi_checker.budget import Budget
from poqi_checker.instance import parse_patterns
from poqi_checker.question import Question
from poqi_common.arguments import spell_flag
from poqi_core.history import Facet
from poqi_core.properties import Property, Violation

OF_POQI_ASK = {
    *("--inputs", "--model", "--prompt", "--system", "--prepare", "--device", "--fresh"),
    *("--cache", "--batch-size", "--data"),
}
ANSWERS_AND_TRUTH = {"--outputs", "--labels"}
OF_POQI_WITNESS = {"--witness", "--damage", "--trace"}
NOT_OF_THE_QUESTION = {
    # The result has what these write; a custom protocol has its own methods.
    # Dask comes as an executor.  Only poqi compare passes the last option, which is hidden.
    "check": {"--json", "-v", "--trace", "--dask", "--stop-without-proof"},
    "simulate": {"--json", "--trace"},
    "certify": {"--json", "--html", "-v", *ANSWERS_AND_TRUTH, *OF_POQI_ASK, *OF_POQI_WITNESS},
    "robustness": {"--json", "--html", *ANSWERS_AND_TRUTH, *OF_POQI_ASK},
}


@pytest.mark.parametrize("command", NOT_OF_THE_QUESTION)
def test_a_function_has_every_option_of_its_question(command):
    parser = argparse.ArgumentParser(add_help=False)
    module_of(command).configure(parser)
    arguments = [*inspect.signature(getattr(poqi, command)).parameters]
    arguments += AnswerOptions.__optional_keys__ if "options" in arguments else ()
    known = {*map(spell_flag, arguments), *NOT_OF_THE_QUESTION[command]}
    options = [action.option_strings for action in parser._actions if action.option_strings]
    assert [names for names in options if not known & {*names}] == []


def called(function, *arguments, **named):
    """Return the result of a function, and its warnings."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        result = function(*arguments, **named)
    assert all(one.filename == __file__ for one in caught), "a warning points at the user's line"
    return result, [str(one.message) for one in caught]


QUESTIONS = [
    ("check", "--predictions ?AAB --views 1", {"predictions": "?AAB", "views": 1}),
    (
        "check",
        "--predictions ??AB --faulty-nodes 0,1 --views 1 --property agreement --first",
        {
            "predictions": ["??AB"],
            "faulty_nodes": [0, 1],
            "views": 1,
            "properties": "agreement",
            "first": True,
        },
    ),
    (
        "check",
        "--predictions AAAB --fault none --network lossy --losses 1 --views 1 "
        "--reading check_final=no --property integrity",
        {
            "predictions": "AAAB",
            "fault": "none",
            "network": "lossy",
            "losses": 1,
            "views": 1,
            "readings": {"check_final": False},
            "properties": ["integrity"],
        },
    ),
    (
        "check",
        "--profile hardened --members 0,1,2,new --faulty-nodes 0 --stolen 1 --first",
        {
            "profile": "hardened",
            "members": [0, 1, 2, "new"],
            "faulty_nodes": [0],
            "stolen": [1],
            "first": True,
        },
    ),
    (
        "simulate",
        "--runs 3 --seed 3 --first-run 2 --samples 2 --labels 3 --network rounds",
        {"runs": 3, "seed": 3, "first_run": 2, "samples": 2, "labels": 3, "network": "rounds"},
    ),
]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("command", "options", "named"), QUESTIONS)
def test_a_check_has_the_verdicts_and_warnings_of_its_command(
    command, options, named, capsys, tmp_path
):
    file = tmp_path / "run.json"
    words = f"{command} -n 4 -f 1 --workers 1 --json {options}".split()
    status = main([*words, "--trace", str(file)])
    out, err = capsys.readouterr()
    report, before = json.loads(out), signal.getsignal(signal.SIGINT)
    result, said = called(getattr(poqi, command), 4, 1, **named)
    assert signal.getsignal(signal.SIGINT) is before
    assert result.verdicts == {row["property"]: row["verdict"] for row in report["results"]}
    assert result.scope == report["scope"]
    assert bool(result) == (status == 0)
    warned = "".join(f"poqi {command}: warning: {one} " for one in said)
    assert warned.split() == err.partition("no counterexample was found")[0].split()
    assert file.exists() == (result.counterexample is not None)
    if file.exists():
        result.counterexample.save(tmp_path / "mine.json")
        mine = json.loads((tmp_path / "mine.json").read_text())
        assert mine["states"] == json.loads(file.read_text())["states"]


@pytest.fixture
def table(tmp_path):
    """Write the votes of five models, of which the last swaps the classes a and b."""
    random = np.random.default_rng(0)
    truth = np.repeat([0, 1, 2], 30)
    votes = np.where(random.random((5, 90)) < 0.2, random.integers(3, size=(5, 90)), truth)
    votes[4] = np.array([1, 0, 2])[votes[4]]
    rows = np.array([*"abc"])[np.vstack([truth, votes])].T
    file = tmp_path / "votes.csv"
    file.write_text("\n".join(["wanted;m0;m1;m2;m3;m4", *map(";".join, rows)]))
    return file


@pytest.mark.slow  # Computes certificates.
@pytest.mark.parametrize(
    ("command", "options", "named"),
    [
        ("certify", "-f 1 --profile hardened --exclude m1", {"exclude": "m1"}),
        (
            "certify",
            "-f 1 --profile hardened --samples 60 --exclude m0 --faulty-nodes m4 --sep ;",
            {"samples": 60, "exclude": ["m0"], "faulty_nodes": ["m4"], "sep": ";"},
        ),
        ("robustness", "--nodes m4,m1,m2,m3", {"nodes": ["m4", "m1", "m2", "m3"]}),
        (
            "robustness",
            "--exclude m0 --reading outcome=vote",
            {"exclude": "m0", "readings": {"outcome": "vote"}},
        ),
    ],
)
def test_an_analysis_has_the_figures_and_warnings_of_its_command(
    command, options, named, table, capsys
):
    words = [command, "--outputs", str(table), "--label-col", "wanted", "--json"]
    assert main([*words, *options.split()]) == 0
    out, err = capsys.readouterr()
    report = json.loads(out)
    result, said = called(getattr(poqi, command), table, "wanted", **named)
    assert any("m4: its classes look permuted" in one for one in said)
    assert err.splitlines() == [f"poqi {command}: warning: {one}" for one in report["warnings"]]
    to_mend = [warning for warning in report["warnings"] if "models tolerate" not in warning]
    assert said == [warning.replace("--samples", "samples") for warning in to_mend]
    if command == "certify":
        shares = report["methods"][0]["every_placement"]
        assert result.certified.mean() == shares["certified"]
        assert result.breakable.mean() == shares["breakable"]
        assert ("If m4 lies" in repr(result)) == ("faulty_nodes" in named)
    else:
        assert json.loads(json.dumps([row._asdict() for row in result.rows])) == report["rows"]


@pytest.mark.slow
def test_an_analysis_names_its_arguments_in_errors(table):
    with pytest.raises(ValueError, match=r"^faults must be from 0 to 4, not 5"):
        poqi.certify(table, "wanted", 5)
    with pytest.raises(TypeError, match="unexpected keyword argument 'sample'"):
        poqi.robustness(table, "wanted", sample=3)


@pytest.mark.slow
def test_a_witness_is_true_only_if_no_liar_can_do_damage():
    votes = {"ann": [*"aa"], "bob": [*"aa"], "eve": [*"aa"], "joe": [*"ab"]}
    assert [bool(poqi.witness(votes, [*"aa"], sample=one)) for one in (0, 1)] == [True, False]


@pytest.mark.slow
def test_the_command_in_a_counterexample_asks_the_same(capsys):
    result = poqi.check(
        4,
        1,
        "termination",
        predictions="?AAB",
        views=1,
        readings="check_final=no",
        network="asynchronous",
    )
    assert main([*shlex.split(result.counterexample.trace.origin.command)[1:], "--json"]) == 1
    assert json.loads(capsys.readouterr().out)["scope"] == result.scope


@pytest.mark.parametrize(
    ("named", "message"),
    [
        (
            {"ballots": 2},
            "ballots applies only to profile='hardened'; for this protocol, use views",
        ),
        ({"labels": 3, "predictions": "?AAB"}, "predictions already fixes the labels; leave out"),
        ({"fault": "lazy"}, "fault: invalid choice: 'lazy'"),
        ({"workers": 0}, "workers: must be at least 1, not 0"),
        ({"faulty_nodes": [1, 1]}, "faulty_nodes names a node twice"),
        ({"readings": {"colour": "red"}}, ".*colour"),
        ({"properties": [len]}, "properties must be names or objects of"),
    ],
)
def test_an_error_names_arguments_and_not_options(named, message):
    with pytest.raises(ValueError, match=f"^{message}"):
        poqi.check(4, 1, **named)


@pytest.mark.parametrize(
    ("named", "message"),
    [({"profile": "hardened", "views": 1}, "views"), ({"network": "lossy"}, "losses=1")],
)
def test_the_function_answers_no_other_question_than_the_one_asked(named, message):
    with pytest.raises(ValueError, match=message):
        poqi.check(4, 1, "agreement", max_seconds=0, **named)


class Light(poqi.Process):
    def start(self):
        self.on = False

    @poqi.timer
    def switches(self):
        self.on = True


@pytest.mark.slow  # Runs a search.
def test_a_result_is_true_only_if_all_holds():
    small = {"predictions": "?AAB", "views": 1}
    lit = poqi.Protocol([Light], never={"dark": lambda all: all[0].on})
    fine = poqi.Protocol([Light], never={"gone": lambda all: all[0].on is None})
    reached = poqi.Protocol([Light], sometimes={"lit": lambda all: all[0].on})
    asked = answer(
        Question(4, 1, predictions=parse_patterns("?AAB"), views=1, network="asynchronous")
    )
    for result in (poqi.check(4, 1, "agreement", **small), fine.check(), reached.simulate(9)):
        assert result
    for result, shown in (
        (poqi.check(4, 1, **small), "violated: termination"),
        (asked, "violated: termination"),
        (poqi.check(4, 1, "agreement", max_seconds=0), "undetermined: agreement"),
        (
            poqi.simulate(4, 1, "agreement", runs=2, seed=0, samples=1, network="asynchronous"),
            "undetermined: agreement",
        ),
        (lit.check(), "violated: dark"),
        (lit.simulate(9), "violated: dark"),
        (fine.check(budget=Budget(states=1)), "undetermined: gone"),
        (fine.simulate(9), "undetermined"),
    ):
        assert not result
        assert shown in repr(result)[:100], "pytest keeps this much of a long one"
    for one in (*asked.results, *lit.check().results, *fine.check().results):
        assert bool(one) == (one.verdict.value == "holds")


@pytest.mark.slow
def test_a_program_can_still_ask_whether_random_runs_found_something():
    violation, _ = poqi.Protocol([Light], never={"dark": lambda all: all[0].on}).simulate(9)
    assert violation


def decides(records, predicted):
    for node, record in sorted(records.items()):
        if record.history:
            return Violation(f"node {node}\nhas decided", (node,))
    return None


IDLE = Property("idle", "no node <ever> decides", Facet.HISTORY, decides)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("function", "named"), [("check", {}), ("simulate", {"runs": 9, "seed": 0})]
)
def test_a_users_property_has_a_counterexample_to_show_and_save(function, named, tmp_path, capsys):
    result = getattr(poqi, function)(4, 1, IDLE, predictions="AAA?", views=1, **named)
    found = result.counterexample
    found.show()
    assert IDLE.meaning in capsys.readouterr().out
    assert decides(found.trace.snapshots[-1].records, ()) is not None
    assert poqi_traces.shrink(found.trace).steps <= found.trace.steps
    for name in ("run.json", "run.svg", "run.html"):
        found.save(tmp_path / name)
    assert "<ever>" not in (tmp_path / "run.html").read_text()
    file = str(tmp_path / "run.json")
    assert poqi_traces.read(file).run == found.trace.run
    assert main(["show", file]) == 0
    assert IDLE.meaning in capsys.readouterr().out
    assert main(["trace", "replay", file]) == 0
    assert "lacks the function" in capsys.readouterr().out
    assert main(["trace", "shrink", file]) == 2


def test_a_users_property_cannot_pass_for_one_of_the_paper():
    with pytest.raises(ValueError, match="PoQI has a property called 'agreement'; rename yours"):
        poqi.check(4, 1, IDLE._replace(name="agreement"))
