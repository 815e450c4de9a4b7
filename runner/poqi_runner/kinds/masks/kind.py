"""Vote on the masks of pictures, pixel by pixel, even if the pictures differ in size."""

from dataclasses import replace

import numpy as np

from poqi_runner.agreement.export import Results, results_of
from poqi_runner.agreement.result import Agreement
from poqi_runner.agreement.vote import vote
from poqi_runner.kinds.comparison import TruthComparison, accuracies, true_like
from poqi_runner.kinds.masks.pixels import counted_pixels
from poqi_runner.kinds.masks.result import AgreedMasks
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.voting.rules import Rules


def agree_on(reading: LoadedAnswers, rules: Rules) -> Agreement | AgreedMasks:
    """Let models agree on the class of each pixel."""
    result, masks = replace(vote(reading.answers, rules), previews=reading.previews), reading.masks
    if reading.truth is not None:
        true = np.nan_to_num(true_like(result.labels, reading.truth.values), nan=-1)
        true, is_counted = counted_pixels(true, result.labels)
        result = replace(result, truth=np.where(is_counted, true, -1).astype(np.int64))
    if masks is None or len({*masks.shapes}) == 1:
        return result
    return AgreedMasks(result, masks.pictures, masks.shapes)


def compare(result: Agreement | AgreedMasks, reading: LoadedAnswers) -> TruthComparison:
    """Compute the shares of right pixels."""
    pixels = result.vote if isinstance(result, AgreedMasks) else result
    if pixels.truth is None:
        return TruthComparison()
    known = np.count_nonzero(pixels.truth >= 0)
    scope = f" of the {known:,} pixels with a true class" if known < pixels.truth.size else ""
    return accuracies(pixels, scope)


def write(
    result: Agreement | AgreedMasks, reading: LoadedAnswers, comparison: TruthComparison
) -> Results:
    """Return the arrays and the report."""
    if isinstance(result, AgreedMasks):
        return Results(arrays=result.arrays, report=result.report)
    return results_of(result)
