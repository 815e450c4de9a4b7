"""Nobody is accused of what edited rules do themselves."""

import inspect
import json
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

import poqi_traces
from poqi.main import main
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import NodePrediction
from poqi_core.misbehaviour import convictions
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import FAULTS
from poqi_core.runs.run import Delivery, Run
from poqi_traces.blame import signed_messages
from poqi_traces.itf.legacy_steps import recorded_steps
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.written_edits import COMMIT, VOTE, applied, send_one_more, write_edits
from tests.soaking import scaled
from tests.traces.helpers import trace_runs

pytestmark = pytest.mark.slow

PREDICTION = "NodePrediction(node.id, node.label, node.state.view, _named_sample(node))"
PROPOSAL = "    _prepare_if_collected(node)"


def test_written_edits_get_no_node_convicted_that_ran_them() -> None:
    source, kinds = inspect.getsource(published), {"sends-more": send_one_more}
    edits = [one for sent in (COMMIT, VOTE, PREDICTION) for one in write_edits(source, sent, kinds)]
    outcomes = set()
    for seed, written in enumerate(Random(0).sample(edits, scaled(ci=24, soak=len(edits)))):
        question = trace_runs.question(PAPER, "?AAB" if seed % 2 else "AAA?", "rounds", "agreement")
        question = replace(question, fault=FAULTS["byzantine" if seed % 3 else "crash"])
        with applied(written):
            trace = poqi_traces.record(random_run(question, seed, 0).run, None)
            signed = signed_messages(trace.run, poqi_traces.replay(trace))
            accused = {one.node for one in poqi_traces.blame(trace)}
        by_the_list = {one.node for one in convictions(trace.run.config, signed)}
        fits = by_the_list.isdisjoint(trace.run.running)
        assert accused == (by_the_list if fits else set()), written.name
        # The shipped code has only the file, which lacks the messages that never arrived.
        known = signed_messages(trace.run, recorded_steps(trace).steps)
        if any(one.node in trace.run.running for one in convictions(trace.run.config, known)):
            assert poqi_traces.blame(trace) == (), written.name
        outcomes.add((fits, bool(by_the_list.difference(trace.run.running))))
    assert outcomes >= {(True, True), (False, True), (False, False)}


def test_a_node_that_may_crash_has_run_the_rules_too(monkeypatch) -> None:
    edit(monkeypatch, published, "propose_if_primary", PROPOSAL, f"    node.send({PREDICTION})")
    start = Delivery(0, Sample(0, 0)), Delivery(1, Sample(0, 0))
    arrives = Delivery(1, Received(0, NodePrediction(0, 0, 0)), 1)
    others = Delivery(2, Sample(0, 0)), Delivery(3, Sample(0, 0))
    predicted = (dict.fromkeys((1, 2, 3), 0),)
    steps = (*start, *others, arrives)
    run = Run(Config(4, 1, samples=1), "rounds", 0, (1, 2, 3), predicted, steps)
    trace = poqi_traces.record(replace(run, fault=FAULTS["crash"]), None)
    signed = signed_messages(trace.run, poqi_traces.replay(trace))
    assert [one.node for one in convictions(run.config, signed)] == [0]
    assert poqi_traces.blame(trace) == ()


@pytest.fixture
def forged_final(tmp_path: Path, monkeypatch, capsys):
    """Return a function from a command to what it says of a run whose primary provably lies."""
    monkeypatch.chdir(tmp_path)
    found = trace_runs.by_name()["forged final"]

    def ask(*command: str) -> str:
        trace = poqi_traces.record(found.trace().run, found.trace().violation.property)
        Path("out.itf.json").write_text(poqi_traces.write(trace), encoding="utf-8")
        assert main([*command, "out.itf.json"]) == 0
        return " ".join(capsys.readouterr().out.split())

    return ask


def test_a_liar_is_not_convicted_by_a_list_that_accuses_an_honest_node(forged_final, monkeypatch):
    deed = "sent a final decision that is not its label"
    assert deed in forged_final("show")
    assert json.loads(forged_final("blame", "--json"))["fits_rules"]
    claim = "        node.send(answer, only=node.primary)"
    also = "        node.send(PrePrepare(node.id, 0, 0, node.reward, 0), only=node.primary)"
    edit(monkeypatch, published, "on_preprepare", claim, f"{claim}\n{also}")
    assert deed not in forged_final("show")
    said = forged_final("blame")
    assert "convicts nobody This command does not fit the rules of paper (edited)." in said
    assert "cannot be judged" in said
    assert "at fault" not in said
    fields = json.loads(forged_final("blame", "--json"))
    assert (fields["fits_rules"], fields["accused"], fields["proofs"]) == (False, [], [])


def test_a_conviction_under_edited_rules_names_its_premise(forged_final, monkeypatch) -> None:
    assert "blame-soundness" not in forged_final("blame")
    edit(monkeypatch, published, "propose_if_primary", PROPOSAL, f"    assert node\n{PROPOSAL}")
    said = forged_final("blame")
    assert "convicts node 0" in said
    assert "--property blame-soundness" in said
