"""What a question leaves open, and shrinking may therefore change."""

import shlex
from typing import NamedTuple, Self


class Freedom(NamedTuple):
    """What a shorter run may change and still answer the same question; by default nothing.

    Attributes:
        predictions: True if honest nodes may predict other labels.
        faulty_nodes: True if other nodes may be the faulty ones.
        lies: True if liars may send any message, so that their lies can be renamed.
    """

    predictions: bool = False
    faulty_nodes: bool = False
    lies: bool = False

    @classmethod
    def of_command(cls, command: str) -> Self:
        """Return what the command that found a run leaves open; nothing if it is another one."""
        try:
            words = shlex.split(command)
        except ValueError:
            return cls()
        if words[:2] not in (["poqi", "check"], ["poqi", "simulate"]):
            return cls()
        options = {word.partition("=")[0] for word in words}
        if options & {"--adversary-labels", "--adversary-evidence"}:
            return cls()
        is_open = "--predictions" not in options
        return cls(is_open, is_open and "--faulty-nodes" not in options, lies=True)
