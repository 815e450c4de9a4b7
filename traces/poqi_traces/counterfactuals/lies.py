"""The lies without which a counterexample does not violate its property.

A lie is a set of messages.  It is *needed* if the violation ends in each way of taking it away:
one of its messages is not sent, one takes the place of the other, or labels are changed so that the
messages no longer contradict each other.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain, permutations, product
from typing import NamedTuple

from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_content import with_value
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    LABELS_IN,
    Commit,
    Message,
    Prepare,
    SignedPrediction,
)
from poqi_core.messages.prediction import Label, Prediction, Softmax, label_of
from poqi_core.misbehaviour import Misbehaviour, SignedMessages, convictions
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery
from poqi_traces.blame import accuse_running_node, signed_messages, signed_statements
from poqi_traces.counterfactuals.trials import Trials
from poqi_traces.shrinking.plans import is_lie
from poqi_traces.shrinking.renaming import Renaming, labels_in


class Lie(NamedTuple):
    """A needed lie of ``node``.

    Attributes:
        misbehaviour: what the messages prove; None if they are only what nodes were told.
        messages: the proof, or else the message of each step, without a needless final decision.
        steps: the steps in which they arrive, numbered from 0.
        needs_label: False if the messages would serve as well with another label.
    """

    node: int
    misbehaviour: Misbehaviour | None
    messages: tuple[Message, ...]
    steps: frozenset[int]
    needs_label: bool = True


def labels_that_count(message: Message) -> tuple[Label, ...]:
    """Return the different labels in a message that a receiver reads."""
    if isinstance(message, Commit):  # No rule reads the sender's own label.
        final: Prediction | None = message.final  # Edited rules may vote for no label.
        return () if final is None else (label_of(final),)
    return tuple(dict.fromkeys(labels_in(message)))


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
        if accuse_running_node(self._run, signed) is not None:
            return None  # The rules themselves do what counts as a lie in the shipped ones.
        config = self._run.config
        for _, misbehaviour, _ in (one for one in convictions(config, signed) if one.node == node):
            left = dict(signed[node])
            while proof := misbehaviour.search(config, node, signed | {node: left}):
                parts = [self._carrying(node, message) for message in proof]
                lie = Lie(node, misbehaviour, proof, frozenset[int]().union(*parts))
                idle = [one for one, part in zip(proof, parts, strict=True) if not self.needs(part)]
                repairs = chain(self._repairs(lie), self._with_one_field(lie, signed))
                if not idle and not any(map(self._trials.violates, repairs)):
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
        """Return the needed claims of ``node``: each is what it tells one node, such as a label.

        If no single node needs to hear a claim, but some must, it is one claim to all of them.
        """
        to_one: dict[tuple[int, tuple[Label, ...]], list[int]] = {}
        for index in sorted(self.steps_of([node])):
            said = labels_that_count(self._told[index].message)
            to_one.setdefault((self._run.deliveries[index].node, said), []).append(index)
        needed = []
        to_several: dict[tuple[Label, ...], list[int]] = {}
        for (_, said), steps in to_one.items():
            if self.needs(steps):
                needed.append(steps)
            else:
                to_several.setdefault(said, []).extend(steps)
        needed += (sorted(steps) for steps in to_several.values() if self.needs(steps))
        found = [
            Lie(node, None, tuple(self._told[index].message for index in steps), frozenset(steps))
            for steps in needed
        ]
        messages = tuple(message for lie in found for message in lie.messages)
        whole = Lie(node, None, messages, frozenset(index for lie in found for index in lie.steps))
        plain = self._needless_finals(messages)
        one_label = () if plain else self._with_one_label(whole)
        serving = {label for label, run in one_label if self._trials.violates(run)}
        return [
            lie._replace(
                messages=tuple(self._renamed(message, plain) for message in lie.messages),
                needs_label=self._needs_label(lie, serving),
            )
            for lie in found
        ]

    def _needs_label(self, lie: Lie, serving: set[Label]) -> bool:
        """Return whether the label of a claim matters, if all claims could have any of ``serving``.

        It does if it could only be replaced by labels that no honest node predicts either.
        """
        own = {*labels_that_count(lie.messages[0])}
        predicted = {label for row in self._run.predicted for label in row.values()}
        return not serving or (own <= serving and not (serving - own) & predicted)

    def _needless_finals(self, messages: Sequence[Message]) -> dict[Label, Label]:
        """Return false final decision -> the label of its prepare, which serves as well."""
        prepares = (message for message in messages if isinstance(message, Prepare))
        forged = dict.fromkeys((label_of(prepare.final), prepare.label) for prepare in prepares)
        plain: dict[Label, Label] = {}
        for final, label in forged:
            if final != label and self._trials.violates(self._with_labels(plain | {final: label})):
                plain[final] = label
        return plain

    def _repairs(self, lie: Lie) -> Iterator[Iterator[Delivery]]:
        """Yield the runs in which the messages of ``lie`` do not contradict each other."""
        for old, new in permutations(lie.messages, 2):
            if type(old) is type(new):
                yield self._with_replaced(lie, old, new)
        yield from (run for _, run in self._with_one_label(lie))
        if not self._run.config.uses_evidence:
            own = {label for message in lie.messages for label in labels_that_count(message)}
            for label, other in permutations(sorted(own), 2):
                yield self._with_labels({label: other})

    def _with_one_field(self, lie: Lie, signed: SignedMessages) -> Iterator[Iterator[Delivery]]:
        """Yield the runs in which another label in a single field leaves no proof of ``lie``."""
        assert lie.misbehaviour is not None
        own = sorted({label for message in lie.messages for label in labels_in(message)})
        for old in lie.messages:
            names = LABELS_IN[type(old)] if isinstance(old, LABEL_MESSAGES) else ()
            for name, label in product(names, own):
                new = with_value(old, name, self._like(getattr(old, name), label))
                changed = [new if message is old else message for message in lie.messages]
                rest = {**signed, lie.node: changed}
                if lie.misbehaviour.search(self._run.config, lie.node, rest) is None:
                    yield self._with_replaced(lie, old, new)

    def _with_labels(self, renamed: Mapping[Label, Label]) -> Iterator[Delivery]:
        """Yield the run in which all liars send other labels in place of some."""
        for index, delivery in enumerate(self._run.deliveries):
            if (event := self._told.get(index)) is None:
                yield delivery
            else:
                message = self._renamed(event.message, renamed)
                yield delivery._replace(event=replace(event, message=message))

    def _renamed(self, message: Message, renamed: Mapping[Label, Label]) -> Message:
        for name in LABELS_IN[type(message)] if isinstance(message, LABEL_MESSAGES) else ():
            old = getattr(message, name)
            if label_of(old) in renamed:
                message = with_value(message, name, self._like(old, renamed[label_of(old)]))
        return message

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

    def _with_one_label(self, lie: Lie) -> Iterator[tuple[Label, Iterator[Delivery]]]:
        """Yield a label, and the run with only that in ``lie``, or in all lies of its kinds."""
        own = {label for message in lie.messages for label in labels_that_count(message)}
        if self._run.config.uses_evidence or len(own) < 2:
            return
        kinds = {type(message) for message in lie.messages}
        alike = {index for index, event in self._told.items() if type(event.message) in kinds}
        known = own.union(*(row.values() for row in self._run.predicted))
        for steps in alike, lie.steps:
            for label in (*sorted(known), max(known) + 1):
                yield label, self._with_label(steps, label)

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
