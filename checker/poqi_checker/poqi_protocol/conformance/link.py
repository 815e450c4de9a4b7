"""Check that the code keeps to a proof: which sizes and nodes are explored for that."""

from collections.abc import Iterator
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple

from poqi_checker.poqi_protocol.conformance.ballot_events import BALLOTS
from poqi_checker.poqi_protocol.conformance.ballots import BallotModel
from poqi_checker.poqi_protocol.conformance.broadcast import BroadcastModel
from poqi_checker.poqi_protocol.conformance.exploration import (
    SAMPLES,
    NodeModel,
    first_forbidden_step,
)
from poqi_checker.poqi_protocol.results.cache import cached_on_disk, until_edited
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_core.config import Config
from poqi_core.messages.valid_evidence import is_quorum
from poqi_core.node.state import NodeState, initial

MOST_NODES = 7
"""The largest N that is explored.  With more nodes, only the thresholds are those of that N."""


class _Bounds(NamedTuple):
    """What is explored; the last two fields are those of :class:`.BallotModel`."""

    config: Config
    ballots: int = BALLOTS
    agrees: bool = True


def explored_config(config: Config) -> Config:
    """Return the configuration in which one node is explored on behalf of ``config``."""
    nodes, faults = max(config.nodes, 2), config.faults  # A single node sends nothing to check.
    if nodes > MOST_NODES:
        nodes, faults = MOST_NODES, (MOST_NODES - 1) // (2 if config.has_broadcast else 3)
    proofs = min(config.proofs, 1)
    return Config(nodes, faults, config.readings, samples=SAMPLES, proofs=proofs)


def smallest_config(config: Config) -> Config:
    """Return ``config`` with at most four nodes, where the link is quickest."""
    return config if config.nodes <= 4 else replace(config, nodes=4, faults=1)


def forbidden_step(config: Config) -> ForbiddenStep | None:
    """Return a step of the code that the proof of agreement does not allow; None if there is none.

    A check that has passed is remembered on disk until the code changes.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    reason = next(_wrong_thresholds(config), None)
    bounds = _Bounds(explored_config(config))
    # A step shows more than a threshold, but seven nodes may not show it at all.
    if (reason is None or config.nodes <= MOST_NODES) and not _conforms(bounds):
        return _explore(bounds)
    return None if reason is None else ForbiddenStep(config, initial(config, 0), (), reason)


def treats_samples_alone(config: Config, ballots: int) -> bool:
    """Return whether a search of the ballots of one sample can stand for those of all samples.

    A node must prepare only valid evidence, and once in a ballot.  It must count no message about
    another sample, and report just what follows from the evidence.  Quorums and locks can be wrong.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    followed = min(ballots, BALLOTS - 1)  # The last ballot is there only for locks.
    return _conforms(_Bounds(explored_config(config), followed, agrees=False))


def _models(bounds: _Bounds) -> Iterator[NodeModel]:
    """Yield the nodes that are explored; they take the first, a middle and the last sample in turn.

    A node's number matters only in which ballot it leads, so there is one node for each ballot.
    The broadcast has few states, and every node is explored.
    """
    config = bounds.config
    for number in range(max(config.nodes, SAMPLES) if config.has_broadcast else BALLOTS):
        sample = number % SAMPLES
        if config.has_broadcast:
            yield BroadcastModel(config, number % config.nodes, sample)
        else:
            node = config.leader(sample, number) % config.nodes
            yield BallotModel(config, node, sample, bounds.ballots, agrees=bounds.agrees)


@cached_on_disk
def _conforms(bounds: _Bounds) -> bool:
    return _explore(bounds) is None


@until_edited
@lru_cache
def _explore(bounds: _Bounds) -> ForbiddenStep | None:
    config, taken, earlier = bounds.config, set[str](), list[NodeState]()
    for model in _models(bounds):
        step = first_forbidden_step(model, earlier if model.sample else ())
        if step is not None:
            return step
        taken |= model.actions
        earlier = list(model.settled.values())
    for action in model.ACTIONS if bounds.agrees else ():
        if action not in taken:
            reason = f"never takes the action {action}, and neither does another node"
            return ForbiddenStep(config, initial(config, 0), (), reason)
    return None


def _wrong_thresholds(config: Config) -> Iterator[str]:
    """Yield what the code does at the N and f of ``config``, against the proof."""
    nodes, faults = config.nodes, config.faults
    quorum = (nodes + faults) // 2 + 1
    needed = {"signers in a quorum": (config.quorum, quorum)}
    needed["ballot changes before a proposal"] = config.ballot_changes, quorum
    needed["predictions in evidence"] = config.evidence_size, nodes - faults
    if config.has_broadcast:
        needed = {"rounds": (config.broadcast_rounds, faults + 1)}
    for name, (found, least) in needed.items():
        if found < least:
            yield f"waits for {found} {name}, where the proof needs {least}"
    if config.has_ballots and is_quorum(config, (1 << quorum - 1) - 1):
        yield f"takes {quorum - 1} signers for a proof or a lock, where the proof needs {quorum}"
    if config.next_sample(0, 1) != 1:
        yield "skips a sample"
