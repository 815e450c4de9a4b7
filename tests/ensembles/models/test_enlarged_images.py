"""A network of timm whose steps enlarge its images gets a warning, and the same images."""

import re
import warnings

import numpy as np
import pytest

import poqi

pytestmark = [pytest.mark.torch, pytest.mark.usefixtures("own_folder")]

torch = pytest.importorskip("torch")
torchvision = pytest.importorskip("torchvision")
timm = pytest.importorskip("timm")


def ask(model: object, shape: tuple[int, int], **options: object) -> tuple[np.ndarray, list[str]]:
    """Return the scores for two images, and the warnings."""
    images = np.random.default_rng(0).integers(0, 256, (2, *shape, 3), np.uint8)
    with warnings.catch_warnings(record=True, action="always", category=UserWarning) as caught:
        scores = poqi.ask({"m": model}, images, **options).arrays["m"]["scores"]
    return scores, [str(one.message) for one in caught]


def build(mode: str):
    return timm.create_model("test_resnet", pretrained_cfg_overlay={"crop_mode": mode})


@pytest.mark.parametrize("mode", ["center", "squash"])
def test_the_warning_names_the_steps_that_keep_the_images(mode: str) -> None:
    network = build(mode)
    scores, (warning,) = ask(network, (32, 48))
    assert "if you trained at the images' own size, give resize=none crop=none" in warning
    resize, crop = re.search(r"to confirm .* resize=(\S+) crop=(\S+)$", warning).groups()
    confirmed, said = ask(network, (32, 48), prepare={"resize": resize, "crop": crop})
    assert not said
    np.testing.assert_array_equal(confirmed, scores)


@pytest.mark.parametrize(
    ("shape", "prepare", "warns"),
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
def test_it_needs_twice_the_size_and_no_resize(shape, prepare, warns: bool) -> None:
    _, said = ask(build("center"), shape, prepare=prepare)
    assert ["enlarged" in warning for warning in said] == [True] * warns


def test_published_weights_do_not_get_it(monkeypatch) -> None:
    state = torchvision.models.squeezenet1_1().state_dict()
    published = torchvision.models.SqueezeNet1_1_Weights
    monkeypatch.setattr(published, "get_state_dict", lambda *_, **__: state)
    assert not ask("torchvision:squeezenet1_1", (32, 32), cache="cache")[1]
