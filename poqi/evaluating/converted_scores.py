"""The probabilities of all samples, computed once and with a progress line.

A reading converts its scores anew whenever they are needed, which is slow with many classes.
"""

from dataclasses import replace
from functools import partial
from itertools import pairwise

from poqi_common.progress import StepProgress
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_runner.arrays import check_size, row_slices, zeros
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats

_STEPS = 50


def convert_scores(reading: LoadedAnswers) -> LoadedAnswers:
    """Return the reading with its own array of all probabilities; votes stay as they are.

    Raises:
        DataError: the array would be too large.
    """
    answers, samples = reading.answers, reading.samples
    if answers.scores is None:
        return reading
    first = answers.scores(slice(0, 1))
    shape = len(first), samples, first.shape[2]
    check_size("the array of all scores", shape)
    vectors = zeros(shape, first.dtype)
    # A softmax is rounded by the chunk that it is in, so each step takes whole chunks.
    starts = [chunk.start for chunk in row_slices(samples, first.shape[2])]
    with StepProgress(samples, "samples converted") as progress:
        for start, stop in pairwise([*starts[:: len(starts) // _STEPS + 1], samples]):
            vectors[:, start:stop] = answers.scores(slice(start, stop))
            progress(stop)
    return replace(reading, answers=answers._replace(scores=partial(select_samples, vectors)))


# Pickled evaluations refer to this function by its module and name.
def select_samples(vectors: Floats, samples: Integers | slice[int | None]) -> Floats:
    """Return the probabilities of all models for some samples."""
    return vectors[:, samples]
