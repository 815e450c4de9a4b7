"""How the networks of torchvision and timm get their images, also inside a wrapper."""

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING

from poqi_ensembles.models.images.preparation import Preparation, UsualSteps

if TYPE_CHECKING:
    from torch.nn import Module
    from torchvision.transforms._presets import ImageClassification

_WRAPPERS = {
    "DataParallel": "module",
    "DistributedDataParallel": "module",
    "FullyShardedDataParallel": "module",
    "AveragedModel": "module",
    "ModelEmaV2": "module",
    "ModelEmaV3": "module",
    "OptimizedModule": "_orig_mod",
}
"""Class that passes its inputs on unchanged -> its attribute with the network."""

_PUBLISHED = re.compile(r"\b(torchvision|timm)\.models\.")


def usual_steps_of(network: "Module") -> UsualSteps:
    """Return the preparation that belongs to a network of timm or torchvision, or else ToTensor."""
    network = _unwrapped(network)
    known = getattr(network, "pretrained_cfg", None)
    if isinstance(known, dict) and "input_size" in known:
        return _of_timm(network)
    if type(network).__module__.startswith("torchvision."):
        from torchvision.models import ResNet18_Weights

        # A network does not know its weights.  Most were trained like those of this one.
        return of_torchvision(ResNet18_Weights.IMAGENET1K_V1.transforms())
    inner = next(filter(None, map(_PUBLISHED.search, _classes_inside(network))), None)
    if inner is None:
        return UsualSteps()
    return UsualSteps(
        doubt=f"it gets images from 0 to 1, but contains a model of {inner[1]}, which usually "
        "needs resize, mean and std; give them, or scale=255 if it normalizes images itself"
    )


def of_torchvision(transform: "ImageClassification") -> UsualSteps:
    """Describe the transform of torchvision's published weights."""
    steps = Preparation(
        (*transform.resize_size,),
        transform.interpolation.value,
        (*transform.crop_size,),
        mean=(*transform.mean,),
        std=(*transform.std,),
    )
    return UsualSteps(steps, transform, "torchvision")


def _of_timm(network: "Module") -> UsualSteps:
    from timm.data import create_transform, resolve_model_data_config

    known = resolve_model_data_config(network)
    crop = known["input_size"][1:]
    resize = tuple(int(side / known["crop_pct"]) for side in crop)
    is_squashed = known["crop_mode"] == "squash"
    is_centre = known["crop_mode"] == "center" and crop[0] == crop[1]
    if is_centre:
        resize, crop = resize[:1], crop[:1]
    steps = Preparation(
        resize, known["interpolation"], (*crop,), mean=(*known["mean"],), std=(*known["std"],)
    )
    own_resize = "" if is_squashed or is_centre else f"crop_mode={known['crop_mode']}"
    return UsualSteps(steps, create_transform(**known), "timm", own_resize)


def _unwrapped(network: "Module") -> "Module":
    """Return the network inside wrappers that do not change its inputs."""
    from torch.nn import Sequential

    while True:
        kinds = [kind.__name__ for kind in type(network).__mro__]
        if attribute := next((_WRAPPERS[kind] for kind in kinds if kind in _WRAPPERS), None):
            network = getattr(network, attribute)
        elif type(network) is Sequential and len(network) and _is_whole(network[0]):
            network = network[0]  # A softmax follows, for example.
        else:
            return network


def _is_whole(layer: "Module") -> bool:
    inner = _unwrapped(layer)
    return hasattr(inner, "pretrained_cfg") or type(inner).__module__.startswith(
        "torchvision.models"
    )


def _classes_inside(network: "Module") -> Iterator[str]:
    """Yield the classes of a network's layers, also if it was scripted or exported."""
    from torch.fx import GraphModule
    from torch.jit import ScriptModule

    for layer in network.modules():
        yield from map(str, type(layer).__mro__)
        if isinstance(layer, ScriptModule):
            yield str(layer._c._type())
        elif isinstance(layer, GraphModule):
            yield from (str(node.meta.get("nn_module_stack")) for node in layer.graph.nodes)
