"""Doubt a guessed file of true labels, if another file near the models has other ones."""

import filecmp
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from poqi_common.result_files import is_result
from poqi_common.words import first_of
from poqi_ensembles.formats.registry import READ, ending_of, stem_of, table_in
from poqi_ensembles.kinds.checks import chance_of
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.kinds.truth import Known, LabelNumbers, TrueLabels, TruthSearch, labels_in
from poqi_ensembles.reading.doubts import about_labels, about_order
from poqi_ensembles.reading.files import how_to_name_labels
from poqi_ensembles.reading.folders import is_labels
from poqi_ensembles.reading.names import splits_in
from poqi_runner.errors import DataError

_SHOWN = 3


def doubts_about_rivals(reading: LoadedAnswers, search: TruthSearch) -> Iterator[str]:
    """Yield a doubt if other files have different true labels."""
    truth, request = reading.truth, search.request
    if truth is None or request.truth is not None or request.parts[0].labels is not None:
        return
    if not reading.has_classes:
        yield from search.files.doubts_about_spare_labels()
        return
    models = [model.path for model in search.models if model.path is not None]
    if not models or truth.path in models:
        return
    folders = [*dict.fromkeys(path.parent.resolve() for path in (truth.path, *models))]
    are_votes = all(source.kind == "votes" for source in reading.sources)
    known = Known.of(reading.answers, reading.classes, ordered=True, are_votes=are_votes)
    namesakes = [folder / truth.path.name for folder in folders[1:]]
    # True texts are compared as they are written, since the classes have only what they state.
    spelled = Known(are_votes=True, are_texts=True) if reading.kind == "texts" else known
    doubts = []
    if differing := [one for one in namesakes if _differs(one, truth.path, search, spelled)]:
        doubts.append(
            f"they differ from {first_of([*map(_shown, differing)], _SHOWN)}, so the models may "
            "have other samples, or another order"
        )
    if disputing := [
        _shown(path)
        for path in _list_other_files(truth.path, folders, search)
        if path not in namesakes and _claims_the_truth(path, truth.path, search, known)
        if _differs(path, truth.path, search, spelled)
    ]:
        doubts.append(f"there are other labels in {first_of(disputing, _SHOWN)}")
    if doubts:
        taken = f"the true labels are taken from {_shown(truth.path)}"
        about = about_order if differing else about_labels
        yield about(f"{taken}, but {'; and '.join(doubts)}; {how_to_name_labels()}")


def _claims_the_truth(path: Path, guess: Path, search: TruthSearch, known: Known) -> bool:
    """Return whether a file of labels may be about the same samples."""
    labels, splits = _read(path, search, known), splits_in(stem_of(path))
    if splits and splits != splits_in(stem_of(guess)):  # Such as y_val beside y_test.
        return labels is not None and not _is_chance(labels.values, known)
    # A file that does not fit the samples can have the names of the classes.
    return labels is not None or path.name in search.files.spare_labels


def _shown(path: Path) -> str:
    """Spell a path as the user can give it."""
    with suppress(OSError, ValueError):
        return str(path.relative_to(Path.cwd()))
    return str(path)


def _read(path: Path, search: TruthSearch, known: Known) -> TrueLabels | None:
    """Read a file as if the user had named it; None if it has no labels for these samples."""
    with suppress(DataError):
        table = table_in(path, search.schema.dialect._replace(header=None), {search.total})
        files = replace(search.files.copy(), truth=table, is_truth_sure=True)
        return labels_in(table, search._replace(files=files), known, search.schema.truth)
    return None


def _differs(path: Path, guess: Path, search: TruthSearch, known: Known) -> bool:
    """Return whether a file gives a sample another label than the guess, or has other samples."""
    try:
        if filecmp.cmp(path, guess, shallow=False) or is_result(path):
            return False
    except OSError:  # This model's folder has no such file.
        return False
    ours, theirs = _read(guess, search, known), _read(path, search, known)
    if ours is None or theirs is None:
        return True
    both = (ours.values >= 0) & (theirs.values >= 0)
    return not both.any() or bool((_decode(ours, known) != _decode(theirs, known))[both].any())


def _decode(labels: TrueLabels, known: Known) -> LabelNumbers | NDArray[np.object_]:
    """Return class numbers, or the texts themselves, which each file numbers in its own way."""
    if not known.are_texts:
        return labels.values
    return np.array(labels.never_predicted, np.object_)[labels.values]


def _list_other_files(guess: Path, folders: Sequence[Path], search: TruthSearch) -> list[Path]:
    """Return the files in ``folders`` that are called like true labels, but for the guess."""
    files = search.files
    models = (table.path for table in files.tables if table.place not in files.left_out)
    taken = {path.parent.resolve() / path.name for path in (guess, *models)}
    found: list[Path] = []
    for folder in folders:
        with suppress(OSError):
            found += (
                path
                for path in sorted(folder.iterdir())
                if ending_of(path) in READ and path not in taken and path.is_file()
                if is_labels(path)
            )
    return found


def _is_chance(labels: LabelNumbers, known: Known) -> bool:
    """Return whether the usual model is nearer to chance than a fifth of the way to no mistake."""
    true, gains = labels[known.compared], []
    for given in known.answers:
        both = (given >= 0) & (true >= 0)
        expected, _ = chance_of(given[both], true[both], known.size)
        lead = (given == true)[both].sum() - expected
        gains.append(lead / max(both.sum() - expected, 1))
    return bool(np.median(gains) < 0.2)
