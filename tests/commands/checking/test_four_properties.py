"""``poqi check`` speaks of the paper's four properties first, and no verdict on them is empty."""

import json
import re
import shlex
import subprocess
import sys
from dataclasses import replace
from types import SimpleNamespace

import pytest

from poqi.comparing import four_properties
from poqi.main import main
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, unanswered
from poqi_checker.verdict import Verdict
from poqi_core.properties import OF_THE_PAPER
from tests.soaking import in_soak


def checked(options: str, capsys) -> dict:
    main(["check", *shlex.split(options), "--workers", "1", "--json"])
    return json.loads(capsys.readouterr().out)


def result_of(name: str, report: dict) -> dict:
    return next(one for one in report["results"] if one["property"] == name)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "options",
    [
        "-n 4 -f 1 --network asynchronous --predictions AAAA",
        "-n 4 -f 1 --profile hardened --samples 1",
        "-n 3 -f 1 --profile synchronous --samples 1",
    ],
)
def test_the_four_come_first_and_one_sample_proves_no_order(options, capsys) -> None:
    assert main(["check", *options.split()]) == 0
    lines = re.findall(r"^[a-z-]+  .*", capsys.readouterr().out, re.M)
    assert tuple(line.split()[0] for line in lines[:4]) == OF_THE_PAPER
    assert ["holds" in line for line in lines[1:4]] == [options[-4:] != "AAAA", False, False]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "options",
    [
        "-n 4 -f 1 --network asynchronous --predictions AAAB --views 1",
        "-n 3 -f 1 --profile synchronous --samples 1",
    ],
)
def test_the_suggested_commands_give_the_missing_verdicts(options, capsys) -> None:
    report = checked(options, capsys)
    missing = [one for one in (*report["unchecked"], *report["results"]) if one["command"]]
    assert {"integrity", "total-order"} <= {one["property"] for one in missing}
    for one in missing:
        result = result_of(one["property"], checked(one["command"].split(" ", 2)[2], capsys))
        assert result["verdict"] != "undetermined"
        assert not result["vacuous"] or "no node broadcasts" in result["reason"], one


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("name", "options", "reason"),
    [
        ("agreement", "-n 4 -f 1 --predictions AAAA", "only one label"),
        ("agreement", "-n 1 -f 0 --profile hardened", "no two honest nodes"),
        ("evidence-agreement", "-n 1 -f 0 --profile hardened", "no two honest nodes"),
        ("decided-validity", "-n 4 -f 1 --predictions AAAB", "every label that occurs"),
        ("acceptance", "-n 4 -f 1 --predictions ?AAA --views 1", "a conflict needs 4 views"),
        ("unanimity", "-n 4 -f 1 --predictions ?AAB", "never all predict one label"),
        ("participation", "-n 4 -f 1 --predictions ?AAB --views 1", "no honest node leaves"),
        (
            "validity",
            "-n 4 -f 1 --profile hardened --network rounds --property agreement",
            "no node broadcasts",
        ),
        ("total-order", "-n 4 -f 1 --predictions AABC,AABC --views 1", "no two honest nodes"),
        ("total-order", "-n 4 -f 1 --predictions ?AAB --views 1", "no more than agreement"),
        ("same-label", "-n 4 -f 1 --predictions ?AAB", "one sample"),
        (
            "integrity",
            "-n 4 -f 1 --predictions AAAA --views 1 --reading stop_after_decision=no",
            "",
        ),
        ("total-order", "-n 4 -f 1 --predictions AAAB,AAAB", ""),
    ],
)
def test_a_property_with_nothing_to_break_says_why(name, options, reason, capsys) -> None:
    options += "" if "--predictions" in options else " --samples 1"
    options += "" if "--network" in options else " --network asynchronous"
    result = result_of(name, checked(f"{options} --property {name}", capsys))
    assert (result["verdict"], result["vacuous"]) == ("holds", bool(reason))
    assert reason in (result["reason"] or "")


@pytest.mark.slow  # Runs a search.
def test_a_lost_broadcast_violates_validity(tmp_path, capsys) -> None:
    trace = str(tmp_path / "run.json")
    options = "-n 2 -f 0 --profile synchronous --samples 1 --losses 1 --property validity"
    assert main(["check", *options.split(), "--trace", trace]) == 1
    assert "without the prediction" in " ".join(capsys.readouterr().out.split())
    assert main(["trace", "replay", trace]) == 0
    assert main(["trace", "shrink", trace]) == 0


def test_side_by_side_a_limit_gives_no_verdict(capsys) -> None:
    assert main(["compare", "--paper", "--max-seconds", "0.01", "--workers", "1"]) == 3
    assert "undetermined" in capsys.readouterr().out
    assert main(["compare", "--paper", "--network", "rounds"]) == 2
    assert "leave out --network" in capsys.readouterr().err


@pytest.mark.slow  # Starts other programs.
def test_side_by_side_each_violation_has_a_command_that_shows_it(capsys) -> None:
    assert main(["compare", "--paper", "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    published, repaired = (report[name]["results"] for name in ("published", "repaired"))
    assert [(result["verdict"], result["vacuous"]) for result in repaired.values()] == [
        ("holds", False)
    ] * 5
    violated = {name: result["command"] for name, result in published.items() if result["command"]}
    assert list(violated) == ["agreement", "total-order", "participation"]
    named = [[one["verdict"] for one in size["results"].values()] for size in report["if_named"]]
    assert named == [["violated", "holds"], ["violated"] * 2]
    for name, command in violated.items():
        ran = subprocess.run(
            [sys.executable, "-m", *shlex.split(command)], capture_output=True, text=True
        )
        assert ran.returncode == 1
        assert ran.stdout.startswith(f"{name} is violated after")
        _, conjunct = published[name]["reason"].split(", so ")
        assert f"but: {conjunct}" in " ".join(ran.stdout.split())
        assert (published[name]["cause"] or "") in " ".join(ran.stdout.split())
    assert [name for name, result in published.items() if result["cause"]] == [*violated][:2]


@pytest.mark.slow  # Proves the repaired protocol.
@pytest.mark.parametrize("size", ["-n 4 -f 1", "-n 5 -f 1", *in_soak("-n 7 -f 2")])
def test_side_by_side_the_flaw_has_its_cause(size, tmp_path, capsys, monkeypatch) -> None:
    """The run that the printed command finds has that cause, and is safe without it."""
    cause, cure = r"Messages carry no sample number, so node \d", "name_sample=yes"
    if size == "-n 5 -f 1":  # With N > 3f+1, a shorter run needs only one sample.
        cause, cure = "The quorums .* share no honest node", "quorum=intersecting"
    monkeypatch.setenv("COLUMNS", "1000")
    assert main(["compare", "--paper", *size.split()]) == 0
    lines = capsys.readouterr().out.partition("\nagreement: ")[2].splitlines()
    assert re.search(rf"lied, so .*\. {cause}", lines[0])
    assert lines[1].endswith((": the same run violates it.", ". The cause is the same."))
    suggested = lines[-1].partition(" --trace")[0]
    for command in suggested, suggested.replace("agreement", "total-order"):
        trace = str(tmp_path / "run.itf.json")
        assert main([*shlex.split(command)[1:], "--trace", trace]) == 1
        assert lines[0].partition(". ")[2] in " ".join(capsys.readouterr().out.split())
        assert main(["trace", "replay", trace, "--reading", cure]) == 1
        assert "no longer violates" in capsys.readouterr().out


@pytest.mark.slow  # Runs a search.
def test_side_by_side_named_samples_are_checked_only_on_request(capsys, monkeypatch) -> None:
    """The repaired protocol gets no answer, since its proof would take long."""
    answer, named = four_properties.answer, []

    def published_only(question, *others):
        named.append(question.readings.name_sample == "yes" and not question.config.uses_evidence)
        if question.config.uses_evidence:
            return unanswered(question, Resource.SECONDS)
        return answer(question, *others)

    monkeypatch.setattr(four_properties, "answer", published_only)
    main(["compare", "--paper", "-n", "2", "-f", "0", "--workers", "1"])
    first = capsys.readouterr().out
    assert not any(named)
    assert "It also says which violations end" in " ".join(first.split())
    assert "agreement (repaired): undetermined; the time was up." in first
    main(["compare", "--paper", "-n", "2", "-f", "0", "--workers", "1", "--verbose"])
    verbose = capsys.readouterr().out
    assert any(named)
    (told,) = re.findall(r"agreement: in a run .*?\. ", " ".join(first.split()))
    assert told in " ".join(verbose.split())
    assert ("participation" in first, "participation" in verbose) == (False, True)
    assert "a sample number (the reading name_sample=yes), agreement" in verbose
    assert ["the rules are pure" in " ".join(one.split()) for one in (first, verbose)] == [
        False,
        True,
    ]


@pytest.mark.slow  # Runs a search.
def test_side_by_side_too_many_nodes_get_commands_that_work(capsys, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    assert main(["compare", "--paper", "-n", "22", "-f", "7"]) == 2
    commands = capsys.readouterr().err.splitlines()[1:]
    assert [command.split()[1] for command in commands] == ["check", "simulate"]
    for command in commands:
        words = [*shlex.split(command)[1:], "--profile", "synchronous", "--workers", "1"]
        assert main([*words, "--max-seconds", "0.01"]) in (0, 3)


@pytest.mark.slow
def test_the_first_run_is_kept_on_request(capsys) -> None:
    options = (
        "-n 5 -f 1 --network asynchronous --predictions ?AABB --views 1 --property total-order"
    )
    result = result_of("total-order", checked(f"{options} --first", capsys))
    assert (result["verdict"], result["shortest"]) == ("violated", False)


@pytest.fixture
def side_by_side(capsys, monkeypatch):
    """Return a function from violations of ``paper`` and options to the lines around the table."""
    monkeypatch.setenv("COLUMNS", "1000")
    monkeypatch.setattr(four_properties, "failure_notes", lambda *_: ())  # They test the rules.

    def lines(violated: str, options: str = "") -> list[str]:
        def answer(question, *_):
            results = [
                PropertyResult(entry.name, Verdict.HOLDS, method=CheckMethod.SINGLE_VIEWS)
                for entry in question.properties
            ]
            for place, result in enumerate(results):
                if result.name in violated and not question.config.uses_evidence:
                    results[place] = replace(
                        result,
                        verdict=Verdict.VIOLATED,
                        predictions=("?AAB",),
                        method=CheckMethod.RANDOM_RUN,
                    )
            return replace(unanswered(question, None), results=tuple(results))

        monkeypatch.setattr(four_properties, "answer", answer)
        assert main(["compare", "--paper", "--workers", "1", *options.split()]) == 0
        reasons, _, rest = capsys.readouterr().out.partition("The paper's four properties")
        return [*reasons.splitlines(), *rest.partition("\ntotal order  ")[2].splitlines()[2:]]

    return lines


def test_side_by_side_a_violation_has_its_sentence_and_its_command(side_by_side) -> None:
    assert side_by_side("agreement", "--verbose")[:2] == [
        "agreement: a run violates it.",
        "  poqi check -n 4 -f 1 --samples 2 --network rounds --property agreement",
    ]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("violated", "options", "end"),
    [
        ("agreement", "-n 7", "which violations end if messages carry a sample number."),
        ("agreement", "-n 8", "; --verbose lists them."),
        ("participation", "", "; --verbose lists them."),
        ("agreement", "--verbose", "whatever its rewards and labels"),
        ("participation", "--verbose", "whatever its rewards and labels"),
    ],
)
def test_side_by_side_named_samples_are_offered_for_the_papers_violations_among_few_nodes(
    violated, options, end, side_by_side
) -> None:
    text = "\n".join(side_by_side(violated, options))
    assert re.search(f"{re.escape(end)}\n\n(Next, |Stronger)", text)
    is_named = (violated, options) == ("agreement", "--verbose")
    assert ("stays violated. With 5 nodes, agreement stays violated." in text) == is_named
    assert ("If messages carry a sample number" in text) == is_named


@pytest.mark.parametrize("options", ["", "--verbose"])
@pytest.mark.parametrize(
    ("violated", "rest"),
    [
        (
            "total-order",
            " --samples 2 --network rounds --property total-order --trace out.itf.json",
        ),
        ("participation", " --samples 2 --network rounds"),
    ],
)
def test_side_by_side_ends_with_the_next_command(violated, rest, options, side_by_side) -> None:
    *_, words, command = side_by_side(violated, f"-n 5 {options}")
    assert (words.split()[0], command) == ("Next,", f"  poqi check -n 5 -f 1{rest}")


@pytest.mark.parametrize("options", ["", "--verbose"])
def test_side_by_side_participation_is_only_for_the_full_answer(options, side_by_side) -> None:
    lines = side_by_side("participation", options)
    assert ("Stronger than validity, and not in the paper:" in lines) == bool(options)
    assert ("participation: a run violates it." in lines) == bool(options)


def test_side_by_side_only_an_equal_cause_is_called_the_same(side_by_side, monkeypatch) -> None:
    causes = {"agreement": "One rule.", "total-order": "Another rule.", "participation": ""}
    monkeypatch.setattr(
        four_properties, "_describe_violation", lambda result: ("a lie", causes[result.name])
    )
    assert side_by_side(" ".join(causes), "--verbose")[0:6:2] == [
        "agreement: a lie. One rule.",
        "total order: a lie. Another rule.",
        "participation: a lie.",
    ]


def test_side_by_side_a_result_without_a_run_has_no_cause(capsys, monkeypatch) -> None:
    def answer(question, *_):
        holds = PropertyResult("validity", Verdict.HOLDS, method=CheckMethod.ASSUMED, reason="so")
        pattern = "?" + "A" * (question.nodes - 1)
        results = [
            holds
            if entry.name == holds.name
            else PropertyResult(entry.name, Verdict.VIOLATED, predictions=(pattern,) * 2)
            for entry in question.properties
        ]
        return replace(unanswered(question, None), results=tuple(results))

    monkeypatch.setattr(four_properties, "answer", answer)
    monkeypatch.setattr(four_properties, "failure_notes", lambda *_: ())
    assert main(["compare", "--paper", "--json", "--workers", "1"]) == 0
    results = json.loads(capsys.readouterr().out)["published"]["results"]
    found = [(results[name]["reason"], results[name]["cause"]) for name in OF_THE_PAPER[:2]]
    assert found == [("so", None), ("a run violates it", None)]


def test_side_by_side_an_impossible_protocol_is_not_called_too_large(capsys) -> None:
    assert main(["compare", "--paper", "-n", "0"]) == 2
    assert "combinations" not in capsys.readouterr().err


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("nodes", "is_explained"), [(7, True), (8, False)])
def test_above_seven_nodes_a_run_is_neither_shrunk_nor_explained(
    nodes, is_explained, capsys, monkeypatch
) -> None:
    shrinks = []

    def answer(question, limits, *_):
        shrinks.append(limits.shrinks)
        pattern = "?" + "A" * (nodes - 1)
        run = SimpleNamespace(config=question.config, deliveries=(None, None))
        results = [
            PropertyResult(entry.name, Verdict.VIOLATED, run=run, predictions=(pattern,) * 2)
            for entry in question.properties
        ]
        return replace(unanswered(question, None), results=tuple(results))

    monkeypatch.setattr(four_properties, "answer", answer)
    monkeypatch.setattr(four_properties, "failure_notes", lambda *_: ())
    monkeypatch.setattr("poqi_traces.record", lambda *_: None)
    monkeypatch.setattr(four_properties, "short_summary", lambda _: "Node 0 lied.")
    monkeypatch.setattr(four_properties, "mechanism", lambda _: "")
    assert main(["compare", "--paper", "-n", str(nodes), "-f", "1", "--workers", "1"]) == 0
    printed = capsys.readouterr().out
    assert any(shrinks) == (": in a run of 2 steps, node 0 lied." in printed) == is_explained
    assert f"  poqi check -n {nodes} -f 1 --samples 2 --network rounds --predictions " in printed


@pytest.mark.parametrize(
    ("method", "words"),
    [(CheckMethod.RANDOM_RUN, "a random run violates it"), (CheckMethod.COMPOSED, "case by case")],
)
def test_a_violation_keeps_its_method_if_a_limit_ends_the_search_for_its_run(
    method, words, monkeypatch, capsys
):
    """Only a violation that took a search is sought again in its own case."""
    is_searched = method is CheckMethod.COMPOSED

    def answer(question, *_):
        if len(question.properties) == 1:
            assert (question.predictions is not None) == is_searched
            return unanswered(question, Resource.SECONDS)
        results = [
            PropertyResult(entry.name, Verdict.VIOLATED, predictions=("?AAA",) * 2, method=method)
            for entry in question.properties
        ]
        return replace(unanswered(question, None), results=tuple(results))

    monkeypatch.setattr(four_properties, "answer", answer)
    monkeypatch.setattr(four_properties, "failure_notes", lambda *_: ())
    main(["compare", "--paper", "--verbose", "--workers", "1"])
    scope = " ".join(capsys.readouterr().out.partition("\nScope\n")[2].split())
    assert scope.startswith(f"published {words}")
    assert ("--predictions '?AAA,?AAA'" in scope) == is_searched
    assert "assumed every model answers in the same round" in scope


@pytest.mark.slow  # Proves the repaired protocol.
def test_the_scope_of_the_repaired_protocol_names_its_argument_in_words(capsys) -> None:
    main(["compare", "--paper", "--verbose", "--workers", "1"])
    scope = " ".join(capsys.readouterr().out.partition("\nScope\n")[2].split())
    published, repaired = scope.split(" repaired ", 1)
    assert "argued in words, not by z3" not in published
    assert "argued in words, not by z3" in repaired
