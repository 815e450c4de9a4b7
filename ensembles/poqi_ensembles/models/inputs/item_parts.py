"""Take stock of the parts of items, after the keys of their dicts have been read as columns."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple, cast

import numpy as np

from poqi_ensembles.models.data_sets.collation import Arguments, BatchRow, is_tensor, plain
from poqi_ensembles.models.data_sets.content import DataSetContent
from poqi_ensembles.models.data_sets.label_choice import LabelColumns, may_be_label
from poqi_ensembles.models.data_sets.parts import ItemPart, ItemParts, has_numbers, list_parts


class RecordKeys(NamedTuple):
    """What the keys of records were taken for.

    Attributes:
        used: the inputs.
        label: the true labels.
        sample: the names of the inputs.
        withheld: those that give the true labels away, of which a warning tells.
        for_network: those of the inputs that a network gets in any case; none for all.
    """

    used: Sequence[str] = ()
    label: str | None = None
    sample: str | None = None
    withheld: Sequence[str] = ()
    for_network: Sequence[str] = ()


def list_label_columns(
    content: DataSetContent, keys: RecordKeys, named: str | None, stated: Collection[str]
) -> LabelColumns:
    """Return the parts that can have the true labels: keys of a first dict, and later parts.

    ``named`` is the user's choice, and ``stated`` are the keys that a model names as its inputs.
    """
    columns: dict[ItemPart, Sequence[object]] = {}
    if keys.label is not None:
        records = cast("Sequence[dict[str, object]]", content.inputs)
        rivals = [key for key in keys.used if key not in stated]
        for key in keys.label, *rivals:
            if may_be_label(part := content.parts[0].select(key), named):
                columns[part] = [record.get(key) for record in records]
    columns |= content.labels
    # Among names, that of a label stands out.  It says nothing against a part without a name.
    if named is None and not all(part.key for part in columns):
        return columns
    return {part: columns[part] for part in columns if may_be_label(part, named)} or columns


def describe_parts(
    content: DataSetContent,
    keys: RecordKeys,
    labels: Collection[ItemPart],
    used: Sequence[str],
    label_col: str | None,
) -> ItemParts:
    """Say which parts the items have beside their ``labels``, and which of them models get.

    ``used`` and ``label_col`` are what the user has named.
    """
    arguments, usual = _name_arguments(content, keys)
    passed = list_parts(arguments)
    rows = list(_list_values(content))
    whole = content.parts[0]
    hidden = {*labels, *map(whole.select, keys.withheld)}
    parts = list(dict.fromkeys(part for row in rows for part in row if part not in hidden))
    # Whoever names the inputs has left out the other parts on purpose.
    if any(name.lstrip("-").isdecimal() or name in (part.key for part in passed) for name in used):
        parts = passed
    # Many a ``forward`` has a parameter ``labels`` for training, which must not get the truth.
    keyed = [part for part in parts if part.key and part not in passed and not part.is_called_label]
    numeric = [
        part
        for part in parts
        if part != whole.select(keys.sample) and any(has_numbers(row.get(part)) for row in rows)
    ]
    is_named = label_col is not None or any(part.is_called_label for part in labels)
    unnamed_label = None if is_named else next(iter(labels), None)
    indices = [part for part in numeric if _is_index([row.get(part) for row in rows])]
    rivals = [] if unnamed_label is None else numeric
    one_hot = [part for part in rivals if all(_is_one_hot(row.get(part)) for row in rows)]
    return ItemParts(
        arguments, usual, numeric, keyed, rows if keyed else (), unnamed_label, indices, one_hot
    )


def _is_one_hot(value: object) -> bool:
    """Return whether a value is a row of 0 with a single 1, or a batch of such rows."""
    cells = plain(value) if is_tensor(value) else value
    if not isinstance(cells, np.ndarray) or cells.ndim not in (1, 2) or cells.shape[-1] < 2:
        return False
    return bool(((cells == 1).sum(-1) == 1).all() and ((cells != 0).sum(-1) == 1).all())


def _is_index(values: Sequence[object]) -> bool:
    """Return whether each input has another whole number; a batch's inputs share one array."""
    numbers: set[object] = set()
    for _, (value, *repeats) in groupby(values, id):
        cells = plain(value) if is_tensor(value) else value
        cells = cells.ravel() if isinstance(cells, np.ndarray) else cells
        own = cells if isinstance(cells, list | tuple | np.ndarray) else [cells]
        if len(own) != 1 + len(repeats) or not all(isinstance(n, int | np.integer) for n in own):
            return False
        numbers.update(own)
    return len(numbers) == len(values) > 1


def _name_arguments(content: DataSetContent, keys: RecordKeys) -> tuple[Arguments, list[ItemPart]]:
    """Return the arguments with parts in place of values, and the parts that a function gets."""
    whole, *further = content.parts
    first = content.inputs[0]
    if isinstance(first, BatchRow) and isinstance(batch := first.batch.arguments[0], Mapping):
        keys = RecordKeys(list(batch))
    if not keys.used:
        return (whole, *further), [whole]
    record = {key: whole.select(key) for key in keys.for_network or keys.used}
    return (record, *further), list(map(whole.select, keys.used))


def _list_values(content: DataSetContent) -> Iterator[dict[ItemPart, object]]:
    """Yield all parts of each input, or of its whole batch, with their values."""
    whole, *further = content.parts
    for position, first in enumerate(content.inputs):
        if isinstance(first, BatchRow):
            first, *others = first.batch.arguments
        else:
            others = list(content.further[position])
        values: dict[ItemPart, object] = {whole: first}
        if isinstance(first, Mapping):
            values = {whole.select(key): value for key, value in first.items()}
        yield {**values, **dict(zip(further, others, strict=True)), **content.spare[position]}
