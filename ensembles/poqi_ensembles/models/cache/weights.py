"""Whether the files that a user's function has read vouch for its answers.

Python sees neither what compiled code opens, nor that a module looks whether a checkpoint exists.
"""

import hashlib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from zipfile import BadZipFile, ZipFile

from poqi_ensembles.models.cache.reads import is_installed

_LOADERS = {
    *("safetensors", "onnxruntime", "transformers", "timm", "sentence_transformers"),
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

_TORCHSCRIPT = re.compile(r"\bjit\.load\b")
"""Pattern for the one way in which torch opens weights in compiled code."""

_LOOKS = re.compile(r"(exists|is_?file|is_?dir|stat|access|getsize|get[mc]time)\(")
"""Pattern for source that looks at a file without opening it."""

_OF_SERVICES = re.compile(
    r"https?://|import.*\b(socket|urllib3?|http|requests|httpx2?|aiohttp|grpc|subprocess)\b"
    r"|from (socket|urllib3?|http|requests|httpx2?|aiohttp|grpc|subprocess)\b"
)
"""Pattern for source that can ask a service."""

_WITHOUT_WEIGHTS = {".git", ".hg", "__pycache__", "node_modules", "site-packages", "dist-packages"}

_MOST_ENTRIES = 200_000
"""Number of files below a folder up to which it is searched."""

type _Status = tuple[int, int, int]
"""Size of a file, and its two times of change."""


def has_unseen_weights(files: Collection[str]) -> bool:
    """Return whether a model has read a compiled loader, but no file of weights."""
    is_seen = any(file.lower().endswith(_EXTENSIONS) and not is_installed(file) for file in files)
    return not is_seen and _has_compiled_loader(files)


def can_use_unseen_files(files: Collection[str]) -> bool:
    """Return whether other files than those that a model has read can change its answers."""
    return _has_compiled_loader(files) or _is_in_source(_LOOKS, files)


def _has_compiled_loader(files: Collection[str]) -> bool:
    packages = {Path(file).parent.name for file in files if file.endswith("__init__.py")}
    return bool(packages & _LOADERS) or _is_in_source(_TORCHSCRIPT, files)


def may_ask_service(files: Collection[str], variables: Collection[str]) -> bool:
    """Judge a function by the note of a release up to 0.22, which has not watched connections."""
    # Python reads this variable for any client that looks for a proxy.
    return "REQUEST_METHOD" in variables or _is_in_source(_OF_SERVICES, files)


def _is_in_source(pattern: re.Pattern[str], files: Iterable[str]) -> bool:
    own = (Path(file) for file in files if file.endswith(".py") and not is_installed(file))
    return any(file.is_file() and pattern.search(file.read_text(errors="replace")) for file in own)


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

    def digests(self, known: Iterable[str], written: Iterable[str] = ()) -> list[str]:
        """Return digests of the files' names, sizes and times; none if there are too many.

        One lacks the ignored files.  The other has them, as the next run can ignore others.

        Args:
            known: files to leave out, because their content is compared anyway.
            written: files that the model has written in the meantime.
        """
        if self._statuses is None:
            return []
        statuses = {**self._statuses}
        for path in written:
            if path.lower().endswith(_EXTENSIONS) and Path(path).is_relative_to(self._folder):
                statuses[path] = _status(path)
        left_out = {str(Path(name).absolute()) for name in known}
        listings = (
            sorted(
                (path.removeprefix(str(self._folder)), status)
                for path, status in statuses.items()
                if status and path not in lacking
            )
            for lacking in (left_out | self._ignored, left_out)
        )
        return [hashlib.sha256(ascii(listing).encode()).hexdigest()[:16] for listing in listings]

    def _paths(self) -> Iterator[str]:
        visited = set()
        for inner, folders, names in self._folder.walk(follow_symlinks=True):
            real = inner.resolve()
            is_environment = "pyvenv.cfg" in names and inner != self._folder
            if real in visited or is_environment or str(inner) in self._ignored:
                folders.clear()
                continue
            visited.add(real)
            folders[:] = sorted({*folders} - _WITHOUT_WEIGHTS)
            yield from (str(inner / name) for name in names)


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
