"""Defer liars' votes until they can complete a quorum.

Votes are prepares and commits.  A node only counts them until they form a quorum, so nothing is
lost by delaying a liar's vote until it can complete a quorum.  The search then has fewer states
(``docs/reductions.md``, section 4).
"""

from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Commit, EvidenceCommit, EvidencePrepare, Prepare
from poqi_core.messages.prediction import label_of
from poqi_core.node.counted_messages import senders
from poqi_core.node.state import NodeState


def can_wait(config: Config, faulty: int, state: NodeState, event: Received) -> bool:
    """Return whether ``event`` is a vote that falls short of a quorum even if all liars join it.

    ``faulty`` is a bit mask of the faulty nodes, and ``state`` is the receiver's state.  Only
    prepares and commits count as votes.
    """
    message, log = event.message, state.log
    match message:
        case Prepare() if message.view == state.view:
            counted = senders(log.prepares, message.label, label_of(message.final))
        case Commit() if message.view == state.view:
            final = label_of(message.final)
            counted = senders(log.commits, final, final)
        case EvidencePrepare() | EvidenceCommit():
            candidate, ballot = state.ballots.candidate, (state.sample, state.ballots.ballot)
            if candidate is None or ballot != (message.sample, message.ballot):
                return False
            if candidate.evidence != message.evidence:
                return False
            by_kind = isinstance(message, EvidencePrepare)
            counted = candidate.prepares if by_kind else candidate.commits
        case _:
            return False
    return (counted | faulty).bit_count() < config.quorum
