"""The lies without which a counterexample does not violate its property.

A lie is a set of messages.  It is *needed* if the violation ends in each way of taking it away:
one of its messages is not sent, one takes the place of the other, or all have the same label.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import permutations
from typing import NamedTuple

from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_content import with_value
from poqi_core.messages.message_types import LABEL_MESSAGES, LABELS_IN, Message, SignedPrediction
from poqi_core.messages.prediction import Label, Prediction, Softmax, label_of
from poqi_core.misbehaviour import Misbehaviour, convictions
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery
from poqi_traces.blame import signed_messages, signed_statements
from poqi_traces.counterfactuals.trials import Trials
from poqi_traces.shrinking.plans import is_lie
from poqi_traces.shrinking.renaming import Renaming, labels_in


class Lie(NamedTuple):
    """A needed lie of ``node``.

    Attributes:
        misbehaviour: what the messages prove; None if they are only what one node was told.
        steps: the steps in which they arrive, numbered from 0.
    """

    node: int
    misbehaviour: Misbehaviour | None
    messages: tuple[Message, ...]
    steps: frozenset[int]


class LieTests:
    """The tests of the lies in one counterexample."""

    def __init__(self, trials: Trials, steps: Sequence[ExecutedStep]) -> None:
        self._trials, self._run, self._steps = trials, trials.run, steps
        self._told = {
            index: one.event
            for index, one in enumerate(self._run.deliveries)
            if is_lie(self._run, one) and isinstance(one.event, Received)
        }

    def steps_of(self, nodes: Collection[int]) -> frozenset[int]:
        """Return the steps in which a message of one of the liars ``nodes`` arrives."""
        return frozenset(index for index, event in self._told.items() if event.sender in nodes)

    def needs(self, steps: Collection[int]) -> bool:
        """Return whether the violation ends if the messages of these steps are not sent."""
        kept = (one for index, one in enumerate(self._run.deliveries) if index not in steps)
        return bool(steps) and not self._trials.violates(kept)

    def proved(self, node: int) -> Lie | None:
        """Return the clearest needed lie that the signatures of ``node`` prove, if there is one."""
        signed = signed_messages(self._run, tuple(self._steps))
        config = self._run.config
        for _, misbehaviour, _ in (one for one in convictions(config, signed) if one.node == node):
            left = dict(signed[node])
            while proof := misbehaviour.search(config, node, signed | {node: left}):
                parts = [self._carrying(node, message) for message in proof]
                lie = Lie(node, misbehaviour, proof, frozenset[int]().union(*parts))
                idle = [one for one, part in zip(proof, parts, strict=True) if not self.needs(part)]
                if not idle and not any(map(self._trials.violates, self._repairs(lie))):
                    return lie
                del left[(idle or proof)[-1]]
        return None

    def _carrying(self, node: int, message: Message) -> frozenset[int]:
        """Return the steps in which liars deliver what ``node`` has signed, or quote it."""
        return frozenset(
            index
            for index, event in self._told.items()
            if (node, message) in signed_statements(self._run, event.sender, event.message)
        )

    def claims(self, node: int) -> list[Lie]:
        """Return the needed claims of ``node``: each is what it tells one node, such as a label."""
        groups: dict[tuple[int, tuple[Label, ...]], list[int]] = {}
        for index in sorted(self.steps_of([node])):
            said = tuple(dict.fromkeys(labels_in(self._told[index].message)))
            groups.setdefault((self._run.deliveries[index].node, said), []).append(index)
        found = [
            Lie(node, None, tuple(self._told[index].message for index in steps), frozenset(steps))
            for steps in groups.values()
            if self.needs(steps)
        ]
        messages = tuple(message for lie in found for message in lie.messages)
        whole = Lie(node, None, messages, frozenset(index for lie in found for index in lie.steps))
        if any(map(self._trials.violates, self._with_one_label(whole))):
            return [lie for lie in found if not any(True for _ in labels_in(lie.messages[0]))]
        return found

    def _repairs(self, lie: Lie) -> Iterator[Iterator[Delivery]]:
        """Yield the runs in which the messages of ``lie`` do not contradict each other."""
        for old, new in permutations(lie.messages, 2):
            if type(old) is type(new):
                yield self._with_replaced(lie, old, new)
        yield from self._with_one_label(lie)

    def _with_replaced(self, lie: Lie, old: Message, new: Message) -> Iterator[Delivery]:
        renaming = None
        if isinstance(new, SignedPrediction) and isinstance(new.label, int):
            renaming = Renaming(predictions={(new.sample, new.node): new.label})
        for index, one in enumerate(self._run.deliveries):
            if index not in lie.steps:
                yield one
            elif self._told[index].message == old:
                yield one._replace(event=replace(self._told[index], message=new))
            else:
                yield one if renaming is None else renaming.delivery(one)

    def _with_one_label(self, lie: Lie) -> Iterator[Iterator[Delivery]]:
        """Yield the runs with one label in ``lie``, or in all liars' messages of its kinds."""
        own = {label for message in lie.messages for label in labels_in(message)}
        if self._run.config.uses_evidence or len(own) < 2:
            return
        kinds = {type(message) for message in lie.messages}
        alike = {index for index, event in self._told.items() if type(event.message) in kinds}
        known = own.union(*(row.values() for row in self._run.predicted))
        for steps in alike, lie.steps:
            for label in (*sorted(known), max(known) + 1):
                yield self._with_label(steps, label)

    def _with_label(self, steps: Collection[int], label: Label) -> Iterator[Delivery]:
        for index, one in enumerate(self._run.deliveries):
            if index not in steps:
                yield one
                continue
            event, message = self._told[index], self._told[index].message
            for name in LABELS_IN[type(message)] if isinstance(message, LABEL_MESSAGES) else ():
                message = with_value(message, name, self._like(getattr(message, name), label))
            yield one._replace(event=replace(event, message=message))

    def _like(self, old: Prediction, label: Label) -> Prediction:
        """Return ``label`` in the form of ``old``: with the scores of an honest node, or bare."""
        if not isinstance(old, Softmax):
            return label
        events = (one.event for one in self._run.deliveries)
        answers = (old, *(one.prediction for one in events if isinstance(one, Sample)))
        scores = (one for one in answers if isinstance(one, Softmax) and label_of(one) == label)
        return next(scores, label)
