"""What the cases of one question share in lock-step rounds, if nobody lies.

A prediction reaches a node as an event.  So neither a step nor a node's round depends on the case,
as long as the same nodes are faulty.  The successors of a global state depend only on the
predictions that are due next.  A case with a violation is searched again alone, so that its run
does not depend on the number of processes.
"""

from dataclasses import replace

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.all_nodes.rounds import KnownRounds, LockStepTables
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem
from poqi_core.history import Facet, Record

MOST_STATES = 100_000
"""With more local and global states than this, the next case begins anew, to bound the memory."""


class SharedRounds:
    """The steps and rounds that earlier cases with the same faulty nodes have computed."""

    def __init__(self) -> None:
        self._setting: object = None
        self._rules: SharedRules | None = None
        self._rounds: dict[tuple[Facet, int], KnownRounds[Record]] = {}

    def build_tables(self, system: PoqiSystem, network: str) -> LockStepTables:
        """Return the tables for the next case."""
        instance = system.instance
        bounds = replace(instance, predicted=())
        setting = bounds, instance.byzantine, network, system.names_signers, system.hidden_types
        states = sum(len(rounds.following) for rounds in self._rounds.values())
        is_full = self._rules is not None and states + len(self._rules.states) > MOST_STATES
        if setting != self._setting or is_full:
            self._setting, self._rules, self._rounds = setting, None, {}
        tables = LockStepTables(system, network, self._rules)
        self._rules = tables.rules
        return tables

    def find_rounds(self, instance: Instance, facets: Facet) -> KnownRounds[Record]:
        """Return the rounds of the latest tables, with records of these ``facets``."""
        # A node that can crash predicts any of the labels of its case.
        labels = instance.labels if instance.fault.crashes else 0
        return self._rounds.setdefault((facets, labels), KnownRounds())
