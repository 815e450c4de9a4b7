"""One class for each sample, from votes or scores."""

from collections.abc import Callable
from dataclasses import replace

import numpy as np

from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.agreement.export import Results, results_of
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.agreement.vote import MIXED_NUMBERINGS, vote_on
from poqi_ensembles.findings.capture import Counting
from poqi_ensembles.findings.table import about_unread
from poqi_ensembles.formats.coded import Indices
from poqi_ensembles.kinds.aligned import AlignedAnswers
from poqi_ensembles.kinds.checks import (
    agreeing_by_chance,
    doubt_about_numbers,
    warnings_about_accuracy,
)
from poqi_ensembles.kinds.classes.decisions import warnings_about_decisions
from poqi_ensembles.kinds.classes.encoding import Encoded, encoded
from poqi_ensembles.kinds.classes.evaluation import (
    KeepsSamples,
    evaluate_by_counting,
    evaluate_by_simulation,
    needs_no_messages,
)
from poqi_ensembles.kinds.classes.score_doubts import doubts_about_logits, doubts_about_sums
from poqi_ensembles.kinds.comparison import TruthComparison
from poqi_ensembles.kinds.encoding import Encoding
from poqi_ensembles.kinds.masks.kind import masks_of_arrays
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.truth import Known, true_labels
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.weights import weights_of


def read(aligned: AlignedAnswers) -> LoadedAnswers:
    """Encode votes and scores, and the true labels."""
    job = aligned.job
    encoding = encoded(job)
    reading = _with_truth(aligned, encoding)
    faults = aligned.search.request.faults
    job.complaints.warn(*doubts_about_sums(job, encoding.kinds, reading, faults))
    job.complaints.warn(*doubts_about_logits(job, encoding.kinds, reading))
    return reading


def _with_truth(aligned: AlignedAnswers, encoding: Encoded) -> LoadedAnswers:
    job, search = aligned.job, aligned.search
    kinds = {} if encoding.are_votes else {name: one.name for name, one in encoding.kinds.items()}
    usual = next(iter(kinds.values()), "votes")
    voters = {model.name: "votes" for model in search.models}
    sources = aligned.sources(usual, voters | kinds)
    votes = encoding.answers.votes
    if len(votes.shape) > 2:  # Each answer has turned out to be a whole picture.
        return masks_of_arrays(aligned, encoding.answers, sources)
    if aligned.has_schema and not isinstance(votes, SparseVotes):
        encoding = _without_other_orders(job, encoding, votes)
    answers, _, are_votes, count, ordered = encoding
    if are_votes and not (job.kind or job.classes) and (doubt := doubt_about_numbers(answers)):
        job.complaints.warn(doubt)
    count = count or max(
        2, 1 + int((votes.label if isinstance(votes, SparseVotes) else votes).max(initial=0))
    )
    truth = true_labels(search, Known.of(answers, count, ordered, are_votes=are_votes))
    if truth is not None and truth.never_predicted:
        answers = answers._replace(
            classes=(*(answers.classes or range(count)), *truth.never_predicted)
        )
    if truth is not None:
        count = max(count + len(truth.never_predicted), int(truth.values.max()) + 1)
    if search.find is not None and not search.request.usecols:
        job.complaints.warn(*warnings_about_decisions(job, search, answers, count, truth))
    return LoadedAnswers(answers, sources, count, truth)


def _without_other_orders(job: Encoding, encoding: Encoded, votes: Indices) -> Encoded:
    """Warn of models that agree only by chance; leave out those that misname."""
    odd = agreeing_by_chance(job.models, votes)
    if not odd:
        return encoding
    naming = [model for model in job.complaints.usable(job.models) if model.classes]
    if encoding.are_votes or odd != naming:
        for question in dict.fromkeys(map(_question_about_order, odd)):
            names = ", ".join(one.name for one in odd if _question_about_order(one) == question)
            job.complaints.warn(f"{names}: agrees with the others only by chance{question}")
        answers = encoding.answers._replace(agreeing_by_chance=tuple(one.name for one in odd))
        return encoding._replace(answers=answers)
    # Their names must not be put on the columns of the other models.
    for model in odd:
        job.complaints.fault(
            model,
            "names its classes, but in another order than the models without names have; "
            "name the classes in all files",
        )
    return encoded(job)


def _question_about_order(model: ModelAnswers) -> str:
    """Ask about the order of a model's samples and classes, as far as it does not name them."""
    if model.samples is None:
        return "; are its samples and classes in the same order?"
    if model.role == "scores" and not model.classes:
        return "; are its classes in the order of the others'?"
    return ""


def vote(reading: LoadedAnswers, rules: Rules) -> Agreement:
    """Let the models agree on a class for each sample."""
    return _completed(vote_on(reading.answers, rules), reading, rules)


def compare(
    reading: LoadedAnswers,
    rules: Rules,
    progress: Callable[[int], object] = lambda done: None,
    keep: KeepsSamples | None = None,
) -> TruthComparison[Agreement]:
    """Vote, and put the figures into the result's ``accuracy``, with those of simpler rules.

    If messages are simulated, ``progress`` gets the number of finished samples, and ``keep`` their
    labels.
    """
    is_counted = needs_no_messages(rules, len(reading.sources))
    result = evaluate_by_counting(reading, rules) if is_counted else None
    # Edited rules can let honest nodes differ, and only a simulation has an accuracy for each.
    if result is None or (result.run is not None and not result.run.has_one_history):
        result = evaluate_by_simulation(reading, rules, progress, keep)
    warnings = warnings_about_models(reading)
    if MIXED_NUMBERINGS in result.caveats:  # The report of a simulation prints no caveats.
        warnings += (MIXED_NUMBERINGS,)
    return TruthComparison(_completed(result, reading, rules), warnings=warnings)


def write(comparison: TruthComparison[Agreement], reading: LoadedAnswers) -> Results:
    """Return the files of a vote; its table can be joined with the user's own."""
    return results_of(comparison.result, is_brief=True)


def warnings_about_models(reading: LoadedAnswers) -> tuple[str, ...]:
    """Return warnings about unclear texts, and about models that seem to swap classes or guess."""
    answers, truth = reading.answers, reading.truth
    unread = (about_unread(answers.unreadable),) if answers.unreadable else ()
    if truth is None or isinstance(answers.votes, SparseVotes):
        return unread
    # Among the many voters who answer few samples, some would be wrong by bad luck.
    is_answered = answers.votes != ABSTAINS
    with_same_gaps: dict[bytes, list[int]] = {}
    for model in np.flatnonzero(is_answered.mean(axis=1) > 0.5).tolist():
        with_same_gaps.setdefault(is_answered[model].tobytes(), []).append(model)
    warnings: list[str] = []
    values, classes = truth.values, reading.classes
    labels = range(1, classes + 1) if truth.is_counted_from_1 else ()
    for models in with_same_gaps.values():
        names = [reading.names[model] for model in models]
        true = np.where(is_answered[models[0]], values, ABSTAINS)
        warnings += warnings_about_accuracy(
            names, answers.votes[models], true, classes, answers.classes, label_names=labels
        )
    return (*unread, *warnings)


def _completed(result: Agreement, reading: LoadedAnswers, rules: Rules) -> Agreement:
    """Add the true labels that were not known, inputs, versions, and what a bloc is judged by."""
    truth = None if reading.truth is None else reading.truth.values
    if truth is not None and result.known:
        truth = result.known.hidden_in(truth)
    return replace(
        result,
        truth=truth,
        renumbering=reading.renumbering,
        label_match=reading.label_match,
        previews=reading.previews,
        versions=reading.versions,
        caveats=(*result.caveats, *reading.caveats),
        keeps_numbers=reading.answers.keeps_numbers,
        answer_type=reading.answers.answer_type,
        agreeing_by_chance=reading.answers.agreeing_by_chance,
        counting=_counting(result, rules),
    )


def _counting(result: Agreement, rules: Rules) -> Counting | None:
    """Return how the votes were counted; None if they were simulated, or had gold labels."""
    if result.evidence is None or result.run is not None or result.known is not None:
        return None
    if result.edited_rules:  # A vote without a bloc would be counted by the shipped rules.
        return None
    counting = Counting(result.evidence.gate, None, bool(rules.independent))
    if rules.weights is None:
        return counting
    if isinstance(rules.weights, str):
        return counting._replace(weights="learned")
    return counting._replace(weights=weights_of(rules.weights, result.votes, result.node_names))
