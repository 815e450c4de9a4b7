"""Ask a recorded run again: under other readings, on an edited core, or about another property.

The nodes get the recorded events.  States may differ from the record; only the violation counts.
Messages are translated as far as the rules change their form (:mod:`.translation`).

The other rules may need messages and timers that the record lacks.  So the record is also followed
as a plan, with the same lies, and played to its end.  :mod:`.safety` judges that run for a
violation of safety, and :mod:`.deadlocks` for a deadlock.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from poqi_core.config import Config
from poqi_core.node.step_outputs import Conflicted, Decided, IgnoredEvent, Rejected, Send, Undecided
from poqi_core.properties import Property
from poqi_core.readings import profile_named, with_changes
from poqi_core.runs.possible_events import DepartureError, ExecutedStep
from poqi_core.runs.run import Run
from poqi_traces.deadlocks import play_to_the_end
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.safety import describe_end, has_unreachable_start, play_to_a_violation
from poqi_traces.text.names import in_own_names
from poqi_traces.text.steps import delivery_in_words, message_in_words
from poqi_traces.text.words import letter
from poqi_traces.trace import TraceError
from poqi_traces.translation import Translator, content_of


class NotViolatedError(DepartureError):
    """Nodes act as in the record up to its last step, but the property is not violated."""


class ViolationEndedError(DepartureError):
    """A recorded run, played to its end, does not violate the property.

    Attributes:
        departure: where the run first differs from the record.
        steps: the whole run.
        ending: how that run ends, in words.
    """

    def __init__(self, departure: DepartureError, whole: PoqiRun) -> None:
        super().__init__(departure.step, departure.reason)
        self.departure, self.steps = departure, tuple(whole.executed_steps)
        self.ending = describe_end(whole)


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
    return replace(run, config=config, views=_views_under(config, run))


def _views_under(config: Config, run: Run) -> int | None:
    """Return the bound on views under ``config``; all views up to a conflict remain all."""
    # The reading says what the recorded rules did, even if ``conflict_after`` is edited now.
    reading = run.config.readings.conflict_after
    recorded = reading if isinstance(reading, int) else run.config.nodes
    if run.views is None or run.views < recorded or config.conflict_after == recorded:
        return run.views
    return config.conflict_after


def replay_under(
    run: Run,
    recorded: Sequence[ExecutedStep],
    entry: Property | None,
    *,
    is_inferred: bool = False,
    was_violated: bool = False,
) -> tuple[ExecutedStep, ...]:
    """Take the ``recorded`` steps under the rules of ``run``, up to a violation of ``entry``.

    A step that these rules make impossible is left out.  For a property of safety, the run is then
    played out if a node has acted differently, or if the property ``was_violated`` in the record.
    ``is_inferred`` says that the recorded outputs were inferred from the states in a file.

    Raises:
        DepartureError: the run does not violate ``entry``.  The error names the first step in which
            a node acts differently than in the record, or else the last step.  Without ``entry``,
            only such a step is an error.
        UndeterminedError: the run is played out, and does not reach its end.
    """
    ongoing = PoqiRun(run, [] if entry is None else [entry])
    ongoing.counts_open_samples = False
    departure = _take_recorded(ongoing, recorded, is_inferred=is_inferred, stops=True)
    if entry is None and departure is not None:
        raise departure
    if entry is None or ongoing.violated():
        return tuple(ongoing.executed_steps)
    has_changed = was_violated or departure is not None
    departure = departure or NotViolatedError(len(recorded), _why_not_violated(ongoing, entry))
    if entry.when_stuck or not has_changed or has_unreachable_start(run):
        raise departure
    whole = play_to_a_violation(run, entry, recorded)
    if not whole.violated():
        raise ViolationEndedError(departure, whole)
    return tuple(whole.executed_steps)


def replay_deadlock_under(
    run: Run, recorded: Sequence[ExecutedStep], entry: Property, *, is_inferred: bool = False
) -> tuple[ExecutedStep, ...]:
    """Do what :func:`replay_under` does, for a record that violates ``entry`` by never ending.

    Raises:
        ViolationEndedError: played to its end, the run does not violate ``entry``.
        UndeterminedError: the run does not reach its end.
    """
    ongoing = PoqiRun.for_trying(run, entry)
    departure = _take_recorded(
        ongoing, recorded, is_inferred=is_inferred, stops=ongoing.ends_at_a_deadlock
    ) or NotViolatedError(len(recorded), _why_not_violated(ongoing, entry))
    whole, is_violated = play_to_the_end(run, ongoing, recorded)
    if not is_violated:
        raise ViolationEndedError(departure, whole)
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
