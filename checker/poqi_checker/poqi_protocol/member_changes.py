"""Check that nodes agree and keep their rewards when a cluster's members change.

Every choice of faulty nodes is checked, unless the user names them.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import combinations

from poqi_checker.budget import Budget
from poqi_checker.model import Findings, Model
from poqi_checker.poqi_protocol.member_change_steps import (
    YES,
    ChangingMembers,
    MembersChange,
    SettledSample,
)
from poqi_checker.prediction_patterns import QuestionError, faulty_in
from poqi_checker.system import EverSeen, EverShown, Predicate
from poqi_checker.verdict import Verdict
from poqi_core.config import Config
from poqi_core.protocols.thresholds import most_faults
from poqi_core.readings import HARDENED
from poqi_traces.text.lists_in_words import node_names


def _agree(part: str) -> Predicate[SettledSample]:
    """Return a predicate: for each sample, all nodes' results agree in the field ``part``."""

    def holds(seen: Sequence[EverSeen[SettledSample]]) -> bool:
        found = {(one.sample, getattr(one, part)) for shown in seen for one in shown}
        return len(found) == len({sample for sample, _ in found})

    return holds


PROPERTIES: EverShown[SettledSample] = EverShown(
    {
        "agreement": _agree("label"),
        "evidence-agreement": _agree("evidence"),
        "rewards-stay": lambda seen: all(one.keeps_rewards for shown in seen for one in shown),
    }
)
"""The properties to check for a membership change.

Nodes agree on labels and on evidence, and the members that stay keep their rewards.
"""


def member_changes(
    nodes: int,
    faults: int,
    stays: tuple[int | None, ...],
    *,
    byzantine: tuple[int, ...] | None = None,
    stolen: tuple[int, ...] = (),
    ballots: int = 1,
) -> tuple[MembersChange, ...]:
    """List the cases to check: one membership change, with every choice of faulty nodes.

    A faulty node that stays remains faulty.  In addition, new members are made faulty until the new
    cluster has as many faulty nodes as it tolerates.

    Args:
        nodes: the number of nodes before the change.
        faults: f, the number of faulty nodes before the change.
        stays: for each member after the change, its number before the change; None for a new node.
        byzantine: the faulty nodes before the change; None to check every choice.
        stolen: honest nodes whose old keys are stolen as soon as they complete the change.
        ballots: the maximum number of attempts to agree on the change.

    Raises:
        QuestionError, ConfigError: the numbers contradict each other.
    """
    Config(nodes, faults, HARDENED)
    if ballots < 1:
        raise QuestionError(f"the number of ballots must be at least 1, not {ballots}")
    old = [member for member in stays if member is not None]
    for node in (*old, *stolen, *(byzantine or ())):
        if not 0 <= node < nodes:
            raise QuestionError(f"node {node} does not exist; the nodes are 0 to {nodes - 1}")
    if not old or len(set(old)) < len(old):
        raise QuestionError("at least one node must stay, and no node can be listed twice")
    new_faults = most_faults(len(stays))
    placements = combinations(range(nodes), faults) if byzantine is None else [byzantine]
    changes = []
    for liars in placements:
        before = tuple(None if node in liars else YES for node in range(nodes))
        old_liars = [node for node, member in enumerate(stays) if member in liars]
        new_nodes = [node for node, member in enumerate(stays) if member is None]
        new_liars = {*old_liars, *new_nodes[: new_faults - len(old_liars)]}
        if len(old_liars) <= new_faults and not set(stolen) & set(liars):
            after = tuple(None if node in new_liars else YES for node in range(len(stays)))
            both = (ballots, 1)
            changes.append(
                MembersChange((faults, new_faults), (before, after), stays, both, stolen)
            )
    if not changes:
        raise QuestionError("more faulty nodes would stay than the new members tolerate")
    return tuple(changes)


def check_changes(
    changes: Sequence[MembersChange], asked: Sequence[str], engine: str, budget: Budget
) -> Findings:
    """Check ``changes`` in order, stopping at the first for which a property does not hold.

    ``asked`` names the properties to check.  An empty ``asked`` selects the default: only
    ``agreement`` for a change with stolen keys (:attr:`.MembersChange.stolen`), and all properties
    for any other change.

    Returns:
        The findings for the last change that was checked.  The numbers of states and transitions
        are sums over all changes.
    """
    found: list[Findings] = []
    for change in changes:
        model = Model(ChangingMembers(change), PROPERTIES)
        if asked or change.stolen:
            model = model.only(asked or ["agreement"])
        found.append(model.check("reduced" if engine == "auto" else engine, budget))
        if found[-1].verdict is not Verdict.HOLDS:
            break
    liars = " or ".join(node_names(faulty_in(change.patterns[0])) for change in changes)
    return replace(
        found[-1],
        scope=f"every run with {liars} Byzantine before the change, and two sets of predictions to "
        "choose from; sample 0 decides the change, and sample 1 follows",
        states=sum(one.states for one in found),
        transitions=sum(one.transitions for one in found),
        depth=max(one.depth for one in found),
    )
