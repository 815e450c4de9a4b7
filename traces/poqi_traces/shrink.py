"""Shrink a counterexample: find a shorter and simpler run that violates the same property.

:class:`Shrinker` removes steps from a run of any protocol: large chunks first, then smaller ones,
down to single steps (A. Zeller and R. Hildebrandt, "Simplifying and isolating failure-inducing
input", 2002).  That alone leaves most of a run of PoQI, as a late view needs all earlier ones.  So
:class:`RunShrinker` first tries the larger changes of :mod:`.shrinking.plans`.

Every result is replayed on the protocol's code.  Shrinking is deterministic and idempotent.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import islice, takewhile
from operator import eq, is_
from typing import NamedTuple, Protocol, Self

from poqi_common.interrupt import interrupted
from poqi_common.public_calls import public_call
from poqi_core.messages.prediction import ABSTAINS, Label
from poqi_core.properties import Property
from poqi_core.runs.run import Delivery, Run
from poqi_traces.common_order import MAY_HAVE_LOST_ORDER, Order, find_disorder
from poqi_traces.first_violation import NO_VIOLATION, judged
from poqi_traces.poqi_run import PoqiRun, ends_with_open_sample
from poqi_traces.recording import record, replay
from poqi_traces.shrinking.freedom import Freedom
from poqi_traces.shrinking.guided_replay import followed
from poqi_traces.shrinking.plans import Plan, Plans, is_lie
from poqi_traces.shrinking.renaming import labels_in
from poqi_traces.shrinking.slicing import needed_events
from poqi_traces.shrinking.step_order import with_fewest_switches
from poqi_traces.trace import Trace, TraceError

HAS_LOST_ORDER = "The shorter run has lost the common order."
"""What shrinking adds to the scope of a trace, which names the network ``ordered``."""


class Shrinkable[Taken](Protocol):
    """The part of an :class:`.OngoingRun` that shrinking needs."""

    def fork(self) -> Self:
        """Return a copy of the run."""

    def take(self, step: Taken) -> bool:
        """Take ``step``, and return whether it was possible."""

    def violated(self) -> Collection[str]:
        """Return the properties that the run violates now."""

    def violates_in_the_end(self, name: str, cycle: Sequence[Taken] = ()) -> bool:
        """Return whether the run violates ``name`` if it repeats ``cycle`` forever."""


class Shrinker[Step]:
    """A search for fewer steps that violate the same property.

    Attributes:
        steps: the shortest violating run so far, also if an exception has ended the search.
    """

    def __init__(
        self,
        start: Shrinkable[Step],
        steps: tuple[Step, ...],
        violated: str,
        cycle: Sequence[Step] = (),
        *,
        skips: bool = False,
    ) -> None:
        """Begin with ``steps``, which lead from ``start`` to a violation of ``violated``.

        ``cycle`` repeats forever after the steps, and is kept as it is.  With ``skips``, a step
        that a removal makes impossible is removed too; otherwise the attempt fails there.  That
        leaves a tenth fewer steps of a custom protocol, but takes half as long again for PoQI.
        """
        self.steps, self._violated, self._cycle, self._skips = steps, violated, cycle, skips
        self._taken: list[Step] = []
        """The steps of the last attempt that were possible."""
        self._reached = [start]
        """The initial state, and the state after each of these steps."""

    def remove_needless(
        self, after_attempt: Callable[[], object] = lambda: None, *, one_by_one: bool = False
    ) -> None:
        """Remove steps until the violation needs every remaining step.

        The last steps are tried first, so that the effects of a message go before the message.

        Args:
            after_attempt: called after each replay; it can end the search with an exception.
            one_by_one: True to try only single steps.  Faster if larger chunks can rarely go.
        """
        if self._violated in self._reached[0].violated():
            self.steps = ()
            return
        self._attempt(self.steps)
        size = 1 if one_by_one else max(len(self.steps) // 2, 1)
        while True:
            length = end = len(self.steps)
            while end > 0:
                after_attempt()
                start = max(end - size, 0)
                self._attempt((*self.steps[:start], *self.steps[end:]))
                end = min(start, len(self.steps))
            if size == 1 and len(self.steps) == length:
                return
            size = max(size // 2, 1)

    def _attempt(self, steps: tuple[Step, ...]) -> None:
        """Replay ``steps``, and keep those up to the violation, if there is one.

        The states of the last attempt are reused, up to the first step that differs.
        """
        same = sum(takewhile(bool, map(is_, steps, self._taken[:-1], strict=False)))
        del self._taken[same:], self._reached[same + 1 :]
        for step in steps[same:]:
            run = self._reached[-1].fork()
            if run.take(step):
                self._taken.append(step)
                self._reached.append(run)
                if self._violated in run.violated():
                    self.steps = tuple(self._taken)
                    return
            elif not self._skips:
                return
        if self._reached[-1].violates_in_the_end(self._violated, self._cycle):
            self.steps = tuple(self._taken)


def shrink(trace: Trace) -> Trace:
    """Return a trace with a run that violates the same property in as few steps as can be found.

    Predictions and faulty nodes change only if the command that found the run left them open.
    After Ctrl-C, the result is the best run so far.  A run of the network ``ordered`` is shrunk as
    a run in rounds, and ``Trace.order`` of the result says whether it has kept the common order.
    A trace that states no property is judged by agreement, integrity and total order.

    Raises:
        DepartureError: the trace cannot be replayed.
        TraceError: the trace shows no violation, or the violated property is unknown.
    """
    whole = judged(trace)
    if whole.breach is None:
        raise TraceError(NO_VIOLATION)
    trace = whole.up_to_violation()
    if "property" in trace.unknown_settings:
        raise TraceError("it violates a property of another version of PoQI")
    if trace.lacks_function:
        raise TraceError(
            f"it lacks the function of your property {trace.violation.property}; call "
            "poqi_traces.shrink on the trace of the counterexample before you save it"
        )
    entry, origin = trace.violated_property, trace.origin
    replay(whole)

    def stop_at_ctrl_c() -> None:
        if interrupted():
            raise KeyboardInterrupt

    shrinker = RunShrinker(trace.run, entry, Freedom.of_command(origin.command), stop_at_ctrl_c)
    with suppress(KeyboardInterrupt):
        shrinker.shrink()
    run = shrinker.in_readable_order()
    if trace.order is Order.COMMON and len(run.deliveries) == trace.steps:
        run = trace.run  # Another order of as many steps is not worth the common one.
    short = record(run, entry, profile=origin.profile, scope=origin.scope, command=origin.command)
    if trace.order is Order.ANY:
        return replace(short, recorded_order=trace.recorded_order)
    return _with_tested_order(short)


def _with_tested_order(trace: Trace) -> Trace:
    """Return a shrunk trace whose field and scope say whether its run has a common order."""
    scope = trace.origin.scope
    for remark in HAS_LOST_ORDER, MAY_HAVE_LOST_ORDER:
        scope = scope.replace(remark, "").rstrip()
    order = Order.COMMON
    if find_disorder(trace.run, is_deadlock=trace.violated_property.when_stuck) is not None:
        order, scope = Order.LOST, f"{scope} {HAS_LOST_ORDER}".lstrip()
    return replace(trace, origin=trace.origin._replace(scope=scope), recorded_order=order)


class _Size(NamedTuple):
    """What shrinking minimises, in this order.

    Attributes:
        dissent: the number of predictions that differ from the most frequent one of their sample.
        labels: all predictions, so that AAB is preferred to BBA.
    """

    steps: int
    keeps_early: bool
    lies: int
    abstentions: int
    dissent: int
    labels: tuple[Label, ...]


def _size(run: Run) -> _Size:
    rows = [list(row.values()) for row in run.predicted]
    return _Size(
        len(run.deliveries),
        run.config.keep_early,
        sum(is_lie(run, delivery) for delivery in run.deliveries),
        sum(row.count(ABSTAINS) for row in rows),
        sum(len(row) - max(map(row.count, row), default=0) for row in rows),
        tuple(label for row in rows for label in row),
    )


_Change = Callable[[Plans], Iterator[Plan]]

_CHANGES: tuple[_Change, ...] = (
    Plans.with_a_silent_first_leader,
    Plans.without_samples,
    Plans.without_phases,
    Plans.with_lies_of_one_view,
    Plans.plain_nodes,
    Plans.earlier,
    Plans.without_liars,
    Plans.with_simpler_predictions,
    Plans.with_other_predictions,
    Plans.without_groups_of_lies,
    Plans.with_labels_in_order,
)
"""The kinds of plans, from the largest gain for the work to the smallest."""


class RunShrinker:
    """The search for a smaller run of PoQI that violates the same property."""

    def __init__(
        self,
        run: Run,
        entry: Property,
        freedom: Freedom,
        spend: Callable[[], object] = lambda: None,
    ) -> None:
        """Begin with ``run``, which violates ``entry``.

        ``spend`` is called for each event that is tried; it can end the search with an exception.
        """
        self._entry, self._freedom, self._spend = entry, freedom, spend
        self._is_open = ends_with_open_sample(run, entry)
        best = self._replayed(run)
        assert best is not None, "only a counterexample can be shrunk"
        self._best = best
        self._prefixes_of: PoqiRun | None = None
        self._prefixes: list[PoqiRun] = []
        """The runs with the first 0, 1, 2, ... steps of ``_prefixes_of``."""
        self._spare_labels = max(1, _spare_labels(run))

    @property
    def run(self) -> Run:
        """The best run so far, also if an exception has ended the search."""
        return _run_of(self._best)

    @public_call()
    def shrink(self) -> None:
        """Try changes until none helps.  Single steps come last, when no larger change helps.

        A run with a loop stays as it is, since each of its steps has its time.
        """
        if self._best.run.loop is not None:
            return
        self._take(self._without_bystanders(self._best))
        before = None
        while before is not self._best:
            before = self._best = self._reordered()
            for change in _CHANGES:
                self._try(change)
            if self._best.length == before.length:
                self._remove_single_steps()
                self._try(Plans.without_single_lies)

    def in_readable_order(self) -> Run:
        """Return the best run so far, reordered to switch between nodes as rarely as possible."""
        return _run_of(self._reordered())

    def _reordered(self) -> PoqiRun:
        best = self._best
        if best.run.loop is not None:
            return best
        deliveries = with_fewest_switches(best.executed_steps, best.run.network)
        return self._replayed(replace(best.run, deliveries=deliveries)) or best

    def _try(self, change: _Change) -> None:
        """Follow each plan of one kind.  After a gain, go on at that place among the new ones."""
        failed = 0
        while True:
            plans = Plans(self.run, self._best.executed_steps, self._freedom)
            for plan in islice(change(plans), failed, None):
                if self._take(self._followed(plan())):
                    break
                failed += 1
            else:
                return

    def _followed(self, plan: Run | None) -> PoqiRun | None:
        if plan is None or not self._entry.premise(plan.predicted):
            return None
        # Steps that are added at first may make others needless.
        most = self._best.length + (0 if self._entry.when_stuck else 2 * plan.config.nodes)
        found = followed(plan, self._start_of(plan), most, self._spend)
        return found and self._without_bystanders(found)

    def _begin(self, run: Run) -> PoqiRun:
        return PoqiRun.for_trying(run, self._entry, counts_open_samples=self._is_open)

    def _start_of(self, plan: Run) -> PoqiRun:
        """Return a run that has taken the first steps which ``plan`` shares with the best run."""
        best = self._best
        if replace(plan, deliveries=()) != replace(best.run, deliveries=()):
            return self._begin(plan)
        shared = list(map(eq, plan.deliveries, self.run.deliveries[:-1], strict=False))
        length = sum(takewhile(bool, shared))
        if self._prefixes_of is not best:
            self._prefixes_of, self._prefixes = best, [self._begin(best.run)]
        for step in best.executed_steps[len(self._prefixes) - 1 : length]:
            self._spend()
            longer = self._prefixes[-1].fork()
            longer.perform(step.delivery)
            self._prefixes.append(longer)
        return self._prefixes[length].fork()

    def _without_bystanders(self, found: PoqiRun) -> PoqiRun:
        """Drop the steps that did not lead to the violation, unless the network needs them."""
        if self._entry.when_stuck:
            return found
        needed = needed_events(found, self._entry, self._spend)
        if len(needed) == found.length:
            return found
        plan = replace(found.run, deliveries=tuple(needed))
        return followed(plan, self._start_of(plan), found.length, self._spend) or found

    def _remove_single_steps(self) -> None:
        run = self.run
        start = _CountedRun.for_trying(run, self._entry, counts_open_samples=self._is_open)
        start.spend = self._spend
        shrinker = Shrinker(start, run.deliveries, self._entry.name)
        try:
            shrinker.remove_needless(one_by_one=True)
        finally:
            if len(shrinker.steps) < len(run.deliveries):
                self._take(self._replayed(replace(run, deliveries=shrinker.steps)))

    def _take(self, found: PoqiRun | None) -> bool:
        """Keep ``found`` if it is smaller, and as much a run of the question as the first one."""
        if found is None or _size(run := _run_of(found)) >= _size(self.run):
            return False
        if run.predicted != self._best.run.predicted and _spare_labels(run) > self._spare_labels:
            return False
        self._best = found
        return True

    def _replayed(self, run: Run) -> PoqiRun | None:
        """Replay exactly the events of ``run`` up to a violation; None if that fails."""
        ongoing = PoqiRun(run, [self._entry])
        for delivery in run.deliveries:
            if not self._entry.when_stuck and ongoing.violated():
                break
            if not ongoing.take(delivery):
                return None
        return ongoing if ongoing.violated() else None


class _CountedRun(PoqiRun):
    """A run that reports each step that it tries."""

    spend: Callable[[], object]

    def take(self, step: Delivery) -> bool:
        self.spend()
        return super().take(step)


def _run_of(ongoing: PoqiRun) -> Run:
    return replace(ongoing.run, deliveries=tuple(one.delivery for one in ongoing.executed_steps))


def _spare_labels(run: Run) -> int:
    """Return how far the labels of the liars go beyond those of the honest nodes."""
    lies = (one.event for one in run.deliveries if is_lie(run, one))
    highest = max((label for lie in lies for label in labels_in(lie)), default=0)
    return highest - max((one for row in run.predicted for one in row.values()), default=0)
