"""The scope of an answer as a table that can be scanned; JSON and trace files have a sentence."""

import textwrap
from collections.abc import Iterable

from poqi_common.terminal import columns

_NAMES = 14
"""The width of the column of names, with its indent."""


def scope_table(rows: Iterable[tuple[str, str]]) -> str:
    """Return the table with these ``(name, text)`` rows, without those whose text is empty."""
    lines = ["Scope"]
    for name, text in rows:
        lines += textwrap.wrap(
            text,
            max(columns(), 2 * _NAMES),
            initial_indent=f"  {name} ".ljust(_NAMES),
            subsequent_indent=" " * _NAMES,
            break_long_words=False,
            break_on_hyphens=False,
        )
    return "\n".join(lines)
