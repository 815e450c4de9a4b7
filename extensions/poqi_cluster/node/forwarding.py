"""Forward clients' inputs and lists of waiting requests to all peers.

A client sends its request to one node, which forwards the inputs to its peers.  Periodically
(:mod:`.timeouts`), the node also sends a list of the requests that its clients still wait for.  For
each listed request, a peer sends the answer if it has one, or fetches the inputs if it lacks them.
The peer drops any request that only the list's sender has wanted, and that is not on the list.

A node that has no cached answer, as after a restart, votes on a repeated request alone.  It cannot
take that vote back, so it then asks its peers to decide the request again.

A *long* request, one above 64 KiB, is kept out of batches until enough peers have received its
inputs, so that the transfer does not delay short requests.  Each node whose clients send it
forwards it and counts for itself, so no client depends on the node that was asked first.
"""

from collections.abc import Callable, Collection, Iterable, Iterator

from poqi_cluster.inputs import MOST_INPUTS
from poqi_cluster.network.transport import PIECE, Connections
from poqi_cluster.network.wire import AnswerFrame, AwaitedFrame, FetchFrame, ForwardedFrame, packed
from poqi_cluster.node.replies import ClientAnswers
from poqi_cluster.node.requests import RequestPool


class InputSender:
    """Forwarder of clients' inputs from one node to its peers.

    Attributes:
        unsent: new requests of up to 64 KiB, which :meth:`send_short` will forward together.
        relayed: names of the requests in a batch that this node began without the leader, because
            the leader was late.  Peers may lack these requests, so :meth:`announce` lists them too.
        stuck_at: the latest sample at which too few peers have joined this node's vote.
        delayed_by: the peers that hold up this node's turn as leader, as it has last told them.
        must_update: True if a client has stopped waiting for its answer, so the peers need a new
            list of waiting requests.
        has_sent_long: True if a long request has been sent that is ready to be decided.  The peer
            holds it until a list says so, which is therefore due at once.
    """

    def __init__(
        self,
        peers: Collection[int],
        needed: int,
        connections: Connections,
        requests: RequestPool,
        answers: ClientAnswers,
        wake: Callable[[], object],
    ) -> None:
        """Create a sender that has nothing to send yet.

        A long request (above 64 KiB) is kept out of batches until ``needed`` peers have received
        it.  The sender then calls ``wake``.
        """
        self._peers, self._needed = peers, needed
        self._connections, self._requests, self._answers = connections, requests, answers
        self._wake = wake
        self.unsent: list[ForwardedFrame] = []
        self.relayed: list[bytes] = []
        self.stuck_at = -1
        self.delayed_by: tuple[int, ...] = ()
        self.must_update = self.has_sent_long = False
        self._asked_again: dict[int, frozenset[bytes]] = {}
        """Peer -> the requests for which it needs a decision, and not a cached answer."""
        self._arriving: dict[int, frozenset[bytes]] = {}
        """Sender -> names of the requests whose inputs it is still sending to this node."""

    # Requests of this node's clients

    def send_request(self, name: bytes, forwarded: ForwardedFrame, is_new: bool) -> None:
        """Forward a client's request to the peers.

        A short request (up to 64 KiB) is queued for :meth:`send_short`.  For a long request, the
        peers at once get a new list of waiting requests.  They also get the long request's inputs
        if it ``is_new``, or if this node still holds it and has not sent it to them.
        """
        if len(forwarded.inputs) <= PIECE:
            self.unsent.append(forwarded)
            return
        lacking = self._peers if is_new else self._requests.not_yet_sent(name, self._peers)
        self._send_inputs([name], lacking)
        self.announce()

    def send_short(self) -> None:
        """Forward the queued short requests (up to 64 KiB each) to all peers."""
        for forwarded in self.unsent:
            data = packed(forwarded)
            for peer in self._peers:
                self._connections.send(peer, data)
        self.unsent.clear()

    def announce(self, *peers: int) -> None:
        """Tell ``peers`` (by default all) which requests this node's clients still wait for."""
        self.send_short()
        if not peers:
            self.must_update = self.has_sent_long = False
        awaited = dict.fromkeys([*self._answers.awaited(), *self.relayed])
        for peer in peers or self._peers:
            lists: tuple[list[bytes], list[bytes]] = [], []
            for name in awaited:
                lists[self._is_sending(name, peer)].append(name)
            ready, coming = map(tuple, lists)
            frame = AwaitedFrame(ready, coming, self.stuck_at, self.delayed_by)
            self._connections.send(peer, packed(frame))

    def relay(self, names: list[bytes]) -> None:
        """List the requests of a batch that this node began alone, as peers may lack them."""
        self.relayed = names
        self.announce()

    def ask_to_join(self, names: list[bytes], sample: int) -> None:
        """Ask the peers to decide these waiting requests, even if they have answered them."""
        if names:
            self.relayed, self.stuck_at = names, sample
            self.announce()

    def end_batch(self) -> None:
        """Forget what concerned only the batch that has been decided."""
        self.relayed, self.delayed_by = [], ()
        self._asked_again.clear()

    def _is_sending(self, name: bytes, peer: int) -> bool:
        return self._requests.is_held(name) or self._connections.is_sending(peer, name)

    def connect(self, peer: int) -> None:
        """Tell a newly connected peer which requests this node's clients still wait for."""
        # The other node may lack the inputs of long requests.
        self._send_inputs(filter(self._requests.is_held, self._answers.awaited()), [peer])
        self.announce(peer)

    def send_missing(self, peer: int, names: Iterable[bytes]) -> None:
        """Send the inputs of some requests to a node that has asked for them."""
        self._send_inputs(dict.fromkeys(names), [peer])

    def _send_inputs(self, names: Iterable[bytes], peers: Iterable[int]) -> None:
        for peer in peers:
            for name in names:
                self._connections.send_long(peer, name, self._inputs(name, peer))

    def _inputs(self, name: bytes, peer: int) -> Iterator[bytes]:
        """Yield the frame that carries the inputs of the request ``name`` to ``peer``.

        An unknown request yields nothing.  When the iterator is exhausted, the request is marked as
        received by ``peer``.
        """
        is_long = False
        for forwarded in self._requests.frames([name]):
            is_long = len(forwarded.inputs) > PIECE
            yield packed(forwarded)
        is_released = self._requests.arrived(name, peer, self._needed)
        if is_released or (is_long and not self._requests.is_held(name)):
            # A list that was sent from here would still call this transfer unfinished.
            self.has_sent_long = True
            self._wake()

    # Requests of other nodes' clients

    def update_awaited(
        self, peer: int, frame: AwaitedFrame, in_progress: Collection[bytes], sample: int
    ) -> Iterable[AnswerFrame]:
        """Handle a peer's list of waiting requests, and return the cached answers to them.

        Requests that came from ``peer`` but are not on the list are dropped, unless they are being
        decided (``in_progress``).  If this node lacks the inputs of a listed request, it asks
        ``peer`` for them.  ``sample`` is the next one that this node decides.
        """
        self._asked_again[peer] = frozenset(frame.ready if frame.stuck_at == sample else ())
        self._arriving[peer] = frozenset(frame.coming)
        self.drop_requests(peer, (*frame.ready, *frame.coming, *in_progress))
        answers, undecided = {}, []
        for name in frame.ready:
            answer = None if name in in_progress else self._answers.remembered(name)
            if answer is None or name in self._asked_again[peer]:
                undecided.append(name)
            if answer is not None:
                answers[answer.signature] = answer
        lacking = self._requests.release(undecided, peer)
        if lacking:
            self._connections.send(peer, packed(FetchFrame(tuple(lacking[:MOST_INPUTS]))))
        return answers.values()

    def is_asked_again(self, name: bytes, peer: int) -> bool:
        """Return whether ``peer`` needs a new decision on a request, and not its cached answer."""
        return name in self._asked_again.get(peer, ())

    def disconnect(self, peer: int) -> None:
        """Handle a broken connection to the node ``peer``, which may never release its requests."""
        self._arriving.pop(peer, None)
        self.drop_requests(peer, (name for name, _ in self._requests.in_order()))

    def drop_requests(self, source: int, kept: Iterable[bytes]) -> None:
        """Drop the requests that came from the node ``source``.

        Requests in ``kept`` stay, and so do requests for which clients of this node wait.
        """
        self._requests.drop_unwanted(source, {*kept, *self._answers.awaited()})

    def not_coming(self, names: Iterable[bytes]) -> list[bytes]:
        """Return the ``names`` of those requests that no peer says it is still sending."""
        coming = frozenset[bytes]().union(*self._arriving.values())
        return [name for name in names if name not in coming]

    def fetch(self, names: Collection[bytes], leader: int) -> None:
        """Ask the ``leader`` for the inputs of some requests.

        Even without ``names``, the leader learns that this node lacks inputs, and so does not take
        the wait for its vote as usual.
        """
        self._connections.send(leader, packed(FetchFrame(tuple(names))))
