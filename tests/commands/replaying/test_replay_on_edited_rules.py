"""After an edit of the core, a replay says whether the run still violates its property.

Tests of :mod:`poqi.replaying.fate`, :mod:`poqi.replaying.replay_answer`,
:mod:`poqi.commands.trace_replay` and :mod:`poqi.commands.trace_shrink`.
"""

import json
import re
import shlex
import sys
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

import pytest

import poqi_traces
from poqi.command_line.dispatch import arguments_of
from poqi.main import main
from poqi.options.question import read_question
from poqi.replaying.fate import find_fate
from poqi_core import HARDENED, PAPER
from poqi_core.protocols import rules
from tests.commands.command_line.test_width import too_wide
from tests.traces.test_examples import FINDINGS, FOLDER, ROOT

SPLIT = str(FOLDER / "split.itf.json")


@pytest.fixture
def larger_reward(monkeypatch) -> None:
    """An edit that changes states and messages, but no decision."""
    for module in "node.state", "protocols.published", "protocols.outcome_from_evidence":
        monkeypatch.setattr(f"poqi_core.{module}.EARNED", 2 * rules.EARNED)


@pytest.fixture
def strict_majority(monkeypatch) -> None:
    """An edit with which two votes of four reject no primary."""
    monkeypatch.setattr(rules.Thresholds, "rejects", lambda self, votes: 2 * votes > self.nodes)


@pytest.fixture
def one_objection(monkeypatch) -> None:
    """An edit with which a single vote rejects a primary."""
    monkeypatch.setattr(rules.Thresholds, "rejects", lambda self, votes: votes > 0)


def replayed(capsys, *words: str) -> tuple[int, str]:
    status = main(["trace", "replay", *words])
    return status, capsys.readouterr().out


@pytest.mark.slow
def test_an_edit_that_leaves_the_attack(larger_reward, capsys) -> None:
    for options in [], ["--property", "agreement"]:
        status, said = replayed(capsys, SPLIT, *options)
        assert status == 0
        assert "differs from the protocol" in said
        assert "still violates agreement, after 30 steps" in said
        assert json.loads(replayed(capsys, SPLIT, *options, "--json")[1])["violated_after"] == 30
    status, said = replayed(capsys, SPLIT, "--reading", "name_sample=yes")
    assert (status, "no longer violates agreement" in said) == (1, True)


@pytest.mark.slow
def test_an_edit_that_ends_the_attack(strict_majority, capsys) -> None:
    for options in [], ["--property", "agreement"]:
        status, said = replayed(capsys, SPLIT, *options)
        assert status == 1
        assert "no longer violates agreement" in said
        assert "node 2 no longer rejects view 0" in said
        assert "record it again" not in said
        assert json.loads(replayed(capsys, SPLIT, *options, "--json")[1])["violated_after"] is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "name", "bounds", "status", "words"),
    [
        ("larger_reward", "split", {}, 0, "still violates"),
        ("strict_majority", "split", {}, 1, "no longer violates"),
        ("one_objection", "deadlock", {"views": 1}, 3, "unknown"),
    ],
)
def test_status_words_and_json_agree(edit, name, bounds, status, words, request, tmp_path, capsys):
    stored = poqi_traces.read(FOLDER / f"{name}.itf.json")
    broken, file = stored.violation.property, str(tmp_path / "run.json")
    Path(file).write_text(
        poqi_traces.write(poqi_traces.record(replace(stored.run, **bounds), broken))
    )
    request.getfixturevalue(edit)
    for options in [], ["--property", broken], ["--profile", "paper"]:
        for files in [file], [file, file]:
            got, said = replayed(capsys, *files, *options)
            assert (got, words in " ".join(said.split())) == (status, True)
        got, said = replayed(capsys, file, *options, "--json")
        fields = json.loads(said)
        in_json = 3 if "undetermined" in fields else int(fields["violated_after"] is None)
        assert got == in_json == status


@pytest.mark.slow
@pytest.mark.parametrize("finding", FINDINGS, ids=lambda one: one.file.split(".")[0])
def test_no_finding_is_called_repaired_by_an_edit_that_changes_no_decision(finding, larger_reward):
    trace = poqi_traces.read(finding.path)
    with pytest.raises(poqi_traces.DepartureError):
        poqi_traces.replay(trace)
    assert len(poqi_traces.replay(trace, property=finding.broken)) == trace.steps


@pytest.mark.slow
def test_a_message_that_never_arrived_is_not_blamed(larger_reward) -> None:
    """The file lacks such messages, so it cannot show that a node sends others now."""
    with pytest.raises(poqi_traces.DepartureError, match="nodes decide the same as in the trace"):
        poqi_traces.replay(poqi_traces.read(SPLIT), property="integrity")


def test_a_run_with_settings_that_are_gone_is_not_judged(capsys) -> None:
    old = str(ROOT / "tests" / "released" / "c1434ea" / "ordered.itf.json")
    status, said = replayed(capsys, old)
    assert (status, "violates" in said, "poqi check" in said) == (1, False, False)
    assert replayed(capsys, old, "--property", "termination") == (2, "")


@pytest.mark.slow  # Runs several checks.
def test_the_regression_test_of_the_reference(monkeypatch, request) -> None:
    page = (ROOT / "docs" / "reference" / "replays.md").read_text(encoding="utf-8")
    (program,) = re.findall(r"^```python\n(.*?)^```", page, re.M | re.S)
    exec(program, names := {})
    monkeypatch.chdir(ROOT)
    for edit in "capsys", "larger_reward":  # The first edits nothing.
        request.getfixturevalue(edit)
        with pytest.raises(pytest.fail.Exception):
            names["test_the_split_is_repaired"]()
    request.getfixturevalue("strict_majority")
    names["test_the_split_is_repaired"]()


def suggested(said: str) -> list[list[str]]:
    return [shlex.split(line)[1:] for line in said.splitlines() if line.startswith("  poqi ")]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("name", "options", "rules"),
    [
        ("split", "--reading name_sample=yes", replace(PAPER, name_sample="yes")),
        ("conflict-rule", "--property integrity", replace(PAPER, name_sample="yes")),
        ("silent-primary", "--reading timeout=vote", replace(PAPER, timeout="vote")),
        ("five-nodes", "--profile hardened", HARDENED),
        ("lock-none", "--reading lock=highest", HARDENED),
    ],
)
def test_the_suggested_search_keeps_the_question(name, options, rules, capsys) -> None:
    trace = poqi_traces.read(file := FOLDER / f"{name}.itf.json")
    (command,) = suggested(replayed(capsys, str(file), *options.split())[1])
    asked = read_question(arguments_of("check", command[1:]), "check").build_question()
    run = trace.run
    assert asked.config == replace(run.config, readings=rules)
    assert (asked.network, asked.fault) == (run.network, run.fault)
    (judged,) = asked.properties
    assert judged.name == ("integrity" if "integrity" in options else trace.violation.property)
    assert main([*command, "--workers", "1", "--max-seconds", "0.5"]) in (0, 1, 3)


@pytest.mark.slow
def test_a_terminal_gets_the_shorter_run_as_text(tmp_path: Path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    Path("short.itf.json").write_text("mine")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert main(["trace", "shrink", str(FOLDER / "lying-primary.itf.json")]) == 0
    said = capsys.readouterr().out
    assert "#meta" not in said
    assert "agreement breaks at step 2" in said
    (command,) = suggested(said)
    assert main(command) == 0
    assert poqi_traces.read(command[-1]).steps == 2


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("name", ["split", "deadlock", "support-1"])
@pytest.mark.parametrize("command", ["show", "show --svg out.svg", "blame", "trace replay"])
def test_the_output_fits_80_columns(command, name, larger_reward, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.chdir(tmp_path)
    main([*command.split(), str(FOLDER / f"{name}.itf.json")])
    said = capsys.readouterr().out.replace(str(FOLDER), "")  # A path cannot be wrapped.
    assert said
    assert too_wide(said) == []


LYING = str(FOLDER / "lying-primary.itf.json")
DISAGREEMENT = "node 2 decided label A for sample 0 and node 3 decided label B"


def test_without_an_edit_the_replay_tells_the_steps_and_the_violation(capsys) -> None:
    status, said = replayed(capsys, LYING)
    assert status == 0
    assert " ".join(said.split()).endswith(
        f"the protocol takes the same 2 steps agreement is violated: {DISAGREEMENT}"
    )
    said = " ".join(replayed(capsys, LYING, "--reading", "name_sample=yes")[1].split())
    assert said.endswith(f"still violates agreement, after 2 steps {DISAGREEMENT}")


def test_a_run_that_violates_nothing_is_only_compared(tmp_path: Path, capsys) -> None:
    run = poqi_traces.read(LYING).run
    run = replace(run, deliveries=run.deliveries[:1])
    file = tmp_path / "run.json"
    file.write_text(poqi_traces.write(poqi_traces.record(run, None)))
    for options in [], ["--reading", "name_sample=yes"]:
        status, said = replayed(capsys, str(file), *options, "--json")
        assert (status, json.loads(said)["violated_after"]) == (0, None)
    said = " ".join(replayed(capsys, str(file), "--reading", "name_sample=yes")[1].split())
    assert said.endswith("nodes send and decide the same in all 1 step")


@pytest.mark.slow
def test_an_edit_that_leaves_the_attack_asks_for_a_new_record(larger_reward, capsys) -> None:
    assert "record it again" in " ".join(replayed(capsys, SPLIT)[1].split())


def test_another_property_is_judged_only_if_it_is_named() -> None:
    trace = poqi_traces.read(LYING)
    assert [find_fate(trace, name).name for name in (None, "integrity")] == [
        "agreement",
        "integrity",
    ]
    unbroken = poqi_traces.record(trace.run, None)
    assert (find_fate(unbroken, None).name, find_fate(trace, None).violated_after) == (None, 2)


@pytest.mark.parametrize(
    ("labels", "option"), [((0, 0, 1), []), ((0, 1, 2), [("--labels", "3")])], ids=["two", "three"]
)
def test_the_suggested_search_has_the_profile_and_the_labels_of_the_run(labels, option) -> None:
    run = poqi_traces.read(LYING).run
    run = replace(run, predicted=(dict(zip(run.honest, labels, strict=True)),), deliveries=())
    trace = poqi_traces.record(run, None, profile="experiments")
    (command,) = suggested("\n".join(find_fate(trace, "integrity").describe()))
    named = [pair for pair in pairwise(command) if pair[0] in ("--profile", "--labels")]
    assert named == [("--profile", "experiments"), *option]


@pytest.mark.parametrize(
    ("profile", "samples", "views"),
    [("mine", 1, 4), ("paper", 2, 4), ("paper", 1, 0)],
    ids=["unknown profile", "part of the samples", "refused bounds"],
)
def test_no_search_is_suggested_for_a_run_that_no_check_covers(profile, samples, views) -> None:
    run = poqi_traces.read(LYING).run
    run = replace(run, config=replace(run.config, samples=samples), views=views, deliveries=())
    fate = find_fate(poqi_traces.record(run, None, profile=profile), "integrity")
    assert [*fate.describe()][-1] == "other runs may violate it"


def test_a_pipe_gets_the_shorter_run_as_a_file_and_the_summary_goes_beside_it(capsys) -> None:
    assert main(["trace", "shrink", LYING]) == 0
    out, err = capsys.readouterr()
    assert "#meta" in json.loads(out)
    assert "violated in 2 steps; none can be left out" in " ".join(err.split())


@pytest.mark.slow
def test_the_first_name_for_a_shorter_run_has_no_number(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert main(["trace", "shrink", LYING]) == 0
    assert suggested(capsys.readouterr().out)[0][-2:] == ["-o", "short.itf.json"]


def test_a_file_that_cannot_be_written_is_refused_before_the_run_is_read(tmp_path, capsys) -> None:
    output = tmp_path / "no" / "short.json"
    assert main(["trace", "shrink", str(tmp_path / "absent.json"), "-o", str(output)]) == 2
    assert "there is no folder" in " ".join(capsys.readouterr().err.split())


def test_a_property_that_the_run_never_violated_is_not_called_repaired(capsys) -> None:
    status, said = replayed(capsys, LYING, "--property", "integrity")
    assert (status, "the run does not violate integrity" in " ".join(said.split())) == (1, True)
