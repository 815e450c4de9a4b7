"""How a message names what the user has given: as a flag in a command, else as an argument."""

import re
from collections.abc import Sequence
from shlex import quote

from poqi_common.errors import IN_COMMAND

_FLAGS = {"faults": "-f", "properties": "--property", "readings": "--reading"}
"""Argument -> its flag, where that is spelled differently."""


def spell_flag(name: str) -> str:
    """Return the flag of a command that stands for an argument of its function."""
    return _FLAGS.get(name, f"--{name.replace('_', '-')}")


def spell_either[Text: (str, list[str])](*, command: Text, call: Text) -> Text:
    """Return the text for a command or that for a call, where more differs than a flag.

    Example:
        >>> spell_either(command="add --exclude bob", call="leave it out")
        'leave it out'
    """
    return command if IN_COMMAND.get() else call


def spell_argument(
    name: str, value: str | int | Sequence[object] | None = None, *, flag: str | None = None
) -> str:
    """Write an argument, with its value if there is one, as the user would type it.

    Args:
        name: the name of the argument in Python.
        value: the value that the message advises or blames.
        flag: the flag in a command, if :func:`spell_flag` does not give it.

    Example:
        >>> spell_argument("network", "rounds")  # In a command: --network rounds
        "network='rounds'"
    """
    if not IN_COMMAND.get():
        return name if value is None else f"{name}={value!r}"
    flag = flag or spell_flag(name)
    if value is None:
        return flag
    text = str(value) if isinstance(value, str | int) else ",".join(map(str, value))
    # After a blank, a value such as -1,1 would be taken for another flag.
    is_like_flag = text.startswith("-") and not re.fullmatch(r"-[\d.]*", text)
    return f"{flag}{'=' if is_like_flag else ' '}{quote(text)}"
