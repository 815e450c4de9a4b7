"""What the liars of an experiment send, for the three forms of an attack.

- A subclass of :class:`.Attack` chooses sample by sample, and for each receiver.
- A function chooses for all samples at once, and tells every receiver the same.
- ``adaptive`` knows the true labels and the method.

*Lies* are an array of shape (liars, receivers, samples, classes), with one receiver if all get the
same.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple, NoReturn, TypeAlias, cast

import numpy as np

from poqi_core.readings import PAPER
from poqi_runner.arrays import zeros
from poqi_runner.experiments.methods import Ensemble, LocalMethod
from poqi_runner.experiments.user_code import call_on_copy, checked_numbers, naming
from poqi_runner.simulation.attacks import ATTACKS, RANDOM_ATTACKS, Attack, AttackView
from poqi_runner.simulation.network import SendingOrder
from poqi_runner.simulation.run import Simulation
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats

ADAPTIVE = "adaptive"
"""Name of the attack whose liars know the true label and the method."""

AttackFunction: TypeAlias = Callable[[Floats, list[int]], object]
"""Function from all scores and the liars' numbers to what they send."""


class Attacker(NamedTuple):
    """An attack of an experiment.  With neither a class nor a function, it is ``adaptive``."""

    title: str
    kind: type[Attack] | None = None
    function: AttackFunction | None = None

    @property
    def is_users(self) -> bool:
        """True if the attack does not come with PoQI."""
        is_own_class = self.kind is not None and self.kind.__module__ != Attack.__module__
        return is_own_class or self.function is not None

    @property
    def has_seeds(self) -> bool:
        """True if another seed may give other lies."""
        is_random = self.kind in [ATTACKS[name] for name in RANDOM_ATTACKS]
        return self.kind is not None and (is_random or self.is_users)


class RunSetting(NamedTuple):
    """The liars of a run, by number in ascending order, with their attack and its seed."""

    attacker: Attacker
    liars: tuple[int, ...]
    seed: int


class Conspiracy:
    """The liars of one setting, who face each method in turn."""

    def __init__(self, ensemble: Ensemble, setting: RunSetting) -> None:
        self._ensemble = ensemble
        self._outputs = ensemble.outputs
        self._attacker = setting.attacker
        self._liars = setting.liars
        self._seed = setting.seed
        self._who = f"the attack {setting.attacker.title}"

    def against_protocol(self) -> Attack:
        """Return a new attack for a simulation."""
        kind = self._attacker.kind
        if kind is not None and not self._attacker.is_users:
            return kind(self._liars, self._seed)
        if kind is not None:
            return _Checked(self._liars, attack=self._users_attack(kind), who=self._who)
        if self._attacker.function is not None:
            return _Scripted(self._liars, lies=self._common_lies)
        return _Scripted(self._liars, lies=self._certain_of(self._strongest_rivals()))

    def against(self, method: LocalMethod) -> Floats:
        """Return the lies to nodes that apply ``method``."""
        if self._attacker.kind is None and self._attacker.function is None:
            return self._certain_of(self._misleading_labels(method))
        return self._common_lies

    def received(self, lies: Floats, receiver: int) -> Floats:
        """Return the scores of all models as ``receiver`` has them."""
        scores = zeros(self._outputs.vectors.shape, np.float64)
        scores[:] = self._outputs.vectors
        scores[[*self._liars]] = lies[:, receiver if lies.shape[1] > 1 else 0]
        return scores

    @cached_property
    def _common_lies(self) -> Floats:
        """The lies of an attack that does not know the method."""
        kind, function = self._attacker.kind, self._attacker.function
        vectors = self._outputs.vectors
        if function is not None:
            sent = call_on_copy(self._who, lambda scores: function(scores, [*self._liars]), vectors)
            shape = len(self._liars), *vectors.shape[1:]
            lies = checked_numbers(self._who, sent, shape, "liars, samples, classes")
            return lies.astype(np.float64)[:, np.newaxis]
        assert kind is not None
        lies = zeros((len(self._liars), *vectors.shape), np.float64)
        if kind.deceives and kind.depends_on_rewards:
            self._record_in_protocol(lies)
        else:
            self._record_alone(lies)
        return lies[:, :1] if (lies == lies[:, :1]).all() else lies

    def _record_in_protocol(self, lies: Floats) -> None:
        """Fill in the lies of an attack on rewards.  Baselines have none, so the paper's count."""

        def record(here: "slice[int, int, None]", sent: Floats) -> None:
            lies[:, :, here] = sent

        config, attack = self._ensemble.config(PAPER), self.against_protocol()
        Simulation(config, self._outputs.vectors, attack, SendingOrder()).run(record)

    def _record_alone(self, lies: Floats) -> None:
        attack = self.against_protocol()
        rewards = cast("tuple[Fraction, ...]", _NoRewards())
        for sample, labels in enumerate(self._outputs.votes.T.tolist()):
            vectors = self._outputs.vectors[:, sample].astype(np.float64)
            lies[:, :, sample] = attack.show(AttackView(sample, vectors, labels, rewards))

    def _users_attack(self, kind: type[Attack]) -> Attack:
        with naming(self._who):
            return kind(self._liars, self._seed)

    def _strongest_rivals(self) -> Integers:
        """Return for each sample the wrong label with most honest votes, and of those the first."""
        _, samples, classes = self._outputs.vectors.shape
        rows = np.arange(samples)
        votes = np.zeros((samples, classes), dtype=np.int32)
        for labels in np.delete(self._outputs.votes, self._liars, axis=0):
            votes[rows, labels] += labels >= 0
        votes[rows, self._outputs.truth] = -1
        return np.asarray(votes.argmax(axis=1))

    def _misleading_labels(self, method: LocalMethod) -> Integers:
        """Try every label; return for each sample one that makes ``method`` wrong, if any does."""
        chosen = self._strongest_rivals()
        scores = self.received(self._certain_of(chosen), 0)
        for label in range(scores.shape[2]):
            scores[[*self._liars]] = np.arange(scores.shape[2]) == label
            chosen[method.labels(scores, self._ensemble) != self._outputs.truth] = label
        return chosen

    def _certain_of(self, labels: Integers) -> Floats:
        """Return the lies with which all liars give each sample's label the probability 1."""
        one_hot = labels[:, np.newaxis] == np.arange(self._outputs.vectors.shape[2])
        return np.broadcast_to(one_hot.astype(np.float64), (len(self._liars), 1, *one_hot.shape))


@dataclass(frozen=True, kw_only=True)
class _Scripted(Attack):
    """Attack whose lies are known in advance, and the same for all receivers."""

    lies: Floats = field(compare=False)

    def show(self, view: AttackView) -> Floats:
        return np.repeat(self.lies[:, :, view.sample], len(view.vectors), axis=1)


@dataclass(frozen=True, kw_only=True)
class _Checked(Attack):
    """A user's attack, whose mistakes get an error that names it."""

    attack: Attack
    who: str

    depends_on_rewards = True  # The rewards are then current, whatever the user's class declares.

    def show(self, view: AttackView) -> Floats:
        sent = call_on_copy(
            self.who, lambda vectors: self.attack.show(view._replace(vectors=vectors)), view.vectors
        )
        shape = len(self.faulty), *view.vectors.shape
        return checked_numbers(self.who, sent, shape, "liars, receivers, classes")


class _NoRewards:
    """What an attack sees in place of rewards if no protocol runs."""

    def _refuse(self, *_: object) -> NoReturn:
        raise LookupError("to read view.rewards, set depends_on_rewards = True in its class")

    __getitem__ = __iter__ = __len__ = _refuse
