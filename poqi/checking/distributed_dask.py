"""Search the cases of a question on a Dask cluster, which PoQI joins but never starts."""

import json
import logging
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

from distributed import Client, KilledWorker, get_worker
from distributed.cfexecutor import ClientExecutor

from poqi_checker.poqi_protocol.planner.machines import Line, Machines
from poqi_common.errors import CommandError

_TO_CONNECT = 10.0
"""The seconds after which a scheduler that does not answer is given up."""


def find_scheduler(given: str) -> str:
    """Return the address that the user has ``given``, or that of this scheduler file.

    Raises:
        CommandError: it is neither.  Dask would wait for a missing file forever.
    """
    address = given
    if Path(given).is_file():
        try:
            address = str(json.loads(Path(given).read_bytes())["address"])
        except (OSError, ValueError, LookupError, TypeError):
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
def joined(given: str, warn: Callable[[str], None]) -> Iterator[ClientExecutor]:
    """Yield the executor of a running scheduler, by its address or its file.

    Raises:
        CommandError: no scheduler answers.
    """
    address = find_scheduler(given)
    with ExitStack() as stack:
        stack.callback(logging.disable, logging.root.manager.disable)
        logging.disable()  # The answer tells of a lost scheduler, without Dask's tracebacks.
        try:
            client = Client(address, timeout=_TO_CONNECT, set_as_default=False)
            stack.callback(_leave, client)
            has_workers = bool(client.nthreads())
        except Exception as error:  # Dask has no common class for its errors.
            reason = str(error).partition("\n")[0] or type(error).__name__
            raise CommandError(
                f"no Dask scheduler answers at {address}: {reason}; start one, or name another"
            ) from None
        if not has_workers:
            warn("the Dask scheduler has no workers yet, so the cases will wait for some")
        yield client.get_executor(pure=False)


def _leave(client: Client) -> None:
    with suppress(OSError):  # The scheduler is gone.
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


class DaskMachines(Machines):
    """The worker processes of a Dask client; their letters are events of its scheduler."""

    def __init__(
        self, executor: ClientExecutor, workers: int | None, mebibytes: int | None
    ) -> None:
        super().__init__(executor, workers, mebibytes)
        self._client = executor._client
        self._letters: deque[bytes] = deque()
        self._topic = f"poqi-{uuid4().hex}"
        self.line = _DaskLine(self._topic)
        with self._errors_told():
            self._client.subscribe_topic(self._topic, lambda event: self._letters.append(event[1]))

    def count_present(self) -> int:
        """Return the worker processes; further threads of one would not search at once."""
        with suppress(OSError):  # The next task reports that.
            return len(self._client.nthreads()) if self._client.status == "running" else 0
        return 0

    def collect(self) -> Iterable[bytes]:
        """Return the events that the client's thread has received."""
        return [self._letters.popleft() for _ in range(len(self._letters))]

    def is_loss(self, error: BaseException) -> bool:
        """Return True if Dask has given up a chunk, or the scheduler is gone."""
        is_gone = self._client.status != "running" and self.has_spread
        return isinstance(error, KilledWorker) or is_gone or super().is_loss(error)
