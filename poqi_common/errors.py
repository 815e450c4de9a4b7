"""Exit statuses, and the error that a command reports in one line."""

import sys
from contextvars import ContextVar
from enum import IntEnum

IN_COMMAND = ContextVar("in_command", default=False)
"""True while a command runs, so that messages name its options and not arguments of Python."""

COMMAND = ContextVar[tuple[str, ...]]("command", default=())
"""The words after ``poqi`` of the command that is running, which a page names."""


class Exit(IntEnum):
    """Exit status of the command ``poqi``."""

    OK = 0
    """Exit status if the property holds, or the command has done its work."""
    VIOLATED = 1
    """Exit status if a property is violated, or a recorded run no longer has the same result."""
    MISUSE = 2
    """Exit status if an option or a file is invalid."""
    UNDETERMINED = 3
    """Exit status if there is no result, for example because a time limit was reached."""
    FAILED = 4
    """Exit status after a failure of PoQI or the machine, such as a bug or a full disk."""
    INTERRUPTED = 130
    """Exit status if the user pressed Ctrl-C before the result was known."""

    @classmethod
    def of_verdict(cls, verdict: str) -> Exit:
        """Return the exit status for a verdict such as ``holds`` or ``violated``."""
        return {
            "holds": cls.OK,
            "proved": cls.OK,
            "violated": cls.VIOLATED,
            "refuted": cls.VIOLATED,
            "undetermined": cls.UNDETERMINED,
        }[verdict]


class CommandError(Exception):
    """Error that is reported as one line saying what is wrong, where, and what to do."""

    def __init__(self, message: str, status: Exit = Exit.MISUSE) -> None:
        super().__init__(message)
        self.status = status


class FileMemoryError(MemoryError):
    """Memory ran out while a file was read; the message names the file."""


_EXTRAS = {
    "cluster": "aiohappyeyeballs>=2.3 aiohttp>=3.13 cryptography>=46 httpx2>=2.19 "
    "msgspec>=0.20 pillow>=11.3 pynacl>=1.6 tenacity>=8.3 uvloop>=0.22.1",
    "dask": "distributed>=2026.1",
    "experiments": "matplotlib>=3.10.5 pandas>=2.3.3",
    "fast": "numba>=0.63",
    "hf": "pillow>=11.3 timm>=1.0.23 torch>=2.10 torchvision>=0.25 transformers>=5",
    "models": "httpx2>=2.19 joblib>=1.5.2 msgspec>=0.20 onnxruntime>=1.24.1 "
    "pillow>=11.3 tenacity>=8.3",
    "pictures": "resvg-py>=0.5",
    "runner": "safetensors>=0.6 scipy>=1.16.1 torch>=2.10 torchvision>=0.25",
    "safetensors": "ml-dtypes>=0.5.3 safetensors>=0.6",
    "tables": "pyarrow>=22 python-calamine>=0.12",
    "torch": "torch>=2.10",
}
"""Extra -> its requirements; a test compares them with ``pyproject.toml``."""


def install_hint(extra: str) -> str:
    """Return how to install an extra, such as ``fast``, as the last words of a message.

    The command names the extra's packages, since PoQI is not on PyPI and a user may have no clone.
    """
    needed = _EXTRAS[extra].split()
    if sys.platform == "win32":
        needed = [one for one in needed if not one.startswith("uvloop")]
    return "run: pip install " + " ".join(f'"{one}"' for one in needed)
