"""Replay a counterexample with a change, and see whether it still violates its property.

A changed run is replayed twice: exactly, and as a plan (:mod:`..shrinking.guided_replay`), in which
honest nodes react to the change.  It still violates the property if either replay does.
"""

import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from poqi_core.messages.events import Crash, Sample, Timer
from poqi_core.messages.prediction import label_or_batch_of, labels_of
from poqi_core.properties import Property
from poqi_core.runs.run import Delivery, Run
from poqi_traces.counterfactuals.stand_ins import ReplayWithStandIns
from poqi_traces.playout import play_out
from poqi_traces.poqi_run import PoqiRun, ends_with_open_sample
from poqi_traces.shrinking.plans import is_lie

_MOST_EVENTS = 20_000
"""How many events all trials of one counterexample may try; about two seconds."""


class TrialLimitError(Exception):
    """The trials of a counterexample have used up their work, or cannot tell."""


class Trials:
    """The replays of one counterexample.  Each method can raise :class:`TrialLimitError`.

    Attributes:
        run: the counterexample, in a network that may lose no more messages than it has lost.
            Otherwise a replay would lose another message in place of one that is restored.
    """

    def __init__(self, run: Run, entry: Property) -> None:
        """Begin with ``run``, which violates ``entry``."""
        self._entry, self._left = entry, float(_MOST_EVENTS)
        self._known: dict[tuple[object, ...], bool] = {}
        # To see that an asynchronous run is stuck, every message is tried at every node.
        is_costly = entry.when_stuck and not run.has_rounds
        self._cost = max(1, run.config.nodes**2 // 16) if is_costly else 1
        if len(run.deliveries) * self._cost > _MOST_EVENTS // 2:
            raise TrialLimitError
        self._is_open = ends_with_open_sample(run, entry)
        for losses in range(run.losses + 1):
            self.run = replace(run, losses=losses)
            if self._exactly(self.run) is not None:
                return
        raise AssertionError("only a counterexample has causes")

    def spend(self, events: float = 1) -> None:
        """Count the work of so many ``events`` of a replay."""
        self._left -= events * self._cost
        if self._left < 0:
            raise TrialLimitError

    def violates(self, deliveries: Iterable[Delivery], *, restored: int = 0) -> bool:
        """Return whether these events violate the property, with ``restored`` losses fewer."""
        losses = max(0, self.run.losses - restored)
        plan = replace(self.run, deliveries=tuple(deliveries), losses=losses)
        key = plan.deliveries, losses
        if key not in self._known:
            self._known[key] = self.violates_in(plan)
        return self._known[key]

    def violates_in(self, plan: Run) -> bool:
        """Return whether ``plan``, which may have another network, violates the property."""
        return self._guided(plan, {}) is not None or self._exactly(plan) is not None

    def with_stand_ins(self, stand_ins: Mapping[int, Sequence[Sample]], run: Run) -> Run | None:
        """Return ``run`` with honest nodes in place of faulty ones, if it violates the property.

        ``stand_ins`` has the answers of each of these nodes, one for each sample.
        """
        predicted = [dict(row) for row in run.predicted]
        for node, samples in stand_ins.items():
            for row, sample in zip(predicted, samples, strict=True):
                row[node] = labels_of(label_or_batch_of(sample.prediction))[0]
        answers = (Delivery(node, one) for node, own in stand_ins.items() for one in own)
        kept = tuple(
            one
            for one in run.deliveries
            if not (one.node in stand_ins and isinstance(one.event, Crash | Sample))
        )
        plan = replace(
            run,
            honest=tuple(sorted({*run.honest, *stand_ins})),
            predicted=tuple(predicted),
            deliveries=(*answers, *kept),
        )
        if run.excerpt is None or run.has_rounds:
            found = self._guided(plan, stand_ins)
        else:
            found = self._evaluated(replace(plan, deliveries=kept))
        if found is None:
            return None
        return replace(plan, deliveries=tuple(one.delivery for one in found.executed_steps))

    def _begin(self, plan: Run) -> PoqiRun:
        return PoqiRun.for_trying(plan, self._entry, counts_open_samples=self._is_open)

    def _evaluated(self, plan: Run) -> PoqiRun | None:
        """Play ``plan`` as an evaluation does, where a timer expires only if no message is left."""
        untimed = [one for one in plan.deliveries if not isinstance(one.event, Timer)]
        found = self._played_out(plan, untimed)
        # The recorded order delays the stand-ins' messages, which the evaluation might not do.
        inputs = [one for one in untimed if isinstance(one.event, Sample) or is_lie(plan, one)]
        if found is not None and self._played_out(plan, inputs) is None:
            raise TrialLimitError
        return found

    def _played_out(self, plan: Run, deliveries: Sequence[Delivery]) -> PoqiRun | None:
        ongoing = self._begin(plan)
        if not play_out(replace(plan, deliveries=tuple(deliveries)), ongoing, ()):
            raise TrialLimitError
        self.spend(ongoing.length)
        return ongoing if ongoing.violated() else None

    def _guided(self, plan: Run, stand_ins: Mapping[int, Sequence[Sample]]) -> PoqiRun | None:
        start = self._begin(plan)
        return ReplayWithStandIns(plan, start, self.spend, stand_ins).play(sys.maxsize)

    def _exactly(self, plan: Run) -> PoqiRun | None:
        ongoing = self._begin(plan)
        for delivery in plan.deliveries:
            self.spend()
            if not ongoing.take(delivery):
                break
        return ongoing if ongoing.violated() else None
