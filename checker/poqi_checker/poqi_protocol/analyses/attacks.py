"""Attacks on one sample of real data, as plans that the random runs' player follows.

A plan only says what the liars try.  Whether it does any damage is decided by playing it on the
protocol's code (:func:`play`), so a wrong plan can hide damage, but never claim any.

The published protocol is attacked in the lock-step rounds that it assumes, from a view that the
liars choose.  They plan to relay only prepares that the primary has sent in an earlier round.
``hardened`` is attacked in the asynchronous network, where answers can be late.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain, combinations, product
from random import Random
from typing import NamedTuple

from poqi_checker.budget import check_budget
from poqi_checker.instance import Instance, Pattern, faulty_in
from poqi_checker.poqi_protocol.adversary.inputs import Inputs
from poqi_checker.poqi_protocol.adversary.phases import Adversary, play_by_phases
from poqi_checker.poqi_protocol.adversary.planned_evidence import PlannedEvidence
from poqi_checker.poqi_protocol.adversary.player import Player
from poqi_checker.poqi_protocol.adversary.split_run import Scores, SplitRun
from poqi_checker.poqi_protocol.adversary.splitting import Split, certain
from poqi_checker.poqi_protocol.assumptions.added_messages import message_of
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_content import MessageContent, is_from_primary, with_value
from poqi_core.messages.message_types import (
    Commit,
    Decision,
    NodePrediction,
    Prepare,
    PrePrepare,
    ViewChange,
)
from poqi_core.messages.prediction import ABSTAINS, Label, Softmax, label_of
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Send
from poqi_core.properties import property_named
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery, Run
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.shrinking.guided_replay import GuidedReplay
from poqi_traces.shrinking.renaming import Renaming, labels_in

DAMAGES = {"breakable": "true-label", "differ": "agreement", "blocked": "termination"}
"""Column of ``poqi certify`` -> the property that a run with this damage violates."""

_TIE_BREAKING = 4
"""Over how many earlier samples the liars collect rewards, to win a tie of ``hardened``."""


class AttackedSample(NamedTuple):
    """A sample under attack, and its neighbours.  The liars are None in each pattern.

    Attributes:
        wrong: a wrong label for the liars to use.
        before: the samples directly before it, in their order.
        after: the samples directly after it.
    """

    pattern: Pattern
    truth: Label
    wrong: Label
    before: tuple[Pattern, ...] = ()
    after: tuple[Pattern, ...] = ()


class ViewPlan(NamedTuple):
    """What the liars do in one view of the published protocol.

    Attributes:
        deciding: node -> the label that the liars help it to decide.  Once these nodes have left
            the view, the liars vote against the primary.
        proposed: node -> what a lying primary proposes to it.
    """

    deciding: Mapping[int, Label] = {}
    proposed: Mapping[int, Label] = {}


class AttackPlan(NamedTuple):
    """A plan for a run over a few samples.

    Attributes:
        target: which of the samples in ``predicted`` is attacked.
        truth: its true label.
        views: the plan of each view from ``start_view`` on; later the liars are silent.
        evidence: for each sample, the labels that reach the leader of ``hardened``, by node.
        split: how :class:`.SplittingLiars` attack, who need no plan of their views; else None.
        steps: a run with bare labels that a search has found; it takes the place of all plans.
    """

    predicted: tuple[Pattern, ...]
    target: int
    truth: Label
    start_view: int = 0
    views: tuple[ViewPlan, ...] = ()
    evidence: tuple[Mapping[int, Label], ...] = ()
    split: Split | None = None
    steps: tuple[Delivery, ...] = ()

    @property
    def labels(self) -> list[Label]:
        """The labels that occur in the plan, in ascending order."""
        by_node = *chain.from_iterable(self.views), *self.evidence
        found = {self.truth, *chain(*self.predicted, *(each.values() for each in by_node))}
        found.update(label for delivery in self.steps for label in labels_in(delivery.event))
        return sorted(label for label in found if label is not None and label != ABSTAINS)

    def renamed(self, labels: Mapping[Label, Label]) -> AttackPlan:
        """Return the same plan with other ``labels``."""

        def each(by_node: Mapping[int, Label]) -> dict[int, Label]:
            return {node: labels.get(label, label) for node, label in by_node.items()}

        return self._replace(
            predicted=tuple(
                tuple(None if label is None else labels.get(label, label) for label in pattern)
                for pattern in self.predicted
            ),
            truth=labels[self.truth],
            views=tuple(ViewPlan(*map(each, plan)) for plan in self.views),
            evidence=tuple(map(each, self.evidence)),
            steps=tuple(map(Renaming(labels=labels).delivery, self.steps)),
        )


class PlayedAttack(NamedTuple):
    """The run of an attack.

    Attributes:
        damages: the keys of :data:`DAMAGES` that the run shows for the attacked sample.
    """

    run: Run
    damages: frozenset[str]


def play(config: Config, attack: AttackPlan, scores: Scores | None = None) -> PlayedAttack:
    """Run the protocol's code under ``attack``; without ``scores``, nodes have bare labels."""
    config = replace(config, samples=len(attack.predicted))
    ballots = 1 + 2 * config.faults  # Leaders who lie or are late are passed over.
    instance = Instance(config, attack.predicted, config.conflict_after, attack.start_view, ballots)
    run = instance.run("asynchronous" if config.has_ballots else "rounds", ())
    run = replace(run, truth=((attack.target, attack.truth),))
    if attack.split is not None:
        split = SplitRun(config, attack.predicted, attack.start_view, attack.split, scores)
        run = replace(run, deliveries=tuple(split.steps()))
        return PlayedAttack(run, _damages_in(split.decided, attack))
    if attack.steps:
        return _replayed(run, attack, scores)
    player = Player(run, ())
    answers = _Answers(instance, scores)
    if config.has_ballots:
        play_by_phases(player, PlannedEvidence(instance, answers, attack.evidence))
    else:
        play_by_phases(player, _PlannedViews(instance, answers, attack))
    execution = player.execution
    decided = {node: dict(record.history) for node, record in execution.records.items()}
    damages = _damages_in(decided, attack)
    waits = any(state.sample == attack.target for state in execution.states.values())
    if waits and next(execution.honest_steps(), None) is None:
        damages |= {"blocked"}
    return PlayedAttack(replace(run, deliveries=tuple(player.deliveries)), damages)


def _replayed(run: Run, attack: AttackPlan, scores: Scores | None) -> PlayedAttack:
    """Take the ``steps`` of an attack, with the models' scores in place of their labels."""

    def with_scores(delivery: Delivery) -> Delivery:
        node, event, _ = delivery
        if scores is None:
            return delivery
        if isinstance(event, Sample):
            return delivery._replace(event=Sample(event.index, scores(event.index, node)))
        own = scores(0, node)
        if not isinstance(event, Received) or event.sender in run.honest:
            return delivery
        if not (isinstance(event.message, NodePrediction) and isinstance(own, Softmax)):
            return delivery
        claim = certain(Softmax(label_of(event.message.prediction), own.vector))
        message = with_value(event.message, "prediction", claim)
        return delivery._replace(event=Received(event.sender, message))

    # Honest nodes now send other scores, so the steps are only a plan.  No property ends it early.
    plan = replace(run, deliveries=tuple(map(with_scores, attack.steps)))
    ongoing = PoqiRun(plan, [property_named("integrity")])
    GuidedReplay(plan, ongoing, check_budget).play(len(attack.steps))
    decided = {node: dict(record.history) for node, record in ongoing.records.items()}
    deliveries = tuple(executed.delivery for executed in ongoing.executed_steps)
    return PlayedAttack(replace(run, deliveries=deliveries), _damages_in(decided, attack))


def damages_of(config: Config, attack: AttackPlan) -> frozenset[str]:
    """Return the ``damages`` of :func:`play`, without keeping the steps of a long run."""
    if attack.split is None:
        return play(config, attack).damages
    run = SplitRun(config, attack.predicted, attack.start_view, attack.split)
    return _damages_in(run.decisions(), attack)


def _damages_in(decided: Mapping[int, Mapping[int, Label]], attack: AttackPlan) -> frozenset[str]:
    labels = (own[attack.target] for own in decided.values() if attack.target in own)
    return damages_of_labels(labels, attack.truth)


def damages_of_labels(decided: Iterable[Label], truth: Label) -> frozenset[str]:
    """Return the damages that show in the labels which honest nodes decided for a sample."""
    labels = set(decided)
    shown = {"breakable": bool(labels - {truth}), "differ": len(labels) > 1}
    return frozenset(name for name in shown if shown[name])


def within_the_sample(config: Config, target: AttackedSample, damage: str) -> Iterator[AttackPlan]:
    """Yield the attacks in which no message counts towards another sample than its own."""
    if config.has_ballots:
        yield from _late_answers(config, target) if damage == "breakable" else ()
    elif damage == "blocked":
        for view in faulty_in(target.pattern)[:1] or range(config.nodes):
            yield AttackPlan((target.pattern,), 0, target.truth, view)
    else:
        yield from _small_quorums(config, target, damage)
        yield from _conflict(config, target, damage)


def by_a_lying_primary(config: Config, target: AttackedSample) -> Iterator[AttackPlan]:
    """Yield the attack on nodes that obey: a lying primary announces a wrong and a true label."""
    first, *others = _honest(target.pattern)
    deciding = {**dict.fromkeys(others[:1], target.truth), first: target.wrong}
    for liar in faulty_in(target.pattern)[:1] if config.readings.decide == "obey" else ():
        yield AttackPlan((target.pattern,), 0, target.truth, liar, (ViewPlan(deciding),))


def _honest(pattern: Pattern) -> list[int]:
    return [node for node, label in enumerate(pattern) if label is not None]


def _labels(pattern: Pattern) -> list[Label]:
    """Return the labels of honest nodes, the most frequent first."""
    counts = Counter(label for label in pattern if label is not None and label != ABSTAINS)
    return [label for label, _ in counts.most_common()]


def _other_label(own: Label | None, target: AttackedSample) -> Label:
    """Return a label against which a node votes that predicts ``own``; a wrong one if possible."""
    return target.truth if own == target.wrong else target.wrong


def _voters(
    config: Config, pattern: Pattern, label: Label, nodes: Sequence[int]
) -> list[int] | None:
    """Return the fewest ``nodes`` that form a quorum for ``label`` with the liars, or None."""
    lacking = max(0, config.quorum - pattern.count(None))
    voters = [node for node in nodes if pattern[node] == label][:lacking]
    return voters if len(voters) == lacking else None


def _until_decided(config: Config, view: int, pattern: Pattern, label: Label) -> Iterator[ViewPlan]:
    """Plan views from ``view`` on, until a primary can propose ``label``, and all decide it."""
    honest = _honest(pattern)
    voters = [node for node in honest if pattern[node] == label]
    for primary in map(config.primary, range(view, view + config.nodes)):
        if pattern[primary] is None or primary in voters:
            yield ViewPlan(dict.fromkeys(honest, label), dict.fromkeys(voters, label))
            return
        yield ViewPlan()


def _small_quorums(config: Config, target: AttackedSample, damage: str) -> Iterator[AttackPlan]:
    """Yield attacks in which the liars complete the quorum of a wrong label, or of two labels."""
    pattern, honest = target.pattern, _honest(target.pattern)
    quorums = {
        label: voters
        for label in (*_labels(pattern), target.wrong, target.truth)
        if (voters := _voters(config, pattern, label, honest)) is not None
    }
    wanted: Iterator[tuple[Label, ...]] = combinations(quorums, 2)
    if damage == "breakable":
        wanted = ((label,) for label in quorums if label != target.truth)
    for labels in wanted:
        proposed = {node: label for label in labels for node in quorums[label]}
        deciding = dict(zip(honest, labels, strict=False))
        view = (*faulty_in(pattern), *proposed)[0]
        yield AttackPlan((pattern,), 0, target.truth, view, (ViewPlan(deciding, proposed),))


def _conflict(config: Config, target: AttackedSample, damage: str) -> Iterator[AttackPlan]:
    """Yield the attack that rejects every primary, until a liar leads the next decision.

    That liar then has the highest reward, so each node adopts what the liar had proposed to it.
    """
    liars, honest = faulty_in(target.pattern), _honest(target.pattern)
    predicted, views = (target.pattern, *target.after), list[ViewPlan]()
    for number, pattern in enumerate(predicted if liars else ()):
        usual = _labels(pattern)[0]
        if number and _voters(config, pattern, usual, honest) is not None:
            views += _until_decided(config, liars[0] + len(views), pattern, usual)
            yield AttackPlan(predicted[: number + 1], 0, target.truth, liars[0], tuple(views))
            return
        if len(pattern) - pattern.count(usual) < config.objections_needed:
            return
        proposed = {node: _other_label(pattern[node], target) for node in honest}
        if damage == "differ" and not number and len({*proposed.values()}) == 1:
            proposed[honest[0]] = _other_label(proposed[honest[0]], target)
        views += [ViewPlan(proposed=proposed)] * config.conflict_after


def _late_answers(config: Config, target: AttackedSample) -> Iterator[AttackPlan]:
    """Yield attacks in which the liars sign the strongest wrong label, and right answers are late.

    If that gives a tie, right nodes must first earn less than the others, on earlier samples.
    """
    pattern, truth = target.pattern, target.truth
    late = config.nodes - config.evidence_size
    rival = next((label for label in _labels(pattern) if label != truth), target.wrong)
    right = [node for node, label in enumerate(pattern) if label == truth]

    def signed(pattern: Pattern, absent: Sequence[int], lie: Label | None) -> dict[int, Label]:
        present = tuple(label for node, label in enumerate(pattern) if node not in absent)
        lie = next(iter(_labels(present)), rival) if lie is None else lie
        own = (lie if label is None else label for label in pattern)
        return {node: label for node, label in enumerate(own) if node not in absent}

    last = signed(pattern, right[:late], rival)
    is_tie = [*last.values()].count(truth) == [*last.values()].count(rival)
    for earlier in range(1 + min(len(target.before), _TIE_BREAKING) * is_tie):
        before = target.before[len(target.before) - earlier :]
        evidence = *(signed(one, right[late:][:late], None) for one in before), last
        yield AttackPlan((*before, pattern), earlier, truth, evidence=evidence)


class _Answers(Inputs):
    """The answers of the models: their real scores, or else their labels."""

    def __init__(self, instance: Instance, scores: Scores | None) -> None:
        super().__init__(instance, Random(0), has_batches=False)
        self._scores = scores

    def events(self, state: NodeState) -> Iterator[Sample]:
        for event in super().events(state):
            index = event.index
            yield event if self._scores is None else Sample(index, self._scores(index, state.node))


class _PlannedViews(Adversary):
    """Liars that follow a :class:`ViewPlan` in each view."""

    def __init__(self, instance: Instance, inputs: Inputs, attack: AttackPlan) -> None:
        super().__init__(instance, inputs, Random(0))
        self._plans = dict(enumerate(attack.views, attack.start_view))
        self._views = dict.fromkeys(instance.honest, attack.start_view)
        self._prepares: dict[tuple[int, Label], Prepare] = {}
        """``(view, label)`` -> the prepare that the primary has sent."""
        self._relayable: dict[tuple[int, Label], Prepare] = {}
        """The prepares that the primary has sent in earlier rounds."""

    def observe(self, executed: ExecutedStep) -> None:
        node, event = executed.after.node, executed.delivery.event
        self._views[node] = executed.after.view
        sent = [(node, one.message) for one in executed.outputs if isinstance(one, Send)]
        if isinstance(event, Received):
            sent.append((event.sender, event.message))
        for sender, message in sent:
            if isinstance(message, Prepare) and message.primary == sender:
                self._prepares[message.view, message.label] = message

    def end_round(self) -> None:
        self._relayable = dict(self._prepares)

    def lies(self, state: NodeState) -> Iterator[Received]:
        primary, own = self.config.primary(state.view), state.prediction
        about = primary, state.view, self.config.named(state.sample)
        for content, liar in product(self._contents(state), self.liars):
            if content.form is Prepare and liar != primary:
                if prepare := self._relayable.get((state.view, content.labels[0])):
                    yield Received(liar, prepare)
            elif liar == primary or not is_from_primary(content.form):
                message = message_of(content, liar, *about)
                if isinstance(own, Softmax):
                    message = with_value(message, "prediction", certain(own))
                yield Received(liar, message)

    def _contents(self, state: NodeState) -> Iterator[MessageContent]:
        plan, node = self._plans.get(state.view), state.node
        if plan is None:
            return
        own = self.instance.predicted_by_honest[state.sample][node]
        if node in plan.proposed:
            yield MessageContent(PrePrepare, (plan.proposed[node],))
        if own in plan.deciding.values():
            yield MessageContent(NodePrediction, (own,))
            yield MessageContent(Prepare, (own, own))
        if node in plan.deciding:
            yield MessageContent(Commit, (plan.deciding[node],))
            yield MessageContent(Decision, (plan.deciding[node],))
        elif all(self._views[one] > state.view for one in plan.deciding):
            yield MessageContent(ViewChange, objects=True)
