"""Run a function in a subprocess, which ends with the node, and so do the processes that it starts.

They all share a process group, which is killed as a whole.  Its leader is a *guard*: a small
process that kills the group if the node dies.  A thread could not do that while the function holds
the interpreter's lock.
"""

import asyncio
import multiprocessing
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from copy import copy
from multiprocessing import resource_tracker
from multiprocessing.connection import Connection
from typing import Self, cast

from poqi_cluster.errors import ClusterError
from poqi_ensembles.models.model import ModelLoadError, reason_of

_GUARD = "import os; os.read(0, 1); os.killpg(0, 9)"
"""Program of the guard.  Only the node has the other end of its standard input."""

_SENT_TO_GROUPS = signal.SIGINT, signal.SIGHUP
"""Signals for the node that can reach its whole process group, as Ctrl-C does."""

_LATE_CALLS = 0.1
"""Seconds by which :meth:`FunctionProcess.retire` delays stopping the process.

The delay lets calls that are scheduled, but have not begun yet, still reach the process.
"""


type Loader[Argument, Returned] = Callable[[], tuple[Callable[[Argument], Returned], str | None]]
"""Function that runs in the new process, and returns the function to call and its version."""

type _Reply = tuple[str | None, object]
"""What the process sends: an error message, or None and a result."""


def _become_ordinary(group: int) -> None:
    """Join the process ``group``, and let this process start others as any program can."""
    parent = multiprocessing.parent_process()
    with suppress(PermissionError):  # The guard has ended with the node.
        os.setpgid(0, group)
    if parent is None or not parent.is_alive() or os.getpgrp() != group:
        os._exit(1)
    # Outside the node's group, the terminal would stop a process that uses it.
    for number in signal.SIGTTIN, signal.SIGTTOU:
        signal.signal(number, signal.SIG_IGN)
    for number in _SENT_TO_GROUPS:
        handler = signal.signal(number, signal.SIG_IGN)  # This discards a pending signal.
        signal.signal(number, handler)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _SENT_TO_GROUPS)
    multiprocessing.current_process().daemon = False
    multiprocessing.set_start_method(None, force=True)  # Spawning has made itself the default.


def _serve[Argument, Returned](
    connection: Connection[_Reply, Argument], load: Loader[Argument, Returned], group: int
) -> None:
    """Load the function, call it for each argument that arrives, and send back what it returns.

    This is the subprocess's main loop.  If the function fails, an error message is sent back.
    """
    _become_ordinary(group)
    # If this process crashes, no other may keep the connection open.
    os.set_inheritable(connection.fileno(), False)
    os.register_at_fork(after_in_child=connection.close)
    problem, function, version = None, None, None
    try:
        function, version = load()
    except (ClusterError, ModelLoadError) as error:
        problem = str(error)
    with suppress(EOFError, ConnectionError):  # The connection breaks if the node is killed.
        connection.send((problem, version))
        while function is not None:
            argument = connection.recv()
            try:
                connection.send((None, function(argument)))
            except Exception as error:
                connection.send((reason_of(error), None))


class ProcessEndedError(ClusterError):
    """Error for a call during which the process crashed, or was killed on timeout."""


class FunctionProcess[Argument, Returned]:
    """Function that runs in its own subprocess, one call at a time.

    Attributes:
        timeout: the seconds that one call may take.
        version: what the loader has said about the function at the latest start.
        is_retired: True once :meth:`retire` has been called.
    """

    def __init__(
        self,
        name: str,
        seconds: float,
        load: Loader[Argument, Returned],
        loading_seconds: float,
    ) -> None:
        """Prepare the process; :meth:`start` starts it.

        Args:
            name: the name of the function in error messages.
            seconds: the timeout for one call.
            load: called in the new process; returns the function and its version.
            loading_seconds: the timeout for ``load``.
        """
        self._name = name
        self.timeout = seconds
        self._load, self._loading_seconds = load, loading_seconds
        self._turn = asyncio.Lock()
        self._process: multiprocessing.process.BaseProcess | None = None
        self._guard: subprocess.Popen[bytes] | None = None
        self._connection: Connection[Argument, _Reply] | None = None
        self.version: str | None = ""
        self.is_retired = False

    async def start(self) -> None:
        """Start the process, and wait until the function is loaded.

        Raises:
            ClusterError: the function cannot be loaded.
        """
        try:
            self._spawn()
            self.version = cast("str | None", await self._answer(self._loading_seconds))
        except BaseException:
            self.stop()
            raise

    def _spawn(self) -> None:
        context = multiprocessing.get_context("spawn")
        self._connection, theirs = context.Pipe()
        # The new processes must not get the node's signals until they have left its group.  The
        # resource tracker is started first, since starting it unblocks SIGINT.
        before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})
        try:
            resource_tracker.ensure_running()
            signal.pthread_sigmask(signal.SIG_BLOCK, _SENT_TO_GROUPS)
            command = sys.executable, "-I", "-S", "-c", _GUARD
            self._guard = subprocess.Popen(command, stdin=subprocess.PIPE, process_group=0)
            # As a daemon, the process does not keep the node from ending.
            arguments = theirs, self._load, self._guard.pid
            process = context.Process(target=_serve, args=arguments, daemon=True)
            process.start()
            self._process = process
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, before)
            theirs.close()

    def copy(self) -> Self:
        """Return a copy that calls the same function in another process.

        The new process starts with the first call.
        """
        other = copy(self)
        other._turn = asyncio.Lock()
        other._process = other._guard = other._connection = None
        return other

    async def be_ready(self) -> None:
        """Start the process if it is not running.

        Raises:
            ClusterError: the function cannot be loaded.
        """
        async with self._turn:
            await self._start_if_ended()

    @property
    def is_running(self) -> bool:
        """Whether the process has been started, and has not ended."""
        return self._process is not None and self._process.is_alive()

    async def _start_if_ended(self) -> None:
        # The kernel may have killed an idle process for its memory.  No input is to blame for that.
        if not self.is_running:
            self.stop()
            await self.start()

    async def call(self, argument: Argument, seconds: float | None = None) -> Returned:
        """Call the function in its process, restarting the process if necessary.

        ``seconds`` overrides the default timeout.

        Raises:
            ProcessEndedError: the process crashed, or was killed on timeout.
            ClusterError: the function failed; the message says why.
        """
        # A cancelled call must still consume its reply, or the next call would get it.
        return await asyncio.shield(self._call(argument, seconds or self.timeout))

    async def _call(self, argument: Argument, seconds: float) -> Returned:
        async with self._turn:
            await self._start_if_ended()
            return cast("Returned", await self._answer(seconds, argument))

    async def _answer(self, seconds: float, *arguments: Argument) -> object:
        """Send ``arguments`` and await the reply in a thread, since both steps can block."""
        try:
            told = await asyncio.to_thread(self._exchange, seconds, *arguments)
        except EOFError, OSError:
            self.stop()
            raise ProcessEndedError(f"the process of {self._name} died") from None
        if told is None:
            self.stop()
            raise ProcessEndedError(f"{self._name} gave no answer in {seconds:g} s")
        problem, answer = told
        if problem is not None:
            raise ClusterError(problem)
        return answer

    def _exchange(self, seconds: float, *arguments: Argument) -> _Reply | None:
        connection = self._connection
        assert connection is not None
        for argument in arguments:
            connection.send(argument)
        return connection.recv() if connection.poll(seconds) else None

    async def retire(self) -> None:
        """Stop the process once the calls in progress have finished."""
        self.is_retired = True
        await asyncio.sleep(_LATE_CALLS)
        async with self._turn:
            self.stop()

    def stop(self) -> None:
        """Kill the process, and those that it has started."""
        if self._process is not None:
            self._process.kill()  # It may not have joined the group yet.
            self._process = None
        if self._guard is not None:
            with self._guard, suppress(ProcessLookupError, PermissionError):  # All have ended.
                os.killpg(self._guard.pid, signal.SIGKILL)
            self._guard = None
