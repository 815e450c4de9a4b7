"""Check that a guess has found the voters: it leaves out few, and counts none twice."""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import combinations, islice, permutations, starmap

import numpy as np

from poqi_common.words import first_of
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.formats.coded import Coded, texts_of
from poqi_ensembles.formats.table import Column, Table, thinned
from poqi_ensembles.guessing.bystanders import compare_with_voters
from poqi_ensembles.guessing.layout import paths_of
from poqi_ensembles.guessing.ranks import Ranks, find_ranks, find_ranks_by_cells
from poqi_ensembles.guessing.repeated_votes import SELDOM, follows_from
from poqi_ensembles.guessing.statistics import (
    agreement_of_models,
    cast_votes,
    kind_of_cells,
    one_hot,
    pooled_votes,
)
from poqi_ensembles.guessing.votes import are_shared, cells_of, columns_that_vote, votes_in
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.checks import SIGNIFICANT, kappa
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.texts.statements import read_text
from poqi_ensembles.reading.answers import ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, Rival, topic_for
from poqi_ensembles.reading.names import (
    are_called_voters,
    called_true,
    is_bookkeeping,
    is_fold,
    marks_right_answers,
    words_of,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import series_of
from poqi_runner.arrays import AnyArray
from poqi_runner.votes import SparseVotes

_COMPARED_ROWS = 10_000
"""Maximum number of rows in which a field is compared with a model's answers."""

_COMPARED_COLUMNS = 200
"""Maximum number of unused columns that are examined."""

_FEWEST_MODELS = 3
"""Number of models that are offered first, beside more columns that could vote."""

_CORRELATED = 0.25
"""Kappa that features which merely correlate seldom reach."""

_FEWEST_CASES = 5
"""Number of samples, such as those with a longer text, that rules out an accident."""

_PAIRED = 30
"""Maximum number of voters of which all pairs are compared."""

_MISREAD = 0.02
"""Share of the raw texts that need not contain the answer which was parsed from them."""

_READ = 200
"""Maximum number of a voter's texts that are read to see whether it wraps its answers."""

_WRAPPED = 0.25
"""Share of parsed answers that can look wrapped by themselves, as ``The Beatles`` does."""

_APART = 0.75
"""Share of the kappa within a series of voters up to which two series agree as two."""

_FEW_LABELS = 20
"""Number of distinct words up to which cells such as ``a,b,a`` are votes, and not sentences."""


def voters_left_out(
    found: Found, table: Table, truth: str | None, *, is_steady: bool
) -> Doubt | None:
    """Doubt the models of a table if more columns could vote, or any while the votes hardly vary.

    A few liars can agree better than the honest models, so no score may settle this.  What liars
    cannot choose does: the true labels, whose column the user may name as ``truth``, and the names.
    """
    models = [model for model in found.models if not model.fault]
    if len(found.files.models) > 1 or not models or any(part.model for part in found.schemas):
        return None
    columns = _possible_voters(found, table, models)
    if len(columns) <= (1 if is_steady else len(models)):
        return None
    groups = columns_that_vote(
        {name: {*texts_of(own, 1000)} - {""} for name, own in columns.items()}
    )
    votes = [model.values for model in models[:40] if isinstance(model.values, Coded)]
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
    # Flags such as "smoker" share their values too, but they do not agree.  In a table that is too
    # short to show this, they must agree less than the models do.
    least = SIGNIFICANT
    if len(votes) > 1 and not is_steady:
        least = min(least, agreement_of_models(one_hot(votes)))
    groups = [
        group
        for group in groups
        if agreement_of_models(one_hot([columns[name] for name in group[:40]])) >= least
    ]
    left_out = [name for group in groups for name in group]
    lively = [group for group in groups if is_steady and kappa_of(table, group) > _CORRELATED]
    if len(left_out) <= len(models) and not lively:
        return None
    doubt = (
        f"the models in {table.path} may be {first_of(left_out, 5)}, and not only "
        f"{first_of([model.name for model in models], 5)}"
    )
    # Three columns that vote alike, beside features with other names, are an ordinary test set.
    are_alike = {*map(series_of, chosen)} & {*map(series_of, left_out)}
    is_likely = lively or len(models) < _FEWEST_MODELS or are_alike or are_called_voters(left_out)
    guess = [] if is_likely else [Rival("as guessed", found.schemas)]
    return Doubt(doubt, [*guess, *(with_voters(found, group) for group in lively or groups)])


def kappa_of(table: Table, names: Sequence[str]) -> float:
    """Return how well some columns agree within the first rows of a table."""
    labels = [votes_in(table.scalars[name]).take(slice(_COMPARED_ROWS)) for name in names[:40]]
    rows = np.tile(np.arange(min(table.rows, _COMPARED_ROWS)), len(labels))
    return kappa(*cast_votes(rows, Coded.joined(labels))) if labels else 0.0


def without(found: Found, *paths: str) -> Rival:
    """Return the guess without some columns or files."""
    schemas = (
        part.with_values(part.role, tuple(one for one in part.values if one not in paths))
        for part in found.schemas
    )
    caption = f"without {first_of(paths, 5)}"
    return Rival(caption, tuple(one._replace(ignore=(*one.ignore, *paths)) for one in schemas))


def with_voters(found: Found, names: Sequence[str]) -> Rival:
    """Return the guess in which exactly the columns ``names`` vote."""
    keys = found.schemas[0]._replace(answer=paths_of(*names), scores=(), number=(), ignore=())
    return Rival(f"if the models are {first_of(names, 5)}", (keys,))


def doubtful_voters(found: Found, table: Table) -> Iterator[Doubt]:
    """Doubt a column such as ``reward`` if too little shows whether it is a further model."""
    names = {one.alias or one.name for one in found.models}
    voters = [one for name, one in table.scalars.items() if name in names]
    others = [one for one in voters if not is_bookkeeping(one.name)]
    for name, column in table.scalars.items():
        if not is_bookkeeping(name) or kind_of_cells([column]) in ("text", "nothing"):
            continue
        likeness = compare_with_voters(column, others)
        if name in names and likeness.can_vote and not likeness.is_sure:
            yield Doubt(
                f"{name} is like the models, but may be none", [without(found, path_of(name))]
            )
        # Each unused column of a data frame gets a warning anyway.
        elif table.is_file and not found.used.get(name) and likeness.can_vote and not is_fold(name):
            keys = Schema(kind="votes" if found.schemas[0].role == "answer" else None)
            rival = Rival(
                f"if {name} votes", keys=keys, usecols=(*(one.name for one in voters), name)
            )
            doubt = f"{name} would not vote, as it agrees less than the models do"
            yield Doubt(doubt, [Rival("as guessed", found.schemas), rival])


def ranked_columns(found: Found, table: Table) -> Doubt | None:
    """Offer the first choices as voters if columns like ``vit_1`` and ``vit_2`` never agree."""
    voters = [name for name, key in found.used.items() if key == "answer" and name in table.scalars]
    if len(voters) < 2 or found.files.tables[1:] or found.schemas[0].role != "answer":
        return None
    ranks = find_ranks(table.scalars)
    kept = [*ranks.first, *(name for name in voters if name not in (*ranks.first, *ranks.lower))]
    if {*kept} == {*voters} or {*voters}.isdisjoint((*ranks.first, *ranks.lower)):
        return None
    return Doubt(_describe_ranks(ranks), [with_voters(found, kept)])


def ranked_models(found: Found, reading: LoadedAnswers) -> Doubt | None:
    """Doubt models such as ``vit_top2`` that have files or rows of their own."""
    votes, names = reading.answers.votes, reading.names
    if reading.kind != "classes" or isinstance(votes, SparseVotes) or votes.ndim != 2:
        return None

    def list_cells(name: str) -> AnyArray:
        own = thinned(votes[names.index(name)])
        return np.where(own < 0, "", own.astype(str))

    ranks = find_ranks_by_cells(names, list_cells)
    paths = {one.name: one.path for one in found.models if one.path}
    if not ranks.lower:
        return None
    if len({*paths.values()}) < len(found.models):
        doubt = f"{_describe_ranks(ranks)}; if so, leave them out"
        if found.is_guess:
            return Doubt(doubt)
        return Doubt(f"{doubt}, or else rename them", topic=topic_for(len(ranks.lower), len(names)))
    places = (found.files.place_of(paths[name]) for name in ranks.lower if name in paths)
    return Doubt(_describe_ranks(ranks), [without(found, *places)])


def _describe_ranks(ranks: Ranks) -> str:
    return (
        f"{first_of(ranks.lower, 5)} may be second or further choices, since they hardly ever "
        f"agree with their namesakes, such as {ranks.first[0]}"
    )


def raw_voters(found: Found, crashed: Collection[str]) -> Doubt | None:
    """Doubt each running voter that has the raw texts from which another one was parsed."""
    pairs = [
        (columns[parsed], columns[raw])
        for columns in _voters_by_table(found, crashed)
        for parsed, raw in _raw_pairs(columns, is_alone=len(found.files.tables) == 1)
    ]
    if not pairs:
        return None
    shown = "; ".join(f"{parsed.name} and {raw.name}" for parsed, raw in pairs[:3])
    rivals = _voting_twice(found, [raw.name for _, raw in pairs]).rivals
    return Doubt(f"one model may vote twice, since these seldom differ: {shown}", rivals)


def all_doubled(found: Found, copies: Mapping[str, str]) -> Doubt | None:
    """Doubt tables in which every voter has a copy, by ``copies``: each copy -> its original."""
    if len({*copies, *copies.values()}) < len(found.models):
        return None
    models = {model.name: model for model in found.models}
    tables = [*_voters_by_table(found)]
    pairs = [{models[copy].alias, models[first].alias} for copy, first in copies.items()]
    for pair in pairs:
        table = next((own for own in tables if pair <= own.keys()), None)
        if table is None or len(pair) < 2:
            return None
        one, other = (cells_of(table[name]) for name in pair)
        if not (_are_bare(one, other) or _are_bare(other, one)):
            return None
    # Two camps in one table can be the honest models and the liars.
    if len(tables) == 1 and len(models) - len(copies) <= 2:
        return None
    return _voting_twice(found, sorted({models[copy].alias for copy in copies}))


def _voters_by_table(found: Found, crashed: Collection[str] = ()) -> Iterator[dict[str, Column]]:
    """Yield the columns that vote in each of the first tables, if the models are columns."""
    if any(part.model or part.scores for part in found.schemas):
        return
    tables = found.files.tables
    running = [one for one in found.models if one.name not in crashed]
    for table in tables[:_PAIRED]:
        voters = {one.alias for one in running if one.path == table.path or not tables[1:]}
        yield {name: one for name, one in table.scalars.items() if name in voters}


def _voting_twice(found: Found, repeating: Sequence[str]) -> Doubt:
    """Return the second reading, in which the ``repeating`` columns do not vote."""
    doubt = f"one model may vote twice, since {first_of(repeating, 5)} repeat other voters' answers"
    if found.files.tables[1:]:
        return Doubt(doubt, [without(found, *paths_of(*repeating))])
    kept = [one.alias for one in found.models if one.alias not in repeating]
    return Doubt(doubt, [with_voters(found, kept)])


def _raw_pairs(columns: Mapping[str, Column], *, is_alone: bool) -> Iterator[tuple[str, str]]:
    """Yield ``(parsed, raw)`` for voters of which the second has longer texts for the same votes.

    In a table that ``is_alone``, a third voter must often differ from both.
    """
    if len(columns) < 2:
        return
    cells = {name: np.array(cells_of(one), object) for name, one in [*columns.items()][:_PAIRED]}
    for parsed, raw in permutations(cells, 2):
        one, other = cells[parsed], cells[raw]
        # A column with only the answers of the other has no raw texts, however seldom they differ.
        if {*other} - {*one, ""} and is_raw_form([*other], [*one]) and _are_bare(one, other):
            both = (one != "") & (other != "")
            differ = (((own != one) & (own != other) & (own != ""))[both] for own in cells.values())
            if not is_alone or any(rows.sum() >= _FEWEST_CASES for rows in differ):
                yield parsed, raw


def _are_bare(answers: Iterable[str], texts: Iterable[str]) -> bool:
    """Return whether answers can have been parsed from the longer texts beside them."""
    pairs = [pair for pair in zip(answers, texts, strict=False) if all(pair) and len({*pair}) > 1]
    return sum(starmap(_is_wrapped, pairs[:_READ])) <= _WRAPPED * len(pairs[:_READ])


def _is_wrapped(answer: str, text: str) -> bool:
    """Return whether an answer has words or marks around it, as ``**B**`` and ``It is B`` do."""
    if any(not mark.isalnum() and mark not in text for mark in answer[0] + answer[-1]):
        return True
    if re.fullmatch(r"\(\w\)|[-+$]?\d([\d.,]*\d)?(%| \w+)?", answer):  # Such as (B), or 2 stars.
        return False
    stated = read_text(answer)
    return stated is not None and stated.spelling != answer


def _contains(text: str, answer: str) -> bool:
    return f" {words_of(answer)} " in f" {words_of(text)} "


def two_series(models: Sequence[ModelAnswers]) -> Doubt | None:
    """Doubt voters such as ``hair_1``, ``hair_2``, ``pen_1`` and ``pen_2`` that agree as two."""
    for number in r"\d+(?=\D*$)", r"\d+":  # In q1_rater2, either number can be the voter's.
        series: dict[str, dict[str, ModelAnswers]] = {}
        for model in models[:_COMPARED_COLUMNS]:
            if model.role != "scores" and (mark := re.search(number, model.name)):
                series.setdefault(mark.re.sub("", model.name, 1), {})[mark[0]] = model
        first, second, *_ = sorted([*series.values(), {}, {}], key=len, reverse=True)
        if len(shared := [mark for mark in first if mark in second]) < 2:
            continue
        within = max(kappa(*pooled_votes([*own.values()])) for own in (first, second))
        across = max(
            kappa(*pooled_votes([first[a], second[b]]), 0) for a, b in permutations(shared[:2])
        )
        if across <= _APART * within and (within or number != r"\d+"):
            shown = " and ".join(f"{own[shared[0]].name}, ..." for own in (first, second))
            columns = (
                (*(one.alias or one.name for one in own.values()),) for own in (first, second)
            )
            return Doubt(
                f"two series vote together, but may answer different questions: {shown}",
                [Rival(f"if the models are {first_of(own, 5)}", usecols=own) for own in columns],
            )
    return None


def raw_columns(columns: Mapping[str, Column]) -> list[str]:
    """Return the columns that each have the raw texts of one other, if more than may lie do."""
    words = [one for one in [*columns.values()][:_PAIRED] if isinstance(one.held, Coded)]
    cells = {one.name: cells_of(one)[:200] for one in words}
    parsed = {name: [k for k in cells if is_raw_form(own, cells[k])] for name, own in cells.items()}
    # Unanimous models can also differ only in their words, but then all have the same partner.
    raw = {own[0]: name for name, own in parsed.items() if len(own) == 1 and not parsed[own[0]]}
    return [*raw.values()] if len(raw) > max(most_faults(len(columns)), 1) else []


def is_raw_form(raw: Sequence[str], parsed: Sequence[str]) -> bool:
    """Return whether texts such as ``It is B.`` contain the answers beside them, such as ``B``."""
    pairs = [(text, answer) for text, answer in zip(raw, parsed, strict=False) if answer]
    longer = sum(len(text) > len(answer) for text, answer in pairs)
    if longer < _FEWEST_CASES or len({answer for _, answer in pairs}) < 2:
        return False
    lacking = (not _contains(text, answer) for text, answer in pairs)
    return next(islice(filter(None, lacking), int(_MISREAD * len(pairs)), None), None) is None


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
    named = {*called_true(unused), *filter(marks_right_answers, unused), *find_ranks(scalars).lower}
    scored = [one for one in models[:40] if one.role == "scores" and one.rows == table.rows]
    columns = {
        name: votes_in(scalars[name])
        for name in unused[:_COMPARED_COLUMNS]
        if name not in named and kind_of_cells([scalars[name]]) not in ("fraction", "nothing")
    }
    # Beside scores, a column with a model's best class is not a further voter.
    return {
        name: cells
        for name, cells in columns.items()
        if len(cells.values) > 1 and not any(follows_from(cells, model, SELDOM) for model in scored)
    }


def has_lists(column: Column) -> bool:
    """Return whether the cells can be lists of votes, such as ``[1, 0, 1]`` or ``yes,no,yes``."""
    if column.labels is not None or len(column.shape) > 2:
        return False
    cells = column.cells[:1000].tolist() if column.shape[1:] else column.coded.values[:1000]
    lists = [re.findall(r"[^\s,;|\'\"()\[\]{}]+", str(cell)) for cell in cells]
    labels = {label for own in lists for label in own}
    # Two voters at least must have given the same answer somewhere.
    has_repeats = any(len({*own}) < len(own) for own in lists)
    is_varied = len({*map(tuple, lists)}) > 1
    return len(labels) <= _FEW_LABELS and has_repeats and is_varied


def several_voters_in_a_file(found: Found) -> str | None:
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
    inside = [model for model in models if model.path == path][:12]
    outside = [model for model in models if model.path != path][:12]
    are_own = all(kappa(*pooled_votes(pair)) < 1 for pair in combinations(inside, 2))
    if are_own and all(any(kappa(*pooled_votes([a, b]), 1) for b in outside) for a in inside):
        return (
            f"{path} has {count} of the {len(found.models)} votes, and other files one each; the "
            "guarantees count each as a model of its own"
        )
    return Doubt(doubt, [without(found, found.files.place_of(path))])
