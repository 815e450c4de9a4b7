"""Networks go through the images together: each image is decoded once, and no answer changes."""

import gc
import threading
import warnings
import weakref
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi.main import main
from poqi_ensembles.models.asking import groups, supply
from poqi_ensembles.models.images.preparation import Preparation
from poqi_ensembles.models.inputs import input_set
from poqi_ensembles.models.networks import stacking
from poqi_ensembles.models.networks.hub import PictureEncoder

pytestmark = [pytest.mark.torch, pytest.mark.usefixtures("own_folder")]

torch = pytest.importorskip("torch")
torchvision = pytest.importorskip("torchvision")

COLLECT = gc.collect
COUNT = 40
STEPS = {"resize": 10, "crop": 8, "mean": 0.5, "std": 0.25}

MODULE = """
import gc, torch

class Net(torch.nn.Sequential):
    def __init__(self):
        super().__init__(torch.nn.Flatten(), torch.nn.Linear(192, 3))
        gc.watch(self, None)

    def forward(self, x):
        gc.watch(self, x)
        return super().forward(x)
"""


@pytest.fixture(autouse=True)
def counts(own_folder, monkeypatch):
    """Write the photos, and count their decodings and preparations; four threads work on them."""
    random = np.random.default_rng(0)
    Path("photos").mkdir()
    for number in range(COUNT):
        pixels = random.integers(0, 256, (*random.integers(12, 20, 2), 3), np.uint8)
        Image.fromarray(pixels).save(f"photos/{number:02}.{'png' if number % 2 else 'jpg'}")
    Path("own.py").write_text(MODULE)
    events = []

    def counted(name, function):
        def call(*given, **named):
            events.append(name)
            return function(*given, **named)

        return call

    monkeypatch.setattr(input_set, "pixels_in", counted("decoded", input_set.pixels_in))
    monkeypatch.setattr(Preparation, "__call__", counted("prepared", Preparation.__call__))
    monkeypatch.setattr(supply, "cores", lambda: 4)
    monkeypatch.setattr(gc, "watch", lambda network, batch: None, raising=False)
    monkeypatch.setattr(gc, "collect", int)  # It takes most of the time, and these are small.
    torch.manual_seed(0)

    def count():
        found = Counter(events)
        events.clear()
        return found["decoded"], found["prepared"]

    return count


def network(before=None):
    built = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(192, 3))
    if before:
        built.register_forward_pre_hook(lambda _, given: before(given[0]))
    return built


def saved_networks(count=3):
    """Return networks by their names for ``--model``."""
    networks = {f"n{number}=own:Net@{number}.pt": network() for number in range(count)}
    for number, one in enumerate(networks.values()):
        torch.save(one.state_dict(), f"{number}.pt")
    return networks


def by_loop(one, size, files=None, resize=10, crop=8):
    """Return the scores of torchvision's steps and a ``DataLoader``."""
    steps = torchvision.transforms
    transform = steps.Compose(
        [steps.Resize(resize), steps.CenterCrop(crop), steps.ToTensor(), steps.Normalize(0.5, 0.25)]
    )
    load = torchvision.datasets.folder.pil_loader
    images = [transform(load(file)) for file in files or sorted(Path("photos").iterdir())]
    with torch.inference_mode():
        return torch.cat([*map(one, torch.utils.data.DataLoader(images, size))]).numpy()


def scores_of(name):
    with np.load(f"poqi-outputs/{name}.npz") as arrays:
        return arrays["scores"]


def ask(models, inputs="photos", **options):
    return poqi.ask(models, inputs, **{"prepare": STEPS, "batch_size": 7, **options})


def assert_as_loop(networks, size=7):
    for name, one in networks.items():
        np.testing.assert_array_equal(scores_of(name.partition("=")[0]), by_loop(one, size))


def test_each_set_of_steps_prepares_an_image_once_for_torch_and_onnx(counts):
    onnx = pytest.importorskip("onnx")
    graph = "net (float[N, 3, 8, 8] x) => (float[N, M] y) { y = Flatten(x) }"
    head = '<ir_version: 8, opset_import: ["" : 17]> '
    onnx.save(onnx.parser.parse_model(head + graph), "echo.onnx")
    networks = saved_networks()
    first, second, third = networks
    Path("table.csv").write_text("\n".join(["image", *map(str, sorted(Path().glob("photos/*")))]))
    models = [first, "echo.onnx", second, f"{third}?resize=9&crop=8"]
    steps = [f"{key}={value}" for key, value in STEPS.items()]
    for inputs in ("photos", "table.csv"):
        options = ["--inputs", inputs, "--batch-size=7", "--fresh", "--prepare", *steps]
        main(["evaluate", *options, *(f"--model={model}" for model in models)])
        assert counts() == (COUNT, 2 * COUNT)
        assert_as_loop({first: networks[first], second: networks[second], "echo": network()[0]})
        np.testing.assert_array_equal(scores_of("n2"), by_loop(networks[third], 7, resize=9))


def test_onnx_gets_a_row_that_a_transform_has_made_as_it_is():
    onnx = pytest.importorskip("onnx")
    graph = "net (float[N, 2, 3] x) => (float[N, M] y) { y = Flatten(x) }"
    head = '<ir_version: 8, opset_import: ["" : 17]> '
    onnx.save(onnx.parser.parse_model(head + graph), "echo.onnx")
    images = np.random.default_rng(3).integers(0, 256, (5, 2, 2, 3), np.uint8)
    ask(["echo.onnx"], images, prepare=lambda picture: np.asarray(picture, np.float32)[0])
    np.testing.assert_array_equal(scores_of("echo"), images[:, 0].reshape(5, 6))


def test_a_function_between_networks_does_not_part_them_nor_change_the_order(counts):
    models = {"a": network(), "f": lambda images: [0] * len(images), "b": network()}
    with pytest.warns(UserWarning, match="f does not use prepare"):
        assert [*ask(models).files] == [*models]
    assert counts() == (2 * COUNT, COUNT)


def test_arrays_are_prepared_once_as_torchvision_does(counts):
    images = np.random.default_rng(1).integers(0, 256, (COUNT, 8, 8, 3), np.uint8)
    echoes = {name: torch.nn.Flatten() for name in "ab"}
    ask(echoes, images, prepare={"mean": (0.4, 0.5, 0.6), "std": (0.2, 0.3, 0.7)})
    steps = torchvision.transforms
    normalise = steps.Normalize((0.4, 0.5, 0.6), (0.2, 0.3, 0.7))
    wanted = [normalise(steps.ToTensor()(image)).ravel() for image in images]
    np.testing.assert_array_equal(scores_of("b"), wanted)
    assert counts() == (0, COUNT)


def test_networks_with_the_steps_of_one_library_share_them(counts, monkeypatch):
    transformers = pytest.importorskip("transformers")
    sizes = {"hidden_size": 4, "num_hidden_layers": 1, "num_attention_heads": 1, "patch_size": 4}
    configuration = transformers.ViTConfig(image_size=8, intermediate_size=4, **sizes)
    for name, mean in ("a", 0.5), ("b", 0.5), ("c", 0.1):
        transformers.ViTForImageClassification(configuration).save_pretrained(name)
        processor = transformers.ViTImageProcessor(size=8, image_mean=[mean] * 3)
        processor.save_pretrained(name)
    calls, kind = [], type(transformers.AutoImageProcessor.from_pretrained("a"))
    call = kind.__call__
    monkeypatch.setattr(kind, "__call__", lambda *a, **k: calls.append(1) or call(*a, **k))
    ask(["hf:a", "hf:b", "hf:c"], prepare=None)
    assert (counts()[0], len(calls)) == (COUNT, 2 * COUNT)
    together = scores_of("c")
    ask(["hf:c"], prepare=None, fresh=True)
    np.testing.assert_array_equal(scores_of("c"), together)


def test_a_network_that_changes_its_input_or_takes_grey_harms_no_other(counts):
    grey = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 3))
    networks = {"a": network(lambda batch: batch.mul_(2)), "b": network()}
    asked = ask({"grey": grey, **networks})
    assert (counts(), asked.unanswered["grey"]) == ((COUNT, 2 * COUNT), 0)
    assert_as_loop(networks)


@pytest.mark.parametrize(
    "change",
    [
        lambda batch: batch.data.zero_(),
        lambda batch: batch[:, 0].sub_(1),
        lambda batch: batch.numpy().fill(3),
    ],
    ids=["data", "view", "numpy"],
)
@pytest.mark.parametrize("side", [8, 112])
def test_networks_share_a_batch_until_one_writes_to_it(change, side, monkeypatch):
    copies, copy = [], stacking._copy
    monkeypatch.setattr(stacking, "_copy", lambda parts: copies.append(1) or copy(parts))
    images = np.random.default_rng(2).integers(0, 256, (8, side, side, 3), np.uint8)
    networks = {name: torch.nn.Flatten() for name in "abc"}
    networks["b"].register_forward_pre_hook(lambda _, given: (change(given[0]), None)[1])
    networks = {name: torch.nn.Sequential(one, Ends()) for name, one in networks.items()}
    ask(networks, images, prepare={"mean": 0, "std": 1}, batch_size=4)
    wanted = Ends()(torch.stack([*map(torchvision.transforms.ToTensor(), images)]).flatten(1))
    assert [np.array_equal(scores_of(name), wanted) for name in "abc"] == [True, False, True]
    assert len(copies) == 2


class Ends(torch.nn.Module):
    def forward(self, rows):
        return rows[:, [0, 1, -1]]


def test_a_batch_is_freed_with_its_first_tensor():
    parts = [torch.ones(2), torch.ones(2)]
    stacking.stack(parts)
    last = weakref.ref(parts.pop())
    parts.clear()
    assert last() is None


def test_a_broken_image_and_a_failing_network_cost_only_their_own_votes(counts):
    def refuse(batch):
        raise RuntimeError("no")

    files = sorted(Path("photos").iterdir())
    files[-1].write_bytes(files[-1].read_bytes()[:60])
    with pytest.warns(UserWarning, match="has no answer|does not use") as said:
        asked = ask({"bad": network(refuse), "good": (good := network())})
    assert asked.unanswered == {"bad": COUNT, "good": 1}
    assert "cannot read photos/39.png" in str(said[-1].message)
    assert counts()[0] == COUNT
    np.testing.assert_array_equal(scores_of("good")[:-1], by_loop(good, 7, files[:-1]))


def test_steps_that_fail_on_an_image_cost_only_its_votes():
    def steps(picture):
        if picture.size == Image.open("photos/05.png").size:
            raise ValueError("too odd")
        return torchvision.transforms.ToTensor()(picture.resize((8, 8)))

    sizes = [Image.open(file).size for file in sorted(Path("photos").iterdir())]
    with pytest.warns(UserWarning, match="too odd"):
        asked = ask({"a": network(), "b": network()}, prepare=steps)
    assert {*asked.unanswered.values()} == {sizes.count(sizes[5])}


def test_an_interrupted_run_resumes_and_loads_only_who_lacks_answers(counts, monkeypatch):
    networks, events = saved_networks(), []
    first, *_ = networks

    def watch(_, batch):
        events.append(0 if batch is None else len(batch))
        if len(events) == 9:
            raise KeyboardInterrupt

    ask([first])
    monkeypatch.setattr(gc, "watch", watch)
    threads = threading.active_count()
    with pytest.raises(KeyboardInterrupt):
        ask([*networks])
    assert (events, threading.active_count()) == ([0, 0, *[7] * 7], threads)
    counts()
    assert ask([*networks]).cached == {"n0": COUNT, "n1": 21, "n2": 21}
    assert (counts(), events[9:].count(0)) == ((COUNT - 21, COUNT - 21), 2)
    assert_as_loop(networks)


def test_neither_the_images_nor_the_weights_of_others_are_part_of_a_model():
    networks = saved_networks(2)
    ask([*networks], batch_size=1)
    Image.new("RGB", (12, 12)).save("photos/39.png")
    assert {*ask([*networks]).cached.values()} == {COUNT - 1}
    torch.save(network().state_dict(), "0.pt")
    assert ask([*networks]).cached == {"n0": 0, "n1": COUNT}


def test_models_in_one_group_share_neither_modules_nor_layers():
    networks = saved_networks(2)
    Path("base.py").write_text(MODULE + "net = Net()\ndef build(): return net")
    for number in range(2):
        loading = f"net.load_state_dict(torch.load('{number}.pt'))"
        Path(f"m{number}.py").write_text(f"import torch\nfrom base import net\n{loading}")
    for models in (["n0=m0:net", "n1=m1:net"], ["n0=base:build@0.pt", "n1=base:build@1.pt"]):
        ask(models)
        assert_as_loop(networks)


def test_networks_that_do_not_fit_run_in_groups(counts, monkeypatch):
    alive, together = weakref.WeakSet(), set()

    def watch(one, batch):
        alive.add(one)
        together.add(len(alive))

    monkeypatch.setattr(gc, "watch", watch)
    monkeypatch.setattr(gc, "collect", COLLECT)
    monkeypatch.setattr(groups, "occupied_kibibytes", lambda: len(alive) << 20)
    monkeypatch.setattr(groups, "affordable_mebibytes", lambda: 5 << 10)
    networks = saved_networks(4)
    ask([*networks])
    assert (max(together), counts()) == (2, (2 * COUNT, 2 * COUNT))
    assert_as_loop(networks)


@pytest.mark.parametrize("is_at_loading", [True, False])
def test_a_network_for_which_the_others_leave_no_memory_loses_no_vote(is_at_loading, monkeypatch):
    alive = weakref.WeakSet()

    def watch(one, batch):
        alive.add(one)
        if len(alive) > 2 and is_at_loading == (batch is None):
            raise torch.OutOfMemoryError("CUDA out of memory")

    monkeypatch.setattr(gc, "watch", watch)
    monkeypatch.setattr(gc, "collect", COLLECT)
    networks = saved_networks()
    assert not any(ask([*networks]).unanswered.values())
    assert_as_loop(networks)


def test_all_threads_prepare_while_a_network_runs():
    meeting, ahead, seen = threading.Barrier(4, timeout=20), threading.Event(), []

    def steps(picture):
        seen.append(picture)
        if not ahead.is_set():
            meeting.wait()
        if len(seen) >= 8:
            ahead.set()
        return torch.zeros(3, 8, 8)

    def wait(batch):
        assert ahead.wait(20)

    images = np.arange(8, dtype=np.uint8)[:, None, None, None].repeat(8, 1).repeat(8, 2)
    ask([network(wait)], images.repeat(3, 3), prepare=steps, batch_size=2)
    assert not meeting.broken


def test_a_transform_gets_one_core_and_the_networks_keep_theirs(request):
    request.addfinalizer(partial(torch.set_num_threads, torch.get_num_threads()))
    torch.set_num_threads(3)
    cores = set()

    def steps(picture):
        cores.add(("steps", torch.get_num_threads()))
        return torch.zeros(3, 8, 8)

    ask([network(lambda _: cores.add(("network", torch.get_num_threads())))], prepare=steps)
    with ThreadPoolExecutor() as pool:
        cores.add(("later", pool.submit(torch.get_num_threads).result()))
    assert cores == {("steps", 1), ("network", 3), ("later", 3)}


def test_large_images_reach_each_network_as_from_the_loop():
    spoil = torch.nn.Sequential(torch.nn.ReLU(inplace=True), torch.nn.Flatten())
    ask({"a": spoil, "b": torch.nn.Flatten()}, prepare={**STEPS, "resize": 112, "crop": 110})
    wanted = by_loop(torch.nn.Flatten(), 7, resize=112, crop=110)
    np.testing.assert_array_equal(scores_of("b"), wanted)


@pytest.mark.parametrize("seed", range(2))
def test_memory_is_bounded_whichever_answers_are_saved(seed, monkeypatch):
    random, alive = np.random.default_rng(seed), weakref.WeakSet()
    images = random.integers(0, 256, (200, 8, 8, 3), np.uint8)
    init, prepared = supply.SharedImage.__init__, []

    class Noted(supply.SharedImage):
        def __init__(self, pixels):
            init(self, pixels)
            alive.add(self)
            prepared.append(len(alive))

    models = [f"{name}=echo:net?scale={scale}" for name, scale in zip("abc", "112", strict=True)]
    Path("echo.py").write_text("import torch\nnet = torch.nn.Flatten()")
    for model, saved in zip(models, random.permutation([195, 100, 2]), strict=True):
        ask([model], images[random.permutation(200)[:saved]], prepare=None, batch_size=None)
    monkeypatch.setattr(supply, "as_shared", Noted)
    monkeypatch.setattr(supply, "_BATCH_BYTES", 20_000)
    monkeypatch.setattr(supply, "_AHEAD_BYTES", 0)
    ask(models, images, prepare=None, batch_size=None)
    assert max(prepared) < 50
    assert len(prepared) <= len(images)
    for name, scale in zip("abc", (1, 1, 2), strict=True):
        wanted = images.transpose(0, 3, 1, 2).reshape(200, -1) / scale
        np.testing.assert_array_equal(scores_of(name), wanted)


def test_a_huge_image_is_refused_without_a_change_to_the_filters(monkeypatch):
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 400)
    Image.new("RGB", (25, 25)).save("photos/39.png")
    with warnings.catch_warnings(record=True, action="always") as said:
        filters = [*warnings.filters]
        assert ask({"a": network()}).unanswered == {"a": 1}
        assert warnings.filters == filters
    assert [str(one.message).count("too large") for one in said] == [1]


def test_processors_of_timm_share_their_steps_only_if_every_digit_is_equal():
    pytest.importorskip("timm")
    transformers = pytest.importorskip("transformers")

    def steps_of(name, mean):
        known = {"architecture": name, "input_size": (3, 8, 8), "mean": [mean] * 3}
        return PictureEncoder(transformers.TimmWrapperImageProcessor(known, name)).steps

    assert steps_of("resnet18", 0.48145466).key == steps_of("resnet50", 0.48145466).key
    assert steps_of("resnet18", 0.48145466).key != steps_of("resnet18", 0.4815).key
