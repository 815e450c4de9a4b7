"""Check that the code keeps to a proof: which sizes and nodes are explored for that."""

from collections.abc import Iterator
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
from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_core.config import Config
from poqi_core.node.state import initial

MOST_NODES = 7
"""The largest N that is explored.  With more nodes, only the thresholds are those of that N."""


class _Role(NamedTuple):
    """One node in one sample; the other fields are those of :class:`.BallotModel`."""

    config: Config
    node: int
    sample: int
    ballots: int = BALLOTS
    agrees: bool = True

    def model(self) -> NodeModel:
        if self.config.has_broadcast:
            return BroadcastModel(self.config, self.node, self.sample)
        return BallotModel(self.config, self.node, self.sample, self.ballots, agrees=self.agrees)


def explored_config(config: Config) -> Config:
    """Return the configuration in which one node is explored on behalf of ``config``."""
    nodes, faults = max(config.nodes, 2), config.faults  # A single node sends nothing to check.
    if nodes > MOST_NODES:
        nodes, faults = MOST_NODES, (MOST_NODES - 1) // (2 if config.has_broadcast else 3)
    proofs = min(config.proofs, 1)
    return Config(nodes, faults, config.readings, samples=SAMPLES, proofs=proofs)


def forbidden_step(config: Config) -> ForbiddenStep | None:
    """Return a step of the code that the proof of agreement does not allow; None if there is none.

    A check that has passed is remembered on disk until the source code changes.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    for role in _roles(config):
        if not _conforms(role):
            return _explore(role)
    for reason in _wrong_thresholds(config):
        return ForbiddenStep(config, initial(config, 0), (), reason)
    return None


def treats_samples_alone(config: Config, ballots: int) -> bool:
    """Return whether a search of the ballots of one sample can stand for those of all samples.

    A node must prepare only valid evidence, and once in a ballot.  It must count no message about
    another sample, and report just what follows from the evidence.  Quorums and locks can be wrong.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    followed = min(ballots, BALLOTS - 1)  # The last ballot is there only for locks.
    return all(_conforms(role._replace(ballots=followed, agrees=False)) for role in _roles(config))


def _roles(config: Config) -> Iterator[_Role]:
    """Yield the nodes that are explored; they take the first, a middle and the last sample in turn.

    A node's number matters only in which ballot it leads, so there is one node for each ballot.
    The broadcast has few states, and every node is explored.
    """
    explored = explored_config(config)
    for number in range(max(explored.nodes, SAMPLES) if config.has_broadcast else BALLOTS):
        sample = number % SAMPLES
        node = number if config.has_broadcast else explored.leader(sample, number)
        yield _Role(explored, node % explored.nodes, sample)


@cached_on_disk
def _conforms(role: _Role) -> bool:
    return _explore(role) is None


@lru_cache
def _explore(role: _Role) -> ForbiddenStep | None:
    return first_forbidden_step(role.model())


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
    if config.next_sample(0, 1) != 1:
        yield "skips a sample"
