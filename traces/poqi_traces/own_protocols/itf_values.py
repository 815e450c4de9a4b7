"""Values of a user's own protocol as Informal Trace Format (ITF) JSON.

This encoding lets other ITF viewers display the values.
"""

from collections.abc import Iterable, Mapping, Set
from dataclasses import fields, is_dataclass
from enum import Enum

from poqi_traces.files.json_values import Json


def itf_value(value: object) -> Json:
    """Convert any Python value to ITF JSON, falling back to ``str(value)``."""
    if value is None or isinstance(value, bool | str):
        return value
    if isinstance(value, Enum):
        return f"{type(value).__name__}.{value.name}"
    if isinstance(value, int):
        return {"#bigint": str(value)}
    if isinstance(value, Mapping):
        return {"#map": [[itf_value(key), itf_value(part)] for key, part in value.items()]}
    if isinstance(value, Set):
        return {"#set": sorted(map(itf_value, value), key=repr)}
    if is_dataclass(value) and not isinstance(value, type):
        return {field.name: itf_value(getattr(value, field.name)) for field in fields(value)}
    if isinstance(value, tuple):
        names = getattr(value, "_fields", None)
        parts = [itf_value(part) for part in value]
        return {"#tup": parts} if names is None else dict(zip(names, parts, strict=True))
    if isinstance(value, Iterable) and not isinstance(value, bytes):
        return [itf_value(part) for part in value]
    if hasattr(value, "__dict__") and not callable(value):
        return {name: itf_value(part) for name, part in vars(value).items()}
    return str(value)
