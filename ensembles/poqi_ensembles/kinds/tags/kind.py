"""Tags: the models vote yes or no on each tag of each sample."""

from collections.abc import Hashable
from dataclasses import replace

import numpy as np

from poqi_ensembles.agreement.export import Results, results_of
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.agreement.vote import vote_on
from poqi_ensembles.findings.strays import without_strays
from poqi_ensembles.findings.table import list_paragraphs
from poqi_ensembles.formats.coded import text_of
from poqi_ensembles.formats.table import Table
from poqi_ensembles.kinds.aligned import AlignedAnswers
from poqi_ensembles.kinds.comparison import TruthComparison, accuracies, on_samples, true_like
from poqi_ensembles.kinds.encoding import Encoding, check_gaps, node_answers, stacked
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.tags.marks import tag_votes
from poqi_ensembles.kinds.tags.truth import select_true_tags, spell_like
from poqi_ensembles.kinds.truth import TrueLabels
from poqi_runner.votes import NodeAnswers
from poqi_runner.voting.rules import Rules


def read(aligned: AlignedAnswers) -> LoadedAnswers:
    """Encode the tags of the models, and the true ones."""
    answers, table = _encoded(aligned.job), aligned.true_table
    truth = None if table is None else _true_tags(aligned, table, answers.labels_of_sets)
    if truth is not None and truth.never_predicted:
        # A model that answers a sample votes against the true tags that no model gives.
        against = np.minimum(answers.labels.max(axis=2, keepdims=True), 0)
        answers = answers._replace(
            votes=np.dstack([answers.labels, against.repeat(len(truth.never_predicted), 2)]),
            labels_of_sets=(*answers.labels_of_sets, *truth.never_predicted),
        )
    kind = "tags" if answers.labels_of_sets else "masks"
    return LoadedAnswers(answers, aligned.sources("votes"), 2, truth, kind)


def _encoded(job: Encoding) -> NodeAnswers:
    check_gaps(job)
    marks, tags = tag_votes(job.complaints.usable(job.models), job.classes, job.complaints)
    votes = stacked(job, marks)
    # Arrays with more axes are masks, and their tags need no names.
    tags = tags or tuple(range(votes.shape[2] if len(votes.shape) == 3 else 0))
    return node_answers(job, votes, (False, True))._replace(labels_of_sets=tags)


def _true_tags(
    aligned: AlignedAnswers, table: Table, tags: tuple[Hashable, ...]
) -> TrueLabels | None:
    """Read the true marks for the models' ``tags``, followed by those that no model gives."""
    if (selected := select_true_tags(aligned, table, tags)) is None:
        return None
    true = _encoded(selected.job._replace(classes=tags))
    spelled = spell_like(tags, true.labels_of_sets)
    columns = {spelled[text_of(tag)]: index for index, tag in enumerate(true.labels_of_sets)}
    marks, known = true.labels[0], [*map(text_of, tags)]
    if not known:
        return aligned.as_labels(table, selected, marks)
    unknown = columns.keys() - known
    missed = tuple(tag for tag in columns if tag in unknown and marks[:, columns[tag]].max() > 0)
    marks = np.hstack([marks, np.minimum(marks[:, :1], 0)])
    marks = marks[:, [columns.get(tag, -1) for tag in (*known, *missed)]]
    return aligned.as_labels(table, selected, marks)._replace(never_predicted=missed)


def vote(reading: LoadedAnswers, rules: Rules) -> Agreement:
    """Let models agree on the tags of each sample."""
    result = replace(vote_on(reading.answers, rules), previews=reading.previews)
    if reading.truth is None:
        return result
    truth = true_like(result.labels, reading.truth.values).astype(np.int64)
    return replace(result, truth=truth, label_match=reading.label_match)


def compare(reading: LoadedAnswers, rules: Rules) -> TruthComparison[Agreement]:
    """Vote, and compute the shares of right votes on the tags, without the strays."""
    result = vote(reading, rules)
    if result.truth is None:
        return TruthComparison(result, paragraphs=list_paragraphs(result))
    scope = on_samples(result.truth >= 0)
    rows = accuracies(without_strays(result)[0], scope)
    return TruthComparison(result, rows, paragraphs=list_paragraphs(result))


def write(comparison: TruthComparison[Agreement], reading: LoadedAnswers) -> Results:
    """Return the table, with a column for each tag, and the other files of a vote."""
    return results_of(comparison.result)
