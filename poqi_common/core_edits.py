"""What is edited in ``poqi_core``, for the checker and the runner alike.

An *edit* is named by its place.  ``protocols/hardened.py:_decide`` is the parameters and the body
of a function.  ``protocols/hardened.py`` is all else in that module: its imports, constants,
classes, decorators and default values, and the names that it has.

Files count by their syntax, so comments, docstrings and layout are no edits, and neither is a new
version number.  What is replaced in memory, as in a notebook, counts too.  Both are compared with
the digests in ``shipped_core.json``.  For a change that goes to ``main``, this command tests the
core, and then makes it the shipped one (:mod:`poqi_common.shipping`)::

    python -m poqi_common.core_edits
"""

import json
import sys
from collections.abc import Iterator, Sequence
from functools import lru_cache
from importlib import import_module
from importlib.resources import files
from itertools import chain
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import TypedDict

from poqi_common import source
from poqi_common.fingerprint import Fingerprint, name_of
from poqi_common.public_calls import once_in_a_call
from poqi_common.syntax_digests import (
    OUTSIDE_FUNCTIONS,
    digest_syntax,
    digest_text,
    outline_module,
)
from poqi_common.words import first_of

DIGESTS_FILE = "shipped_core.json"
"""The file in this package that has the digests of the shipped core."""

EDITED = "edited"
"""The word by which names and tables tell edited rules from the shipped ones."""

_CORE = "poqi_core"
_OUTCOME_FILES = (
    "protocols/outcome_from_evidence.py",
    "protocols/plurality.py",
    "protocols/median.py",
)
_FILES_NOT_RUN: dict[str | None, tuple[str, ...]] = {
    "label": ("protocols/hardened.py", "protocols/broadcast.py", *_OUTCOME_FILES),
    "evidence": ("protocols/published.py", "protocols/broadcast.py"),
    "broadcast": ("protocols/published.py", "protocols/hardened.py"),
}
"""Value of the reading ``agree_on`` -> the files that only other protocols run."""


class _ModuleDigests(TypedDict):
    """The digests of one module."""

    text: str
    """Of the source.  A module with the shipped text need not be parsed."""
    syntax: dict[str, str]
    """Of each function by its qualified name, and of the rest."""
    objects: str
    """Of the module's members in memory, without the code of functions."""
    outlines: dict[str, str]
    """Of the statements of each function; they tell which lines are edited."""


def read_shipped_digests() -> dict[str, _ModuleDigests]:
    """Return the digests of each file of the shipped core, such as ``node/state.py``."""
    stored = files("poqi_common").joinpath(DIGESTS_FILE).read_bytes()
    digests: dict[str, _ModuleDigests] = json.loads(stored)
    return digests


def edited_rules(agree_on: str | None = None) -> tuple[str, ...]:
    """Return the places at which the core differs from the shipped one, in alphabetical order.

    With the reading ``agree_on`` of a protocol, the files that only others run are left out.  The
    core is compared afresh in each public call (:mod:`poqi_common.public_calls`).
    """
    return tuple(edit for edit in once_in_a_call(_compare_core) if is_run_by(edit, agree_on))


def digest_edits(agree_on: str | None = None) -> str:
    """Return what tells these edits from others at the same places; "" without any.

    It covers the text of the files, and so not what is replaced in memory.
    """
    edits = once_in_a_call(_compare_core)
    own = [(place, digest) for place, digest in edits.items() if is_run_by(place, agree_on)]
    return digest_text(repr(own)) if own else ""


def digest_running_edits() -> str:
    """Return :func:`digest_edits`, but let it cover what is replaced in memory too.

    That counts by its bytecode, so the digest then depends on the version of Python.
    """
    shipped, in_memory = read_shipped_digests(), Fingerprint(lambda _: True)
    for place, digest in once_in_a_call(_compare_core).items():
        file, _, part = place.partition(":")
        is_in_text = digest not in ("", shipped[file]["syntax"].get(part))
        if not is_in_text and (module := _import_file(file)):
            in_memory.add_module(module)
    return digest_text(digest_edits() + in_memory.digest) if in_memory.objects else digest_edits()


def has_edited_outcome_file() -> bool:
    """Return whether an edit is in a file that computes labels from evidence."""
    return any(edit.partition(":")[0] in _OUTCOME_FILES for edit in edited_rules())


def is_run_by(edit: str, agree_on: str | None) -> bool:
    """Return False if ``edit`` is in a file that only protocols with another ``agree_on`` run."""
    return edit.partition(":")[0] not in _FILES_NOT_RUN.get(agree_on, ())


def describe_edits(edits: Sequence[str]) -> str:
    """Say that the rules are edited, and name the first places."""
    return f"the rules in poqi_core are edited ({first_of(edits, 3)})"


def name_with_edits(name: str, is_edited: object) -> str:
    """Return what people read for a profile or a method, such as ``paper (edited)``.

    ``is_edited`` is true if the protocol runs an edit; the edits themselves will do.
    """
    return f"{name} ({EDITED})" if is_edited else name


def list_edit_fields(edits: Sequence[str]) -> dict[str, list[str]]:
    """Return the field that a JSON answer has beside the profile's name, if there are edits."""
    return {"edited_rules": [*edits]} if edits else {}


def have_same_rules(core: Path, other: Path) -> bool:
    """Return whether the modules in two folders differ in nothing that counts as an edit."""
    return find_differences(core, other) == set()


def find_differences(core: Path, other: Path) -> set[str] | None:
    """Return the places at which the modules in two folders differ; None if one is unreadable."""

    def read_rules(folder: Path) -> set[tuple[str, str, str]]:
        # An editor's copies, such as "hardened (old).py", are not modules.
        modules = (file for file in folder.rglob("*.py") if file.stem.isidentifier())
        return {
            (file.relative_to(folder).as_posix(), part, digest)
            for file in modules
            for part, digest in digest_syntax(file.read_text(encoding="utf-8")).items()
        }

    try:
        differing = read_rules(core) ^ read_rules(other)
    except OSError, SyntaxError, ValueError:  # Whoever imports the module gets the error.
        return None
    return {f"{file}:{part}" if part else file for file, part, _ in differing}


def find_outdated_imports() -> set[str]:
    """Return the core's modules of which PoQI still holds a definition from before a reload."""
    loaded = [module for name, module in list(sys.modules.items()) if name.startswith("poqi")]
    members = chain.from_iterable(list(vars(module).values()) for module in filter(None, loaded))
    return {
        member.__module__
        for member in members
        if type(member) is FunctionType
        and str(member.__module__).startswith(f"{_CORE}.")
        and getattr(sys.modules.get(member.__module__), member.__name__, member) is not member
    }


def _compare_core() -> dict[str, str]:
    """Return the place of each edit, in alphabetical order, with the digest of its syntax."""
    shipped = read_shipped_digests()
    modules = {file: _import_file(file) for file in shipped}
    outdated = find_outdated_imports()
    edits = dict[str, str]()
    for file, module in modules.items():
        if module is None or module.__name__ in outdated:
            edits[file] = ""
        if module is None:
            continue
        text = source.module_source(vars(module))
        for part in _find_edited_parts(module, text, shipped[file]):
            edits[f"{file}:{part}" if part else file] = _digest_syntax(text).get(part, "")
    return dict(sorted(edits.items()))


def _find_edited_parts(module: ModuleType, text: str, shipped: _ModuleDigests) -> Iterator[str]:
    if digest_text(text) != shipped["text"]:
        differences = _digest_syntax(text).items() ^ shipped["syntax"].items()
        yield from (part for part, _ in differences)
    members = _ModuleFingerprint(module)
    if digest_text(members.digest) != shipped["objects"]:
        yield OUTSIDE_FUNCTIONS
    stored = _read_stored_code(module, text)
    for function in members.opened:
        if isinstance(function, FunctionType):
            code = function.__code__
            if code not in stored and not source.is_compiled_from(code, text):
                part = code.co_qualname.partition(".<locals>")[0]
                yield part if part in shipped["syntax"] else OUTSIDE_FUNCTIONS


_digest_syntax = lru_cache(digest_syntax)


@lru_cache
def _read_stored_code(module: ModuleType, text: str) -> frozenset[CodeType]:
    """Return the code that Python has stored for ``text``, which is the module's source now."""
    return frozenset(source.stored_code(vars(module)))


class _ModuleFingerprint(Fingerprint):
    """A description of one module's members that is the same in every version of Python.

    It leaves out the code of functions.  Of what other modules define, only the name counts.
    """

    def __init__(self, module: ModuleType) -> None:
        super().__init__(lambda name: name[0] == module.__name__)
        self.add_module(module)

    def _body_of(self, function: FunctionType) -> tuple[object, set[str]]:
        return None, set()

    def _parts_of_class(self, cls: type) -> Iterator[object]:
        name = name_of(cls)
        if name[0].startswith(_CORE) and not self._opens(name):
            yield name
        else:
            yield from super()._parts_of_class(cls)


def _import_file(file: str) -> ModuleType | None:
    """Import a file of the core, such as ``node/state.py``; None if an edit prevents that."""
    name = f"{_CORE}/{file}".removesuffix(".py").removesuffix("/__init__").replace("/", ".")
    try:
        return import_module(name)
    except Exception:  # A command that needs the module fails with this error by itself.
        return None


def digest_core() -> dict[str, _ModuleDigests]:
    """Return what ``shipped_core.json`` has to contain if the present core is the shipped one."""
    folder = Path(str(files(_CORE)))
    digests = {}
    for file in sorted(path.relative_to(folder).as_posix() for path in folder.rglob("*.py")):
        if (module := _import_file(file)) is not None:
            text = source.module_source(vars(module))
            digests[file] = _ModuleDigests(
                text=digest_text(text),
                syntax=digest_syntax(text),
                objects=digest_text(_ModuleFingerprint(module).digest),
                outlines=outline_module(text),
            )
    return digests


if __name__ == "__main__":
    from poqi_common.shipping import main

    sys.exit(main(Path(__file__).with_name(DIGESTS_FILE), is_run_by))
