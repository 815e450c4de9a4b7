"""The entry of the conformance check: which steps are proved at which size, and their cache."""

import os
from collections.abc import Iterator
from contextlib import closing, nullcontext
from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING, NamedTuple

from poqi_checker.budget import bounded_by, check_budget
from poqi_checker.poqi_protocol.results.cache import has_passed, note_passes, until_edited
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_common.parallel import in_order
from poqi_core.config import Config
from poqi_core.messages.valid_evidence import is_quorum
from poqi_core.node.state import initial

if TYPE_CHECKING:
    from poqi_checker.poqi_protocol.conformance.steps import Proved, StepKind

MOST_NODES = 10
"""The largest N whose steps z3 proves within about a minute."""
_STAND_IN = 7
"""The N that is proved in place of a larger one, and the largest for the outcome."""
_FEWEST_NODES = 4
"""The N for the buffer of early messages, and the last that is tried if z3 runs out of work."""
MOST_PROOFS = 2
"""The most decision proofs that a node keeps in the proof."""
_WORK = 1_000_000_000
"""The limit of z3's counted work for one question, about ten times what the shipped rules need."""


class _Depth(NamedTuple):
    """Whether quorums and locks are proved, and whether the buffer of early messages is."""

    agrees: bool
    with_buffer: bool


def _at_most(config: Config, nodes: int) -> Config:
    """Return ``config``, or else one with that many ``nodes`` and as many faults as they allow."""
    if config.nodes <= nodes:
        return config
    return replace(config, nodes=nodes, faults=(nodes - 1) // (2 if config.has_broadcast else 3))


def smallest_config(config: Config) -> Config:
    """Return ``config`` at the size at which the check is quickest."""
    return _at_most(config, _FEWEST_NODES)


def outcome_config(config: Config) -> Config | None:
    """Return the size at which the outcome is proved on behalf of ``config``; None if it is not."""
    return _at_most(config, _STAND_IN) if config.orders_labels else None


def forbidden_step(
    config: Config, workers: int = 1, *, with_buffer: bool = True
) -> ForbiddenStep | None:
    """Return a step of the code that the proofs may not allow; None if there is none.

    A check that has passed is remembered on disk until the code changes.  ``with_buffer`` may be
    False for a statement about nodes that keep no early messages.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    reason = next(_wrong_thresholds(config), None)
    # A step shows more than a threshold, but fewer nodes may not show it at all.
    if reason is None or config.nodes <= MOST_NODES:
        if (
            found := wrong_outcome(config)
            or _of_steps(config, _Depth(True, with_buffer), workers)[1]
        ):
            return found
    return None if reason is None else ForbiddenStep(config, initial(config, 0), (), reason)


def wrong_outcome(config: Config) -> ForbiddenStep | None:
    """Return only the part of :func:`forbidden_step` that is about :mod:`.outcome`."""
    return _of_outcome(_general(config))


def proved_config(config: Config) -> Config:
    """Return the size at which the steps are proved on behalf of ``config``, which has passed."""
    return _of_steps(config, _Depth(True, True), 1)[0]


def treats_samples_alone(config: Config) -> bool:
    """Return whether a search of the ballots of one sample can stand for those of all samples.

    A node must prepare only valid evidence, and once in a ballot.  It must count no message about
    another sample, and report just what follows from the evidence.  Quorums and locks can be wrong.

    Raises:
        ExhaustedError: the budget of the running search is used up.
    """
    return _of_steps(_at_most(config, _STAND_IN), _Depth(False, False), 1)[1] is None


def _general(config: Config) -> Config:
    """Return ``config`` without what the proofs leave open; one node alone would send nothing."""
    proofs = min(config.proofs, MOST_PROOFS)
    return Config(max(config.nodes, 2), config.faults, config.readings, proofs=proofs)


@until_edited
@cache
def _results() -> dict[tuple[Config, _Depth], tuple[Config, ForbiddenStep | None]]:
    return {}


def _of_steps(config: Config, depth: _Depth, workers: int) -> tuple[Config, ForbiddenStep | None]:
    """Return the largest size for which z3's work is enough, and what it has found there."""
    first = _general(config if config.nodes <= MOST_NODES else _at_most(config, _STAND_IN))
    if (first, depth) not in _results():
        for size in dict.fromkeys(
            _at_most(first, n) for n in (MOST_NODES, _STAND_IN, _FEWEST_NODES)
        ):
            is_decided, found = _at_size(size, depth, workers)
            if is_decided:
                break
        _results()[first, depth] = size, found
    return _results()[first, depth]


def _at_size(config: Config, depth: _Depth, workers: int) -> tuple[bool, ForbiddenStep | None]:
    agrees, with_buffer = depth
    if has_passed(("steps", config, depth)):
        return True, None
    # Lazy import: the result is usually in the cache, and z3 takes a while to load.
    from poqi_checker.poqi_protocol.conformance import steps
    from poqi_checker.symbolic.solver import OutOfWorkError

    if (found := steps.wrong_start(config, agrees)) is not None:
        return True, found
    buffered = replace(smallest_config(config), keep_early=True)
    direct = "steps", config, _Depth(agrees, False)
    kinds = [] if has_passed(direct) else [*steps.kinds_of(config, agrees)]
    missing = set(steps.actions_of(config) if agrees and kinds else ())
    if with_buffer:
        kinds += (one for one in steps.kinds_of(buffered, agrees) if not has_passed(one))
    # A refutation is found soonest among the small formulas.
    kinds.sort(key=lambda kind: (kind.is_slow, kind.is_slow and kind.config.nodes))
    parent = os.getpid()

    def prove(kind: "StepKind") -> "Proved | ForbiddenStep | None":
        with nullcontext() if os.getpid() == parent else bounded_by(None):
            try:
                return steps.check(kind, _WORK)
            except OutOfWorkError:
                return None

    with closing(in_order(prove, kinds, workers, meanwhile=check_budget)) as results:
        for kind, result in zip(kinds, results, strict=False):
            if result is None:
                return False, _out_of_work(kind.config)
            if isinstance(result, ForbiddenStep):
                return True, result
            missing -= result.actions
            if kind.config.keep_early:
                note_passes(kind)
    if missing:
        reason = f"never takes the action {min(missing)}, and neither does another node"
        return True, ForbiddenStep(config, initial(config, 0), (), reason)
    note_passes(direct, ("steps", config, depth))
    return True, None


@until_edited
@cache
def _of_outcome(config: Config) -> ForbiddenStep | None:
    proved = outcome_config(config)
    if proved is None or has_passed(("outcome", config)):
        return None
    from poqi_checker.poqi_protocol.conformance import votes  # Lazy import, as above.
    from poqi_checker.symbolic.solver import OutOfWorkError

    if found := votes.in_random_votes(config):
        return found
    try:
        for size in range(proved.nodes - proved.faults, proved.nodes + 1):
            if not has_passed(("votes", proved, size)):
                if found := votes.in_all_votes(proved, size, _WORK):
                    return found
                note_passes(("votes", proved, size))
    except OutOfWorkError:
        return _out_of_work(proved)
    note_passes(("outcome", config))
    return None


def _out_of_work(config: Config) -> ForbiddenStep:
    reason = "has rules that z3 does not decide within its limit of work"
    return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)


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
