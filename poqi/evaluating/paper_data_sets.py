"""The data sets of ``poqi paper tables``: PoQI's own files, or any outputs of a user's networks."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from poqi.evaluating.inputs import load_labelled_answers
from poqi.evaluating.source import AnswerSource
from poqi_common.errors import CommandError
from poqi_core.protocols.rules import most_faults
from poqi_ensembles.experiments.methods import Ensemble
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.paper.experiments import EvaluatedFile, describe_file, source_of
from poqi_runner.paper.outputs import SHIPPED, shipped_outputs
from poqi_runner.paper.published import CLASSES, DATA_SETS


class TableSource(NamedTuple):
    """The outputs for one data set in the tables.

    Attributes:
        source: how ``poqi evaluate`` would be given these outputs.
        reading: how they were read; None for a whole file of ``poqi paper outputs``.
    """

    evaluated: EvaluatedFile
    source: AnswerSource
    reading: LoadedAnswers | None = None
    warnings: tuple[str, ...] = ()


def read_data_sets(source: AnswerSource, named: str | None) -> list[TableSource]:
    """Read the outputs for each data set; ``named`` is the one that the user says they are for.

    Raises:
        CommandError, DataError: they cannot be read, or do not fit that data set.
    """
    return [_read(part, data_set) for part, data_set in _split(source, named)]


def _split(source: AnswerSource, named: str | None) -> Iterator[tuple[AnswerSource, str]]:
    """Yield the source of each data set with its name, which is "" if it is unknown."""
    if source.is_bundled:
        if named not in (None, *SHIPPED):
            raise CommandError(f"no outputs for {named} come with PoQI; name yours with --outputs")
        for name in [named] if named else SHIPPED:
            yield replace(source, data_set=name), name
        return
    files = [*map(describe_file, source.paths)]
    for path, (data_set, _) in zip(source.paths, files, strict=True):
        if named and data_set not in ("", named):
            raise CommandError(f"{path} is for {data_set}, not {named}; leave out --data-set")
    data_sets = {data_set for data_set, _ in files}
    are_ensembles = all(networks > 1 for _, networks in files)
    if files and "" not in data_sets and (are_ensembles or len(data_sets) == len(files)):
        for path, (data_set, _) in zip(source.paths, files, strict=True):
            yield replace(source, answers=(path,)), data_set
    else:
        yield source, named or (data_sets.pop() if len(data_sets) == 1 else "")


def _read(source: AnswerSource, data_set: str) -> TableSource:
    paths = (shipped_outputs(data_set),) if source.is_bundled else source.paths
    plain = AnswerSource(answers=source.answers, data_set=source.data_set, samples=source.samples)
    if len(paths) == 1 and describe_file(paths[0])[0] and source == plain:
        return TableSource(source_of(paths[0], source.samples), source)
    reading, warnings = load_labelled_answers(source)
    outputs = reading.labelled_scores()
    if outputs.is_crowd:
        raise CommandError(
            "these voters are a crowd, but in the paper's experiments each network answers each "
            "sample; compare votes on a crowd with poqi experiment"
        )
    # Votes show only the classes that occur.
    if data_set and (
        outputs.classes > CLASSES or (not outputs.are_votes and outputs.classes < CLASSES)
    ):
        raise CommandError(
            f"{DATA_SETS[data_set]} has {CLASSES} classes, but these outputs have "
            f"{outputs.classes:,}; leave out --data-set"
        )
    ensemble = Ensemble(outputs, most_faults(outputs.nodes))
    return TableSource(EvaluatedFile(data_set, None, ensemble), source, reading, tuple(warnings))
