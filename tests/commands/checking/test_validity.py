"""The paper's validity: the network keeps it by assumption, and a lost proposal violates it."""

import json
import shlex
from random import Random

import pytest

import poqi_traces
from poqi.main import main
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.question import Question
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import PrePrepare
from poqi_core.properties import VALIDITY
from tests.soaking import scaled


def result_of(options: str, capsys) -> dict:
    main(["check", "-n", "4", "-f", "1", *shlex.split(options), "--workers", "1", "--json"])
    return json.loads(capsys.readouterr().out)["results"][0]


@pytest.mark.parametrize(
    "options",
    [
        "--network rounds --samples 2",
        "--network rounds --fault crash",
        "--network asynchronous",
        "--network lossy --partition 0/1,2,3 --faulty-nodes 0",
    ],
)
def test_it_holds_by_assumption_where_no_honest_message_is_lost(options, capsys) -> None:
    result = result_of(f"{options} --property validity", capsys)
    assert (result["verdict"], result["vacuous"], result["engine"]) == ("holds", False, "assumed")
    assert "the network's assumption" in result["reason"]


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("loss", ["--losses 1", "--partition 0,1/2,3"])
def test_a_lost_proposal_violates_it(loss, tmp_path, capsys) -> None:
    file = tmp_path / "run.json"
    options = f"--network lossy {loss} --predictions AAAA --property validity --trace {file}"
    assert result_of(options, capsys)["verdict"] == "violated"
    assert main(["trace", "replay", str(file)]) == 0
    trace = poqi_traces.read(file)
    assert trace.violation.property == "validity"
    events = [one.event for one in trace.run.deliveries if one.node in trace.violation.nodes]
    assert not any(isinstance(getattr(event, "message", None), PrePrepare) for event in events)


@pytest.mark.slow  # Runs a search.
def test_a_run_violates_it_exactly_if_a_node_misses_the_proposal() -> None:
    question = Question(
        4, 1, network="lossy", losses=1, predictions=parse_patterns("AAAB"), views=1
    )
    verdicts = set()
    for seed in range(scaled(ci=15, soak=60)):
        drawn = run_of(question, next(question.instances()), [VALIDITY], Random(seed))
        reached = {
            node
            for node, event, _ in drawn.run.deliveries
            if isinstance(event, Received) and isinstance(event.message, PrePrepare)
        }
        assert bool(drawn.violated) == (reached != {1, 2, 3}), seed
        verdicts.add(bool(drawn.violated))
    assert verdicts == {False, True}


@pytest.mark.slow  # Runs a search.
def test_without_a_lost_proposal_in_random_runs_it_is_undetermined(capsys) -> None:
    options = "--network lossy --partition 0,1/2,3@rounds=9 --predictions AAAA --property validity"
    assert result_of(options, capsys)["verdict"] == "undetermined"


@pytest.mark.slow
def test_an_earlier_trace_of_validity_replays_as_participation(tmp_path, capsys) -> None:
    file = tmp_path / "run.json"
    case = "--network asynchronous --predictions AABB"
    result_of(f"{case} --property participation --first --trace {file}", capsys)
    file.write_text(file.read_text("utf-8").replace("participation", "validity"), "utf-8")
    assert main(["trace", "replay", str(file), "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["property"] == "participation"
