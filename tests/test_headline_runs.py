"""README's runs need no forged prepare, and no answer to the proposal of another view."""

import shlex
from collections.abc import Iterator

import pytest

import poqi_traces
from poqi.main import main
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Prepare, PrePrepare
from poqi_core.node.state import finished
from poqi_core.node.step_outputs import Send


def sent(steps, form: type) -> Iterator[tuple[int, object]]:
    """Yield ``(round, message)`` for the messages of this form that honest primaries send."""
    for delivery, _, _, outputs, _ in steps:
        for message in (one.message for one in outputs if isinstance(one, Send)):
            if isinstance(message, form) and message.primary == delivery.node:
                yield delivery.round, message


def proposals_in_other_views(run, steps) -> Iterator[tuple[int, PrePrepare]]:
    """Yield ``(node, proposal)`` where a node with a sample does not answer a proposal at once."""
    for number, proposal in sent(steps, PrePrepare):
        arrival = Received(proposal.primary, proposal), number + 1
        # In the last round, the proposal can arrive after the violation.
        for node in (
            set(run.honest) - {proposal.primary} if arrival[1] < steps[-1].delivery.round else ()
        ):
            own = [step for step in steps if step.delivery.node == node]
            state = [step.after for step in own if step.delivery.round <= number][-1]
            if not (finished(run.config, state) or arrival in [step.delivery[1:] for step in own]):
                yield node, proposal


def forged_relays(run, steps) -> Iterator[Received]:
    """Yield the relays of liars that an honest primary has not sent in an earlier round."""
    for _, event, number in run.deliveries:
        relay = (
            event.message if isinstance(event, Received) and event.sender in run.faulty else None
        )
        if isinstance(relay, Prepare) and relay.primary in run.honest:
            earlier = [(one.view, one.label) for at, one in sent(steps, Prepare) if at < number]
            if (relay.view, relay.label) not in earlier:
                yield event


@pytest.mark.slow
def test_the_runs_give_the_authors_no_easy_objection(tmp_path, capsys, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    assert main(["compare", "--paper"]) == 0
    lines = capsys.readouterr().out.splitlines()
    agreement, order, participation = (
        line[7:] for line in lines if line.startswith("  poqi check")
    )
    witness = "certify -f 2 --profile paper --samples 40 --witness 36"
    for command in agreement, order, witness, participation:
        file = tmp_path / "run.json"
        assert main([*shlex.split(command), "--workers", "1", "--trace", str(file)]) == 1
        trace = poqi_traces.read(file)
        steps = poqi_traces.replay(trace)
        assert [*forged_relays(trace.run, steps)] == [], command
        assert any(proposals_in_other_views(trace.run, steps)) == (command == participation)
