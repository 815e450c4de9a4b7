"""Search the cases of a question on a Dask cluster, which PoQI joins but never starts."""

import json
import logging
import pickle
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from uuid import uuid4

from distributed import Client, KilledWorker, get_worker
from distributed.cfexecutor import ClientExecutor
from distributed.comm import CommClosedError
from distributed.utils import sync

from poqi_checker.poqi_protocol.planner.machines import Line, Machines
from poqi_common.errors import CommandError
from poqi_common.words import first_of

_TO_CONNECT = 10.0
"""The seconds after which a scheduler that does not answer is given up."""

_BETWEEN_LOOKS = 1.0
"""The seconds between two looks at the workers."""

_OF_THE_PAUSE = 7 / 8
"""A search takes this part of the memory at which Dask pauses; it notices its limit a bit late."""


def find_scheduler(given: str) -> str:
    """Return the address that the user has ``given``, or that of this scheduler file.

    Raises:
        CommandError: it is neither.  Dask would wait for a missing file forever.
    """
    address = given
    if Path(given).is_file():
        try:
            address = str(json.loads(Path(given).read_bytes())["address"])
        except OSError, ValueError, LookupError, TypeError:
            raise CommandError(
                f"{given} has no address; name the file of dask scheduler --scheduler-file"
            ) from None
    scheme, _, place = address.rpartition("://")
    host, _, port = place.rpartition(":")
    # For inproc, Dask would connect a socket to a public address.
    if scheme == "inproc" or not host or not port.rstrip("/").isdigit():
        raise CommandError(
            f"{address!r} is neither a scheduler file nor an address such as tcp://10.0.0.1:8786; "
            "start a Dask scheduler, and name it"
        )
    return address


@contextmanager
def joined(given: str) -> Iterator[ClientExecutor]:
    """Yield the executor of a running scheduler, by its address or its file.

    Raises:
        CommandError: no scheduler answers, or it refuses this client.
    """
    address = find_scheduler(given)
    with ExitStack() as stack:
        stack.callback(logging.disable, logging.root.manager.disable)
        logging.disable()  # The answer tells of a lost scheduler, without Dask's tracebacks.
        # A client whose start fails must be closed too, or it prints a traceback as Python ends.
        client = Client.__new__(Client)
        stack.callback(_leave, client)
        try:
            client.__init__(address, timeout=_TO_CONNECT, set_as_default=False)
        except Exception as error:  # Dask has no common class for its errors.
            raise CommandError(_explain_failure(address, error)) from None
        yield client.get_executor()


def _explain_failure(address: str, error: Exception) -> str:
    reason = str(error).partition("\n")[0] or type(error).__name__
    is_silent = type(error) in (OSError, TimeoutError)
    # To an address without tls://, a scheduler with TLS hangs up.
    may_need_tls = address.startswith("tls://") or isinstance(error, CommClosedError | RuntimeError)
    if is_silent or not may_need_tls:
        return f"no Dask scheduler answers at {address}: {reason}; start one, or name another"
    return (
        f"the Dask scheduler at {address} cannot be joined: {reason}; if it uses TLS, its address "
        "begins with tls://, and Dask's configuration must name your files for it, as in "
        "DASK_DISTRIBUTED__COMM__TLS__CA_FILE, DASK_DISTRIBUTED__COMM__TLS__CLIENT__CERT and "
        "DASK_DISTRIBUTED__COMM__TLS__CLIENT__KEY"
    )


def _leave(client: Client) -> None:
    with suppress(OSError, AttributeError):  # The scheduler is gone, or the client is incomplete.
        client.close(timeout=_TO_CONNECT)


@dataclass(frozen=True)
class _DaskLine(Line):
    topic: str

    def send(self, letter: bytes) -> None:
        get_worker().log_event(self.topic, letter)

    def is_cancelled(self) -> bool:
        # The scheduler also cancels the tasks of a client that was killed.
        worker = get_worker()
        task = worker.state.tasks.get(worker.get_current_task())
        return task is not None and task.state == "cancelled"

    def claim(self) -> bool:
        # The scheduler keeps this mark as long as the task, also when it gives that to another.
        worker = get_worker()
        ask, keys = partial(sync, worker.loop), [worker.get_current_task()]
        with suppress(OSError, RuntimeError):  # The worker is closing, and its result is lost.
            if ask(worker.scheduler.get_metadata, keys=keys, default=False):
                return False
            ask(worker.scheduler.set_metadata, keys=keys, value=True)
        return True

    def limit_memory(self) -> int | None:
        memory = get_worker().memory_manager
        if not memory.memory_limit:
            return None
        return int(memory.memory_limit * (memory.memory_pause_fraction or 1) * _OF_THE_PAUSE) >> 10


@dataclass(frozen=True)
class _Call:
    """An object that is unpickled as the result of a call."""

    call: Callable[[], bytes]

    def __reduce__(self) -> tuple[Callable[[], bytes], tuple[()]]:
        return self.call, ()


def _name_obstacle(statuses: set[str]) -> str:
    """Return why workers with these ``statuses`` take no chunk; nothing if they do."""
    if statuses & {"init", "running"}:
        return ""
    if "paused" not in statuses:
        return "the Dask scheduler has no workers, so the cases wait until one joins"
    return (
        "every Dask worker is paused, so the cases wait until one runs; Dask pauses a worker that "
        "is short of memory, so start the workers again, or with a higher --memory-limit"
    )


class DaskMachines(Machines):
    """The worker processes of a Dask client; their letters are events of its scheduler."""

    _executor: ClientExecutor

    def __init__(
        self,
        executor: ClientExecutor,
        workers: int | None,
        mebibytes: int | None,
        warn: Callable[[str], None],
    ) -> None:
        super().__init__(executor, workers, mebibytes)
        self._client = executor._client
        self._warn, self._next_look = warn, 0.0
        self._obstacle, self._has_seen_threads = "", False
        self._letters: deque[bytes] = deque()
        self._topic = f"poqi-{uuid4().hex}"
        self.line = _DaskLine(self._topic)
        with self._errors_told():
            self._client.subscribe_topic(self._topic, lambda event: self._letters.append(event[1]))
        self.watch()

    def count_present(self) -> int:
        """Return the worker processes; further threads of one would not search at once."""
        with suppress(OSError):  # The next task reports that.
            return len(self._client.nthreads()) if self._client.status == "running" else 0
        return 0

    def watch(self) -> None:
        """Warn each time that chunks wait for want of a worker, and once of several threads."""
        client = self._client
        if time.monotonic() < self._next_look or client.status != "running":
            return
        try:
            identity = client.sync(client.scheduler.identity, callback_timeout=_TO_CONNECT)
            workers = identity["workers"]
            obstacle = _name_obstacle({worker["status"] for worker in workers.values()})
            paused = [address for address, one in workers.items() if one["status"] == "paused"]
            if paused and not obstacle:
                obstacle = self._describe_held_chunks(paused)
        except OSError, AttributeError:  # A closed client has no scheduler.
            workers, obstacle = {}, "the Dask scheduler does not answer, so the cases wait for it"
        self._next_look = time.monotonic() + _BETWEEN_LOOKS
        # The chunks report a scheduler that is gone.
        if obstacle not in ("", self._obstacle) and client.status == "running":
            # The time also keeps Python from hiding a warning as a repetition.
            self._warn(f"at {time.strftime('%H:%M:%S')}, {obstacle}")
        self._obstacle = obstacle
        crowded = sorted(address for address, worker in workers.items() if worker["nthreads"] > 1)
        if crowded and not self._has_seen_threads:
            self._has_seen_threads = True
            self._warn(
                f"a Dask worker with several threads ({first_of(crowded, 3)}) takes several "
                "chunks, but searches one at a time; for N cores, start dask worker with "
                "--nworkers N --nthreads 1"
            )

    def _describe_held_chunks(self, paused: list[str]) -> str:
        """Say if a chunk waits on one of the ``paused`` workers; Dask need not move it."""
        ask = partial(self._client.sync, callback_timeout=_TO_CONNECT)
        scheduler = self._client.scheduler
        try:
            held = ask(scheduler.processing, workers=paused)
            ours = {key: at for at, keys in held.items() for key in keys if self._topic in key}
            # A chunk that has begun goes on in spite of the pause.
            stacks = ask(scheduler.call_stack, keys=[*ours]) if ours else {}
        except KeyError:  # A worker or a chunk has just gone.
            return self._obstacle
        holding = sorted({at for key, at in ours.items() if key not in stacks.get(at, ())})
        if not holding:
            return ""
        return (
            f"a chunk of cases waits on a paused Dask worker ({first_of(holding, 3)}); Dask pauses "
            "a worker that is short of memory, so free its memory or stop it, and another worker "
            "takes the chunk"
        )

    def submit[*Arguments](
        self, function: Callable[[*Arguments], bytes], *arguments: *Arguments
    ) -> Future[bytes]:
        """Submit the call as bytes, since a worker dies of a task that it cannot unpickle."""
        call = pickle.dumps(_Call(partial(function, *arguments)))
        key = f"{self._topic}-{uuid4().hex}"
        future: Future[bytes] = self._executor.submit(pickle.loads, call, key=key)
        return future

    def collect(self) -> Iterable[bytes]:
        """Return the events that the client's thread has received."""
        return [self._letters.popleft() for _ in range(len(self._letters))]

    def is_loss(self, error: BaseException) -> bool:
        """Return True if the scheduler is gone."""
        return (self._client.status != "running" and self.has_spread) or super().is_loss(error)

    def is_loss_of_chunk(self, error: BaseException) -> bool:
        """Return True if Dask blames a chunk for dead workers, also if it only waited on them."""
        return isinstance(error, KilledWorker)

    def explain(self, error: Exception) -> str:
        """Name the workers that cannot import PoQI, if that is the ``error``."""
        if not isinstance(error, ImportError):
            return super().explain(error)
        loaded = {}
        with suppress(OSError):
            loaded = self._client.run(pickle.loads, pickle.dumps(self.line), on_error="return")
        lacking = sorted(address for address, one in loaded.items() if isinstance(one, ImportError))
        return (
            f"a Dask worker ({first_of(lacking, 3) or 'which has left'}) cannot import PoQI: "
            f"{error}; with its Python, run pip install '.[dask]' in a copy of your clone of PoQI, "
            "and start the worker again"
        )
