"""Signs that a user's function may have other weights, although nothing has changed that it opened.

Python sees neither what compiled code opens, nor that a module looks whether a checkpoint exists.
These signs prove no change.  They are a reason to let the model answer a few inputs again.
"""

import hashlib
import os
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import TypeAlias
from zipfile import BadZipFile, ZipFile

from poqi_ensembles.models.cache.reads import is_installed

_LOADERS = {
    *("safetensors", "onnxruntime", "torch", "transformers", "timm", "sentence_transformers"),
    *("ultralytics", "tensorflow", "keras", "h5py", "tflite_runtime", "ai_edge_litert", "orbax"),
    *("xgboost", "lightgbm", "catboost", "fasttext", "faiss", "sentencepiece", "tokenizers"),
    *("llama_cpp", "ctranslate2", "openvino", "tensorrt", "cv2", "mlx", "paddle", "spacy"),
}
"""Packages that open files of weights in compiled code."""

_EXTENSIONS = (
    *(".safetensors", ".onnx", ".onnx_data", ".data", ".ort", ".pt", ".pth", ".pt2", ".ckpt"),
    *(".tar", ".bin", ".npy", ".npz", ".pkl", ".pickle", ".joblib", ".skops", ".h5", ".hdf5"),
    *(".keras", ".pb", ".tflite", ".gguf", ".msgpack", ".model", ".weights", ".ubj", ".cbm"),
    *(".ftz", ".engine", ".pdparams", ".torchscript"),
)
"""File extensions of weights."""

_WITHOUT_WEIGHTS = {".git", ".hg", "__pycache__", "node_modules", "site-packages", "dist-packages"}

_MOST_ENTRIES = 200_000
"""Number of files below a folder up to which it is searched."""

_Status: TypeAlias = tuple[int, int, int]
"""Size of a file, and its two times of change."""


def has_compiled_loader(files: Iterable[str]) -> bool:
    """Return whether a compiled loader is among the files that a model has read."""
    paths = [Path(file) for file in files if file.endswith("__init__.py")]
    return any(path.parent.name in _LOADERS for path in paths)


def folder_of(module: Path) -> Path | None:
    """Return the folder below which a module's weights are; None for an installed one."""
    module = module.absolute()
    if is_installed(module):
        return None
    return Path.cwd() if module.is_relative_to(Path.cwd()) else module.parent


class WeightFiles:
    """Files of weights below a folder, as they are when they are first asked for."""

    def __init__(self, folder: Path, ignored: Collection[Path]) -> None:
        """Leave out the files and folders that are ``ignored``, such as the inputs."""
        self._folder = folder
        self._ignored = {str(path.resolve()) for path in ignored} - {str(folder)}

    @cached_property
    def _statuses(self) -> Mapping[str, _Status | None] | None:
        found = {}
        for number, path in enumerate(self._paths()):
            if number == _MOST_ENTRIES:
                return None
            if path.lower().endswith(_EXTENSIONS) and not _has_outputs(path):
                found[path] = _status(path)
        return found

    def digest(self, known: Iterable[str], written: Iterable[str] = ()) -> str:
        """Return a digest of the files' names, sizes and times; "" if there are too many.

        Args:
            known: files to leave out, because their content is compared anyway.
            written: files that the model has written in the meantime.
        """
        if self._statuses is None:
            return ""
        statuses = {**self._statuses}
        for path in written:
            if path.lower().endswith(_EXTENSIONS) and Path(path).is_relative_to(self._folder):
                statuses[path] = _status(path)
        left_out = {str(Path(name).absolute()) for name in known}
        listing = sorted(
            (path.removeprefix(str(self._folder)), status)
            for path, status in statuses.items()
            if status and path not in left_out
        )
        return hashlib.sha256(ascii(listing).encode()).hexdigest()[:16]

    def _paths(self) -> Iterator[str]:
        visited = set()
        for inner, folders, names in os.walk(self._folder, followlinks=True):
            real = os.path.realpath(inner)
            is_environment = "pyvenv.cfg" in names and inner != str(self._folder)
            if real in visited or is_environment or inner in self._ignored:
                folders.clear()
                continue
            visited.add(real)
            folders[:] = sorted({*folders} - _WITHOUT_WEIGHTS)
            paths = (f"{inner}{os.sep}{name}" for name in names)
            yield from (path for path in paths if path not in self._ignored)


def _status(path: str) -> _Status | None:
    with suppress(OSError):
        status = Path(path).stat()
        return status.st_size, status.st_mtime_ns, status.st_ctime_ns
    return None


def _has_outputs(path: str) -> bool:
    """Return whether a file is the cache of a model, which every run can change."""
    if not path.endswith(".npz") or not Path(path).is_file():
        return False
    with suppress(OSError, BadZipFile), ZipFile(path) as archive:
        return {"hashes.npy", "note.npy"} <= {*archive.namelist()}
    return False
