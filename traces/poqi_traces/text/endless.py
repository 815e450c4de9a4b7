"""Why nobody decides in a partially synchronous run that never ends.

Each sentence says what the steps of the loop show: where nodes stay, and how far each ballot gets.
"""

from collections.abc import Iterator, Sequence

from poqi_common.words import counted, inflected, joined
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    BallotChange,
    EvidenceCommit,
    EvidencePrepare,
    Proposal,
)
from poqi_core.node.state import NodeState, finished, has_begun
from poqi_core.node.step_outputs import Send
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.runs.endless_runs import steps_of_loop
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Run
from poqi_traces.text.waiting import refusal
from poqi_traces.text.words import node_names
from poqi_traces.trace import Trace

_AboutBallot = BallotChange | Proposal | EvidencePrepare | EvidenceCommit


def why_endless(trace: Trace, executed: Sequence[ExecutedStep]) -> str:
    """Say why the nodes that are furthest behind never decide their sample."""
    run, states = trace.run, trace.snapshots[-1].nodes
    repeated = executed[len(executed) - len(steps_of_loop(run)) :]
    sample = min(state.sample for state in states.values())
    waiting = [state for state in states.values() if state.sample == sample]
    ahead = [node for node, state in states.items() if state.sample > sample]
    sentences = []
    if ahead:
        late = node_names([state.node for state in waiting])
        who = node_names(ahead).capitalize()
        sentences.append(f"{who} decided sample {sample}, but no proof makes {late} decide.")
    moving = {step.after.node for step in repeated if enters_ballot(step)}
    sentences += _staying(run, [one for one in waiting if one.node not in moving], repeated)
    sentences += _ballots(run, sample, executed, repeated)
    sentences += _refusals(run, executed, last_states(trace, executed))
    return " ".join(sentences)


def last_states(trace: Trace, executed: Sequence[ExecutedStep]) -> list[NodeState]:
    """Return each undecided node as it leaves a ballot in the loop, or else as it stays forever."""
    run = trace.run
    repeated = executed[len(executed) - len(steps_of_loop(run)) :]
    leaving = [step.before for step in repeated if enters_ballot(step)]
    moving = {state.node for state in leaving}
    last = trace.snapshots[-1].nodes.values()
    staying = (state for state in last if state.node not in moving)
    return [*leaving, *(state for state in staying if not finished(run.config, state))]


def arrivals(node: int, executed: Sequence[ExecutedStep]) -> Iterator[Received]:
    """Yield the messages that honest nodes send to ``node`` once the network is timely."""
    for (sender, _, time), _, _, outputs, _ in executed:
        for output in outputs if time else ():
            if isinstance(output, Send) and node in output.recipients:
                yield Received(sender, output.message)


def _refusals(
    run: Run, executed: Sequence[ExecutedStep], states: Sequence[NodeState]
) -> Iterator[str]:
    """Yield a sentence for each reason why nodes refuse a message that they wait for."""
    alike: dict[str, set[int]] = {}
    for state in states:
        if what := refusal(run.config, state, arrivals(state.node, executed)):
            alike.setdefault(what, set()).add(state.node)
    for what, nodes in alike.items():
        verb = "refuses" if len(nodes) == 1 else "refuse"
        yield f"{node_names(sorted(nodes)).capitalize()} {verb} {what}."


def enters_ballot(step: ExecutedStep) -> bool:
    """Return whether a node leaves its ballot for a higher one in ``step``."""
    return step.after.ballots.ballot > step.before.ballots.ballot


def _senders(
    steps: Sequence[ExecutedStep], kind: type[_AboutBallot], sample: int, ballot: int
) -> set[int]:
    """Return the honest nodes that send a message of that kind, sample and ballot."""
    return {
        step.delivery.node
        for step in steps
        for output in step.outputs
        if isinstance(output, Send) and isinstance(output.message, kind)
        if (output.message.sample, output.message.ballot) == (sample, ballot)
    }


def _staying(
    run: Run, states: Sequence[NodeState], repeated: Sequence[ExecutedStep]
) -> Iterator[str]:
    """Yield a sentence for each group of nodes that never leave their ballot."""
    alike: dict[str, list[int]] = {}
    for state in states:
        log = state.ballots
        if state.prediction is None:
            what = "without taking an input"
        elif has_begun(run.config, log):
            what = f"in ballot {log.ballot}, which no timeout ends"
        else:
            resends = state.node in _senders(repeated, BallotChange, state.sample, log.ballot)
            what = (
                f"in ballot {log.ballot} with {counted(len(log.changes), 'ballot change')} "
                f"(a quorum is {run.config.quorum}), and "
                + ("resending does not help" if resends else "nothing is sent again")
            )
        alike.setdefault(what, []).append(state.node)
    for what, nodes in alike.items():
        yield f"{node_names(nodes).capitalize()} {'waits' if len(nodes) == 1 else 'wait'} {what}."


def _ballots(
    run: Run, sample: int, executed: Sequence[ExecutedStep], repeated: Sequence[ExecutedStep]
) -> Iterator[str]:
    """Yield a sentence for each way in which the ballots that nodes leave in the loop fail."""
    left = {
        step.before.ballots.ballot: step.before
        for step in repeated
        if step.before.sample == sample and enters_ballot(step)
    }
    alike: dict[str, list[str]] = {}
    for ballot in sorted(left):
        alike.setdefault(_failure(run, left[ballot], executed), []).append(str(ballot))
    for what, ballots in alike.items():
        yield f"In {'ballot' if len(ballots) == 1 else 'ballots'} {joined(ballots)}, {what}."


def _failure(run: Run, state: NodeState, executed: Sequence[ExecutedStep]) -> str:
    """Say how far the ballot of ``state`` gets before nodes leave it."""
    quorum, sample, ballot = run.config.quorum, state.sample, state.ballots.ballot
    prepared = len(_senders(executed, EvidencePrepare, sample, ballot))
    committed = len(_senders(executed, EvidenceCommit, sample, ballot))
    if committed:
        return f"the commits of {counted(committed, 'honest node')} lead to no decision"
    if prepared >= quorum:
        return (
            f"{counted(prepared, 'honest node')} {inflected(prepared, 'prepares', 'prepare')}, but "
            "none commits"
        )
    if leader_of(run.config, state, ballot) not in run.honest:
        return "the leader is faulty"
    if not _senders(executed, Proposal, sample, ballot):
        return "the honest leader proposes nothing"
    return (
        f"the honest leader's proposal gets {counted(prepared, 'prepare')} (a quorum is {quorum})"
    )
