"""Inputs from a data set of torch, or from a list of its items."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import cast

from poqi_ensembles.models.data_sets.collation import (
    BatchRow,
    LoopInputs,
    input_keys,
    is_array,
    with_arrays,
    without_singles,
)
from poqi_ensembles.models.data_sets.content import (
    DataSetContent,
    class_names_of,
    read_data_set,
)
from poqi_ensembles.models.data_sets.items import is_single
from poqi_ensembles.models.data_sets.label_choice import LabelChoice, LabelColumns, choose_label
from poqi_ensembles.models.data_sets.own_batches import DictKeys
from poqi_ensembles.models.data_sets.parts import ItemPart, find_position
from poqi_ensembles.models.inputs.input_set import InputSet, counted_names
from poqi_ensembles.models.inputs.item_parts import RecordKeys, describe_parts, list_label_columns
from poqi_ensembles.models.inputs.objects import inputs_of_object
from poqi_ensembles.models.inputs.roles import InputColumns, column_of_truth
from poqi_ensembles.reading.names import TRUE_ROLES, role_by_name
from poqi_runner.errors import DataError, setting


def inputs_of_data_set(given: object, columns: InputColumns) -> InputSet:
    """Take the inputs and the true labels of a ``Dataset``, a ``DataLoader`` or a list of items."""

    def label_among(keys: Sequence[str]) -> str | None:
        return columns.truth or column_of_truth(list(map(str, keys)), None)

    content = read_data_set(given, DictKeys(columns.used, label_among, columns.truth))
    if not len(content.inputs):
        return InputSet([], [])
    inputs = _take_inputs(content, _select_own_columns(columns, content))
    are_single = [all(map(is_single, labels)) for labels in content.labels.values()]
    if isinstance(given, list) and are_single and not any(are_single):
        raise DataError(
            "the list has not one label for each input; give a list of (input, label), and for "
            f"batches their DataLoader; name further inputs with {setting('usecols')}"
        )
    keys = inputs.record_keys
    choice = choose_label(_list_label_columns(content, keys, columns), columns.classes)
    parts = describe_parts(content, keys, choice.parts, columns.used, columns.truth)
    if choice.varying:  # Only the answers will show which part has the labels.
        parts = parts._replace(unnamed_label=None)
    return replace(
        inputs,
        truth=choice.truth,
        warnings=(*inputs.warnings, *content.warnings, *choice.warnings),
        are_named=bool(columns.used),
        label_names=class_names_of(given),
        label_choice=choice,
        parts=parts,
    )


def _select_own_columns(columns: InputColumns, content: DataSetContent) -> InputColumns:
    """Leave out what the user says about other parts than the first argument of an item."""
    used = [name for name in columns.used if find_position(name, content.all_parts) is None]
    is_elsewhere = find_position(columns.truth, content.all_parts) is not None or any(
        part.key == columns.truth for part in content.labels
    )
    if not content.all_parts:  # The user's own batches are already read by these names.
        return replace(columns, used=(), truth=None)
    return replace(columns, used=used, truth=None if is_elsewhere else columns.truth)


def _take_inputs(content: DataSetContent, columns: InputColumns) -> InputSet:
    """Take the inputs of a data set, each also as the user's loop passes it."""
    values = content.inputs
    first = values[0]
    if isinstance(first, BatchRow):
        return InputSet(values, counted_names(len(values)), loop=LoopInputs(()))
    keys: Sequence[str] = ()
    if isinstance(first, dict):
        keys = _find_input_keys(first, columns)
        arrays = [key for key in keys if is_array(first.get(key))]
        inputs = inputs_of_object(
            list(map(without_singles, values)), replace(columns, arrays=arrays)
        )
        if isinstance(inputs.cells[0], dict):
            inputs = replace(inputs, record_keys=inputs.record_keys._replace(for_network=keys))
            records = cast("Sequence[dict[str, object]]", values)
            values = [with_arrays(record, keys or inputs.record_keys.used) for record in records]
        else:
            values = [dict.fromkeys(inputs.record_keys.used, cell) for cell in inputs.cells]
    else:
        inputs = inputs_of_object(values, columns)
    if isinstance(inputs.cells[0], str | bytes | Path) and not any(content.further):
        return inputs
    arguments = [(value, *others) for value, others in zip(values, content.further, strict=True)]
    return replace(inputs, loop=LoopInputs(arguments, content.pictures.isdisjoint([None, *keys])))


def _find_input_keys(record: Mapping[str, object], columns: InputColumns) -> Sequence[str]:
    """Return the keys that a network gets in any case; none if it gets all inputs."""
    if not any(map(is_array, record.values())):
        return ()
    free = [str(key) for key in record if key not in columns.used]
    label = columns.truth or column_of_truth(free, None)
    return columns.used or input_keys({key: record[key] for key in record if key != label})


def describe_python_records(inputs: InputSet, columns: InputColumns) -> InputSet:
    """Treat dicts with arrays or images as items, such as those of a data set of Hugging Face."""
    records, keys = inputs.given, inputs.record_keys
    if not isinstance(records, list) or not keys.used:
        return inputs
    if inputs.fields and not any(map(is_array, records[0].values())):
        return inputs
    count = len(records)
    content = DataSetContent(records, [()] * count, {}, [ItemPart("item")], [{}] * count)
    if isinstance(inputs.cells[0], dict):
        keys = keys._replace(
            for_network=_find_input_keys(inputs.cells[0], replace(columns, truth=keys.label or ""))
        )
    labels = _list_label_columns(content, keys, columns)
    choice = LabelChoice(inputs.truth, list(labels))
    if len(labels) > 1:
        choice = choose_label(labels, columns.classes)
    return replace(
        inputs,
        truth=choice.truth,
        warnings=(*inputs.warnings, *choice.warnings),
        parts=describe_parts(content, keys, choice.parts, columns.used, columns.truth),
    )


def _list_label_columns(
    content: DataSetContent, keys: RecordKeys, columns: InputColumns
) -> LabelColumns:
    needs = columns.needs
    called = [key for key in keys.used if role_by_name(str(key)) in TRUE_ROLES]
    stated = [*columns.used, *needs.fitted(called), *needs.prompted(called)] if called else []
    return list_label_columns(content, keys, columns.truth, stated)


def with_tensors(found: InputSet) -> InputSet:
    """Note that the inputs were given as tensors, which a network then gets unchanged."""
    return replace(found, loop=LoopInputs([(cell,) for cell in found.cells]))
