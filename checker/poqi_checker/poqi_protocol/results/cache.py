"""Remember which checks of the protocol's code have passed, for as long as that code runs.

A pass belongs to the rules in memory, and not to their files.  In a notebook, a file can be edited
while the old rules still run, and a rule can be replaced while its file stays as it is.
"""

import re
import sys
from collections.abc import Callable, Hashable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from functools import cache, cached_property, lru_cache, wraps
from hashlib import sha256
from importlib import import_module
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Protocol, TypeVar

import poqi_checker
import poqi_core
from poqi_common.fileio import cache_folder


class _Memo(Protocol):
    def cache_clear(self) -> None: ...


Subject = TypeVar("Subject", bound=Hashable)
Memo = TypeVar("Memo", bound=_Memo)

_memos: list[_Memo] = []


def until_edited(memo: Memo) -> Memo:
    """Decorate an ``lru_cache`` of results that depend on the rules, so that an edit empties it."""
    _memos.append(memo)
    return memo


def notice_edits() -> None:
    """Forget what this process knows of the rules, if they have been replaced in memory."""
    if _known_code.cache_info().currsize and _known_code() != _running_code():
        for memo in _memos:
            memo.cache_clear()


def cached_on_disk(trial: Callable[[Subject], bool]) -> Callable[[Subject], bool]:
    """Decorate a test of the protocol's code, so that it is skipped if it has passed before."""

    @until_edited
    @lru_cache
    @wraps(trial)
    def cached(subject: Subject) -> bool:
        check = trial.__name__, subject
        if has_passed(check):
            return True
        if not trial(subject):
            return False
        note_passes(check)
        return True

    return cached


def has_passed(check: Hashable) -> bool:
    """Return whether ``check``, which its ``repr`` identifies, has passed with the running code."""
    with suppress(OSError, RuntimeError):  # Such as a user without a home folder.
        return _known_code() is not None and _file_of(check).exists()
    return False


def note_passes(*checks: Hashable) -> None:
    """Leave an empty file for each of ``checks``; without a writable cache folder, do nothing."""
    if checks and _known_code() is not None and _known_code() == _running_code():
        with suppress(OSError, RuntimeError):
            for file in map(_file_of, checks):
                file.parent.mkdir(parents=True, exist_ok=True)
                file.touch()


def _file_of(check: Hashable) -> Path:
    name = sha256(f"{_known_code()} {_text_of(check)}".encode())
    return cache_folder() / "core-checks" / name.hexdigest()


def _text_of(value: object) -> str:
    """Return ``repr(value)`` without addresses, which differ in each process."""
    return re.sub(r" at 0x[0-9a-fA-F]+", "", repr(value))


def _digest_of_checker() -> str:
    read = sha256()
    for folder in poqi_checker.__path__:
        for file in sorted(Path(folder).rglob("*.py")):
            read.update(file.read_bytes())
    return read.hexdigest()


_CHECKER = _digest_of_checker()
"""The checker's source as it was imported."""


@until_edited
@cache
def _known_code() -> str | None:
    return _running_code()


def _running_code() -> str | None:
    """Return a digest of the rules in memory and of the checker; None if that would not say all."""
    description = _Description()
    for module in _core_modules():
        description.add(module)
        description.add_members(vars(module))
    if description.has_foreign_code or _holds_replaced_rules():
        return None
    return sha256("\n".join([sys.version, _CHECKER, *description.lines]).encode()).hexdigest()


@cache
def _core_modules() -> list[ModuleType]:
    root = Path(poqi_core.__path__[0])
    files = (file.relative_to(root.parent).with_suffix("") for file in sorted(root.rglob("*.py")))
    # An editor's copies, such as "hardened (old).py", are not modules.
    names = (".".join(file.parts) for file in files if all(map(str.isidentifier, file.parts)))
    return [import_module(name.removesuffix(".__init__")) for name in names]


def _holds_replaced_rules() -> bool:
    """Return whether the checker still calls a function of a module that was reloaded since."""
    return any(
        getattr(sys.modules[value.__module__], value.__name__, value) is not value
        for name, module in list(sys.modules.items())
        if name.startswith("poqi_checker.")
        for value in vars(module).values()
        if isinstance(value, FunctionType) and _is_of_core(value)
    )


def _is_of_core(value: FunctionType | type) -> bool:
    return str(value.__module__).partition(".")[0] == poqi_core.__name__


class _Description:
    """The functions, classes and constants of the rules as text.

    Attributes:
        has_foreign_code: True if a rule is a function from elsewhere, such as a notebook's cell,
            which can use values that are not described.
    """

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.has_foreign_code = False
        self._seen: set[int] = set()

    def add_members(self, members: Mapping[str, object]) -> None:
        for name, value in members.items():
            # Python keeps its own caches and paths under such names.
            if not (name.startswith("_") and name.endswith("_")) or isinstance(value, FunctionType):
                self.lines.append(name)
                self.add(value)

    def add(self, value: object) -> None:
        if value is None or isinstance(value, (int, str, Enum)):
            self.lines.append(repr(value))
        elif isinstance(value, ModuleType):
            self.lines.append(value.__name__)
        elif isinstance(value, (FunctionType, type)):
            self._add_definition(value)
        elif isinstance(value, CodeType):
            code = value.co_code + value.co_exceptiontable
            self.lines += code.hex(), *value.co_names, *value.co_varnames
            self.add(value.co_consts)
        elif isinstance(value, (set, frozenset)):
            self.lines.append(str(sorted(map(_text_of, value))))
        else:
            self.lines.append(type(value).__name__)
            for part in _parts_of(value):
                self.add(part)
            self.lines.append("end")

    def _add_definition(self, value: FunctionType | type) -> None:
        self.lines.append(f"{value.__module__}.{value.__qualname__}")
        if id(value) in self._seen:
            return
        self._seen.add(id(value))
        if not _is_of_core(value):
            package = str(value.__module__).partition(".")[0]
            is_standard = package in sys.stdlib_module_names or package.startswith("namedtuple_")
            self.has_foreign_code |= not is_standard
        elif isinstance(value, type):
            self.add(value.__bases__)
            self.add_members(vars(value))
        else:
            self.add((value.__code__, value.__defaults__, value.__kwdefaults__))
            if not value.__code__.co_filename.startswith("<"):  # Dataclasses generate some methods.
                self.add([cell.cell_contents for cell in value.__closure__ or ()])


def _parts_of(value: object) -> Iterator[object]:
    """Yield what a container or a decorator holds, or else the text of ``value``."""
    if isinstance(value, (tuple, list)):
        yield from value
    elif isinstance(value, Mapping):
        yield from value.items()
    elif isinstance(value, property):
        yield from (value.fget, value.fset)
    elif isinstance(value, cached_property):
        yield value.func
    else:
        yield getattr(value, "__wrapped__", None) or _text_of(value)
