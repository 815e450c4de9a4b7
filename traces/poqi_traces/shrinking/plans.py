"""The simpler runs that shrinking tries, from the largest change to the smallest.

Each function yields *plans*: edited runs, which :mod:`.guided_replay` turns into real ones.  A
*phase* is a view of the published protocol, or a ballot.  Nodes lead in turn, so if a phase is
dropped, the nodes are renamed: whoever led a later phase still leads it.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from statistics import mode
from typing import NamedTuple

from poqi_core.messages.events import Crash, Event, Received, Sample
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    UNNAMED,
    Commit,
    EvidenceCommit,
    Proposal,
    Relay,
    SignedPrediction,
    view_of,
)
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.node.state import BallotLog, initial
from poqi_core.node.step_outputs import Send
from poqi_core.protocols.running_timers import collection_timer
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery, Run
from poqi_traces.shrinking.freedom import Freedom
from poqi_traces.shrinking.renaming import Renaming, labels_in

type Plan = Callable[[], Run | None]
"""Builds a plan, if the question allows it.  Most are never built, as a better run comes first."""


class _Phase(NamedTuple):
    """A view or ballot.  Views are numbered through all samples, so their ``sample`` is 0."""

    sample: int
    number: int


class Plans:
    """The plans that are simpler than one run."""

    def __init__(self, run: Run, steps: Sequence[ExecutedStep], freedom: Freedom) -> None:
        self._run, self._steps, self._freedom = run, steps, freedom
        self._phases = [self._phase_of(step) for step in steps]
        self._committing = {
            phase
            for phase, step in zip(self._phases, steps, strict=True)
            for one in step.outputs
            if isinstance(one, Send) and isinstance(one.message, Commit | EvidenceCommit)
        }
        self._lies = [index for index, one in enumerate(run.deliveries) if is_lie(run, one)]
        # These settings name nodes or samples, and so tie the run to its numbers.
        ties = run.start_sample, run.start_rewards, run.excerpt, run.partition, run.truth, run.names
        self._may_rename = freedom.lies and not any(ties)

    # Whole samples, views and ballots

    def plain_nodes(self) -> Iterator[Plan]:
        """Let nodes sign single labels, and keep no early messages."""
        run = self._run
        if self._may_rename and run.config.keep_early:
            config = replace(run.config, keep_early=False, proofs=0)
            deliveries = tuple(map(Renaming(unbatches=True).delivery, run.deliveries))
            yield partial(replace, run, config=config, deliveries=deliveries)

    def without_samples(self) -> Iterator[Plan]:
        """Drop a sample.  Its predictions become those of the last sample."""
        samples = sorted({self._sample_of(step) for step in self._steps})
        if self._may_rename and len(samples) > 1:
            for sample in samples[:-1]:
                kept = [self._sample_of(step) != sample for step in self._steps]
                yield from self._timings(partial(self._with_only, kept, sample))

    def without_phases(self) -> Iterator[Plan]:
        """Drop views or ballots: all without a commit, all before some phase, then fewer."""
        phases = sorted({phase for phase in self._phases if phase is not None})
        spans = [(0, end) for end in range(len(phases) - 1, 0, -1)]
        spans += [(1, end) for end in range(len(phases) - 1, 2, -1)]
        spans += [(start, start + 1) for start in range(1, len(phases) - 1)]
        quiet = {*phases[:-1]} - self._committing
        choices = [quiet, *({*phases[start:end]} for start, end in spans)]
        for dropped in filter(None, choices) if self._may_rename else ():
            kept = [phase not in dropped for phase in self._phases]
            yield from self._timings(partial(self._with_only, kept, None))

    def with_lies_of_one_view(self) -> Iterator[Plan]:
        """Keep a single view, and repeat its lies to the other nodes with another label."""
        if self._may_rename and not self._run.config.uses_evidence:
            for phase in sorted(filter(None, {self._phases[index] for index in self._lies})):
                yield partial(_at_once, partial(self._equivocating, phase))

    def _equivocating(self, phase: _Phase) -> Run | None:
        run = self._with_only([one in (None, phase) for one in self._phases], None)
        lies = [one for one in run.deliveries if is_lie(run, one)] if run else []
        if run is None or not lies:
            return None
        victim = lies[-1].node
        other = Renaming(labels={one: int(not one) for lie in lies for one in labels_in(lie.event)})
        told = [other.delivery(lie) for lie in lies if lie.node == victim]
        copies = (lie._replace(node=node) for node in run.honest if node != victim for lie in told)
        return replace(run, deliveries=(*run.deliveries, *copies))

    def with_a_silent_first_leader(self) -> Iterator[Plan]:
        """Let a faulty node lead first and stay silent, or crash at once."""
        run = self._run
        first = run.config.primary(run.start_view) if not run.config.has_ballots else 0
        crashes = tuple(Delivery(node, Crash()) for node in run.running if node in run.faulty)
        silent = replace(run, deliveries=crashes)
        yield lambda: silent
        if self._may_rename and run.faulty and first in run.honest:
            swap = Renaming(nodes={first: run.faulty[0], run.faulty[0]: first})
            yield partial(self._renamed, silent, swap)

    def _phase_of(self, step: ExecutedStep) -> _Phase | None:
        """Return the phase that an event is about; None for a prediction, which all may need."""
        event, config = step.delivery.event, self._run.config
        about = event.message if isinstance(event, Received) else event
        if isinstance(about, Sample | Crash | SignedPrediction) or config.has_broadcast:
            return None
        if isinstance(about, LABEL_MESSAGES):
            return _Phase(0, view_of(about))
        if config.has_ballots:
            return _Phase(self._sample_of(step), getattr(about, "ballot", 0))
        return _Phase(0, step.before.view)

    def _sample_of(self, step: ExecutedStep) -> int:
        event = step.delivery.event
        if isinstance(event, Sample):
            return event.index
        about = event.message if isinstance(event, Received) else event
        about = about.prediction if isinstance(about, Relay) else about
        sample: int = getattr(about, "sample", UNNAMED)
        return step.before.sample if sample == UNNAMED else sample

    def _with_only(self, kept: Sequence[bool], sample: int | None) -> Run | None:
        """Keep some steps, and close the gaps that the dropped phases and ``sample`` leave."""
        run, config = self._run, self._run.config
        order = sorted(range(len(run.predicted)), key=lambda one: one == sample)
        samples = {old: new for new, old in enumerate(order)}
        staying = {phase for phase, stays in zip(self._phases, kept, strict=True) if stays}
        gone = {phase for phase in {*self._phases} - staying if phase}
        numbers: dict[_Phase, int] = {}
        leaders: dict[int, int] = {}
        # If not every leader can keep its phase, those of commits and of late phases do.
        by_weight = sorted(filter(None, staying), key=lambda one: (one in self._committing, one))
        for phase in reversed(by_weight):
            below = sum(one.sample == phase.sample and one < phase for one in gone)
            numbers[phase] = number = phase.number - below
            if config.has_ballots:
                old, new = config.leader(*phase), config.leader(samples[phase.sample], number)
            else:
                old, new = config.primary(phase.number), config.primary(number)
            if new not in leaders.values():
                leaders.setdefault(old, new)
        renaming = Renaming(
            nodes=self._permutation(leaders),
            samples=samples,
            views={phase.number: number for phase, number in numbers.items()},
            ballots={(one.sample, one.number): number for one, number in numbers.items()},
        )
        rounds = self._rounds_without(kept)
        deliveries = tuple(
            delivery._replace(round=rounds[delivery.round])
            for delivery, stays in zip(run.deliveries, kept, strict=True)
            if stays
        )
        renamed = self._renamed(replace(run, deliveries=deliveries), renaming)
        return renamed and replace(renamed, deliveries=tuple(_with_true_leaders(renamed)))

    def _rounds_without(self, kept: Sequence[bool]) -> dict[int, int]:
        """Return old round -> new round, without the rounds in which only dropped steps happen."""
        rounds = [delivery.round for delivery in self._run.deliveries]
        gone = {*rounds} - {number for number, stays in zip(rounds, kept, strict=True) if stays}
        return {number: number - sum(one < number for one in gone) for number in {*rounds}}

    def _permutation(self, wanted: Mapping[int, int]) -> dict[int, int]:
        """Return new numbers for all nodes: the ``wanted`` ones, as far as the question allows."""
        run, freedom = self._run, self._freedom

        def is_allowed(old: int, new: int) -> bool:
            return freedom.faulty_nodes or (old in run.honest) == (new in run.honest)

        def predictions(node: int) -> list[Label | None]:
            return [row.get(node) for row in run.predicted]

        found = {old: new for old, new in wanted.items() if is_allowed(old, new)}
        for old in range(run.config.nodes):
            if old not in found:
                free = set(range(run.config.nodes)).difference(found.values())
                fitting = sorted(new for new in free if is_allowed(old, new))
                alike = [new for new in fitting if predictions(new) == predictions(old)]
                found[old] = (fitting if freedom.predictions else alike or fitting)[0]
        return found

    def _renamed(self, run: Run, renaming: Renaming) -> Run | None:
        """Rename everything in ``run``, except for what the question has fixed."""
        honest = tuple(sorted(map(renaming.node, run.honest)))
        if honest != run.honest and not self._freedom.faulty_nodes:
            return None
        rows = {
            renaming.samples.get(sample, sample): {
                renaming.node(node): renaming.predictions.get(
                    (sample, node), renaming.labels.get(label, label)
                )
                for node, label in row.items()
            }
            for sample, row in enumerate(run.predicted)
        }
        predicted = tuple(dict(sorted(rows[sample].items())) for sample in sorted(rows))
        return replace(
            run,
            honest=honest,
            predicted=predicted if self._freedom.predictions else run.predicted,
            deliveries=tuple(map(renaming.delivery, run.deliveries)),
        )

    # Liars and lies

    def without_liars(self) -> Iterator[Plan]:
        """Silence a liar."""
        yield from self._without_lies(lambda _, lie: lie.sender)

    def without_groups_of_lies(self) -> Iterator[Plan]:
        """Drop the lies of one phase, then those to one node, then those of one kind in a phase."""
        deliveries, phases = self._run.deliveries, self._phases
        yield from self._without_lies(lambda index, _: phases[index] or ())
        yield from self._without_lies(lambda index, _: deliveries[index].node)
        yield from self._without_lies(lambda index, lie: (phases[index], type(lie.message)))

    def without_single_lies(self) -> Iterator[Plan]:
        """Drop one lie.  Unlike in delta debugging, honest messages can then take its place."""
        if self._run.has_rounds:
            yield from self._without_lies(lambda index, _: index)

    def _without_lies(self, group_of: Callable[[int, Received], object]) -> Iterator[Plan]:
        groups: dict[object, set[int]] = {}
        for index in reversed(self._lies):
            event = self._run.deliveries[index].event
            assert isinstance(event, Received)
            groups.setdefault(group_of(index, event), set()).add(index)
        return (partial(self._without, group) for group in groups.values())

    def _without(self, indices: set[int]) -> Run:
        kept = (one for index, one in enumerate(self._run.deliveries) if index not in indices)
        return replace(self._run, deliveries=tuple(kept))

    def earlier(self) -> Iterator[Plan]:
        """Let everything happen as early as the rounds allow."""
        if self._run.has_rounds:
            yield partial(_at_once, lambda: self._run)

    def _timings(self, plan: Plan) -> Iterator[Plan]:
        yield plan
        if self._run.has_rounds:
            yield partial(_at_once, plan)

    # Predictions

    def with_simpler_predictions(self) -> Iterator[Plan]:
        """Let all nodes predict the most frequent label of a sample, or one more node."""
        run = self._run
        for sample, row in enumerate(run.predicted) if self._may_predict else ():
            usual = mode([label for label in row.values() if label != ABSTAINS] or [0])
            others = [node for node in row if row[node] != usual]
            for nodes in [others] * (len(others) > 1) + [[node] for node in others]:
                changed = {(sample, node): usual for node in nodes}
                yield partial(self._renamed, run, Renaming(predictions=changed))

    def with_other_predictions(self) -> Iterator[Plan]:
        """Let one node predict another label, with which it may take fewer steps."""
        run, used = self._run, sorted({one for row in self._run.predicted for one in row.values()})
        for sample, row in enumerate(run.predicted) if self._may_predict else ():
            for node in row:
                for label in used:
                    if label not in (row[node], ABSTAINS):
                        changed = Renaming(predictions={(sample, node): label})
                        yield partial(self._renamed, run, changed)

    def with_labels_in_order(self) -> Iterator[Plan]:
        """Call the first label that honest nodes predict A, the second B, and so on."""
        run = self._run
        if self._may_predict and not run.config.orders_labels:
            used = dict.fromkeys(one for row in run.predicted for one in row.values())
            lies = (run.deliveries[index].event for index in self._lies)
            used |= dict.fromkeys(label for lie in lies for label in labels_in(lie))
            used.pop(ABSTAINS, None)
            used |= dict.fromkeys(range(max(used, default=0)))
            labels = {old: new for new, old in enumerate(used) if old != new}
            if labels:
                yield partial(self._renamed, run, Renaming(labels=labels))

    @property
    def _may_predict(self) -> bool:
        return self._may_rename and self._freedom.predictions


def is_lie(run: Run, delivery: Delivery) -> bool:
    """Return whether ``delivery`` is a message of a node that does not run the protocol."""
    return isinstance(delivery.event, Received) and delivery.event.sender not in run.running


def _with_true_leaders(run: Run) -> Iterator[Delivery]:
    """Yield the events of ``run``; a ballot's new leader proposes the evidence of the old one."""
    for delivery in run.deliveries:
        proposal = getattr(delivery.event, "message", None)
        if not isinstance(proposal, Proposal):
            yield delivery
            continue
        sample, ballot = proposal.sample, proposal.ballot
        leader = run.config.leader(sample, ballot)
        if leader != proposal.leader and leader in run.honest:
            signed = [Received(one.node, one) for one in proposal.evidence if one.node != leader]
            leading = initial(run.config, leader)._replace(
                sample=sample, ballots=BallotLog(ballot=ballot)
            )
            closed = collection_timer(run.config, leading)
            events: list[Event] = [Sample(sample, 0), *signed, closed]
            yield from (Delivery(leader, event, delivery.round) for event in events)
        yield delivery._replace(event=Received(leader, replace(proposal, leader=leader)))


def _at_once(plan: Plan) -> Run | None:
    run = plan()
    return run and replace(run, deliveries=tuple(one._replace(round=0) for one in run.deliveries))
