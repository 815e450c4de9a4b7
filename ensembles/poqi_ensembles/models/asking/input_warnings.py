"""Warnings that a model has got its inputs otherwise than the user may think."""

from collections.abc import Collection, Iterator

from poqi_common.arguments import spell_either
from poqi_common.words import first_of
from poqi_ensembles.models.data_sets.parts import ItemPart, list_parts
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import Features
from poqi_ensembles.models.tabular.columns import ColumnFinder
from poqi_ensembles.reading.doubts import Doubt, Topic
from poqi_runner.errors import setting

_MOST_LISTED = 12


def list_usual_parts(inputs: InputSet, features: Features) -> list[ItemPart]:
    """Return the parts of an item that a model gets if it takes no tensors."""
    if inputs.parts is None:
        return []
    beside = [part for part in inputs.parts.keyed if part.key in inputs.prompted]
    parts = [*inputs.parts.usual, *beside]
    fitted = set(map(ColumnFinder([part.key for part in parts]), features.names))
    return [part for part in parts if part.key in fitted] or parts


def warn_of_left_out(
    name: str, inputs: InputSet, passed: Collection[str], *, takes_more: bool = False
) -> Iterator[str]:
    """Yield a warning if the items have other arrays or numbers than the ``passed`` parts.

    It is a doubt if such a part can be the true label, or an input of a network that ``takes_more``
    arguments.  An index counts only if the user names it, or for such a network.
    """
    if (parts := inputs.parts) is None:
        return
    idle = () if takes_more else parts.indices
    named = list_parts(parts.arguments) if inputs.are_named else []
    needed = [part for part in parts.numeric if part not in idle or part in named]
    if not (left_out := [part for part in needed if part.text not in passed]):
        return
    cause = f"{name} does not get {first_of([part.text for part in left_out], _MOST_LISTED)}"
    if inputs.are_named:
        yield f"{cause}; it does not take all that {setting('usecols')} names"
        return
    cause += f"; give the positions or keys of all its inputs with {setting('usecols')}"
    is_doubt = takes_more and any(
        part not in parts.indices and not part.is_called_label for part in left_out
    )
    if not inputs.truth:
        cause += f", and that of a true label with {setting('label_col')}"
    elif label := parts.unnamed_label:
        is_doubt |= not {*left_out}.isdisjoint(parts.one_hot)
        cause += (
            f"; {label.text} is taken as the true label; confirm it or choose another part with "
            f"{setting('label_col')}"
        )
    yield Doubt(cause, topic=Topic.ANSWERS) if is_doubt else cause


def warn_of_byte_images(name: str, inputs: InputSet) -> Iterator[str]:
    """Yield that a network has got the user's tensors of ``uint8`` as they are."""
    if not inputs.has_byte_images:
        return
    raw = f"{name} gets images of uint8 as they are, from 0 to 255"
    if not inputs.has_images:  # Only a single image can be prepared.
        yield f"{raw}; to choose their range, convert them to floats in the data set"
        return
    yield f"{raw}; choose with {_spell_scale(255)} for 0 to 1, or {_spell_scale(1)} for 0 to 255"


def _spell_scale(scale: int) -> str:
    return spell_either(command=f"--prepare scale={scale}", call=f"prepare={{'scale': {scale}}}")
