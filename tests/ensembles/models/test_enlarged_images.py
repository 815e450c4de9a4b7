"""A network of timm whose steps enlarge most of its images runs only with the user's size."""

import re
import warnings
from contextlib import nullcontext

import numpy as np
import pytest
from PIL import Image

import poqi

pytestmark = [pytest.mark.torch, pytest.mark.usefixtures("own_folder")]

torch = pytest.importorskip("torch")
torchvision = pytest.importorskip("torchvision")
timm = pytest.importorskip("timm")


def draw(shape: tuple[int, int]) -> np.ndarray:
    return np.random.default_rng(0).integers(0, 256, (2, *shape, 3), np.uint8)


def ask(model: object, shape: tuple[int, int], **options: object) -> tuple[np.ndarray, list[str]]:
    """Return the scores for two images, and the warnings."""
    with warnings.catch_warnings(record=True, action="always", category=UserWarning) as caught:
        scores = poqi.ask({"m": model}, draw(shape), **options).arrays["m"]["scores"]
    return scores, [str(one.message) for one in caught]


def build(mode: str):
    return timm.create_model("test_resnet", pretrained_cfg_overlay={"crop_mode": mode})


@pytest.mark.parametrize("mode", ["center", "squash"])
def test_the_refusal_names_the_steps_that_keep_the_images(mode: str) -> None:
    network = build(mode)
    with pytest.raises(ValueError, match="resize=none crop=none") as refused:
        ask(network, (32, 48))
    resize, crop = re.search(r"resize=(\S+) crop=(\S+)$", str(refused.value)).groups()
    confirmed, said = ask(network, (32, 48), prepare={"resize": resize, "crop": crop})
    assert not said
    transform = timm.data.create_transform(**timm.data.resolve_model_data_config(network))
    batch = torch.stack([transform(Image.fromarray(one)) for one in draw((32, 48))])
    np.testing.assert_allclose(confirmed, network.eval()(batch).detach(), atol=1e-5)


def test_small_images_stop_the_run_only_if_they_are_most() -> None:
    images = [*draw((32, 32)), *draw((100, 100))]
    assert poqi.ask({"m": build("center")}, images).unanswered == {"m": 0}
    with pytest.raises(ValueError, match="enlarge"):
        poqi.ask({"m": build("center")}, images[:3])


@pytest.mark.parametrize(
    ("shape", "prepare", "stops"),
    [
        ((84, 300), None, True),
        ((85, 85), None, False),
        ((32, 32), {"mean": 0.5}, True),
        ((32, 32), {"crop": None}, True),
        ((32, 32), {"resize": None, "crop": None}, False),
        ((32, 32), {"resize": 128}, False),
        ((32, 32), torchvision.transforms.ToTensor(), False),
    ],
)
def test_it_needs_twice_the_size_and_no_resize(shape, prepare, stops: bool) -> None:
    with pytest.raises(ValueError, match="enlarge") if stops else nullcontext():
        assert not ask(build("center"), shape, prepare=prepare)[1]


def test_published_weights_take_any_size(monkeypatch) -> None:
    state = torchvision.models.squeezenet1_1().state_dict()
    published = torchvision.models.SqueezeNet1_1_Weights
    monkeypatch.setattr(published, "get_state_dict", lambda *_, **__: state)
    assert not ask("torchvision:squeezenet1_1", (32, 32), cache="cache")[1]
