"""The cause of a counterexample: the faults without which it does not violate its property.

Each fault is taken away from the recorded run by itself.  So a cause belongs to this run; another
run may violate the property without it.  What the signatures prove is the matter of :mod:`..blame`.
"""

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import islice

from poqi_core.messages.events import Received, RoundEnded, Timer
from poqi_core.messages.message_types import DecisionProof
from poqi_core.properties import Property
from poqi_core.runs.endless_runs import steps_of_loop
from poqi_core.runs.possible_events import ExecutedStep, Execution
from poqi_core.runs.run import Run
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.causes import steps_behind_violation
from poqi_traces.counterfactuals.lies import Lie, LieTests
from poqi_traces.counterfactuals.missing_messages import (
    Absence,
    Missing,
    MissingMessageTests,
    awaited_messages,
)
from poqi_traces.counterfactuals.stand_ins import claimed_answers
from poqi_traces.counterfactuals.trials import TrialLimitError, Trials
from poqi_traces.itf.legacy_steps import RecordedSteps

SHORT = 30
"""Up to this number of steps, a run is short enough to list what its liars sent."""

_MOST_LOSSES = 3
"""The most groups of lost messages that a cause names."""


@dataclass
class Cause:
    """The faults that a counterexample needs.  The violation ends without any one of them.

    Attributes:
        is_tested: False if the run cannot be replayed, or is too long to test its faulty nodes.
        is_complete: False if the work ended before all faults were tested.
        faulty: the nodes that must be faulty.
        honest_run: if no node must be faulty, the violating run with honest nodes in their place.
        liars: those of ``faulty`` whose false messages are needed.  The others fail to send.
        lies: the needed lies that can be named; it can be empty even if there are ``liars``.
        missing: groups of messages that must be lost, late or withheld.
        early_timers: the steps, from 0, in which a timer must expire before its time.
        losses: True if the network must lose something, be it in ``missing`` or not.
        partition: True if the partition is needed.
        awaited: in a deadlock, groups of lost messages that nodes could still use.  They need not
            be a cause, as the run may get stuck again after them.
        broadcasts: the messages that liars have sent to all honest nodes, needed or not.
        timers_before_primary: if a proposal is late, the steps, from 0, in which timers for its
            view expired before its primary had entered that view.
        is_in_order: True if no later message has overtaken the late ones in an evaluation.
    """

    is_tested: bool = False
    is_complete: bool = False
    faulty: Sequence[int] = ()
    honest_run: Run | None = None
    liars: Sequence[int] = ()
    lies: list[Lie] = field(default_factory=list)
    missing: list[Sequence[Missing]] = field(default_factory=list)
    early_timers: list[int] = field(default_factory=list)
    losses: bool = False
    partition: bool = False
    awaited: list[Sequence[Missing]] = field(default_factory=list)
    broadcasts: Collection[Received] = ()
    timers_before_primary: Sequence[int] = ()
    is_in_order: bool = False

    @property
    def lying_steps(self) -> set[int]:
        """The steps, from 0, in which the named lies arrive."""
        return {index for lie in self.lies for index in lie.steps}


def cause_of(recorded: RecordedSteps) -> Cause:
    """Test the faults of a recorded run, for a bounded amount of work."""
    recorded = recorded.up_to_violation()
    trace, cause = recorded.trace, Cause()
    if trace.breach is None or trace.lacks_function or recorded.is_inferred:
        return cause
    entry = trace.violated_property
    if entry.when_stuck and entry.of_lost is None and not steps_of_loop(trace.run):
        cause.awaited = awaited_messages(trace.run, recorded.steps)
    if any(delivery.round for delivery in trace.run.deliveries) and not trace.run.has_rounds:
        return cause  # With other faults, the steps of a timely network would have other times.
    if trace.run.loop is not None:
        return cause
    if entry.of_lost is not None:  # The violation is the loss itself, and names the message.
        return Cause(is_tested=True, is_complete=True, losses=True)
    cause.broadcasts = find_broadcast_lies(trace)
    is_short = len(steps_behind_violation(trace, recorded.steps)) <= SHORT
    with suppress(TrialLimitError):
        tests = _Tests(Trials(trace.run, entry), recorded.steps, entry, cause)
        tests.faulty_nodes()
        tests.losses()
        tests.single_nodes()
        tests.lies(lists_claims=is_short and not trace.run.config.uses_evidence)
        tests.delays()
        cause.is_complete = True
    return cause


class _Tests:
    """The tests, from the coarsest to the finest; each adds its findings to ``cause``."""

    def __init__(
        self, trials: Trials, steps: Sequence[ExecutedStep], entry: Property, cause: Cause
    ) -> None:
        self._trials, self._run, self._steps = trials, trials.run, steps
        self._entry, self._cause = entry, cause
        self._lies = LieTests(trials, steps)
        self._missing = MissingMessageTests(trials, steps, is_stuck=entry.when_stuck)

    def faulty_nodes(self) -> None:
        """Test the faulty nodes together."""
        cause, faulty = self._cause, self._run.faulty
        cause.honest_run = self._as_honest(faulty, self._run)
        if faulty and cause.honest_run is None:
            cause.faulty = faulty
            cause.liars = self._lying(faulty)
        cause.is_tested = True

    def single_nodes(self) -> None:
        """Leave out each faulty node that can be honest, and each liar that can be silent."""
        cause = self._cause
        if len(cause.faulty) < 2:
            return
        needed = [node for node in cause.faulty if not self._as_honest([node], self._run)]
        # If any one of them can be honest, but not all, only the group is needed.
        faulty = needed or cause.faulty
        liars = cause.liars if len(faulty) == len(cause.faulty) else self._lying(faulty)
        each = [node for node in liars if self._lies.needs(self._lies.steps_of([node]))]
        cause.faulty, cause.liars = faulty, each or liars

    def _as_honest(self, nodes: Collection[int], run: Run) -> Run | None:
        """Return a run in which ``nodes`` are honest, and the violation remains; else None."""
        choices = claimed_answers(run, self._steps, nodes) if nodes else ()
        return next(filter(None, (self._trials.with_stand_ins(one, run) for one in choices)), None)

    def _lying(self, nodes: Sequence[int]) -> list[int]:
        """Return those of ``nodes`` that send something, if what they send is false and needed."""
        run, senders = self._run, [node for node in nodes if self._lies.steps_of([node])]
        if not self._lies.needs(self._lies.steps_of(senders)):
            return []
        if not run.has_rounds or run.config.has_broadcast or self._entry.when_stuck:
            return senders
        # If honest nodes could send the same over a slow network, only the timing is faulty.
        untimed = tuple(one._replace(round=0) for one in run.deliveries)
        slow = replace(run, network="asynchronous", losses=0, partition=None, deliveries=untimed)
        return [] if self._as_honest(senders, slow) else senders

    def lies(self, *, lists_claims: bool) -> None:
        """Find each liar's plainest lie: one claim for each node, a proved lie, or all claims."""
        cause = self._cause
        for node in cause.liars:
            claims = self._lies.claims(node) if lists_claims and len(cause.liars) <= 2 else []
            proved = None if self._is_plain(claims) else self._lies.proved(node)
            cause.lies += claims if proved is None else [proved]

    def _is_plain(self, claims: Sequence[Lie]) -> bool:
        """Return whether there are ``claims``, and no node hears two of them."""
        heard = [{self._run.deliveries[index].node for index in lie.steps} for lie in claims]
        return 0 < len(set[int]().union(*heard)) == sum(map(len, heard))

    def losses(self) -> None:
        """Test the partition, the lost messages, and the timers that expire too early."""
        cause, run, trials = self._cause, self._run, self._trials
        if run.partition is not None:
            cause.partition = not trials.violates_in(replace(run, partition=None))
        if not run.losses or trials.violates(run.deliveries, restored=run.losses):
            return
        cause.losses = True
        lost = [one for one in self._missing.of_honest_nodes() if one.absence is Absence.LOST]
        cause.missing += islice(self._missing.needed(lost), _MOST_LOSSES)
        for index in self._early_timers():
            others = (*run.deliveries[:index], *run.deliveries[index + 1 :])
            if not trials.violates(others, restored=1):
                cause.early_timers.append(index)

    def _early_timers(self) -> list[int]:
        execution, found = Execution(self._run), []
        for index, delivery in enumerate(self._run.deliveries):
            execution.advance_to(delivery.round)
            rounds, event = execution.rounds, delivery.event
            losses = 0 if rounds is None else rounds.losses
            execution.perform(delivery)
            if isinstance(event, Timer) and not isinstance(event, RoundEnded):
                if rounds is not None and rounds.losses < losses:
                    found.append(index)
        return found

    def delays(self) -> None:
        """Find a message that must be withheld or late, unless a named fault explains the run."""
        cause, run = self._cause, self._run
        if cause.faulty and run.fault.forges and not cause.lies:
            withheld = self._missing.withheld_by(cause.faulty, cause.broadcasts)
            cause.missing += islice(self._missing.needed(withheld), 1)
        # In rounds, the order within a round is not a fault; it is named only for want of one.
        is_explained = cause.lies or cause.missing or cause.losses or cause.partition
        if not run.has_rounds or not is_explained:
            late = [one for one in self._missing.of_honest_nodes() if one.absence.is_delay]
            # The proof of one decision would prevent any other, whatever has led to it.
            late = [one for one in late if not isinstance(one.message, DecisionProof)]
            for group in islice(self._missing.needed(late), 1):
                if not run.has_rounds:
                    self._explain_lateness(group)
                cause.missing.append(group)

    def _explain_lateness(self, group: Sequence[Missing]) -> None:
        """Find out whether the messages were sent too late, and not delayed on their way."""
        cause, tests = self._cause, self._missing
        if not any(map(tests.is_overtaken, group)):
            cause.timers_before_primary = tests.timers_before_primary(group[0])
            # In other runs, a timer can expire while they are on their way, which is a delay.
            cause.is_in_order = self._run.excerpt is not None
