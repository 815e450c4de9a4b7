"""Check that a guess has found the voters: it leaves out few, and gives no file extra votes.

Each test returns its doubt, or "".
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from math import comb

from poqi_common.words import first_of
from poqi_runner.formats.coded import Coded, are_distinct, texts_of
from poqi_runner.formats.table import Column, Table
from poqi_runner.guessing.statistics import agreement_of_models, argmax_of, kind_of_cells, one_hot
from poqi_runner.guessing.votes import columns_that_vote, votes_in
from poqi_runner.kinds.assembly import Found
from poqi_runner.kinds.checks import SIGNIFICANT
from poqi_runner.reading.answers import ModelAnswers, most
from poqi_runner.reading.names import called_true, marks_right_answers

_COMPARED_ROWS = 10_000
"""Maximum number of rows in which a field is compared with a model's answers."""

_COMPARED_COLUMNS = 200
"""Maximum number of unused columns that are examined."""

_COLLISIONS = 12
"""Number of equal pairs of cells that chance would give, from which their absence is by design."""

_NARROW = 12
"""Number of columns up to which a table is searched for two that name its rows."""

_FEW_LABELS = 20
"""Number of distinct words up to which cells such as ``a,b,a`` are votes, and not sentences."""


def voters_left_out(found: Found, table: Table) -> str:
    """Doubt the models of a table if more of its columns could vote, and are left out.

    A few liars can agree better than the honest models, so no score may settle this.
    """
    models = [model for model in found.models if not model.fault]
    if len(found.files.models) > 1 or not models or any(part.model for part in found.schemas):
        return ""
    columns = _possible_voters(found, table, models)
    if len(columns) <= len(models):
        return ""
    # Flags such as "smoker" share their values too, but they do not agree.  In a table that is too
    # short to show this, they must agree less than the models do.
    least = SIGNIFICANT
    votes = [model.values for model in models[:40] if isinstance(model.values, Coded)]
    if len(votes) > 1:
        least = min(least, agreement_of_models(one_hot(votes)))
    groups = columns_that_vote(
        {name: {*texts_of(own, 1000)} - {""} for name, own in columns.items()}
    )
    left_out = [
        name
        for group in groups
        if agreement_of_models(one_hot([columns[name] for name in group[:40]])) >= least
        for name in group
    ]
    if len(left_out) <= len(models):
        return ""
    return (
        f"the models in {table.path} may be {first_of(left_out, 5)}, and not only "
        f"{first_of([model.name for model in models], 5)}"
    )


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


def several_voters_in_a_file(found: Found) -> str:
    """Doubt a file with several models, if as many other files have one each.

    Otherwise a single liar could outvote all others by writing more columns.
    """
    counts = Counter(model.path for model in found.models if model.path)
    have_several = [count > 1 for count in counts.values()]
    if not any(have_several) or most(have_several):
        return ""
    ((path, count),) = counts.most_common(1)
    return (
        f"{path} would have {count} of the {len(found.models)} votes, and other files one each; "
        "if it has so many models, give it a part of its own in the schema"
    )
