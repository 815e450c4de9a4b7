"""The one check that every guess passes, and the one rule for when PoQI asks.

PoQI asks if the guess is in doubt.  A doubt with a second reading comes before one without.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import reduce
from pathlib import Path
from typing import cast

import numpy as np

from poqi_common.words import first_of, joined
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.errors import AmbiguousKindError
from poqi_ensembles.formats.cells import are_integers, as_numbers, decimals
from poqi_ensembles.formats.coded import Coded, objects_of, texts_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Rows, Table, thinned
from poqi_ensembles.guessing.axes import fields_as_samples, longer_field
from poqi_ensembles.guessing.layout import LayoutError
from poqi_ensembles.guessing.left_out import truth_left_out, voters_alike
from poqi_ensembles.guessing.named_truth import is_rival_task
from poqi_ensembles.guessing.predictions import prediction_passed_over
from poqi_ensembles.guessing.rivals import crowd_in, has_key_pair, other_fields
from poqi_ensembles.guessing.samples import other_keys
from poqi_ensembles.guessing.shared_names import different_names
from poqi_ensembles.guessing.statistics import (
    compete,
    constant_sum,
    kind_of_cells,
    pooled_votes,
)
from poqi_ensembles.guessing.unanimous import votes_passed_over
from poqi_ensembles.guessing.voters import (
    all_doubled,
    doubtful_voters,
    has_lists,
    kappa_of,
    ranked_columns,
    ranked_models,
    raw_voters,
    several_voters_in_a_file,
    two_series,
    voters_left_out,
    without,
)
from poqi_ensembles.guessing.votes_in_ids import votes_beside_guess
from poqi_ensembles.kinds.assembly import Found, assembled
from poqi_ensembles.kinds.checks import (
    SOME_SAMPLES,
    doubt_about_numbers,
    kappa,
    share_of_others,
    some_votes,
)
from poqi_ensembles.kinds.classes.scores import ONE_NUMBER, kind_of, looked_at, sum_to
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.column_copies import find_differing
from poqi_ensembles.reading.doubts import Doubt, Rival, Topic, doubts_among
from poqi_ensembles.reading.names import (
    ANSWERS,
    COSTS,
    MEASURES,
    SCORES,
    ColumnRole,
    are_called_voters,
    called_true,
    describes_answers,
    has_answers,
    is_bookkeeping,
    is_prediction,
    is_step,
    judges_answers,
    names_classes_or_steps,
    role_by_name,
    says,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import without_common_words
from poqi_runner.errors import DataError, setting

_LONG_TEXT = 12
"""Number of words from which a vote is a text that states an answer, and not the answer itself."""

_FEWEST_SAMPLES = 20
"""Number of samples from which it is not chance if models never agree, or never vary."""

_MOST_MODELS = 30
"""Maximum number of models among which one is looked for that is computed from the others."""

_RARE = 0.1
"""Share of the votes for other labels than the most frequent one, up to which votes hardly vary."""

_DISSENT = 1 / 3
"""That share, up to which voters beside steady ones only dissent."""


def checked(found: Found, request: ReadRequest) -> LoadedAnswers:
    """Assemble the answers that inference has found, unless they are in doubt.

    Raises:
        LayoutError: there is a second reading, or nothing to vote on.
        AmbiguousKindError: the answers may be of another kind, such as free texts.
    """
    table = next(table for table in found.files.tables if table.columns)

    def weighed(remarks: Iterable[str | None]) -> Iterator[str]:
        for remark in filter(None, remarks):
            if not isinstance(remark, Doubt) or not (remark.rivals or remark.is_fatal):
                yield remark
            elif remark.is_fatal or not all(
                is_rival_task(r, found, request) for r in remark.rivals
            ):
                raise question_about(remark, found)

    is_open = not request.usecols
    warnings = [*weighed(_about_fields(found, table, request) if is_open else ())]
    reading = assembled(found, request)
    if is_open:
        warnings += weighed([raw_voters(found, reading.find_models(request.crashed))])
        warnings += weighed(_about_answers(found, reading, table, request))
    if not request.parts[0].sample:
        warnings += weighed(other_keys(found, reading.samples))
        warnings += weighed(different_names(found, reading))
    return reduce(LoadedAnswers.with_warning, warnings, reading)


def question_about(doubt: Doubt, found: Found) -> LayoutError:
    """Return the error that offers the rivals of a guess, and then the guess itself."""
    table = next(table for table in found.files.tables if table.columns)
    guess = [] if doubt.is_fatal else [Rival("as guessed", found.schemas)]
    return LayoutError(doubt, table, [*doubt.rivals[:5], *guess])


def _about_fields(found: Found, table: Table, request: ReadRequest) -> Iterator[str | None]:
    """Yield what speaks against the choice of the fields that vote."""
    models = [model for model in found.models if not model.fault]
    _check_texts(models, table, request.kind)
    voters = [model for model in models if model.role == "answer"]
    steady, (samples, labels) = _steady_voters(voters), pooled_votes(voters)
    fields = [name for name, key in found.used.items() if key == "answer"]
    shown = first_of(fields, 3)
    share = share_of_others(labels) if len(labels) >= _FEWEST_SAMPLES else 1
    # A status such as "rejected" can be more frequent, but then the voters do not agree on it.
    is_noise = share <= 3 * _RARE and not kappa(samples, labels)
    is_steady = bool(steady) or share <= _RARE or is_noise
    yield ranked_columns(found, table) if request.kind != "texts" else None
    yield prediction_passed_over(found, request)
    yield votes_beside_guess(found, table, request) or votes_passed_over(found, table, request)
    if not request.models_in:
        yield _crowd(found, table)
    yield _one_model(found, table, request)
    # A rare class is ordinary in a field called "label", or in one like "verdict" that agrees.
    is_label = all(role_by_name(name) is ColumnRole.LABEL for name in fields)
    is_rare = bool(fields) and not steady and (is_label or (says(ANSWERS, fields) and not is_noise))
    may_be_status = is_steady and not (is_rare and is_label)
    rivals = [*other_fields(found, 2 * share_of_others(labels))] if may_be_status else []
    if rivals := [one for one in rivals if not is_rare or _has_choices(one.schemas[0])]:
        yield Doubt(f"the votes in {shown} hardly vary, but another field does", rivals)
    if not request.models_in:
        yield voters_left_out(found, table, request.parts[0].truth, is_steady=is_steady)
        yield several_voters_in_a_file(found)
    if len(found.files.tables) == 1 and not any(part.model for part in found.schemas):
        yield two_series(models)
        yield from doubtful_voters(found, table)
    if (
        steady
        and not request.models_in
        and (_may_have_other_answers(found, table) or _may_vote_alone(voters, steady))
    ):
        yield Doubt(f"most voters never vary: {first_of(steady, 5)}; they may not be models")
    elif is_noise and share <= _RARE and _may_have_other_answers(found, table):
        yield Doubt(f"the votes in {shown} hardly vary; they may not be the answers")


def _has_choices(schema: Schema) -> bool:
    """Return whether a reading takes its votes from lists, as tools for labelling write them."""
    return bool(schema.tags) or schema.values[0].endswith("/0")


def _about_answers(
    found: Found, reading: LoadedAnswers, table: Table, request: ReadRequest
) -> Iterator[str | None]:
    """Yield what speaks against the answers that the fields have given."""
    models = [model for model in found.models if not model.fault]
    if not (request.kind or request.classes or reading.truth):
        if doubt := _not_scores(found, models, table):
            raise AmbiguousKindError(doubt, ("probabilities", "logits", "numbers"))
    if len(found.files.tables) == 1 and not any(part.model for part in found.schemas):
        yield from voters_alike(found, reading, table, request)
    yield fields_as_samples(found, reading, table) or longer_field(found, reading, table)
    yield scores_without_sum(found, reading, request)
    yield ranked_models(found, reading)
    yield all_doubled(found, reading.copies)
    yield _computed_model(found, models)
    yield _no_vote(found, reading, table, request.kind)
    if not doubts_among(reading.answers.warnings, *Topic):  # These would know the cause better.
        yield from truth_left_out(found, reading, table, request)
    if len(found.models) == 1:
        yield f"{table.path} has only one model, so nothing is voted on"


def _steady_voters(models: Sequence[ModelAnswers]) -> list[str]:
    """Return the voters that never vary, if most do not.  Few answers show nothing."""
    votes = {one.name: pooled_votes([one])[1] for one in sorted(models, key=lambda m: -m.rows)[:40]}
    votes = {name: own for name, own in votes.items() if 2 * len(own) >= _FEWEST_SAMPLES}
    steady = [name for name, own in votes.items() if not share_of_others(own)]
    return steady if 2 * len(steady) > len(votes) > 1 else []


def _crowd(found: Found, table: Table) -> Doubt | None:
    """Doubt models in columns, if other columns form a table of tasks by workers.

    Patients by visits form one too.  But there the models in a row agree about as well as the rows
    of a task do, and so the guess is offered first.
    """
    if any(part.model or part.role != "answer" for part in found.schemas):
        return None
    columns = table.scalars
    voters = [name for name, key in found.used.items() if key == "answer" and name in columns]
    if (crowd := crowd_in(columns, voters)) is None:
        # The numbers of tasks and workers can pass for votes.
        is_lone = len(found.files.models) == 1 < len(voters)
        if is_lone and has_key_pair(columns, voters) and not kappa_of(table, voters):
            return Doubt(f"{table.path} may have a row for each answer", is_fatal=True)
        return None
    doubt = f"{table.path} may have a row for each {crowd.worker} and {joined(crowd.task)}"
    # A column that never differs within a task has its true label, and is not a voter.
    agreed = kappa_of(table, [name for name in voters if crowd.agreement.get(name, 0) < 1])
    if len(found.files.models) > 1:
        agreed = max(agreed, kappa(*pooled_votes(found.models)))
    best = max((crowd.agreement[name] for name in crowd.answers if name in voters), default=0)
    if 2 * agreed < best or not (agreed or best):
        return Doubt(doubt, [*crowd.rivals(found.files)])
    # The rows of batches form a table too, also with their classes if these are sorted.
    keys = [crowd.worker, *crowd.task]
    is_of_loop = any(is_step(key) or names_classes_or_steps(key) for key in keys)
    if not best or is_of_loop or called_true(keys):
        return None
    return Doubt(doubt, [Rival("as guessed", found.schemas), *crowd.rivals(found.files)])


def _unused(found: Found, table: Table) -> list[str]:
    """Return the fields that are left out, and could have votes or the names of models."""
    return [
        name
        for name, key in found.used.items()
        if not key and role_by_name(name) not in (ColumnRole.SAMPLE, ColumnRole.TRUTH)
        if not (is_unnamed(name) and table.has_names)
        if name not in table.scalars or kind_of_cells([table.scalars[name]]) != "fraction"
    ]


def _may_have_other_answers(found: Found, table: Table) -> bool:
    """Return whether an unused field varies, and is more than a text or a label of each sample."""
    is_wide = len(found.files.tables) == 1 and not any(part.model for part in found.schemas)
    samples, texts = max(model.rows for model in found.models), []
    coded = (model.values for model in found.models[:40] if isinstance(model.values, Coded))
    votes = {text for own in coded for text in texts_of(own, 200)} - {""}
    for name in _unused(found, table):
        column = table.scalars.get(name)
        if column and is_wide and called_true([name]) and not votes.isdisjoint(column.texts.values):
            continue
        if column is None or 1 < len(column.texts.values) <= samples / 2:
            return True
        if len(column.texts.values) > 1 and not is_bookkeeping(name):
            texts.append(name)
    if is_wide:
        return len(texts) > 1 and (are_called_voters(texts) or kappa_of(table, texts) > 0)
    return any(has_answers(name) or find_differing(found.models, path_of(name)) for name in texts)


def _may_vote_alone(voters: Sequence[ModelAnswers], steady: Sequence[str]) -> bool:
    """Return whether the voters that vary can be the only models, as beside counters of 0.

    They then agree, are too many for liars, and stand out by their names or by their dissent.
    """
    others = [one for one in voters[:40] if one.name not in steady]
    samples, labels = pooled_votes(others)
    if len(others) <= max(most_faults(len(voters)), 1) or not kappa(samples, labels):
        return False
    are_named = are_called_voters([one.name for one in others]) and not are_called_voters(steady)
    return are_named or share_of_others(labels) > _DISSENT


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


def _one_model(found: Found, table: Table, request: ReadRequest) -> Doubt | None:
    """Doubt a single model, unless the data has no place for others."""
    if len(found.models) > 1:
        return None
    (model,), unused = found.models, _unused(found, table)
    doubt = f"{table.path} seems to have only one model"
    if model.role == "answer":
        has_place = bool(unused) or (not table.has_names and len(table.columns) > 1)
        has_place = has_place or any(other_fields(found))
    else:
        # Of two fields whose values repeat, one could name the models and one have their answers.
        columns = (table.scalars[name].coded for name in unused if name in table.scalars)
        has_place = sum(1 < len(column.values) < table.rows for column in columns) > 1
        has_place |= any(has_lists(column) for column in table.columns if column.name in unused)
    is_said = request.kind or request.models_in or says(SCORES, found.schemas[0].scores)
    if model.role == "scores" and model.array.size and not is_said:
        rows = looked_at(model.array.reshape(model.rows, -1))
        if are_integers(rows) and not constant_sum(rows):
            rival = Rival("if they are votes", keys=Schema(kind="votes"))
            return Doubt(f"{doubt}, but its whole numbers can be votes", [rival])
    return Doubt(doubt, is_fatal=True) if has_place else None


def _is_array(found: Found, table: Table) -> bool:
    """Return whether the answers are in an array, the form in which networks give their scores."""
    return table.path.suffix in (".npy", ".npz", ".pt", ".safetensors") or bool(found.used.get(""))


def _not_scores(found: Found, models: Sequence[ModelAnswers], table: Table) -> str:
    """Doubt numbers that can as well be prices, times or ratings."""
    scored = [model for model in models if model.role == "scores" and model.array.ndim == 2]
    paths = [path for schema in found.schemas for path in schema.scores]
    fields = [name for name, key in found.used.items() if key == "scores"]
    is_array = _is_array(found, table) and not says(COSTS, fields)
    is_measure = most(
        one.array.shape[1] == 1 and np.ptp(looked_at(one.array)) > 1 for one in scored
    )
    if not scored or (is_array and not is_measure) or says(SCORES, fields):
        return ""
    true = [column for name, column in table.scalars.items() if called_true([name])]
    true += found.files.truth.scalars.values() if found.files.truth else ()
    if any(len(column.coded.values) == max(scored[0].array.shape[1], 2) for column in true):
        return ""  # There are as many true labels as classes.
    is_long = any(schema.model for schema in found.schemas)
    if most(_look_like_scores(model, fields, is_long=is_long) for model in scored[:_MOST_MODELS]):
        return ""
    shown = first_of(fields or paths, 3) or "its file"
    is_single = scored[0].array.shape[1] == 1
    return (
        f"each model {ONE_NUMBER if is_single else 'has numbers'} in {shown}, but nothing shows "
        "that they score classes"
    )


def scores_without_sum(found: Found, reading: LoadedAnswers, request: ReadRequest) -> Doubt | None:
    """Doubt that columns such as ``prob`` and ``confidence`` are classes, if they do not add up."""
    some = [model for model in found.models if not model.fault][:_MOST_MODELS]
    if (
        request.kind
        or request.classes
        or not all(one.role == "scores" and one.array.ndim == 2 for one in some)
    ):
        return None
    if not most(one.complete and one.classes and _lacks_sum(one) for one in some):
        return None
    names = [*map(str, next(one.classes for one in some if one.classes))]
    if reading.truth and not any(map(describes_answers, without_common_words(names))):
        return None  # The true labels test this reading.
    likeliest = sorted(names, key=lambda name: not says(SCORES, [name]) or says(MEASURES, [name]))
    rivals = [Rival(f"if only {name} has scores", usecols=(name,)) for name in likeliest]
    doubt = f"{first_of(names, 5)} are read as classes, but their scores do not add up to 1"
    return Doubt(doubt, rivals if len(rivals) <= 3 else ())


def _lacks_sum(model: ModelAnswers) -> bool:
    if are_integers(looked_at(model.array)):  # Counts need no sum.
        return False
    with suppress(DataError):  # Such a model has no vote.
        return bool(kind_of(model.array, None).doubt)
    return False


def _look_like_scores(model: ModelAnswers, fields: Sequence[str], *, is_long: bool) -> bool:
    rows = looked_at(model.array)
    if constant_sum(rows) or not model.complete or (rows.max() <= 0 and sum_to(1, np.exp(rows))):
        return True
    are_shares = rows.min() >= 0 and np.quantile(rows, 0.9) <= 1
    if rows.shape[1] == 1:  # With a row for each answer, any measure can lie between 0 and 1.
        return bool(are_shares and not is_long and not says(COSTS, fields))
    if are_integers(rows) or all(says(COSTS, [name]) for name in fields):
        return False
    if rows.min() < 0:
        return True
    return compete(rows, 0.7) if len(rows) >= _FEWEST_SAMPLES else bool(are_shares)


def _computed_model(found: Found, models: Sequence[ModelAnswers]) -> Doubt | None:
    """Doubt a model whose numbers are a mean of those of others, with any weights.

    A model can well lie between two close ones, as in a search for a penalty.  Only a mean of three
    or more that do not follow from each other is likelier than that.
    """
    if not 2 < len(models) <= _MOST_MODELS or len({model.array.shape for model in models}) > 1:
        return None
    numbers = np.stack([*map(_some_numbers, models)], axis=1)
    numbers = numbers[(abs(numbers) < 1e100).all(axis=1)]
    for index, model in enumerate(models if len(numbers) >= 4 * len(models) else ()):
        own, others = numbers[:, [index]], np.delete(numbers, index, axis=1)
        if are_integers(own):
            continue
        weights = np.linalg.lstsq(others, own, rcond=None)[0].ravel()
        rounding = 1.5 * 10.0 ** -min(decimals(own), decimals(others) or 6, 6)
        # Where the others agree, any model looks like their mean.
        apart = (abs(others - own) > 3 * rounding).sum(axis=0).min()
        is_mean = weights.min() > -0.01 and abs(others @ weights - own.ravel()).max() <= rounding
        if not is_mean or apart < 2 * len(models):
            continue
        doubt = f"{model.title} seems to be a mean of other models, and no model itself"
        name = model.alias or found.files.place_of(model.path or Path(model.name))
        parts = others[:, weights > 0.02]
        least = np.linalg.svd(parts, compute_uv=False).min(initial=np.inf) / len(parts) ** 0.5
        is_between = parts.shape[1] < 3 or least < max(rounding, 0.02 * own.std())
        guess = [Rival("as guessed", found.schemas)] if is_between else []
        return Doubt(doubt, [*guess, without(found, name)] if model.alias or model.path else ())
    return None


def _some_numbers(model: ModelAnswers) -> Rows:
    """Return a model's answers to some samples in a flat array, with NaN for words."""
    cells = thinned(model.array).flat[:SOME_SAMPLES]
    if isinstance(model.values, Coded):
        return as_numbers(objects_of(texts_of(Coded(model.values.values, cells.astype(np.int64)))))
    return np.asarray(cells, np.float64)


def _no_vote(found: Found, reading: LoadedAnswers, table: Table, kind: str | None) -> Doubt | None:
    """Doubt models that share no samples, never agree, or never differ.

    Raises:
        AmbiguousKindError: the answers may be free texts.
    """
    if len(reading.sources) < 2 or not reading.has_classes:
        return None
    sample, label = some_votes(reading.answers.votes)
    pairs, counts = np.unique(sample + SOME_SAMPLES * label, return_counts=True)
    agreeing = len(np.unique(pairs[counts > 1] % SOME_SAMPLES))
    shared = (np.bincount(sample) > 1).sum()
    are_many, are_votes = reading.samples >= _FEWEST_SAMPLES, found.models[0].role == "answer"
    values, unused = found.schemas[0].values, _unused(found, table)
    subject = f"the models found in {table.path if len(found.files.tables) < 2 else 'these files'}"
    if len(sample) and 100 * shared <= len(np.unique(sample)) and (are_many or unused):
        return Doubt(f"{subject} hardly ever answer the same sample", is_fatal=True)
    # Rows of scores are answers, even those of untrained networks.
    is_lone = are_many and are_votes and kind is None and len(found.files.tables) == 1
    if is_lone and 100 * agreeing <= shared:
        doubt = f"{subject} hardly ever give the same answer"
        if any(" " in str(name) for name in reading.answers.classes):
            raise AmbiguousKindError(f"{doubt}, word for word", ("texts", "votes"))
        if doubt_about_numbers(reading.answers):
            raise AmbiguousKindError(doubt, ("numbers",))
        return Doubt(doubt, is_fatal=True)
    is_described = says(ANSWERS, values) or says(SCORES, found.used)
    if are_many and len(np.unique(label)) == 1 and not (kind or is_described or are_votes):
        doubt = f"{subject} give one answer to all samples in {', '.join(values[:3])}"
        if reading.sources[0].kind == "logits" and not _is_array(found, table):
            raise AmbiguousKindError(doubt, ("logits", "numbers"))
        if unused:
            return Doubt(doubt)
    is_own = len(found.files.models) > 1 or (bool(found.schemas[0].model) and not is_described)
    if are_votes and unused and is_own and len(pairs) == len(np.unique(sample)):
        doubt = f"all models have the same answers in {values[0]}"
        rivals = [*other_fields(found, takes_texts=True)]
        if not is_prediction(values[0]):
            return Doubt(f"{doubt}, which may be the true labels", rivals)
        if not any(judges_answers(one.schemas[0].values[0]) for one in rivals):
            rivals = rivals and [Rival("as guessed", found.schemas), *rivals]
        return Doubt(f"{doubt}, but not in other fields", rivals) if rivals else None
    return None
