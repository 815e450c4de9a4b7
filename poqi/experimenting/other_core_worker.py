"""A program that calls the pickled function in one file, and pickles its result into another.

An experiment runs this file with another ``poqi_core``.  That core may not fit this release, so
PoQI is only imported as the function is loaded, and any exception is returned as text.
"""

import os
import pickle
import sys
from pathlib import Path
from threading import Thread

_INTERRUPTED = 130


def _end_with_parent() -> None:
    os.read(0, 1)  # The parent writes nothing, so this returns when its pipe is closed.
    os._exit(1)


def _call(job: Path) -> object:
    try:
        with job.open("rb") as stream:
            function = pickle.load(stream)
        return function()
    except Exception as error:  # It is any core, and can raise anything.
        return f"{type(error).__name__}: {error}"


if __name__ == "__main__":
    os.dup2(2, 1)  # What a rule prints is not the experiment's result.
    Thread(target=_end_with_parent, daemon=True).start()
    try:
        Path(sys.argv[2]).write_bytes(pickle.dumps(_call(Path(sys.argv[1]))))
    except KeyboardInterrupt:
        sys.exit(_INTERRUPTED)
