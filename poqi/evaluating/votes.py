"""Bring votes back from the one-hot scores of a simulation; warn about missing and odd ones."""

from collections.abc import Iterator
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from poqi_core import Config
from poqi_core.readings import Readings
from poqi_runner.answers.texts import about_unread
from poqi_runner.answers.votes import SparseVotes
from poqi_runner.loading.checks import warnings_about_accuracy
from poqi_runner.loading.outputs import LoadedAnswers, Outputs, VoteOutputs
from poqi_runner.simulation.aggregation import labels_or_abstentions
from poqi_runner.simulation.evaluation import Evaluation
from poqi_runner.voting.certainty import evidence_of_nodes
from poqi_runner.voting.result import Agreement


def predicted_classes(outputs: Outputs) -> NDArray[np.int64]:
    """Return each model's class for each sample, or -1 if none; shape (models, samples)."""
    found = labels_or_abstentions(outputs.vectors)
    return outputs.scores.classes_at(found) if isinstance(outputs, VoteOutputs) else found


def warnings_about_missing_votes(reading: LoadedAnswers, readings: Readings) -> Iterator[str]:
    """Yield a warning if votes are missing and the protocol does not support abstentions."""
    if readings.agree_on != "label":
        return
    # Equal scores alone are worth no warning: the paper says what becomes of them.
    is_told = reading.answers.scores is None or "no vote" in "".join(reading.answers.warnings)
    if is_told and (reading.answers.labels < 0).any():
        yield (
            "the published protocol has no abstention, so missing answers count as votes for the "
            "first class; to count them as missing, add --profile hardened"
        )


def all_warnings(reading: LoadedAnswers) -> tuple[str, ...]:
    """Return the reader's warnings, and those about models that seem to swap classes or guess."""
    answers, truth = reading.answers, reading.truth
    found = answers.warnings
    if answers.unreadable:
        found += (about_unread(answers.unreadable),)
    if truth is None or isinstance(answers.votes, SparseVotes):
        return found
    # A model that answers few samples is not worse than chance for that.
    active = np.flatnonzero((answers.votes >= 0).mean(axis=1) > 0.5)
    names, votes = [reading.names[model] for model in active], np.maximum(answers.votes[active], 0)
    return found + warnings_about_accuracy(
        names, votes, truth.values, reading.classes, answers.classes
    )


def warnings_about_first(first: int | None, reading: LoadedAnswers) -> Iterator[str]:
    """Yield a warning if the user has asked for the ``first`` samples, and they lack classes."""
    if first is None or reading.truth is None:
        return
    present = len(np.unique(reading.truth.values))
    if present < max(reading.classes, 2):
        of_all = f" of the {reading.classes:,} classes" if present < reading.classes else " class"
        yield (
            f"the true labels of the first {first:,} samples have only {present:,}{of_all}, and "
            "the figures say nothing about others; for all samples, leave out --samples"
        )


def with_all_classes(evaluation: Evaluation, outputs: Outputs) -> Evaluation:
    """Restore the data set's original class numbers in an evaluation.

    To save memory, votes with many classes are evaluated on only a few classes per sample,
    renumbered from 0.
    """
    if not isinstance(outputs, VoteOutputs):
        return evaluation
    scores, agreed = outputs.scores, evaluation.agreed
    return replace(
        evaluation,
        classes=outputs.total_classes,
        agreed=agreed._replace(labels=scores.classes_at(agreed.labels)),
        signed=scores.classes_at(evaluation.signed),
    )


def agreement_of(outputs: Outputs, evaluation: Evaluation) -> Agreement:
    """Convert an evaluation to an ``Agreement``, which provides the certainty of each label."""
    settings, agreed = evaluation.settings, evaluation.agreed
    config = Config(outputs.nodes, settings.assumed_faults, settings.readings)
    return Agreement(
        labels=agreed.labels,
        votes=predicted_classes(outputs),
        histories={},
        disagreements=np.flatnonzero(np.array(agreed.decided_by) == "disagreement"),
        faulty=settings.faulty_nodes,
        decided_by=agreed.decided_by,
        nodes=outputs.names,
        classes=outputs.class_names,
        samples=outputs.sample_names,
        evidence=evidence_of_nodes(config, evaluation.signed),
    )
