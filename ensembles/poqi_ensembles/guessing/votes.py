"""Layouts of votes without scores: which columns vote, and which only describe the samples.

Models share a vocabulary of answers, such as cat and dog.  A column such as age or subject has
values that no other column has, so it does not vote, whatever its name.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain, combinations
from string import ascii_lowercase

import numpy as np

from poqi_ensembles.formats.cells import is_missing
from poqi_ensembles.formats.coded import Coded, are_distinct, texts_of
from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Column, Table, thinned
from poqi_ensembles.guessing.layout import (
    LayoutError,
    SharedColumns,
    TableLayout,
    paths_of,
    pattern_for,
)
from poqi_ensembles.guessing.statistics import agreement_of_models, one_hot
from poqi_ensembles.kinds.checks import SIGNIFICANT
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.names import (
    ALL_LABELS,
    COMPUTED,
    MODEL_LABELS,
    called_true,
    has_answers,
    has_options,
    is_model,
    is_name,
    is_prediction,
    marks_right_answers,
    names_classes_or_steps,
    names_samples,
    role_by_name,
    true_columns,
    without_letter_y,
    words_of,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import (
    are_consecutive,
    are_consecutive_in_any_order,
    series_of,
    without_common_parts,
)

ONLY_LABELS = "labels without numbers"
"""The description that the user sees for a table that has labels but no scores."""

_MOST_MODELS = 100
"""Number of full columns, and of distinct values, above which they are measurements like pixels."""

_MANY = 20
"""Number of rows above which labels must repeat, and of answers above which they vary widely."""

_FEW_MODELS = 9
"""Number of columns up to which they are rather models than samples, if the rows have no names."""

_FEW_SAMPLES = 7
"""Number of contested samples above which a column that is always the majority is suspect."""

_LONG_TABLE = 10_000
"""Number of rows above which the names of columns settle that each row has one answer."""

_MOST_COMPARED = 30
"""Maximum number of columns of which all pairs are compared."""


def can_be_answers(name: str, shared: SharedColumns) -> bool:
    """Return whether a column may contain a model's answers, judging by its name and values.

    A column with a different text in each row contains sample names instead.
    """
    role = role_by_name(name)
    if is_model(name) or (role is not None and role not in MODEL_LABELS):
        return False
    labels, rows = len(shared.texts(name)), max(one.rows for one in shared.group)
    rows = rows if rows > _MANY else sum(one.rows for one in shared.group)
    if not 1 < labels <= max(2, rows // 2 if rows > _MANY else rows):
        return False
    return role in MODEL_LABELS or (name not in shared.equal_columns and labels < max(rows, 3))


def are_shared(
    answers: Collection[str], common: Collection[str], *, are_free: bool = False
) -> bool:
    """Return whether a column has enough answers in common with other columns to be a model.

    ``answers`` are the column's distinct answers, and ``common`` the subset that also occurs in
    other columns.  At least half of the answers must be in ``common``.  A tenth suffices if there
    are more than 20 answers, or if they are free text (``are_free``).
    """
    few = len(answers) <= _MANY and not are_free
    return 0 < len(answers) <= len(common) * (2 if few else 10)


def columns_that_vote(
    texts: Mapping[str, Collection[str]], *, are_free: bool = False
) -> list[list[str]]:
    """Return groups of at least two columns that have answers in common, and so can be models.

    ``are_free`` is True if the answers are free text.  Then single words are compared instead of
    whole answers.
    """
    answers = {name: frozenset(map(str.casefold, own)) for name, own in texts.items()}
    if are_free:
        answers = {
            name: frozenset(re.findall(r"[^\W\d_]+", " ".join(own)))
            for name, own in answers.items()
        }
    known = Counter(text for own in answers.values() for text in own)
    # Thousands of columns can have only a few distinct sets of answers, which are compared once.
    # The groups are in the order of their last columns.
    groups: list[set[frozenset[str]]] = []
    for own in reversed(dict.fromkeys(reversed(answers.values()))):
        if not are_shared(own, {text for text in own if known[text] > 1}, are_free=are_free):
            continue
        near = [
            group
            for group in groups
            if any(
                are_shared(min(own, one, key=len), own & one, are_free=are_free) for one in group
            )
        ]
        groups = [group for group in groups if group not in near]
        groups.append({own}.union(*near))
    voters = ([name for name, own in answers.items() if own in group] for group in groups)
    return [names for names in voters if len(names) > 1]


def cells_of(column: Column) -> list[str]:
    """Return up to 1,000 cells of a column in lower case, and "" for each missing one."""
    rows = thinned(np.arange(column.shape[0]))
    texts = texts_of(column.some(rows))
    return ["" if is_missing(text) else text.casefold() for text in texts]


def _agreement(rows: Sequence[Sequence[str]]) -> float:
    """Return the share of the pairs of filled cells in a row that are equal."""
    counts = [[*Counter(filter(None, row)).values()] for row in rows]
    equal = sum(count * (count - 1) for row in counts for count in row)
    return equal / max(sum(sum(row) * (sum(row) - 1) for row in counts), 1)


def have_votes(columns: Sequence[Column], least: int) -> bool:
    """Return whether at least ``least`` columns share their answers, and two often agree."""
    cells = {one.name: cells_of(one) for one in columns}
    for group in columns_that_vote({name: {*own} - {""} for name, own in cells.items()}):
        rows = [[*filter(None, row)] for row in zip(*map(cells.__getitem__, group), strict=True)]
        several = [row for row in rows if len(row) > 1]
        if len(group) >= least and 2 * sum(len({*row}) < len(row) for row in several) > len(
            several
        ):
            return True
    return False


def _compared_columns(name: str, shared: SharedColumns) -> tuple[str, ...]:
    """Find two columns that are equal in exactly the rows where the column ``name`` is true.

    For example, a column ``correct`` is true where the columns ``answer`` and ``label`` are equal.
    Return the names of the two columns, or () if there is no such pair.
    """
    if (
        len(shared.cell_kinds) > _MOST_COMPARED
        or len(shared.group[0].scalars[name].texts.values) > 2
    ):
        return ()
    marks = {text.casefold() for text in shared.texts(name)}
    if marks not in ({"true", "false"}, {"1", "0"}):
        return ()
    cells = {
        key: np.array(
            [cell for table in shared.group for cell in cells_of(table.scalars[key])], object
        )
        for key in shared.cell_kinds
    }
    others = [key for key, own in cells.items() if marks.isdisjoint(own)]
    is_true = np.isin(cells[name], ("true", "1"))
    pairs = combinations(others, 2)
    return next((p for p in pairs if ((cells[p[0]] == cells[p[1]]) == is_true).all()), ())


def layouts_of_labels(
    table: Table, names: Collection[str], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the possible layouts of a table in which the columns ``names`` may have votes.

    There are three kinds of layout: one model per column, one model per row, or all answers in a
    single column.

    Raises:
        LayoutError: it is unclear which columns vote.
    """
    options = shared.options
    if options.models_in == "rows":
        samples = options.usecols or _samples_in_columns(table, shared)
        yield _with_rows_of_models(table, samples, shared)
        return
    if options.usecols:
        if chosen := [name for name in table.scalars if name in options.usecols]:
            yield _in_columns(table, chosen)
        return
    compared = {name: _compared_columns(name, shared) for name in names}
    candidates = _candidates(table, compared, shared)
    whole = [name for name in candidates if shared.cell_kinds[name] != "fraction"]
    groups = _groups_of_voters(table, whole, candidates, shared)
    may_be_one_column = not groups
    for group in groups:
        true = _true_among(group, table, compared, shared)
        layout = _layout_of_group(table, group, true, shared)
        if layout is None:
            continue
        yield layout
        # A lone table must show by itself where the models are.
        if layout.voters and shared.tables == 1 and options.models_in is None:
            yield from _alternatives(table, layout.voters, layout, shared)
        # Either of two columns may be the true labels, so also try each on its own.
        if len(layout.voters) == 2 and table.is_file and not (true or layout.facts):
            may_be_one_column = True
    # In a lone table, only the name of another column outweighs two that share their answers.
    if groups and shared.tables == 1:
        voters = {*chain(*groups)}
        whole = [name for name in whole if name in voters or _is_called_answers(name)]
    for layout in _in_one_column(table, whole or candidates, shared) if may_be_one_column else ():
        yield layout._replace(is_unlikely=True)


def _candidates(
    table: Table, compared: Mapping[str, Sequence[str]], shared: SharedColumns
) -> list[str]:
    """Return those keys of ``compared`` that can be votes or true labels."""
    if len(table.scalars) == 1:
        return [*compared]
    options = shared.options
    said = (options.label_col, options.index_col, options.models_in, *shared.bystanders)
    # "correct" is mostly a flag, but "correct answer" has the true labels.
    flags = {*filter(marks_right_answers, compared)} - {*called_true(compared)}
    return [
        name
        for name, pair in compared.items()
        if name not in said and name not in flags and not pair
        if shared.cell_kinds[name] != "nothing" and not has_options(name)
        if not _is_sample_key(name, table)
    ]


def _is_sample_key(name: str, table: Table) -> bool:
    """Return whether a column's header, or the lack of one among others, marks sample names."""
    if not is_unnamed(name):
        return names_samples(name)
    return table.has_names and (names_samples(name) or name == table.columns[0].name)


def _groups_of_voters(
    table: Table, whole: Sequence[str], candidates: Sequence[str], shared: SharedColumns
) -> list[list[str]]:
    """Return the groups of columns that can each be all models; none for a long table."""
    if shared.options.model_col is not None or _has_row_for_each_answer(table):
        return []
    groups = _models_in_columns(table, whole, candidates, shared)
    voters = [name for group in groups for name in group]
    # A column such as "judge" names the models, unless it votes like the others.
    if any(is_model(name) and name not in voters for name in table.scalars):
        return []
    if len(voters) > table.rows:
        return [voters]  # Each row can be a model, and each column a sample.
    return groups


def _true_among(
    group: Sequence[str], table: Table, compared: Mapping[str, Sequence[str]], shared: SharedColumns
) -> list[str]:
    """Return the columns of a group that have the true labels: by name, or as equal in all files.

    Raises:
        LayoutError: one of them has the true labels, and it is unclear which.
    """
    true = true_columns(without_letter_y(group))
    # A script can write the true labels twice, the second time as class_name.
    true += [
        name
        for name in group
        if name not in true and names_classes_or_steps(name) and not is_prediction(name)
        if _equals_one_of(name, true, table)
    ]
    true = true or [name for name in group if name in shared.equal_columns]
    if not (true or shared.options.label_col or shared.label_count):
        _ask_for_true_labels(table, group, compared)
    return true


def _equals_one_of(name: str, others: Sequence[str], table: Table) -> bool:
    cells = cells_of(table.scalars[name])
    return any(cells == cells_of(table.scalars[other]) for other in others)


def _layout_of_group(
    table: Table, group: Sequence[str], true: Sequence[str], shared: SharedColumns
) -> TableLayout | None:
    """Return the layout in which a group's columns vote; None if they are measurements."""
    columns = table.scalars
    models = [name for name in group if name not in true] or group
    labels = frozenset[str]().union(*map(shared.texts, group))
    # Hundreds of full columns with hundreds of values are rather pixels than a crowd.
    is_large = min(len(models), len(labels)) > _MOST_MODELS
    if is_large and shared.options.kind is None and table.is_file:
        if "" not in cells_of(columns[models[0]]):
            return None
    look_like_votes = _are_words(labels, table) or _are_often_equal(table, models)
    are_called_models = all(is_model(re.sub(r"\d", "", name)) for name in models)
    layout = _in_columns(table, models)._replace(
        hints=look_like_votes + bool(true) + are_called_models
    )
    if len(models) > 1 and _do_agree([columns[name] for name in models[:40]]):
        return layout._replace(facts=frozenset({"models agree"}))
    return layout


def _do_agree(columns: Sequence[Column]) -> bool:
    return agreement_of_models(one_hot([*map(votes_in, columns)])) > SIGNIFICANT


def _has_row_for_each_answer(table: Table) -> bool:
    """Return whether two columns are called model and sample, and only together name the rows."""
    models = [one.texts for name, one in table.scalars.items() if is_model(name)]
    for name, column in table.scalars.items():
        if len(models) == 1 and names_samples(name) and not are_distinct(column.texts.codes):
            pairs = thinned(column.texts.codes) * len(models[0].values) + thinned(models[0].codes)
            if len(pairs) > _MANY and len(np.unique(pairs)) > 0.9 * len(pairs):
                return 2 * len(column.texts.values) <= table.rows or table.rows > _LONG_TABLE
    return False


def _are_often_equal(table: Table, names: Sequence[str]) -> bool:
    """Return whether in many rows most columns have one number other than 0, as scores have not."""
    columns = table.scalars
    rows = zip(*(cells_of(columns[name]) for name in names[:_MOST_COMPARED]), strict=True)
    leaders = [Counter(row).most_common(1)[0] for row in rows]
    least = max(3, 0.7 * len(names[:_MOST_COMPARED]))
    equal = [cell for cell, count in leaders if count >= least and cell not in ("", "0")]
    return len(equal) > max(len(leaders) / 4, _FEW_SAMPLES)


def votes_in(column: Column) -> Coded:
    """Return the texts of a column, with None for each that means no answer."""
    return column.texts.mapped(lambda text: None if is_missing(str(text)) else text)


def _in_columns(table: Table, models: Sequence[str]) -> TableLayout:
    """Return the layout in which each of the columns ``models`` is a model."""
    if len(models) == 1:
        return TableLayout(ONLY_LABELS, (Schema(answer=paths_of(*models)),), models[0])
    # Nested answers, such as gpt/solution, are called by the part in which they differ.
    ends = {name.rpartition("/")[2] for name in models}
    is_cut = all("/" in name for name in models) and len(ends) == 1
    paths, ignore = pattern_for(models, table, "model", is_cut=is_cut)
    schema = Schema(answer=paths, ignore=ignore)
    return TableLayout(ONLY_LABELS, (schema,), (*models,), models_in="columns")


def _ask_for_true_labels(
    table: Table, group: Sequence[str], compared: Mapping[str, Sequence[str]]
) -> None:
    """Ask which of two columns has the true labels, if a column like ``correct`` compares them.

    Raises:
        LayoutError: the user must say which column contains the true labels.
    """
    for name, pair in compared.items():
        if pair and marks_right_answers(name) and {*pair} <= {*group}:
            raise LayoutError(
                f"the column {name} says whether {pair[0]} and {pair[1]} are equal, so one of them "
                "has the true labels",
                table,
                [Rival(f"if it is {one}", keys=Schema(truth=path_of(one))) for one in pair],
            )


def _models_in_columns(
    table: Table, whole: Sequence[str], candidates: Sequence[str], shared: SharedColumns
) -> list[list[str]]:
    """Return groups of columns that can be models, because they have answers in common.

    ``whole`` has those of the ``candidates`` that contain no fractions.
    """
    options = shared.options
    texts = {name: shared.texts(name) for name in (candidates if options.kind else whole)}
    groups = [_without_ids(group, table) for group in columns_that_vote(texts)]
    if shared.tables > 1:
        return groups
    # On a few samples of many classes, models need not share their answers.
    if len(ranked := {*shared.first_choices} & {*texts}) > 1:
        joined = ranked.union(*(group for group in groups if not ranked.isdisjoint(group)))
        groups = [group for group in groups if ranked.isdisjoint(group)]
        groups.append([name for name in texts if name in joined])
    if options.kind == "texts" or options.named_answers or not groups:
        # Any two texts share some words, so it takes three to make a group.
        alike = columns_that_vote(texts, are_free=True)
        groups = [group for group in alike if len(group) > 2] or groups
    if not groups and _are_voters_by_default(texts, table, shared):
        return [[*texts]]
    if len(groups) != 1:
        return groups
    voters = {*groups[0], *_further_voters(table, groups[0], candidates, shared)}
    return [[name for name in candidates if name in voters]]


def _are_voters_by_default(names: Collection[str], table: Table, shared: SharedColumns) -> bool:
    """Return whether columns vote without common answers: in a data frame, or with a kind."""
    is_wide = len(names) > 1 and not any(map(is_model, table.scalars))
    return is_wide and (shared.options.kind is not None or not table.is_file)


def _further_voters(
    table: Table, group: Sequence[str], candidates: Sequence[str], shared: SharedColumns
) -> Iterator[str]:
    """Yield the candidates that vote like the columns ``group``, though with other answers."""
    columns, kinds = table.scalars, shared.cell_kinds
    said = [
        {*row} - {""} for row in zip(*(cells_of(columns[n]) for n in group[:_MANY]), strict=True)
    ]
    # If the user says that the numbers in a data frame are votes, all of them are.
    takes_numbers = shared.options.kind == "votes" and not table.is_file
    takes_numbers = takes_numbers and kinds[group[0]] != "text"
    # Beside voters that hardly vary, nobody agrees beyond chance.  To give their answer is enough,
    # unless it is a number and there are features, which often have a 0 or a 1 too.
    usual = {text for text, n in Counter(chain(*said)).items() if 4 * n > 3 * len(said)}
    members = {*group}
    others = sum(kinds[name] != "text" for name in candidates if name not in members)
    usual = usual if kinds[group[0]] == "text" or others == 1 else set()
    for name in candidates:
        if name in members:
            continue
        cells = cells_of(columns[name])
        counts_rows = are_consecutive(cells)
        is_said = takes_numbers and kinds[name] != "text" and not counts_rows
        # Three votes can count up by chance.
        agrees = _often_agrees(cells, said) and (len(said) <= 3 or not counts_rows)
        is_alike = usual & {*cells} and len({*cells}) <= _MANY and not counts_rows
        if is_said or agrees or is_alike:
            yield name


def _often_agrees(cells: Sequence[str], said: list[set[str]]) -> bool:
    """Return whether a column has an answer of the others in a quarter more rows than by chance.

    A model with many answers of its own still does so.  The next row stands in for chance.
    """
    in_own_row = sum(map(set.__contains__, said, cells, strict=False))
    in_next_row = sum(map(set.__contains__, said[1:] + said[:1], cells, strict=False))
    return 4 * (in_own_row - in_next_row) >= len(said)


def _without_ids(group: list[str], table: Table) -> list[str]:
    """Drop the columns with another value in each row, if most columns repeat their answers.

    The first of the row numbers 1, 2, 3, ... can happen to be the numbers of the classes.
    """
    columns = table.scalars
    repeating = [name for name in group if 2 * len(columns[name].texts.values) <= table.rows]
    if 2 * len(repeating) <= len(group):
        return group
    return [name for name in group if not columns[name].is_distinct]


def _alternatives(
    table: Table, models: Sequence[str], layout: TableLayout, shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield layouts that are as likely as ``layout``, in which all columns ``models`` vote."""
    for kept, is_likely in _without_others(table, models):
        part = _in_columns(table, kept)
        yield part._replace(facts=layout.facts, hints=layout.hints, is_unlikely=not is_likely)
    scalars, voters = table.scalars, {*models}
    others = [name for name in scalars if name not in voters]
    has_key = any(names_samples(name) and not is_name(name) for name in others)
    if layout.facts or shared.options.index_col or has_key:
        return
    columns = [cells_of(scalars[name]) for name in models]
    rows = [*zip(*columns, strict=True)]
    # Rows that agree better than the columns do suggest a model in each row.
    if 1 < len(rows) < _MOST_MODELS and _agreement(columns) >= _agreement(rows):
        is_sure = agreement_of_models(one_hot([*map(Coded.of, rows)])) > SIGNIFICANT
        if is_sure or (len(rows) < len(models) and _agreement(rows) < 1):
            names = [n for n, kind in shared.cell_kinds.items() if n in voters or kind == "nothing"]
            turned = _with_rows_of_models(table, names, shared)
            # A few weak models on a few samples look like this too, but their rows have no names.
            is_named = any(shared.cell_kinds[name] == "text" for name in turned.schemas[0].model)
            is_likely = len(models) > _FEW_MODELS or (is_named and len(rows) < len(models))
            yield turned._replace(hints=layout.hints, is_unlikely=not is_likely)


def _without_others(table: Table, names: Sequence[str]) -> list[tuple[list[str], bool]]:
    """Return sets of columns that may be the only models, and whether each is likely to be.

    The names of some columns may form a series, such as ``m1`` and ``m2``, which the others do not
    fit; or a column may always agree with the majority of the others.  But a liar can be called
    anything, and the best model is always with the majority.  So a set is likely only beside a
    column such as ``majority``, or beside as many columns that do not agree.  The first column of a
    data frame may also be row numbers.
    """
    first = cells_of(table.scalars[names[0]])
    if not table.is_file and len(first) > 2 and first[0] in ("0", "1") and are_consecutive(first):
        return [([*names[1:]], False)]
    if len(names) < 3 or _is_series(names):
        return []
    stems: dict[str, list[str]] = {}
    for name in names:
        stems.setdefault(series_of(name), []).append(name)
    series = [own for own in stems.values() if len(own) > 2 and _is_series(own)]
    if len(series) == 1:
        parts = [series[0], [name for name in names if name not in series[0]]]
        agreeing = [own for own in parts if _do_agree([table.scalars[name] for name in own[:40]])]
        is_likely = len(agreeing) == 1 and 2 * len(agreeing[0]) <= len(names)
        return [(own, is_likely) for own in parts if len(own) > 1]
    columns = [votes_in(table.scalars[name]) for name in names[: _MOST_COMPARED + 1]]
    votes = one_hot(columns) if len(names) <= _MOST_COMPARED else []
    majorities, true = [], true_columns(without_letter_y([*table.scalars]))
    for name, own in zip(names, votes, strict=False):
        others, counts = [other for other in names if other != name], sum(votes) - own
        first, second = np.sort(counts, axis=1)[:, :-3:-1].T
        always_leads = (own.argmax(axis=1) == counts.argmax(axis=1))[first > second].all()
        is_computed = bool(always_leads and COMPUTED.search(words_of(name)))
        if is_computed or _is_series(others):
            return [(others, is_computed)]
        # A perfect model is with the majority too.
        if always_leads and len(others) > 2 and not _equals_one_of(name, true, table):
            majorities.append((others, ((second > 0) & (first > second)).sum() > _FEW_SAMPLES))
    # Several columns that are always with the majority are good models.
    return [(others, False) for others, is_sure in majorities if is_sure and len(majorities) == 1]


def _is_series(names: Sequence[str]) -> bool:
    """Return whether names count up from 0, 1 or A, or share a word such as ``model``."""
    inner = without_common_parts(names)
    if are_consecutive_in_any_order(inner) and min(map(int, inner)) < 2:
        return True
    if ascii_lowercase.startswith("".join(sorted(inner)).casefold()):
        return True
    common = set.intersection(*({*words_of(name).split()} for name in names))
    return any(role_by_name(word) in MODEL_LABELS or is_model(word) for word in common)


def _in_one_column(
    table: Table, names: Sequence[str], shared: SharedColumns
) -> Iterator[TableLayout]:
    """Yield the layouts in which one of the columns ``names`` contains all answers."""
    columns = table.scalars
    found = [name for name in names if can_be_answers(name, shared)]
    rest = [name for name in names if name not in shared.equal_columns and not is_model(name)]
    is_only_one = len(rest) == 1 and (shared.tables > 1 or any(map(is_model, columns)))
    if not found and (shared.options.kind or not table.is_file or is_only_one):
        found = rest  # Every question may have a different answer, or all the same.
    if len(found) > 1:
        keys = {n: one.texts for n, one in columns.items() if shared.cell_kinds[n] != "fraction"}
        models = [keys[name] for name in keys if is_model(name) or name == shared.options.models_in]
        # A column that forms a unique key together with the model names the samples.
        samples = {
            name
            for name in found
            if name in keys and any(_identify([one, keys[name]]) for one in models)
        }
        found = [name for name in found if name not in samples] or found
        found = [
            n for n in found if _identify([one for key, one in keys.items() if key != n])
        ] or found
    for name in found:
        hints = _are_words(shared.texts(name), table) + _is_called_answers(name)
        yield _in_columns(table, [name])._replace(hints=hints)


def _is_called_answers(name: str) -> bool:
    return role_by_name(name) in ALL_LABELS or has_answers(name)


def _samples_in_columns(table: Table, shared: SharedColumns) -> list[str]:
    """Return the columns that are samples, in a table with one row per model."""
    names = [
        n for n in table.scalars if n not in (shared.options.index_col, shared.options.label_col)
    ]
    counts = Counter(text for name in names for text in shared.texts(name))
    return [
        name
        for name in names
        if len(shared.texts(name)) < table.rows or any(counts[t] > 1 for t in shared.texts(name))
    ]


def _with_rows_of_models(table: Table, names: Sequence[str], shared: SharedColumns) -> TableLayout:
    """Return the layout with a model in each row, and a sample in each of the columns ``names``."""
    taken = {*names}
    others = [
        name for name, column in table.scalars.items() if name not in taken and column.is_distinct
    ]
    others.sort(
        key=lambda name: (name != shared.options.index_col, not (is_model(name) or is_name(name)))
    )
    paths, ignore = pattern_for(names, table, "sample")
    schema = Schema(model=paths_of(*others[:1]), answer=paths, ignore=ignore)
    return TableLayout("a row for each model", (schema,), "rows", models_in="rows")


def _are_words(labels: Collection[str], table: Table) -> bool:
    """Return whether labels are words that repeat, unlike numbers or free text."""
    return not any(map(str.isdigit, labels)) and len(labels) <= max(table.rows // 2, _MANY)


def _identify(columns: Sequence[Coded]) -> bool:
    """Return whether the columns together form a unique key for the first rows."""
    rows = [*zip(*(thinned(one.codes).tolist() for one in columns), strict=True)]
    return bool(rows) and len({*rows}) == len(rows)
