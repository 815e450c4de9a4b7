"""Shorten the signatures in the text of a run, so that a certificate is its value and its signers.

A trace file keeps the long form, ``Signed(signer=0, value='a')``, which replays compare.
"""

import re

_BEGINNING = re.compile(r"Signed\(signer=(\d+), value=")
_NEXT = re.compile(r", (?:(\d+): (?=Signed\(signer=\1,))?Signed\(signer=(\d+), value=")
"""The way to the next signature of a certificate; in a dictionary its key is its signer."""
_TOKEN = re.compile(r"""'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|[()]""")
_DEEPEST = 20
"""How deep signatures under signatures are shortened."""


def with_short_signatures(text: str, depth: int = 0) -> str:
    """Return ``text`` with neighbouring signatures joined, as in ``<'a' signed by 0, 1, 2>``."""
    pieces, position = [], 0
    while depth < _DEEPEST and (first := _BEGINNING.search(text, position)):
        signers, end = _certificate(text, first)
        if not signers:
            break
        before, key = text[position : first.start()], f"{{{first[1]}: "
        is_keyed = before.endswith(key) and text.startswith("}", end)
        pieces.append(before.removesuffix(key) + "{" if is_keyed else before)
        short = (
            f"<{with_short_signatures(value, depth + 1)} signed by {', '.join(names)}>"
            for value, names in signers.items()
        )
        pieces.append(", ".join(short))
        position = end
    return "".join([*pieces, text[position:]])


def _certificate(text: str, first: re.Match[str]) -> tuple[dict[str, list[str]], int]:
    """Read the signatures from ``first`` on; return the signers of each value, and their end."""
    signers: dict[str, list[str]] = {}
    found: re.Match[str] | None = first
    end = first.start()
    while found is not None and (closing := _closing(text, found.end())) is not None:
        signers.setdefault(text[found.end() : closing], []).append(found.groups()[-1])
        end = closing + 1
        found = _NEXT.match(text, end)
    return signers, end


def _closing(text: str, start: int) -> int | None:
    """Return the position of the bracket that is open at ``start``; None if it is never closed."""
    depth = 1
    for token in _TOKEN.finditer(text, start):
        depth += {"(": 1, ")": -1}.get(token[0], 0)
        if not depth:
            return token.start()
    return None
