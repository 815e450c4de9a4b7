"""Search the cases of a question on a Ray cluster: each chunk is a task, which Ray retries."""

from collections.abc import Callable, Iterable
from concurrent.futures import Executor, Future
from contextlib import suppress
from dataclasses import dataclass
from typing import ParamSpec, TypeVar

import ray

from poqi_checker.poqi_protocol.planner.machines import Line, Machines

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")

MOST_TRIES = 3
"""How many workers one chunk may lose."""


class _RayExecutor(Executor):
    """Ray's tasks as futures; to cancel a future kills its worker."""

    def submit(
        self,
        function: Callable[Arguments, Result],
        /,
        *arguments: Arguments.args,
        **keywords: Arguments.kwargs,
    ) -> Future[Result]:
        remote = ray.remote(num_cpus=1, max_retries=MOST_TRIES - 1)(function)
        task = remote.remote(*arguments, **keywords)
        future: Future[Result] = task.future()
        future.add_done_callback(lambda _: future.cancelled() and ray.cancel(task, force=True))
        return future


class _Mailbox:
    """An actor that holds the letters of the workers until this machine asks for them."""

    def __init__(self) -> None:
        self._letters: list[bytes] = []

    def put(self, letter: bytes) -> None:
        """Add a letter."""
        self._letters.append(letter)

    def take(self) -> list[bytes]:
        """Remove all letters, and return them."""
        letters, self._letters = self._letters, []
        return letters


@dataclass(frozen=True)
class _RayLine(Line):
    mailbox: "ray.actor.ActorHandle"

    def send(self, letter: bytes) -> None:
        self.mailbox.put.remote(letter)


class RayMachines(Machines):
    """The cores of the Ray cluster that this process has joined."""

    def __init__(self, workers: int | None, mebibytes: int | None) -> None:
        super().__init__(_RayExecutor(), workers, mebibytes)
        self._mailbox = ray.remote(num_cpus=0, max_restarts=-1)(_Mailbox).remote()
        self._asked: ray.ObjectRef | None = None
        self.line = _RayLine(self._mailbox)

    def count_present(self) -> int:
        """Return the cores of the cluster, also those that others use at the moment."""
        with suppress(ConnectionError):  # The next task reports that.
            return int(ray.cluster_resources().get("CPU", 0))
        return 0

    def collect(self) -> Iterable[bytes]:
        """Return the new letters; never wait long, as the mailbox may have lost its machine."""
        with suppress(ray.exceptions.RayError, ConnectionError):
            self._asked = self._asked or self._mailbox.take.remote()
            if ray.wait([self._asked], timeout=0.05)[0]:
                answer, self._asked = self._asked, None
                return list(ray.get(answer))
        return ()

    def is_loss(self, error: BaseException) -> bool:
        """Return True for Ray's own errors, unless a worker could not load PoQI."""
        of_loading = ray.exceptions.RayTaskError, ray.exceptions.RuntimeEnvSetupError
        is_of_ray = isinstance(error, ray.exceptions.RayError) and not isinstance(error, of_loading)
        return is_of_ray or super().is_loss(error)
