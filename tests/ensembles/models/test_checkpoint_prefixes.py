"""A checkpoint loads under any wrapper, unless that leaves out a part of the model."""

import random
import warnings
from argparse import Namespace
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi_ensembles.models.model import ModelLoadError
from poqi_ensembles.models.networks.torch import network_with
from tests.soaking import seed_range

pytestmark = [pytest.mark.torch, pytest.mark.usefixtures("own_folder")]

torch = pytest.importorskip("torch")
nn = torch.nn

NETS = """
from torch import nn
def small(classes=3):
    return nn.Sequential(nn.Conv2d(3, 4, 8), nn.BatchNorm2d(4), nn.Flatten(), nn.Linear(4, classes))
"""
IMAGES = torch.rand(2, 3, 8, 8, generator=torch.Generator().manual_seed(0))


@pytest.fixture
def small(own_folder):
    torch.manual_seed(0)
    Path("nets.py").write_text(NETS)
    exec(NETS, names := {})
    return names["small"]


def weights_of(**modules):
    return nn.ModuleDict(modules).state_dict()


def assert_answers_as(network, model):
    """Compare the scores, and return the warnings."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        scores = poqi.ask({"net": model}, IMAGES).arrays["net"]["scores"]
    np.testing.assert_allclose(scores, network.eval()(IMAGES).detach(), atol=1e-5)
    return " ".join(str(warning.message) for warning in caught)


def test_drawn_wrappers_give_the_network_its_own_weights(small):
    met = set()
    for seed in seed_range(ci=30, soak=2_000):
        draw, own = random.Random(seed), small().state_dict()
        layers = draw.choices(["backbone", "module", "_orig_mod", "0", "ema"], k=draw.randint(0, 2))
        prefix = ".".join([draw.choice(["student", "model"]), *layers, ""])
        has_counters, has_rival = draw.random() < 0.5, draw.random() < 0.5
        state = {prefix + name: own[name] for name in own if has_counters or "batches" not in name}
        torch.save(state | (weights_of(teacher=small(5)) if has_rival else {}), "net.pt")
        trained = network_with(small, "net.pt")
        assert all(
            map(torch.equal, trained.network.state_dict().values(), own.values(), strict=False)
        )
        met.add((has_counters, has_rival))
    assert len(met) == 4


def test_what_only_serves_training_is_passed_over(small):
    network = small()
    state = weights_of(model=network, criterion=nn.CrossEntropyLoss(torch.ones(3)))
    torch.save({"epoch": 3, "state_dict": state}, "net.ckpt")
    assert not assert_answers_as(network, "nets:small@net.ckpt")
    torch.save(torch.optim.swa_utils.AveragedModel(network).state_dict(), "mean.pt")
    assert not assert_answers_as(network, "nets:small@mean.pt")


@pytest.mark.parametrize("name", ["mean", "student.head.weight"])
def test_a_tensor_that_is_left_over_stops_the_run_until_one_set_is_saved(small, name):
    student = nn.ModuleDict({"body": (network := small())})
    torch.save(weights_of(student=student, teacher=small(5)) | {name: torch.ones(3)}, "net.pt")
    with pytest.raises(ValueError, match=f"has {name.removesuffix('weight')}") as refused:
        poqi.ask(["nets:small@net.pt"], IMAGES)
    exec(str(refused.value).splitlines()[-1], {})
    assert not assert_answers_as(network, "nets:small@net-student.body.pt")


def test_two_usual_wrappers_are_several_prefixes(small):
    torch.save(weights_of(model=small(), net=small()), "net.pt")
    with pytest.raises(ModelLoadError, match=r"several prefixes, 'model\.', 'net\.'"):
        network_with(small, "net.pt")


@pytest.mark.parametrize("file", ["plain.pt", "it's.ckpt", "other.pt", "both.safetensors"])
def test_the_line_for_several_prefixes_saves_one_set(small, file):
    state = weights_of(ema=(network := small()), model=small())
    if file == "both.safetensors":
        pytest.importorskip("safetensors.torch").save_file(state, file)
    else:
        nested = {"it's.ckpt": {"state_dict": state, "args": Namespace()}, "other.pt": {"w": state}}
        torch.save(nested.get(file, state), file)
    with pytest.raises(ValueError, match=r"several prefixes, 'ema\.', 'model\.';") as refused:
        network_with(small, file)
    line = str(refused.value).splitlines()[-1]
    assert ("weights_only=False" in line) == (file == "it's.ckpt")
    exec(line, {})
    (saved,) = Path().glob("*-ema.pt")
    assert not assert_answers_as(network, f"nets:small@{saved}")


def test_a_changed_architecture_is_refused_with_its_nearest_prefix(small):
    for state, words in (
        (weights_of(a=small()[:1], body=small(5)), "under the prefix 'body.': size mismatch for 3"),
        (weights_of(body=small()[:2]), "under the prefix 'body.': Missing key"),
        (small().append(nn.Linear(3, 3)).state_dict(), "Sequential: Unexpected key"),
        (nn.Linear(3, 3).state_dict(), "Sequential: Missing key"),
    ):
        torch.save(state, "net.pt")
        with pytest.raises(ValueError, match=words):
            network_with(small, "net.pt")


def test_torchvision_takes_its_number_of_classes_from_under_the_prefix():
    """MNASNet also needs the versions that torch saves with the weights."""
    network = pytest.importorskip("torchvision").models.mnasnet0_5(num_classes=3)
    nn.init.normal_(network.classifier[1].bias)
    torch.save(weights_of(encoder=network, teacher=nn.Linear(3, 2)), "net.pt")
    whole = nn.Sequential(network, nn.Softmax(1))
    assert not assert_answers_as(whole, "torchvision:mnasnet0_5@net.pt")


@pytest.mark.parametrize("keys", [["network"], ["state", "model"], ["model", "run", "weights"]])
@pytest.mark.parametrize(
    "beside",
    [
        {"epoch": 3},
        {"best_acc": torch.tensor(91.7)},
        {"losses": torch.ones(5)},
        {"metrics": {"acc": torch.ones(1)}},
        {"random": {"cpu": torch.get_rng_state()}},
    ],
)
def test_the_only_set_of_weights_loads_wherever_it_is(small, keys, beside):
    state = own = small().state_dict()
    for key in reversed(keys):
        state = {key: state, **beside}
    torch.save(state, "net.pt")
    trained = network_with(small, "net.pt")
    assert all(map(torch.equal, trained.network.state_dict().values(), own.values(), strict=False))
    assert trained.choice == ""


def test_weights_are_found_at_most_five_levels_down(small):
    state = {"a": [{"b": [{"c": {**small().state_dict(), "epoch": 3}}]}]}
    torch.save(state, "net.pt")
    with pytest.raises(ModelLoadError, match=r"Unexpected key.*epoch"):
        network_with(small, "net.pt")
    torch.save({"run": state}, "net.pt")
    with pytest.raises(ModelLoadError, match="no dict of weights by name"):
        network_with(small, "net.pt")


def test_one_dict_of_figures_is_not_several_sets_of_weights(small):
    torch.save({"run": {"metrics": {"acc": torch.ones(1)}}}, "net.pt")
    with pytest.raises(ModelLoadError, match="no dict of weights by name"):
        network_with(small, "net.pt")


def test_the_usual_place_is_tried_first(small):
    network = small()
    torch.save(weights_of(student=network) | {"old": weights_of(teacher=small())}, "net.pt")
    assert not assert_answers_as(network, "nets:small@net.pt")


def test_weights_that_do_not_fit_are_not_replaced_by_another_set(small):
    right, wrong, figure = small().state_dict(), small(5).state_dict(), torch.tensor(0.9)
    for state, reason in [
        ({"ema": right, "model": wrong}, "size mismatch"),
        ({**wrong, "ema": right}, "size mismatch"),
        ({**wrong, "scaling": {"mean": torch.ones(3)}}, "size mismatch"),
        ({"network": wrong, "best_acc": figure}, "size mismatch"),
        ({"student": right, "teacher": right, "best_acc": figure}, "does not fit"),
        ({"state": {"student": right, "teacher": right}}, "'state/student', 'state/teacher'"),
    ]:
        torch.save(state, "net.pt")
        with pytest.raises(ModelLoadError, match=reason):
            network_with(small, "net.pt")
