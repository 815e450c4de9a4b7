"""The check that a replay suggests: all runs with the network, faults and bounds of a trace."""

from dataclasses import replace
from typing import NamedTuple

from poqi.checking.follow_ups import suggest_check
from poqi_checker.instance import QuestionError
from poqi_checker.provable import obstacle_to_agreement
from poqi_checker.question import ORDERED, Question, properties_named
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.readings import PROFILES
from poqi_core.runs.faults_and_networks import NONE
from poqi_core.runs.run import Run
from poqi_traces import Order, Trace


class TraceCheck(NamedTuple):
    """A command, and each way in which it departs from the trace.

    Attributes:
        changes: a phrase with its reason for each, such as "in rounds, as ...".
    """

    command: str
    changes: tuple[str, ...]


def suggest_trace_check(
    trace: Trace, run: Run, profile: str, name: str, *, is_undetermined: bool
) -> TraceCheck | None:
    """Return the check of the property ``name`` in all runs like ``run``; None if there is none.

    ``run`` is that of ``trace`` with other rules, which start from ``profile``.
    ``is_undetermined`` says that its replay has no answer within the bounds of the trace.
    """
    if run.names is not None or run.config.samples != len(run.predicted) or profile not in PROFILES:
        return None  # A run on real data is no case of a check.
    try:
        question, other_bounds = _keep_bounds(
            _build_question(run, name), trace.run, run, is_undetermined=is_undetermined
        )
    except ValueError:  # Such as a property that only a witness can violate.
        return None
    question, other_network = _keep_order(question, trace.order)
    check = suggest_check(profile, question, name)
    if check.runs.network != question.network:
        other_network = "under partial synchrony, as no check in the trace's network can confirm it"
    return TraceCheck(check.command, tuple(filter(None, (other_network, other_bounds))))


def _build_question(run: Run, name: str) -> Question:
    """Return the question about ``run``, with the default views and ballots."""
    config = run.config
    labels = {label for predicted in run.predicted for label in predicted.values()} - {ABSTAINS}
    # By default a check has exactly f faulty nodes.
    has_usual_count = run.fault == NONE or len(run.faulty) == config.faults
    return Question(
        config.nodes,
        config.faults,
        config.readings,
        run.network,
        byzantine=None if has_usual_count else run.faulty,
        labels=max(len(labels), Question.labels),
        samples=len(run.predicted),
        properties=properties_named([name]),
        fault=run.fault,
        losses=run.losses,
        partition=run.partition,
    )


def _keep_bounds(
    question: Question, recorded: Run, run: Run, *, is_undetermined: bool
) -> tuple[Question, str]:
    """Return ``question`` with the views or ballots of the trace; or as it is, with the reason."""
    former, config = recorded.config, run.config
    if former.has_ballots:
        unit, bound, usual = "ballots", run.ballots, question.ballots_a_sample
    elif not former.uses_evidence:
        usual = former.conflict_after if config.uses_evidence else config.conflict_after
        unit, bound = "views", (recorded if config.uses_evidence else run).views
    else:
        return question, ""  # The broadcast has neither.
    if bound is None or bound == usual:
        return question, ""
    dropped = f"without the trace's bound on {unit}"
    if config.readings.agree_on != former.readings.agree_on:
        return question, f"{dropped}, as these rules have no {unit}"
    if is_undetermined and bound < usual:
        return question, f"{dropped}, which leaves the answer unknown"
    if config.has_ballots and obstacle_to_agreement(question) is None:
        return question, f"{dropped}, which would rule out the proof"
    if config.has_ballots:
        return replace(question, ballots=bound), ""
    return replace(question, views=bound), ""


def _keep_order(question: Question, order: Order) -> tuple[Question, str]:
    """Return ``question`` in the network ``ordered`` if the trace is; or as it is, and why."""
    if order is Order.ANY:
        return question, ""
    if order is Order.LOST:
        return question, "in rounds, as the shrunk trace no longer promises a common order"
    try:
        return replace(question, network=ORDERED), ""
    except QuestionError:
        return question, f"in rounds, as --network {ORDERED} cannot check it under these rules"
