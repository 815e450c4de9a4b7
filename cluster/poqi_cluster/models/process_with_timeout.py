"""Run a function in a subprocess, and kill it after the caller's timeout.

If the function fails or its process crashes, the node continues without the result.
"""

import asyncio
import multiprocessing
import signal
from collections.abc import Callable
from contextlib import suppress
from copy import copy
from multiprocessing import resource_tracker
from multiprocessing.connection import Connection
from typing import Generic, Self, TypeVar, cast

from poqi_cluster.errors import ClusterError

_LATE_CALLS = 0.1
"""Seconds by which :meth:`FunctionProcess.retire` delays stopping the process.

The delay lets calls that are scheduled, but have not begun yet, still reach the process.
"""

Argument = TypeVar("Argument")
Returned = TypeVar("Returned")


def _serve(
    connection: "Connection[tuple[str | None, Returned | None], Argument]",
    load: Callable[[], Callable[[Argument], Returned]],
) -> None:
    """Load the function, call it for each argument that arrives, and send back what it returns.

    This is the subprocess's main loop.  If the function fails, an error message is sent back.
    """
    problem, function = None, None
    try:
        function = load()
    except ClusterError as error:
        problem = str(error)
    with suppress(EOFError, ConnectionError):  # The connection breaks if the node is killed.
        connection.send((problem, None))
        while function is not None:
            argument = connection.recv()
            try:
                connection.send((None, function(argument)))
            except Exception as error:
                connection.send((f"{type(error).__name__}: {error}", None))


class ProcessEndedError(ClusterError):
    """Error for a call during which the process crashed, or was killed on timeout."""


class FunctionProcess(Generic[Argument, Returned]):
    """Function that runs in its own subprocess, one call at a time."""

    def __init__(
        self,
        name: str,
        seconds: float,
        load: Callable[[], Callable[[Argument], Returned]],
        loading_seconds: float,
    ) -> None:
        """Prepare the process; :meth:`start` starts it.

        Args:
            name: the name of the function in error messages.
            seconds: the timeout for one call.
            load: called in the new process; returns the function.
            loading_seconds: the timeout for ``load``.
        """
        self._name = name
        self._seconds = seconds
        self._load, self._loading_seconds = load, loading_seconds
        self._turn = asyncio.Lock()
        self._process: multiprocessing.process.BaseProcess | None = None
        self._connection: Connection[Argument, tuple[str | None, Returned | None]] | None = None

    async def start(self) -> None:
        """Start the process, and wait until the function is loaded.

        Raises:
            ClusterError: the function cannot be loaded.
        """
        context = multiprocessing.get_context("spawn")
        self._connection, theirs = context.Pipe()
        process = context.Process(target=_serve, args=(theirs, self._load), daemon=True)
        # Ctrl-C reaches every process of a terminal, but this one must end with the node.  The
        # resource tracker is started first, since start() would unblock the signal for it.
        resource_tracker.ensure_running()
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
        try:
            process.start()
            self._process = process
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
        theirs.close()
        try:
            await self._answer(self._loading_seconds)
        except ClusterError:
            self.stop()
            raise

    def copy(self) -> Self:
        """Return a copy that calls the same function in another process.

        The new process starts with the first call.
        """
        other = copy(self)
        other._turn, other._process, other._connection = asyncio.Lock(), None, None
        return other

    async def be_ready(self) -> None:
        """Start the process if it is not running.

        Raises:
            ClusterError: the function cannot be loaded.
        """
        async with self._turn:
            if self._process is None:
                await self.start()

    async def call(self, argument: Argument, seconds: float | None = None) -> Returned:
        """Call the function in its process, restarting the process if necessary.

        ``seconds`` overrides the default timeout.

        Raises:
            ProcessEndedError: the process crashed, or was killed on timeout.
            ClusterError: the function failed; the message says why.
        """
        # A cancelled call must still consume its reply, or the next call would get it.
        return await asyncio.shield(self._call(argument, seconds or self._seconds))

    async def _call(self, argument: Argument, seconds: float) -> Returned:
        async with self._turn:
            if self._process is None:
                await self.start()
            return cast("Returned", await self._answer(seconds, argument))

    async def _answer(self, seconds: float, *arguments: Argument) -> Returned | None:
        """Send ``arguments`` and await the reply in a thread, since both steps can block."""
        try:
            told = await asyncio.to_thread(self._exchange, seconds, *arguments)
        except (EOFError, OSError):
            self.stop()
            raise ProcessEndedError(f"the process of {self._name} died") from None
        if told is None:
            self.stop()
            raise ProcessEndedError(f"{self._name} gave no answer in {seconds:g} s")
        problem, answer = told
        if problem is not None:
            raise ClusterError(problem)
        return answer

    def _exchange(
        self, seconds: float, *arguments: Argument
    ) -> tuple[str | None, Returned | None] | None:
        connection = self._connection
        assert connection is not None
        for argument in arguments:
            connection.send(argument)
        return connection.recv() if connection.poll(seconds) else None

    async def retire(self) -> None:
        """Stop the process once the calls in progress have finished."""
        await asyncio.sleep(_LATE_CALLS)
        async with self._turn:
            self.stop()

    def stop(self) -> None:
        """Kill the process."""
        if self._process is not None:
            self._process.kill()
            self._process = None
