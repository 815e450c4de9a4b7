"""What a node waits for in its view or ballot, and which message of that kind it refuses."""

from collections.abc import Iterable
from dataclasses import replace

from poqi_common.words import counted
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    BallotChange,
    DecisionProof,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    Proposal,
    SignedPrediction,
)
from poqi_core.node.counted_messages import Tally
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.state import NodeState, awaited_sample, finished, has_begun
from poqi_core.node.step_outputs import IgnoredEvent
from poqi_core.step import step
from poqi_traces.text.steps import name_in_words

NOTHING = "nothing"
"""What a finished or crashed node waits for."""


def waits_for(config: Config, state: NodeState) -> str:
    """Say what a node lacks for its next step, such as ``prepares (has 2 of 3)``."""
    if finished(config, state) or (state.decided and config.is_last(state.sample)):
        return NOTHING
    if awaited_sample(state) is not None:
        return "its input"
    if config.has_broadcast:
        return "the end of the round"
    return _in_a_ballot(config, state)[1] if config.has_ballots else _in_a_view(config, state)


def _in_a_view(config: Config, state: NodeState) -> str:
    log = state.log
    if not log.heard and not log.objected:
        return "a proposal"
    if log.objected:
        return _lacking("votes against", log.objectors.bit_count(), config.objections_needed)
    if log.committed:
        is_counting = config.readings.decide == "commits" or state.node == config.primary(
            state.view
        )
        return (
            _lacking("commits", _most(log.commits), config.quorum) if is_counting else "a decision"
        )
    if log.prepared and state.node == config.primary(state.view):
        if config.readings.primary_commit_counts == "no":
            return _lacking("commits", _most(log.commits), config.quorum)
    if log.prepared:
        return _lacking("prepares", _most(log.prepares), config.quorum)
    if state.node == config.primary(state.view):
        return _lacking("predictions", len(log.collected), config.collect or config.nodes)
    return "the primary's prepare"


def _most(tallies: Iterable[Tally]) -> int:
    return max((tally.senders.bit_count() for tally in tallies), default=0)


def _lacking(messages: str, present: int, needed: int) -> str:
    return f"{messages} (has {present} of {needed})"


def _in_a_ballot(config: Config, state: NodeState) -> tuple[type[Message], str]:
    """Return the kind of message that a node waits for, and the words for that."""
    log, candidate = state.ballots, state.ballots.candidate
    if candidate is not None and candidate.committed:
        return EvidenceCommit, _lacking("commits", candidate.commits.bit_count(), config.quorum)
    if candidate is not None:
        return EvidencePrepare, _lacking("prepares", candidate.prepares.bit_count(), config.quorum)
    if not has_begun(config, log):
        return BallotChange, _lacking("ballot changes", len(log.changes), config.quorum)
    if config.leader(state.sample, log.ballot) == state.node:
        return (
            SignedPrediction,
            f"evidence to propose (has {counted(len(log.collected), 'prediction')})",
        )
    return Proposal, "a proposal"


def refusal(config: Config, state: NodeState, arrived: Iterable[Received]) -> str:
    """Say which message a node refuses of those that it waits for in a ballot; empty if none.

    A run lists no event without an effect, so the messages that have ``arrived`` are tried again.
    """
    awaited, _ = _in_a_ballot(config, state)
    place = state.sample, state.ballots.ballot
    for event in arrived:
        message = event.message
        about = getattr(message, "sample", None), getattr(message, "ballot", place[1])
        is_proof = isinstance(message, DecisionProof) and message.sample == state.sample
        if is_proof or (isinstance(message, awaited) and about == place):
            # A node that keeps early messages would not tell why it cannot use this one.
            _, outputs = step(replace(config, keep_early=False), state, event)
            if isinstance(outputs[0], IgnoredEvent) and outputs[0].reason is not Reason.DUPLICATE:
                kind = name_in_words(type(message)).replace("-", " ")
                return f"the {kind}, as {outputs[0].reason.value}"
    return ""
