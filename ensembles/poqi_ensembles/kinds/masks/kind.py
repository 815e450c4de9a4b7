"""Masks: the models vote pixel by pixel, even if the pictures differ in size."""

import os
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import cast

import numpy as np

from poqi_common.words import counted
from poqi_ensembles.agreement.export import Results, results_of
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.agreement.vote import vote_on
from poqi_ensembles.findings.table import list_paragraphs
from poqi_ensembles.formats.coded import Indices
from poqi_ensembles.kinds.aligned import AlignedAnswers
from poqi_ensembles.kinds.comparison import TruthComparison, accuracies, true_like
from poqi_ensembles.kinds.masks.pixels import (
    MaskAnswers,
    come_by_picture,
    counted_pixels,
    mask_files,
    pictures_in,
    read_masks,
    true_masks,
    without_ignored,
)
from poqi_ensembles.kinds.masks.result import AgreedMasks
from poqi_ensembles.kinds.match_key import check_kind_takes_match
from poqi_ensembles.kinds.outputs import LoadedAnswers, Source
from poqi_ensembles.kinds.pictures import GivenPictures
from poqi_ensembles.kinds.truth import TrueLabels
from poqi_ensembles.reading.label_match import LabelMatch
from poqi_ensembles.reading.models import choose_nodes
from poqi_ensembles.reading.names import true_columns
from poqi_runner.votes import NodeAnswers
from poqi_runner.voting.rules import Rules


@dataclass(frozen=True, eq=False, kw_only=True)
class LoadedMasks(LoadedAnswers):
    """Masks that came picture by picture, with the name and the shape of each picture."""

    masks: MaskAnswers


def read(given: GivenPictures) -> LoadedAnswers:
    """Read masks, and the true ones.

    Raises:
        DataError: half of the models are unusable, or the true masks do not fit.
    """
    paths, request = given.paths, given.request
    check_kind_takes_match(request, "masks")
    true: Mapping[str, Path] | None = None
    models: Mapping[str, object]
    about_names: list[str] = []
    if paths:
        files = mask_files(paths, request.file_names)
        samples, are_named = cast("Sequence[Hashable]", ()), True
        for name in true_columns([*files]):
            true = files.pop(name)
            place = Path(os.path.commonpath([*true.values()] or paths))
        if isinstance(request.truth, Path):
            true, place = pictures_in(request.truth), request.truth
        names = [name for name in files if files[name] != true]
        if names:
            entries = paths[0].iterdir() if len(paths) == 1 and paths[0].is_dir() else paths
            unused = [path.name for path in entries if request.unwanted and not pictures_in(path)]
            names, about_names = choose_nodes(
                names, request.wanted, request.unwanted, paths[0], unused=unused
            )
        models = {name: files[name] for name in names}
    else:
        models, samples, are_named = given.by_model()
    if given.by_schema and not come_by_picture(models):
        reading = given.by_schema()
        return replace(reading, answers=without_ignored(reading.answers), kind="masks")
    masks = read_masks(given.matched(models, samples), request.classes)
    answers, truth = masks.answers._replace(nodes=(*models,) if are_named else ()), None
    answers = answers._replace(warnings=(*about_names, *answers.warnings))
    unmet = 0
    if true is not None and request.truth is not False:
        answered = {picture for name in models for picture in files[name]}
        # A single file is matched whatever its name.
        unmet = len(true.keys() - answered) if len(true) > 1 else 0
        pixels, warnings = true_masks(true, masks)
        answers = answers._replace(warnings=(*answers.warnings, *warnings))
        images = len(masks.shapes)
        # A single image has its mask, or else there was an error.
        met = sum(str(name) in true for name in masks.pictures) if images > 1 else 1
        match = LabelMatch.of_images(place, met, images)
        truth = TrueLabels(paths[0], pixels.astype(np.int64, copy=False), match=match)
    sources = given.sources(models, "masks")
    return LoadedMasks(
        answers,
        sources,
        truth=truth,
        kind="masks",
        is_by_picture=True,
        masks=masks,
        labels_without_output=unmet,
    )


def masks_of_arrays(
    aligned: AlignedAnswers, answers: NodeAnswers, sources: tuple[Source, ...]
) -> LoadedAnswers:
    """Add the true masks to ``answers``, for which each model gave one array of all its masks.

    Raises:
        DataError: the true masks do not fit.
    """
    truth = None
    if (table := aligned.true_table) is not None:
        check_kind_takes_match(aligned.search.request, "masks")
        match = aligned.truth_as_model(table, "answer").match._replace(unit="image")
        pixels = table.columns[-1].cells[: aligned.job.axis.size]
        columns = tuple(filter(None, [table.columns[-1].name]))
        truth = TrueLabels(
            table.path, cast("Indices", pixels), match=match._replace(columns=columns)
        )
    return LoadedAnswers(answers, sources, truth=truth, kind="masks")


def vote(reading: LoadedAnswers, rules: Rules) -> Agreement | AgreedMasks:
    """Let models agree on the class of each pixel."""
    result = replace(vote_on(reading.answers, rules), previews=reading.previews)
    if reading.truth is not None:
        true = np.nan_to_num(true_like(result.labels, reading.truth.values), nan=-1)
        true, is_counted = counted_pixels(true, result.labels)
        truth = np.where(is_counted, true, -1).astype(np.int64)
        result = replace(result, truth=truth, label_match=reading.label_match)
    if isinstance(reading, LoadedMasks) and len({*reading.masks.shapes}) > 1:
        return AgreedMasks(result, reading.masks.pictures, reading.masks.shapes)
    return result


def compare(reading: LoadedAnswers, rules: Rules) -> TruthComparison[Agreement | AgreedMasks]:
    """Vote, and compute the shares of right pixels."""
    result = vote(reading, rules)
    pixels = result.vote if isinstance(result, AgreedMasks) else result
    if pixels.truth is None:
        return TruthComparison(result, paragraphs=list_paragraphs(pixels))
    known = int(np.count_nonzero(pixels.truth >= 0))
    scope = (
        f" of the {counted(known, 'pixel')} with a true class" if known < pixels.truth.size else ""
    )
    return TruthComparison(result, accuracies(pixels, scope), paragraphs=list_paragraphs(pixels))


def write(comparison: TruthComparison[Agreement | AgreedMasks], reading: LoadedAnswers) -> Results:
    """Return the arrays and the report."""
    result = comparison.result
    if isinstance(result, AgreedMasks):
        return Results(arrays=result.arrays, report=result.report)
    return results_of(result)
