"""Read the weights of a torch network from a file, without running any code in it."""

import re
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from pickle import UnpicklingError
from typing import TYPE_CHECKING, NamedTuple, cast
from zipfile import ZipFile, is_zipfile

from poqi_common.words import listed
from poqi_ensembles.formats.torch import load_safely
from poqi_ensembles.models.model import ModelLoadError
from poqi_ensembles.models.names import NO_PROGRAMS
from poqi_runner.errors import DataError, ForeignObjectError, naming_lack_of_memory

if TYPE_CHECKING:
    import torch

type Weights = Mapping[str, "torch.Tensor"]

_IN_A_CHECKPOINT = ("state_dict", "model_state_dict", "model_state", "model", "net")
"""Keys under which training scripts save the weights beside other things."""

_WRAPPERS = re.compile(r"^((module|_orig_mod|model|net)\.)+")
"""Pattern for what DataParallel, torch.compile and Lightning put before the names of weights."""

_BESIDE_WEIGHTS = (
    *("argparse.Namespace", "types.SimpleNamespace", "builtins.range", "builtins.frozenset"),
    *("datetime.datetime", "datetime.date", "datetime.timedelta", "datetime.timezone"),
    *(
        f"{module}.{system}Path"
        for module in ("pathlib", "pathlib._local")
        for system in ("Posix", "Windows", "PurePosix", "PureWindows")
    ),
    *("numpy.dtype", "numpy.ndarray", "torch.torch_version.TorchVersion"),
    *(
        f"numpy.{core}.multiarray.{function}"
        for core in ("core", "_core")
        for function in ("scalar", "_reconstruct")
    ),
)
"""Classes and functions with which training scripts save their settings and figures."""

_DICTS = (
    "collections.defaultdict",
    "builtins.dict",
    "builtins.list",
    "builtins.int",
    "builtins.float",
)
"""A ``defaultdict``, in which scripts collect their figures, and its usual factories."""

_REMEDY = "write it with torch.save(network.state_dict(), FILE)"

_DEPTH = 6
"""Number of nested dicts and lists down to which a checkpoint is searched for weights."""

_USUAL_KEYS = 3
"""Number of names that lead to the weights in a usual checkpoint, at most."""


class ChosenWeights(NamedTuple):
    """Weights from a file.

    Attributes:
        choice: which they are, if the file has others too.
        keys: the keys that lead to them in the checkpoint.
        untried: the places of the file's further sets of weights, which are not tried.
    """

    state: Weights
    choice: str = ""
    keys: tuple[object, ...] = ()
    untried: tuple[str, ...] = ()


class _Skipped:
    """Stand-in for an object beside the weights, which is not needed and so is never built."""

    def __new__(cls, *_: object) -> _Skipped:
        return super().__new__(cls)

    def __setstate__(self, _: object) -> None:
        pass


def _plain_dict(*_: object) -> OrderedDict[object, object]:
    return OrderedDict()


def weights_in(file: Path) -> list[ChosenWeights]:
    """Read a ``state_dict``, which can be a part of a checkpoint.

    Returns:
        What to try, in this order: the tensors in a usual place, and the only set further down.

    Raises:
        ModelLoadError: the file has something else.
    """
    with naming_lack_of_memory(file):
        if file.suffix == ".safetensors":
            from safetensors.torch import load_file

            return [ChosenWeights(cast("Weights", load_file(file)))]
        state = _load_safely(file)
    usual, nested = _weights_among(state), [*_sets_in(state, _DEPTH)]
    sets = {"/".join(map(str, one.keys)): one.state for one in nested}
    # Lists often hold the figures of each epoch, so a set under a few names comes first.
    named = [
        one
        for one in nested
        if len(one.keys) <= _USUAL_KEYS and all(isinstance(key, str) for key in one.keys)
    ]
    found = [*filter(None, (usual, _only_set(named, usual) or _only_set(nested, usual)))]
    if not found and len(sets) > 1:
        first = next((one for one in nested if _has_weights(one.state)), nested[0])
        raise ModelLoadError(
            f"{file} has several sets of weights, {listed([*sets])}; write one of them, as with "
            f"torch.save(checkpoint{_spell_keys(first)}, FILE)"
        )
    if not found:
        raise ModelLoadError(
            f"{file} has no dict of weights by name in its first {_DEPTH} levels; {_REMEDY}"
        )
    untried = tuple(
        place
        for place, own in sets.items()
        if _has_weights(own) and all(own is not one.state for one in found)
    )
    return [
        one._replace(choice=_choice_of(one.state, sets, file), untried=untried) for one in found
    ]


def _load_safely(file: Path) -> object:
    """Return what torch reads with ``weights_only``.

    Raises:
        ModelLoadError: the file has a program, or torch refuses it.
    """
    if is_zipfile(file):
        with ZipFile(file) as archive:
            parts = {Path(name).name for name in archive.namelist()}
        if parts & {"constants.pkl", "archive_format", "serialized_exported_program.json"}:
            raise ModelLoadError(f"{file} has a program, not only weights: {NO_PROGRAMS}")
    stand_ins = dict.fromkeys(_BESIDE_WEIGHTS, _Skipped) | dict.fromkeys(_DICTS, _plain_dict)
    try:
        return load_safely(file, stand_ins)
    except DataError as error:
        raise ModelLoadError(str(error)) from None
    except ForeignObjectError as error:
        what = f"has {error}"
    except UnpicklingError:
        what = "is damaged, or has other objects than weights"
    raise ModelLoadError(f"{file} {what}, and loading these could run code; {_REMEDY}")


def _sets_in(state: object, depth: int, keys: tuple[object, ...] = ()) -> Iterator[ChosenWeights]:
    """Yield each dict with tensors inside a checkpoint, apart from an optimiser's."""
    import torch

    parts: Iterable[tuple[object, object]] = ()
    if isinstance(state, Mapping) and depth:
        if keys and any(map(torch.is_tensor, state.values())):
            yield ChosenWeights(state, keys=keys)
        parts = () if "param_groups" in state and "state" in state else state.items()
    elif isinstance(state, list | tuple) and depth:
        parts = enumerate(state)
    for key, part in parts:
        if isinstance(part, Mapping | list | tuple):
            yield from _sets_in(part, depth - 1, (*keys, key))


def _only_set(nested: Sequence[ChosenWeights], usual: ChosenWeights | None) -> ChosenWeights | None:
    """Return the only innermost dict of weights, unless ``usual`` has these weights or a copy."""
    sets = [one for one in nested if _has_weights(one.state)]
    outer = {one.keys[:depth] for one in sets for depth in range(len(one.keys))}
    innermost = [one for one in sets if one.keys not in outer]
    if len(innermost) != 1 or (usual and _has_same_network(usual.state, innermost[0].state)):
        return None
    return innermost[0]


def _has_weights(state: Weights) -> bool:
    return any(map(_is_weight, state.values()))


def _is_weight(value: object) -> bool:
    """Tell weights from single figures, and from the bytes of a random generator's state."""
    import torch

    return isinstance(value, torch.Tensor) and value.is_floating_point() and value.numel() > 1


def _has_same_network(state: Weights, other: Weights) -> bool:
    """Return whether ``state`` has the first weight of ``other``, under any prefix."""
    first = without_wrappers(str(next(iter(other))))
    return any(f".{name}".endswith(f".{first}") for name in state)


def _choice_of(taken: Weights, sets: Mapping[str, Weights], file: Path) -> str:
    """Say which weights were taken, if other sets are of the same network; else return ""."""
    others = [
        place for place, own in sets.items() if own is not taken and _has_same_network(own, taken)
    ]
    places = [place for place, own in sets.items() if own is taken]
    if not (others and places):
        return ""
    return f"the weights {places[0]!r} of {file.name}, and not {listed(others)}"


def _weights_among(state: object) -> ChosenWeights | None:
    """Find the weights in a checkpoint: under a usual key, or as its only dict of tensors."""
    import torch

    keys: tuple[str, ...] = ()
    for key in _IN_A_CHECKPOINT:
        if isinstance(state, Mapping) and isinstance(state.get(key), Mapping):
            state, keys = state[key], (*keys, key)
    if not isinstance(state, Mapping):
        return None
    if any(map(torch.is_tensor, state.values())):
        return ChosenWeights(state, keys=keys)
    candidates = [
        ChosenWeights(part, keys=(*keys, key))
        for key, part in state.items()
        if isinstance(part, Mapping) and part and all(map(torch.is_tensor, part.values()))
    ]
    return candidates[0] if len(candidates) == 1 else None


def without_wrappers(name: str) -> str:
    """Return the name that a weight has in the network itself."""
    return _WRAPPERS.sub("", name)


def spell_loading(file: Path, chosen: ChosenWeights) -> str:
    """Return the expression with which a user reads the weights that :func:`weights_in` chose."""
    if file.suffix == ".safetensors":
        return f"safetensors.torch.load_file({str(file)!r})"
    arguments = f"{str(file)!r}, 'cpu'"
    try:
        load_safely(file, {})
    except UnpicklingError:  # The file has settings or figures, for which PoQI has stand-ins.
        arguments += ", weights_only=False"
    return f"torch.load({arguments}){_spell_keys(chosen)}"


def _spell_keys(chosen: ChosenWeights) -> str:
    return "".join(f"[{key!r}]" for key in chosen.keys)
