"""Answer clients once enough nodes have signed, and cache the answers.

Each node signs the labels of a batch and sends them to its peers.  A client gets a certificate once
f+1 nodes have signed the same labels, as one of them must be honest.
"""

import asyncio
import math
import time
from collections.abc import Container, Iterable, Mapping, Sequence
from typing import NamedTuple

from nacl.signing import SigningKey

from poqi_cluster.certificate import TIES, Certificate, answer_bytes, has_signed, result_hash
from poqi_cluster.inputs import request_of as request_of
from poqi_cluster.members.node_folder import NodeFolder
from poqi_cluster.network.message_format import AnswerFrame, BatchPart, WireError

_PROVISIONAL = 2.0
"""Seconds for which a node caches an answer that may still change."""

_MOST_REMEMBERED = 1_000
"""Maximum number of requests whose answers are cached for clients that ask again."""


class _WaitingClients(NamedTuple):
    """Clients that have sent the same inputs, and wait for the same answer."""

    inputs: int
    certificate: asyncio.Future[Certificate]
    signatures: dict[int, tuple[int, tuple[bytes, ...], bytes]]
    """Node number -> (first input number of the batch, result hash of each request in the batch,
    that node's signature on both)."""
    clients: int = 0


class ClientAnswers:
    """Store of one node's waiting clients, and of the signed answers for them."""

    def __init__(self, folder: NodeFolder, undecided: Container[bytes]) -> None:
        """Create an empty store.

        ``undecided`` contains the hashes of the requests that the nodes have not decided yet.
        """
        self._cluster = folder.cluster
        self._number = folder.number
        self._key = SigningKey(folder.key)
        self._undecided = undecided
        self._clients: dict[bytes, _WaitingClients] = {}
        self._remembered: dict[bytes, tuple[AnswerFrame, float]] = {}
        """Answer cache: request hash -> (answer, expiry time)."""

    def sign(
        self,
        sample: int,
        parts: Sequence[BatchPart],
        decided: Mapping[int, int],
        ties: Container[int] = (),
        extra: Iterable[tuple[bytes, tuple[int | None, ...]]] = (),
    ) -> AnswerFrame:
        """Sign the labels of a decided batch, and return the frame for the peers.

        Args:
            sample: the number of the first input of the batch.
            parts: the requests of the batch.
            decided: input number -> label, for the inputs that got one.
            ties: the numbers of the inputs whose vote was tied.
            extra: what else to sign, such as the protocol state (:func:`.state_to_sign`).
        """
        answers: list[tuple[bytes, tuple[int | None, ...]]] = []
        first, tied = sample, list[int]()
        for index, part in enumerate(parts):
            inputs = range(first, first + part.inputs)
            answers.append((part.request, tuple(map(decided.get, inputs))))
            for one in inputs if ties else ():
                tied += (index, one - first) if one in ties else ()
            first += part.inputs
        answers += [(TIES, tuple(tied)), *extra]
        signed = answer_bytes(self._cluster, sample, [result_hash(*one) for one in answers])
        return AnswerFrame(sample, tuple(answers), self._key.sign(signed).signature)

    def remember(self, answer: AnswerFrame, final: Iterable[bytes], *, is_whole: bool) -> None:
        """Cache the node's own answer to a batch, for clients that ask again.

        Args:
            answer: the answer to all requests of the batch.
            final: the hashes of the requests to cache.  The caller must leave out any request on
                which the nodes will vote again.
            is_whole: True if all models have voted.  If False, an input that got no label might get
                one next time, so its request is cached only briefly.
        """
        soon = time.monotonic() + _PROVISIONAL
        labels = dict(answer.answers)
        for name in final:
            holds_until = math.inf if is_whole or None not in labels[name] else soon
            self._remembered[name] = answer, holds_until
        while len(self._remembered) > _MOST_REMEMBERED:
            del self._remembered[next(iter(self._remembered))]

    def expire_soon(self) -> None:
        """Make all cached answers expire soon, since the node's model may have changed."""
        soon = time.monotonic() + _PROVISIONAL
        self._remembered = {name: (answer, soon) for name, (answer, _) in self._remembered.items()}

    def remembered(self, request: bytes) -> AnswerFrame | None:
        """Return the cached answer to a request, or None if there is none or it has expired."""
        answer, holds_until = self._remembered.get(request, (None, 0.0))
        return answer if time.monotonic() < holds_until else None

    def awaited(self) -> list[bytes]:
        """Return the hash of each request whose clients still wait for an answer."""
        return list(self._clients)

    def wait(self, request: bytes, inputs: int) -> asyncio.Future[Certificate]:
        """Add a client that waits for an answer, and return a future with the answer's certificate.

        ``request`` is the hash that identifies the client's request.
        """
        if request not in self._clients:
            future = asyncio.get_running_loop().create_future()
            self._clients[request] = _WaitingClients(inputs, future, {})
        waiting = self._clients[request]
        self._clients[request] = waiting._replace(clients=waiting.clients + 1)
        return waiting.certificate

    def take_over(self, request: bytes, before: "ClientAnswers") -> None:
        """Take over the clients that still wait for an answer to ``request``.

        ``before`` is the store that held these clients in the previous epoch.
        """
        self._clients[request] = before._clients[request]._replace(signatures={})

    def give_up(self, certificate: asyncio.Future[Certificate]) -> bool:
        """Remove a client that has given up; return True if it was the last one for its request."""
        for request, waiting in self._clients.items():
            if waiting.certificate is certificate:
                self._clients[request] = waiting._replace(clients=waiting.clients - 1)
                if waiting.clients == 1:
                    del self._clients[request]
                return waiting.clients == 1
        return False

    def add_signature(self, node: int, answer: AnswerFrame) -> list[BatchPart]:
        """Record which labels a node signed; answer clients once f+1 nodes signed the same labels.

        Returns:
            The requests whose clients have been answered.

        Raises:
            WireError: the signature is wrong.
        """
        indices = {name: index for index, (name, _) in enumerate(answer.answers)}
        wanted = indices.keys() & self._clients.keys()
        if not wanted:
            return []
        cluster, sample = self._cluster, answer.sample
        results = tuple(result_hash(*one) for one in answer.answers)
        signed = answer_bytes(cluster, sample, results)
        if node != self._number and not has_signed(
            cluster.members[node].key, signed, answer.signature
        ):
            raise WireError("it has an answer that its sender has not signed")
        hashes = tuple(result.hex() for result in results)
        ties = dict(answer.answers).get(TIES)
        answered = []
        for name in wanted:
            waiting, labels = self._clients[name], answer.answers[indices[name]][1]
            if len(labels) != waiting.inputs:
                continue
            waiting.signatures[node] = sample, results, answer.signature
            alike = {
                str(other): signature.hex()
                for other, (*what, signature) in sorted(waiting.signatures.items())
                if what == [sample, results]
            }
            is_final = None not in labels or name not in self._undecided
            if is_final and len(alike) > cluster.faults:
                certificate = Certificate(
                    *(labels, sample, indices[name], hashes, alike),
                    epoch=self._cluster.epoch,
                    ties_in_batch=None if ties is None else tuple(one or 0 for one in ties),
                )
                waiting.certificate.set_result(certificate.with_ties())
                del self._clients[name]
                answered.append(BatchPart(name, waiting.inputs))
        return answered
