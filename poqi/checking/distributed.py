"""``poqi check --ray``: connect machines, copy PoQI's code to them, and spread states."""

import pickle
import socket
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stdout
from importlib.util import find_spec
from typing import TypeVar

import ray

from poqi.checking.ray_address import find_cluster
from poqi_checker.budget import Budget, WorkerDiedError
from poqi_checker.engine.compiled.array_format import Words
from poqi_checker.engine.compiled.partitions import StatePartition
from poqi_checker.engine.workers import LevelProgress
from poqi_common.errors import CommandError
from poqi_common.resources import affordable_mebibytes, cores, occupied_kibibytes, share_of_memory

Result = TypeVar("Result")

_PATIENCE = 2.0
"""Seconds to wait after killing workers, so that Ray notices that their cores are free."""

_TO_CONNECT = 10.0
"""Timeout for connecting to Ray, in seconds; Ray itself would retry for minutes."""

_SENT = ("poqi", "poqi_core", "poqi_common", "poqi_checker", "poqi_traces")
"""Python packages that are copied to the other machines."""


@contextmanager
def connected(address: str) -> Iterator[None]:
    """Connect to Ray for the duration of a ``with`` block.

    Stdout is redirected to stderr meanwhile, so that Ray's messages do not mix with the answer.

    Args:
        address: the address of a running head node, as :func:`.find_cluster` returns it.

    Raises:
        CommandError: Ray does not answer at this address.
    """
    assert find_cluster(address) == address, "Ray would start a head"
    host, separator, port = address.removeprefix("ray://").rpartition(":")
    with redirect_stdout(sys.stderr):
        try:
            if separator:
                socket.create_connection((host.strip("[]"), int(port)), _TO_CONNECT).close()
            ray.init(
                address=address,
                runtime_env={"py_modules": [_folder(name) for name in _SENT]},
                log_to_driver=False,
                logging_level="error",
            )
        except Exception as error:  # Ray has no common class for its errors.
            reason = str(error).partition("\n")[0] or type(error).__name__
            raise CommandError(
                f"Ray does not answer at {address}, or refuses this machine (it needs a node of "
                "Ray unless the address begins with ray://, and a token is read from Ray's own "
                f"settings): {reason}"
            ) from None
        try:
            yield
        finally:
            ray.shutdown()


def _folder(package: str) -> str:
    spec = find_spec(package)
    assert spec is not None
    assert spec.submodule_search_locations
    return spec.submodule_search_locations[0]


class _Process:
    """A Ray worker process that stores and expands one partition of the states."""

    def __init__(self, number: int, partitions: int, mebibytes: int | None) -> None:
        of_machine = affordable_mebibytes() if mebibytes is None else mebibytes
        kibibytes = share_of_memory(of_machine, cores())
        budget = Budget(kibibytes=kibibytes, memory=occupied_kibibytes)
        self._partition = StatePartition(number, partitions, budget)

    def work(self, pickled: bytes) -> object:
        """Unpickle a function, call it with this worker's partition, and return the result."""
        return pickle.loads(pickled)(self._partition)

    def expand(self) -> tuple[LevelProgress, *tuple[Words, ...]]:
        """Expand this worker's part of the frontier.

        Returns:
            ``(progress, *successors)``, with one array per worker.  Each array contains the
            successors that belong to that worker's partition.
        """
        return self._partition.expand()

    def receive(self, *found: Words) -> None:
        """Store the successors that workers have found for this worker's partition."""
        self._partition.receive(*found)


class RayPartitions:
    """The states of a search, partitioned among Ray workers, one per free core."""

    def __init__(self, mebibytes: int | None) -> None:
        """Start the workers.

        Args:
            mebibytes: the memory limit for all workers on one machine; None for three quarters of
                its free memory.

        Raises:
            CommandError: no processor core is free.
        """
        self._mebibytes = mebibytes
        if not self._begin():
            raise CommandError("none of Ray's cores is free")

    def _begin(self) -> int:
        """Start a worker on each free core, and return the number of workers."""
        cores = int(ray.available_resources().get("CPU", 0))
        kind = ray.remote(num_cpus=1)(_Process)
        self._actors = [kind.remote(number, cores, self._mebibytes) for number in range(cores)]
        return cores

    def renew(self) -> None:
        """Restart all workers on the remaining cores after a machine was lost."""
        for actor in self._actors:
            ray.kill(actor)
        time.sleep(_PATIENCE)
        if not self._begin():
            raise WorkerDiedError

    def each(self, work: Callable[[StatePartition], Result]) -> list[Result]:
        """Call ``work`` on every partition in parallel, and return the results."""
        with errors_told():
            # If Ray itself pickled the function, the function's arrays would be read-only.
            pickled = ray.put(pickle.dumps(work))
            results: list[Result] = ray.get([actor.work.remote(pickled) for actor in self._actors])
        return results

    def exchange(self) -> list[LevelProgress]:
        """Expand the frontier in all workers, and send each successor to the worker that owns it.

        Returns:
            The progress of each worker.
        """
        returns = 1 + len(self._actors)
        sent = [actor.expand.options(num_returns=returns).remote() for actor in self._actors]
        progress, *found = zip(*sent, strict=True)
        received = [
            actor.receive.remote(*own) for actor, own in zip(self._actors, found, strict=True)
        ]
        with errors_told():
            said: list[LevelProgress] = ray.get(list(progress))
            ray.get(received)
        return said


@contextmanager
def errors_told() -> Iterator[None]:
    """Re-raise a worker's error itself, and not the long report that Ray wraps around it.

    Raises:
        WorkerDiedError: a worker or a machine was lost.
    """
    try:
        yield
    except ConnectionError as error:  # An address with ray:// has lost its head.
        raise WorkerDiedError from error
    except ray.exceptions.RayError as error:
        cause = error.cause if isinstance(error, ray.exceptions.RayTaskError) else error
        # Ray's own errors mean that a machine was lost, or a worker was killed to free memory.
        if isinstance(cause, ray.exceptions.RayError):
            raise WorkerDiedError from error
        raise cause from error  # Ray's error has the worker's traceback.
