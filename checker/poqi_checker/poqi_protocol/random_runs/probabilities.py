"""Probabilities in random runs: of predictions, faults, delays and lies.

Each run draws its own probabilities, because runs with the same probabilities look alike (A. Groce
et al., "Swarm testing", 2012).  For example, one run lacks a type of message, another has a slow
node, and in a third the votes arrive late.
"""

from collections.abc import Mapping
from random import Random
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.prediction_patterns import Pattern
from poqi_checker.question import Question
from poqi_core.messages.message_types import EVIDENCE_MESSAGES, LABEL_MESSAGES, Message, Relay
from poqi_core.messages.prediction import Label
from poqi_core.runs.faults_and_networks import NONE

FOR_CURRENT_BALLOT = 0.9
"""Probability that a faulty node's message is about the current view or ballot of its receiver."""
KNOWN_EVIDENCE = 0.7
"""Probability that a faulty node uses evidence that an honest node has signed, if there is any."""
OWN_LABEL_PROPOSED = 0.5
"""Probability that a faulty primary proposes the receiver's own prediction.

The receiver rejects any other label.
"""
AGAINST_PRIMARY = 0.8
"""Probability that a faulty node's view change is a vote against the primary."""
WITH_LOCK = 0.5
"""Probability that a faulty node tries to attach a lock to its ballot change or proposal.

In ballot 0 it attaches none, because a lock must come from an earlier ballot.
"""
BALLOTS_AHEAD = (0, 0, 0, 1)
"""Offsets that decide which ballot a faulty node's message is about; one is drawn at random.

The offset is added to the receiver's current ballot.  So it selects the current ballot three times
out of four, and otherwise the next ballot.
"""
UNSURE_IS_LOST = 0.5
"""Probability that a message is lost if its sender crashed while sending it."""


class RunProbabilities(NamedTuple):
    """The probabilities of lies, crashes, delays and lost messages in one random run."""

    byzantine: float
    """Probability that the next event is a message from a faulty node."""
    byzantine_messages: int
    """The maximum number of messages that faulty nodes send in the run."""
    kinds: Mapping[type[Message], float]
    """Message type -> its relative weight among the messages of faulty nodes."""
    usual_lies: Mapping[int, Label]
    """Honest node -> the label that faulty nodes usually tell it."""
    repeats_own: bool
    """True if faulty nodes usually tell each honest node that node's own predicted label.

    That label then replaces the node's entry in ``usual_lies``.
    """
    consistent: float
    """Probability that a faulty node sends ``usual_lies[receiver]`` rather than a random label."""
    timers: float
    """Probability that a timer expires early, while other events are still pending."""
    slowness: Mapping[int, float]
    """Node number -> the maximum delay of its events; unitless, since delays only order events."""
    late: Mapping[type[Message], float]
    """Message type -> the probability that such a message arrives after all others."""
    crashes: float
    """Probability that a faulty node crashes in a round, if it can crash."""
    loses: float
    """Probability that the network loses a message, until the question's loss limit is reached."""


def draw_probabilities(instance: Instance, random: Random) -> RunProbabilities:
    """Draw the probabilities of lies, crashes, delays and lost messages for one run."""
    kinds: tuple[type[Message], ...] = LABEL_MESSAGES
    if instance.config.has_ballots:
        kinds = EVIDENCE_MESSAGES
    elif instance.config.has_broadcast:
        kinds = (Relay,)
    weights = {kind: random.choice((0.0, 1.0, 1.0, 4.0)) for kind in kinds}
    if not any(weights.values()):
        weights = dict.fromkeys(kinds, 1.0)
    lies = [random.randrange(instance.labels) for _ in range(random.choice((1, 2, 2)))]
    forges = bool(instance.byzantine) and instance.fault.forges
    slowest = random.choice((1, 3, 10))
    return RunProbabilities(
        byzantine=random.choice((0.1, 0.3, 0.6, 0.9)) if forges else 0.0,
        byzantine_messages=len(instance.honest)
        * len(instance.predicted)
        * random.choice((1, 3, 8))
        * forges,
        kinds=weights,
        usual_lies={node: random.choice(lies) for node in instance.honest},
        repeats_own=random.random() < 0.3,
        consistent=random.choice((0.0, 0.7, 0.95)),
        timers=random.choice((0.0, 0.02, 0.2)),
        slowness={node: random.choice((1, 1, slowest)) for node in range(instance.config.nodes)},
        late={kind: random.choice((0.0, 0.0, 0.3, 0.9)) for kind in kinds},
        crashes=random.choice((0.05, 0.2, 0.5)) if instance.fault.crashes else 0.0,
        loses=random.choice((0.02, 0.2, 0.5)),
    )


def draw_instance(question: Question, random: Random) -> Instance:
    """Draw the faulty nodes and the honest predictions, unless ``question`` fixes them.

    The faulty nodes are drawn uniformly.  The predictions are biased towards one label, so that
    honest nodes are nearly unanimous about as often as they are split.  Sometimes they all agree.
    """
    if question.predictions is not None:
        return question.instance(question.predictions)
    faulty = question.byzantine
    if faulty is None:
        count = 0 if question.fault == NONE else question.faults
        faulty = tuple(random.sample(range(question.nodes), count))
    return question.instance(
        tuple(_draw_predictions(question, faulty, random) for _ in range(question.samples))
    )


def _draw_predictions(question: Question, faulty: tuple[int, ...], random: Random) -> Pattern:
    """Draw the label that each node predicts for a sample; faulty nodes get None."""
    frequent = random.randrange(question.labels)
    share = random.choice((0.5, 0.5, 0.7, 0.9, 1.0))
    return tuple(
        None
        if node in faulty
        else frequent
        if random.random() < share
        else random.randrange(question.labels)
        for node in range(question.nodes)
    )
