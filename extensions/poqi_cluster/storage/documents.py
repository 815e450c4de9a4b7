"""Read JSON documents, and read and write TOML files; rewriting drops comments.

Fields that this release does not know are preserved when a file is rewritten.  Each document has a
format number, by which an old release refuses a file that it would misread.
"""

import tomllib
from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType

from msgspec import Struct, convert, json, to_builtins

from poqi_cluster.errors import ClusterError
from poqi_common.toml import toml_lines
from poqi_common.utf8 import NotUtf8Error, decode_utf8
from poqi_core.version import format_fields, why_unreadable

FORMAT = 1
"""Format number of ``cluster.toml``, ``node.toml``, ``clients.toml``, ``epochs.json`` and
certificates; see also :data:`FORMAT_OF_NUMBERS` and :data:`FORMAT_WITH_OUTCOME`.

A file without a number has format 1.  Later releases can add fields to a format.
"""

FORMAT_OF_NUMBERS = 2
"""The ``format`` value in ``cluster.toml`` if the models answer with numbers instead of classes.

The higher value makes PoQI 0.2.0 refuse the file.  That release would mistake the numbers for
classes.
"""

FORMAT_WITH_OUTCOME = 3
"""The ``format`` value in a ``cluster.toml`` that names the rule for the ``outcome`` of a vote.

The higher value makes PoQI 0.3.0 refuse the file.  That release would decide by another rule.
"""


def check_format(document: Mapping[str, object], newest: int = FORMAT) -> None:
    """Refuse a file whose format number is larger than ``newest``.

    Raises:
        ValueError: the number is larger; the message names a release that can read the file.
    """
    reason = why_unreadable(document, newest)
    if reason is not None:
        raise ValueError(reason)


def toml_table(
    content: Struct, before: Mapping[str, object] = MappingProxyType({}), format: int = FORMAT
) -> dict[str, object]:
    """Convert ``content`` to a TOML table, with the ``format`` number.

    ``before`` is the old content of the file, whose unknown fields are kept.
    """
    return {**before, **format_fields(format), **to_builtins(content)}


def toml_text(content: Struct, before: Mapping[str, object] = MappingProxyType({})) -> str:
    """Format ``content`` as TOML, preserving unknown fields from the old content ``before``."""
    return "\n".join(toml_lines(toml_table(content, before))) + "\n"


def toml_content(file: Path) -> Mapping[str, object]:
    """Return the content of a TOML file; it is empty if there is no such file.

    Raises:
        ClusterError: the file cannot be read.
    """
    return tomllib.loads(read_text(file)) if file.exists() else {}


def read_table[Content](file: Path, kind: type[Content], newest: int = FORMAT) -> Content:
    """Read a TOML file as an object of the type ``kind``.

    Raises:
        ClusterError: the file cannot be read, is invalid, or has a later format than ``newest``.
    """
    try:
        table = tomllib.loads(read_text(file))
        check_format(table, newest)
        return convert(table, kind)
    except ValueError as error:  # TOMLDecodeError and ValidationError are ValueErrors.
        raise ClusterError(f"{file} cannot be used: {error}") from None


def from_json[Content](text: bytes | str, kind: type[Content]) -> Content:
    """Decode a JSON document as an object of the type ``kind``.

    Raises:
        ValueError: the document is invalid, or has a later format.
    """
    check_format(json.decode(text, type=dict[str, object]))
    return json.decode(text, type=kind)


def read_json[Content](file: Path, kind: type[Content]) -> Content:
    """Read a JSON file as an object of the type ``kind``.

    Raises:
        ClusterError: the file cannot be read, is invalid, or has a later format.
    """
    try:
        return from_json(read_text(file), kind)
    except ValueError as error:
        raise ClusterError(f"{file} cannot be used: {error}") from None


def read_text(path: Path) -> str:
    """Return the content of a text file, stripped of surrounding whitespace.

    Raises:
        ClusterError: the file cannot be read.
    """
    try:
        return decode_utf8(path.read_bytes()).strip()
    except (OSError, NotUtf8Error) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise ClusterError(f"cannot read {path}: {reason}") from None
