"""Schedule clients' inputs for the model, and isolate slow clients in a second process.

Requests of many clients are batched into one model call.  If the call fails, each client is retried
separately.  If a call takes much longer than usual, the node loads the model in a second process,
which serves the clients that are waiting.  The first process finishes the call.  From then on it
serves only *slow clients*: those suspected of sending inputs that make the model slow.
"""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import cast

import numpy as np

from poqi_cluster.errors import ClusterError
from poqi_cluster.inputs import MOST_INPUTS, Inputs
from poqi_cluster.models.identity import DeclaredModel
from poqi_cluster.models.worker import Labels, ModelProcess
from poqi_cluster.monitoring.log import LOG, RepeatedWarning
from poqi_core.messages.prediction import ABSTAINS

_SOON = 2.0
"""Limit that decides whether the nodes start on a request before the model has answered it.

They start early if the model is expected to answer within this many seconds.  The answer will then
probably arrive in time for the vote.
"""

_QUICK = 0.02
"""Limit that decides whether a new request goes to the model at once, or waits to be batched.

The request goes at once if the model is expected to need more than this many seconds for it.
Quicker requests wait, so that several of them can share one model call.
"""

_LONG, _TIMES_LONGER = 1.0, 4.0
"""Limits that decide when a model call counts as slow, so that a second process can take over.

A call is slow once it has lasted more than ``_LONG`` seconds, and also more than ``_TIMES_LONGER``
times its expected duration.
"""

_LEAST_SECONDS, _HANDICAP = 0.0002, 4.0
"""Parameters that let small requests overtake large ones in the queue.

A request is queued as if it had arrived later.  The delay is ``_HANDICAP`` times the time that the
model needs for all waiting inputs of the same client: 1 s of work gives a delay of 4 s.  Each input
is assumed to take at least ``_LEAST_SECONDS``.
"""

_SLOW_FOR = 600.0
"""Seconds for which a client counts as slow after its inputs took long."""

_TOO_SLOW = 0.1
"""Seconds that a call must take before the model is blamed for missing a vote."""

_MOST_ANSWERED_CLIENTS = 1_000

type ClientId = tuple[int, str]
"""Identity of a client: (number of the client's node, the client's name at that node)."""


@dataclass(slots=True)
class Request:
    """Inputs that a client has sent, and that the nodes have not decided yet.

    Attributes:
        frame: the packed :class:`.InputsFrame`, for sending to peers.
        inputs: the inputs, in an array whose first axis indexes them.
        source: the number of the node that got the request from the client.
        client: the name of the client at that node.
        queue_time: the queue priority, as a time in seconds; the earliest goes first.  A small
            request can overtake a large one.
        received_by: the peers that have received the request; tracked only for large requests.
        wanted_by: further nodes that have sent or listed the request, so that it stays if the
            source withdraws it.
        labels: the label that this node's model gave each input; None until the model has answered.
        tries: the number of retries so far.  The nodes retry a request if some of its inputs got no
            label, because too few models answered.
        must_be_alone: True if the request must not share a model call with others.
        in_parts: True if the model must get the inputs a few at a time, because some of them may
            make it hang or crash.
        backs_off: True while this node waits before it proposes the request again.
        needs_no_model: True if the node votes without its model, as on membership changes.
        is_repeated: True once the request has stayed without labels, or if a peer has revived it.
        is_revived: True if the request had stopped waiting, and waits again only for a peer's sake.
    """

    frame: bytes
    inputs: Inputs
    source: int
    client: str = ""
    queue_time: float = 0.0
    received_by: set[int] = field(default_factory=set)
    wanted_by: set[int] = field(default_factory=set)
    labels: Labels | None = None
    tries: int = 0
    must_be_alone: bool = False
    in_parts: bool = False
    backs_off: bool = False
    needs_no_model: bool = False
    is_repeated: bool = False
    is_revived: bool = False

    @property
    def client_id(self) -> ClientId:
        """The client that has sent the request."""
        return self.source, self.client


def in_order(waiting: Mapping[bytes, Request]) -> list[tuple[bytes, Request]]:
    """Return the waiting requests as ``(name, request)`` pairs, in queue order."""
    return sorted(waiting.items(), key=lambda named: named[1].queue_time)


class _Call:
    """One call of the model, with the inputs of one or several requests."""

    def __init__(self, model: ModelProcess, requests: Sequence[Request]) -> None:
        """Call the model with the inputs of ``requests``."""
        self.requests, self._model = requests, model
        self.clients = {request.client_id for request in requests}
        self.inputs = sum(len(request.inputs) for request in requests)
        self.in_parts = any(request.in_parts for request in requests)
        self._began = time.monotonic()
        self.began_with: DeclaredModel | None = None
        """The model that the process had loaded when it was called."""
        self.answer = asyncio.ensure_future(self._ask())

    async def _ask(self) -> Labels | str:
        """Call the model, and return its labels, or the reason why the call failed."""
        try:
            await self._model.be_ready()
        except ClusterError as error:
            return str(error)
        self._began, self.began_with = time.monotonic(), self._model.loaded
        try:
            inputs = cast("Inputs", np.concatenate([request.inputs for request in self.requests]))
        except ValueError as error:  # Arrays without elements can have axes of any length.
            return str(error)
        if self.in_parts:
            return await self._model.classify(inputs, in_parts=True)
        return await self._model.classify(inputs)

    @property
    def seconds(self) -> float:
        """Seconds since the model was called."""
        return time.monotonic() - self._began

    @property
    def shows_speed(self) -> bool:
        """True if this call's duration is representative enough to estimate later calls."""
        # A failed call can end early, and a call in small parts takes longer.
        return not self.in_parts and not isinstance(self.answer.result(), str)

    @property
    def must_be_divided(self) -> bool:
        """True if the model hung or crashed, so the inputs must be retried in small parts."""
        return self._model.has_ended and self.inputs > 1 and not self.in_parts

    @property
    def problem(self) -> str:
        """Reason why some inputs got no label in an otherwise successful call."""
        return self._model.problem


class ModelQueue:
    """Queue of the requests that wait for the model of a node.

    Attributes:
        model: the model that has given the labels of all waiting requests.
        failures: how often the model has failed for some or all inputs of a call.
        last_failure: the reason of the model's latest failure.
        has_answered: True if the latest call gave labels.
    """

    def __init__(
        self,
        model: ModelProcess,
        waiting: Mapping[bytes, Request],
        answered: Callable[[], object],
    ) -> None:
        """Create the queue.

        ``waiting`` contains the undecided requests by name, and is maintained by
        :class:`.RequestPool`.  ``answered`` is called after each model call.
        """
        self._model = model
        self.model = model.latest
        self._second = self._own = model.copy()
        self._waiting, self._answered = waiting, answered
        self._needed, self._second_needed = asyncio.Event(), asyncio.Event()
        self._call: _Call | None = None
        """Model call in progress for clients that are not slow, or None."""
        self._is_too_late = False
        """True if the model is to be started again before its next call."""
        self._slow_call: _Call | None = None
        """Model call in progress for slow clients, or None."""
        self.failures, self._warning = 0, RepeatedWarning()
        self.last_failure, self.has_answered = "", True
        self._seconds, self._inputs = _LONG, MOST_INPUTS
        """Duration in seconds and number of inputs of the latest successful call."""
        self._answered_clients: dict[ClientId, None] = {}
        """Clients whose inputs have received labels, as an ordered set with the latest last."""
        self._separate: set[ClientId] = set()
        """Clients that get model calls of their own, because a shared call failed or was slow."""
        self._slow: dict[ClientId, float] = {}
        """Slow client -> time until which it counts as slow, even if its calls become quick."""

    async def change_model(self, model: ModelProcess) -> None:
        """Switch to another ``model``; the old one finishes its calls in progress."""
        before = self._model, self._second, self._own
        self._model, self._second = model, model.copy()
        self._own = self._second
        self.note_model()
        for one in set(before):
            await one.retire()

    def note_model(self) -> None:
        """Let a newly loaded model label the waiting requests again."""
        if self.model != (latest := self._model.latest):
            self.model = latest
            for request in self._waiting.values():
                if not request.needs_no_model:
                    request.labels = None
            self.wake()
            self._answered()

    def note_earlier(self, before: ModelQueue) -> None:
        """Carry over the model and its failures from ``before``, the previous epoch's queue."""
        self.model = before.model
        self.failures, self.last_failure = before.failures, before.last_failure
        self.has_answered = before.has_answered

    @property
    def latest_seconds(self) -> float:
        """The duration of the model's latest successful call."""
        return self._seconds

    def busy_for(self) -> set[int]:
        """Return the numbers of the nodes whose requests are in the model's calls in progress."""
        calls = (call for call in (self._call, self._slow_call) if call is not None)
        return {source for call in calls for source, _ in call.clients}

    @property
    def problem(self) -> str:
        """Why the model gives no labels at present; "" if it does."""
        if not self.has_answered:
            return self.last_failure
        is_overdue = self._call is not None and self._call.seconds > self._patience(self._call)
        return "it does not answer" if is_overdue else ""

    @property
    def has_recovered(self) -> bool:
        """Whether the model was last seen to work, and has been idle for a while."""
        return self._model.has_recovered

    def is_too_slow(self, others: float) -> bool:
        """Return whether no leader would wait for the model, if ``others`` need so many seconds."""
        seconds = max(self._seconds, self._call.seconds if self._call else 0.0)
        return seconds > max(_TOO_SLOW, 2 * others)

    def start_again(self) -> None:
        """Load the model in a new process before its next call, as it is always too late."""
        self._is_too_late = True

    def seconds(self, inputs: int) -> float:
        """Estimate how many seconds the model takes for this many inputs."""
        return self._seconds * max(1, inputs / self._inputs)

    def queue_time(self, inputs: int) -> float:
        """Return the time by which a new request is sorted in the queue; the earliest goes first.

        The result is the current time plus a delay, in seconds.  The delay grows with ``inputs``,
        the number of inputs that the request's client has waiting.  So clients with few inputs can
        overtake a client with many.
        """
        seconds = max(_LEAST_SECONDS, self._seconds / self._inputs)
        return time.monotonic() + _HANDICAP * seconds * inputs

    def is_slow(self, request: Request) -> bool:
        """Return whether the request's client is suspected of making the model unusually slow."""
        # A slow client may have moved to another node, where the model has not answered it yet.
        return request.client_id in self._slow or (
            request.client_id not in self._answered_clients
            and any(client == request.client for _, client in self._slow)
        )

    def answers_soon(self, request: Request, inputs: int) -> bool:
        """Return whether the model will probably answer a request soon.

        If so, the nodes can begin to decide the request before the model has answered.  ``inputs``
        is the number of inputs that the model must answer first, including those of the request.
        """
        is_usual = not (request.in_parts or self.is_slow(request))
        return is_usual and (not self._answered_clients or self.seconds(inputs) <= _SOON)

    def note_new(self, request: Request) -> None:
        """Start the model on a new request at once, if the call is expected to be slow.

        Otherwise the request waits to be batched with others.
        """
        if self.is_slow(request) or self.seconds(len(request.inputs)) > _QUICK:
            self.wake()

    def wake(self) -> None:
        """Wake the queue, because there may be new requests for the model."""
        self._needed.set()
        self._second_needed.set()

    async def run(self) -> None:
        """Feed waiting requests to the model until the task is cancelled."""
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._answer())
                group.create_task(self._answer_slow_clients())
        finally:
            self._own.stop()

    async def _answer(self) -> None:
        while True:
            await self._needed.wait()
            self._needed.clear()
            while requests := self._next(slow=False):
                if self._is_too_late:
                    await self._model.start_again("it is always too late to vote")
                    self._is_too_late = False
                    continue
                call = self._call = _Call(self._model, requests)
                takes_long, self._call = await self._takes_long(call), None
                if takes_long:
                    self._swap_processes(call)
                else:
                    if call.shows_speed:
                        self._seconds, self._inputs = call.seconds, call.inputs
                    self._end(call)

    async def _answer_slow_clients(self) -> None:
        """Serve the slow clients with the second model process, forever."""
        while True:
            await self._second_needed.wait()
            self._second_needed.clear()
            while self._slow_call or (requests := self._next(slow=True)):
                self._slow_call = self._slow_call or _Call(self._second, requests)
                await asyncio.wait({self._slow_call.answer})
                call, self._slow_call = self._slow_call, None
                self._update_slow_clients(call)
                self._end(call)
                await self._prepare_second_process()  # The call may have ended the process.

    def _next(self, *, slow: bool) -> list[Request]:
        """Choose the requests for the next model call.

        Only slow clients are considered if ``slow`` is True, and only the other clients if not.
        """
        unanswered = [
            request
            for _, request in in_order(self._waiting)
            if request.labels is None and self.is_slow(request) == slow
        ]
        together = [
            request
            for request in unanswered
            if not (slow or request.must_be_alone or request.client_id in self._separate)
        ]
        if unanswered and not together:
            first = min(unanswered, key=lambda request: self._slow.get(request.client_id, 0.0))
            together = [
                request
                for request in unanswered
                if request.client_id == first.client_id and not request.must_be_alone
            ] or [first]
        return self._alike(together)

    def _alike(self, requests: Sequence[Request]) -> list[Request]:
        """Return the first request, plus those that can share a model call with it.

        Inputs in one call must have the same dtype and shape.  Requests are added only while the
        call is expected to take at most one second.
        """
        alike: list[Request] = []
        left = min(MOST_INPUTS, _LONG * self._inputs / self._seconds)
        for request in requests:
            same = request.inputs.dtype == requests[0].inputs.dtype
            if same and request.inputs.shape[1:] == requests[0].inputs.shape[1:]:
                left -= len(request.inputs)
                if left < 0 and alike:
                    break
                alike.append(request)
        return alike

    async def _takes_long(self, call: _Call) -> bool:
        """Wait until a model call ends (return False) or the second process must step in (True).

        The second model process must step in if all of these hold:

        - The call is taking much longer than usual.
        - Other clients are waiting.
        - The second process is ready to serve those clients.
        """
        patience = self._patience(call)
        while not (await asyncio.wait({call.answer}, timeout=patience))[0]:
            if self._slow_call is None and self._blocks_others(call):
                ready = asyncio.ensure_future(self._prepare_second_process())
                await asyncio.wait({call.answer, ready}, return_when="FIRST_COMPLETED")
                if not call.answer.done() and ready.result() and self._slow_call is None:
                    return True
        return False

    def _patience(self, call: _Call) -> float:
        """Return the seconds after which a call counts as slow."""
        return max(_LONG, _TIMES_LONGER * self.seconds(call.inputs))

    async def _prepare_second_process(self) -> bool:
        """Start the second model process if necessary; return False if it cannot start."""
        with suppress(ClusterError):
            await self._second.be_ready()
            return True
        return False

    def _blocks_others(self, call: _Call) -> bool:
        return len(call.clients) > 1 or any(
            request.labels is None
            and not (self.is_slow(request) or request.client_id in call.clients)
            for request in self._waiting.values()
        )

    def _swap_processes(self, call: _Call) -> None:
        """Swap the two processes of the model, because a call takes long and other clients wait.

        The busy process finishes the call, and then serves only slow clients.  The other process
        serves all other clients from now on.
        """
        self._model, self._second = self._second, self._model
        self._slow_call = call
        known = self._answered_clients.keys() & call.clients if len(call.clients) > 1 else set()
        self._separate |= known
        now = time.monotonic()
        proven = {client: until for client, until in self._slow.items() if until > now}
        self._slow = dict.fromkeys(call.clients - known, 0.0) | proven
        self._second_needed.set()

    def _update_slow_clients(self, call: _Call) -> None:
        """Update which clients count as slow, after a ``call`` of the model has ended."""
        now, answer = time.monotonic(), call.answer.result()
        for client in call.clients:
            if call.seconds > self._patience(call) and len(call.clients) == 1:
                if not self._slow.get(client):
                    LOG.warning(
                        "the model is slow for %s at node %d; a second process answers this client",
                        *reversed(client),
                    )
                self._slow[client] = now + _SLOW_FOR
            elif self._slow.get(client, now) <= now and not isinstance(answer, str):
                self._slow.pop(client, None)
                self._needed.set()

    def _end(self, call: _Call) -> None:
        """Store the labels of a finished call, or arrange a retry if it failed."""
        answer, requests, clients = call.answer.result(), call.requests, call.clients
        self.note_model()
        if not isinstance(answer, str):
            if call.began_with != self.model:
                return  # The requests still lack labels, so the new model gets them.
            self.has_answered = any(label != ABSTAINS for label in answer) or not call.problem
            if call.problem:
                self._note_failure(call.problem)
            else:
                self._warning.end()
            self._separate -= clients
            for client in clients:
                self._answered_clients.pop(client, None)
                self._answered_clients[client] = None
            while len(self._answered_clients) > _MOST_ANSWERED_CLIENTS:
                del self._answered_clients[next(iter(self._answered_clients))]
            for request in requests:
                count = len(request.inputs)
                request.labels, answer = answer[:count], answer[count:]
        else:
            self.has_answered = False
            self._note_failure(answer)
            divides = call.must_be_divided
            for request in requests if divides else ():
                request.in_parts = len(request.inputs) > 1
            if len(clients) > 1:
                waiting = {request.client_id for request in self._waiting.values()}
                self._separate = (self._separate & waiting) | clients
            elif len(requests) > 1:
                for request in requests:
                    request.must_be_alone = True
            elif not divides:
                requests[0].labels = (ABSTAINS,) * call.inputs
        self._answered()

    def _note_failure(self, reason: str) -> None:
        """Count a model failure and log its reason; repeated failures are logged less often."""
        self.failures += 1
        self.last_failure = reason
        self._warning.warn("the model gave no label: %s", reason)
