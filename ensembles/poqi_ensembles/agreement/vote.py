"""A vote by the rules that the user chose: counted directly, or with simulated messages."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from poqi_common.arguments import spell_either
from poqi_common.core_edits import describe_edits, edited_rules
from poqi_common.public_calls import public_call
from poqi_core import Config
from poqi_core.history import Entry
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.findings.blocs import choose_bloc, without_models
from poqi_runner.errors import setting
from poqi_runner.simulation.attacks import ATTACKS, Attack
from poqi_runner.simulation.evidence import EvidenceLog
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.run import NodeRun, Simulation
from poqi_runner.simulation.sample_log import SampleLog
from poqi_runner.votes import NodeAnswers, VoteScores, scores_of_votes
from poqi_runner.voting.certainty import Evidence, evidence_of_nodes
from poqi_runner.voting.crowd import is_crowd
from poqi_runner.voting.decisions import (
    BY_KNOWN,
    UNDECIDED,
    Decisions,
    decide,
    find_invented,
    without_labels,
)
from poqi_runner.voting.edited_vote import decide_by_nodes
from poqi_runner.voting.known import KnownLabels, KnownSamples
from poqi_runner.voting.rules import Rules, RulesError
from poqi_runner.voting.tally import Integers, find_unanswered
from poqi_runner.voting.weights import Floats, weights_of

MIXED_NUMBERINGS = (
    "with so many classes, the simulation numbers them anew for each sample; if a node counts a "
    "message towards another sample, its label and the verdicts can differ from a real run's"
)
"""Caveat of a simulation of messages that name no sample, on :attr:`.VoteScores.kept` classes."""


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


@public_call()
def vote_on(answers: NodeAnswers, rules: Rules) -> Agreement:
    """Let models vote on an answer for each sample.

    If the models gave scores and messages are simulated (:attr:`Rules.exchanges_messages`),
    ``answers`` must include the scores.

    Raises:
        ValueError: the rules contradict each other, or need more models.
    """
    nodes = answers.votes.shape[0]
    rules.tolerated_faults(nodes)
    rules.check(nodes)
    if not rules.exchanges_messages and edited_rules(rules.readings.agree_on):
        if rules.weights is None and rules.known is None:
            return _vote_by_nodes(answers, rules)
        _check_that_count_follows_edit(answers, rules)
    if rules.known is not None:
        return _with_known(answers, rules, rules.known)
    if rules.exchanges_messages:
        if rules.independent or rules.weights is not None:
            asked = "independent=True needs" if rules.independent else "weights need"
            asked = spell_either(command="--weights needs", call=asked)
            raise ValueError(f"{asked} the profile hardened or synchronous, and no attack")
        return simulate(answers, _scores_of(answers, rules), rules)
    gate, weights = rules.gate(answers.votes, may_be_crowd=answers.may_be_crowd), None
    if rules.weights is not None:
        names = answers.nodes or [f"node {node}" for node in range(nodes)]
        try:
            weights = weights_of(rules.weights, answers.votes, names)
        except ValueError as error:
            raise ValueError(spell_either(command=f"--weights: {error}", call=str(error))) from None
    decided = partial(
        decide,
        answers.votes,
        scores=answers.scores,
        weights=weights,
        independent=_is_independent(answers, rules),
    )
    decisions, gated = decided(gate), 0
    if gate.faults != 0 and rules.weights is not None and not isinstance(rules.weights, str):
        preferred = decided(gate._replace(faults=0)).labels
        gated = int(((decisions.labels != UNDECIDED) & (decisions.labels != preferred)).sum())
    evidence = Evidence(answers.votes, gate, weights is not None, gated)
    return _agreement(answers, rules, decisions, evidence)


def _vote_by_nodes(answers: NodeAnswers, rules: Rules) -> Agreement:
    """Let simulated nodes run the edited rules, in place of the count."""
    gate = rules.gate(answers.votes, may_be_crowd=answers.may_be_crowd)
    independent = _is_independent(answers, rules)
    decisions, run = decide_by_nodes(
        answers.votes, gate, rules, answers.scores, independent=independent
    )
    decisions = without_labels(decisions, find_unanswered(answers.votes))
    return replace(
        _agreement(answers, rules, decisions, Evidence(answers.votes, gate)),
        disagreements=np.flatnonzero(np.array(decisions.decided_by) == "disagreement"),
        run=run,
    )


def _check_that_count_follows_edit(answers: NodeAnswers, rules: Rules) -> None:
    """Refuse weights and known answers, which nodes do not have, if an edit changes this vote."""
    by_nodes = _vote_by_nodes(answers, rules)
    gate = rules.gate(answers.votes, may_be_crowd=answers.may_be_crowd)
    independent = _is_independent(answers, rules)
    counted = decide(answers.votes, gate, scores=answers.scores, independent=independent)
    if differing := np.count_nonzero(by_nodes.labels.ravel() != counted.labels):
        option = setting("weights" if rules.known is None else "known")
        raise ValueError(
            f"{describe_edits(by_nodes.edited_rules)}, which changes {differing:,} of these "
            f"{len(counted.labels):,} answers, but {option} works only with the shipped way of "
            "counting; leave it out"
        )


def _is_independent(answers: NodeAnswers, rules: Rules) -> bool:
    """Return whether each sample begins with the first rewards, as by default each pixel does."""
    are_masks = len(answers.votes.shape) > 2 and not answers.labels_of_sets
    return are_masks if rules.independent is None else rules.independent


def _with_known(answers: NodeAnswers, rules: Rules, known: KnownLabels) -> Agreement:
    """Let the models vote that remain once the ``known`` answers have chosen whom to leave out.

    Raises:
        ValueError: the rules allow no known answers.
    """
    option = setting("known")
    if rules.exchanges_messages:
        raise ValueError(f"{option} needs the profile hardened or synchronous, and no attack")
    if rules.weights is not None and str(rules.weights) != "learned":
        raise ValueError(f"{option} chooses the weights itself; leave out {setting('weights')}")
    samples, truth, classes = known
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
    answers: NodeAnswers, rules: Rules, decisions: Decisions, evidence: Evidence | None
) -> Agreement:
    nodes, history = answers.votes.shape[0], partial(_history_of_labels, decisions.labels)
    edits = edited_rules()
    return Agreement(
        labels=decisions.labels.reshape(answers.votes.shape[1:]),
        votes=answers.votes,
        histories=_Histories({node: history for node in range(nodes) if node not in rules.faulty}),
        disagreements=np.empty(0, dtype=np.int64),
        faulty=rules.faulty,
        crashed=rules.crashed,
        unsent=answers.unsent,
        decided_by=decisions.decided_by,
        nodes=answers.nodes,
        classes=answers.classes,
        samples=answers.samples,
        labels_of_sets=answers.labels_of_sets,
        evidence=evidence,
        guess=answers.guess,
        unreadable=answers.unreadable,
        key_columns=answers.key_columns,
        caveats=(describe_edited_vote(edits),) if edits else (),
        edited_rules=edits,
        protocol=rules.protocol,
    )


def describe_edited_vote(edits: Sequence[str]) -> str:
    """Return the caveat of a vote by edited rules."""
    return f"{describe_edits(edits)}, but what is said of liars is proved only for the shipped ones"


def _history_of_labels(labels: Integers) -> tuple[Entry, ...]:
    samples = np.flatnonzero(labels != UNDECIDED)
    return tuple(map(Entry, samples.tolist(), labels[samples].tolist(), strict=False))


def _history_of_run(run: NodeRun, kept: Integers | None) -> tuple[Entry, ...]:
    if kept is None:
        return run.history
    # With many classes, each sample's classes were renumbered; restore the original numbers.
    return tuple(Entry(sample, int(kept[sample, label])) for sample, label in run.history)


def _scores_of(answers: NodeAnswers, rules: Rules) -> VoteScores:
    """Return the answers as the input of a simulation.

    Raises:
        ValueError: a vote is missing under the published protocol, which has no abstentions.
    """
    if (vectors := answers.vectors) is not None:
        return VoteScores(vectors, None)
    labels = answers.labels
    if rules.readings.agree_on == "label" and (labels < 0).any():
        raise ValueError(
            f"the profile {rules.profile} needs an answer from every model, but some are "
            f"missing; use {setting('profile', 'hardened')}, or leave these samples out"
        )
    return scores_of_votes(labels.reshape(len(labels), -1))


def create_simulation(
    scores: VoteScores,
    rules: Rules,
    log: SampleLog | None = None,
    agreed: EvidenceLog | None = None,
) -> Simulation:
    """Return the nodes, liars and network that ``rules`` ask for, before the first sample.

    Raises:
        ConfigError: there are too few nodes for f or for the readings.
    """
    kind = Attack if rules.attack is None else ATTACKS[rules.attack]
    attack = kind(rules.faulty, rules.seed, rules.amplitude, crashed=rules.crashed)
    config, network = rules.config(len(scores.vectors)), NETWORKS[rules.network](rules.seed)
    return Simulation(config, scores.vectors, attack, network, agreed, log, is_plain=rules.simulate)


def mixes_samples(config: Config) -> bool:
    """Return whether a message of these nodes can count towards another sample than its own."""
    return not (config.uses_evidence or config.names_samples)


def _record_votes(
    answers: NodeAnswers, simulation: Simulation, scores: VoteScores, agreed: EvidenceLog | None
) -> Integers:
    """Return the votes that the nodes had; shape (nodes, samples).

    These are the evidence of the first honest node.  Where none was ``agreed``, a liar may have
    told each node another label, so only the honest votes count.
    """
    roles = simulation.roles
    honest = answers.labels.reshape(roles.nodes, -1).copy()
    honest[roles.faulty] = ABSTAINS
    if agreed is None:
        return honest
    signed, is_agreed = agreed.read_votes(0, simulation.signed)
    return np.where(is_agreed, scores.classes_at(signed), honest)


def simulate(
    answers: NodeAnswers,
    scores: VoteScores,
    rules: Rules,
    watch: Callable[[slice[int, int, None], Floats], object] = lambda here, lies: None,
    progress: Callable[[int], object] = lambda done: None,
    log: SampleLog | None = None,
) -> Agreement:
    """Simulate all messages between nodes that send ``scores``, the form of their ``answers``.

    ``watch`` and ``progress`` are those of :meth:`.Simulation.run`, which fills the ``log``.

    Raises:
        ConfigError: there are too few nodes for f or for the readings.
        RulesError: the voters are a crowd, and no f is given.
    """
    if rules.faults is None and answers.may_be_crowd and is_crowd(answers.votes):
        raise RulesError(
            "these voters are a crowd, whose f follows from the votes of each sample, but "
            f"simulated nodes have one f; give it, such as {setting('faults', 1)}, or count the "
            f"votes with {setting('profile', 'hardened')} and no liars"
            + (f", without {setting('simulate')}" if rules.simulate else "")
        )
    agreed = None if rules.readings.agree_on == "label" else EvidenceLog()
    simulation = create_simulation(scores, rules, log, agreed)
    run = simulation.run(watch, progress)
    # Simulated nodes also decide samples that no model answers, such as on lies.
    decisions = without_labels(Decisions(*run.agreed), find_unanswered(answers.votes))
    if agreed is None:
        votes = answers.labels.reshape(len(answers.labels), -1)[simulation.roles.running]
        is_invented = find_invented(decisions.labels, scores.indexes_of(votes))
        decisions = without_labels(decisions, np.flatnonzero(is_invented))
    labels, decided_by = decisions
    undecided = np.flatnonzero(labels == UNDECIDED)
    histories = {node.node: partial(_history_of_run, node, scores.kept) for node in run.honest}
    decisions = Decisions(scores.classes_at(labels), decided_by)
    recorded = _record_votes(answers, simulation, scores, agreed)
    evidence = evidence_of_nodes(simulation.config, simulation.roles, recorded)
    agreement = _agreement(answers, rules, decisions, evidence)
    is_in_doubt = scores.kept is not None and mixes_samples(simulation.config)
    return replace(
        agreement,
        caveats=(*agreement.caveats, MIXED_NUMBERINGS) if is_in_doubt else agreement.caveats,
        histories=_Histories(histories),
        disagreements=undecided[[decided_by[sample] == "disagreement" for sample in undecided]],
        recorded_votes=recorded.reshape(answers.votes.shape),
        run=run,
    )
