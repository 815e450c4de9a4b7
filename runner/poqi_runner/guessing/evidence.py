"""The one check that every guess passes.

A reading needs two models or more, samples that they share, answers that vary, evidence that its
numbers are scores, and no likelier field left out.  Last, its votes are tested, in
:mod:`.result`.
"""

import re
from collections.abc import Iterable, Sequence
from functools import reduce
from typing import cast

import numpy as np

from poqi_common.words import first_of
from poqi_runner.errors import AmbiguousKindError, DataError, setting
from poqi_runner.formats.cells import are_integers, as_numbers, decimals
from poqi_runner.formats.coded import Coded, Indices, objects_of, texts_of
from poqi_runner.formats.header import is_unnamed
from poqi_runner.formats.table import Rows, Table, thinned
from poqi_runner.guessing.layout import LayoutError, Objection
from poqi_runner.guessing.result import doubts_about
from poqi_runner.guessing.samples import split_samples
from poqi_runner.guessing.statistics import compete, constant_sum, kind_of_cells
from poqi_runner.guessing.voters import (
    follows,
    has_lists,
    keys_as_voters,
    several_voters_in_a_file,
    voters_left_out,
)
from poqi_runner.kinds.assembly import Found, assembled
from poqi_runner.kinds.classes.scores import ONE_NUMBER, looked_at, sum_to
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.answers import ModelAnswers, most
from poqi_runner.reading.field_list import values_by_path
from poqi_runner.reading.names import (
    ANSWERS,
    COSTS,
    SCORES,
    ColumnRole,
    called_true,
    role_by_name,
    words_of,
)
from poqi_runner.reading.request import ReadRequest
from poqi_runner.votes import SparseVotes

_LONG_TEXT = 12
"""Number of words from which a vote is a text that states an answer, and not the answer itself."""

_FEWEST_SAMPLES = 20
"""Number of samples from which it is not chance if models never agree, or never vary."""

_COMPARED = 10_000
"""Maximum number of samples on which the models are compared."""

_MOST_MODELS = 30
"""Maximum number of models among which one is looked for that is computed from the others."""


def checked(found: Found, request: ReadRequest) -> LoadedAnswers:
    """Assemble the answers that inference has found, unless they are in doubt.

    Raises:
        LayoutError: the reading is in doubt.
        AmbiguousKindError: the answers may be of another kind, such as free texts.
    """
    table = next(table for table in found.files.tables if table.columns)
    models = [model for model in found.models if not model.fault]
    _check_texts(models, table, request.kind)
    _ask(_one_model(found, table) or _likelier_field(found, models), table)
    warnings = []
    if not request.models_in:
        warnings += _weighed(voters_left_out(found, table, request.parts[0].truth), table)
        warnings += _weighed(several_voters_in_a_file(found), table)
    if not (request.kind or request.models_in):
        _ask(_votes_as_scores(found, table), table)
    reading = assembled(found, request)
    if not (request.kind or request.classes or reading.truth):
        if doubt := _not_scores(found, models, table):
            raise AmbiguousKindError(doubt, ("probabilities", "logits", "numbers"))
    _ask(_computed_model(models) or _no_vote(found, reading, table, request.kind), table)
    if not request.models_in:
        _ask(keys_as_voters(found, table), table)
    if len(found.models) == 1:
        return reading.with_warning(f"{table.path} has only one model, so nothing is voted on")
    if not request.parts[0].sample:
        warnings += _weighed(split_samples(found, reading.samples), table)
    return with_result_checked(
        found, reduce(LoadedAnswers.with_warning, warnings, reading), request
    )


def with_result_checked(
    found: Found, reading: LoadedAnswers, request: ReadRequest
) -> LoadedAnswers:
    """Test the votes that a guess has led to, and add the warnings about them.

    Raises:
        LayoutError: the votes speak against the guess.
    """
    table = next(table for table in found.files.tables if table.columns)
    for doubt in doubts_about(found, reading, request):
        reading = reduce(LoadedAnswers.with_warning, _weighed(doubt, table), reading)
    return reading


def _ask(doubt: str, table: Table) -> None:
    if doubt:
        raise LayoutError(doubt, table)


def _weighed(doubt: Objection | None, table: Table) -> list[str]:
    """Ask about a doubt that is sure, and return the warning for another."""
    if doubt and doubt.is_sure:
        _ask(doubt.reason, table)
    return [doubt.reason] if doubt else []


def _says(words: re.Pattern[str], paths: Iterable[str]) -> bool:
    return words.search(words_of(" ".join(paths))) is not None


def _unused(found: Found, table: Table) -> list[str]:
    """Return the fields that are left out, and could have votes or the names of models."""
    return [
        name
        for name, key in found.used.items()
        if not key and role_by_name(name) not in (ColumnRole.SAMPLE, ColumnRole.TRUTH)
        if not (is_unnamed(name) and table.has_names)
        if name not in table.scalars or kind_of_cells([table.scalars[name]]) != "fraction"
    ]


def _check_texts(models: Sequence[ModelAnswers], table: Table, kind: str | None) -> None:
    """Check that votes are neither long texts nor whole rows."""
    votes = [cast("Coded", model.values) for model in models if model.role == "answer"]
    if 2 * len(votes) < len(models):
        return
    texts = [text for cells in votes[:5] for text in texts_of(cells, 50)]
    are_long = 2 * sum(len(text.split()) >= _LONG_TEXT for text in {*texts}) > len(texts) > 10
    if kind is None and are_long:
        raise AmbiguousKindError(
            f"the answers in {table.path} are long texts, of which few are equal",
            ("texts", "votes"),
        )
    if len(models) == 1 and all(text.count(",") + text.count(";") > 1 for text in texts):
        raise DataError(
            f"{table.path} has whole rows in one cell; if quotation marks hold them together, "
            f"use {setting('quotes', False)}"
        )


def _one_model(found: Found, table: Table) -> str:
    """Doubt a single model, unless the data has no place for others."""
    if len(found.models) > 1:
        return ""
    (model,), unused = found.models, _unused(found, table)
    if model.role == "answer":
        has_place = bool(unused) or (not table.has_names and len(table.columns) > 1)
        has_place = has_place or _has_lists_below(table)
    else:
        # Of two fields whose values repeat, one could name the models and one have their answers.
        columns = (table.scalars[name].coded for name in unused if name in table.scalars)
        has_place = sum(1 < len(column.values) < table.rows for column in columns) > 1
        has_place |= any(has_lists(column) for column in table.columns if column.name in unused)
    return f"{table.path} seems to have only one model" if has_place else ""


def _has_lists_below(table: Table) -> bool:
    """Return whether a document has a value for each row in nested fields that are not columns."""
    if not (table.is_file and table.document and isinstance(table.document(), dict)):
        return False
    return any("/" in path and len([*cells]) >= table.rows for path, cells in values_by_path(table))


def _votes_as_scores(found: Found, table: Table) -> str:
    """Doubt a single model whose scores are whole numbers, as the votes of several would be."""
    model, *others = found.models
    if (
        others
        or model.role != "scores"
        or not model.array.size
        or _says(SCORES, found.schemas[0].scores)
    ):
        return ""
    rows = looked_at(model.array.reshape(model.rows, -1))
    if not are_integers(rows) or constant_sum(rows):
        return ""
    return f"{table.path} seems to have only one model, but its whole numbers can be votes"


def _likelier_field(found: Found, models: Sequence[ModelAnswers]) -> str:
    """Doubt a field if another is called like answers, and has other ones for each model."""
    paths = [path for schema in found.schemas for path in schema.values]
    paths += [path for schema in found.schemas if schema.scores for path in schema.answer]
    taken = [*paths, *(model.alias for model in models)]
    if len(models) < 2 or _says(ANSWERS, taken) or _says(SCORES, taken):
        return ""
    first, *others = sorted(models, key=lambda model: -model.rows)[:5]
    names = [name for name, key in found.used.items() if not key and _says(ANSWERS, [name])]
    # In a table with columns for each model, a single such field can be the true labels.
    is_wide = len(names) > 1 and len(found.files.models) == 1 and not found.schemas[0].model
    for name in names:
        cells = first.field(name)
        if cells is None or not 1 < len(cells.used) <= max(first.rows // 2, 2):
            continue
        own = _by_sample(first, name)
        differs = any(
            own.get(sample, cell) != cell
            for model in others
            for sample, cell in _by_sample(model, name).items()
        )
        is_apart = not own.keys() & _by_sample(others[0], name)
        if (differs or is_apart or (is_wide and first.role == "scores")) and not follows(
            cells, first
        ):
            return f"the answers may be in {name}, and not in {', '.join(paths[:3])}"
    return ""


def _by_sample(model: ModelAnswers, name: str) -> dict[object, str]:
    """Return the first cells of a field in a model's table, by their samples."""
    cells = model.field(name)
    samples = texts_of(model.samples, _COMPARED) if model.samples else range(model.rows)
    return dict(zip(samples, texts_of(cells, _COMPARED) if cells else (), strict=False))


def _is_array(found: Found, table: Table) -> bool:
    """Return whether the answers are in an array, the form in which networks give their scores."""
    return table.path.suffix in (".npy", ".npz", ".pt", ".safetensors") or bool(found.used.get(""))


def _not_scores(found: Found, models: Sequence[ModelAnswers], table: Table) -> str:
    """Doubt numbers that can as well be prices, times or ratings."""
    scored = [model for model in models if model.role == "scores" and model.array.ndim == 2]
    paths = [path for schema in found.schemas for path in schema.scores]
    fields = [name for name, key in found.used.items() if key == "scores"]
    if (
        not scored
        or _says(SCORES, fields)
        or (_is_array(found, table) and not _says(COSTS, fields))
    ):
        return ""
    true = [column for name, column in table.scalars.items() if called_true([name])]
    true += found.files.truth.scalars.values() if found.files.truth else ()
    if any(len(column.coded.values) == max(scored[0].array.shape[1], 2) for column in true):
        return ""  # There are as many true labels as classes.
    is_long = any(schema.model for schema in found.schemas)
    if most(_look_like_scores(model, fields, is_long=is_long) for model in scored[:_MOST_MODELS]):
        return ""
    shown = first_of(fields or paths, 3)
    is_single = scored[0].array.shape[1] == 1
    return (
        f"each model {ONE_NUMBER if is_single else 'has numbers'} in {shown}, but nothing shows "
        "that they score classes"
    )


def _look_like_scores(model: ModelAnswers, fields: Sequence[str], *, is_long: bool) -> bool:
    rows = looked_at(model.array)
    if constant_sum(rows) or not model.complete or (rows.max() <= 0 and sum_to(1, np.exp(rows))):
        return True
    are_shares = rows.min() >= 0 and np.quantile(rows, 0.9) <= 1
    if rows.shape[1] == 1:  # With a row for each answer, any measure can lie between 0 and 1.
        return bool(are_shares and not is_long and not _says(COSTS, fields))
    if are_integers(rows) or all(_says(COSTS, [name]) for name in fields):
        return False
    if rows.min() < 0:
        return True
    return compete(rows, 0.7) if len(rows) >= _FEWEST_SAMPLES else bool(are_shares)


def _computed_model(models: Sequence[ModelAnswers]) -> str:
    """Doubt a model whose numbers are a mean of those of others, with any weights."""
    if not 2 < len(models) <= _MOST_MODELS or len({model.array.shape for model in models}) > 1:
        return ""
    numbers = np.stack([*map(_some_numbers, models)], axis=1)
    numbers = numbers[(abs(numbers) < 1e100).all(axis=1)]
    for index, model in enumerate(models if len(numbers) >= 4 * len(models) else ()):
        own, others = numbers[:, [index]], np.delete(numbers, index, axis=1)
        if are_integers(own):
            continue
        weights = np.linalg.lstsq(others, own, rcond=None)[0]
        rounding = 1.5 * 10.0 ** -min(decimals(own), decimals(others) or 6, 6)
        # Where the others agree, any model looks like their mean.
        apart = (abs(others - own) > 3 * rounding).sum(axis=0).min()
        is_mean = weights.min() > -0.01 and abs(others @ weights - own).max() <= rounding
        if is_mean and apart >= 2 * len(models):
            return f"{model.title} seems to be a mean of other models, and no model itself"
    return ""


def _some_numbers(model: ModelAnswers) -> Rows:
    """Return a model's answers to some samples in a flat array, with NaN for words."""
    cells = thinned(model.array).flat[:_COMPARED]
    if isinstance(model.values, Coded):
        return as_numbers(objects_of(texts_of(Coded(model.values.values, cells.astype(np.int64)))))
    return np.asarray(cells, np.float64)


def _compared_votes(reading: LoadedAnswers) -> tuple[Indices, Indices]:
    """Return the sample and the label of each vote, for samples that are spread over the data."""
    votes, step = reading.answers.votes, -(-reading.samples // _COMPARED)
    if isinstance(votes, SparseVotes):
        compared = votes.sample % step == 0
        return votes.sample[compared] // step, votes.label[compared].astype(np.int64)
    model, sample = np.nonzero(votes[:, ::step] >= 0)
    return sample, votes[model, sample * step].astype(np.int64)


def _no_vote(found: Found, reading: LoadedAnswers, table: Table, kind: str | None) -> str:
    """Doubt models that share no samples, never agree, never differ, or always answer the same.

    Raises:
        AmbiguousKindError: the answers may be free texts.
    """
    if len(reading.sources) < 2 or not reading.has_classes:
        return ""
    sample, label = _compared_votes(reading)
    pairs, counts = np.unique(sample + _COMPARED * label, return_counts=True)
    agreeing, shared = (
        len(np.unique(pairs[counts > 1] % _COMPARED)),
        (np.bincount(sample) > 1).sum(),
    )
    are_many, are_votes = reading.samples >= _FEWEST_SAMPLES, found.models[0].role == "answer"
    values, unused = found.schemas[0].values, _unused(found, table)
    subject = f"the models found in {table.path if len(found.files.tables) < 2 else 'these files'}"
    if len(sample) and 100 * shared <= len(np.unique(sample)) and (are_many or unused):
        return f"{subject} hardly ever answer the same sample"
    # Rows of scores are answers, even those of untrained networks.
    if are_many and are_votes and kind is None and len(found.files.tables) == 1:
        if 100 * agreeing <= shared and any(" " in str(name) for name in reading.answers.classes):
            raise AmbiguousKindError(
                f"{subject} hardly ever give the same answer, word for word", ("texts", "votes")
            )
        if 100 * agreeing <= shared:
            return f"{subject} hardly ever give the same answer"
    is_described = _says(ANSWERS, values) or _says(SCORES, found.used)
    if are_many and len(np.unique(label)) == 1 and kind is None and not is_described:
        if unused or (reading.sources[0].kind == "logits" and not _is_array(found, table)):
            return f"{subject} give one answer to all samples in {', '.join(values[:3])}"
    is_own = len(found.files.models) > 1 or (bool(found.schemas[0].model) and not is_described)
    if are_votes and unused and is_own and len(pairs) == len(np.unique(sample)):
        return f"all models have the same answers in {values[0]}, which may be the true labels"
    return ""
