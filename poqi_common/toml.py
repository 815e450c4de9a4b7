"""Write TOML, which the standard library only reads."""

import json
import re
from collections.abc import Mapping
from datetime import date, time

_BARE = re.compile("[A-Za-z0-9_-]+")


def toml_lines(table: Mapping[str, object]) -> list[str]:
    """Return a table as lines of a TOML file."""
    return [f"{_key(key)} = {_value(value)}" for key, value in table.items()]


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
