"""Load a checkpoint into a network, whatever prefix a wrapper has given the names of its weights.

A training module that holds the network as ``self.backbone`` saves ``fc.bias`` as
``backbone.fc.bias``, beside its own weights.
"""

import re
from collections import Counter, OrderedDict
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from poqi_common.words import first_of, listed
from poqi_ensembles.models.model import ModelLoadError, reason_of
from poqi_ensembles.models.networks.checkpoints import (
    ChosenWeights,
    Weights,
    spell_loading,
    weights_in,
    without_wrappers,
)

if TYPE_CHECKING:
    from torch.nn import Module

_MOST_LISTED = 12

_OF_TRAINING = re.compile(r"loss|criteri|metric|accuracy|n_averaged|teacher|student")
"""Pattern for the modules beside a network that no input passes on its way to an answer."""


class TrainedNetwork(NamedTuple):
    """A network with its weights; ``choice`` is that of :class:`.ChosenWeights`."""

    network: Module
    choice: str = ""


def load_checkpoint(file: str, network_for: Callable[[Weights], Module]) -> TrainedNetwork:
    """Give a network all its weights: those of the file, or else those under one prefix.

    ``network_for`` returns the network for some weights, which can tell its number of classes.

    Raises:
        ModelLoadError: the weights fit under no prefix or under several, or leave others over.
    """
    errors: dict[ModelLoadError, int] = {}
    candidates = weights_in(Path(file))
    for chosen in candidates:
        try:
            return _load_set(file, chosen, network_for)
        except ModelLoadError as error:
            errors[error] = sum(hasattr(value, "shape") for value in chosen.state.values())
    # The user has meant the set with more tensors.
    likeliest = max(errors, key=errors.__getitem__)
    if untried := candidates[0].untried:
        raise ModelLoadError(f"{likeliest}.  The file has further weights in {listed(untried)}")
    raise likeliest


def _load_set(
    file: str, chosen: ChosenWeights, network_for: Callable[[Weights], Module]
) -> TrainedNetwork:
    prefix, state = "", chosen.state
    # Under two usual wrappers, each weight would be loaded twice.
    has_doubles = len(_match_names(network_for(state), state)) < len(state)
    if has_doubles or _load(network_for(state), state) is not None:
        prefix = _find_prefix(file, chosen, network_for)
        state = _select(state, prefix)
        _load(network_for(state), state)  # A later trial may have overwritten some weights.
    network = network_for(state)
    used = {prefix + name for name in _match_names(network, state).values()}
    if left_out := _list_left_out(chosen.state, used, prefix):
        raise ModelLoadError(_describe_left_out(file, chosen, prefix, left_out))
    return TrainedNetwork(network, chosen.choice)


def _list_left_out(state: Weights, used: Collection[str], prefix: str) -> list[str]:
    """Return the modules and tensors beside the ``used`` ones that can be a part of the model."""
    tensors = (name for name, value in state.items() if hasattr(value, "shape"))
    beside = dict.fromkeys(_name_module(name, prefix) for name in tensors if name not in used)
    own_names = {name: name.removesuffix(".*").rpartition(".")[2].lower() for name in beside}
    return [name for name in beside if not _OF_TRAINING.search(own_names[name])]


def _match_names(network: Module, state: Weights) -> dict[str, str]:
    """Return the name of each weight in the network -> its name in ``state``."""
    names = network.state_dict().keys()
    own = {} if state.keys() == names else {without_wrappers(name): name for name in names}
    return {own.get(without_wrappers(name), name): name for name in state}


def _load(network: Module, state: Weights) -> str | None:
    """Load the weights; return why they do not fit, or None if they do."""
    if state.keys() != network.state_dict().keys():
        state = {own: state[name] for own, name in _match_names(network, state).items()}
    try:
        network.load_state_dict(state)
    except RuntimeError as error:
        return str(error).partition("\n")[2] or str(error)
    except (KeyError, ValueError) as error:  # Layers can have their own code for loading.
        return reason_of(error)
    return None


def _select(state: Weights, prefix: str) -> Weights:
    """Return what the module under a prefix would have saved by itself."""
    selected = OrderedDict(
        (name.removeprefix(prefix), state[name]) for name in state if name.startswith(prefix)
    )
    # Torch keeps the version of each layer there, without which MNASNet does not load.
    vars(selected)["_metadata"] = {
        layer[len(prefix) :]: version
        for layer, version in getattr(state, "_metadata", {}).items()
        if f"{layer}.".startswith(prefix)
    }
    return selected


def _find_prefix(file: str, chosen: ChosenWeights, network_for: Callable[[Weights], Module]) -> str:
    """Return the one prefix under which the weights fit.

    Raises:
        ModelLoadError: there is none, or there are several.
    """
    network = network_for(chosen.state)
    candidates = _list_candidates(network, chosen.state)
    parts = {prefix: _select(chosen.state, prefix) for prefix in candidates or [""]}
    reasons = {prefix: _load(network_for(part), part) for prefix, part in parts.items()}
    loading = [prefix for prefix, reason in reasons.items() if reason is None]
    # Around a usual wrapper, "ema." and "ema.module." are the same weights.
    fitting = [
        prefix
        for prefix in loading
        if not any(inner != prefix and inner.startswith(prefix) for inner in loading)
    ]
    if len(fitting) > 1:
        raise ModelLoadError(_describe_several(file, chosen, fitting))
    if not fitting:
        nearest, reason = next(iter(reasons.items()))
        where = f" under the prefix {nearest!r}" if nearest else ""
        raise ModelLoadError(
            f"{file} does not fit {type(network).__name__}{where}: "
            f"{' '.join(str(reason).split())[:300]}  A changed architecture is built in a "
            f"function, and named module:function@{file}"
        )
    return fitting[0]


def _list_candidates(network: Module, state: Weights) -> list[str]:
    """Return the prefixes that stand before names of the network; those with the most first."""
    own = {*map(without_wrappers, network.state_dict())}
    counts = Counter(
        name[: start.end()]
        for name in state
        for start in re.finditer(r"^|\.", name)
        if without_wrappers(name[start.end() :]) in own
    )
    return [prefix for prefix, _ in counts.most_common()]


def _describe_several(file: str, chosen: ChosenWeights, prefixes: Sequence[str]) -> str:
    return (
        f"{file} has the network's weights under several prefixes, {listed(prefixes)}; "
        f"{_ask_to_save(Path(file), chosen, prefixes[0])}"
    )


def _describe_left_out(file: str, chosen: ChosenWeights, prefix: str, names: Sequence[str]) -> str:
    return (
        f"{file} has {first_of(names, _MOST_LISTED)} beside the network's weights under "
        f"{prefix!r}; if that is a head or a normalisation, build the whole model in a function, "
        f"and name it module:function@{file}.  Otherwise, "
        f"{_ask_to_save(Path(file), chosen, prefix)}"
    )


def _ask_to_save(file: Path, chosen: ChosenWeights, prefix: str) -> str:
    """Give the line of Python that saves the weights under a prefix."""
    target = file.with_name(re.sub(r"[^\w.-]", "_", f"{file.stem}-{prefix}pt"))
    modules = "torch, safetensors.torch" if file.suffix == ".safetensors" else "torch"
    return (
        f"if you trust the file, save one set in Python, and name the new file:\n"
        f"import {modules}; torch.save({{k.removeprefix({prefix!r}): v for k, v in "
        f"{spell_loading(file, chosen)}.items() if k.startswith({prefix!r})}}, {str(target)!r})"
    )


def _name_module(name: str, prefix: str) -> str:
    """Name the outermost module of a weight that is beside the prefix, such as ``teacher.*``."""
    modules = (name[: dot.end()] for dot in re.finditer(r"\.", name))
    return next((f"{module}*" for module in modules if not prefix.startswith(module)), name)
