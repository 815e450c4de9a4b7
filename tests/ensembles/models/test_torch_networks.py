"""Networks of torch give the scores that their own code gives."""

import html
import re
import sys
import warnings
from pathlib import Path
from zipfile import ZipFile

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi.main import main

pytestmark = pytest.mark.torch

torch = pytest.importorskip("torch")
torchvision = pytest.importorskip("torchvision")

OWN = """
from torch import nn

class Net(nn.Sequential):
    def __init__(self):
        pool = nn.AdaptiveAvgPool2d(2)
        super().__init__(nn.Conv2d(3, 4, 3), nn.Dropout(), pool, nn.Flatten(), nn.Linear(16, 3))
"""

PICTURES = [
    Image.fromarray(np.random.default_rng(width).integers(0, 256, (height, width, 3), np.uint8))
    for height, width in ((40, 67), (51, 33), (40, 67))
]


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setenv("TORCH_HOME", str(tmp_path / "home"))
    Path("own.py").write_text(OWN)
    torch.manual_seed(0)


def own_network() -> torch.nn.Module:
    exec(OWN, names := {})
    return names["Net"]()


def logits_by(network: torch.nn.Module, transform: object) -> torch.Tensor:
    with torch.no_grad():
        return torch.cat([network.eval()(transform(picture)[None]) for picture in PICTURES])


def scores_of(model: object, inputs: object = PICTURES, **options: object) -> np.ndarray:
    return poqi.ask({"net": model}, inputs, **options).arrays["net"]["scores"]


def test_published_weights_come_with_their_transforms_and_classes() -> None:
    """The weights are random, and wait where torchvision would download the real ones to."""
    weights = torchvision.models.get_model_weights("shufflenet_v2_x0_5").DEFAULT
    network = torchvision.models.shufflenet_v2_x0_5()
    for layer in network.modules():
        layer.momentum = 1
    network(torch.stack([*map(weights.transforms(), PICTURES)]))  # Or all pictures look alike.
    Path("home/hub/checkpoints").mkdir(parents=True)
    torch.save(network.state_dict(), Path("home/hub/checkpoints", Path(weights.url).name))
    asked = poqi.ask(["torchvision:shufflenet_v2_x0_5"], PICTURES)
    arrays = asked.arrays["shufflenet_v2_x0_5"]
    wanted = logits_by(network, weights.transforms()).softmax(1)
    assert not np.allclose(wanted[0], wanted[1], rtol=1e-2)
    np.testing.assert_allclose(arrays["scores"], wanted, rtol=1e-3)
    assert arrays["classes"].tolist() == weights.meta["categories"]
    assert "resize=256 interpolation=bilinear crop=224 scale=255 mean=0.485," in repr(asked)
    np.testing.assert_allclose(
        scores_of(network, prepare=weights.transforms()),
        logits_by(network, weights.transforms()),
        atol=1e-3,
    )


@pytest.mark.parametrize("file", ["plain.pt", "checkpoint.pth", "weights.safetensors"])
def test_an_architecture_takes_the_weights_and_the_preparation_of_the_user(file: str) -> None:
    network = torchvision.models.squeezenet1_1(num_classes=3)
    state, steps = network.state_dict(), torchvision.transforms
    if file == "weights.safetensors":
        pytest.importorskip("safetensors.torch").save_file(state, file)
    else:
        wrapped = {"epoch": 3, "model": {f"module.{name}": state[name] for name in state}}
        torch.save(state if file == "plain.pt" else wrapped, file)
    transform = steps.Compose(
        [steps.Resize(32), steps.CenterCrop(32), steps.ToTensor(), steps.Normalize(0.5, 0.1)]
    )
    wanted, name = logits_by(network, transform).softmax(1), f"torchvision:squeezenet1_1@{file}"
    given = {"resize": 32, "crop": 32, "mean": 0.5, "std": [0.1] * 3}
    np.testing.assert_allclose(scores_of(name, prepare=given), wanted, atol=1e-5)
    np.testing.assert_allclose(
        scores_of(f"{name}?resize=32&crop=32&mean=.5&std=.1"), wanted, atol=1e-5
    )


def test_a_module_runs_in_evaluation_mode_and_stays_as_it_is() -> None:
    network, steps = own_network(), torchvision.transforms
    scores = scores_of(network, device="cpu", prepare={"scale": 255})
    assert network.training
    assert [*poqi.ask(network, PICTURES, prepare={"scale": 255}).files] == ["Net"]
    np.testing.assert_allclose(scores, logits_by(network, steps.ToTensor()), atol=1e-5)
    flipped = steps.Compose([steps.RandomHorizontalFlip(1), steps.ToTensor()])
    np.testing.assert_allclose(
        scores_of(network, prepare=flipped), logits_by(network, flipped), atol=1e-5
    )
    linear, rows = torch.nn.Linear(2, 3), np.array([[0.5, 1], [2, 3]])
    np.testing.assert_allclose(
        scores_of(linear, rows), linear(torch.tensor(rows).float()).detach(), atol=1e-5
    )
    with pytest.raises(ValueError, match="torch cannot use device='cuda:99'"):
        scores_of(network, device="cuda:99")


def test_four_checkpoints_give_their_page(capsys: pytest.CaptureFixture[str]) -> None:
    Path("photos").mkdir()
    for number, picture in enumerate(PICTURES):
        picture.save(f"photos/{number}.png")
    networks = [own_network() for _ in range(4)]
    for number, network in enumerate(networks):
        torch.save(network.state_dict(), f"{number}.pt")
    models = [f"--model=own:Net@{number}.pt" for number in range(4)]
    command = [
        "evaluate",
        "--inputs",
        "photos",
        *models,
        "--prepare",
        "scale=1",
        "--html",
        "a.html",
    ]
    assert main(command) == 0
    said = "RGB images: resize=none crop=none scale=1 mean=none std=none"
    assert said in capsys.readouterr().err
    assert Path("a.html").read_text("utf-8").count(said) == 4
    for number, network in enumerate(networks):
        wanted = logits_by(
            network, lambda picture: torchvision.transforms.ToTensor()(picture) * 255
        )
        np.testing.assert_allclose(
            np.load(f"poqi-outputs/own.Net@{number}.npz")["scores"], wanted, atol=1e-3
        )
    torch.save(own_network().state_dict(), "3.pt")
    assert main(command) == 0
    assert "9 of 12 answers from the cache" in capsys.readouterr().err


class Trap:
    def __reduce__(self) -> object:
        return open, ("sprung", "w")


@pytest.mark.parametrize(
    ("model", "reason"),
    [
        ("torchvision:squeezenet1_1@trap.pt", "loading these could run code"),
        ("own:Net@trap.pt", "loading these could run code"),
        ("own:Net@script.pt", "TorchScript is deprecated"),
        ("script.pt", "TorchScript is deprecated.*torchvision:NAME@FILE"),
        ("torchvision:squeezenet1_1@own.pt", "own.pt does not fit SqueezeNet: Missing key"),
        ("torchvision:resnet18@V3", "no file V3; .* are 'IMAGENET1K_V1'"),
        ("torchvision:resnet-50", "no classifier 'resnet-50', but 'resnet50'"),
        ("own:Net", "is a class without weights"),
        ("own:Net@own.pt?size=3", "does not take the option 'size'; it takes only resize"),
    ],
)
def test_what_cannot_be_loaded_safely_and_wholly_is_refused(model: str, reason: str) -> None:
    torch.save({"weights": Trap()}, "trap.pt")
    torch.save(own_network().state_dict(), "own.pt")
    with ZipFile("script.pt", "w") as script:  # Today's torch no longer writes TorchScript.
        script.writestr("script/constants.pkl", "")
    with pytest.raises(ValueError, match=reason):
        poqi.ask([model], PICTURES, prepare={"scale": 255})
    assert not Path("sprung").exists()


@pytest.mark.parametrize("key", ["state_dict_ema", "ema"])
def test_the_user_is_told_which_of_several_sets_of_weights_runs(key: str) -> None:
    Path("mine.py").write_text("import torch\ndef build(): return torch.nn.Linear(3, 2)")
    network, rows = torch.nn.Linear(3, 2), np.eye(3, dtype=np.float32)
    optimizer = torch.optim.Adam(network.parameters())
    network(torch.tensor(rows)).sum().backward()
    optimizer.step()
    plain = {"state_dict": network.state_dict(), "optimizer": optimizer.state_dict()}
    averaged = {f"module.{name}": -one for name, one in network.state_dict().items()}
    torch.save(plain | {key: averaged if key != "ema" else {"module": averaged}}, "a.pt")
    choice = rf"the weights 'state_dict' of a.pt, and not '{key}(/module)?'"
    for _ in range(2):  # The second run takes it from the cache.
        with pytest.warns(UserWarning, match=f"{choice};"):
            scores = scores_of("mine:build@a.pt", rows)
        np.testing.assert_allclose(scores, network(torch.tensor(rows)).detach(), atol=1e-5)
    np.save("rows.npy", rows)
    assert main(["evaluate", "--inputs=rows.npy", "--model=mine:build@a.pt", "--html=a.html"]) == 0
    assert re.search(choice, html.unescape(Path("a.html").read_text("utf-8")))
    torch.save(plain, "a.pt")
    with warnings.catch_warnings(action="error"):
        scores_of("mine:build@a.pt", rows)
    torch.save({"student": network.state_dict(), "teacher": averaged}, "a.pt")
    with pytest.raises(ValueError, match="several sets of weights, 'student', 'teacher'"):
        scores_of("mine:build@a.pt", rows)
