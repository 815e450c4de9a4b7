"""Option ``--known`` of ``poqi evaluate``: samples whose true answer the vote is given."""

from dataclasses import replace
from pathlib import Path

from poqi_runner.errors import DataError
from poqi_runner.kinds.classes.known import known_labels, read_known
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.voting.known import KnownLabels


def known_answers(
    path: Path | None, reading: LoadedAnswers
) -> tuple[KnownLabels | None, LoadedAnswers]:
    """Read the known answers, and take their samples out of the true labels of ``reading``.

    Raises:
        DataError: the file does not fit the answers, or was read as those of a model.
    """
    if path is None:
        return None, reading
    if any(source.path.resolve() == path.resolve() for source in reading.sources):
        raise DataError(f"--known {path} was also read as a model; move it out of the outputs")
    known, truth = known_labels(read_known(path, reading.answers), reading.answers), reading.truth
    if truth is not None:
        values = truth.values.copy()
        values[known.samples] = -1
        truth = truth._replace(values=values) if values.max() >= 0 else None
    return known, replace(reading, truth=truth)
