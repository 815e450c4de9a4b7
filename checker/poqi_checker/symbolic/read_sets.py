"""What an execution has read of the code: the functions, classes and attributes of modules."""

import sys
from types import FunctionType
from typing import NamedTuple

from poqi_common.fingerprint import MISSING_NAME, Fingerprint, Name, name_of


class ReadSet(NamedTuple):
    """The names of what an execution has read, from which another process can compute its digest.

    Attributes:
        definitions: the functions that were called, and the classes that were looked into.
        attributes: the attributes of modules that were read.
    """

    definitions: frozenset[Name] = frozenset()
    attributes: frozenset[Name] = frozenset()

    def union(self, other: ReadSet) -> ReadSet:
        """Return what either execution has read."""
        return ReadSet(self.definitions | other.definitions, self.attributes | other.attributes)

    def fingerprint(self) -> Fingerprint:
        """Describe what these names stand for now; of other functions, only the name counts."""
        found = Fingerprint(self.definitions.__contains__, self.attributes)
        for module, name in sorted(self.definitions):
            members = getattr(sys.modules.get(module), "__dict__", {})
            found.add(members.get(name.partition(".")[0], MISSING_NAME))
        for module, _ in sorted(self.attributes):
            found.add(sys.modules.get(module, MISSING_NAME))
        return found


class ReadLog:
    """The functions, classes and attributes of modules that one executor has read so far."""

    def __init__(self) -> None:
        self.definitions: set[FunctionType | type] = set()
        self.attributes: set[Name] = set()

    def names(self) -> ReadSet | None:
        """Return the log as names; None if they do not lead to all of it, as in a deleted class."""
        reads = ReadSet(frozenset(map(name_of, self.definitions)), frozenset(self.attributes))
        if self.definitions <= reads.fingerprint().opened:
            return reads
        return None
