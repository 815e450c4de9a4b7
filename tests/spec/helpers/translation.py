"""Convert the checker's instances, packets and facts to TLA+, which no trace needs."""

from collections.abc import Iterator
from itertools import islice, product

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.byzantine import EvidenceAdversary
from poqi_checker.poqi_protocol.all_nodes.system import HonestMessage
from poqi_core.messages.events import (
    Sample,
)
from poqi_core.messages.prediction import Batch
from poqi_core.node.step_outputs import (
    Conflicted,
    Decided,
    Output,
    Passed,
    Rejected,
    RewardsSoFar,
    Settled,
    Undecided,
)
from poqi_traces.tla.translation import (
    by_node,
    constants,
    of_evidence,
    of_fraction,
    of_message,
    of_patterns,
)
from poqi_traces.tla.values import Value, record, written


def batches(instance: Instance, node: int, size: int) -> Iterator[Sample]:
    """Yield every event that gives ``node`` a batch of ``size`` consecutive inputs to classify."""
    for index in range(len(instance.predicted) - size + 1):
        rows = instance.predicted[index : index + size]
        yield Sample(index, Batch(0, tuple(row[node] for row in rows)))


def of_packet(packet: HonestMessage) -> Value:
    """Convert a message, its sender and its recipients to a TLA+ record."""
    return record(
        sender=packet.sender,
        recipients=frozenset(packet.recipients),
        message=of_message(packet.message),
    )


def of_fact(output: Output) -> Value | None:
    """Convert an output such as a decision to TLA+.

    Returns:
        None for messages, names of rules and ignored events.
    """
    match output:
        case Decided(sample, label, view, rule):
            return record(type="Decided", sample=sample, label=label, view=view, rule=rule.value)
        case Rejected(sample, view):
            return record(type="Rejected", sample=sample, view=view)
        case Conflicted(sample, view):
            return record(type="Conflicted", sample=sample, view=view)
        case Passed(sample, view):
            return record(type="Passed", sample=sample, view=view)
        case Settled(sample, evidence):
            return record(type="Settled", sample=sample, evidence=of_evidence(evidence))
        case Undecided(sample, agreed):
            return record(type="Undecided", sample=sample, agreed=agreed)
        case RewardsSoFar(rewards):
            return record(type="RewardsSoFar", rewards=by_node(map(of_fraction, rewards)))
    return None


def _evidence_used(instance: Instance) -> Value:
    """Return the evidence that Byzantine nodes can use; an empty set allows all evidence."""
    if instance.adversary_evidence is None or not instance.config.has_ballots:
        return frozenset()
    adversary = EvidenceAdversary(instance)
    return frozenset(
        of_evidence(evidence)
        for sample in range(len(instance.predicted))
        for evidence in islice(adversary.evidence(sample), instance.adversary_evidence)
    )


def list_patterns(instance: Instance) -> list[tuple[dict[int, int], ...]]:
    """Return each choice of the labels of all running nodes; one that can crash has any label."""
    crashing = instance.byzantine if instance.fault.crashes else ()
    choices = list(product(range(instance.labels), repeat=len(crashing)))
    rows = (
        [{**honest, **dict(zip(crashing, labels, strict=True))} for labels in choices]
        for honest in instance.predicted_by_honest
    )
    return list(product(*rows))


def environment(instance: Instance, inputs: int = 0) -> dict[str, str]:
    """Return the value of each constant that the TLA+ specification needs for an instance, as text.

    ``inputs`` is the number of inputs in a batch, or 0 if inputs are not batched.
    """
    labels = instance.answers if instance.config.uses_evidence else range(instance.labels)
    return constants(instance.config, inputs) | {
        "Byzantine": written(frozenset(() if instance.fault.crashes else instance.byzantine)),
        "Labels": f"{labels[0]} .. {labels[-1]}",
        "Evidence": written(_evidence_used(instance)),
        "Views": str(instance.views),
        "Ballots": str(instance.ballots),
        "StartView": str(instance.start_view),
        "Patterns": written(frozenset(map(of_patterns, list_patterns(instance)))),
    }
