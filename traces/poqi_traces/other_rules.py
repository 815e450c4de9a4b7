"""Ask a recorded run again: under other readings, on an edited core, or about another property.

The nodes get the recorded events.  States may differ from the record; only the violation counts.
Messages are translated as far as the rules change their form (:mod:`.translation`).

In lock-step rounds, the other rules may send messages that the record lacks, and that must arrive.
The record is then followed as a plan (:mod:`.playout`), with the same lies.  A deadlock is played
to its end in any network (:mod:`.deadlocks`).
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from poqi_core.node.step_outputs import Conflicted, Decided, IgnoredEvent, Rejected, Send, Undecided
from poqi_core.properties import Property
from poqi_core.readings import profile_named, with_changes
from poqi_core.runs.possible_events import DepartureError, ExecutedStep
from poqi_core.runs.run import Run
from poqi_traces.deadlocks import play_to_the_end
from poqi_traces.playout import Playout
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.text.names import in_own_names
from poqi_traces.text.steps import delivery_in_words, message_in_words
from poqi_traces.text.words import letter
from poqi_traces.trace import TraceError
from poqi_traces.translation import Translator, content_of

_MOST_STEPS = 4
"""How many times longer than the record a violation of safety under other rules can be."""


class NotViolatedError(DepartureError):
    """Nodes act as in the record up to its last step, but the property is not violated."""


class DeadlockEndedError(DepartureError):
    """A recorded deadlock, played to its end, does not violate its property.

    Attributes:
        departure: where the run first differs from the record.
        steps: the whole run.
    """

    def __init__(self, departure: DepartureError, steps: Sequence[ExecutedStep]) -> None:
        super().__init__(departure.step, departure.reason)
        self.departure, self.steps = departure, tuple(steps)


def with_other_rules(run: Run, profile: str | None, readings: Mapping[str, str]) -> Run:
    """Return ``run`` with the rules of ``profile``, or else its own, changed by ``readings``.

    Raises:
        ValueError: the rules are unknown, contradict each other, or need another network.
    """
    rules = run.config.readings if profile is None else profile_named(profile)
    changes = {name: str(value) for name, value in readings.items()}
    config = replace(run.config, readings=with_changes(rules, changes))
    if config.has_broadcast and run.network not in ("rounds", "lossy"):
        raise TraceError("these rules need lock-step rounds, which the recorded run does not have")
    if run.network == "lossy" and config.uses_evidence and not run.config.uses_evidence:
        # As in a check, the repaired protocols keep their proofs for nodes that miss a decision.
        config = replace(config, proofs=len(run.predicted))
    return replace(run, config=config)


def replay_under(
    run: Run, recorded: Sequence[ExecutedStep], entry: Property | None, *, is_inferred: bool = False
) -> tuple[ExecutedStep, ...]:
    """Take the ``recorded`` steps under the rules of ``run``, up to a violation of ``entry``.

    A step that these rules make impossible is left out, and one that they force is added.
    ``is_inferred`` says that the recorded outputs were inferred from the states in a file.

    Raises:
        DepartureError: the run does not violate ``entry``.  The error names the first step in which
            a node acts differently than in the record, or else the last step.  Without ``entry``,
            only such a step is an error.
    """
    ongoing = PoqiRun(run, [] if entry is None else [entry])
    ongoing.counts_open_samples = False
    departure = _take_recorded(ongoing, recorded, is_inferred=is_inferred, stops=True)
    if not ongoing.violated():
        if departure is not None:
            if (planned := _with_forced_steps(run, entry)) is not None:
                return tuple(planned.executed_steps)
            raise departure
        if entry is not None:
            raise NotViolatedError(len(recorded), _why_not_violated(ongoing, entry))
    return tuple(ongoing.executed_steps)


def replay_deadlock_under(
    run: Run, recorded: Sequence[ExecutedStep], entry: Property, *, is_inferred: bool = False
) -> tuple[ExecutedStep, ...]:
    """Do what :func:`replay_under` does, for a record that violates ``entry`` by never ending.

    Raises:
        DeadlockEndedError: played to its end, the run does not violate ``entry``.
        UndeterminedError: the run does not reach its end.
    """
    ongoing = PoqiRun.for_trying(run, entry)
    departure = _take_recorded(
        ongoing, recorded, is_inferred=is_inferred, stops=ongoing.ends_at_a_deadlock
    ) or NotViolatedError(len(recorded), _why_not_violated(ongoing, entry))
    whole, is_violated = play_to_the_end(run, ongoing, recorded)
    if not is_violated:
        raise DeadlockEndedError(departure, whole.executed_steps)
    return tuple(whole.executed_steps)


def _take_recorded(
    ongoing: PoqiRun, recorded: Sequence[ExecutedStep], *, is_inferred: bool, stops: bool
) -> DepartureError | None:
    """Take the possible steps, and return the first difference; ``stops`` ends at a violation."""
    run = ongoing.run
    translator = Translator(ongoing)
    departure: DepartureError | None = None
    for number, old in enumerate(recorded, 1):
        if stops and ongoing.violated():
            break
        try:
            new = ongoing.perform(translator.translate(old.delivery))
        except DepartureError as error:
            difference: str | None = f"this cannot happen now: {error.reason}"
        else:
            translator.note_messages(new)
            # A file has the conclusions of honest nodes, and only those messages that arrived.
            is_known = not is_inferred or old.delivery.node in run.honest
            difference = (
                _difference(old, new, compares_messages=not is_inferred) if is_known else None
            )
        if difference is not None and departure is None:
            reason = f"{delivery_in_words(old.delivery, run)}; {difference}"
            departure = DepartureError(number, in_own_names(reason, run))
    return departure


def _with_forced_steps(run: Run, entry: Property | None) -> PoqiRun | None:
    """Follow ``run`` as a plan up to a violation of safety; None if it has none, or no rounds."""
    if entry is None or entry.when_stuck or run.network != "rounds":
        return None
    most = _MOST_STEPS * len(run.deliveries)
    return Playout(run, PoqiRun(run, [entry]), ()).play(most)


def _deeds(step: ExecutedStep, *, with_messages: bool) -> Iterator[str]:
    """Yield what a node concludes and sends in ``step``, in words that no reading changes."""
    for output in step.outputs:
        match output:
            case Decided(sample, label):
                yield f"decides {letter(label)} for sample {sample}"
            case Rejected(view=view):
                yield f"rejects view {view}"
            case Conflicted(sample=sample):
                yield f"declares sample {sample} a conflict sample"
            case Undecided(sample=sample):
                yield f"leaves sample {sample} undecided"
            case Send(message=message) if with_messages:
                yield f"sends {message_in_words(content_of(message), step.delivery.node)}"


def _difference(old: ExecutedStep, new: ExecutedStep, *, compares_messages: bool) -> str | None:
    """Say what a node does differently than in the record; None if others see no difference."""
    node, first = old.delivery.node, new.outputs[0]
    was_ignored = any(isinstance(output, IgnoredEvent) for output in old.outputs)
    if isinstance(first, IgnoredEvent) and not was_ignored:
        return f"node {node} now ignores it: {first.reason.value}"
    before, after = ([*_deeds(one, with_messages=compares_messages)] for one in (old, new))
    changes = [f"no longer {deed}" for deed in before if deed not in after]
    changes += [f"now {deed}" for deed in after if deed not in before]
    return f"node {node} {', and '.join(changes)}" if changes else None


def _why_not_violated(ongoing: PoqiRun, entry: Property) -> str:
    """Say why a run that has taken all recorded steps does not violate ``entry``."""
    following = next(ongoing.honest_steps(), None) if entry.when_stuck else None
    if following is None:
        return f"nodes decide the same as in the trace, but {entry.name} is not violated"
    goes_on = in_own_names(delivery_in_words(following, ongoing.run), ongoing.run)
    return f"the run is not stuck where the record ends; a next step is: {goes_on}"
