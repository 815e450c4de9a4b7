"""The page of the paper's claims has true verdicts, also in its table of assumptions."""

import re
import shlex
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question, properties_named
from poqi_core.messages.events import Crash
from poqi_core.messages.message_types import Commit
from poqi_core.node.step_outputs import Send
from poqi_core.runs.faults_and_networks import CRASH
from poqi_core.runs.possible_events import Execution
from tests.checker.helpers.check_command import report
from tests.soaking import in_soak
from tests.spec.test_what_depends_on_each_reading import PUBLISHED, alternatives

ROOT = Path(__file__).parent.parent
PAGE = (ROOT / "docs" / "results" / "claims.md").read_text(encoding="utf-8")

CLAIMS = {
    claim: (verdict, command)
    for claim, verdict, command in re.findall(
        r"^\| (.+?) \| .+? \| \*\*(.+?)\*\*.+? \| `poqi (.+?)` \| \[.+\) \|$",
        PAGE,
        re.M,
    )
    if "--outputs svhn" not in command  # These outputs may not be shipped; see test_pages.py.
}

EVIDENCE = {
    "Little must be exchanged": (
        "In part",
        "paper 96.5 244 4,781",
        "42 168",
        "42 1,680",
        "138 94,320",
    ),
    "Validity": ("Holds", "validity holds assumed"),
    "Agreement": ("Fails", "agreement violated"),
    "Integrity": ("Holds", "integrity holds proof from the text"),
    "Total order": ("Fails", "total-order violated"),
    "Termination": ("Fails", "no faulty node", "termination violated"),
    "Validity and integrity": ("Fail", "unanimity violated", "decided-validity violated"),
    "N ≥ 2f+1 is enough": ("Fails", "agreement violated", "total-order holds"),
    "Nodes may crash": ("Fails", "crash-faulty", "agreement violated", "total-order violated"),
    "The common order": ("Fails", "each lie reaches all nodes", "agreement violated"),
    "The conflict rules": ("Fail", "decides the conflict sample 0 alone", "agreement violated"),
    "Rewards expose liars": ("In part", "the liars rank 1 and 2 of 7"),
    "Table I": ("In part", "PoQI's lead may be chance"),
    "Table II": ("In part", "may be chance", "agreement violated"),
}
"""Claim -> its verdict on the page, and what its command must print."""

ASSUMPTIONS = re.findall(
    r"^\| .+ \| `(-n .+)` \| (holds|violated) \| (holds|violated) \|$", PAGE, re.M
)
"""``(options, agreement, total order)`` for each row.  The last takes too long for CI."""

ENDED_BY = {
    name: (properties.split(", "), re.findall(r"`(.+?)`", readings))
    for name, properties, readings in re.findall(
        r"^\| \[?([a-z-]+)\S* \| ([a-z, -]+) \| (`.+`) \|$", PAGE, re.M
    )
}
"""A stored run -> the properties that it violates, and the readings that end it."""


def test_each_row_has_a_test() -> None:
    verdicts = {claim: verdict for claim, (verdict, _) in CLAIMS.items()}
    assert verdicts == {claim: verdict for claim, (verdict, *_) in EVIDENCE.items()}
    assert len(ASSUMPTIONS) == 9


@pytest.mark.slow
@pytest.mark.parametrize("claim", CLAIMS)
def test_the_command_shows_the_verdict(claim: str, capsys) -> None:
    assert main(shlex.split(CLAIMS[claim][1])) in (0, 1)
    printed = " ".join(capsys.readouterr().out.split())
    assert [words for words in EVIDENCE[claim][1:] if words not in printed] == [], printed


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "agreement", "total_order"), [*ASSUMPTIONS[:-1], *in_soak(*ASSUMPTIONS[-1:])]
)
def test_the_verdicts_under_stronger_assumptions(options, agreement, total_order) -> None:
    names = "agreement,total-order,integrity,termination"
    results = report(f"{options} --first --property {names}")["results"]
    assert [one["verdict"] for one in results] == [agreement, total_order, "holds", "violated"]
    assert not any(one["vacuous"] for one in results)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "verdicts"),
    [
        ("-n 4 --samples 2 --property agreement,total-order,termination", "holds holds violated"),
        ("-n 6 --predictions AAABB?,BBBBB? --property agreement,total-order", "violated violated"),
        ("-n 4 --predictions ?AAA,?BAA,?AAB,?ABA,?AAA --property agreement", "violated"),
        ("-n 7 --predictions ABAA?BB --reading name_sample=yes --property agreement", "violated"),
    ],
)
def test_the_other_verdicts_on_crashes(options: str, verdicts: str) -> None:
    results = report(f"-f 1 --fault crash --first {options}")["results"]
    assert [one["verdict"] for one in results] == verdicts.split()


@pytest.mark.slow
def test_a_crash_within_a_commit_lets_one_node_decide_and_counts_against_termination() -> None:
    question = Question(
        4,
        1,
        network="rounds",
        fault=CRASH,
        predictions=parse_patterns("AAB?"),
        properties=properties_named(["agreement", "termination"]),
    )
    for number in range(500):
        drawn = random_run(question, 0, number)
        execution = Execution(drawn.run)
        steps = [execution.perform(delivery) for delivery in drawn.run.deliveries]
        if sum(bool(record.history) for record in execution.records.values()) == 1:
            break
    else:
        pytest.fail("no run has exactly one decision")
    *_, last, crash = (step for step in steps if step.delivery.node == 3)
    assert isinstance(crash.delivery.event, Crash)
    assert Commit in {type(one.message) for one in last.outputs if isinstance(one, Send)}
    assert drawn.violated == {"termination"}


def test_each_run_that_the_page_cites_has_its_readings() -> None:
    cited = {*re.findall(r"([\w-]+)\.itf\.json", PAGE)}
    stored = {file.name.partition(".")[0] for file in (ROOT / "tests" / "claimed_runs").iterdir()}
    assert cited | stored == {*ENDED_BY}


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=() if name == "five-nodes" else pytest.mark.slow)
        for name in ENDED_BY
    ],
)
def test_the_page_names_each_single_reading_that_ends_a_run(name: str) -> None:
    folders = ROOT / "traces" / "examples", ROOT / "tests" / "claimed_runs"
    (file,) = (file for folder in folders for file in folder.glob(f"{name}.itf.json"))
    trace = poqi_traces.read(file)
    properties, named = ENDED_BY[name]
    for broken in properties:
        poqi_traces.replay(trace, property=broken)
        ending = []
        for entry in PUBLISHED:
            for value in alternatives(entry, str(trace.run.config.readings.value(entry.name))):
                try:
                    poqi_traces.replay(trace, readings={entry.name: value}, property=broken)
                except poqi_traces.DepartureError:
                    ending.append(f"{entry.name}={value}")
        assert ending == named, broken
