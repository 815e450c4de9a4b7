"""Answer clients once enough nodes have signed, and cache the answers.

Each node signs the labels of a batch and sends them to its peers.  A client gets a certificate once
f+1 nodes have signed the same labels, as one of them must be honest.  A request for which too few
models had an answer is decided again, a few times at most.
"""

import asyncio
import math
import time
from collections import Counter
from collections.abc import Collection, Container, Iterable, Iterator
from functools import partial
from statistics import median
from typing import NamedTuple

from nacl.signing import SigningKey

from poqi_cluster.certificate import TIES, Certificate, answer_bytes, result_hash
from poqi_cluster.config import NodeFolder
from poqi_cluster.decision import Answers, DecidedBatch
from poqi_cluster.models.queue import ModelQueue, Request
from poqi_cluster.monitoring.metrics import Counts
from poqi_cluster.network.signatures import has_signed
from poqi_cluster.network.wire import (
    AnswerFrame,
    BatchPart,
    WireError,
    packed,
)
from poqi_cluster.node.replica import CoreAndJournal
from poqi_cluster.node.requests import RequestPool
from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS, labels_of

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

    def sign(self, sample: int, answers: Answers) -> AnswerFrame:
        """Sign the ``answers`` to the batch that begins with ``sample``, for the peers."""
        results = [result_hash(*one) for one in answers]
        signed = answer_bytes(self._cluster, sample, results)
        return AnswerFrame(sample, answers, self._key.sign(signed).signature)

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

    def take_over(self, request: bytes, before: ClientAnswers) -> None:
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


_MOST_TRIES, _MOST_TRIES_IN_PARTS = 3, 5
"""Number of retries after which a node gives up on a request that the models did not answer.

In a retry, the nodes decide the request again.  ``_MOST_TRIES`` applies to ordinary requests.
``_MOST_TRIES_IN_PARTS`` applies to a request that was split into parts because it made a model hang
or crash.
"""


def decide_again(requests: RequestPool, name: bytes, inputs: int, *, answered: bool) -> bool:
    """Schedule a retry of a request in which some inputs got no label; return False to give up.

    Args:
        requests: the requests that the node knows.
        name: the name of the request.
        inputs: the number of inputs in the request, according to the leader.
        answered: True if enough models had an answer for at least one input.  In that case, a
            request that was split into parts is not retried once this node's model has answered.
    """
    request = requests.waiting(name)
    if request is None or len(request.inputs) != inputs:
        return True  # This node does not know what was decided.
    if not _may_try(request, requests.model_queue, answered):
        return False
    request.tries += request.labels is not None
    if request.in_parts:  # Back off: the peers' models may need long for it too.
        requests.back_off(request, 2**request.tries / 2)
    elif not request.needs_no_model:
        request.labels = None
    requests.model_queue.wake()
    return True


def _may_try(request: Request, model_queue: ModelQueue, answered: bool) -> bool:
    if request.is_revived:  # With new retries, this node would revive it at the peer in turn.
        return False
    if request.labels is None:
        return True
    if request.in_parts:
        return not answered and request.tries < _MOST_TRIES_IN_PARTS
    return request.tries < _MOST_TRIES and not model_queue.is_slow(request)


_MOST_DISTANCE = 5
"""Outlier threshold for numeric answers.

Take the distance of each model's answer from the decided number.  A model counts as outvoted if its
distance is more than ``_MOST_DISTANCE`` times the median of these distances.
"""


def _far_from_others(node: int, decision: DecidedBatch) -> Iterator[bool]:
    """Yield, for each numeric answer of ``node``, whether it is far from the decided number.

    Far means more than ``_MOST_DISTANCE`` times the median distance between a model's answer and
    the decided number.  A minority of the models can hardly shift this median.
    """
    said = [labels_of(signed.label) for signed in decision.evidence]
    own = next((labels_of(one.label) for one in decision.evidence if one.node == node), ())
    for sample, (number, *all_numbers) in enumerate(zip(own, *said, strict=False), decision.sample):
        decided = decision.labels.get(sample)
        if number != ABSTAINS and decided is not None:
            distances = (abs(other - decided) for other in all_numbers if other != ABSTAINS)
            yield abs(number - decided) > _MOST_DISTANCE * median(distances)


def _answering(decision: DecidedBatch) -> Counter[bytes]:
    """Count, for each request name, the models that answered at least one input of the request."""
    answers, begins, found = (
        [labels_of(one.label) for one in decision.evidence],
        0,
        Counter[bytes](),
    )
    for part in decision.parts:
        ends = begins + part.inputs
        found[part.request] = sum(
            any(one != ABSTAINS for one in said[begins:ends]) for said in answers
        )
        begins = ends
    return found


_MANY_REQUESTS, _MANY_INPUTS = 3, 10
"""Numbers of requests, or of inputs, in a row without a label that are blamed on the models.  Fewer
may well be a client's mistake."""


_MANY_LATE = 8
"""Number of batches in a row for which a model must be too late, before that is a problem."""


class Unlabelled(NamedTuple):
    """The requests since the last label that too few models have answered, and their inputs."""

    requests: int = 0
    inputs: int = 0

    @property
    def are_many(self) -> bool:
        """Whether the models seem to fail on everything."""
        return self.requests >= _MANY_REQUESTS or self.inputs >= _MANY_INPUTS


class AfterDecision:
    """Handler that updates a node's counters and signs the labels after each decision.

    Attributes:
        counts: the counters of the node since its start.
        has_voted: True if the node's own model had a label for at least one decided input of the
            latest batch.
        missed: the number of other leaders' batches in a row for which the model was too late.
        unlabelled: what has stayed without a label since the last one.
        latest: the time of the latest decision, or of the start.
    """

    def __init__(
        self, number: int, peers: Collection[int], requests: RequestPool, answers: ClientAnswers
    ) -> None:
        self._number, self._peers = number, peers
        self._requests, self._answers = requests, answers
        self.counts = Counts()
        self.has_voted = True
        self.missed = 0
        self.unlabelled = Unlabelled()
        self.latest = time.monotonic()
        requests.dropped = self._note_dropped

    def continue_from(self, before: AfterDecision) -> None:
        """Carry over the counters from ``before``, the previous epoch's handler."""
        self.counts, self.has_voted, self.latest = before.counts, before.has_voted, before.latest
        self.unlabelled, self.missed = before.unlabelled, before.missed

    @property
    def is_always_late(self) -> bool:
        """Whether the others have decided many batches in a row before this model answered."""
        return self.missed >= _MANY_LATE

    def note_lateness(self, config: Config, decision: DecidedBatch, waited: float) -> None:
        """Count a batch for which the model was too late, and start it again after many.

        ``waited`` is the time that the others took.  Call this before :meth:`count_and_sign`.
        """
        queue = self._requests.model_queue
        if config.leader(decision.sample, decision.proof.ballot) == self._number:
            return  # A leader waits for its own model, however slow.
        if any(vote.node == self._number for vote in decision.evidence):
            self.missed = 0
        elif decision.labels and queue.is_too_slow(waited):
            known = (self._requests.waiting(part.request) for part in decision.parts)
            self.missed += any(request and request.labels is None for request in known)
            if self.is_always_late:
                queue.start_again()

    def count_and_sign(
        self, core: CoreAndJournal, decision: DecidedBatch, answers: Answers
    ) -> None:
        """Update the counters after a decision, and send the signed ``answers`` to the peers.

        The peers need this node's signature to answer their own clients.  If models abstained and
        some inputs of a request got no label, the request is retried, within the limits of
        :func:`.decide_again`.
        """
        self._count(core.config, decision)
        evidence, parts = decision.evidence, decision.parts
        if not parts:
            return
        sources = self._requests.sources(parts)
        answer = self._answers.sign(decision.sample, answers)
        data = packed(answer)
        lacking = any(ABSTAINS in labels_of(signed.label) for signed in evidence)
        answering = _answering(decision) if lacking else Counter()
        final = []
        for name, said in answer.answers[: len(parts)]:
            answered = answering[name] >= core.config.nodes_needed
            if lacking and not answered and not decision.labels:
                self._note_unlabelled(name, len(said))
            is_tried_again = (
                lacking
                and None in said
                and decide_again(self._requests, name, len(said), answered=answered)
            )
            if not is_tried_again and self._requests.decide(name, len(said)):
                final.append(name)
        is_whole = not lacking and len(evidence) > len(self._peers)
        self._answers.remember(answer, final, is_whole=is_whole)
        for peer in self._peers:
            core.send((peer,), data, at_once=peer in sources)
        core.after_flush.append(partial(self._answers.add_signature, self._number, answer))

    def _note_unlabelled(self, name: bytes, inputs: int) -> None:
        """Count a request once, however often it is tried, if this node's model has had it."""
        request = self._requests.waiting(name)
        if request is not None and request.labels is not None and len(request.inputs) == inputs:
            self._count_unlabelled(request)

    def _note_dropped(self, request: Request) -> None:
        """Count a request whose clients have given up while this node's model gave no labels."""
        has_label = any(label != ABSTAINS for label in request.labels or ())
        if not has_label and self._requests.model_queue.problem:
            self._count_unlabelled(request)

    def _count_unlabelled(self, request: Request) -> None:
        if not request.is_repeated and not request.needs_no_model:
            before, request.is_repeated = self.unlabelled, True
            self.unlabelled = Unlabelled(before.requests + 1, before.inputs + len(request.inputs))

    def _count(self, config: Config, decision: DecidedBatch) -> None:
        sample, evidence, labels = decision.sample, decision.evidence, decision.labels
        self.counts.decisions += 1
        self.latest = time.monotonic()
        self.counts.labels += len(labels)
        if labels and not decision.changes_members:
            self.unlabelled = Unlabelled()
        self.counts.undecided += len(labels_of(evidence[0].label)) - len(labels)
        own = next((labels_of(one.label) for one in evidence if one.node == self._number), ())
        if not own and not self._requests.model_queue.has_answered:
            own = (ABSTAINS,) * len(labels)  # The model failed, so the node has not voted.
        votes = [(label, labels[one]) for one, label in enumerate(own, sample) if one in labels]
        abstained = sum(label == ABSTAINS for label, _ in votes)
        self.counts.abstained += abstained
        differs = (label not in (ABSTAINS, decided) for label, decided in votes)
        is_far = _far_from_others(self._number, decision)
        self.counts.outvoted += sum(is_far if config.decides_numbers else differs)
        if votes:
            self.has_voted = abstained < len(votes)
