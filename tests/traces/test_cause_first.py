"""Text, slide and page begin with the cause of a violation, and never fold it away."""

import re
import xml.etree.ElementTree as ElementTree
from dataclasses import replace
from functools import cache

import pytest

import poqi_traces
from poqi_checker.poqi_protocol.adversary.player import up_to_violation
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question
from poqi_core.messages.message_types import ViewChange
from poqi_core.properties import property_named
from poqi_core.readings import PROFILES
from poqi_traces.counterfactuals.needed_faults import cause_of
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.text.steps import name_in_words
from tests.traces.helpers.trace_runs import by_name

SVG = "{http://www.w3.org/2000/svg}"


@cache
def attack(profile: str, nodes: int, name: str) -> poqi_traces.Trace:
    """Return the first random run, not shrunk, in which a node provably lies."""
    readings, entry = PROFILES[profile], property_named(name)
    if profile == "hardened":
        readings = replace(readings, lock="none")
    question = Question(
        nodes,
        (nodes - 1) // 3,
        readings,
        properties=(entry,),
        drawn=True,
        network="asynchronous",
        samples=1,
    )
    for number in range(1_000):
        drawn = random_run(question, 1, number)
        if drawn.violated:
            run = up_to_violation(drawn.run, question.properties[0])
            trace = poqi_traces.record(run, name, profile=profile, command="poqi simulate")
            if poqi_traces.blame(trace):
                return trace
    raise AssertionError("no run has a lie")


def texts(trace: poqi_traces.Trace, style: str) -> list[str]:
    every = ElementTree.fromstring(poqi_traces.svg(trace)).iter(f"{SVG}text")
    return [text.text for text in every if not style or style in text.get("class").split()]


def opening(trace: poqi_traces.Trace) -> str:
    lines = poqi_traces.show(trace).partition("\n\n")[0].partition("\n- ")[0].splitlines()
    return " ".join(lines[1:])


ATTACKS = [
    ("paper", 4, "view-consistency"),
    ("hardened", 4, "evidence-agreement"),
    *(("paper", nodes, "view-consistency") for nodes in (7, 10)),
    *(("hardened", nodes, "evidence-agreement") for nodes in (7, 10)),
]


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize(("profile", "nodes", "name"), ATTACKS)
def test_the_lies_that_are_named_are_drawn(profile: str, nodes: int, name: str) -> None:
    trace = attack(profile, nodes, name)
    sentences = " ".join(texts(trace, "summary"))
    drawn = " ".join(" ".join(texts(trace, "")).replace(sentences, "").split())
    cause = cause_of(recorded_steps(trace))
    assert cause.is_tested
    for lie in (lie for lie in cause.lies if lie.misbehaviour):
        assert lie.misbehaviour.description in sentences
    for index in cause.lying_steps:
        message = trace.run.deliveries[index].event.message
        is_vote = isinstance(message, ViewChange)
        assert ("vote against" if is_vote else name_in_words(type(message))) in drawn


@pytest.mark.slow
def test_a_run_of_hardened_begins_with_its_cause_in_two_sentences() -> None:
    trace = by_name()["no lock"].trace()
    lie, why = re.split(r"(?<=\.) ", opening(trace))
    assert lie.startswith("Node 1 lied")
    assert re.match(
        r"Node \d decided on the evidence \[\w from node.*\] in ballot 0, but node", why
    )
    assert why.endswith("committed the first, yet prepared the second (lock = none).")
    assert "despite its lock of ballot 0" in texts(trace, "name")


def test_a_label_that_only_liars_signed_is_the_cause() -> None:
    assert re.search(
        r"in which only liars signed \w\.$", opening(by_name()["one supporter"].trace())
    )


@pytest.mark.slow  # Shrinks runs.
def test_evidence_needs_no_legend() -> None:
    trace = attack("hardened", 4, "evidence-agreement")
    for text in poqi_traces.show(trace, everything=True), " ".join(texts(trace, "")):
        assert "from node" in text
        assert not re.search(r"(evidence|prediction) [A-Z]*[_-]|evidence [A-Z]{2}", text)


@pytest.mark.slow  # Shrinks runs.
@pytest.mark.parametrize("nodes", [7, 10])
def test_nodes_that_act_alike_are_drawn_as_one(nodes: int) -> None:
    trace = poqi_traces.shrink(attack("paper", nodes, "view-consistency"))
    rows = texts(trace, "node")
    assert len(rows) <= nodes - 2
    named = [
        node
        for first, last in re.findall(r"(\d+)(?:-(\d+))?", " ".join(rows))
        for node in range(int(first), int(last or first) + 1)
    ]
    assert sorted(named) == [*range(nodes)]


@pytest.mark.slow
def test_a_deadlock_says_what_the_nodes_wait_for() -> None:
    trace = by_name()["dead zone"].trace()
    assert "against the primary" in opening(trace)
    assert "waits forever" in texts(trace, "name")


@pytest.mark.slow
def test_the_page_opens_with_the_picture_and_then_the_cause() -> None:
    body = poqi_traces.html(by_name()["no lock"].trace()).partition("</h1>")[2].strip()
    picture, _, rest = body.partition("</svg>")
    assert picture.startswith("<svg")
    assert "despite its lock" in picture
    assert rest.strip().startswith("<p>Node 1 lied")
