"""There is one default question, and an option changes only what it names."""

import json
import re
import shlex
from contextlib import nullcontext

import pytest

import poqi
import poqi_traces
from poqi.checking import search
from poqi.commands import explore
from poqi.comparing import baseline
from poqi.main import main
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner import all_cases
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.question import Question, properties_named
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import FAULTS, parse_partition
from tests.checker.helpers.check_command import refusal, report, run_command
from tests.selection import as_slow

NO_TIME = "--max-seconds 1e-9"

CHANGES = [
    ({}, 2, "rounds"),
    ({"properties": "agreement"}, 2, "rounds"),
    ({"labels": 3}, 2, "rounds"),
    ({"views": 1}, 2, "rounds"),
    ({"fault": "silence"}, 2, "rounds"),
    ({"fault": "crash"}, 2, "rounds"),
    ({"profile": "literal"}, 2, "rounds"),
    ({"profile": "synchronous"}, 2, "rounds"),
    ({"profile": "hardened"}, 2, "asynchronous"),
    ({"profile": "hardened", "fault": "crash"}, 2, "rounds"),
    ({"samples": 1}, 1, "rounds"),
    ({"network": "asynchronous"}, 2, "asynchronous"),
    ({"predictions": "?AAB"}, 1, "rounds"),
    ({"predictions": "?AAB,?AAA,?ABB"}, 3, "rounds"),
    ({"losses": 1}, 2, "lossy"),
    ({"partition": "0,1/2,3"}, 2, "lossy"),
]
"""Arguments, with the samples and the network that they ask about."""

CHANGES_OF_A_SEARCH = [
    ({"engine": "plain"}, 2, "rounds"),
    ({"engine": "fast"}, 2, "asynchronous"),
    ({"abstract": "rewards"}, 2, "rounds"),
    ({"abstract": "sample"}, 1, "rounds"),
]


class Asked(BaseException):
    """Ends a command or a function where it would begin to answer."""


def question_of(call) -> Question:
    with pytest.raises(Asked) as ended:
        call()
    return next(one for one in ended.value.args if isinstance(one, Question))


@pytest.fixture
def unanswered(monkeypatch) -> None:
    def end(*arguments, **_):
        raise Asked(*arguments)

    for name in "search.answer", "sizes.answer", "simulation.simulate":
        monkeypatch.setattr(f"poqi.checking.{name}", end)
    monkeypatch.setattr(explore, "scenario_of_question", end)


def spell(arguments: dict) -> list[str]:
    flags = (name.replace("properties", "property") for name in arguments)
    return [f"--{flag}={value}" for flag, value in zip(flags, arguments.values(), strict=True)]


def build_question(arguments: dict) -> Question:
    parsers = {
        "properties": lambda name: properties_named([name]),
        "fault": FAULTS.get,
        "predictions": parse_patterns,
        "partition": parse_partition,
        "abstract": lambda name: (name,),
    }
    values = {name: parsers.get(name, lambda same: same)(one) for name, one in arguments.items()}
    return Question(4, 1, PROFILES[values.pop("profile", "paper")], **values)


def ask_everywhere(arguments: dict, monkeypatch) -> dict[str, Question]:
    """Return the question of each command and function that takes these arguments."""

    def command(name: str, nodes: str = "4", *more: str) -> Question:
        return question_of(lambda: main([name, "-n", nodes, "-f", "1", *spell(arguments), *more]))

    def run_check(rules, *_):
        main(["check", *rules.options])

    monkeypatch.setattr(baseline.ComparedRules, "_run_check", run_check)
    monkeypatch.setattr(baseline, "extract_unchanged_rules", lambda _: nullcontext(["core"]))
    asked = {
        "Question": build_question(arguments),
        "check": command("check"),
        "poqi.check": question_of(lambda: poqi.check(4, 1, **arguments)),
        "compare": command("compare"),
    }
    if "predictions" not in arguments:
        asked["sizes"] = command("check", "4-5")
    if not arguments.keys() & {"engine", "abstract"}:
        asked["simulate"] = command("simulate")
        asked["poqi.simulate"] = question_of(lambda: poqi.simulate(4, 1, **arguments))
    if arguments.keys() <= {"profile", "views", "samples", "network", "predictions"}:
        asked["explore"] = command("explore")
    return asked


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("arguments", "samples", "network"), [*CHANGES, *CHANGES_OF_A_SEARCH])
def test_an_option_changes_only_what_it_names(arguments, samples, network, unanswered, monkeypatch):
    asked = ask_everywhere(arguments, monkeypatch)
    bounds = {name: (question.samples, question.network) for name, question in asked.items()}
    assert bounds == dict.fromkeys(asked, (samples, network))
    assert asked["check"] == asked["poqi.check"] == asked["compare"] == asked["Question"]


def test_python_refuses_a_lossy_network_without_losses_as_the_command_does() -> None:
    assert "--losses" in refusal("-n 4 -f 1 --property validity --network lossy")
    with pytest.raises(ValueError, match="losses"):
        poqi.check(4, 1, "validity", network="lossy")
    assert poqi.check(4, 1, "validity", losses=1, workers=1).holds is False


@pytest.mark.slow  # Shrinks runs.
def test_agreement_is_violated_unless_one_sample_is_stated() -> None:
    status, out, _ = run_command("check -n 4 -f 1 --property agreement --first --json")
    found = json.loads(out)
    assert (status, found["verdict"], found["results"][0]["verdict"]) == (1, "violated", "violated")
    result = poqi.check(4, 1, "agreement", first=True, workers=1)
    assert (result.verdicts, bool(result)) == ({"agreement": "violated"}, False)
    assert result.counterexample.trace.run.config.samples == 2
    status, out, err = run_command("check -n 4 -f 1 --property agreement --samples 1")
    assert (status, "violat" in out + err) == (0, False)


@pytest.mark.slow  # Runs a search.
def test_the_default_check_says_nowhere_that_agreement_holds() -> None:
    in_json = {one["property"]: one["verdict"] for one in report("-n 4 -f 1")["results"]}
    assert poqi.check(4, 1, workers=1).verdicts == in_json
    four = [in_json[name] for name in ("validity", "agreement", "integrity", "total-order")]
    assert four == ["holds", "violated", "holds", "violated"]


@pytest.mark.slow  # Plays runs of ten nodes.
def test_ten_nodes_lose_agreement_although_messages_name_their_sample() -> None:
    found = report("-n 10 -f 3 --reading name_sample=yes --property agreement --first")
    assert found["verdict"] == "violated"


def list_commands(text: str) -> list[str]:
    return re.findall(r"^ +(poqi (?:check|simulate) .*)", text, re.M)


def assert_is_stated_and_runs(command: str) -> None:
    words = shlex.split(command)
    assert (words.count("--samples"), words.count("--network")) == (1, 1), command
    status, _, err = run_command(f"{command} {NO_TIME}")
    assert status in (0, 1, 3), (command, err)


@pytest.mark.slow  # Plays runs of many nodes.
@pytest.mark.parametrize(
    ("question", "has_one_sample"),
    [
        ("-n 10 -f 3 --fault silence --property agreement", True),
        ("-n 25 -f 8 --fault silence --property unanimity", False),
    ],
)
def test_too_many_cases_get_random_runs_unless_the_samples_are_stated(
    question, has_one_sample, monkeypatch
) -> None:
    monkeypatch.setattr(Effort, "usual_runs", 1)
    status, out, _ = run_command(f"check {question}")
    assert (status, "undetermined  too many cases" in out) == (3, True)
    commands = list_commands(out)
    assert [one.split()[1] for one in commands] == ["check"] * has_one_sample + ["simulate"]
    assert ("--samples 1" in commands[0]) == has_one_sample
    for command in commands:
        assert_is_stated_and_runs(command)
    assert run_command(f"check {question} --samples 2")[0] == 2


@pytest.mark.slow  # Plays runs of many nodes.
def test_a_violation_among_too_many_cases_names_a_command_that_shows_it(tmp_path) -> None:
    file = tmp_path / "run.json"
    assert run_command(f"check -n 20 -f 6 --property termination --first --trace {file}")[0] == 1
    result = poqi.check(20, 6, "termination", first=True, workers=1)
    for trace in poqi_traces.read(file), result.counterexample.trace:
        assert run_command(trace.origin.command)[0] == 1


@pytest.mark.parametrize(
    "command",
    [
        f"check -n 4 -f 1 {NO_TIME}",
        *as_slow(
            "check -n 2 -f 0 --verbose",
            "check -n 3 -f 1 --samples 1 --views 1 --verbose",
            "check -n 3 -f 1 --predictions ?AB --views 1 --losses 1 --verbose",
            f"check -n 4 -f 1 --engine fast {NO_TIME}",
            f"check -n 3 -f 1 --profile hardened {NO_TIME}",
            f"check -n 4 -f 1 --profile synchronous --partition 0,1/2,3 {NO_TIME}",
            f"check -n 4 -f 1 --save cases {NO_TIME}",
            "check -n 2-3 -f 0",
            f"check -n 25 -f 8 {NO_TIME}",
            f"check -n 25 -f 8 --save cases {NO_TIME}",
            f"check -n 25 -f 8 --profile hardened {NO_TIME}",
            "check -n 25 -f 8 --samples 3",
        ),
    ],
)
def test_each_printed_command_states_its_question_and_runs(command, tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    _, out, err = run_command(command)
    commands = {*list_commands(out + err)}
    assert commands or "--samples 3" in command
    if out:
        commands |= {*re.findall(r'"command": "(.+?)"', run_command(f"{command} --json")[1])}
    for printed in commands:
        assert_is_stated_and_runs(printed)


@pytest.mark.parametrize("command", ["check", *as_slow("simulate --seed 1 --runs 20")])
def test_a_trace_stores_the_samples_and_the_network_of_its_question(command, tmp_path) -> None:
    file = tmp_path / "run.json"
    run_command(f"{command} -n 2 -f 0 --property agreement --trace {file}")
    assert '--samples 2 --network rounds"' in file.read_text(encoding="utf-8")


@pytest.fixture
def no_time_after_a_violation(monkeypatch) -> None:
    monkeypatch.setattr(search, "SECONDS_IF_VIOLATED", 0.0)


@pytest.mark.slow
def test_a_check_ends_early_once_a_property_is_violated(no_time_after_a_violation, monkeypatch):
    monkeypatch.setattr(all_cases, "prove_integrity", lambda config: "it needs a search")
    status, out, _ = run_command("check -n 2 -f 0")
    assert (status, bool(re.search("^integrity +undetermined", out, re.M))) == (1, True)
    assert ("cut short" in out, "time was up" in out, "evidence" in out) == (True, False, False)
    (command,) = list_commands(out)
    results = json.loads(run_command(f"{command} --json")[1])["results"]
    assert {one["property"]: one["verdict"] for one in results}["integrity"] == "holds"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    ("options", "status"),
    [
        ("--property agreement,integrity", 1),
        ("--engine reduced", 1),
        ("--max-seconds 600", 1),
        ("--max-states 100000", 1),
        ("--samples 2", 1),
        ("--reading quorum=majority --labels 1", 0),
    ],
)
def test_no_check_ends_early_that_waits_for_a_verdict_or_has_no_violation(
    options, status, no_time_after_a_violation
) -> None:
    found, out, _ = run_command(f"check -n 2 -f 0 {options}")
    assert (found, "undetermined" in out) == (status, False)
