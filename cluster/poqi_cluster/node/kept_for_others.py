"""Keep requests and proofs of decisions for lagging peers, up to a memory limit."""

from collections import deque

from msgspec import msgpack

from poqi_cluster.inputs import read_inputs
from poqi_cluster.models.model_queue import Request
from poqi_cluster.network.message_format import inputs_frame

_MOST, _OVERHEAD = 1 << 26, 350
"""Memory limit in bytes of :class:`KeptForOthers`, and Python's overhead in bytes per entry."""


class KeptForOthers:
    """Cache of requests and proofs of decisions, from which lagging peers catch up.

    The oldest entries are evicted at the memory limit.

    Attributes:
        proofs: the proof of each decided batch, as ``start -> (proof, end)``.  The batch has the
            inputs with numbers in ``range(start, end)``.
        needed_from: the number of the first input that no checkpoint covers yet.  Proofs of batches
            that start at or after this input are not evicted.
    """

    def __init__(self) -> None:
        self.proofs: dict[int, tuple[bytes, int]] = {}
        self.needed_from = 0
        self._requests: dict[bytes, bytes | Request] = {}
        """Requests by their hash, most of them encoded to save memory."""
        # A separate deque, because finding a dict's first key is slow after many deletions.
        self._in_order = deque[bytes | int]()
        """Keys of all entries, oldest first: a request's hash, or a proof's first input number."""
        self.bytes = 0
        """Size in bytes of all requests and proofs that the node keeps."""

    def add_request(self, name: bytes, request: Request) -> None:
        """Keep a request for other nodes that may ask for it."""
        if name not in self._requests:
            packed = msgpack.encode((request.source, request.client, request.frame))
            self._requests[name] = request if request.needs_no_model else packed
            self._add(name)

    def add_proof(self, sample: int, proof: bytes, following: int) -> None:
        """Keep the proof of a decision about a batch.

        ``sample`` is the number of the first input in the batch, and ``following`` the number of
        the first input after it.
        """
        self.proofs[sample] = proof, following
        self._add(sample)

    def request(self, name: bytes) -> Request | None:
        """Return the request with this name; None if it is not kept."""
        kept = self._requests.get(name)
        if not isinstance(kept, bytes):
            return kept
        source, client, frame = msgpack.decode(kept, type=tuple[int, str, bytes])
        return Request(frame, read_inputs(inputs_frame(frame)), source, client)

    def _add(self, key: bytes | int) -> None:
        """Account for a new entry, and evict the oldest entries while over the memory limit."""
        self._in_order.append(key)
        self.bytes += self._size(key)
        for _ in range(len(self._in_order)):
            if self.bytes <= _MOST:
                return
            oldest = self._in_order.popleft()
            if isinstance(oldest, int) and oldest >= self.needed_from:
                self._in_order.append(oldest)
                continue
            self.bytes -= self._size(oldest)
            if isinstance(oldest, int):
                del self.proofs[oldest]
            else:
                del self._requests[oldest]

    def _size(self, key: bytes | int) -> int:
        if isinstance(key, int):
            return _OVERHEAD + len(self.proofs[key][0])
        kept = self._requests[key]
        return _OVERHEAD + (len(kept) if isinstance(kept, bytes) else 2 * len(kept.frame))
