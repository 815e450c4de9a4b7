"""The fate of a recorded run under other rules: whether its events still violate a property."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from poqi_common.errors import CommandError
from poqi_common.words import counted
from poqi_core.readings import PROFILES
from poqi_core.runs.possible_events import DepartureError
from poqi_core.runs.run import Run
from poqi_traces import Trace, reason, record, replay
from poqi_traces.other_rules import NotViolatedError, with_other_rules


@dataclass(frozen=True)
class RunFate:
    """What the events of ``trace`` do under other rules.

    Attributes:
        name: the property that was judged; None if the steps were only compared.
        profile: the profile from which the other rules start.
        run: the recorded run, with the other rules.
        again: the run that they take, if it violates the property or has the same steps.
        departure: otherwise, why not.
    """

    trace: Trace
    name: str | None
    profile: str
    run: Run
    again: Trace | None
    departure: DepartureError | None

    @property
    def violated_after(self) -> int | None:
        """The number of steps after which the property is violated; None if it is not."""
        return None if self.again is None or self.name is None else self.again.steps

    def describe(self) -> Iterator[str]:
        """Yield the answer and its reason, a line each."""
        name, breach, departure = self.name, self.trace.breach, self.departure
        is_same = breach is not None and name == breach.property
        if self.again is not None:
            steps = counted(self.again.steps, "step")
            if name is None:
                yield f"nodes send and decide the same in all {steps}"
                return
            yield f"the run {'still' if is_same else 'also'} violates {name}, after {steps}"
            yield reason(self.again)
            return
        assert departure is not None
        verdict = "no longer violates" if is_same else "does not violate"
        yield "the run differs" if name is None else f"the run {verdict} {name}"
        where = f"it diverges from the trace at step {departure.step} of {self.trace.steps}: "
        yield ("" if isinstance(departure, NotViolatedError) else where) + departure.reason
        if name is not None:
            command = _spell_search(self.run, self.profile, name)
            yield "other runs may violate it" + (command and f"; to search them:\n  {command}")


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
    again, departure = None, None
    try:
        steps = replay(trace, profile=profile, readings=readings, property=name)
    except DepartureError as error:
        departure = error
    else:
        again = record(replace(run, deliveries=tuple(one.delivery for one in steps)), judged)
    return RunFate(trace, judged, profile or trace.origin.profile, run, again, departure)


def _spell_search(run: Run, profile: str, name: str) -> str:
    """Return the check of all runs with the rules and bounds of ``run``; empty if there is none."""
    from poqi.checking.requests import CheckRequest, QuestionRequest  # Slow to import.
    from poqi.checking.spelling import spell_command

    config, samples = run.config, len(run.predicted)
    if run.names is not None or config.samples != samples or profile not in PROFILES:
        return ""  # A run on real data is no case of a check.
    labels = {label for predicted in run.predicted for label in predicted.values()}
    usual = dict(PROFILES[profile].items())
    try:
        question = QuestionRequest(
            config.nodes,
            config.faults,
            properties=(name,),
            profile=profile,
            readings=tuple(
                f"{key}={it}" for key, it in config.readings.items() if it != usual[key]
            ),
            network=run.network,
            labels=len(labels) if len(labels) > 2 else None,
            fault=run.fault.name,
            losses=run.losses,
            partition=None if run.partition is None else run.partition.text(),
            samples=samples,
            views=None if config.uses_evidence else run.views,
        )
        question.build_question()
    except CommandError:  # Such as a property that only a witness can violate.
        return ""
    return spell_command(CheckRequest(question))
