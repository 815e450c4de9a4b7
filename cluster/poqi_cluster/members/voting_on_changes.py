"""Vote on a membership change, and prove to others that it was accepted.

Accepting a change is the last decision of an epoch.  Each node collects f+1 signatures as proof,
sends the proof to its peers, and restarts with the new members (:mod:`.service`).
"""

import asyncio
from collections.abc import Callable, Sequence
from functools import partial

from poqi_cluster.certificate import Certificate
from poqi_cluster.errors import ClusterError
from poqi_cluster.members.node_folder import NodeFolder
from poqi_cluster.members.proof_of_change import EpochLink
from poqi_cluster.members.valid_changes import ACCEPTED, approved_cluster, change_request
from poqi_cluster.models.model_process import Labels
from poqi_cluster.network.message_format import StateFrame
from poqi_cluster.node.answers_for_clients import ClientAnswers
from poqi_cluster.node.core_and_journal import CoreAndJournal
from poqi_core.messages.prediction import ABSTAINS

SENDING_LAST_MESSAGES = 0.05
"""Seconds for which connections stay open after a membership change, so that the last messages
arrive."""


class VotesOnChanges:
    """Votes of a node on membership changes, and the proof of an accepted change."""

    def __init__(
        self,
        folder: NodeFolder,
        core: CoreAndJournal,
        answers: ClientAnswers,
        wake: Callable[[], object],
    ) -> None:
        """Set up a node's voting on membership changes.

        ``wake`` is called as soon as enough nodes have signed the decision about a change.
        """
        self._cluster, self._number = folder.cluster, folder.number
        self._core, self._answers, self._wake = core, answers, wake
        self._certificates: dict[bytes, asyncio.Future[Certificate]] = {}
        """A future for each proposed change, keyed by the hash of the change.

        The future resolves to a certificate once enough nodes have signed the decision.
        """

    def vote(self, name: bytes, change: bytes) -> Labels:
        """Return this node's vote on a membership change: :data:`.ACCEPTED`, or -1 to abstain."""
        try:
            approved_cluster(self._cluster, change)
        except ClusterError:
            return (ABSTAINS,)
        if name != change_request(change)[0]:
            return (ABSTAINS,)
        self._core.changes[name] = change
        self._wait(name)
        return (ACCEPTED,)

    def _wait(self, name: bytes) -> None:
        known = self._certificates.get(name)
        if known is None or (known.done() and known.result().labels != (ACCEPTED,)):
            self._certificates[name] = self._answers.wait(name, 1)
            self._certificates[name].add_done_callback(lambda _: self._wake())

    def resume(self) -> None:
        """Resume collecting signatures if the node accepted a change before it restarted."""
        name = self._decided()
        own = None if name is None else self._answers.remembered(name)
        if name is not None and own is not None:
            self._wait(name)
            self._core.after_flush.append(partial(self._answers.add_signature, self._number, own))

    def _decided(self) -> bytes | None:
        """Return the hash of the accepted membership change, or None if there is none."""
        if self._core.change_decision is None:
            return None
        sample, _, parts, labels = self._core.change_decision
        for part in parts:
            if labels.get(sample) == ACCEPTED and part.request in self._core.changes:
                return part.request
            sample += part.inputs
        return None

    def proof(self) -> Sequence[EpochLink]:
        """Return a tuple with the proof of the accepted change; empty until enough nodes sign."""
        name = self._decided()
        certificate = None if name is None else self._certificates.get(name)
        if name is None or certificate is None or not certificate.done():
            return ()
        state = StateFrame.of(self._core.state)
        return (EpochLink(self._core.changes[name], state, certificate.result()),)
