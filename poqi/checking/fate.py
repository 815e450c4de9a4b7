"""The fate of a recorded run under other rules: whether its events still violate a property."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from poqi_common.errors import Exit
from poqi_common.words import counted
from poqi_core.readings import PROFILES
from poqi_core.runs.possible_events import DepartureError
from poqi_core.runs.run import Run
from poqi_traces import Trace, UndeterminedError, reason, record, replay
from poqi_traces.deadlocks import as_endless_run
from poqi_traces.other_rules import NotViolatedError, ViolationEndedError, with_other_rules


@dataclass(frozen=True)
class RunFate:
    """What the events of ``trace`` do under other rules.

    Attributes:
        name: the property that was judged; None if the steps were only compared.
        profile: the profile from which the other rules start.
        run: the recorded run, with the other rules.
        again: the run that they take, if it violates the property or has the same steps.
        departure: otherwise, why not.
        undetermined: why neither is known; None if one is.
    """

    trace: Trace
    name: str | None
    profile: str
    run: Run
    again: Trace | None
    departure: DepartureError | None
    undetermined: str | None = None

    @property
    def status(self) -> Exit:
        """The exit status of a replay that asks for this fate."""
        if self.undetermined is not None:
            return Exit.UNDETERMINED
        return Exit.OK if self.departure is None else Exit.VIOLATED

    @property
    def verdict(self) -> str:
        """What the run does, such as ``still violates agreement``."""
        name, breach = self.name, self.trace.breach
        if name is None:
            return "differs" if self.again is None else "sends and decides the same"
        if self.undetermined is not None:
            return f"unknown for {name}"
        is_same = breach is not None and name == breach.property
        if self.again is not None:
            return f"{'still' if is_same else 'also'} violates {name}"
        return f"{'no longer violates' if is_same else 'does not violate'} {name}"

    @property
    def violated_after(self) -> int | None:
        """The number of steps after which the property is violated; None if it is not."""
        return None if self.again is None or self.name is None else self.again.steps

    def describe(self) -> Iterator[str]:
        """Yield the answer and its reason, a line each."""
        name, departure = self.name, self.departure
        if self.again is not None:
            steps = counted(self.again.steps, "step")
            if name is None:
                yield f"nodes send and decide the same in all {steps}"
                return
            yield f"the run {self.verdict}, after {steps}"
            yield reason(self.again)
            return
        if departure is None:
            yield f"it is unknown whether the run violates {name}"
            yield f"{self.undetermined}"
        else:
            yield f"the run {self.verdict}"
            yield from self._describe_departure(departure)
        if name is not None:
            # Within the views that have left this answer unknown, a search would have none either.
            run = self.run if self.undetermined is None else replace(self.run, views=None)
            command = _suggest_search(run, self.profile, name)
            yield "other runs may violate it" + (command and f"; to search them:\n  {command}")

    def _describe_departure(self, departure: DepartureError) -> Iterator[str]:
        if isinstance(departure, ViolationEndedError):
            yield from self._describe_departure(departure.departure)
            yield departure.ending
            return
        where = f"it diverges from the trace at step {departure.step} of {self.trace.steps}: "
        yield ("" if isinstance(departure, NotViolatedError) else where) + departure.reason


def find_fate(
    trace: Trace,
    name: str | None,
    profile: str | None = None,
    readings: Mapping[str, str] | None = None,
) -> RunFate:
    """Replay ``trace`` with the options of :func:`poqi_traces.replay`; ``name`` is the property.

    Raises:
        ValueError: an option is unknown, or does not fit the run.
    """
    run = with_other_rules(trace.run, profile, readings or {})
    judged = trace.breach.property if name is None and trace.breach is not None else name
    again, departure, undetermined = None, None, None
    try:
        steps = replay(trace, profile=profile, readings=readings, property=name)
    except DepartureError as error:
        departure = error
    except UndeterminedError as error:
        undetermined = str(error)
    else:
        again = record(as_endless_run(run, steps), judged)
    return RunFate(
        trace, judged, profile or trace.origin.profile, run, again, departure, undetermined
    )


def _suggest_search(run: Run, profile: str, name: str) -> str:
    """Return the check of all runs with the rules and bounds of ``run``; empty if there is none."""
    from poqi.checking.follow_ups import suggest_check  # Slow to import.
    from poqi_checker.question import Question, properties_named

    config, samples = run.config, len(run.predicted)
    if run.names is not None or config.samples != samples or profile not in PROFILES:
        return ""  # A run on real data is no case of a check.
    labels = {label for predicted in run.predicted for label in predicted.values()}
    has_all_views = config.uses_evidence or run.views == config.conflict_after
    try:
        question = Question(
            config.nodes,
            config.faults,
            config.readings,
            run.network,
            labels=max(len(labels), Question.labels),
            samples=samples,
            views=None if has_all_views else run.views,
            properties=properties_named([name]),
            fault=run.fault,
            losses=run.losses,
            partition=run.partition,
        )
    except ValueError:  # Such as a property that only a witness can violate.
        return ""
    return suggest_check(profile, question, name).command
