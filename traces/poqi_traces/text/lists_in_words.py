"""Lists in sentences, such as ``nodes 0, 1 and 3``, and their truncation."""

from collections.abc import Collection, Sequence

_MOST_ITEMS = 12


def counted(number: int, noun: str) -> str:
    """Return a number with its noun: ``1 step``, ``2 steps``."""
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def briefly(items: Sequence[str]) -> Sequence[str]:
    """Truncate a long list, replacing its tail with an item such as ``... 8 more``."""
    left = len(items) - _MOST_ITEMS
    return items if left <= 0 else [*items[:_MOST_ITEMS], f"... {left} more"]


def node_names(nodes: Collection[int]) -> str:
    """Return the nodes as text: ``node 1``, or ``nodes 0, 1 and 3``."""
    if not nodes:
        return "no node"
    return f"node{'s' if len(nodes) > 1 else ''} {joined([str(node) for node in nodes])}"


def joined(items: Sequence[str]) -> str:
    """Join items as in a sentence: ``A, B and C``."""
    return " and ".join([", ".join(items[:-1]), items[-1]] if len(items) > 1 else items)
