"""Who lies, who is down, and who is honest in a simulated run."""

from typing import NamedTuple


class Roles(NamedTuple):
    """The role of each node.  All lists of nodes are in ascending order.

    Attributes:
        nodes: the number of all nodes.
        crashed: the nodes that are down for the whole run.
    """

    nodes: int
    liars: tuple[int, ...]
    crashed: tuple[int, ...]

    @property
    def faulty(self) -> list[int]:
        """The nodes that count against f: liars and crashed nodes."""
        return sorted([*self.liars, *self.crashed])

    @property
    def running(self) -> list[int]:
        """The nodes that take steps: honest nodes and liars."""
        return [node for node in range(self.nodes) if node not in self.crashed]

    @property
    def honest(self) -> list[int]:
        """The nodes that run and do not lie."""
        return [node for node in self.running if node not in self.liars]
