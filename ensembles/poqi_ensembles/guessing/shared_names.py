"""Test the guessed key of the samples on all models: the rows that it joins must have one name.

A row counter joins the first image of one fold with the first of every other.  If the folds are
sorted by class, these rows even agree, and only their names show the mistake.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import cache, partial
from itertools import takewhile
from typing import NamedTuple

from poqi_ensembles.formats.coded import texts_of
from poqi_ensembles.guessing.keys import are_row_numbers, key_columns
from poqi_ensembles.guessing.layout import paths_of
from poqi_ensembles.guessing.samples import POSITION, ROWS, SURE, agreement_in_pairs, is_sorted_by
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.reading.align import align
from poqi_ensembles.reading.answers import Complaints, ModelAnswers, most
from poqi_ensembles.reading.doubts import Doubt, Rival
from poqi_ensembles.reading.names import ALL_LABELS, COSTS, names_samples, role_by_name, words_of
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Schema
from poqi_ensembles.reading.spelling import file_stem, is_file_name
from poqi_runner.errors import DataError

_FEWEST = 8
"""Number of different cells from which a column can have names, whatever its header."""

_STEM = r"([^/\\]+?)(?:\.\w+)?$"
"""Pattern for the name of a file without its folder and its ending."""

_TIME = re.compile(r".*\d:\d\d.*|\d{4}-\d\d-\d\d|1\d{9}(\d{3})*")
"""Pattern for a time of day, a date, or a Unix time."""


class _Names(NamedTuple):
    """A model's first cells in one column, and the sample that the guess gives each row, or -1."""

    model: ModelAnswers
    header: str
    texts: Sequence[str]
    samples: Sequence[int]

    def rows(self) -> Iterator[tuple[int, str, int]]:
        """Yield ``(row, text, sample)`` for each row that has a text, and votes."""
        pairs = enumerate(zip(self.texts, self.samples, strict=False))
        return ((row, text, sample) for row, (text, sample) in pairs if text and sample >= 0)


class _Cell(NamedTuple):
    """A row of a model that has a name."""

    names: _Names
    row: int

    def describe(self) -> str:
        """Say what the cell has, as it is written, and where."""
        model = self.names.model
        cells = model.field(path_of(self.names.header))
        assert cells is not None
        return f"{texts_of(cells, self.row + 1)[-1][:60]!r} in {model.title}"


class _Clash(NamedTuple):
    """Rows that vote as one sample; ``is_shared`` if other models have both of their names too."""

    one: _Cell
    other: _Cell
    is_shared: bool

    def describe(self, column: str, key: Sequence[str]) -> str:
        """Say which rows the ``key`` joins."""
        return (
            f"{self.one.describe()} and {self.other.describe()} are one sample by "
            f"{', '.join(key) or POSITION}, although they differ in {column}"
        )


def different_names(found: Found, reading: LoadedAnswers) -> Iterator[Doubt]:
    """Doubt the key of the samples if it joins rows that differ in a column of shared names."""
    models = [one for one in found.models if not one.fault and one.name not in reading.left_out]
    sources = models
    if not any(part.model for part in found.schemas) and len(found.files.tables) < len(models):
        sources = [*{one.path: one for one in models}.values()]  # A file's models share its rows.
    tables = {(*table.scalars,): table for table in found.files.tables}.values()
    columns = dict.fromkeys(name for table in tables for name in key_columns(table, found.used))
    unused = [name for name in columns if not found.used.get(name)]
    samples = cache(partial(_samples_of_rows, models))
    for name in columns if len(sources) > 1 else ():
        is_key = reading.schemas[0].sample == paths_of(name)
        if found.used.get(name) and not is_key:
            continue
        if is_key and not any(_begins_with_folder(one, name) for one in sources):
            continue  # Only folders cast doubt on the key, and a crowd has millions of its cells.
        texts = {one: own for one in sources if (own := _varied_cells(one, name))}
        lacking = [one for one in sources if one.field(path_of(name)) is None]
        if 2 * len(texts) > len(sources) - len(lacking) and _can_be_names(name, [*texts.values()]):
            cells = [(one, name, own) for one, own in texts.items()]
            cells += _under_other_headers(lacking, unused, texts.values())
            column = [_Names(*own, samples().get(own[0].name, ())) for own in cells]
            if is_key:
                yield from _other_folders(found.schemas, name, column)
            else:
                yield from _doubts(reading.schemas, name, column)


def _samples_of_rows(models: Sequence[ModelAnswers]) -> dict[str, Sequence[int]]:
    """Return name of each model that votes -> the sample of each of its first rows, or -1."""
    try:
        positions = align(models, Complaints(models)).positions.items()
    except DataError:  # Some have a row for each class, and so no names of samples.
        return {}
    return {name: range(ROWS) if at is None else at[:ROWS].tolist() for name, at in positions}


def _begins_with_folder(model: ModelAnswers, name: str) -> bool:
    cells = model.field(path_of(name))
    return cells is not None and any(map(_has_folder, texts_of(cells.take(slice(1)))))


def _has_folder(text: str) -> bool:
    return "/" in text or "\\" in text


def _varied_cells(model: ModelAnswers, name: str) -> list[str]:
    """Return the first cells of a model's column; none if most of them repeat others."""
    cells = model.field(path_of(name))
    if cells is None or len(cells.codes) != model.rows:
        return []
    first = cells.take(slice(ROWS))
    return texts_of(first) if 2 * len(first.used) >= len(first.codes) else []


def _under_other_headers(
    models: Sequence[ModelAnswers], headers: Sequence[str], known: Iterable[Sequence[str]]
) -> Iterator[tuple[ModelAnswers, str, list[str]]]:
    """Yield ``(model, header, cells)`` for each model with ``known`` names in a column."""
    names = set[str]().union(*known) if models else set()
    for model in models:
        for header in headers:
            texts = _varied_cells(model, header)
            if texts and most(text in names for text in texts):
                yield model, header, texts
                break


def _can_be_names(name: str, texts: Sequence[Sequence[str]]) -> bool:
    """Rule out labels, row numbers and times, which several models can have in common too."""
    if role_by_name(name) in ALL_LABELS or are_row_numbers([own[:_FEWEST] for own in texts]):
        return False
    if _are_files(texts[0]) or names_samples(name):
        return True
    is_time = COSTS.search(words_of(name)) or most(map(_TIME.fullmatch, texts[0][:_FEWEST]))
    return not is_time and any(len({*own}) >= _FEWEST for own in texts)


def _are_files(texts: Sequence[str]) -> bool:
    return most(map(is_file_name, texts[:_FEWEST]))


def _are_paths(texts: Sequence[str]) -> bool:
    return _are_files(texts) or (not _are_sentences(texts) and _has_folder(texts[0]))


def _are_sentences(texts: Sequence[str]) -> bool:
    return most(" " in text for text in texts[:_FEWEST]) and not _are_files(texts)


def _doubts(guess: Sequence[Schema], name: str, column: Sequence[_Names]) -> Iterator[Doubt]:
    """Doubt joined rows that have different names, even if these may be spellings of one."""
    if _are_alike(column):
        return
    first = column[0]
    are_files = _are_files(first.texts)
    plain = [one._replace(texts=_without_spelling(one.texts)) for one in column]
    if clash := _find_clash(plain, are_files=are_files, is_marked=are_files or names_samples(name)):
        # A sentence that only one model has can be cut off, or be in another encoding.
        is_sure = clash.is_shared or not _are_sentences(first.texts)
    elif clash := _find_clash(column, are_files=are_files, is_marked=False):
        is_sure = False
    else:
        return
    key = guess[0].sample
    if all(text.isdecimal() for one in column for text in one.texts if text):
        # Models with one tokenizer share their counts of tokens, as those of one fold share names.
        if _are_counts(clash) and not names_samples(name):
            return
        is_sure = is_sure and names_samples(name) and not _are_counts(clash)
    if not is_sure:
        yield _suspicion(clash, name, guess)
        return
    if len({one.header for one in column}) > 1:  # One schema does not fit all files.
        yield Doubt(clash.describe(name, key), is_fatal=True)
        return
    is_whole_name = most(len({*one.texts}) == len(one.texts) for one in column)
    paths = paths_of(name) if is_whole_name else (*key, *paths_of(name))
    keys = Schema(sample=paths)
    if _are_paths(first.texts) and not _are_shared(column, _count_users(column)):
        keys = keys._replace(extract=(("sample", _STEM),))  # Each model has a folder of its own.
    schemas = tuple(map(keys.over, guess))
    rival = Rival(f"if {name} names the samples", schemas)
    yield Doubt(clash.describe(name, key), [rival], is_fatal=True)


def _are_counts(clash: _Clash) -> bool:
    """Return whether numbers coincide now and then, within a model and between two."""
    ours, theirs = (Counter(filter(None, cell.names.texts)) for cell in (clash.one, clash.other))
    repeat_unevenly = len({*ours.values(), *theirs.values()}) > 1
    return repeat_unevenly and ours != theirs and not ours.keys().isdisjoint(theirs)


def _other_folders(guess: Sequence[Schema], key: str, column: Sequence[_Names]) -> Iterator[Doubt]:
    """Doubt that names in the key, such as fold1/7.png and fold2/7.png, are spellings of one."""
    if all(_has_folder(one.texts[0]) for one in column) and not _are_alike(column):
        if clash := _find_clash(column, are_files=True, is_marked=False):
            yield _suspicion(clash, key, guess)


def _are_alike(column: Sequence[_Names]) -> bool:
    first = column[0]
    return all((one.texts, one.samples) == (first.texts, first.samples) for one in column)


def _suspicion(clash: _Clash, name: str, guess: Sequence[Schema]) -> Doubt:
    # With `extract`, other spellings are other samples.
    exact = Schema(sample=paths_of(name), extract=(("sample", "(?s).*"),))
    rival = Rival("if they are different samples", tuple(map(exact.over, guess)))
    return Doubt(clash.describe(name, guess[0].sample), [Rival("as guessed", (*guess,)), rival])


def _without_spelling(texts: Sequence[str]) -> list[str]:
    """Drop what a model can add to all its names: a folder, an ending, or a prompt's template."""
    if not _are_sentences(texts):
        stems = map(file_stem if _are_paths(texts) else str.casefold, texts)
        return [stem.lstrip("0") or stem[:1] for stem in stems]
    split = [text.casefold().split() for text in texts]
    for _ in "beginning", "end":
        columns = zip(*filter(None, split), strict=False)
        common = len([*takewhile(lambda words: len({*words}) == 1, columns)])
        split = [words[common:][::-1] for words in split]
    return [*map(" ".join, split)]


def _count_users(column: Sequence[_Names]) -> Counter[str]:
    return Counter(text for one in column for text in {*one.texts} - {""})


def _are_shared(column: Sequence[_Names], users: Counter[str]) -> bool:
    """Return whether most names have several ``users``."""
    # Of shuffled rows, the first ones of two models have only a part in common.
    read = sum(len(one.texts) for one in column) / sum(one.model.rows for one in column)
    return 2 * sum(count for count in users.values() if count > 1) > read * users.total()


def _find_clash(column: Sequence[_Names], *, are_files: bool, is_marked: bool) -> _Clash | None:
    """Return two joined rows with different names; None unless the models share their names.

    A column that ``is_marked`` by its header or its cells has names for sure.  Any other can have
    answers, of which some always differ, so it must differ in most rows of a model.
    """
    users = _count_users(column)
    if not _are_shared(column, users):
        return None
    counts = Counter((sample, text) for one in column for _, text, sample in one.rows())
    usual = dict(pair for pair, _ in reversed(counts.most_common()))

    def is_shared(text: str, sample: int) -> bool:
        return min(users[text], users[usual[sample]]) > 1

    def differing(one: _Names) -> list[tuple[int, str, int]]:
        rows = [row for row in one.rows() if row[1] != usual[row[2]]]
        shared = [row for row in rows if is_shared(*row[1:])]
        if is_marked:
            return shared or rows
        return shared if 2 * len(shared) > len(one.texts) else []

    ours, rows = max(((one, differing(one)) for one in column), key=lambda pair: len(pair[1]))
    if not rows or _pairs_worse(ours, column, are_files=are_files):
        return None
    row, text, sample = rows[0]
    cells = (
        _Cell(one, at)
        for one in column
        for at, *theirs in one.rows()
        if theirs == [usual[sample], sample]
    )
    return _Clash(next(cells), _Cell(ours, row), is_shared(text, sample))


def _pairs_worse(ours: _Names, column: Sequence[_Names], *, are_files: bool) -> bool:
    """Return whether equal cells pair other rows than the guess does, and the answers deny it.

    The numbers of requests do so, if each model's replies arrive in another order.
    """
    own = {*ours.texts}
    others = (one for one in column if one is not ours and one.model.role == ours.model.role)
    theirs = max(others, key=lambda one: len(own.intersection(one.texts)), default=ours)
    if own == {*theirs.texts} and any(own.isdisjoint(one.texts) for one in column if one.samples):
        return False  # Some models have exactly these names, and others none of them.
    by_text = {text: row for row, text, _ in theirs.rows()}
    by_sample = {sample: row for row, _, sample in theirs.rows()}
    by_guess: dict[int, int] = {}
    by_name: dict[int, int] = {}
    for row, text, sample in ours.rows():
        partner = by_sample.get(sample)
        if text in by_text and (partner is None or theirs.texts[partner] != text):
            by_name[row] = by_text[text]
            by_guess |= {} if partner is None else {row: partner}
    if not by_name:
        return False
    new, old = (agreement_in_pairs(ours.model, theirs.model, rows) for rows in (by_name, by_guess))
    if are_files:
        return old > max(SURE, 3 * new)
    return new <= max(SURE, old) or is_sorted_by(ours.model, ours.texts)
