"""Warnings that a model has got its inputs otherwise than the user may think."""

from collections.abc import Collection, Iterator

from poqi_common.arguments import spell_either
from poqi_common.words import first_of
from poqi_ensembles.models.data_sets.parts import ItemPart, list_parts
from poqi_ensembles.models.inputs.input_set import InputSet
from poqi_ensembles.models.model import Features
from poqi_ensembles.models.tabular.columns import ColumnFinder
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
    inputs: InputSet, passed: Collection[str], *, takes_more: bool = False
) -> Iterator[str]:
    """Yield a warning if the items have other arrays or numbers than the ``passed`` parts.

    An index counts only if the user names it, or if a network ``takes_more`` arguments.
    """
    if inputs.parts is None:
        return
    idle = () if takes_more else inputs.parts.indices
    named = list_parts(inputs.parts.arguments) if inputs.are_named else []
    needed = [part for part in inputs.parts.numeric if part not in idle or part in named]
    if left_out := [part.text for part in needed if part.text not in passed]:
        advice = f"give the positions or keys of all its inputs with {setting('usecols')}"
        if inputs.are_named:
            advice = f"it does not take all that {setting('usecols')} names"
        elif not inputs.truth:
            advice += f", and that of a true label with {setting('label_col')}"
        # What is left out can be the real label, such as a one-hot array.
        if inputs.truth and (label := inputs.parts.unnamed_label):
            advice += (
                f"; {label.text} is taken as the true label; choose another part with "
                f"{setting('label_col')}"
            )
        yield f"does not get {first_of(left_out, _MOST_LISTED)}; {advice}"


def warn_of_byte_images(inputs: InputSet) -> Iterator[str]:
    """Yield that a network has got the user's tensors of ``uint8`` as they are."""
    if not inputs.has_byte_images:
        return
    raw = "gets images of uint8 as they are, from 0 to 255"
    if not inputs.has_images:  # Only a single image can be prepared.
        yield f"{raw}; to choose their range, convert them to floats in the data set"
        return
    yield f"{raw}; choose with {_spell_scale(255)} for 0 to 1, or {_spell_scale(1)} for 0 to 255"


def _spell_scale(scale: int) -> str:
    return spell_either(command=f"--prepare scale={scale}", call=f"prepare={{'scale': {scale}}}")
