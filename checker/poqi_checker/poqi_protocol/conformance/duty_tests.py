"""The two parts of the duties that CPython checks: the initial states, and a full buffer."""

from poqi_checker.poqi_protocol.conformance.obligations import STEP_MODULE, first_failure, replaced
from poqi_checker.poqi_protocol.conformance.summaries import HANDLE, of_first_state
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_core.config import Config
from poqi_core.messages.events import BallotTimeOut, Event, Received
from poqi_core.messages.message_types import (
    EvidenceCommit,
    EvidencePrepare,
    Proposal,
    SignedPrediction,
)
from poqi_core.node.node_in_step import Node
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.rule_names import Clause
from poqi_core.node.state import initial
from poqi_core.step import step


def wrong_first_state(config: Config) -> ForbiddenStep | None:
    """Return an initial state that is not among those from which the duties are proved."""
    for node in range(config.nodes):
        state = initial(config, node)
        if (failure := first_failure(of_first_state(config, state))) is not None:
            return ForbiddenStep(config, state, (), f"{failure} in its initial state")
    return None


def unfinished_retries(config: Config) -> ForbiddenStep | None:
    """Return a step that leaves a message in a full buffer, though the rules take each one.

    They take only the last message of the buffer, so that each needs a round of its own.
    """

    def handle(node: Node, event: Event) -> Reason | None:
        if isinstance(event, Received) and event != node.state.early[-1]:
            return Reason.EARLY
        node.applies(Clause.EARLY)
        return None

    early = []
    for peer in range(1, config.nodes):
        messages = SignedPrediction(peer, 0, 0), Proposal(peer, 0, 0, (), None)
        votes = EvidencePrepare(peer, 0, 0, ()), EvidenceCommit(peer, 0, 0, ())
        early += [Received(peer, message) for message in (*messages, *votes)]
    state = initial(config, 0)._replace(early=tuple(early))
    with replaced(STEP_MODULE, HANDLE, handle):
        after, _ = step(config, state, BallotTimeOut(0, 0))
    if not after.early:
        return None
    return ForbiddenStep(config, state, (), "does not retry every message of a full buffer")
