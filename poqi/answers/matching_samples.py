"""Align the models' samples by name; reject different numbers of samples."""

from collections.abc import Hashable, Mapping, Sequence
from itertools import chain
from typing import NamedTuple

import numpy as np

from poqi.answers.accepted_types import GivenAnswers, as_cells
from poqi.answers.dataframes import Frame
from poqi_runner.file_formats.number_parsing import without_zero_decimals
from poqi_runner.large_arrays import AnyArray


class MatchedAnswers(NamedTuple):
    """Answers of all models, as arrays that are aligned along the first (sample) axis.

    ``samples`` lists the sample names, and is empty if the samples are unnamed.
    """

    nodes: dict[str, AnyArray]
    samples: tuple[Hashable, ...]


def matched_answers(given: GivenAnswers) -> MatchedAnswers | None:
    """Convert each model's answers to an array, and align the arrays by sample.

    A sample that is absent from a model's table counts as a missing answer.  Return None if a table
    has several answer columns, such as one per class.

    Raises:
        ValueError: only some models name their samples, or a model names a sample twice.
    """
    nodes: dict[str, AnyArray] = {}
    named: dict[str, list[Hashable]] = {}
    for name, node in given.nodes.items():
        if isinstance(node, Frame):
            if len(node.columns) != 1:
                return None
            (column,) = node.columns.values()
            nodes[name] = as_cells(column)
            if node.row_names is not None:
                named[name] = [*node.row_names]
        else:
            nodes[name] = node
    # An index 0, 1, 2 and so on only counts the rows, and does not name the samples.
    if all(names == [*range(len(names))] for names in named.values()):
        return MatchedAnswers(nodes, ())
    first, *others = named.values()
    if len(named) == len(nodes) and all(other == first for other in others):
        tables = {id(node.row_names) for node in given.nodes.values() if isinstance(node, Frame)}
        # If all models share one table, they are aligned already, even with duplicate row names.
        if len(set(first)) == len(first) or len(tables) == 1 < len(nodes):
            return MatchedAnswers(nodes, tuple(first))
    return _by_name(nodes, named)


def _by_name(nodes: Mapping[str, AnyArray], named: Mapping[str, list[Hashable]]) -> MatchedAnswers:
    """Align the answers of all models by sample name (an outer join).

    ``named`` maps each model to its sample names, in the order of its answers.

    Raises:
        ValueError: only some models name their samples, a model names a sample twice, or a model
            has no sample in common with the first model.
    """
    texts = {
        name: [without_zero_decimals(str(sample)) for sample in names]
        for name, names in named.items()
    }
    first = {*next(iter(texts.values()))}
    for name in nodes:
        if name not in texts:
            raise ValueError(
                f"{name} does not name its samples, but other models do; give names for all models"
            )
        if len({*texts[name]}) < len(texts[name]):
            raise ValueError(f"{name} has several answers for one sample; leave all but one out")
        if first.isdisjoint(texts[name]):
            raise ValueError(
                f"{name} and {next(iter(texts))} answer for different samples, such as "
                f"{named[name][0]!r}; name the same samples in the same way"
            )
    pairs = zip(chain(*texts.values()), chain(*named.values()), strict=True)
    samples: dict[str, Hashable] = {}
    for text, sample in pairs:
        samples.setdefault(text, sample)
    rows = {text: row for row, text in enumerate(samples)}
    sorted_nodes = {}
    for name, answers in nodes.items():
        held = np.full(len(rows), None, dtype=np.object_)
        held[[rows[text] for text in texts[name]]] = answers.tolist()
        sorted_nodes[name] = as_cells(held)
    return MatchedAnswers(sorted_nodes, tuple(samples.values()))


def check_shapes(nodes: Mapping[str, AnyArray]) -> None:
    """Check that the arrays of all models have the same shape.

    Raises:
        ValueError: the shapes differ, or an array is empty.
    """
    first, *_ = nodes
    for name, answers in nodes.items():
        if answers.shape != nodes[first].shape:
            raise ValueError(
                f"{name} has answers of shape {answers.shape}, and {first} {nodes[first].shape}; "
                "all models must answer for the same samples, with None where one has no answer"
            )
        if not answers.size:
            raise ValueError(f"{name} has no answers; give one for each sample")


def check_names(samples: Sequence[Hashable], number: int) -> None:
    """Check that ``samples`` contains exactly ``number`` names, or is empty.

    Raises:
        ValueError: there are too many or too few names.
    """
    if samples and len(samples) != number:
        raise ValueError(f"there are {number} samples, but {len(samples)} names for them")
