"""Check that a guess has found the voters: it leaves out few, and gives no file extra votes."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import combinations
from math import comb

from poqi_common.words import first_of
from poqi_runner.errors import setting
from poqi_runner.formats.coded import Coded, are_distinct, text_of, texts_of
from poqi_runner.formats.table import Column, Table
from poqi_runner.guessing.layout import Objection
from poqi_runner.guessing.statistics import agreement_of_models, argmax_of, kind_of_cells, one_hot
from poqi_runner.guessing.votes import are_shared, columns_that_vote, votes_in
from poqi_runner.kinds.assembly import Found
from poqi_runner.kinds.checks import SIGNIFICANT
from poqi_runner.reading.answers import ModelAnswers, most
from poqi_runner.reading.names import are_called_voters, called_true, marks_right_answers
from poqi_runner.reading.spelling import series_of

_COMPARED_ROWS = 10_000
"""Maximum number of rows in which a field is compared with a model's answers."""

_COMPARED_COLUMNS = 200
"""Maximum number of unused columns that are examined."""

_COLLISIONS = 12
"""Number of equal pairs of cells that chance would give, from which their absence is by design."""

_NARROW = 12
"""Number of columns up to which a table is searched for two that name its rows."""

_FEWEST_MODELS = 3
"""Number of models that are read, with a warning, beside more columns that could vote."""

_FEW_LABELS = 20
"""Number of distinct words up to which cells such as ``a,b,a`` are votes, and not sentences."""


def voters_left_out(found: Found, table: Table, truth: str | None) -> Objection | None:
    """Doubt the models of a table if more of its columns could vote, and are left out.

    A few liars can agree better than the honest models, so no score may settle this.  What liars
    cannot choose does: the true labels, whose column the user may name as ``truth``, and the names.
    """
    models = [model for model in found.models if not model.fault]
    if len(found.files.models) > 1 or not models or any(part.model for part in found.schemas):
        return None
    columns = _possible_voters(found, table, models)
    if len(columns) <= len(models):
        return None
    # Flags such as "smoker" share their values too, but they do not agree.  In a table that is too
    # short to show this, they must agree less than the models do.
    least = SIGNIFICANT
    votes = [model.values for model in models[:40] if isinstance(model.values, Coded)]
    if len(votes) > 1:
        least = min(least, agreement_of_models(one_hot(votes)))
    groups = columns_that_vote(
        {name: {*texts_of(own, 1000)} - {""} for name, own in columns.items()}
    )
    true = _true_labels(found, table, truth)
    if any(_share_labels(true, {*texts_of(own, 1000)}) for own in votes):
        groups = [
            group
            for group in groups
            if any(_share_labels(true, {*texts_of(columns[name], 1000)}) for name in group)
        ]
    chosen = [name for name, key in found.used.items() if key in ("answer", "scores", "number")]
    if are_called_voters(chosen):
        groups = [group for group in groups if any(are_called_voters([name]) for name in group)]
    left_out = [
        name
        for group in groups
        if agreement_of_models(one_hot([columns[name] for name in group[:40]])) >= least
        for name in group
    ]
    if len(left_out) <= len(models):
        return None
    doubt = (
        f"the models in {table.path} may be {first_of(left_out, 5)}, and not only "
        f"{first_of([model.name for model in models], 5)}"
    )
    # Three columns that vote alike, beside features with other names, are an ordinary test set.
    are_alike = {*map(series_of, chosen)} & {*map(series_of, left_out)}
    if len(models) < _FEWEST_MODELS or are_alike or are_called_voters(left_out):
        return Objection(doubt)
    return Objection(f"{doubt}; if so, list all with {setting('answer')}", is_sure=False)


def _true_labels(found: Found, table: Table, truth: str | None) -> list[set[str]]:
    """Return the values of each column that has true labels by its name or by its file."""
    unused = [name for name, key in found.used.items() if not key]
    names = [truth] if truth else called_true(unused)
    columns = [table.scalars[name] for name in names if name in table.scalars]
    columns += found.files.truth.scalars.values() if found.files.truth else ()
    return [{*texts_of(votes_in(column), 1000)} for column in columns]


def _share_labels(true: Iterable[set[str]], answers: set[str]) -> bool:
    own = {text.casefold() for text in answers} - {""}
    return any(are_shared(own, own & {text.casefold() for text in labels}) for labels in true)


def _possible_voters(
    found: Found, table: Table, models: Sequence[ModelAnswers]
) -> dict[str, Coded]:
    """Return the votes in the unused columns that have no other evident purpose."""
    scalars = table.scalars
    unused = [name for name, key in found.used.items() if not key and name in scalars]
    named = {*called_true(unused), *filter(marks_right_answers, unused)}
    scored = [model for model in models[:40] if model.role == "scores"]
    columns = {
        name: votes_in(scalars[name])
        for name in unused[:_COMPARED_COLUMNS]
        if name not in named and kind_of_cells([scalars[name]]) not in ("fraction", "nothing")
    }
    # Beside scores, a column with a model's best class is not a further voter.
    return {
        name: cells
        for name, cells in columns.items()
        if len(cells.values) > 1 and not any(_is_best_class(cells, model) for model in scored)
    }


def _is_best_class(cells: Coded, model: ModelAnswers) -> bool:
    return model.rows == len(cells.codes) and follows(cells, model)


def follows(cells: Coded, model: ModelAnswers) -> bool:
    """Return whether a field nearly always has the same cell beside the same answer of a model."""
    head = model.array[:_COMPARED_ROWS]
    answers = head if model.role == "answer" else argmax_of(head.reshape(len(head), -1))
    pairs = Counter(zip(answers.ravel().tolist(), cells.codes.tolist(), strict=False))
    usual = {answer: count for (answer, _), count in reversed(pairs.most_common())}
    return sum(usual.values()) >= 0.95 * pairs.total()


def has_lists(column: Column) -> bool:
    """Return whether the cells can be lists of votes, such as ``[1, 0, 1]`` or ``yes,no,yes``."""
    if column.labels is not None or len(column.shape) > 2:
        return False
    cells = map(
        str, column.cells[:1000].tolist() if column.shape[1:] else column.coded.values[:1000]
    )
    lists = [re.findall(r"[^\s,;|\'\"()\[\]{}]+", cell) for cell in cells]
    labels = {label for own in lists for label in own}
    # Two voters at least must have given the same answer somewhere.
    has_repeats = any(len({*own}) < len(own) for own in lists)
    is_varied = len({*map(tuple, lists)}) > 1
    return len(labels) <= _FEW_LABELS and has_repeats and is_varied


def keys_as_voters(found: Found, table: Table) -> str:
    """Doubt voters of which one, with another column, names the rows, as a worker and a task do."""
    if len(found.files.models) > 1 or any(part.model for part in found.schemas):
        return ""
    voters = [name for name, key in found.used.items() if key == "answer" and name in table.scalars]
    if len(voters) < 2 or len(found.models) != len(voters):
        return ""
    pair = next((pair for pair in key_pairs(table.scalars) if {*pair} & {*voters}), None)
    if pair is None:
        return ""
    if (
        agreement_of_models(one_hot([votes_in(table.scalars[name]) for name in voters]))
        > SIGNIFICANT
    ):
        return ""
    return (
        f"{pair[0]} and {pair[1]} together name each row of {table.path}, so it may have a row for "
        "each answer"
    )


def key_pairs(
    columns: Mapping[str, Column], collisions: int = _COLLISIONS
) -> Iterator[tuple[str, str]]:
    """Yield the pairs of columns whose values repeat, but never together, in a narrow table.

    ``collisions`` is the least number of repetitions that chance would give.
    """
    if len(columns) > _NARROW:
        return
    heads = {name: _first_cells(column) for name, column in columns.items()}
    counts = {name: len(own.used) for name, own in heads.items()}
    repeating = [name for name, own in heads.items() if 1 < counts[name] <= len(own.codes) / 2]
    for one, other in combinations(repeating, 2):
        pairs = heads[one].codes * len(heads[other].values) + heads[other].codes
        by_chance = comb(len(pairs), 2) / (counts[one] * counts[other])
        if by_chance >= collisions and are_distinct(pairs):
            yield one, other


def _first_cells(column: Column) -> Coded:
    """Encode only the first cells of a column, which can have millions."""
    held = column.held
    if isinstance(held, Coded):
        return held.take(slice(_COMPARED_ROWS))
    return Coded.of(held[:_COMPARED_ROWS])


def several_voters_in_a_file(found: Found) -> Objection | None:
    """Doubt a file with several models, if as many other files have one each.

    Otherwise a single liar could outvote all others by writing more columns.  If each of them
    answers like a model of its own, a warning is enough.
    """
    counts = Counter(model.path for model in found.models if model.path)
    have_several = [count > 1 for count in counts.values()]
    if not any(have_several) or most(have_several):
        return None
    ((path, count),) = counts.most_common(1)
    doubt = f"{path} would have {count} of the {len(found.models)} votes, and other files one each"
    models = [model for model in found.models if not model.fault]
    inside = [_answers_by_sample(model) for model in models if model.path == path][:_NARROW]
    outside = [_answers_by_sample(model) for model in models if model.path != path][:_NARROW]
    are_own = all(one != other for one, other in combinations(inside, 2))
    if are_own and all(any(_agree(one, other) for other in outside) for one in inside):
        return Objection(
            f"{path} has {count} of the {len(found.models)} votes, and other files one each; the "
            "guarantees count each as a model of its own",
            is_sure=False,
        )
    return Objection(f"{doubt}; if it has so many models, give it a part of its own in the schema")


def _answers_by_sample(model: ModelAnswers) -> dict[str, str]:
    """Return a model's first votes, or its best classes, by the names of their samples."""
    if isinstance(model.values, Coded):
        answers = texts_of(model.values, _COMPARED_ROWS)
    else:
        head = model.array[:_COMPARED_ROWS]
        best = argmax_of(head.reshape(len(head), -1)).tolist() if head.size else []
        answers = [text_of(model.classes[n] if n < len(model.classes) else n) for n in best]
    names = (
        texts_of(model.samples, _COMPARED_ROWS) if model.samples else map(str, range(model.rows))
    )
    return dict(zip(names, answers, strict=False))


def _agree(one: Mapping[str, str], other: Mapping[str, str]) -> bool:
    """Return whether two models give the same answer more often than chance would have it."""
    pairs = [(answer, other[name]) for name, answer in one.items() if answer and other.get(name)]
    first, second = (Counter(pair[side] for pair in pairs) for side in (0, 1))
    by_chance = sum(count * second[answer] for answer, count in first.items())
    return len(pairs) * sum(ours == theirs for ours, theirs in pairs) > 1.2 * by_chance
