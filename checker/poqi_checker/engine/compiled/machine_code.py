"""Generate and cache the ``fast`` engine's machine code, specialized for small states.

Numba compiles the functions in ``search_functions.py``.  That takes several seconds, so a
background process does it while the search continues in plain Python.  Loading the cached code from
disk takes a tenth of a second.
"""

import atexit
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from ctypes import CFUNCTYPE, byref, c_int32, c_int64, c_void_p
from functools import cache
from hashlib import sha256
from inspect import signature
from pathlib import Path
from subprocess import DEVNULL, Popen
from typing import Protocol

import llvmlite.binding as llvm
import numpy as np

from poqi_checker.engine.compiled.array_format import NO_MASKS, PENDING, Flags, Numbers, Words
from poqi_common.fileio import cache_folder, write_file

_MOST_WORDS_OF_SPECIALIZED = 4
"""The size limit, in 64-bit words, that decides between specialized and generic machine code.

Up to this limit, code is compiled for the exact size of a global state, which makes it faster.
Larger states use generic code.  The limit applies separately to the bit masks of messages.
"""
_SOURCES = (
    "array_access.py",
    "array_format.py",
    "cell_functions.py",
    "machine_code.py",
    "search_functions.py",
    "symmetry_functions.py",
)
_CHECKSUM = 32

_background_processes: list[Popen[bytes]] = []

type Array = Words | Numbers | Flags


class Call(Protocol):
    """The type of a compiled function that Python can call."""

    def __call__(self, *arguments: Array | int) -> int:
        """Call the compiled function; return its result, or 0 if it returns nothing."""
        ...


def _names(masks: int) -> tuple[str, ...]:
    """Return the names of the functions that every search with this size of masks needs."""
    return ("expand", "insert", "survey") if masks == NO_MASKS else ("expand", "insert")


def _generic(masks: int) -> tuple[int, int]:
    """Return ``(words, masks)`` for the code that suits states and masks of any size."""
    return 0, NO_MASKS if masks == NO_MASKS else 0


class SearchFunctions:
    """The compiled search functions for one size of global states and one size of message masks."""

    def __init__(self, words: int, masks: int) -> None:
        """Load the compiled functions.

        Code specialized for these sizes is faster than the generic code.  If only the generic code
        is cached, it is used, and a background process compiles the specialized code.

        Args:
            words: the number of 64-bit words in a global state.
            masks: the size of a bit mask of messages, in 64-bit words, or ``NO_MASKS``.
        """
        self._words, self._masks = words, masks
        self._fixed = tuple(
            width if width <= _MOST_WORDS_OF_SPECIALIZED else 0 for width in (words, masks)
        )
        if not _are_on_disk(*self._fixed) and _are_on_disk(*_generic(masks)):
            _compile_in_background(*self._fixed)
            self._fixed = _generic(masks)
        # Threads must not load a function at the same time, so the functions are loaded here.
        for name in _names(masks):
            _loaded(name, *self._fixed)

    def _call(self, name: str, *arguments: Array | int) -> int:
        return _loaded(name, *self._fixed)(*arguments)

    def expand(self, *arrays: Array) -> None:
        """Expand a range of frontier states, stopping early if an output array is full.

        See ``expand`` in ``search_functions.py`` for the ``arrays``.
        """
        self._call("expand", *arrays, self._words, self._masks)

    def survey(self, *arrays: Array) -> int:
        """Find the results of operations that states need; see ``cell_functions.py``."""
        return self._call("survey", *arrays, self._words)

    def insert(self, table: Words, states: Words, mover_bits: int) -> int:
        """Add global states to a hash table, and return how many of them are new.

        The table must have room for all ``states``.  The new states are moved to the front of
        ``states``.  ``mover_bits`` is the number of bits in a state that record which process moved
        last.  The table stores each state with these bits cleared.
        """
        ring, ahead = np.empty(PENDING * self._words, np.uint64), np.empty(PENDING, np.int64)
        return self._call("insert", table, states, ring, ahead, mover_bits, self._words)

    def choose_images(self, *arrays: Array) -> None:
        """Map states to their canonical representatives; see ``symmetry_functions.py``."""
        _loaded("choose_images", 0, 0)(*arrays, self._words)


search_functions = cache(SearchFunctions)
"""Cached constructor of :class:`SearchFunctions`, called with ``(words, masks)``: the sizes of a
global state and of a message mask, in 64-bit words."""


@cache
def _target() -> llvm.TargetMachine:
    llvm.initialize_native_target()
    llvm.initialize_native_asmprinter()
    return llvm.Target.from_default_triple().create_target_machine(
        cpu=llvm.get_host_cpu_name(),
        features=llvm.get_host_cpu_features().flatten(),
        opt=3,
        codemodel="jitdefault",
        jit=True,
    )


@cache
def _loaded(name: str, words: int, masks: int) -> Call:
    """Load a compiled function, so that Python can call it.

    Args:
        name: the name of the function, such as ``expand``.
        words: the number of 64-bit words in a global state; 0 for any number.
        masks: the size of a bit mask of messages, in 64-bit words; 0 for any size.
    """
    target, code = _target(), _machine_code(name, words, masks)
    engine = llvm.create_mcjit_compiler(llvm.parse_assembly(""), target)
    engine.add_object_file(llvm.ObjectFileRef.from_data(code))
    engine.finalize_object()
    # Numba's first two arguments are addresses for the result and for an exception.  The functions
    # of the search never raise an exception.
    function = CFUNCTYPE(c_int32)(engine.get_function_address("entry"))

    def call(*arguments: Array | int) -> int:
        result, error = c_int64(), c_void_p()
        given: list[object] = []
        for one in arguments:
            if isinstance(one, np.ndarray):
                given += c_void_p(one.ctypes.data), c_int64(len(one))
            else:
                given.append(c_int64(one))
        function(byref(result), byref(error), *given)
        return result.value

    call.__dict__["engine"] = engine  # The machine code is deleted with this object.
    return call


def _folders() -> Iterator[Path]:
    """Yield the folders for machine code: beside this file, and in the user's cache folder."""
    yield Path(__file__).parent / "__pycache__"
    with suppress(RuntimeError):
        yield cache_folder()


@cache
def _file(name: str, words: int, masks: int) -> str:
    """Return the name of the file with the machine code of a compiled function.

    The name changes with the source code and with the processor, so that outdated machine code is
    never loaded.
    """
    digest = sha256()
    for source in _SOURCES:
        digest.update((Path(__file__).parent / source).read_bytes())
    # Numba recompiles the liveness functions whenever their file's mtime changes.  Hashing the
    # mtime makes the background process do that, too.
    for source in "liveness_functions.py", "../graph_functions.py":
        digest.update(str((Path(__file__).parent / source).stat().st_mtime).encode())
    digest.update(f"{_target().triple} {llvm.get_host_cpu_name()}".encode())
    digest.update(llvm.get_host_cpu_features().flatten().encode())
    return f"{name}-{words}-{masks}-{digest.hexdigest()[:16]}.code"


def _are_on_disk(words: int, masks: int) -> bool:
    files = [_file(name, words, masks) for name in _names(masks)]
    return all(any((folder / file).exists() for folder in _folders()) for file in files)


def are_ready(*, has_cells: bool = False, for_liveness: bool = False) -> bool:
    """Return whether the machine code is cached on disk; if not, compile it in the background.

    Also returns True if the background process has failed, so that the caller compiles the code
    itself and sees the error.
    """
    masks = NO_MASKS if has_cells else 1
    if not _are_on_disk(*_generic(masks)):
        return not _compile_in_background(1, masks)
    return not (for_liveness and _is_compiling())


def _is_compiling() -> bool:
    return any(one.poll() is None for one in _background_processes)


def _compile_in_background(words: int, masks: int) -> bool:
    """Generate machine code in a background process, unless one was started before.

    Returns whether the background process is still running.

    Args:
        words: the number of 64-bit words in a global state; 0 for any number.
        masks: the size of a bit mask of messages, in 64-bit words; 0 for any size.
    """
    # Compile the generic functions first, then the specialized ones, then those for
    # liveness.  ``-P`` and appending to ``sys.path`` keep files beside the user's protocol from
    # shadowing numba's imports.
    program = (
        "import sys; sys.path += sys.argv[3:];"
        "from poqi_checker.engine.compiled.machine_code import compile_search_functions as make;"
        "make(0, min(0, int(sys.argv[2]))); make(int(sys.argv[1]), int(sys.argv[2]));"
        "from poqi_checker.engine.compiled import liveness_functions"
    )
    command = [sys.executable or "", "-P", "-c", program, str(words), str(masks), *sys.path]
    if not _background_processes:
        with suppress(OSError):
            # In its own session, the process survives a Ctrl-C that stops the search.
            beside = Popen(
                command, stdin=DEVNULL, stdout=DEVNULL, stderr=DEVNULL, start_new_session=True
            )
            _background_processes.append(beside)
            # The process is meant to outlive this one.  Without a status, Popen would warn of it.
            atexit.register(setattr, beside, "returncode", 0)
    return _is_compiling()


def compile_search_functions(words: int, masks: int) -> None:
    """Generate the machine code that every search needs, unless the code is on disk already.

    Args:
        words: the number of 64-bit words in a global state; 0 for any number.
        masks: the size of a bit mask of messages, in 64-bit words; 0 for any size.
    """
    for name in _names(masks):
        _machine_code(name, words, masks)
    _machine_code("choose_images", 0, 0)


def _machine_code(name: str, words: int, masks: int) -> bytes:
    """Return the machine code of the search function ``name``, from the disk cache if possible."""
    file = _file(name, words, masks)
    for folder in _folders():
        with suppress(OSError):
            kept = (folder / file).read_bytes()
            if sha256(kept[_CHECKSUM:]).digest() == kept[:_CHECKSUM]:
                return kept[_CHECKSUM:]
    code: bytes = _target().emit_object(llvm.parse_assembly(_assembly(name, words, masks)))
    for folder in _folders():
        with suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)
            write_file(folder / file, sha256(code).digest() + code, private=True)
            break
    return code


def _assembly(name: str, words: int, masks: int) -> str:
    """Compile a function of the search to LLVM assembly.

    Args:
        name: the name of the function, such as ``expand``.
        words: the number of 64-bit words in a global state; 0 for any number.
        masks: the size of a bit mask of messages, in 64-bit words; 0 for any size.
    """
    # Lazy import: it is slow, and only needed if the machine code is not cached.
    from numba import carray, cfunc, types

    from poqi_checker.engine.compiled.array_access import inlined
    from poqi_checker.engine.compiled.search_functions import specialized

    function = specialized(words, masks)[name]
    assert callable(function)
    kinds = {Words: types.uint64, Numbers: types.int64, Flags: types.uint8}
    given, passed, expected = list[str](), list[str](), list[object]()
    # An array is given as two arguments: its address and its length.
    for one, parameter in signature(function).parameters.items():
        given.append(one)
        if parameter.annotation is int:
            passed.append(one)
        else:
            given.append(f"{one}_length")
            passed.append(f"carray({one}, ({one}_length,))")
            expected.append(types.CPointer(kinds[parameter.annotation]))
        expected.append(types.int64)
    # Numba needs a function with explicitly named parameters, so generate its source.
    names = {"carray": carray, "function": inlined(function)}
    exec(f"def entry({', '.join(given)}):\n    return function({', '.join(passed)})", names)
    returned = types.int64 if signature(function).return_annotation is int else types.void
    entry = cfunc(returned(*expected), error_model="numpy")(names["entry"])
    inner = entry.native_name.removeprefix("cfunc.")

    def without_others(function: re.Match[str]) -> str:
        return function[0] if f"@{inner}(" in function[0].partition("\n")[0] else ""

    assembly = re.sub(r"^define .*?^}\n", without_others, entry.inspect_llvm(), flags=re.M | re.S)
    return assembly.replace(f"@{inner}(", "@entry(")
