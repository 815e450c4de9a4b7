"""What a model reads while it is loaded or called: files, variables, and connections.

A *stamp* says whether a file is still the same: its size, its times of change, and its SHA-256.
A file that a model has only *seen*, in a listing or by asking for its time, has no SHA-256.
Of a variable only a digest is kept, as it may be a key.
"""

import glob
import hashlib
import os
import re
import site
import socket
import ssl
import sys
import sysconfig
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import cache, wraps
from importlib.util import source_from_cache
from itertools import islice, product
from pathlib import Path
from stat import S_ISDIR, S_ISREG
from threading import get_ident
from types import FrameType
from typing import Concatenate, cast

import psutil

from poqi_runner.provenance import Json, Note, digest

_HASHED = 1 << 28
"""Size in bytes up to which a file whose times differ is compared by its content."""

_ALL = "*"
"""Key for the names of all variables, for a model that has gone through the whole environment."""

_OF_THE_SESSION = re.compile(
    r"_|PWD|OLDPWD|SHLVL|COLUMNS|LINES|DISPLAY|WINDOWID|STY|GPG_TTY|PYTEST_CURRENT_TEST"
    r"|(I?TERM|COLORTERM|TMUX|SSH_|XDG_SESSION|DBUS_|GNOME_TERMINAL|KONSOLE_|VSCODE_|WT_|JPY_).*"
)
"""Pattern for the variables that differ from one terminal to the next, and so do not count."""

_WRITES = os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_APPEND

_DEVICES = ("/dev/", "/proc/", "/sys/")

_STANDARD = (sysconfig.get_path("stdlib"), "<frozen")

_LAUNCHERS = (
    *(f"{_STANDARD[0]}{os.sep}{name}" for name in ("subprocess", "asyncio")),
    "<frozen os",
)
"""Code that starts programs for its caller."""

_ASKING = ("stat", "lstat", "getmtime", "getctime", "getatime", "getsize")
"""Functions of Python that tell their caller a file's size or time."""

_CALLING_CODE = re.compile(
    r"\b(poqi_ensembles[/\\]models[/\\].+|poqi_cluster[/\\]language_model)\.py$"
)
"""Pattern for PoQI's own code that calls models.  A model can import it, but is not made of it."""


class Reads:
    """What one model has read.

    Attributes:
        files: absolute path -> the file's size and times when it was first opened.
        seen: the same for the files that it has listed, or asked for their size or time.
        written: the paths of the files that the model has written, which do not count.
        variables: the names of the variables, whether they are set or not.
        has_reached_out: True once it has used a connection, or the user's code another program.
    """

    def __init__(self) -> None:
        self.files: dict[str, list[Json] | None] = {}
        self.seen: Note = {}
        self.written: set[str] = set()
        self.variables: set[str] = set()
        self.has_reached_out = False
        self._read_back: set[str] = set()

    def opened(self, path: Path, *, is_written: bool) -> None:
        """Note a file that the model opens."""
        if is_written:
            self.written.add(str(path.absolute()))
        else:
            self.add_file(path)
            self._read_back |= self.written & {str(path.absolute())}

    def loaded(self) -> None:
        """Let the files count that the model has written and then read, such as a download."""
        for path in filter(os.path.exists, self._read_back & self.written):
            self.written.remove(path)
            self.seen.pop(path, None)
            self.files[path] = _status(Path(path))
        self._read_back.clear()
        self.has_reached_out = False  # What a model has fetched by now, it has.

    def add_file(self, file: str | os.PathLike[str]) -> None:
        """Note a file or a folder's listing.  One that is missing counts, as it may appear."""
        path = str(Path(file).absolute())
        if path.endswith(".pyc"):
            with suppress(ValueError):
                path = source_from_cache(path)
        if path not in self.files and not _is_device(path) and not _is_pythons(path):
            self.files[path] = _status(Path(path))

    def update(self, other: Reads) -> None:
        """Add what another model has read."""
        self.files = other.files | self.files
        self.seen = other.seen | self.seen
        self.written |= other.written
        self.variables |= other.variables

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Note what is read in a ``with`` block, by any thread."""
        _install_hooks()
        with ExitStack() as stack:
            if not _watchers:
                stack.enter_context(_watching_looks())
            _watchers.append(self)
            stack.callback(_watchers.remove, self)
            yield


class Dependencies:
    """Stamps of the files and digests of the variables that a model's answers depend on."""

    def __init__(self, environment: Mapping[str, str]) -> None:
        """Begin with none; ``environment`` is that from before any model was loaded."""
        self._environment = environment
        self.files: Note = {}
        self.variables: Note = {}
        self._seen: Note = {}

    def clear(self) -> None:
        """Depend on nothing."""
        self.files, self.variables, self._seen = {}, {}, {}

    def change_since(self, note: Note) -> str:
        """Name something that has changed since a note was written; "" if nothing has."""
        files, variables = note.get("files"), note.get("variables", {})
        if not isinstance(files, dict) or not isinstance(variables, dict):
            return "the model"
        for name, digests in sorted(variables.items(), reverse=True):
            if not isinstance(digests, list) or _digest_of(name, self._environment) not in digests:
                return "the environment" if name == _ALL else f"the variable {name}"
        counted = (name for name in files if not _CALLING_CODE.search(name))
        changed = next((name for name in counted if not _is_same(Path(name), files[name])), "")
        seen = note.get("seen")
        if not isinstance(seen, dict):  # Releases up to 0.23 have only the names in a folder.
            seen = {}
            folders = (name for name in files if isinstance(files[name], str) and is_users(name))
            changed = changed or next((f"perhaps a file in {name}" for name in folders), "")
        changed = changed or next((name for name in seen if _look(Path(name)) != seen[name]), "")
        if not changed:
            self._seen |= seen
            self.files |= files
            self.variables |= variables
        return changed

    def add(self, reads: Reads) -> None:
        """Depend on what a model has read."""
        # In a copy of the user's folder, the copied files must count and not the originals.
        here = f"{Path.cwd()}{os.sep}"
        for path, status in [*reads.files.items()]:
            name = path.removeprefix(here)
            if path in reads.written:
                self.files.pop(name, None)
            elif name not in self.files:
                self.files[name] = _stamp(Path(path), status)
        for path, look in [*reads.seen.items()]:
            self._seen.setdefault(path.removeprefix(here), look)
        for path in [*reads.written]:
            self._seen.pop(path.removeprefix(here), None)
        now = dict(os.environ) if reads.variables - self.variables.keys() else {}
        for name in [*reads.variables, *(now if _ALL in reads.variables else ())]:
            # A model that sets a variable itself finds it set in a second run of this process.
            if name not in self.variables and not _OF_THE_SESSION.fullmatch(name):
                self.variables[name] = [
                    *sorted({_digest_of(name, self._environment), _digest_of(name, now)})
                ]

    def seen_outside(self, cache: Path) -> Note:
        """Return the sizes and times of the files that were seen, but for the run's own."""
        own = cache.absolute()
        return {
            name: look
            for name, look in self._seen.items()
            if (path := Path(name).absolute()) != own
            and not (path.parent == own and (path.suffix == ".npz" or path.name.startswith(".")))
        }


def _digest_of(name: str, environment: Mapping[str, str]) -> str:
    value: object = environment.get(name)
    if name == _ALL:
        value = sorted(own for own in environment if not _OF_THE_SESSION.fullmatch(own))
    return "" if value is None else hashlib.sha256(ascii((name, value)).encode()).hexdigest()[:16]


def _is_pythons(path: str) -> bool:
    return path.startswith(_STANDARD) and not is_installed(path)


def _is_device(path: str) -> bool:
    return path.startswith(_DEVICES) and not path.startswith("/dev/shm/")


def _status(path: Path) -> list[Json] | None:
    """Return a file's size and times of change; None if it is missing, or not a regular file."""
    with suppress(OSError, ValueError):
        status = path.stat()
        if S_ISDIR(status.st_mode):
            return []
        if S_ISREG(status.st_mode):
            return [status.st_size, status.st_mtime_ns, status.st_ctime_ns]
    return None


def _look(path: Path) -> Json:
    """Return the size and times of a file or folder; None if it is missing."""
    with suppress(OSError, ValueError):
        status = path.stat()
        return [status.st_size, status.st_mtime_ns, status.st_ctime_ns]
    return None


def _stamp(path: Path, status: list[Json] | None) -> Json:
    """Complete the ``status`` that a file had when it was read; a folder has a digest of names."""
    with suppress(OSError):
        if status == []:
            names = sorted(name.name for name in path.iterdir() if name.name != "__pycache__")
            return hashlib.sha256(ascii(names).encode()).hexdigest()
        if status and not is_installed(path) and path.stat().st_size <= _HASHED:
            content = digest(path)
            return [*status, content] if _status(path) == status else status
    return status


def _is_same(path: Path, stamp: Json) -> bool:
    status = _status(path)
    if not status or not isinstance(stamp, list):
        return _stamp(path, status) == stamp
    if status == stamp[:3]:
        return True
    with suppress(OSError):
        return bool(stamp[3:]) and status[0] == stamp[0] and digest(path) == stamp[3]
    return False


def list_connections() -> set[object]:
    """Return the open connections of this process, also those of compiled code such as gRPC."""
    return {(one.laddr, one.raddr) for one in psutil.Process().net_connections() if one.raddr}


def is_installed(path: str | Path) -> bool:
    """Return whether a file belongs to an installed package."""
    text = str(path)
    return "site-packages" in text or text.startswith(_site_folders())


def is_users(path: str | Path) -> bool:
    """Return whether a file belongs neither to Python nor to an installed package."""
    return not is_installed(path) and not str(path).startswith(_STANDARD)


@cache
def _site_folders() -> tuple[str, ...]:
    # On Windows, the list also has the folder of the whole environment.
    return tuple(folder for folder in site.getsitepackages() if folder.endswith("-packages"))


_watchers: list[Reads] = []

_unwatched: set[int] = set()
"""The threads that work for PoQI itself at the moment."""


@contextmanager
def unwatched() -> Iterator[None]:
    """Let nothing that this thread reads in a ``with`` block count for a model."""
    _unwatched.add(get_ident())
    try:
        yield
    finally:
        _unwatched.discard(get_ident())


def _is_watched() -> bool:
    return bool(_watchers) and get_ident() not in _unwatched


def _frames() -> Iterator[FrameType]:
    """Yield the callers of a hook, the nearest first."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        if frame.f_code.co_filename != __file__:
            yield frame
        frame = frame.f_back


def _is_own_call() -> bool:
    """Return whether this module has caused the present audit event."""
    caller = sys._getframe(1).f_back
    return caller is not None and caller.f_code is _note_listing.__code__


def _is_on_purpose() -> bool:
    """Return False if Python imports, or a library looks around while it is imported."""
    for frame in _frames():
        file = frame.f_code.co_filename
        if "importlib" in file or frame.f_code.co_name == "<module>":
            return is_users(file)
        if frame.f_globals.get("__name__", "").startswith("poqi_ensembles.models"):
            break
    return True


def _note_variables(names: Iterable[str]) -> None:
    for reads in [*_watchers]:
        reads.variables.update(names)


def _note_seen(files: Iterable[object]) -> None:
    here = Path.cwd()
    for path in (here / os.fsdecode(f) for f in files if isinstance(f, str | bytes | os.PathLike)):
        name = str(path)
        # The run itself changes the time of the current folder, and of Python's own caches.
        is_own = here.is_relative_to(path) or "__pycache__" in path.parts
        if not is_own and is_users(name) and not _is_device(name):
            for reads in [*_watchers]:
                if name not in reads.seen:
                    reads.seen[name] = _look(path)


def _note_listing(folder: object) -> None:
    """Note the files in a folder, unless glob lists it, of which only the matches count."""
    is_glob = any(frame.f_globals.get("__name__") == "glob" for frame in islice(_frames(), 1))
    if isinstance(folder, str | bytes | os.PathLike) and not is_glob:
        with suppress(OSError, ValueError), os.scandir(os.fsdecode(folder)) as entries:
            _note_seen(entry.path for entry in entries if entry.is_file())


def _is_asked_by_user() -> bool:
    """Return whether the caller of a hook gives a file's size or time to the user's own code."""
    # Python's other functions only want to know whether there is such a file.
    if _is_pythons((frame := sys._getframe(2)).f_code.co_filename):
        if frame.f_code.co_name.endswith("lexists") and frame.f_back:  # As for runs/*/best.pt
            return frame.f_back.f_globals.get("__name__") == "glob" and _is_on_purpose()
        if frame.f_code.co_name not in _ASKING:
            return False
    while _is_pythons(frame.f_code.co_filename) and frame.f_back:
        frame = frame.f_back
    is_poqi = frame.f_globals.get("__name__", "").partition(".")[0].partition("_")[0] == "poqi"
    return not is_poqi and not is_installed(frame.f_code.co_filename)


def _watched_stat[**P, R](stat: Callable[P, R]) -> Callable[P, R]:
    @wraps(stat)
    def watched(*given: P.args, **named: P.kwargs) -> R:
        if _is_watched() and named.get("dir_fd") is None and _is_asked_by_user():
            _note_seen(given[:1] or [named.get("path")])
        return stat(*given, **named)

    return watched


def _watched_glob[**P, R](find: Callable[P, Iterator[R]]) -> Callable[P, Iterator[R]]:
    def noted(matches: Iterator[R], root: object) -> Iterator[R]:
        for match in matches:
            if _is_watched() and _is_on_purpose():
                path = Path(*(os.fsdecode(cast("str", part)) for part in (root, match)))
                _note_seen([path] if path.is_file() else [])
            yield match

    @wraps(find)
    def watched(*given: P.args, **named: P.kwargs) -> Iterator[R]:
        return noted(find(*given, **named), named.get("root_dir") or ".")

    return watched


@contextmanager
def _watching_looks() -> Iterator[None]:
    """Note a file's ``stat`` and the matches of ``glob``, which have no audit event."""
    abilities = os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks
    with ExitStack() as stack:
        for owner, name, watched in (
            (os, "stat", _watched_stat(os.stat)),
            (os, "lstat", _watched_stat(os.lstat)),
            (glob, "iglob", _watched_glob(glob.iglob)),
            (Path, "glob", _watched_glob(Path.glob)),
        ):
            plain = getattr(owner, name)
            setattr(owner, name, watched)
            stack.callback(setattr, owner, name, plain)
            for able in (one for one in abilities if plain in one):  # shutil asks these.
                able.add(watched)
                stack.callback(able.discard, watched)
        yield


def _note_reaching_out() -> None:
    for reads in [*_watchers]:
        reads.has_reached_out = True


def _watched[**P, R](send: Callable[Concatenate[socket.socket, P], R]) -> object:
    """Wrap a socket's method; the use of a connection that was kept open has no audit event."""

    @wraps(send)
    def watched(own: socket.socket, /, *given: P.args, **named: P.kwargs) -> R:
        if _is_watched() and own.family in (socket.AF_INET, socket.AF_INET6):
            _note_reaching_out()
        return send(own, *given, **named)

    return watched


def _note_event(event: str, arguments: tuple[object, ...]) -> None:
    """Note a file or a connection that Python opens, a folder that it lists, or a program."""
    if not _watchers or not _is_watched():  # While Python exits, the function can be gone.
        return
    files: Iterable[object] = ()
    if event in ("open", "sqlite3.connect"):
        # Warnings and tracebacks read the source of whoever has called the model.
        is_quoted = any(
            frame.f_code.co_filename.endswith("tokenize.py") for frame in islice(_frames(), 1)
        )
        files = () if is_quoted else arguments[:1]
    elif event in ("os.listdir", "os.scandir") and not _is_own_call() and _is_on_purpose():
        files = [arguments[0] or "."]
        _note_listing(arguments[0] or ".")
    elif event in ("socket.connect", "socket.sendto", "os.system"):
        _note_reaching_out()
    elif event == "subprocess.Popen" and isinstance(arguments[1], list | tuple):
        callers = (frame.f_code.co_filename for frame in _frames())
        if is_users(next(file for file in callers if not file.startswith(_LAUNCHERS))):
            _note_reaching_out()
            _note_variables([_ALL])  # The program can read any variable.
            files = [word for word in arguments[1] if _status(Path(os.fsdecode(word)))]
    is_written = event == "open" and isinstance(arguments[2], int) and arguments[2] & _WRITES
    paths = [Path(os.fsdecode(f)) for f in files if isinstance(f, str | bytes | os.PathLike)]
    for path, reads in product(paths, _watchers):
        if event == "open" or _status(path) is not None:
            reads.opened(path, is_written=bool(is_written))


@cache
def _install_hooks() -> None:
    """Let Python report what is read; once, because an audit hook cannot be removed."""
    kind = type(os.environ)
    get, names = kind.__getitem__, kind.__iter__

    def watched_get(environment: os._Environ[str], name: str) -> str:
        # items() comes here for each variable, but watched_names has judged that.
        if _is_watched() and sys._getframe(1).f_code.co_name not in ("__iter__", "copy"):
            _note_variables([os.fsdecode(name)])
        return get(environment, name)

    def watched_names(environment: os._Environ[str]) -> Iterator[str]:
        if _is_watched() and _is_on_purpose():
            files = (frame.f_code.co_filename for frame in _frames())
            caller = next((file for file in files if not file.startswith("<frozen")), "")
            if not caller.endswith(f"urllib{os.sep}request.py"):  # It only looks for proxies.
                _note_variables([_ALL])
        return names(environment)

    # Reading a variable has no audit event.
    kind.__getitem__, kind.__iter__ = watched_get, watched_names  # type: ignore[method-assign]
    for sockets, method in product((socket.socket, ssl.SSLSocket), ("send", "sendall")):
        setattr(sockets, method, _watched(getattr(sockets, method)))
    sys.addaudithook(_note_event)
