"""The checks that need no solver: the initial states, the thresholds, and what must be pure."""

import inspect
from collections.abc import Iterator

from poqi_checker.poqi_protocol.conformance.duties import first_missed
from poqi_checker.poqi_protocol.conformance.summaries import of_first_state
from poqi_checker.poqi_protocol.results.verdicts import ForbiddenStep
from poqi_checker.symbolic.purity import function_in, impurity_of
from poqi_checker.symbolic.remedies import cannot_be_followed
from poqi_common.words import counted
from poqi_core.config import Config
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import Batch
from poqi_core.messages.valid_evidence import is_quorum
from poqi_core.node.state import initial
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.protocols.protocol_choice import leader_of

_LARGEST_LABEL = (1 << 31) - 1
"""Termination is promised for the labels up to this one."""


def refused_label(config: Config) -> ForbiddenStep | None:
    """Return a label that nodes do not take, though the formulas follow the core's own limit."""
    if config.largest_label >= _LARGEST_LABEL:
        return None
    reason = f"ignores its input if that has a label above {config.largest_label}"
    return ForbiddenStep(config, initial(config, 0), (), reason)


def wrong_first_state(config: Config) -> ForbiddenStep | None:
    """Return an initial state that is not among those from which the duties are proved."""
    for node in range(config.nodes):
        state = initial(config, node)
        if (failure := first_missed(of_first_state(config, state))) is not None:
            return ForbiddenStep(config, state, (), f"{failure}, in its initial state")
    return None


def impure_function(config: Config) -> ForbiddenStep | None:
    """Return a line by which nodes may get different results from a function that they share.

    The steps are proved for any log level, but each step by itself.  These are the functions whose
    results the proofs compare between nodes.
    """
    rules = type(config)
    shared = compute_outcome, initial, rules.leader, rules.next_sample, rules.support
    # A node with a lower limit on labels would refuse the evidence that its peers have decided.
    limit = function_in(inspect.getattr_static(rules, "largest_label"))
    leaders = [leader_of] if config.has_ballots else []
    impurity = impurity_of((*shared, *leaders, limit, SignedPrediction, Batch), [config])
    if impurity is None:
        return None
    reason = cannot_be_followed(impurity.what, f" in {impurity.file}, line {impurity.line}")
    return ForbiddenStep(config, initial(config, 0), (), reason, is_confirmed=False)


def wrong_threshold(config: Config) -> ForbiddenStep | None:
    """Return the first threshold that is too low at the very N and f of ``config``."""
    for reason in _wrong_thresholds(config):
        return ForbiddenStep(config, initial(config, 0), (), reason)
    return None


def _wrong_thresholds(config: Config) -> Iterator[str]:
    """Yield what the code does at the N and f of ``config``, against the proof."""
    nodes = config.nodes
    faults = config.faults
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
        yield (
            f"takes {counted(quorum - 1, 'signer')} for a proof or a lock, where the proof needs "
            f"{quorum}"
        )
    if config.next_sample(0, 1) != 1:
        yield "skips a sample"
