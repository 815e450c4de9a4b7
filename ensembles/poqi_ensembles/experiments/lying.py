"""What the liars of an experiment send, for the three forms of an attack.

- A subclass of :class:`.Attack` chooses sample by sample, and for each receiver.
- A function chooses for all samples at once, and tells every receiver the same.
- ``adaptive`` knows the true labels and the method (:mod:`.adaptive`).

*Lies* are an array of shape (liars, receivers, samples, classes), with one receiver if all get the
same.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cached_property, partial
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple, NoReturn, cast

import numpy as np

from poqi_core import Config
from poqi_ensembles.experiments.adaptive import (
    list_all_labels,
    list_strong_labels,
    mislead_protocol,
    mislead_rule_of_scores,
    mislead_rule_of_votes,
)
from poqi_ensembles.experiments.close_votes import CloseVotes, put_lies
from poqi_ensembles.experiments.enumeration import Enumeration
from poqi_ensembles.experiments.methods import (
    AnyMethod,
    BaselineMethod,
    Ensemble,
    FunctionMethod,
    InsideMethod,
    LocalMethod,
    ProtocolMethod,
)
from poqi_ensembles.experiments.premises import NoCertificateError
from poqi_ensembles.experiments.user_code import call_on_copy, checked_numbers, copy_attack, naming
from poqi_runner.arrays import zeros
from poqi_runner.simulation.attacks import ATTACKS, NOBODY, RANDOM_ATTACKS, Attack, AttackView
from poqi_runner.simulation.network import SendingOrder
from poqi_runner.simulation.run import Simulation
from poqi_runner.votes import VoteScores, scores_of_votes
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats

ADAPTIVE = "adaptive"
"""Name of the attack whose liars know the true label and the method."""

type AttackFunction = Callable[[Floats, list[int]], object]
"""Function from all scores and the liars' numbers to what they send."""


class DrawnLies(NamedTuple):
    """A folder with what an attack function has sent, so that two processes get the same lies."""

    folder: Path

    def file_of(self, setting: RunSetting) -> Path:
        """Return the file with the lies of one run."""
        return (
            self.folder / f"{sha256(repr((setting.liars, setting.seed)).encode()).hexdigest()}.npy"
        )


class Attacker(NamedTuple):
    """An attack of an experiment.  With neither a class nor a function, it is ``adaptive``."""

    title: str
    kind: type[Attack] | None = None
    function: AttackFunction | DrawnLies | None = None

    @property
    def is_adaptive(self) -> bool:
        """True if the liars know the true labels and the method."""
        return self.kind is None and self.function is None

    @property
    def is_users(self) -> bool:
        """True if the attack does not come with PoQI."""
        is_own_class = self.kind is not None and self.kind.__module__ != Attack.__module__
        return is_own_class or self.function is not None

    @property
    def has_seeds(self) -> bool:
        """True if another run may give other lies."""
        is_random = self.kind in [ATTACKS[name] for name in RANDOM_ATTACKS]
        return is_random or self.is_users


class RunSetting(NamedTuple):
    """The liars of a run, by number in ascending order, with their attack and its seed."""

    attacker: Attacker
    liars: tuple[int, ...]
    seed: int


class Conspiracy:
    """The liars of one setting, who face each method in turn.

    With ``tips``, adaptive liars send these labels, one for each sample, whatever the method is.
    """

    def __init__(
        self, ensemble: Ensemble, setting: RunSetting, tips: Integers | None = None
    ) -> None:
        self._setting = setting
        self._tips = tips
        self._enumerated: set[str] = set()
        self._ensemble = ensemble
        self._outputs = ensemble.outputs
        self._attacker = setting.attacker
        self._liars = setting.liars
        self._seed = setting.seed
        self._who = f"the attack {setting.attacker.title}"

    def list_further_tries(self, method: AnyMethod, right: Integers) -> Iterator[Conspiracy]:
        """Yield liars who tip close votes, if these may do more harm than the adaptive ones have.

        ``right`` is from the run of these against ``method``: the nodes that get a sample right.
        """
        if not (self._liars and self._attacker.is_adaptive) or method.title in self._enumerated:
            return
        if isinstance(method, BaselineMethod) and method.name != "geometric_median":
            return  # No label does more harm than the one that was sent.
        close = CloseVotes(self._outputs, self._liars)
        is_repaired = isinstance(method, ProtocolMethod) and method.readings.agree_on == "evidence"
        if is_repaired and not right[close.can_tie].any():
            return  # All close votes are lost already, and no other one is tipped.
        for tips in {lies.tobytes(): lies for lies in close.list_tipping_lies()}.values():
            yield Conspiracy(self._ensemble, self._setting, tips)

    def against_protocol(self, config: Config) -> Attack:
        """Return a new attack for a simulation of nodes with ``config``."""
        if not self._liars:
            return NOBODY
        if self._attacker.kind is not None:
            return self._make_attack(self._attacker.kind)
        if self._attacker.function is not None:
            return _Scripted(self._liars, lies=self._common_lies)
        if self._tips is not None:
            return _Scripted(self._liars, lies=self._certain_of(self._tips))

        def simulate(labels: Integers) -> Integers:
            attack = _Scripted(self._liars, lies=self._certain_of(labels))
            return Simulation(config, self._outputs.vectors, attack, SendingOrder()).run().labels

        labels = mislead_protocol(self._outputs, self._liars, simulate)
        return _Scripted(self._liars, lies=self._certain_of(labels))

    def against_inside(self, method: InsideMethod, config: Config) -> tuple[VoteScores, Attack]:
        """Return the scores of the nodes and the attack, for a simulation of ``method``."""
        outputs = self._outputs
        if not (self._liars and self._attacker.is_adaptive):
            return VoteScores(outputs.vectors, outputs.kept), self.against_protocol(config)
        # A lie can be any class, also one for which the models' vectors have no entry.
        return scores_of_votes(self._choose_votes(method)), Attack(self._liars)

    def _choose_votes(self, method: InsideMethod) -> Integers:
        """Return the votes of all models, with those of the adaptive liars, as class numbers."""
        outputs = self._outputs
        if self._tips is not None:
            return put_lies(outputs, self._liars, self._tips)
        decide = partial(method.decide, self._ensemble)
        try:
            harm = Enumeration(decide, outputs, len(self._liars), late=0).search(self._liars)
        except NoCertificateError:
            return mislead_rule_of_votes(outputs, self._liars, decide)
        self._enumerated.add(method.title)
        return harm.evidence

    def against(self, method: LocalMethod) -> Floats:
        """Return the lies to nodes that apply ``method``."""
        if not self._liars:
            return np.empty((0, 1, *self._outputs.vectors.shape[1:]))
        if not self._attacker.is_adaptive:
            return self._common_lies
        if self._tips is not None:
            return self._certain_of(self._tips)
        outputs = self._outputs
        scores = self.received(method, self._certain_of(outputs.truth), 0)

        def decide(sent: Floats) -> Integers:
            scores[list(self._liars)] = sent
            return method.decide(self._ensemble, scores)

        if isinstance(method, BaselineMethod):
            trials = list_strong_labels(outputs, self._liars, method.name, decide)
        else:
            trials = list_all_labels(outputs)
        return self._certain_of(mislead_rule_of_scores(outputs, decide, trials))

    def received(self, method: LocalMethod, lies: Floats, receiver: int) -> Floats:
        """Return the scores of all models as ``receiver`` has them for ``method``."""
        is_users = isinstance(method, FunctionMethod)
        scores = zeros(self._outputs.vectors.shape, np.float64)
        scores[:] = self._ensemble.scores_for_users if is_users else self._outputs.vectors
        scores[list(self._liars)] = lies[:, receiver if lies.shape[1] > 1 else 0]
        return scores

    @cached_property
    def _common_lies(self) -> Floats:
        """The lies of an attack that does not know the method."""
        kind = self._attacker.kind
        if kind is None:
            return self.call_function()[:, np.newaxis]
        lies = zeros((len(self._liars), *self._outputs.vectors.shape), np.float64)
        if kind.deceives and kind.depends_on_rewards:
            self._record_in_protocol(self._make_attack(kind), lies)
        else:
            self._record_alone(self._make_attack(kind), lies)
        return lies[:, :1] if (lies == lies[:, :1]).all() else lies

    def call_function(self) -> Floats:
        """Return the lies of an attack that is a function; shape (liars, samples, classes)."""
        if isinstance(self._attacker.function, DrawnLies):
            return cast("Floats", np.load(self._attacker.function.file_of(self._setting)))
        function = copy_attack(self._attacker.function)
        assert function is not None
        scores = self._ensemble.scores_for_users
        sent = call_on_copy(self._who, lambda copy: function(copy, list(self._liars)), scores)
        shape = len(self._liars), *scores.shape[1:]
        return checked_numbers(self._who, sent, shape, "liars, samples, classes").astype(np.float64)

    def _record_in_protocol(self, attack: Attack, lies: Floats) -> None:
        """Fill in the lies of an attack on rewards.  Baselines have none, so the paper's count."""

        def record(here: slice[int, int, None], sent: Floats) -> None:
            lies[:, :, here] = sent

        config = Rules(faults=self._ensemble.faults, profile="paper").config(self._outputs.nodes)
        Simulation(config, self._outputs.vectors, attack, SendingOrder()).run(record)

    def try_attack(self, samples: int) -> Floats:
        """Return the lies of an attack's class for the first ``samples``, with equal rewards."""
        assert self._attacker.kind is not None
        nodes, every, classes = self._outputs.vectors.shape
        lies = zeros((len(self._liars), nodes, min(samples, every), classes), np.float64)
        self._record_alone(self._make_attack(self._attacker.kind), lies, (Fraction(1),) * nodes)
        return lies

    def _record_alone(
        self, attack: Attack, lies: Floats, rewards: tuple[Fraction, ...] | None = None
    ) -> None:
        rewards = rewards or cast("tuple[Fraction, ...]", _NoRewards())
        for sample, labels in enumerate(self._outputs.votes.T[: lies.shape[2]].tolist()):
            vectors = self._outputs.vectors[:, sample].astype(np.float64)
            lies[:, :, sample] = attack.show(AttackView(sample, vectors, labels, rewards))

    def _make_attack(self, kind: type[Attack]) -> Attack:
        if not self._attacker.is_users:
            return kind(self._liars, self._seed)
        with naming(self._who):
            return _Checked(self._liars, attack=kind(self._liars, self._seed), who=self._who)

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
