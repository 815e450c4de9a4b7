"""A vote by the rules that the user chose: counted directly, or with simulated messages."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import NamedTuple
from warnings import warn

import numpy as np

from poqi_common.errors import IN_COMMAND
from poqi_core.history import Entry
from poqi_core.protocols.thresholds import most_faults
from poqi_core.readings import Readings, profile_named
from poqi_runner.answers.votes import NodeAnswers, VoteScores, scores_of_votes
from poqi_runner.errors import setting
from poqi_runner.simulation.evaluation import Settings, check_settings, simulation_of
from poqi_runner.simulation.run import NodeRun
from poqi_runner.voting.blocs import choose_bloc, without_models
from poqi_runner.voting.certainty import Evidence, evidence_of_nodes
from poqi_runner.voting.crowd import is_crowd
from poqi_runner.voting.decisions import BY_KNOWN, UNDECIDED, Decisions, Gate, decide
from poqi_runner.voting.known import KnownAnswers, KnownSamples, known_labels
from poqi_runner.voting.result import Agreement
from poqi_runner.voting.tally import Integers, VoteTable
from poqi_runner.voting.weights import GivenWeights, weights_of

_NODES_FOR_EACH_FAULT = {"hardened": 3, "synchronous": 2}
"""Profile -> k, where the protocol needs k * f + 1 nodes to tolerate f faulty nodes."""


class Rules(NamedTuple):
    """Rules of a vote, as the user chose them.

    Attributes:
        faulty: the numbers of the lying models, in ascending order.
        faults: f, the maximum number of liars to tolerate; None for the largest f with N >= 3f+1,
            where N counts the models, or in a crowd the votes of each sample.
        attack: how the models in ``faulty`` lie; None if they only send their own answers.
        profile: the name of the protocol, such as ``hardened``.
        seed: the seed of random lies.
        min_support: the minimum number of models that must support the agreed answer.
        independent: True to start each sample with the initial rewards; False to carry rewards over
            from sample to sample.  None means True for masks, and False for other answers.
        weights: ``learned``, or a number for each model; None to count each vote as one.
        known: the true answers of some samples, which choose the weights and whom to leave out.
    """

    faulty: tuple[int, ...] = ()
    faults: int | None = None
    attack: str | None = None
    profile: str = "hardened"
    seed: int = 0
    min_support: int = 1
    independent: bool | None = None
    weights: GivenWeights | None = None
    known: KnownAnswers | None = None

    @property
    def exchanges_messages(self) -> bool:
        """True if messages must be simulated: for an attack, and for the published protocol."""
        return self.attack is not None or profile_named(self.profile).agree_on == "label"

    def tolerated_faults(self, nodes: int) -> int:
        """Return f, the number of lying models that the vote tolerates.

        Raises:
            ValueError: there are too few models for the f that the user chose.
        """
        if self.faults is None:
            return most_faults(nodes)
        if self.faults < 0 or self.faults % 1:
            raise ValueError(
                f"{setting('faults', self.faults)}: f must be from 0 to {nodes - 1} and whole"
            )
        for_each = _NODES_FOR_EACH_FAULT.get(self.profile, 0)
        if nodes <= for_each * self.faults:
            raise ValueError(
                f"the profile {self.profile} needs {for_each * self.faults + 1} models to "
                f"tolerate {setting('faults', self.faults)}, but there are only {nodes}; use "
                f"{setting('faults', (nodes - 1) // for_each)}, or add models"
            )
        return self.faults

    def gate(self, votes: VoteTable, *, may_be_crowd: bool = False) -> Gate:
        """Return how many votes an answer needs.  A model that abstains does not lower f.

        Raises:
            ValueError: there are too few models for the f that the user chose.
        """
        is_inferred = may_be_crowd and self.faults is None
        faults = None if is_inferred and is_crowd(votes) else self.tolerated_faults(votes.shape[0])
        return Gate(faults, self.min_support, is_inferred)


class _Histories(Mapping[int, tuple[Entry, ...]]):
    """Honest node number -> its history of decisions; lazy, because a history can be long."""

    def __init__(self, readers: Mapping[int, Callable[[], tuple[Entry, ...]]]) -> None:
        self._readers = readers

    def __getitem__(self, node: int) -> tuple[Entry, ...]:
        return self._readers[node]()

    def __iter__(self) -> Iterator[int]:
        return iter(self._readers)

    def __len__(self) -> int:
        return len(self._readers)

    def __repr__(self) -> str:
        return repr(dict(self))


def vote(answers: NodeAnswers, rules: Rules) -> Agreement:
    """Let models vote on an answer for each sample.

    If the models gave scores and messages are simulated (:attr:`Rules.exchanges_messages`),
    ``answers`` must include the scores.

    Raises:
        ValueError: the rules contradict each other, or need more models.
    """
    nodes, readings = answers.votes.shape[0], profile_named(rules.profile)
    faults = rules.tolerated_faults(nodes)
    if rules.attack is not None and not rules.faulty:
        raise ValueError(
            "an attack says how faulty models lie; say which ones do, such as faulty=[2]"
        )
    _check_support(rules, nodes, readings)
    if rules.min_support > 1:
        readings = replace(readings, support=max(rules.min_support, faults + 1))
    settings = Settings(
        faulty_nodes=rules.faulty,
        assumed_faults=faults,
        readings=readings,
        profile=rules.profile,
        seed=rules.seed,
        attack=rules.attack,
    )
    check_settings(settings, nodes)
    _warn_about_faults(len(rules.faulty), faults, nodes)
    if rules.known is not None:
        return _with_known(answers, rules, rules.known)
    if rules.exchanges_messages:
        if rules.independent or rules.weights is not None:
            asked = "independent=True needs" if rules.independent else "weights need"
            asked = "--weights needs" if IN_COMMAND.get() else asked
            raise ValueError(f"{asked} the profile hardened or synchronous, and no attack")
        return _simulated(settings, answers)
    gate, weights = rules.gate(answers.votes, may_be_crowd=answers.may_be_crowd), None
    if rules.weights is not None:
        names = answers.nodes or [f"node {node}" for node in range(nodes)]
        try:
            weights = weights_of(rules.weights, answers.votes, names)
        except ValueError as error:
            raise ValueError(f"--weights: {error}" if IN_COMMAND.get() else str(error)) from None
    are_masks = len(answers.votes.shape) > 2 and not answers.labels_of_sets
    decided = partial(
        decide,
        answers.votes,
        scores=answers.scores,
        weights=weights,
        independent=are_masks if rules.independent is None else rules.independent,
    )
    decisions, gated = decided(gate), 0
    if gate.faults != 0 and rules.weights is not None and not isinstance(rules.weights, str):
        preferred = decided(gate._replace(faults=0)).labels
        gated = int(((decisions.labels != UNDECIDED) & (decisions.labels != preferred)).sum())
    evidence = Evidence(answers.votes, gate, weights is not None, gated)
    return _agreement(answers, rules, decisions, evidence)


def _with_known(answers: NodeAnswers, rules: Rules, known: KnownAnswers) -> Agreement:
    """Let the models vote that remain once the ``known`` answers have chosen whom to leave out.

    Raises:
        ValueError: the known answers do not fit the vote, or its rules.
    """
    option = setting("known")
    if rules.exchanges_messages:
        raise ValueError(f"{option} needs the profile hardened or synchronous, and no attack")
    if rules.weights is not None and str(rules.weights) != "learned":
        raise ValueError(f"{option} chooses the weights itself; leave out {setting('weights')}")
    samples, truth, classes = known_labels(known, answers)
    weights, left_out, reason = choose_bloc(answers.votes, samples, truth)
    gate = rules.gate(answers.votes, may_be_crowd=answers.may_be_crowd)
    if rules.faults is None and gate.faults is not None:
        gate = gate._replace(faults=most_faults(int((~left_out).sum())))
    votes, independent = without_models(answers.votes, left_out), bool(rules.independent)
    labels, decided_by = decide(
        votes, gate, scores=answers.scores, weights=weights, independent=independent
    )
    rule = np.array(decided_by, dtype=np.object_)
    labels[samples], rule[samples] = truth, BY_KNOWN
    evidence = Evidence(votes, gate, weights is not None)
    result = _agreement(answers, rules, Decisions(labels, (*rule,)), evidence)
    names = np.array(result.node_names, dtype=np.object_)[left_out]
    return replace(result, classes=classes, known=KnownSamples(samples, (*names,), reason))


def _agreement(
    answers: NodeAnswers, rules: Rules, decisions: Decisions, evidence: Evidence
) -> Agreement:
    nodes, history = answers.votes.shape[0], partial(_history_of_labels, decisions.labels)
    return Agreement(
        labels=decisions.labels.reshape(answers.votes.shape[1:]),
        votes=answers.votes,
        histories=_Histories({node: history for node in range(nodes) if node not in rules.faulty}),
        disagreements=np.empty(0, dtype=np.int64),
        faulty=rules.faulty,
        decided_by=decisions.decided_by,
        nodes=answers.nodes,
        classes=answers.classes,
        samples=answers.samples,
        labels_of_sets=answers.labels_of_sets,
        evidence=evidence,
        guess=answers.guess,
        unreadable=answers.unreadable,
    )


def _history_of_labels(labels: Integers) -> tuple[Entry, ...]:
    samples = np.flatnonzero(labels != UNDECIDED)
    return tuple(map(Entry, samples.tolist(), labels[samples].tolist()))


def _history_of_run(run: NodeRun, kept: Integers | None) -> tuple[Entry, ...]:
    if kept is None:
        return run.history
    # With many classes, each sample's classes were renumbered; restore the original numbers.
    return tuple(Entry(one.sample, int(kept[one.sample, one.label])) for one in run.history)


def _simulated(settings: Settings, answers: NodeAnswers) -> Agreement:
    """Simulate all messages between the nodes, and return the labels that the nodes decide.

    Raises:
        ValueError: a vote is missing under the published protocol, which has no abstentions.
    """
    labels, vectors = answers.labels, answers.vectors
    if settings.readings.agree_on == "label" and vectors is None and (labels < 0).any():
        raise ValueError(
            f"the profile {settings.profile} needs an answer from every model, but some are "
            f"missing; use {setting('profile', 'hardened')}, or leave these samples out"
        )
    shape = labels.shape
    if vectors is None:
        scores = scores_of_votes(labels.reshape(len(labels), -1))
    else:
        scores = VoteScores(vectors, None)
    simulation = simulation_of(scores.vectors, settings)
    run = simulation.run()
    decided_by = run.agreed.decided_by
    undecided = np.flatnonzero(run.agreed.labels == UNDECIDED)
    histories = {node.node: partial(_history_of_run, node, scores.kept) for node in run.honest}
    return Agreement(
        labels=scores.classes_at(run.agreed.labels).reshape(shape[1:]),
        votes=scores.classes_at(simulation.predictions).reshape(shape),
        histories=_Histories(histories),
        disagreements=undecided[[decided_by[sample] == "disagreement" for sample in undecided]],
        faulty=settings.faulty_nodes,
        decided_by=decided_by,
        nodes=answers.nodes,
        classes=answers.classes,
        samples=answers.samples,
        labels_of_sets=answers.labels_of_sets,
        evidence=evidence_of_nodes(simulation.config, scores.classes_at(simulation.signed)),
        guess=answers.guess,
        unreadable=answers.unreadable,
    )


def _check_support(rules: Rules, nodes: int, readings: Readings) -> None:
    """Check that ``min_support`` is possible with this number of models and this protocol.

    Raises:
        ValueError: ``min_support`` is out of range, or is above 1 with the published protocol.
    """
    if not 1 <= rules.min_support <= nodes:
        raise ValueError(f"min_support must be from 1 to {nodes}, the number of models")
    if rules.min_support > 1 and readings.agree_on == "label":
        raise ValueError("min_support needs the profile hardened or synchronous")


def _warn_about_faults(faulty: int, faults: int, nodes: int) -> None:
    """Warn if more models lie than the protocol tolerates."""
    if faulty > faults:
        warn(
            f"{faulty} of {nodes} models are faulty, but the protocol tolerates only {faults}: "
            "honest ones may decide wrong or different labels; add honest models",
            stacklevel=5,
        )
