"""What the bytecode of a function does, and which globals and modules it names."""

import dis
from collections.abc import Iterator, Sequence
from functools import lru_cache
from inspect import CO_HAS_DOCSTRING
from itertools import takewhile
from types import CodeType
from typing import NamedTuple, cast

from poqi_common.source import nested_code


class Use(NamedTuple):
    """A name that a function reads from outside, with the attributes that it then reads in a row.

    Attributes:
        imported: the module that the function itself imports for this, with a dot for each level
            of a relative import; None if the first of the ``names`` is a global.
        names: for an import, they begin in the module.
    """

    imported: str | None
    names: tuple[str, ...]
    line: int | None


class _Instruction(NamedTuple):
    opname: str
    argval: object
    line: int | None


@lru_cache(maxsize=4096)
def describe_instructions(code: CodeType) -> tuple[object, ...]:
    """Return a text for ``code``, and then the constants that it uses.

    A docstring is none of them, and does not change the text.
    """
    steps, constants = list[object](), list[object]()
    for one in dis.get_instructions(code):
        if one.opcode in dis.hasconst:
            assert one.arg is not None
            constants.append(code.co_consts[one.arg])
        steps.append((one.opcode, None if one.opcode in dis.hasconst else one.arg))
    arguments = code.co_argcount, code.co_posonlyargcount, code.co_kwonlyargcount
    names = code.co_names, code.co_varnames, code.co_cellvars, code.co_freevars
    flags = code.co_flags & ~CO_HAS_DOCSTRING
    return repr((steps, code.co_exceptiontable, flags, arguments, names)), *constants


@lru_cache(maxsize=4096)
def list_uses(code: CodeType) -> tuple[Use, ...]:
    """Return what ``code`` and the functions inside it read of globals and of their own imports."""
    bodies = [_list_instructions(part) for part in (code, *nested_code(code))]
    variables: dict[str, set[str]] = {}
    uses = [use for body in bodies for use in _list_imports(body, variables)]
    for body in bodies:
        for place, one in enumerate(body):
            line = one.line
            if one.opname in ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS"):
                uses.append(Use(None, (str(one.argval), *_read_attributes(body, place)), line))
            if "LOAD" in one.opname:
                names = _list_variables(one)[1 if one.opname.startswith("STORE") else 0 :]
                for index, name in enumerate(names, 1):
                    read = _read_attributes(body, place) if index == len(names) else ()
                    uses += [Use(module, read, line) for module in sorted(variables.get(name, ()))]
    first = {(use.imported, use.names): use for use in reversed(uses)}
    return tuple(reversed(first.values()))


def _list_instructions(code: CodeType) -> list[_Instruction]:
    return [
        _Instruction(one.opname, one.argval, one.positions.lineno if one.positions else None)
        for one in dis.get_instructions(code)
        if one.opname != "EXTENDED_ARG"
    ]


def _list_imports(body: Sequence[_Instruction], variables: dict[str, set[str]]) -> Iterator[Use]:
    """Yield the imports, and note in ``variables`` each variable that gets a module."""
    for place, one in enumerate(body):
        if one.opname != "IMPORT_NAME":
            continue
        level = cast("int", body[place - 2].argval)
        members = cast("tuple[str, ...] | None", body[place - 1].argval)
        module, line = "." * level + str(one.argval), one.line
        stored = _list_variables(body[place + 1])
        if members:
            yield from (Use(module, (member,), line) for member in members)
        elif stored and "." not in module:
            variables.setdefault(stored[0], set()).add(module)
        else:
            yield from (Use(name, (), line) for name in (module, module.partition(".")[0]))


def _list_variables(one: _Instruction) -> tuple[str, ...]:
    """Return the variables of an instruction, which can have two."""
    if not any(kind in one.opname for kind in ("_FAST", "_DEREF")):
        return ()
    return one.argval if isinstance(one.argval, tuple) else (str(one.argval),)


def _read_attributes(body: Sequence[_Instruction], place: int) -> tuple[str, ...]:
    """Return the attributes that are read in a row of what the instruction at ``place`` loads."""
    later = (body[index] for index in range(place + 1, len(body)))
    reads = takewhile(lambda one: one.opname == "LOAD_ATTR", later)
    return tuple(str(one.argval) for one in reads)
