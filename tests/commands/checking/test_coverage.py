"""``poqi check --coverage``: ``checking.coverage`` and ``analyses.rule_coverage``."""

import json
import re
from random import Random

import pytest

import poqi
import poqi_traces
from poqi.checking import coverage, search
from poqi.main import main
from poqi_checker.budget import Budget, Resource
from poqi_checker.poqi_protocol.analyses.rule_coverage import (
    RULES,
    list_lacking_rules,
    measure_coverage,
)
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_core.node.step_outputs import AppliedRule
from poqi_core.protocols import published
from poqi_core.readings import LITERAL, PROFILES
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH
from tests.checker.helpers.check_command import report
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, found
from tests.checker.reductions.test_all_cases_at_once import other_readings
from tests.selection import as_slow
from tests.soaking import seed_range

QUICK = "-n 4 -f 1 --samples 1 --network rounds --property validity"


@pytest.fixture
def few_runs(monkeypatch) -> None:
    monkeypatch.setattr(Effort, "coverage_runs", 5)


def check(options: str, *more) -> int:
    return main(["check", *options.split(), *map(str, more)])


def list_uses(trace, name: str) -> list[int]:
    """Return the steps of a replay in which an honest node applies the rule."""
    return [
        number
        for number, step in enumerate(poqi_traces.replay(trace), 1)
        if AppliedRule(RULES[name]) in step.outputs and step.delivery.node in trace.run.honest
    ]


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, *as_slow(*seed_range(ci=4, soak=200, first=1))])
def test_each_reached_rule_has_a_run_that_ends_with_its_first_use(seed, few_runs) -> None:
    readings = Random(seed).choice([*PROFILES.values(), *other_readings()])
    question = asked("agreement", readings, network="rounds", fault=[CRASH, BYZANTINE][seed % 2])
    measured = measure_coverage(question, Budget())
    assert measured.runs == measured.counts["sample"] == 5
    assert measured.examples.keys() == {name for name, runs in measured.counts.items() if runs}
    assert not measured.counts.keys() & list_lacking_rules(question.config)
    for name, run in measured.examples.items():
        assert list_uses(poqi_traces.record(run, None), name) == [len(run.deliveries)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "readings",
    [
        # In literal, the primary hears no votes, and so these runs reach no conflict.
        *(readings for readings in PROFILES.values() if readings != LITERAL),
    ],
)
def test_runs_reach_exactly_the_rules_that_are_in_force(readings) -> None:
    question = asked("agreement", readings, network="rounds", samples=2)
    reached = measure_coverage(question, Budget()).examples.keys()
    assert RULES.keys() - reached == list_lacking_rules(question.config)


@pytest.mark.slow
def test_more_runs_give_no_longer_example(monkeypatch) -> None:
    lengths = []
    for runs in 2, 8:
        monkeypatch.setattr(Effort, "coverage_runs", runs)
        examples = measure_coverage(asked(), Budget()).examples
        lengths.append({name: len(run.deliveries) for name, run in examples.items()})
    savings = [steps - lengths[1][name] for name, steps in lengths[0].items()]
    assert min(savings) == 0 < max(savings)


@pytest.mark.slow  # Plays many runs.
def test_a_rule_that_only_a_crashing_node_applies_is_not_reached() -> None:
    question = asked(nodes=3, network="rounds", fault=CRASH, case="?AA", views=1)
    counts = measure_coverage(question, Budget()).counts
    assert counts["combine"] == 0 < counts["relay"]


@pytest.mark.slow
def test_the_list_follows_an_edit(few_runs, monkeypatch) -> None:
    edit(monkeypatch, published, "_take_sample", "Clause.SAMPLE", "Clause.MEDIAN")
    counts = measure_coverage(asked(), Budget()).counts
    assert (counts["sample"], counts["median"]) == (0, 5)


@pytest.mark.slow
def test_only_the_shipped_rules_are_described(few_runs, monkeypatch, capsys) -> None:
    assert check("-n 4 -f 1 --samples 1 --network asynchronous --property validity --coverage") == 0
    assert "III.1: sum(vo)/N >= 0.5" in capsys.readouterr().out
    edit(monkeypatch, published, "_take_sample", "Clause.SAMPLE", "Clause.MEDIAN")
    assert check("-n 4 -f 1 --samples 1 --network asynchronous --property validity --coverage") == 0
    text = capsys.readouterr().out
    assert re.search(r"^rejection +\d+  III\.1$", text, re.M)
    assert "the rules are only named" in " ".join(text.split())
    assert re.search(r"^Rules that no random run has reached: sample\b", text, re.M)


@pytest.mark.slow
def test_a_rule_that_raises_changes_no_status(few_runs, monkeypatch, capsys) -> None:
    monkeypatch.setattr("poqi.checking.question_report.failure_notes", lambda *_: ())
    edit(monkeypatch, published, "_take_sample", "Clause.SAMPLE", "1 / 0")
    assert check("-n 4 -f 1 --samples 1 --network asynchronous --property validity --coverage") == 0
    assert "do not count, as a rule raises ZeroDivisionError" in capsys.readouterr().out


@pytest.mark.slow
def test_the_counts_are_the_only_change_of_json_and_of_python(few_runs, monkeypatch) -> None:
    fields = report(f"{QUICK} --coverage")
    result = poqi.check(4, 1, "validity", network="rounds", coverage=True, samples=1)
    assert (result.coverage, result.coverage_runs) == (fields["coverage"], 5)
    reached, others = str(result).split("not reached in 5 runs:")
    for name, runs in result.coverage.items():
        line = f"{name} {runs} {RULES[name].value}"
        assert line in " ".join((reached if runs else others).split())
    assert ("most-honest" in others, "obey" in result.coverage) == (True, False)
    monkeypatch.setattr(coverage, "measure_coverage", None)
    assert poqi.check(4, 1, "validity", network="rounds", samples=1).coverage is None
    rest = {name: value for name, value in fields.items() if not name.startswith("coverage")}
    assert report(QUICK) | {"seconds": 0} == rest | {"seconds": 0}


@pytest.mark.slow
def test_the_default_check_saves_a_run_with_two_samples_up_to_the_rule(tmp_path, capsys) -> None:
    file = tmp_path / "rule.json"
    assert check("-n 4 -f 1 --coverage most-honest --trace", file) == 1
    out = capsys.readouterr().out
    assert "random runs\nlock-step rounds; 2 samples" in out
    assert (out.endswith(f"poqi show {file}\n"), "ounterexample" in out) == (True, False)
    trace = poqi_traces.read(file)
    assert (trace.breach, list_uses(trace, "most-honest")) == (None, [trace.steps])
    assert main(["show", str(file)]) == main(["trace", "replay", str(file)]) == 0


@pytest.mark.slow
@pytest.mark.parametrize("rule", ["", "sample", "MOST_HONEST"])
def test_the_file_has_the_counterexample_or_the_rule_or_is_not_written(
    rule, few_runs, tmp_path, capsys
):
    file = tmp_path / "run.json"
    options = (
        "-n 4 -f 1 --network asynchronous --predictions ?AAA --property termination --first --json"
    )
    assert check(f"{options} --coverage {rule} --trace", file) == 1
    out, err = capsys.readouterr()
    assert json.loads(out)["results"][0]["trace"] == (None if rule else str(file))
    if rule == "MOST_HONEST":
        assert (file.exists(), "most-honest is not reached in 5 runs" in err) == (False, True)
    else:
        assert (poqi_traces.read(file).breach is None) == bool(rule)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("end", "words"),
    [(Resource.SECONDS, "in 5 random runs"), (Resource.CTRL_C, "early, as Ctrl-C")],
)
def test_runs_follow_a_time_limit_but_not_ctrl_c(end, words, few_runs, monkeypatch, capsys):
    monkeypatch.setattr(search, "answer", lambda question, *_: found(question, end, seconds=9))
    assert check(f"{QUICK} --max-seconds 1 --coverage") == 3
    assert words in capsys.readouterr().out


@pytest.mark.parametrize(
    ("command", "words"),
    [
        ("check own.py --coverage", "only to PoQI's own protocol"),
        ("check --coverage own.py", "only to PoQI's own protocol"),
        ("check -n 4 -f 1 --profile hardened --members 0,1,2,new --coverage", "with --members"),
        ("check -n 4,7 -f 1 --coverage", "several sizes"),
        ("compare -n 4 -f 1 --reading timeout=vote --coverage", "use poqi check"),
        ("compare --paper --coverage", "use poqi check"),
        ("check -n 4 -f 1 --coverage mosthonest", "did you mean most-honest?"),
    ],
)
def test_misuse_is_refused(command, words, capsys) -> None:
    assert main(command.split()) == 2
    err = capsys.readouterr().err
    assert (words in err, "--coverage" in err) == (True, True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "rules"),
    [
        ("", "(experts and most-honest)"),
        ("--reading conflict_rule=group", "(experts)"),
        ("--samples 2", ""),
        ("--profile hardened --reading outcome=vote --labels 1", ""),
    ],
)
def test_with_one_sample_the_rules_for_conflicts_ask_for_two(options, rules, few_runs, capsys):
    check(f"{QUICK} --coverage {options}")
    assert (f"{rules} need --samples 2" in capsys.readouterr().out) == bool(rules)
