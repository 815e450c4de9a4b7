"""Hints name what was meant, and reasons and printed commands fit the whole question."""

import shlex

import pytest

from poqi.main import main
from tests.checker.helpers.check_command import refusal, report

SMALL = "-n 2 -f 0 --network asynchronous --predictions AA --views 1"


@pytest.mark.parametrize(
    ("given", "meant"),
    [
        ("--classes 2", "--labels"),
        ("--class=2", "--labels"),
        ("--num-classes 2", "--labels"),
        ("--liars 1", "-f"),
        ("--loses 1", "--losses"),
    ],
)
def test_a_hint_knows_the_words_of_the_paper(given: str, meant: str) -> None:
    assert refusal(f"-n 4 -f 1 {given}").endswith(f"did you mean {meant}?")


@pytest.mark.slow
@pytest.mark.parametrize(
    "names", ["agreement,integrity", "'agreement, integrity'", "agreement --property integrity"]
)
def test_commas_separate_properties(names: str) -> None:
    results = report(f"{SMALL} --property {names}")["results"]
    assert [result["property"] for result in results] == ["agreement", "integrity"]


def test_a_misspelt_property_among_several_gets_its_own_hint() -> None:
    assert "'integrty'; did you mean integrity?" in refusal(
        f"{SMALL} --property agreement,integrty"
    )


OWN = """
from poqi import Process, Protocol

class Idler(Process):
    def start(self):
        self.leads = False

never = dict.fromkeys(["a", "b", "c", "b, or c"], lambda all: all[0].leads)
protocol = Protocol([Idler], never=never)
"""


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("given", "names"), [("a,b", ["a", "b"]), ("b, or c", ["b, or c"])])
def test_a_name_of_a_custom_property_can_have_a_comma(given: str, names, tmp_path) -> None:
    (tmp_path / "own.py").write_text(OWN)
    results = report(shlex.join([str(tmp_path / "own.py"), "--property", given]))["results"]
    assert [result["property"] for result in results] == names


@pytest.mark.slow  # Runs a search.
def test_the_reason_for_vacuous_covers_that_of_each_case() -> None:
    question = (
        "-n 4 -f 1 --samples 1 --network rounds --fault silence --views 1 --property agreement"
    )
    (whole,) = report(f"{question} --faulty-nodes 3")["results"]
    reasons = {
        report(f"{question} --predictions {pattern}")["results"][0]["reason"]
        for pattern in ("AAA?", "AAB?")
    }
    assert len(reasons) == 2
    assert whole["reason"] == f"in each case, {', or '.join(sorted(reasons))}"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("protocol", "options"),
    [
        ("--profile literal", ["--fault crash", "--views 1", "--predictions"]),
        ("", ["--fault silence", "--views 1", "--labels 1", "--faulty-nodes 2"]),
        ("--profile hardened --ballots 1", ["--fault silence", "--predictions"]),
    ],
)
def test_a_printed_command_repeats_the_options_that_matter(protocol: str, options) -> None:
    given = " ".join(options).replace("--predictions", "--predictions AA?")
    found = report(f"-n 3 -f 1 --samples 1 --network rounds {protocol} {given} --first")
    commands = [one["command"] for one in found["unchecked"] + found["results"] if one["command"]]
    assert commands
    for command in commands:
        assert all(option in command for option in options), command
        assert report(f"{command.removeprefix('poqi check')} --max-states 1 --first")["results"]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("network", "verdict"), [("rounds", "holds"), ("lossy --losses 1", "violated")]
)
def test_participation_has_a_verdict_if_a_node_can_crash(network: str, verdict: str) -> None:
    question = f"-n 4 -f 1 --network {network} --fault crash --predictions ABB? --views 2"
    for engine in "auto", "plain":
        found = report(
            f"{question} --reading timeout=vote --property participation --first --engine {engine}"
        )
        assert (found["verdict"], found["results"][0]["vacuous"]) == (verdict, False)


def test_a_low_level_model_is_checked_with_and_without_named_properties(tmp_path) -> None:
    file = tmp_path / "model.py"
    file.write_text(
        "from poqi_custom.examples import two_phase_commit as example\n"
        "protocol = example.Model(example.TwoPhaseCommit(2, None), example.CONSISTENCY)\n"
    )
    names = [result["property"] for result in report(shlex.quote(str(file)))["results"]]
    named = report(shlex.join([str(file), "--property", ",".join(names)]))["results"]
    assert [result["property"] for result in named] == names != []


@pytest.mark.slow
def test_a_verdict_for_one_sample_says_so_and_names_the_command_for_two(capsys) -> None:
    question = "poqi check -n 4 -f 1 --views 1"
    options = "--network asynchronous --predictions ?AAB --property agreement,total-order"
    options += " --workers 1 --verbose"
    assert main([*question.split()[1:], *options.split()]) == 0
    out = capsys.readouterr().out
    assert "; 1 sample, 1 view, predictions ?AAB\n" in out
    assert (
        "for a verdict on agreement and total-order with two samples:\n"
        f"  {question} --samples 2 --network asynchronous --predictions '?AAB,?AAB' "
        "--property agreement,total-order\n"
    ) in out
