"""Find a model's second and third choices, which are no further voters.

They are in columns whose names differ only in a rank, and which never have the same class in a row.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import chain, combinations
from typing import NamedTuple

import numpy as np

from poqi_ensembles.formats.header import is_unnamed
from poqi_ensembles.formats.table import Column
from poqi_ensembles.guessing.statistics import kind_of_cells
from poqi_ensembles.guessing.votes import cells_of
from poqi_ensembles.reading.names import words_of
from poqi_runner.arrays import AnyArray

_MOST_COLUMNS = 500
"""Number of columns above which they are features or classes, and are not examined."""

_MOST_RANKS = 10
"""Number of a model's choices that are compared."""

_ORDINALS = {"fifth": 5, "fourth": 4, "third": 3, "second|runner ?up": 2, "first|best": 1}

_NAMED = re.compile(r"\b(?:(?:top|rank|choice) )+(\d{1,3})\b(?: choice\b)?")
_NUMBERED = re.compile(r"\b(\d{1,3})\b(?=\D*$)"), re.compile(r"\b(\d{1,3})\b")
"""Patterns for a rank that is called so, and for the last and the first number in a name."""

_REPEATS = 0.05
"""Share of the rows in which two choices may be equal: two classes can have one name."""

_CHANCE = 4
"""Number of equal cells that voters would have, from which it is not chance to have none."""


class Ranks(NamedTuple):
    """The names of ranked choices.

    Attributes:
        first: the first choice of each model.
        lower: all other choices.
        are_named: True if their names say so, as ``top2`` does.  ``vit_2`` can be a second run.
    """

    first: tuple[str, ...] = ()
    lower: tuple[str, ...] = ()
    are_named: bool = False


def find_ranks(columns: Mapping[str, Column]) -> Ranks:
    """Find the ranked choices among the columns of a table."""

    def list_cells(name: str) -> AnyArray | None:
        is_score = kind_of_cells([columns[name]]) == "fraction"
        return None if is_score else np.array(cells_of(columns[name]))

    return find_ranks_by_cells([name for name in columns if not is_unnamed(name)], list_cells)


def find_ranks_by_cells(
    names: Sequence[str], list_cells: Callable[[str], AnyArray | None]
) -> Ranks:
    """Find ranked choices; ``list_cells`` gives classes as texts, with "" for a gap, or None."""
    for pattern in (_NAMED, *_NUMBERED) if len(names) <= _MOST_COLUMNS else ():
        families = {}
        for family in _group(names, pattern):
            cells = [one for one in map(list_cells, family[:_MOST_RANKS]) if one is not None]
            if len(cells) == len(family[:_MOST_RANKS]):
                families[family] = cells
        apart = [family for family, cells in families.items() if _are_apart(cells)]
        is_sure = 1 < len(apart) == len(families) and _would_agree([*families.values()])
        # Two voters can be called first and second.
        is_named = pattern is _NAMED and (len(apart) > 1 or any(map(_has_top, chain(*apart))))
        if is_sure or is_named:
            lower = tuple(name for family in apart for name in family[1:])
            return Ranks(tuple(family[0] for family in apart), lower, is_named)
    return Ranks()


def _has_top(name: str) -> bool:
    return re.search(r"\b(top|rank) ?\d", words_of(name)) is not None


def _group(names: Sequence[str], pattern: re.Pattern[str]) -> Iterator[tuple[str, ...]]:
    """Yield the names that differ only in the number which a pattern finds, in its order."""
    families: dict[str, dict[int, str]] = {}
    for name in names:
        words = _spell_rank(name)
        stem = " ".join(pattern.sub("", words, 1).split())
        # Beside vit_top2, the first choice can be called vit.
        rank = int(found[1]) if (found := pattern.search(words)) else 1
        families.setdefault(stem, {}).setdefault(rank, name)
    for family in families.values():
        if len(family) > 1 and min(family) < 2:
            yield tuple(family[rank] for rank in sorted(family))


@lru_cache(maxsize=4 * _MOST_COLUMNS)
def _spell_rank(name: str) -> str:
    """Return the words of a name, with ``top 2`` for ``top2``, ``2nd`` and ``second``."""
    words = words_of(re.sub(r"\d+", r" \g<0> ", name))
    words = re.sub(r"(\d+) (st|nd|rd|th)\b( best\b)?", r"top \1", words)
    for ordinal, rank in _ORDINALS.items():
        words = re.sub(rf"\b({ordinal})\b( best\b)?", f"top {rank}", words)
    return words


def _count_pairs(one: AnyArray, other: AnyArray) -> tuple[int, int]:
    """Return in how many rows two columns have the same class, and in how many both have one."""
    both = (one != "") & (other != "")
    return int((both & (one == other)).sum()), int(both.sum())


def _are_apart(family: Sequence[AnyArray]) -> bool:
    counts = [_count_pairs(*pair) for pair in combinations(family, 2)]
    return counts[0][1] > 0 and all(equal <= _REPEATS * rows for equal, rows in counts)


def _would_agree(families: Sequence[Sequence[AnyArray]]) -> bool:
    """Return whether the columns of a family would be equal now and then, if each were a voter."""
    across = [_count_pairs(one[0], other[0]) for one, other in combinations(families[:10], 2)]
    within = [_count_pairs(*pair) for own in families for pair in combinations(own, 2)]
    (agreed, compared), (equal, rows) = np.sum(across, axis=0), np.sum(within, axis=0)
    return bool(agreed * rows >= _CHANCE * (1 + equal) * max(compared, 1))
