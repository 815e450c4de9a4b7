"""Read files of class votes, or of free-text answers from language models."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from poqi.answers.accepted_types import GivenAnswers, as_cells
from poqi.answers.refusals_and_thoughts import is_sentence
from poqi.answers.texts_with_options import choose_options
from poqi.answers.texts_without_options import read_free_texts, stated_answer
from poqi.answers.votes_or_scores import read_answers
from poqi.command_line.errors import with_options
from poqi.evaluating.evaluated_votes import as_outputs
from poqi_runner.data_errors import DataError
from poqi_runner.models_and_labels.outputs import Outputs, OutputsPlan, StoredOutputs
from poqi_runner.models_and_labels.true_labels import TrueLabels
from poqi_runner.table_layouts.column_roles import ColumnRole


def votes_in(
    stored: StoredOutputs, truth: TrueLabels | None, plan: OutputsPlan, first: int | None
) -> tuple[Outputs, TrueLabels | None]:
    """Convert stored votes to one-hot scores, so that votes and scores are evaluated alike.

    ``first`` is the number of leading samples to keep; None keeps all.

    Returns:
        ``(outputs, labels)``, where ``labels`` is None if the true labels are unknown.

    Raises:
        DataError: models have different samples, or a vote or label is not valid.
    """
    refusals = [] if plan.classes or plan.kind == "texts" else _refusals(stored, truth)
    names = np.array([*stored.label_names, None], dtype=np.object_)
    names[[stored.label_names.index(text) for text in refusals]] = None
    labels = [stored.labels(number, slice(None)) for number in range(len(stored.models))]
    nodes = {one.name: as_cells(names[own]) for one, own in zip(stored.models, labels, strict=True)}
    given, classes = GivenAnswers(nodes, are_named=True), plan.classes
    samples: Sequence[str] = stored.sample_axis.names
    true = None
    if truth is not None:
        known = (*stored.label_names, *truth.never_predicted)
        true = [known[label] for label in truth.values.tolist()]
    try:
        if classes:
            given = choose_options(given, classes).given
        elif plan.kind == "texts":
            given, classes, _ = read_free_texts(given)
        read = read_answers(given, "votes", classes, samples)
        outputs, numbered = as_outputs(read, [*nodes], true, first)
    except ValueError as error:
        raise DataError(f"{plan.paths[0]}: {with_options(str(error))}") from None
    outputs = replace(
        outputs,
        sources=tuple(
            source._replace(path=one.path)
            for source, one in zip(outputs.sources, stored.models, strict=True)
        ),
        left_out=stored.left_out,
        columns={
            name: role for name, role in stored.columns.items() if role is not ColumnRole.CLASS
        },
        warnings=(
            *stored.warnings,
            *(
                f"{text[:60]!r} counts as no answer; if it is a label, name them all with --classes"
                for text in refusals[:1]
            ),
            *map(with_options, outputs.warnings),
        ),
        layouts=stored.layouts,
        other_files=stored.other_files,
    )
    if numbered is None or truth is None:
        return outputs, None
    return outputs, truth._replace(values=numbered.values, never_predicted=())


def _refusals(stored: StoredOutputs, truth: TrueLabels | None) -> list[str]:
    """Return the texts with which language models refused to answer.

    A text that is the true label of some sample does not count as a refusal.
    """
    true = () if truth is None else truth.values
    return [
        text
        for number, text in enumerate(stored.label_names)
        if is_sentence(text) and not stated_answer(text) and number not in true
    ]
