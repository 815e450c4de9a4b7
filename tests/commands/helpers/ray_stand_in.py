"""A stand-in for the module ``ray``, since no test may start a head.

Arguments and results are pickled, as between machines.  Actors live in this process, and tasks run
in its threads.  With ``is_apart``, each task is a new Python that has only a copy of
``py_modules``, and installed packages.
"""

import pickle
import shutil
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, InvalidStateError
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

import pytest


class RayError(Exception):
    pass


class RayActorError(RayError):
    pass


class OutOfMemoryError(RayError):
    pass


class WorkerCrashedError(RayError):
    pass


class RuntimeEnvSetupError(RayError):
    pass


class RayTaskError(RayError):
    def __init__(self, function_name: str, traceback_str: str, cause: Exception) -> None:
        super().__init__(f"{function_name}\n{traceback_str}")
        self.cause = cause


@dataclass(frozen=True, eq=False)
class Reference:
    """An object in the store, or the error of the call that was to make it."""

    pickled: bytes = b""
    error: RayError | None = None


class Method:
    def __init__(self, actor: "Actor", name: str, returns: int = 1) -> None:
        self._actor, self._name, self._returns = actor, name, returns

    def options(self, num_returns: int) -> "Method":
        return Method(self._actor, self._name, num_returns)

    def remote(self, *arguments):
        ray = self._actor.ray
        try:
            result = self._actor.call(self._name, arguments)
            references = list(map(ray.put, result if self._returns > 1 else [result]))
        except RayError as error:
            references = [Reference(error=error)] * self._returns
        return references if self._returns > 1 else references[0]


class Actor:
    def __init__(self, ray: "StandIn", kind: type, given: tuple, cores: int) -> None:
        self.ray, self.cores, self.instance, self.is_alive = ray, cores, kind(*given), True
        ray.actors.append(self)

    def __getattr__(self, name: str) -> Method:
        return Method(self, name)

    def __reduce__(self) -> tuple:
        if self.ray.is_apart:  # What another program sends to an actor gets lost.
            return SimpleNamespace, (), {"put": SimpleNamespace(remote=len)}
        return find_actor, (self.ray.actors.index(self),)

    def end(self) -> None:
        self.is_alive, self.instance = False, None

    def call(self, name: str, arguments: tuple) -> object:
        if self.cores and self.ray.count_call():
            self.end()
        if not self.is_alive:
            raise RayActorError("The actor died unexpectedly before finishing this task.")
        values = [
            self.ray.get(one if isinstance(one, Reference) else self.ray.put(one))
            for one in arguments
        ]
        try:
            return getattr(self.instance, name)(*values)
        except Exception as error:
            raise RayTaskError(name, "", error) from None


def find_actor(number: int) -> Actor:
    return sys.modules["ray"].actors[number]


_RUN = """
import pickle, sys
sys.modules["ray"] = type(sys)("ray")
answers, sys.stdout = sys.stdout.buffer, sys.stderr
function, arguments = pickle.load(sys.stdin.buffer)
pickle.dump(function(*arguments), answers)
"""


class Task:
    """A call that waits for a core.  If its worker is lost, its work is done, but not returned."""

    def __init__(self, ray: "StandIn", function, arguments: tuple, retries: int) -> None:
        self._ray, self._pickled, self._retries = ray, pickle.dumps((function, arguments)), retries
        self._future = Future()
        self.is_running = self.is_cancelled = self.was_killed = False
        self.thread = threading.Thread(target=self._serve, daemon=True)
        ray.tasks.append(self)
        self.thread.start()

    def future(self) -> Future:
        return self._future

    def _serve(self) -> None:
        with suppress(InvalidStateError):  # The future was cancelled.
            try:
                self._future.set_result(self._try_often())
            except RayError as error:
                self._future.set_exception(error)

    def _try_often(self) -> object:
        for _ in range(1 + self._retries):
            while not self._take_core():
                if self.is_cancelled:
                    raise RayError("The task was cancelled.")
                time.sleep(0.002)
            try:
                is_lost, result = self._ray.count_call(), self._run()
            finally:
                self.is_running = False
            if not (is_lost or self._ray.loses_all):
                return result
        raise WorkerCrashedError("The worker died unexpectedly while executing this task.")

    def _take_core(self) -> bool:
        with self._ray.lock:
            is_free = sum(task.is_running for task in self._ray.tasks) < self._ray.cores
            self.is_running = is_free and not self.is_cancelled
        return self.is_running

    def _run(self) -> object:
        if not self._ray.is_apart:
            function, arguments = pickle.loads(self._pickled)
            return function(*arguments)
        installed = [one for one in sys.path if one.endswith("-packages")]
        paths = [self._ray.shipped, *installed] if self._ray.has_packages else [self._ray.shipped]
        command = [sys.executable, "-I", "-S", "-c", f"import sys; sys.path += {paths!r}{_RUN}"]
        ran = subprocess.run(command, input=self._pickled, capture_output=True, check=False)
        if ran.returncode:
            raise RayTaskError("task", ran.stderr.decode(), RuntimeError())
        return pickle.loads(ran.stdout)


class StandIn:
    """What PoQI uses of Ray.

    The machine that takes the call ``fatal_call`` is lost.  With ``loses_all``, each task loses its
    worker, but not the core.
    """

    exceptions = SimpleNamespace(
        RayError=RayError,
        RayActorError=RayActorError,
        RayTaskError=RayTaskError,
        OutOfMemoryError=OutOfMemoryError,
        RuntimeEnvSetupError=RuntimeEnvSetupError,
    )

    def __init__(self, address: str, shipped: str) -> None:
        self.address, self.shipped = address, shipped
        self.cores, self.calls = 3, 0
        self.fatal_call: int | None = None
        self.is_apart = self.loses_all = False
        self.has_packages = True
        self.joined: list[dict] = []
        self.actors: list[Actor] = []
        self.tasks: list[Task] = []
        self.lock = threading.Lock()

    def count_call(self) -> bool:
        """Return whether this call loses its machine."""
        with self.lock:
            self.calls += 1
            self.cores -= self.calls == self.fatal_call
            return self.calls == self.fatal_call

    def init(self, **settings) -> None:
        self.joined.append(settings)
        for folder in map(Path, settings["runtime_env"]["py_modules"] if self.is_apart else ()):
            shutil.copytree(folder, Path(self.shipped, folder.name), dirs_exist_ok=True)
        print("Connected to Ray cluster.")

    def shutdown(self) -> None:
        for actor in self.actors:
            actor.end()
        for task in self.tasks:
            task.is_cancelled = True
            task.thread.join()

    def available_resources(self) -> dict[str, float]:
        free = self.cores - sum(one.cores for one in self.actors if one.is_alive)
        return {"CPU": float(free)} if free else {}

    def cluster_resources(self) -> dict[str, float]:
        return {"CPU": float(self.cores)} if self.cores else {}

    def remote(self, num_cpus: int, max_retries: int = 3, max_restarts: int = 0):
        def start(target, *given):
            if isinstance(target, type):
                return Actor(self, target, given, num_cpus)
            return Task(self, target, given, max_retries)

        return lambda target: SimpleNamespace(remote=lambda *given: start(target, *given))

    def cancel(self, task: Task, *, force: bool = False) -> None:
        task.is_cancelled, task.was_killed = True, force and task.is_running

    def kill(self, actor: Actor) -> None:
        actor.end()

    def wait(self, references: list, *, timeout: float):
        return references[:1], references[1:]

    def put(self, value: object) -> Reference:
        return Reference(pickle.dumps(value))

    def get(self, references):
        if isinstance(references, list):
            return [self.get(one) for one in references]
        if references.error is not None:
            raise references.error
        return pickle.loads(references.pickled)


@contextmanager
def standing_in() -> Iterator[StandIn]:
    """Put a stand-in in the place of ``ray``; its address is a port of this test, on loopback."""
    with (
        socket.create_server(("127.0.0.1", 0)) as head,
        TemporaryDirectory() as shipped,
        pytest.MonkeyPatch.context() as patch,
    ):
        ray = StandIn(f"127.0.0.1:{head.getsockname()[1]}", shipped)
        patch.setitem(sys.modules, "ray", ray)
        patch.setattr("poqi.checking.distributed.ray", ray)
        patch.setattr("poqi.checking.distributed_cases.ray", ray)
        patch.setattr("poqi.checking.distributed._PATIENCE", 0)
        yield ray
