"""Why a counterexample of a repaired protocol works: on which evidence nodes decided, and why.

Nodes that agree on evidence compute the same from it.  So either they decided on different
evidence, or the evidence itself gives a wrong label.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from poqi_common.words import counted
from poqi_core.bit_masks import nodes_of
from poqi_core.messages.message_types import DecisionProof, EvidenceCommit, EvidencePrepare, Message
from poqi_core.messages.prediction import labels_of
from poqi_core.node.step_outputs import Decided, Send, Settled
from poqi_core.runs.possible_events import ExecutedStep
from poqi_traces.text.words import evidence_in_words, letter, node_names
from poqi_traces.trace import Trace


class _Decision(NamedTuple):
    """A node's decision on evidence; ``proof`` is None if the protocol has no ballots."""

    node: int
    settled: Settled
    proof: DecisionProof | None
    decided: Decided | None

    def __str__(self) -> str:
        ballot = "" if self.proof is None else f" in ballot {self.proof.ballot}"
        return f"{evidence_in_words(self.settled.evidence)}{ballot}"


def why_decided(trace: Trace, steps: Sequence[ExecutedStep]) -> str:
    """Say in one sentence how the nodes of the violation came to decide; empty if none did."""
    decisions = [one for one in _decisions(steps) if one.node in trace.violation.nodes]
    decisions.sort(key=lambda one: (one.settled.sample, one.proof.ballot if one.proof else 0))
    for one, other in combinations(decisions, 2):
        if one.settled.sample == other.settled.sample and one.settled != other.settled:
            which = f" sample {one.settled.sample}" if len(trace.run.predicted) > 1 else ""
            why = ", and ".join(_why_apart(trace, steps, one.proof, other.proof))
            return (
                f"Node {one.node} decided{which} on the evidence {one}, but node {other.node} on "
                f"{other}{why and f': {why}'}."
            )
    if not decisions:
        return ""
    last = decisions[-1]
    return f"Node {last.node} decided on the evidence {last}{_only_liars(trace, last)}."


def _decisions(steps: Sequence[ExecutedStep]) -> Iterator[_Decision]:
    for step in steps:
        proofs = {one.sample: one for one in _sent(step) if isinstance(one, DecisionProof)}
        decided = {one.sample: one for one in step.outputs if isinstance(one, Decided)}
        for one in step.outputs:
            if isinstance(one, Settled):
                node = step.delivery.node
                yield _Decision(node, one, proofs.get(one.sample), decided.get(one.sample))


def _sent(step: ExecutedStep) -> Iterator[Message]:
    return (output.message for output in step.outputs if isinstance(output, Send))


def _why_apart(
    trace: Trace,
    steps: Sequence[ExecutedStep],
    first: DecisionProof | None,
    second: DecisionProof | None,
) -> Iterator[str]:
    run = trace.run
    if first is not None and second is not None:
        if turned := _turncoats(steps, first, second):
            allowed = " (lock = none)" if run.config.readings.lock == "none" else ""
            yield f"{node_names(turned)} committed the first, yet prepared the second{allowed}"
        elif not {*nodes_of(first.signers & second.signers)} & {*run.honest}:
            both = "; ".join(node_names(nodes_of(one.signers)) for one in (first, second))
            yield f"the two quorums of commits ({both}) share no honest node"
    if len(run.faulty) > run.config.faults:
        tolerated = counted(run.config.faults, "faulty node")
        yield f"the protocol tolerates {tolerated}, not {len(run.faulty)}"


def _turncoats(
    steps: Sequence[ExecutedStep], first: DecisionProof, second: DecisionProof
) -> list[int]:
    """Return the nodes that were locked on the first evidence, and later prepared the second."""
    sent = [message for step in steps for message in _sent(step)]
    return sorted(
        {
            one.node
            for one in sent
            if isinstance(one, EvidencePrepare)
            and (one.sample, one.evidence) == (second.sample, second.evidence)
            and one.ballot > first.ballot
            and EvidenceCommit(one.node, first.sample, first.ballot, first.evidence) in sent
        }
    )


def _only_liars(trace: Trace, decision: _Decision) -> str:
    if decision.decided is None or trace.run.config.decides_numbers:
        return ""
    label, evidence = decision.decided.label, decision.settled.evidence
    voters = {one.node for one in evidence if labels_of(one.label)[:1] == (label,)}
    if not voters or voters & {*trace.run.honest}:
        return ""
    return f", in which only liars signed {letter(label)}"
