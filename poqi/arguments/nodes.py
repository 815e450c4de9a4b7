"""Lists of node numbers, which a user gives as a text such as ``0,2``, or in any container."""

from collections.abc import Iterable

from poqi.arguments.values import plain_value
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError


def split_items(given: object) -> list[str]:
    """Return the items of a container, or a single value, as texts; a comma separates two."""
    value = plain_value(given)
    items = value if isinstance(value, Iterable) and not isinstance(value, str) else [value]
    return [part for item in items for part in str(plain_value(item)).split(",")]


def list_nodes(name: str, given: object) -> tuple[int, ...] | None:
    """Return the nodes in the argument ``name``, of which ``none`` has none; None stays None.

    Raises:
        CommandError: an item is no number.
    """
    if given is None:
        return None
    items = split_items(given)
    if items == ["none"]:
        return ()
    try:
        return tuple(map(int, items))
    except ValueError:
        raise CommandError(
            f"{spell_argument(name)} {','.join(items)!r} is not a list of nodes; write numbers "
            "such as 0,2, or none"
        ) from None


def list_members(given: object) -> tuple[int | None, ...] | None:
    """Return the former number of each member, and None for each that is ``new``.

    Raises:
        CommandError: an item is neither a number nor ``new``.
    """
    if given is None:
        return None
    items = split_items(given)
    for item in items:
        if item != "new" and not item.isdecimal():
            raise CommandError(
                f"{item!r} is not the number of a node; write "
                f"{spell_argument('members', [0, 1, 2, 'new'])} for nodes 0 to 2 and a new one"
            )
    return tuple(None if item == "new" else int(item) for item in items)
