"""PoQI leaves its caller's process as it was, and names a file for which memory runs out."""

import errno
import gc
import multiprocessing
import os
import random
import signal
import sys
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_ensembles.formats import registry
from poqi_runner import numpy_files
from tests.selection import as_slow

VOTES = [[0, 1, 1, 0], [0, 1, 0, 0], [0, 1, 1, 1], [1, 1, 1, 0]]
CALLS = {
    "simulate": lambda: poqi.simulate(
        4, 1, "integrity", runs=30, seed=1, workers=2, samples=1, network="asynchronous"
    ),
    "check": lambda: poqi.check(
        3, 1, "integrity", fault="silence", samples=2, network="rounds", engine="plain", workers=2
    ),
    "certify": lambda: poqi.certify(VOTES, VOTES[0], 1, kind="votes", workers=2),
    "experiment": lambda: poqi.experiment(VOTES, VOTES[0], kind="votes", workers=2),
}


def describe_process():
    return {
        "start method": multiprocessing.get_start_method(allow_none=True),
        "children": multiprocessing.active_children(),
        "collector": (gc.isenabled(), gc.get_threshold()),
        "signals": [signal.getsignal(one) for one in (signal.SIGINT, signal.SIGTERM)],
        "environment": {**os.environ},
        "folder": Path.cwd(),
        "random": random.getstate(),
        "recursion": sys.getrecursionlimit(),
    }


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("call", ["simulate", *as_slow("check", "certify", "experiment")])
def test_a_call_with_workers_leaves_the_process_as_it_was(call) -> None:
    earlier = multiprocessing.get_start_method(allow_none=True)
    multiprocessing.set_start_method(None, force=True)
    try:
        before = describe_process()
        CALLS[call]()
        assert describe_process() == before
    finally:
        multiprocessing.set_start_method(earlier, force=True)


@pytest.mark.parametrize("error", [MemoryError(), OSError(errno.ENOMEM, "no memory")])
@pytest.mark.parametrize("stage", ["read_arrays", "table_of_arrays"])
def test_the_file_for_which_memory_runs_out_is_named(error, stage, tmp_path, monkeypatch, capsys):
    def fail(*_, **__):
        raise error

    np.save(file := tmp_path / "votes.npy", VOTES)
    monkeypatch.setattr(registry, stage, fail)
    with pytest.raises(MemoryError, match=r"not enough memory to read .*votes\.npy"):
        poqi.agree(file)
    assert main(["evaluate", "--outputs", str(file)]) == 4
    assert f"not enough memory to read {file};" in capsys.readouterr().err


def test_a_pickle_for_which_memory_runs_out_may_be_sound(tmp_path, monkeypatch) -> None:
    def fail(*_):
        raise MemoryError

    np.save(file := tmp_path / "votes.npy", np.array(["a", "b"], dtype=object))
    monkeypatch.setattr(numpy_files.Unpickler, "find_class", fail)
    with pytest.raises(ValueError, match=r"votes\.npy .* or there is not enough memory for it"):
        poqi.agree(file)
