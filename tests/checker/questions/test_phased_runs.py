"""Runs that go phase by phase find mistakes that lie beyond the bounds of the link."""

from collections import Counter
from dataclasses import replace

import pytest

from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.question import Question, properties_named
from poqi_core.messages import quoted_signatures, valid_evidence
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import BallotChange, Proposal
from poqi_core.messages.prediction import Batch
from poqi_core.protocols import hardened
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_traces import read, record, replay, show, write
from tests.checker.helpers.edited_functions import edit

pytestmark = pytest.mark.slow  # Runs a search.


def asking(name: str, nodes: int = 4, faults: int = 1, **options) -> Question:
    options = {"readings": HARDENED, "samples": 1, "drawn": True, **options}
    return Question(nodes, faults, properties=properties_named([name]), **options)


SAME_EVIDENCE = asking("evidence-agreement")
EXPIRED = (
    "log = log._replace(lock=None) if log.lock and ballot > log.lock.ballot + 3 else log; own ="
)
UNANIMOUS = (
    "settle(node, candidate.evidence) if len({one.label for one in candidate.evidence}) == 1 "
    "else _count_commit(node, committed, state.node)"
)
UNSAFE_EDITS = {
    "a lock expires": (SAME_EVIDENCE, hardened, "_change_ballot", "own =", EXPIRED),
    "unanimous evidence skips the commits": (
        SAME_EVIDENCE,
        hardened,
        "_count_prepare",
        "_count_commit(node, committed, state.node)",
        UNANIMOUS,
    ),
    "other inputs begin the ballots afresh": (
        SAME_EVIDENCE,
        hardened,
        "on_sample",
        "prediction=None",
        "prediction=None, ballots=BallotLog()",
    ),
    "only the author of a relay is verified": (
        asking("evidence-agreement", 5, readings=SYNCHRONOUS, network="rounds"),
        quoted_signatures,
        "quoted",
        "in nodes_of(signers)",
        "in [prediction.node]",
    ),
    "a proof needs 2f+1 of nine signers": (
        asking("evidence-agreement", 9, 2),
        valid_evidence,
        "is_quorum",
        "config.quorum",
        "2 * config.faults + 1",
    ),
    "a proposal may add to the locked evidence": (
        SAME_EVIDENCE,
        hardened,
        "_on_proposal",
        "lock.evidence == message.evidence",
        "set(lock.evidence) <= set(message.evidence)",
    ),
    "a node is in evidence twice": (
        asking("decided-validity"),
        valid_evidence,
        "is_valid_evidence",
        "one < other",
        "one <= other",
    ),
    "evidence mixes inputs": (
        asking("decided-validity"),
        valid_evidence,
        "is_valid_evidence",
        "same_inputs(evidence[0].label, signed.label)",
        "True",
    ),
    "an earlier sample counts": (
        asking("agreement", samples=2),
        hardened,
        "on_message",
        "message.sample != state.sample",
        "message.sample > state.sample",
    ),
}


@pytest.mark.parametrize("name", UNSAFE_EDITS)
def test_the_runs_before_a_holds_violate_an_unsafe_edit(name: str, monkeypatch, tmp_path) -> None:
    question, *change = UNSAFE_EDITS[name]
    edit(monkeypatch, *change)
    notice_edits()
    runs = RandomRuns(question, question.properties)
    runs.play(Effort(question).usual_runs, lambda: bool(runs.violations))
    (entry,) = question.properties
    _, run = runs.violations[entry.name]
    file = tmp_path / "run.itf.json"
    file.write_text(write(record(run, entry.name, profile="hardened")), encoding="utf-8")
    trace = read(file)
    replay(trace)
    assert entry.name in show(trace)
    assert violates(run, entry)


def test_the_runs_go_where_the_link_does_not() -> None:
    question, seen = replace(SAME_EVIDENCE, samples=2), Counter[object]()
    for number in range(40):
        drawn = random_run(question, 0, number)
        assert not drawn.violated
        seen["kept messages"] += drawn.run.config.keep_early
        for delivery in drawn.run.deliveries:
            match delivery.event:
                case Sample(_, Batch(_, labels)):
                    seen["batch", len(labels)] += 1
                case Received(_, BallotChange(ballot=ballot)):
                    seen["ballot", ballot] += 1
                case Received(_, Proposal(evidence=evidence)):
                    seen["evidence", len(evidence), len({one.label for one in evidence}) == 1] += 1
    wanted = {"kept messages", ("batch", 1), ("batch", 2), ("ballot", question.nodes + 1)}
    wanted |= {
        ("evidence", size, is_unanimous) for size in (3, 4) for is_unanimous in (False, True)
    }
    assert wanted <= set(+seen)
