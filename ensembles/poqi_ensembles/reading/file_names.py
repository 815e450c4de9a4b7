"""Tell the names of files, as ``glob.glob`` returns them, from votes on a single sample."""

from collections.abc import Mapping, ValuesView
from contextlib import suppress
from os import PathLike
from pathlib import Path

import numpy as np

from poqi_ensembles.formats.registry import READ, ending_of
from poqi_ensembles.reading.doubts import Doubt, Topic
from poqi_runner.errors import setting


def files_named(source: object, *, are_masks: bool = False) -> tuple[Path, ...]:
    """Return the files or folders in a list or dict with one for each model; else nothing.

    Texts are paths if all differ, and one is a table or a folder of outputs that exists.  So models
    can still vote for ``a.png``, or for ``cat`` beside a folder of that name.
    """
    entries = _entries(source)
    paths = tuple(map(Path, entries))
    if not isinstance(source, Mapping) and not any(isinstance(one, str) for one in entries):
        return paths
    are_paths = len({*paths}) == len(paths) and any(_has_outputs(one, are_masks) for one in paths)
    return paths if are_paths else ()


def doubts_about_names(source: object) -> list[Doubt]:
    """Doubt votes that are all named like tables, of which none exists."""
    entries = _entries(source)
    are_distinct = 0 < len(entries) == len({*entries})
    if are_distinct and all(ending_of(Path(one)) in READ for one in entries):
        doubt = f"there is no file {entries[0]}; if these are votes, use {setting('kind', 'votes')}"
        return [Doubt(doubt, topic=Topic.ANSWERS)]
    return []


def _entries(source: object) -> list[str | PathLike[str]]:
    """Return the entries of a collection, if all are texts or paths."""
    if isinstance(source, Mapping):
        source = source.values()
    if isinstance(source, set | frozenset):
        source = sorted(source, key=str)
    is_flat_array = isinstance(source, np.ndarray) and source.ndim == 1
    if not (is_flat_array or isinstance(source, list | tuple | ValuesView)):
        return []
    entries = [*source]  # type: ignore[misc]
    return entries if all(isinstance(one, str | PathLike) for one in entries) else []


def _has_outputs(path: Path, are_masks: bool) -> bool:
    with suppress(OSError):  # A text can be too long for the name of a file.
        if path.name and path.exists():
            inside = path.iterdir() if path.is_dir() else [path]
            return are_masks or any(ending_of(one) in READ for one in inside)
    return False
