"""Inputs from a folder of pictures or texts."""

import re
from pathlib import Path

from poqi_common.words import listed
from poqi_ensembles.models.images.pictures import (
    ENDINGS,
)
from poqi_ensembles.models.inputs.input_set import TEXT_ENDING, InputSet
from poqi_runner.errors import DataError


def inputs_in_folder(folder: Path) -> InputSet:
    """List the pictures in a folder, or else its texts; its subfolders are their true labels."""
    files = []
    for inner, folders, names in folder.walk(follow_symlinks=True):
        folders[:] = [name for name in folders if name[0] != "." and name != "__MACOSX"]
        folders[:] = [name for name in folders if not _is_above(inner / name)]
        files += [inner / name for name in names if name[0] != "."]
    pictures = [one for one in files if one.suffix.lower() in ENDINGS]
    chosen = pictures or [one for one in files if one.suffix.lower() == TEXT_ENDING]
    if not chosen:
        raise DataError(
            f"{folder} has no images and no {TEXT_ENDING} files"
            + (f"; to read a file in it, name that, such as {min(files)}" if files else "")
        )
    chosen.sort(key=_in_order)
    places = [one.relative_to(folder) for one in chosen]
    truth = [one.parts[0] if one.parts[1:] else "" for one in places]
    meaning = "images" if pictures else "texts"
    meaning += "; true labels: the subfolders" if any(truth) else ""
    if others := sorted({*files} - {*chosen}):
        meaning += f"; files left out: {listed([one.name for one in others])}"
    names = [one.as_posix() for one in places]
    return InputSet(
        chosen, names, truth if any(truth) else (), meaning, has_folder_truth=any(truth)
    )


def _is_above(folder: Path) -> bool:
    """Return whether a folder is a link to one that contains it."""
    return folder.is_symlink() and any(map(folder.samefile, folder.absolute().parents))


def _in_order(path: Path) -> list[str]:
    """Return a sort key by which 9.png comes before 10.png."""
    return [re.sub(r"[0-9]+", lambda found: found[0].zfill(20), part) for part in path.parts]
