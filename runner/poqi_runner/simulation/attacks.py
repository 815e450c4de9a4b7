"""Attacks in a simulation: what liars know, and what they send to whom.

An attack is a subclass of :class:`Attack`.  Those in :data:`ATTACKS` have a name in the commands.

Every node runs a neural network, and the nodes vote on the label of each sample.  Before each
vote, the attack chooses which output each faulty node claims to have got from its network.  The
claimed output can be different for each receiver.  Apart from this lie, the faulty node acts like
an honest node: it proposes the claimed label, and accepts or rejects the proposals of others.

So a faulty node can equivocate, and honest nodes can count different votes.  This is a Byzantine
fault, but Byzantine nodes could do worse.  For example, they could send one receiver a vote against
a proposal and then a vote for it.  Only ``poqi check`` tries such contradictions.

A faulty node runs one copy of the protocol's own code, :mod:`poqi_core`, for each receiver.  Each
copy sends only to its receiver.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cached_property
from types import FunctionType
from typing import TYPE_CHECKING, ClassVar, NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi_common.type_hints import signature_of
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_runner.simulation.roles import Roles


class AttackView(NamedTuple):
    """What an attack knows when a sample begins: everything but the true label."""

    sample: int
    """Number of the sample, from 0.  An attack sees every sample once, in order."""
    vectors: NDArray[np.float64]
    """Softmax outputs of the nodes' own networks; shape (nodes, classes)."""
    labels: Sequence[Label]
    """Argmax label of each node; -1 if all its outputs are equal."""
    rewards: tuple[Fraction, ...]
    """Reward of every node, as the first honest node counts it.  Nodes earn rewards with proposals
    that the others accept, or with votes for the label that wins a plurality."""


def _with_keyword_crashed(init: FunctionType) -> object:
    """Let the ``__init__`` that ``dataclass`` has written for an attack take ``crashed``."""

    def init_with_keyword(self: object, *values: object, **keywords: object) -> None:
        if "crashed" in keywords:
            keywords["_down_in_run"] = keywords.pop("crashed")
        init(self, *values, **keywords)

    return init_with_keyword


@dataclass(frozen=True, init=False)
class Attack:
    """Base class of attacks; by default, faulty nodes send their networks' real outputs.

    Subclasses override :meth:`show` to lie, and :func:`poqi.experiment` takes such a class.  If it
    reads the rewards, set ``depends_on_rewards = True`` in it.

    Attributes:
        faulty: the faulty nodes, in ascending order.
        seed: the seed of all random choices.
        amplitude: the sum of each output vector that a liar sends; 1 looks like probabilities.  The
            paper's averaging does not check this sum, so a larger sum gives the liar more weight.
            Majority votes and the protocol use only labels, and are unaffected.
    """

    faulty: tuple[int, ...]
    seed: int = 0
    amplitude: float = 1.0
    # A field `crashed` would overwrite what a user's attack has under that name.
    _down_in_run: tuple[int, ...] = field(default=(), kw_only=True, repr=False)

    deceives: ClassVar[bool] = False
    """True if faulty nodes can send outputs that differ from their networks' real ones."""
    depends_on_rewards: ClassVar[bool] = False
    """True if the outputs that faulty nodes send depend on the rewards of the nodes."""

    def __init__(
        self,
        faulty: tuple[int, ...],
        seed: int = 0,
        amplitude: float = 1.0,
        *,
        crashed: tuple[int, ...] | None = None,
        _down_in_run: tuple[int, ...] = (),  # dataclasses.replace passes each field.
    ) -> None:
        down = _down_in_run if crashed is None else crashed
        fields = {"faulty": faulty, "seed": seed, "amplitude": amplitude, "_down_in_run": down}
        for name, value in fields.items():
            object.__setattr__(self, name, value)

    if not TYPE_CHECKING:  # A type checker would lose the signature.

        def __new__(cls, *values, **keywords):
            """Keep the keyword ``crashed`` in a subclass that is a dataclass itself."""
            # Such a class gets its __init__ only after __init_subclass__ has run.
            accepted = signature_of(cls.__init__).parameters
            if "crashed" in keywords.keys() - accepted.keys() and "_down_in_run" in accepted:
                cls.__init__ = _with_keyword_crashed(cls.__init__)
            return super().__new__(cls)

        __new__.__wrapped__ = __init__  # For help() and inspect.signature

    @cached_property
    def crashed(self) -> tuple[int, ...]:
        """The nodes that are down, as the keyword ``crashed`` gave them; none in an experiment.

        PoQI never reads this member, so a subclass can use the name for something else.
        """
        return self._down_in_run

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        # A simulation never asks an attack that does not deceive, so this must not be forgotten.
        cls.deceives = cls.show is not Attack.show

    def show(self, view: AttackView) -> NDArray[np.float64]:
        """Return the outputs that faulty nodes send for a sample.

        Args:
            view: has the number of the ``sample``; each node's real ``vectors``, of shape (nodes,
                classes); their ``labels``; and their ``rewards``.

        Returns:
            Shape (faulty nodes, receivers, classes).  All nodes are receivers; the output that a
            node sends to itself is not used.
        """
        own = view.vectors[list(self.faulty), np.newaxis]
        return np.repeat(own, len(view.vectors), axis=1)

    def generator(self, *key: int) -> np.random.Generator:
        """Return a random generator; the same seed and ``key`` give the same numbers."""
        return np.random.Generator(
            np.random.PCG64(np.random.SeedSequence(self.seed, spawn_key=key))
        )


def roles_in(attack: Attack, nodes: int) -> Roles:
    """Return who lies and who is down during an attack on so many ``nodes``."""
    return Roles(nodes, attack.faulty, attack._down_in_run)


NOBODY = Attack(())
"""Attack without faulty nodes."""


class RandomOutputs(Attack):
    """Attack in which faulty nodes send random outputs: a new one for each sample and receiver.

    The outputs are drawn uniformly from the probability simplex.
    """

    @cached_property
    def _generators(self) -> list[np.random.Generator]:
        return [self.generator(node) for node in self.faulty]

    def show(self, view: AttackView) -> NDArray[np.float64]:
        """Choose at random the outputs that faulty nodes send for a sample."""
        # Independent exponential variates divided by their sum are uniform on the simplex.
        variates = np.stack(
            [one.standard_exponential(view.vectors.shape) for one in self._generators]
        )
        return np.asarray(self.amplitude * (variates / variates.sum(axis=-1, keepdims=True)))


class HonestLabels(NamedTuple):
    """Labels that the honest nodes predict for a sample."""

    most_frequent: Label
    """Most frequent label among the honest nodes."""
    runner_up: Label
    """Second most frequent label among the honest nodes.  If all honest nodes predict the same
    label, it is the label with the second highest sum of probabilities."""
    predicted: frozenset[Label]
    """All labels that honest nodes predict."""
    votes: int
    """Number of honest nodes that predict the label :attr:`most_frequent`."""


class _VoteAwareAttack(Attack):
    """Base class of attacks that depend on the labels that honest nodes predict."""

    @cached_property
    def _generator(self) -> np.random.Generator:
        return self.generator()

    def _honest(self, view: AttackView) -> list[int]:
        return roles_in(self, len(view.labels)).honest

    def _honest_labels(self, view: AttackView) -> HonestLabels:
        """Find the two most frequent labels among the honest nodes.

        Ties are broken by the sum of probabilities, and then at random.
        """
        honest, classes = self._honest(view), view.vectors.shape[1]
        predicted = [view.labels[node] for node in honest if view.labels[node] != ABSTAINS]
        votes = np.zeros(classes, np.int64)
        for label in predicted:
            votes[label] += 1
        # Rounding removes errors that depend on the order of the sum.
        believed = view.vectors.take(honest, axis=0).sum(axis=0).round(12)
        drawn = self._generator.permutation(classes)
        # Without a vote, only the two highest sums can be among the best two.
        rivals = np.flatnonzero((votes > 0) | (believed >= np.partition(believed, -2)[-2]))
        order = np.lexsort((drawn[rivals], believed[rivals], votes[rivals]))
        second, first = rivals[order[-2:]].tolist()
        return HonestLabels(first, second, frozenset(predicted), int(votes[first]))

    def _certain_of(self, view: AttackView, labels: Sequence[Label]) -> NDArray[np.float64]:
        """Return one-hot outputs, scaled by the amplitude, for all faulty nodes.

        ``labels`` contains the label for each receiver.
        """
        shown = np.zeros((len(self.faulty), *view.vectors.shape))
        shown[:, np.arange(len(labels)), labels] = self.amplitude
        return shown


class Colluding(_VoteAwareAttack):
    """Attack in which faulty nodes vote for the second most frequent label of the honest nodes."""

    def show(self, view: AttackView) -> NDArray[np.float64]:
        """Return outputs with which faulty nodes vote for the second most frequent label."""
        shown = np.zeros((len(self.faulty), *view.vectors.shape))
        shown[..., self._honest_labels(view).runner_up] = self.amplitude
        return shown


class Equivocating(_VoteAwareAttack):
    """Attack in which faulty nodes equivocate to split the honest nodes.

    If the honest nodes predict different labels, faulty nodes pretend to agree with each of them.
    So the supporters of each label may count enough votes to decide it.

    If all honest nodes predict the same label, faulty nodes confirm it to a random half of them,
    and tell the other half the second most likely label.  So the votes may split, with no quorum
    for a proposal and no quorum against it.
    """

    def show(self, view: AttackView) -> NDArray[np.float64]:
        """Return outputs that split the honest nodes."""
        honest = self._honest_labels(view)
        labels = [honest.most_frequent if label == ABSTAINS else label for label in view.labels]
        for node in self.faulty:
            labels[node] = honest.most_frequent
        if len(honest.predicted) == 1:
            drawn = self._generator.permutation(self._honest(view)).tolist()
            for node in drawn[: len(drawn) // 2]:
                labels[node] = honest.runner_up
        return self._certain_of(view, labels)


class Experts(_VoteAwareAttack):
    """Attack in which faulty nodes build up rewards, and then use them to force a wrong label.

    If nodes reject every proposal for a sample, the nodes with the highest rewards decide its label
    later.  The paper calls them experts.  The attack has two phases:

    1.  Faulty nodes tell everybody the most frequent label among the honest nodes.  Their own
        proposals are accepted, so their rewards grow.  An honest node whose proposal is rejected
        loses half of its reward.
    2.  As soon as a faulty node has more than twice the reward of every honest node, the faulty
        nodes wait for a sample on which no label has an absolute majority.  For that sample they
        reject all proposals, and claim a random label that no honest node predicts.  This label
        wins because of their high rewards.  Then phase 1 begins again.
    """

    depends_on_rewards = True

    def show(self, view: AttackView) -> NDArray[np.float64]:
        """Return the outputs that faulty nodes send for a sample."""
        nodes, classes = view.vectors.shape
        honest = self._honest_labels(view)
        foreign = [label for label in range(classes) if label not in honest.predicted]
        contested = 2 * honest.votes <= nodes
        abuses = foreign and contested and self._trusted(view)
        label = int(self._generator.choice(foreign)) if abuses else honest.most_frequent
        return self._certain_of(view, [label] * nodes)

    def _trusted(self, view: AttackView) -> bool:
        """Return whether a faulty node has more than twice the reward of every honest node."""
        best = max(view.rewards[node] for node in self.faulty)
        return all(best > 2 * view.rewards[node] for node in self._honest(view))


ATTACKS: dict[str, type[Attack]] = {
    "random": RandomOutputs,
    "colluding": Colluding,
    "equivocating": Equivocating,
    "experts": Experts,
}
"""Command-line name -> attack class."""

RANDOM_ATTACKS = ("random", "equivocating")
"""Names of the attacks that an experiment repeats with several seeds."""
