"""On the same inputs, a network gives PoQI the answers that it gives its library's own loop."""

import json
import random
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi.main import main
from tests.soaking import scaled

pytestmark = [pytest.mark.torch, pytest.mark.usefixtures("own_folder")]

torch = pytest.importorskip("torch")
torchvision = pytest.importorskip("torchvision")
transformers = pytest.importorskip("transformers")
tokenizers = pytest.importorskip("tokenizers")
timm = pytest.importorskip("timm")
onnx = pytest.importorskip("onnx")

nn, steps = torch.nn, torchvision.transforms

IMAGES = np.random.default_rng(0).integers(0, 256, (3, 8, 8, 3), np.uint8)
WORDS = [f"w{number}" for number in range(30)]


def scores_of(model: object, inputs: object, **options: object) -> np.ndarray:
    asked = poqi.ask({"m": model}, inputs, **options)
    assert asked.unanswered == {"m": 0}
    return asked.arrays["m"]["scores"]


class Gated(nn.Module):
    """It defines first the convolution that runs last."""

    def __init__(self, colours: int = 3, last: int = 1) -> None:
        super().__init__()
        self.gate, self.stem = nn.Conv2d(last, 3, 1), nn.Conv2d(colours, last, 3)

    def forward(self, x):
        return self.gate(self.stem(x).relu()).mean((2, 3))


class Brightest(nn.Module):
    def forward(self, x):
        return x.amax((2, 3))


def write_folder(seed: int) -> None:
    numbers = np.random.default_rng(seed)
    for number, mode in enumerate(["RGB", "L", "P", "RGBA", "LA", "1", "CMYK", "RGB"]):
        pixels = numbers.integers(0, 256, (*numbers.integers(6, 24, 2), 4), np.uint8)
        Path(folder := f"photos/{'ab'[number // 4]}").mkdir(parents=True, exist_ok=True)
        picture = Image.fromarray(pixels).convert(mode)
        picture.save(f"{folder}/{number}.{'jpg' if mode == 'CMYK' else 'png'}")


@pytest.mark.each_value
@pytest.mark.parametrize("seed", range(scaled(ci=2, soak=4)))
@pytest.mark.parametrize("build", [Gated, Brightest, lambda: Gated(1, 3)])
def test_a_folder_is_answered_as_by_image_folder(build, seed: int) -> None:
    write_folder(seed)
    torch.manual_seed(seed)
    draw, network = random.Random(seed), build()
    side, crop = draw.randint(6, 12), draw.randint(5, 17)
    how = draw.choice(["bilinear", "bicubic", "nearest"])
    is_grey = isinstance(network, Gated) and network.stem.in_channels == 1
    transform = steps.Compose(
        [
            *[steps.Grayscale()] * is_grey,
            steps.Resize(side, steps.InterpolationMode(how)),
            steps.CenterCrop(crop),
            steps.ToTensor(),
            steps.Normalize(0.4, 0.2),
        ]
    )
    loader = torch.utils.data.DataLoader(torchvision.datasets.ImageFolder("photos", transform), 8)
    wanted = network(next(iter(loader))[0]).detach()
    settings = {"resize": side, "interpolation": how, "crop": crop, "mean": 0.4, "std": 0.2}
    for prepare, size in (settings, 1), (settings, 8), (transform, 3):
        found = scores_of(network, "photos", prepare=prepare, batch_size=size)
        np.testing.assert_allclose(found, wanted, atol=1e-5)


def test_the_printed_steps_say_that_photos_are_turned() -> None:
    tags = Image.Exif()
    tags[274] = 3
    Image.fromarray(IMAGES[0]).save("photo.png", exif=tags)
    for inputs in "photo.png", [Image.open("photo.png")]:
        asked = poqi.ask({"m": nn.Flatten()}, inputs, prepare={"scale": 1})
        turned = IMAGES[0, ::-1, ::-1].transpose(2, 0, 1).ravel()
        np.testing.assert_array_equal(asked.arrays["m"]["scores"][0], turned)
        assert "EXIF" in asked.preparation["m"]
    assert "EXIF" not in repr(poqi.ask([nn.Flatten()], IMAGES, prepare={"scale": 1}))


def unprepared(kind: str) -> object:
    Path("nets.py").write_text(
        "import timm, torch\nnet = torch.nn.Flatten()\n"
        "def build(): return timm.create_model('test_resnet')"
    )
    if kind == "onnx":
        graph = "net (float[N, 3, 8, 8] x) => (float[N, M] y) { y = Flatten(x) }"
        head = '<ir_version: 8, opset_import: ["" : 17]> '
        onnx.save(onnx.parser.parse_model(head + graph), "net.onnx")
        return "net.onnx"
    if kind == "timm":
        torch.save(timm.create_model("test_resnet").state_dict(), "net.pt")
        return "nets:build@net.pt"
    network = torchvision.models.shufflenet_v2_x0_5(num_classes=3)
    torch.save(network.state_dict(), "net.pt")
    return {"object": network, "file": "torchvision:shufflenet_v2_x0_5@net.pt"}.get(
        kind, "nets:net"
    )


@pytest.mark.parametrize("kind", ["object", "file", "module", "timm", "onnx"])
def test_weights_without_steps_get_no_image(kind: str) -> None:
    model, pictures = unprepared(kind), [*map(Image.fromarray, IMAGES)]
    for inputs in IMAGES, pictures, [(picture, 0) for picture in pictures]:
        with pytest.raises(ValueError, match=r"prepare=\{'resize'"):
            poqi.ask({"m": model}, inputs)
        assert not Path("poqi-outputs").exists()
    said = poqi.ask({"m": model}, IMAGES, prepare={"mean": 0.5}).preparation["m"]
    assert "resize=none crop=none scale=255 mean=0.5 std=none" in said


def test_guessed_answers_of_an_earlier_release_are_not_used(capsys) -> None:
    np.save("images.npy", IMAGES)
    command = ["evaluate", "--inputs=images.npy", f"--model=m={unprepared('module')}"]
    assert main([*command, "--kind=logits", "--prepare", "scale=255"]) == 0
    arrays = {**np.load(file := "poqi-outputs/m.npz")}
    note = json.loads(str(arrays["note"]))
    del note["model"]["prepare"]
    note["about"].pop("doubt", None)
    np.savez(file, **arrays | {"note": np.array(json.dumps(note))})
    assert main(command) == 2
    assert "--prepare resize=" in " ".join(capsys.readouterr().err.split())


class Adapter(nn.Linear):
    merged = 0

    def train(self, mode=True):
        self.merged += self.training - mode
        return super().train(mode)


@pytest.mark.filterwarnings("ignore:m has no answer")
@pytest.mark.parametrize("seed", range(6))
def test_each_layer_is_left_in_its_mode(seed: int) -> None:
    draw = random.Random(seed)
    network = nn.Sequential(
        Adapter(3, 3), nn.Sequential(Adapter(3, 3), nn.Dropout(), Adapter(3, 3))
    )
    for layer in network.modules():
        layer.train(draw.random() < 0.6)

    def modes() -> list[object]:
        return [(one.training, getattr(one, "merged", 0)) for one in network.modules()]

    before = modes()
    poqi.ask({"m": network}, np.eye(draw.choice([3, 3, 4]), dtype=np.float32), batch_size=2)
    assert modes() == before


def save_text_model(family: str, classes: list[str], pad: int | None, **options: object) -> None:
    """Save a network with 16 positions, whose tokenizer states no limit."""
    known = ["<unk>", "<pad>", "<eos>", "This", "example", "is", ".", *WORDS]
    inner = tokenizers.Tokenizer(
        tokenizers.models.WordLevel({word: at for at, word in enumerate(known)}, "<unk>")
    )
    inner.pre_tokenizer = tokenizers.pre_tokenizers.Whitespace()
    transformers.PreTrainedTokenizerFast(
        tokenizer_object=inner, unk_token="<unk>", eos_token="<eos>", pad_token="<pad>", **options
    ).save_pretrained("net")
    configuration = transformers.AutoConfig.for_model(
        family,
        vocab_size=len(known),
        hidden_size=16,
        intermediate_size=16,
        num_hidden_layers=1,
        num_attention_heads=2,
        max_position_embeddings=18 if family == "roberta" else 16,
        initializer_range=0.5,
        pad_token_id=pad,
        bos_token_id=2,
        eos_token_id=2,
        id2label=dict(enumerate(classes)),
        label2id={name: at for at, name in enumerate(classes)},
    )
    torch.manual_seed(0)
    transformers.AutoModelForSequenceClassification.from_config(configuration).save_pretrained(
        "net"
    )


def draw_texts() -> list[str]:
    draw = random.Random(0)
    return [" ".join(draw.choices(WORDS, k=length)) for length in [1, 3, 3, 9, 15, 16, 30] * 2]


@pytest.mark.each_value
@pytest.mark.parametrize("side", ["left", "right"])
@pytest.mark.parametrize(
    ("family", "pad"), [("gpt2", 1), ("gpt2", None), ("llama", 2), ("bert", 1), ("roberta", 1)]
)
def test_a_text_is_answered_as_by_the_pipeline(family: str, pad: int | None, side: str) -> None:
    save_text_model(family, [*"abc"], pad, padding_side=side)
    pipeline = transformers.pipeline("text-classification", "net", top_k=None)
    said = pipeline(draw_texts(), truncation=True, max_length=16)
    wanted = [[one["score"] for one in sorted(row, key=lambda one: one["label"])] for row in said]
    asked = poqi.ask({"m": "hf:net"}, draw_texts(), batch_size=14)
    np.testing.assert_allclose(asked.arrays["m"]["scores"], wanted, atol=1e-4)
    assert "cut to 16 tokens" in asked.preparation["m"]


@pytest.mark.each_value
@pytest.mark.parametrize("family", ["bert", "roberta"])
@pytest.mark.parametrize("label2id", [None, {"LABEL_0": 0, "LABEL_1": 1, "LABEL_2": 2}])
def test_a_zero_shot_model_answers_as_its_pipeline(family: str, label2id: object) -> None:
    save_text_model(family, ["entailment", "neutral", "contradiction"], 1)
    pipeline = transformers.pipeline("zero-shot-classification", "net")
    pipeline.tokenizer.model_max_length = 16
    said = pipeline(draw_texts(), WORDS[:3])
    wanted = [[row["scores"][row["labels"].index(name)] for name in WORDS[:3]] for row in said]
    configuration = json.loads(Path("net/config.json").read_text())
    Path("net/config.json").write_text(json.dumps(configuration | {"label2id": label2id}))
    found = scores_of("hf:net", draw_texts(), classes=WORDS[:3])
    np.testing.assert_allclose(found, wanted, atol=1e-4)


def test_images_of_any_size_are_answered_as_by_the_pipeline() -> None:
    write_folder(0)
    sizes = transformers.ResNetConfig(embedding_size=4, hidden_sizes=[4], depths=[1])
    transformers.ResNetForImageClassification(sizes).save_pretrained("net")
    transformers.ViTImageProcessor(do_resize=False).save_pretrained("net")
    files = sorted(map(str, Path("photos").glob("*/*")))
    said = transformers.pipeline("image-classification", "net")(files)
    wanted = [[one["score"] for one in sorted(row, key=lambda one: one["label"])] for row in said]
    np.testing.assert_allclose(scores_of("hf:net", "photos"), wanted, atol=1e-5)
