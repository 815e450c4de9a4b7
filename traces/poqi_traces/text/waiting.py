"""What a node waits for in its view or ballot, and which message that it needs it refuses."""

from collections.abc import Iterable, Iterator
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
from poqi_core.protocols.protocol_choice import leader_of
from poqi_core.step import step
from poqi_traces.text.steps import name_in_words

NOTHING = "nothing"
"""What a finished or crashed node waits for."""


def waits_for(config: Config, state: NodeState) -> str:
    """Name everything that would let a node go on, the usual next step first.

    An example is ``commits (has 2 of 3) or votes against (has 0 of 2)``.
    """
    if finished(config, state):
        return NOTHING
    awaits_input = awaited_sample(state) is not None
    if config.has_broadcast:
        return "its input" if awaits_input else "the end of the round"
    ways = [*(_ways_in_a_ballot if config.has_ballots else _ways_in_a_view)(config, state)]
    if state.decided and config.is_last(state.sample):
        # With stop_after_decision=no, the node stays in its view, and can decide again.
        return f"{NOTHING}, but still takes {_either(ways)}"
    return _either(["its input", *ways] if awaits_input else ways)


def _either(ways: list[str]) -> str:
    *others, last = ways
    return f"{', '.join(others)} or {last}" if others else last


def _ways_in_a_view(config: Config, state: NodeState) -> Iterator[str]:
    """Yield the messages and timers on which a node of the published protocol goes on."""
    readings, log = config.readings, state.log
    is_primary, has_input = state.node == config.primary(state.view), state.prediction is not None
    votes = _lacking("votes against", log.objectors.bit_count(), config.objections_needed)
    if log.objected:
        yield votes
    if has_input:
        yield from (_before_commit_as_primary if is_primary else _before_commit)(config, state)
    # A node counts commits and votes whatever it has sent itself, and even without its input.
    if is_primary or readings.decide == "commits":
        undecided = (tally for tally in log.commits if tally.label not in log.decided)
        yield _lacking("commits", _most(undecided), config.quorum)
    else:
        yield "a decision"
    if not log.objected and (not is_primary or readings.primary_hears_view_change == "yes"):
        yield votes
    if has_input and not is_primary and not log.objected:
        if config.votes_on_other_views:
            yield "a proposal of another view"
        if readings.timeout == "vote":
            yield "its timeout"


def _before_commit_as_primary(config: Config, state: NodeState) -> Iterator[str]:
    log = state.log
    if not log.prepared:
        yield _lacking("predictions", len(log.collected), config.collect or config.nodes)
        if config.collect is None:
            yield "the end of its collection"
    elif not log.committed and config.readings.primary_commit_counts == "yes":
        yield _lacking_prepares(config, state)


def _before_commit(config: Config, state: NodeState) -> Iterator[str]:
    log = state.log
    if not log.heard and not log.objected:
        yield "a proposal"
    if log.committed:
        return
    if log.agreed and not log.objected and not log.prepared:
        yield "the primary's prepare"
    if config.readings.commit_needs_prepare == "no" or (log.prepared and not log.objected):
        yield _lacking_prepares(config, state)


def _lacking_prepares(config: Config, state: NodeState) -> str:
    log, takes_any = state.log, config.readings.commit_needs_prepare == "no"
    useful = (
        one for one in log.prepares if takes_any or (one.label, one.final_label) in log.prepared
    )
    return _lacking("prepares", _most(useful), config.quorum)


def _ways_in_a_ballot(config: Config, state: NodeState) -> Iterator[str]:
    """Yield the messages and timers on which a node with ballots goes on."""
    if state.prediction is None:
        yield "a decision proof"
        return
    log = state.ballots
    needed, words = next_in_ballot(config, state)
    yield words
    if needed is EvidencePrepare and log.candidate is not None:
        yield _lacking("commits", log.candidate.commits.bit_count(), config.quorum)
    yield "a decision proof"
    later = sum(change.ballot > log.ballot for change in log.changes)
    yield _lacking("changes to a later ballot", later, config.nodes_to_follow)
    if config.readings.timeout == "ballot" and has_begun(config, log):
        yield "its timeout"


def _most(tallies: Iterable[Tally]) -> int:
    return max((tally.senders.bit_count() for tally in tallies), default=0)


def _lacking(messages: str, present: int, needed: int) -> str:
    return f"{messages} (has {present} of {needed})"


def next_in_ballot(config: Config, state: NodeState) -> tuple[type[Message], str]:
    """Return the kind of message that a node needs next in its ballot, and the words for that."""
    log, candidate = state.ballots, state.ballots.candidate
    if candidate is not None and candidate.committed:
        return EvidenceCommit, _lacking("commits", candidate.commits.bit_count(), config.quorum)
    if candidate is not None:
        return EvidencePrepare, _lacking("prepares", candidate.prepares.bit_count(), config.quorum)
    if not has_begun(config, log):
        return BallotChange, _lacking("ballot changes", len(log.changes), config.quorum)
    if leader_of(config, state, log.ballot) == state.node:
        return (
            SignedPrediction,
            f"evidence to propose (has {counted(len(log.collected), 'prediction')})",
        )
    return Proposal, "a proposal"


def refusal(config: Config, state: NodeState, arrived: Iterable[Received]) -> str:
    """Say which message a node refuses of those that it needs next in a ballot; empty if none.

    A run lists no event without an effect, so the messages that have ``arrived`` are tried again.
    """
    awaited, _ = next_in_ballot(config, state)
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
