"""Write TOML, which the standard library only reads."""

import json
import re
from collections.abc import Mapping, Sequence
from datetime import date, time

_BARE = re.compile("[A-Za-z0-9_-]+")


def toml_lines(table: Mapping[str, object], width: int | None = None) -> list[str]:
    """Return a table as lines of a TOML file; an array that exceeds ``width`` gets several."""
    lines = []
    for key, value in table.items():
        line = f"{_key(key)} = {_value(value)}"
        if width is not None and len(line) > width and isinstance(value, list | tuple):
            lines += [
                f"{_key(key)} = [",
                *_fill([f"{_value(item)}," for item in value], width),
                "]",
            ]
        else:
            lines.append(line)
    return lines


def _fill(items: Sequence[str], width: int) -> list[str]:
    """Put as many items into each indented line as fit; an item is never broken."""
    lines: list[str] = []
    for item in items:
        if lines and len(lines[-1]) + 1 + len(item) <= width:
            lines[-1] += f" {item}"
        else:
            lines.append(f"  {item}")
    return lines


def _key(key: str) -> str:
    return key if _BARE.fullmatch(key) else _value(key)


def _value(value: object) -> str:
    match value:
        case dict():
            return f"{{ {', '.join(toml_lines(value))} }}"
        case list() | tuple():
            return f"[{', '.join(map(_value, value))}]"
        case date() | time():
            return value.isoformat()
        case float():
            return repr(value)
    text = json.dumps(value, ensure_ascii=False)  # Texts and whole numbers look the same in JSON.
    return "".join(mark if mark.isprintable() else f"\\U{ord(mark):08x}" for mark in text)
