"""The slide of a run without end says where the network is timely, the loop, and the obstacle."""

import xml.etree.ElementTree as ElementTree
from dataclasses import replace

import pytest

import poqi_traces
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question, properties_named
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.properties import IN_TRACES
from poqi_core.protocols import hardened
from poqi_core.readings import HARDENED
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS
from poqi_traces.text.titles import title
from tests.traces.helpers.trace_runs import by_name

TERMINATION = properties_named(["termination"])
QUESTION = Question(
    4, 1, HARDENED, PARTIALLY_SYNCHRONOUS, properties=TERMINATION, drawn=True, samples=1
)


def table_of(trace: poqi_traces.Trace) -> str:
    """Return the words on a slide, without the sentences above its table."""
    texts = ElementTree.fromstring(poqi_traces.svg(trace)).iter("{http://www.w3.org/2000/svg}text")
    return " ".join(" ".join(text.text for text in texts if text.get("class") != "summary").split())


def endless(question: Question = QUESTION) -> poqi_traces.Trace:
    drawn = next(run for number in range(100) if (run := random_run(question, 1, number)).violated)
    return poqi_traces.record(drawn.run, "termination", profile="hardened")


@pytest.mark.slow  # Runs a search.
def test_nodes_that_refuse_each_proposal_keep_changing_ballots(monkeypatch) -> None:
    monkeypatch.setattr(hardened, "_on_proposal", lambda node, message: Reason.INVALID_LOCK)
    trace = endless()
    table, refusal = table_of(trace), f"the proposal, as {Reason.INVALID_LOCK.value}"
    places = [table.index(words) for words in ("time 0", "from time 1 on", "the loop")]
    assert places == sorted(places)
    assert table.count("the loop ballot") == 4
    # Three honest leaders are each refused by the two other honest nodes.
    assert table.count(f"refuses {refusal}") == 6
    assert table.count("waits for prepares (has 1 of 3)") == 3
    assert table.count("waits for a proposal") == 3
    assert "forever" not in table
    assert f"refuse {refusal}" in " ".join(poqi_traces.show(trace).split())


@pytest.mark.slow  # Runs a search.
def test_nodes_that_do_not_resend_wait_for_what_was_lost(monkeypatch) -> None:
    monkeypatch.setattr(hardened, "_repeat_messages", lambda node: None)
    trace = endless()
    table = table_of(trace)
    assert "deadlock nothing happens any more" in table
    assert "waits forever for ballot changes (has" in table
    assert "the loop" not in table
    assert "refuses" not in table
    assert "lost before the network became timely" in " ".join(poqi_traces.show(trace).split())


@pytest.mark.slow
def test_a_deadlock_of_the_published_protocol_says_what_each_node_lacks() -> None:
    table = table_of(by_name()["dead zone"].trace())
    assert "waits forever for votes against (has" in table
    assert "waits forever for predictions (has" in table
    assert "waits forever for the primary's prepare" in table


@pytest.mark.parametrize("name", [entry.name for entry in IN_TRACES])
def test_no_title_is_the_name_of_a_property(name: str) -> None:
    trace = by_name()["two words"].trace()
    words = title(replace(trace, breach=trace.breach._replace(property=name)))
    assert name not in words.lower()
    assert "violated" not in words
