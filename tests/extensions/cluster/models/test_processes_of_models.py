"""A model may start processes, and none of them outlives the model or the node."""

import asyncio
import os
import select
import signal
import subprocess
import sys
from contextlib import suppress

import pytest

from poqi_cluster.inputs import inputs_of
from poqi_cluster.models.worker import ModelProcess

pytestmark = pytest.mark.slow  # Runs real nodes.

MODELS = """
import concurrent.futures, ctypes, multiprocessing, os, signal, subprocess, time

def pool(texts):
    with multiprocessing.Pool(2) as workers:
        return workers.map(len, texts)

def closure(texts):  # Only a forked process can run a lambda.
    assert multiprocessing.get_start_method() == multiprocessing.get_all_start_methods()[0]
    forking = multiprocessing.get_context("fork")
    results = forking.SimpleQueue()
    forking.Process(target=lambda: results.put([*map(len, texts)])).start()
    return results.get()

def spawned(texts):
    multiprocessing.set_start_method("spawn")
    with concurrent.futures.ProcessPoolExecutor(1) as workers:
        return [*workers.map(length, texts)]

def length(text):
    return len(text)

def interrupted(texts):
    with subprocess.Popen(["sleep", "3600"]) as program:
        program.send_signal(signal.SIGINT)
    return [*map(len, texts)]

def loader(texts):
    from torch.utils.data import DataLoader
    return [*DataLoader(texts, batch_size=None, num_workers=2, collate_fn=length)]

def with_helpers(texts):
    alive = os.open("alive", os.O_WRONLY)  # All processes keep this pipe open.
    program = subprocess.Popen(["sleep", "3600"], pass_fds=[alive])
    worker = multiprocessing.Process(target=time.sleep, args=(3600,))
    worker.start()
    os.write(alive, b"%d %d %d" % (os.getpid(), program.pid, worker.pid))
    if texts == ["crash"]:
        os._exit(1)
    ctypes.PyDLL(None).sleep(3600)  # No other thread can run meanwhile.
"""

NODE = """
import asyncio
from poqi_cluster.inputs import inputs_of
from poqi_cluster.models.worker import ModelProcess

asyncio.run(ModelProcess("busy:with_helpers", 3600).classify(inputs_of(["hang"])))
"""


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    (tmp_path / "busy.py").write_text(MODELS)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)


class Helpers:
    """The processes of ``with_helpers``, watched through the pipe that they keep open."""

    def __init__(self):
        os.mkfifo("alive")
        self.pipe, self.pids = os.open("alive", os.O_RDONLY | os.O_NONBLOCK), []

    def _read(self, seconds):
        assert select.select([self.pipe], [], [], seconds)[0]
        return os.read(self.pipe, 99)

    def wait_for_start(self):
        self.pids = [*map(int, self._read(240).split())]
        assert len(self.pids) == 3

    def wait_for_end(self):
        assert self._read(30) == b""
        self.pids = []


@pytest.fixture
def helpers():
    watched = Helpers()
    yield watched
    os.close(watched.pipe)
    for pid in watched.pids:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


@pytest.mark.parametrize(
    "function",
    [
        "pool",
        "closure",
        "spawned",
        "interrupted",
        pytest.param("loader", marks=pytest.mark.torch),
    ],
)
def test_a_model_starts_processes_as_in_any_program(function):
    model = ModelProcess(f"busy:{function}", 120)
    try:
        assert asyncio.run(model.classify(inputs_of(["a", "abc"]))) == (1, 3)
    finally:
        model.stop()


def test_a_model_and_its_processes_end_with_a_node_that_is_killed(helpers):
    with subprocess.Popen([sys.executable, "-c", NODE]) as node:
        try:
            helpers.wait_for_start()
        finally:
            node.kill()
    helpers.wait_for_end()


@pytest.mark.parametrize(("text", "seconds", "why"), [("crash", 120, "died"), ("hang", 3, "3 s")])
def test_the_processes_of_a_model_that_crashes_or_hangs_end(helpers, text, seconds, why):
    model = ModelProcess("busy:with_helpers", seconds)
    assert why in asyncio.run(model.classify(inputs_of([text])))
    helpers.wait_for_start()
    helpers.wait_for_end()
