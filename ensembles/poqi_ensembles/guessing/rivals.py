"""Look for a second reading of a table: a field that varies and agrees, or tasks by workers.

A reading counts only if its votes agree beyond chance.  What is equal for all voters of a sample,
such as its topic or its true label, describes the sample, and is not a vote.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from itertools import combinations, islice
from math import comb
from typing import NamedTuple

import numpy as np

from poqi_ensembles.formats.coded import Coded, Indices, are_distinct, texts_of
from poqi_ensembles.formats.table import Column, Table
from poqi_ensembles.guessing.layout import paths_of
from poqi_ensembles.guessing.statistics import (
    cast_votes,
    kind_of_cells,
    pooled_votes,
)
from poqi_ensembles.guessing.voters import has_lists, is_raw_form
from poqi_ensembles.guessing.votes import votes_in
from poqi_ensembles.kinds.assembly import Found
from poqi_ensembles.kinds.checks import kappa, share_of_others
from poqi_ensembles.reading.answers import ModelAnswers
from poqi_ensembles.reading.doubts import Rival
from poqi_ensembles.reading.field_list import values_by_path
from poqi_ensembles.reading.fields import select
from poqi_ensembles.reading.files import GivenFiles
from poqi_ensembles.reading.names import (
    is_model,
    marks_right_answers,
    names_samples,
    role_by_name,
    words_of,
)
from poqi_ensembles.reading.paths import path_of
from poqi_ensembles.reading.schema import Schema

_ROWS = 10_000
"""Number of leading rows in which tasks and workers are looked for."""

_FIELDS = 40
"""Maximum number of fields that are tried."""

_NARROW = 12
"""Number of columns up to which all their pairs are tried."""

_COLLISIONS = 40
"""Number of repeated pairs of cells that chance would give, from which a lack is by design."""


def other_fields(found: Found, least: float = 0, *, takes_texts: bool = False) -> Iterator[Rival]:
    """Yield the readings by a field that agrees, and varies in more than a share of ``least``.

    With ``takes_texts``, free texts count too, although they hardly agree word for word.
    """
    for schema in _schemas_of_other_fields(found, takes_texts):
        models = select([schema], found.files.tables).models
        samples, labels = pooled_votes(models)
        if len(models) < 2 or share_of_others(labels) <= least:
            continue
        texts, agreed = _first_texts(models[0]), kappa(samples, labels)
        if takes_texts:
            are_votes = agreed > 0 or 2 * sum(" " in text for text in {*texts}) > len(texts) > 1
        else:
            are_votes = agreed > 0 and not is_raw_form(texts, _first_texts(found.models[0]))
        if are_votes and agreed < 1:
            yield Rival(f"if {schema.values[0]} has the votes", (schema,))


def _first_texts(model: ModelAnswers) -> list[str]:
    return texts_of(model.values, 200) if isinstance(model.values, Coded) else []


def _schemas_of_other_fields(found: Found, takes_texts: bool) -> Iterator[Schema]:
    """Yield the guess with each unused field, or what is inside it, in place of its values."""
    base = found.schemas[0]._replace(answer=(), scores=(), tags=(), number=(), classes=())
    table = next(table for table in found.files.tables if table.columns)
    unused = [one for one in table.columns if found.used.get(one.name) == ""][:_FIELDS]
    if len(found.files.models) == 1 and not base.model:
        yield from (one.over(base._replace(ignore=())) for one in _voters_in_cells(table, unused))
        return
    for column in unused:
        path = path_of(column.name)
        if column.is_nested and not column.problem:
            has_tags = any(len(cell) > 1 for cell in column.coded.values if isinstance(cell, tuple))
            is_list = table.document is not None and not has_tags
            yield base._replace(answer=(f"{path}/0",)) if is_list else base._replace(tags=(path,))
        elif column.shape[1:] == (1,) or column.name in table.scalars:
            # Times and comments have too many values to agree, and are slow to read.
            is_varied = len(column.some(slice(_ROWS)).used) > _ROWS / 10 and not takes_texts
            is_fraction = not column.shape[1:] and kind_of_cells([column]) == "fraction"
            if not (is_varied or is_fraction or marks_right_answers(path)):
                yield base._replace(answer=(path,))
    yield from (base._replace(answer=(path.replace("*", "0"),)) for path in _in_lists(table))


def _in_lists(table: Table) -> list[str]:
    """Return the paths of the fields in lists of records, such as ``annotations/*/label``."""
    if not any(column.is_nested and column.problem for column in table.columns):
        return []
    return [path for path, _ in values_by_path(table) if "/*/" in path][:_FIELDS]


def _voters_in_cells(table: Table, columns: Sequence[Column]) -> Iterator[Schema]:
    """Yield the schemas by which one field has the votes of all models."""
    lists = [path_of(one.name) for one in columns if has_lists(one)]
    if isinstance(document := table.is_file and table.document and table.document(), dict):
        lists += [name for name, entry in document.items() if isinstance(entry, dict)][:_FIELDS]
    yield from (Schema(answer=(f"{path}/{{model}}",)) for path in lists)
    paths = _in_lists(table)
    for path in paths:
        outer, _, inner = path.partition("/*/")
        names = [one for one in paths if one != path and is_model(one.removeprefix(f"{outer}/*/"))]
        step = "*" if names else "{model}"
        yield Schema(answer=(f"{outer}/{step}/{inner.replace('*', '0')}",), model=(*names[:1],))


class Crowd(NamedTuple):
    """Reading with a row for each answer.

    Attributes:
        task: the columns that name the task.
        worker: the column that names the worker.
        agreement: each other column -> Fleiss's kappa of its cells within the tasks.
    """

    task: tuple[str, ...]
    worker: str
    agreement: Mapping[str, float]

    @property
    def answers(self) -> list[str]:
        """The columns that can have the votes, the best first."""
        names = [name for name, agreed in self.agreement.items() if 0 < agreed < 1]
        return sorted(names, key=lambda name: -self.agreement[name])

    def bookkeeping(self, columns: Mapping[str, Column]) -> set[str]:
        """Return the columns that cannot vote: the keys, and what is fixed for each worker."""
        workers = columns[self.worker].some(slice(_ROWS))
        pairs = {
            name: Coded.together([workers, one.some(slice(_ROWS))])
            for name, one in [*columns.items()][:_FIELDS]
        }
        return {*self.task, *(k for k, own in pairs.items() if len(own.used) == len(workers.used))}

    def rivals(self, files: GivenFiles) -> Iterator[Rival]:
        """Yield a reading for each column that can have the votes."""
        places = tuple(dict.fromkeys(one.place for one in files.tables if one.is_file))
        keys = Schema(files=places, sample=paths_of(*self.task), model=paths_of(self.worker))
        for name in self.answers:
            caption = f"if each row has the answer of one {self.worker} in {name}"
            yield Rival(caption, (keys._replace(answer=paths_of(name)),))


def crowd_in(columns: Mapping[str, Column], voters: Sequence[str] = ()) -> Crowd | None:
    """Find columns, other than ``voters``, that form a table of tasks by workers who agree."""
    taken = {*voters}
    others = {name: one for name, one in columns.items() if name not in taken}
    cells = _repeating(others) if len(others) > 1 else {}
    for size in (1, 2) if len(cells) <= _NARROW else (1,):
        crowds = []
        for task in combinations(cells, size):
            first, last = cells[task[0]], cells[task[-1]]
            tasks = Coded.of(np.asarray(first.codes * len(last.values) + last.codes)).codes
            # The first column that fits has the workers, and a later one their assignments.
            workers = (k for k in cells if k not in task and _is_grid(tasks, cells[k].codes))
            for worker in islice(workers, 1):
                names = [key for key in (*voters[:_FIELDS], *cells) if key not in (*task, worker)]
                votes = {name: votes_in(columns[name]).take(slice(len(tasks))) for name in names}
                agreement = {name: kappa(*cast_votes(tasks, own)) for name, own in votes.items()}
                crowds.append(Crowd(task, worker, agreement))
        if agreeing := [crowd for crowd in crowds if crowd.answers]:
            best = max(agreeing, key=lambda crowd: crowd.agreement[crowd.answers[0]])
            return _upright(best, crowds, cells) if size == 1 else best
    return None


def _upright(crowd: Crowd, crowds: Sequence[Crowd], cells: Mapping[str, Coded]) -> Crowd:
    """Swap tasks and workers if they are mistaken: workers with a habit agree with themselves."""
    (task,), worker = crowd.task, crowd.worker
    others = [one for one in crowds if one.task == (worker,) and one.answers]
    turned = (others or [crowd])[0]._replace(task=(worker,), worker=task)
    if is_turned(task, worker) or is_turned(worker, task):
        return turned if is_turned(task, worker) else crowd
    # Tasks are given to equally many workers, and are more than these.
    ours, theirs = (np.bincount(cells[name].codes) for name in (task, worker))
    are_even = _are_even(theirs) and not _are_even(ours)
    return turned if others and are_even and len(theirs) > len(ours) else crowd


def is_turned(sample: str, model: str) -> bool:
    """Return whether the names of two columns say that the items would vote on the workers."""

    def rank(words: list[str]) -> int:
        are_items = any(names_samples(word) and not role_by_name(word) for word in words)
        return 1 if any(map(is_model, words)) else -are_items

    return rank(words_of(sample).split()) > rank(words_of(model).split())


def _are_even(overlaps: Indices) -> bool:
    """Return whether most tasks have equally many workers."""
    return bool(4 * np.bincount(overlaps)[2:].max(initial=0) >= 3 * len(overlaps))


def has_key_pair(columns: Mapping[str, Column], one_of: Container[str], least: int = 12) -> bool:
    """Return whether two columns repeat, but never together, as they would ``least`` times."""
    cells = _repeating(columns) if len(columns) <= _NARROW else {}
    return any(
        comb(len(a.codes), 2) >= least * len(a.used) * len(b.used)
        and are_distinct(a.codes * len(b.values) + b.codes)
        for (one, a), (other, b) in combinations(cells.items(), 2)
        if one in one_of or other in one_of
    )


def _repeating(columns: Mapping[str, Column]) -> dict[str, Coded]:
    """Return the first cells of the columns whose values repeat, those with the fewest first."""
    cells = {name: one.some(slice(_ROWS)) for name, one in [*columns.items()][:_FIELDS]}
    kept = (item for item in cells.items() if 1 < len(item[1].used) <= len(item[1].codes) / 2)
    return dict(sorted(kept, key=lambda item: len(item[1].used)))


def _is_grid(tasks: Indices, workers: Indices) -> bool:
    """Return whether hardly any worker has a task twice, and not by chance."""
    overlaps, width = np.bincount(tasks), int(workers.max()) + 1
    if 10 * len(overlaps) * width < 9 * len(tasks):
        return False
    shuffled = np.random.default_rng(0).permutation(workers)
    seen, by_chance = (len(tasks) - len(np.unique(tasks * width + w)) for w in (workers, shuffled))
    if by_chance >= _COLLISIONS:
        return 4 * seen <= by_chance and 10 * seen <= len(tasks)
    return not seen and _are_even(overlaps)  # A small crowd shows by its overlap.
