"""Late runs: random runs in which faulty nodes crash only after some samples.

An ordinary run with crashes rarely outlives its second sample: a node crashes in the first rounds,
or divided predictions deadlock the nodes.  But some state needs many samples to build up, such as
rewards that differ.  So a late run has three parts:

1. Before its *onset*, nobody crashes, and so few nodes dissent that each sample is decided.
2. At the onset, honest nodes are divided.  From here on, faulty nodes may crash whenever they send.
3. After the onset, honest nodes agree, so that they can go on and show the damage.
"""

from random import Random
from statistics import mode

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.adversary.inputs import draw_faulty_nodes, draw_predictions
from poqi_checker.poqi_protocol.adversary.player import Player
from poqi_checker.poqi_protocol.adversary.uniform import LockStep
from poqi_checker.question import Question
from poqi_core.messages.events import Crash
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.node.step_outputs import Send
from poqi_core.runs.possible_events import ExecutedStep

_PRIMARY_CRASHES = 0.5
"""Probability that a faulty primary crashes while it sends, from the onset on."""
_OTHER_CRASHES = 0.1
"""The same for any other faulty node.  It sends more often, and fewer nodes depend on it."""


def has_late_runs(question: Question) -> bool:
    """Return whether nodes can crash, and some sample is neither the first nor the last."""
    return question.fault.crashes and question.has_faulty_nodes and question.samples > 2


def draw_late_instance(question: Question, random: Random) -> Instance:
    """Draw the faulty nodes and the predictions of a late run, unless ``question`` fixes them."""
    if question.predictions is not None:
        return question.instance(question.predictions)
    faulty = draw_faulty_nodes(question, random)
    honest = [node for node in range(question.nodes) if node not in faulty]
    onset = _draw_onset(question.samples, random)
    few = max(0, min(question.faults, question.nodes - question.config.quorum, len(honest) // 2))
    rows = []
    for sample in range(question.samples):
        dissenters = few if sample < onset else 0
        if sample == onset:
            dissenters = random.randint(1, max(1, len(honest) // 2))
        usual = random.randrange(question.labels)
        row = draw_predictions(honest, usual, dissenters, question.labels, random)
        rows.append(tuple(map(row.get, range(question.nodes))))
    return question.instance(tuple(rows))


def _draw_onset(samples: int, random: Random) -> int:
    """Draw a sample between the first and the last; later ones more often, as few runs get far."""
    inner = range(1, samples - 1)
    return random.choices(inner, weights=inner)[0]


def play_late(player: Player, instance: Instance, random: Random) -> None:
    """Play a late run to its end."""
    _LateCrashes(player, instance, random).play()


class _LateCrashes(LockStep):
    """A late run in progress.

    Its onset is the last sample on which honest nodes differ, apart from the first and the last
    sample.  So the predictions of a late run, given to ``--predictions``, have the same onset.
    """

    def begin(self) -> None:
        rows = self.instance.predicted_by_honest
        divided = [
            sample for sample in range(1, len(rows) - 1) if len({*rows[sample].values()}) > 1
        ]
        self._onset = divided[-1] if divided else _draw_onset(len(rows), self.random)
        super().begin()

    def draw_faulty_label(self, sample: int) -> Label:
        """Before the onset, side with most honest nodes."""
        predicted = self.instance.predicted_by_honest[sample].values()
        labels = [label for label in predicted if label != ABSTAINS]
        return (
            mode(labels) if labels and sample < self._onset else super().draw_faulty_label(sample)
        )

    def schedule_crashes(self) -> None:
        """Do nothing: a node crashes only while it sends."""

    def schedule_consequences(self, executed: ExecutedStep) -> None:
        """From the onset on, let a faulty node crash while it sends."""
        node = executed.delivery.node
        if node in self.instance.honest or executed.before.sample < self._onset:
            return
        if any(isinstance(output, Send) for output in executed.outputs):
            is_primary = node == self.config.primary(executed.after.view)
            leads = is_primary and not self.config.uses_evidence
            if self.random.random() < (_PRIMARY_CRASHES if leads else _OTHER_CRASHES):
                self.deliver(node, Crash())
