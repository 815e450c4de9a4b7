"""Each option reaches a model or is refused, and images take one path to torch and ONNX."""

import argparse
import struct
import warnings
import zlib
from collections import defaultdict
from copy import deepcopy
from pathlib import Path

import joblib
import numpy as np
import pandas as pd
import pytest
from PIL import Image
from sklearn.linear_model import LinearRegression

import poqi
from tests.ensembles.helpers.chat_servers import Asked, chat_server, reply
from tests.soaking import scaled

pytestmark = [pytest.mark.torch, pytest.mark.usefixtures("own_folder")]

torch = pytest.importorskip("torch")
torchvision = pytest.importorskip("torchvision")
timm = pytest.importorskip("timm")
onnx = pytest.importorskip("onnx")

RANDOM = np.random.default_rng(0)
IMAGES = RANDOM.integers(0, 256, (3, 40, 70, 3), np.uint8)
PHOTOS = IMAGES.repeat(3, 1).repeat(2, 2)
TABLE = pd.DataFrame({"a": [1.5, 2.0], "b": [3.0, 7.25]})

MODULE = """
import torch
from sklearn.linear_model import LinearRegression

network = torch.nn.Flatten()
estimator = LinearRegression().fit([[0, 0], [1, 0], [0, 1]], [0, 1, 3])
def function(inputs): return [repr(one) for one in inputs]
"""


def scores_of(model: object, inputs: object = IMAGES, **options: object) -> np.ndarray:
    """Run a model, which must not warn."""
    with warnings.catch_warnings(action="error", category=UserWarning):
        return poqi.ask({"m": model}, inputs, **options).arrays["m"]["scores"]


def save_echo(path: str, shape: str, kind: str = "float") -> None:
    """Save an ONNX model whose scores are its inputs."""
    body = "{ z = Cast <to = 1> (x) y = Flatten(z) }"
    graph = f"net ({kind}[N, {shape}] x) => (float[N, M] y) {body}"
    head = '<ir_version: 8, opset_import: ["" : 17]> '
    onnx.save(onnx.parser.parse_model(head + graph), path)


def echo(asked: Asked) -> object:
    if "messages" in asked.body:
        return reply(f"{asked.path} {asked.body} {asked.headers['Authorization']}")
    if not asked.body:
        return {"inputs": [{"name": "x", "datatype": "FP32", "shape": [-1, 2]}]}
    return {"outputs": [{"name": "y", "data": [f"{asked.path} {asked.body}"] * len(TABLE)}]}


KINDS = {
    "function": ("mine:function", TABLE),
    "network": ("mine:network", IMAGES),
    "network of rows": ("mine:network", TABLE),
    "estimator": ("mine:estimator", TABLE),
    "torchvision": ("torchvision:squeezenet1_1@net.pt", IMAGES),
    "hf": ("hf:hub", IMAGES),
    "onnx": ("images.onnx", IMAGES),
    "onnx of rows": ("rows.onnx", TABLE),
    "joblib": ("line.joblib", TABLE),
    "joblib of arrays": ("line.joblib", TABLE.to_numpy()),
    "chat": ("chat:m@HOST/v1", TABLE),
    "server": ("HOST/v2/models/m", TABLE),
}
"""A name and inputs for each kind of model; its answers show what it has received."""

SLOW = ("torchvision", "hf", "network of rows", "onnx of rows", "joblib of arrays")


def save_models(kind: str) -> None:
    Path("mine.py").write_text(MODULE)
    Path("own.txt").write_text("Own {a}")
    save_echo("images.onnx", "H, W, 3", "uint8")
    save_echo("rows.onnx", "2")
    joblib.dump(LinearRegression().fit([[0, 0], [1, 0], [0, 1]], [0, 1, 3]), "line.joblib")
    torch.manual_seed(0)
    if kind == "torchvision":
        torch.save(torchvision.models.squeezenet1_1(num_classes=3).state_dict(), "net.pt")
    elif kind == "hf":
        transformers = pytest.importorskip("transformers")
        sizes = transformers.ResNetConfig(embedding_size=4, hidden_sizes=[4], depths=[1])
        transformers.ResNetForImageClassification(sizes).save_pretrained("hub")
        transformers.ViTImageProcessor().save_pretrained("hub")


AFTER_THE_NAME = [
    *("?resize=48", "?crop=32", "?interpolation=nearest", "?scale=2", "?mean=0.1", "?std=0.5"),
    *("?fields=b,a", "#other", "?prompt=own.txt", "?key=CHAT_KEY", "?max_tokens=3", "?typo=1"),
    *("?seconds=-1", "?parallel=0"),  # These change no answer, but whoever reads them refuses.
]
FOR_ALL = [
    {"prepare": {"resize": 48}},
    {"prepare": {"scale": 2}},
    {"prepare": lambda image: np.ones((3, 32, 32), np.float32)},
    {"prompt": "Other {a}"},
    {"device": "nowhere"},
]


@pytest.mark.parametrize("kind", scaled(ci=[one for one in KINDS if one not in SLOW], soak=KINDS))
def test_each_option_has_an_effect_on_each_kind_of_model_or_a_message(
    kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def received(model: str, inputs: object, **options: object) -> bytes | None:
        """Return the answers; None if there is a message."""
        options = {"prompt": "{a} {b}"} | options if model.startswith("chat:") else steps | options
        with warnings.catch_warnings(record=True, action="always") as said:
            try:
                arrays = poqi.ask({"m": model}, inputs, **options).arrays["m"]
            except ValueError:
                return None
        if any(one.category is UserWarning for one in said):
            return None
        return arrays.get("scores", arrays.get("answers")).tobytes()

    save_models(kind)
    monkeypatch.setenv("CHAT_KEY", "secret")
    model, inputs = KINDS[kind]
    steps = {"prepare": {"mean": 0}} if kind in ("network", "torchvision", "onnx") else {}
    with chat_server(echo) as (api, _):
        model = model.replace("HOST", api.removesuffix("/v1"))
        usual = received(model, inputs)
        assert usual is not None
        for option in (*AFTER_THE_NAME, *FOR_ALL):
            name = model + option if isinstance(option, str) else model
            options = {} if isinstance(option, str) else option
            # All runs share a cache, so an option that its key lacks counts as ignored too.
            # Only these two rightly are not in it.
            fresh = "key=" in name or "device" in options
            found = received(name, inputs, fresh=fresh, **options)
            assert found != usual, option
            assert found is None or received(model, inputs, fresh=fresh) == usual, option


def deep_png(path: str, pixels: np.ndarray) -> None:
    """Write 16-bit colours, which Pillow cannot."""

    def chunk(name: bytes, data: bytes) -> bytes:
        return (
            struct.pack(">I", len(data)) + name + data + struct.pack(">I", zlib.crc32(name + data))
        )

    head = struct.pack(">IIBBBBB", pixels.shape[1], len(pixels), 16, 2, 0, 0, 0)
    rows = b"".join(b"\0" + row.astype(">u2").tobytes() for row in pixels)
    parts = chunk(b"IHDR", head), chunk(b"IDAT", zlib.compress(rows)), chunk(b"IEND", b"")
    Path(path).write_bytes(b"\x89PNG\r\n\x1a\n" + b"".join(parts))


@pytest.mark.parametrize("kind", [np.uint8, np.uint16])
def test_torch_and_onnx_get_the_same_numbers_at_full_depth(kind: type) -> None:
    images = RANDOM.integers(0, 256 if kind is np.uint8 else 4096, (2, 6, 9, 3)).astype(kind)
    save_echo("first.onnx", "3, H, W")
    save_echo("last.onnx", "H, W, 3")
    wanted = (images / 200 - 0.5).reshape(2, -1)
    steps = {"scale": 200, "mean": 0.5}
    np.testing.assert_allclose(scores_of("last.onnx?scale=200&mean=.5", images), wanted, atol=1e-5)
    steps |= {"resize": 4, "crop": 3}
    of_torch = scores_of(torch.nn.Flatten(), images, prepare=steps)
    np.testing.assert_array_equal(scores_of("first.onnx", images, prepare=steps), of_torch)
    grey = images[..., 0]
    Image.fromarray(grey[0]).save("grey.png")
    found = scores_of(torch.nn.Flatten(), grey, prepare={"mean": 0}) * np.iinfo(kind).max
    np.testing.assert_allclose(found[0], grey[0].ravel(), atol=1e-2)
    save_echo("grey.onnx", "1, 6, 9")
    np.testing.assert_array_equal(scores_of("grey.onnx?scale=1", "grey.png")[0], grey[0].ravel())
    with pytest.raises(ValueError, match="scale=255"):
        poqi.ask(["grey.onnx"], torch.tensor(grey[:, None]))
    found = scores_of("grey.onnx?scale=1", torch.tensor(grey[:, None]))
    np.testing.assert_array_equal(found[0], grey[0].ravel())


def test_a_file_keeps_its_16_bit_colours() -> None:
    pixels = RANDOM.integers(0, 1 << 16, (4, 5, 3), np.uint16)
    deep_png("deep.png", pixels)
    found = scores_of(torch.nn.Flatten(), "deep.png", prepare={"scale": 1})
    np.testing.assert_array_equal(found[0], pixels.transpose(2, 0, 1).ravel())
    with pytest.warns(UserWarning, match="only the upper 8 bits"):
        poqi.ask([torch.nn.Flatten()], "deep.png", prepare=torchvision.transforms.ToTensor())


def test_the_advice_for_an_onnx_model_of_other_images_works() -> None:
    save_echo("net.onnx", "3, 8, 6")
    with pytest.warns(UserWarning, match="such as 0:") as said:
        poqi.ask(["net.onnx?scale=255"], IMAGES)
    advice = str(said[0].message).partition("such as ?")[2].partition(", ")[0]
    assert scores_of(f"net.onnx?{advice}", [IMAGES[0], IMAGES[1, 5:]]).shape == (2, 144)


@pytest.mark.parametrize("mode", ["center", "squash", "border"])
def test_a_model_of_timm_gets_timm_s_own_transform(mode: str) -> None:
    network = timm.create_model("test_resnet", pretrained_cfg_overlay={"crop_mode": mode}).eval()
    transform = timm.data.create_transform(**timm.data.resolve_model_data_config(network))
    wanted = network(torch.stack([transform(Image.fromarray(one)) for one in PHOTOS])).detach()
    np.testing.assert_allclose(scores_of(torch.nn.DataParallel(network), PHOTOS), wanted, atol=1e-5)
    if mode == "border":
        with pytest.raises(ValueError, match=r"crop_mode=border.*also give resize"):
            scores_of(network, prepare={"scale": 255})
    else:
        np.testing.assert_allclose(
            scores_of(network, PHOTOS, prepare={"scale": 255}), wanted, atol=1e-5
        )
        np.testing.assert_allclose(scores_of(network, PHOTOS * np.uint16(257)), wanted, atol=1e-2)


def test_a_wrapper_changes_nothing_or_hides_the_steps() -> None:
    network = timm.create_model("test_resnet").eval()
    wanted = scores_of(network, PHOTOS)
    for wrapped in (
        torch.compile(torch.nn.DataParallel(network), backend="eager"),
        torch.optim.swa_utils.AveragedModel(network),
        torch.nn.Sequential(network, torch.nn.Identity()),
    ):
        np.testing.assert_allclose(scores_of(wrapped, PHOTOS), wanted, atol=1e-5)
    example = torch.zeros(1, 3, 40, 70)
    for hidden in (
        torch.nn.Sequential(torch.nn.Identity(), network),
        torch.export.export(deepcopy(network), (example,)).module(),
    ):
        with pytest.raises(ValueError, match="prepare="):
            scores_of(hidden)
        assert scores_of(hidden, prepare={"scale": 255}).shape == wanted.shape


def test_the_advice_for_an_exported_program_works() -> None:
    network, rows = torch.nn.Linear(3, 2).eval(), RANDOM.random((7, 3), np.float32)
    torch.export.save(torch.export.export(network, (torch.zeros(3, 3),)), "net.pt2")
    with pytest.raises(ValueError, match="module:network") as refusal:
        poqi.ask(["net.pt2"], rows)
    line = str(refusal.value).partition("as in ")[2].partition(", and")[0]
    Path("mine.py").write_text(f"import torch\nFILE = 'net.pt2'\n{line}")
    wanted = network(torch.tensor(rows)).detach()
    np.testing.assert_allclose(scores_of("mine:network", rows), wanted, atol=1e-5)


class Trap:
    def __reduce__(self) -> object:
        return exec, ("open('sprung', 'w')",)


def test_usual_checkpoints_load_and_run_no_code() -> None:
    Path("mine.py").write_text("import torch\ndef build(): return torch.nn.Linear(3, 2)")
    network, rows = torch.nn.Linear(3, 2), np.eye(3, dtype=np.float32)
    checkpoint = {
        "args": argparse.Namespace(data=Path("data"), steps=range(3), rate=np.float32(0.1)),
        "best": [np.mean([1, 0]), np.int64(3), np.True_, np.str_("cat"), np.eye(2)],
        "history": defaultdict(list, loss=[0.5]),
        "version": torch.__version__,
        "optimizer": torch.optim.Adam(network.parameters()).state_dict(),
        "student": network.state_dict(),
    }
    torch.save(checkpoint, "a.pth.tar")
    wanted = network(torch.tensor(rows)).detach()
    np.testing.assert_allclose(scores_of("mine:build@a.pth.tar", rows), wanted, atol=1e-5)
    torch.save(checkpoint, "a.pth.tar", _use_new_zipfile_serialization=False)
    with pytest.raises(ValueError, match=r"before 1\.6"):
        scores_of("mine:build@a.pth.tar", rows)
    checkpoint["args"].hidden = np.array([Trap()])
    torch.save(checkpoint, "a.pth.tar")
    with pytest.raises(ValueError, match="could run code"):
        scores_of("mine:build@a.pth.tar", rows)
    assert not Path("sprung").exists()
