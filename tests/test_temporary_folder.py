"""A temporary folder is gone however its block ends, and signals keep their effect."""

import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from poqi_common.temporary_folder import temporary_folder

BLOCK = """\
import os, signal, sys
from poqi_common.temporary_folder import temporary_folder
{before}
with temporary_folder(parent=sys.argv[1]) as folder:
    (folder / "scores").touch()
    {within}
print("goes on")
"""


def run_block(parent: Path, within: str, before: str = "") -> tuple[int, str]:
    """Return the exit status and the output of a process that runs ``within`` in such a block."""
    script = BLOCK.format(before=before, within=within)
    ended = subprocess.run([sys.executable, "-c", script, parent], capture_output=True, text=True)
    assert [*parent.iterdir()] == []
    assert ended.stderr == ""
    return ended.returncode, ended.stdout


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_request_to_end_still_ends_the_process(number, tmp_path: Path) -> None:
    default = f"signal.signal({number}, signal.SIG_DFL)"  # nohup would have it ignored.
    within = f"signal.raise_signal({number}); print('too late', flush=True)"
    assert run_block(tmp_path, within, default) == (-number, "")


def test_a_handler_of_the_program_stays_in_charge(tmp_path: Path) -> None:
    own = "signal.signal(signal.SIGTERM, lambda *_: print('handled'))"
    within = "signal.raise_signal(signal.SIGTERM)"
    assert run_block(tmp_path, within, own) == (0, "handled\ngoes on\n")


def test_a_forked_worker_ends_without_removing_the_folder(tmp_path: Path) -> None:
    within = "os.fork() or signal.raise_signal(signal.SIGTERM); os.wait(); print(folder.exists())"
    assert run_block(tmp_path, within) == (0, "True\ngoes on\n")


def test_any_thread_can_have_one_and_leaves_the_handlers_as_they_were(tmp_path: Path) -> None:
    def list_folders() -> bool:
        with temporary_folder(parent=tmp_path) as folder:
            return [*tmp_path.iterdir()] == [folder]

    handler = signal.getsignal(signal.SIGTERM)
    with ThreadPoolExecutor() as threads:
        assert threads.submit(list_folders).result()
    assert list_folders()
    assert [*tmp_path.iterdir()] == []
    assert signal.getsignal(signal.SIGTERM) == handler
