"""The steps that come with the weights of torchvision and timm, also inside a wrapper."""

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


def usual_steps_of(network: Module) -> UsualSteps:
    """Return the steps that a network of timm carries; any other does not know its own."""
    network = _unwrapped(network)
    known = getattr(network, "pretrained_cfg", None)
    return _of_timm(network) if isinstance(known, dict) and "input_size" in known else UsualSteps()


def of_torchvision(transform: ImageClassification) -> UsualSteps:
    """Describe the transform of torchvision's published weights."""
    steps = Preparation(
        (*transform.resize_size,),
        transform.interpolation.value,
        (*transform.crop_size,),
        mean=(*transform.mean,),
        std=(*transform.std,),
    )
    return UsualSteps(steps, transform, "torchvision", has_published_weights=True)


def _of_timm(network: Module) -> UsualSteps:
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


def _unwrapped(network: Module) -> Module:
    """Return the network inside wrappers that do not change its inputs."""
    from torch.nn import Sequential

    while True:
        kinds = [kind.__name__ for kind in type(network).__mro__]
        if attribute := next((_WRAPPERS[kind] for kind in kinds if kind in _WRAPPERS), None):
            network = getattr(network, attribute)
        elif type(network) is Sequential and len(network):
            network = network[0]  # A softmax follows, for example.
        else:
            return network
