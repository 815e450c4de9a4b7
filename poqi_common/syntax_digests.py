"""Digests of Python syntax, which are the same in every version of Python.

Comments, docstrings, type hints and layout do not count.  The digest of a function tells *whether*
it has changed.  Its *outline* has a digest for each statement, and so tells *where*, also if the
earlier text is gone.
"""

import ast
from collections.abc import Iterator, Sequence
from copy import copy
from dataclasses import dataclass, field
from difflib import SequenceMatcher
from hashlib import sha256

from poqi_common import source

OUTSIDE_FUNCTIONS = ""
"""The name of the part of a module that is no function's parameters or body."""

_WITHOUT_EFFECT = "annotation", "ctx", "kind", "returns", "type_comment"
"""The fields of a syntax tree that do not count.  A record's type hints count as objects."""
_BLOCKS = "body", "cases", "handlers", "orelse", "finalbody"
"""The fields of a statement that hold further statements."""
_DIGITS_OF_A_HEAD = 6


def digest_text(text: str) -> str:
    """Return a short digest of ``text``."""
    return sha256(text.encode()).hexdigest()[:16]


def digest_syntax(text: str) -> dict[str, str]:
    """Return the digest of each function of a module, and that of the rest."""
    parts: dict[str, str] = {}
    parts[OUTSIDE_FUNCTIONS] = _describe(source.parsed(text).body, "", parts)
    return {name: digest_text(description) for name, description in parts.items()}


def _describe(node: object, prefix: str | None, parts: dict[str, str]) -> str:
    """Describe ``node``, since the text of ``ast.dump`` differs between versions of Python.

    Inside a function, ``prefix`` is None.  Elsewhere it names the enclosing classes, and each
    function is described in ``parts``.
    """
    if isinstance(node, list):
        children = (_describe(child, prefix, parts) for child in node if not _is_remark(child))
        return f"[{', '.join(children)}]"
    if not isinstance(node, ast.AST):
        return repr(node)
    if isinstance(node, ast.FunctionDef) and prefix is not None:
        name = prefix + node.name
        # A property and its setter have the same name.
        parts[name] = parts.get(name, "") + _describe([node.args, node.body], None, parts)
        at_import = [node.decorator_list, node.args.defaults, *filter(None, node.args.kw_defaults)]
        return f"def {name}{_describe(at_import, None, parts)}"
    if isinstance(node, ast.ClassDef) and prefix is not None:
        prefix = f"{prefix}{node.name}."
    fields = [
        f"{name}={_describe(value, prefix, parts)}"
        for name, value in ast.iter_fields(node)
        # A field that a later Python adds is empty or 0 in code that does not use it.
        if name not in _WITHOUT_EFFECT and (value or name == "value")
    ]
    return f"{type(node).__name__}({', '.join(fields)})"


def _is_remark(node: object) -> bool:
    """Return whether a statement is a docstring or the version number, which are no rules."""
    match node:
        case ast.Expr(ast.Constant()) | ast.Assign([ast.Name("__version__")], ast.Constant()):
            return True
    return False


@dataclass(frozen=True)
class Statement:
    """A part of an outline.  A clause such as ``elif`` or ``else`` is a statement of its own.

    Attributes:
        head: the digest of the statement without its block.
        lines: the lines of that head; empty for ``else``, and in a stored outline.
    """

    head: str
    block: tuple[Statement, ...]
    lines: range = field(default=range(0), compare=False)


def outline_function(definition: source.Definition) -> tuple[Statement, ...]:
    """Return the statements of a function."""
    if isinstance(definition, ast.Lambda):
        return _outline([ast.Return(definition.body)])
    return _outline(definition.body)


def _outline(block: Sequence[ast.AST]) -> tuple[Statement, ...]:
    return tuple(clause for node in block if _is_executed(node) for clause in _list_clauses(node))


def _is_executed(node: ast.AST) -> bool:
    is_hint = isinstance(node, ast.AnnAssign) and node.value is None
    return not (is_hint or isinstance(node, ast.Global | ast.Nonlocal) or _is_remark(node))


def _list_clauses(node: ast.AST, lead: str = "") -> Iterator[Statement]:
    head = copy(node)
    blocks: dict[str, list[ast.AST]] = {name: vars(head).pop(name, []) for name in _BLOCKS}
    digest = digest_text(lead + _describe(head, None, {}))[:_DIGITS_OF_A_HEAD]
    yield Statement(digest, _outline(blocks["body"] + blocks["cases"]), _find_lines(head))
    yield from _outline(blocks["handlers"])
    match node:
        case ast.If(orelse=[ast.If() as further]):
            yield from _list_clauses(further, "el")
        case _:
            others = (name for name in ("orelse", "finalbody") if blocks[name])
            yield from (Statement(name, _outline(blocks[name])) for name in others)


def _find_lines(head: ast.AST) -> range:
    """Return the lines from the first part of a statement without blocks to its last part."""
    places = [vars(part) for part in ast.walk(head) if "lineno" in vars(part)]
    first = min(place["lineno"] for place in places)
    ends = (place["end_lineno"] for place in places if place is not vars(head))
    return range(first, max(ends, default=first) + 1)


def outline_module(text: str) -> dict[str, str]:
    """Return the outline of each function of a module, in the form that is stored.

    That has a word for each statement: a dot for each enclosing one, and then its head.
    """
    words: dict[str, list[str]] = {}
    for name, definition in _list_functions(source.parsed(text), ""):
        words.setdefault(name, []).extend(_spell(outline_function(definition)))
    return {name: " ".join(spelled) for name, spelled in words.items()}


def _list_functions(node: ast.AST, prefix: str) -> Iterator[tuple[str, ast.FunctionDef]]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.FunctionDef):
            yield prefix + child.name, child
        else:
            inner = f"{prefix}{child.name}." if isinstance(child, ast.ClassDef) else prefix
            yield from _list_functions(child, inner)


def _spell(block: Sequence[Statement]) -> Iterator[str]:
    for statement in block:
        yield statement.head
        yield from (f".{word}" for word in _spell(statement.block))


def read_outline(stored: str) -> tuple[Statement, ...]:
    """Return the statements of a function, as :func:`outline_module` has written them."""
    statements: list[tuple[str, list[str]]] = []
    for word in stored.split():
        if word.startswith("."):
            statements[-1][1].append(word[1:])
        else:
            statements.append((word, []))
    return tuple(Statement(head, read_outline(" ".join(block))) for head, block in statements)


def find_new_statements(old: Sequence[Statement], new: Sequence[Statement]) -> Iterator[Statement]:
    """Yield the statements of ``new``, at any depth, whose heads are added or changed.

    Blocks are compared as wholes first.  So the ``return None`` of an added branch is new, even if
    its neighbour has the same line.
    """
    for kind, *ends in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        if kind == "equal":
            continue
        removed, added = list(old[ends[0] : ends[1]]), new[ends[2] : ends[3]]
        heads = {statement.head for statement in removed}
        # Those that have kept their heads choose their earlier versions first.
        for statement in sorted(added, key=lambda one: one.head not in heads):
            earlier = _take_earlier_version(statement, removed)
            if earlier is None or earlier.head != statement.head:
                yield statement
            yield from find_new_statements(earlier.block if earlier else (), statement.block)


def _take_earlier_version(statement: Statement, removed: list[Statement]) -> Statement | None:
    """Take the statement with the same head from ``removed``, or else one with a similar block."""

    def measure_likeness(other: Statement) -> tuple[bool, int]:
        shared = {one.head for one in other.block} & {one.head for one in statement.block}
        return other.head == statement.head, len(shared)

    best = max(removed, key=measure_likeness, default=None)
    if best is None or not any(measure_likeness(best)):
        return None
    removed.remove(best)
    return best
