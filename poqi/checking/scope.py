"""The ``Scope`` sentence: which nodes, network and faults a search has covered."""

from poqi_checker.budget import STOP_REASONS
from poqi_checker.instance import pattern_text
from poqi_checker.poqi_protocol.evidence import agreement_is_proved
from poqi_checker.poqi_protocol.planner.verdicts import QuestionResult
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_core.readings import PROFILES
from poqi_traces.text.words import node_names

_ASSUMED = "; what the search assumes of the rules, such as symmetry, was tested on random events"
"""What limits every ``holds``: the tests in ``poqi_protocol/assumptions`` are not exhaustive."""


def scope_of(profile: str, question: Question, answer: QuestionResult) -> str:
    """Return a sentence that says which runs a search has covered."""
    holds = any(result.verdict is Verdict.HOLDS for result in answer.results)
    return f"Scope: {_extent(answer)} {subject_of(profile, question)}{_ASSUMED * holds}."


def subject_of(profile: str, question: Question) -> str:
    """Describe the runs that a question covers: protocol, network, predictions and faults."""
    taken = PROFILES[profile]
    changes = "".join(
        f", {name}={value}"
        for name, value in question.readings.items()
        if value != taken.value(name)
    )
    return (
        f"profile {profile}{changes}, N={question.nodes} with quorums for f={question.faults}, "
        f"{_network(question)}, {_predictions_and_faults(question)}, {_bounds(question)}"
    )


def _bounds(question: Question) -> str:
    """Describe the bounds: the number of samples, and of views or ballots per sample."""
    views = question.views_a_sample
    conflict = " (up to a conflict)" if views == question.config.conflict_after else ""
    each = f"{counted(views, 'view')} a sample{conflict}"
    if question.config.has_ballots:
        each = f"{counted(question.ballots_a_sample, 'ballot')} a sample"
    if agreement_is_proved(question):
        length, proof = each, "Dolev and Strong, 1983"
        if question.config.has_ballots:
            length, proof = "any number of ballots", "poqi prove"
        each = (
            f"{length}; honest nodes agree on a set of predictions, which is proved for every N "
            f"and f ({proof}), and the search covers what follows from each set"
        )
        if question.config.has_ballots:
            each += "; with --ballots 1 it also covers how they agree"
    return f"{counted(question.samples, 'sample')} from view 0, {each}"


def _network(question: Question) -> str:
    match question.network:
        case "asynchronous":
            return "asynchronous network (the paper assumes synchrony)"
        case "rounds":
            return "network of lock-step rounds (the synchrony that the paper assumes)"
    partition = question.partition
    besides = "" if partition is None else f" besides the partition {partition.text()}"
    return f"lock-step rounds with at most {counted(question.losses, 'message')} lost{besides}"


def _extent(answer: QuestionResult) -> str:
    """Return the opening words of the ``Scope`` sentence, which say how far the search got.

    For a complete search, the words are "every run of".
    """
    if answer.exhausted is None:
        return "every run of"
    reached = f", every run of fewer than {answer.covered} steps was checked"
    return (
        f"{answer.finished} of {answer.instances} cases were finished when "
        f"{STOP_REASONS[answer.exhausted]}{reached if answer.covered else ''}, of"
    )


def _predictions_and_faults(question: Question) -> str:
    if question.predictions is not None:
        patterns = ", ".join(pattern_text(pattern) for pattern in question.predictions)
        swept = f"predictions {patterns}"
    else:
        every = "random" if question.drawn else "all"
        bounded = (question.adversary_labels, question.adversary_evidence) != (None, None)
        of = _labels(question.labels) if bounded else f"up to {question.labels} labels"
        swept = f"{every} predictions of {of}"
    adjective = question.fault.adjective
    if question.sweeps_placements:
        every = "random choices" if question.drawn else "every choice"
        name = f"{every} of {counted(question.faults, f'{adjective} node')}"
    elif question.placements == ((),):
        return f"{swept}, no faulty node"
    else:
        name = f"{node_names(question.placements[0])} {adjective}"
    return f"{swept}, {name}{_lies(question)}"


def _lies(question: Question) -> str:
    if not question.fault.forges:
        return f" ({question.fault.meaning})"
    labels, evidence = question.adversary_labels, question.adversary_evidence
    are_numbers = question.config.decides_numbers
    if question.predictions is not None and labels is None:
        named = {label for row in question.predictions for label in row if label is not None}
        if len(named) <= max(named) or are_numbers:
            # Name the exact count: liars can also use unpredicted labels, such as B between A and
            # C.
            labels = next(question.instances()).labels
    more = "two labels" if are_numbers else "one label"
    bound = f"{more} more than honest nodes use" if labels is None else _labels(labels)
    if evidence is not None:
        bound += f" and {counted(evidence, 'set')} of predictions"
    return f", any lies, with {bound}"


def _labels(count: int) -> str:
    """Return words such as "the 3 lowest labels"."""
    return "the lowest label" if count == 1 else f"the {count} lowest labels"
