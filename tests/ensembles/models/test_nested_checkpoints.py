"""A checkpoint that torch reads safely is never called damaged, wherever its weights are."""

import random
from pathlib import Path

import pytest

from poqi_ensembles.models.model import ModelLoadError
from poqi_ensembles.models.networks.prefixes import load_checkpoint
from tests.soaking import seed_range

pytestmark = pytest.mark.torch

torch = pytest.importorskip("torch")


@pytest.fixture
def load(tmp_path):
    def save_and_load(checkpoint):
        torch.save(checkpoint, tmp_path / "a.pt")
        network = torch.nn.Linear(4, 3)
        return load_checkpoint(str(tmp_path / "a.pt"), lambda _: network).network

    return save_and_load


def train():
    network = torch.nn.Linear(4, 3)
    optimizer = torch.optim.Adam(network.parameters())
    network(torch.ones(4)).sum().backward()
    optimizer.step()
    return network.state_dict(), optimizer.state_dict()


def nest(content, optimizer, draw):
    """Put ``content`` into up to four containers, beside what training scripts save."""
    for _ in range(draw.randint(1, 4)):
        others = draw.sample([3, "adam", [0.5, 0.4], [optimizer], torch.tensor(0.9)], 2)
        content = draw.choice(
            [
                [content],
                (*others, content),
                {0: content},
                {draw.choice(["state_dict", "nets"]): content, "a": others[0], "b": others[1]},
            ]
        )
    return content


def test_the_only_set_of_weights_loads_and_several_sets_are_named(load) -> None:
    (weights, optimizer), (second, _) = train(), train()
    for seed in seed_range(ci=25, soak=2_000):
        network = load(nest(weights, optimizer, random.Random(seed)))
        assert torch.equal(network.weight, weights["weight"]), seed
        with pytest.raises(ModelLoadError, match=r"weights\W.*0', '.*1'") as refusal:
            load(nest([weights, second], optimizer, random.Random(seed)))
        assert "damaged" not in str(refusal.value)


def test_the_advice_on_several_sets_selects_one(load) -> None:
    with pytest.raises(ModelLoadError, match=r"torch.save\(checkpoint\['nets'\]\[0\], FILE\)"):
        load({"nets": [train()[0], train()[0]]})


def test_figures_in_a_list_do_not_hide_a_set_that_has_names(load) -> None:
    weights, _ = train()
    network = load({"run": {"best": {"net": weights}}, "epochs": [{"losses": torch.ones(5)}]})
    assert torch.equal(network.weight, weights["weight"])


@pytest.mark.parametrize("kind", ["tensor", "parameters", "figures", "none"])
def test_a_sound_file_without_named_weights_is_not_called_damaged(kind, load) -> None:
    contents = {"tensor": torch.ones(3), "parameters": [torch.ones(3)], "figures": {"epoch": 3}}
    with pytest.raises(ModelLoadError, match="has no dict of weights by name"):
        load(contents.get(kind))


@pytest.mark.parametrize(
    "error", [MemoryError(), RuntimeError("DefaultCPUAllocator: can't allocate memory")]
)
def test_too_little_memory_is_no_damage(error, load, monkeypatch) -> None:
    def fail(*_, **__):
        raise error

    monkeypatch.setattr(torch, "load", fail)
    with pytest.raises(MemoryError, match=r"not enough memory to read .*a\.pt"):
        load(train()[0])


def test_a_file_that_torch_refuses_is_called_damaged(tmp_path: Path) -> None:
    torch.save(train()[0], file := tmp_path / "a.pt")
    file.write_bytes(file.read_bytes()[:200])
    with pytest.raises(ModelLoadError, match="is damaged"):
        load_checkpoint(str(file), lambda _: torch.nn.Linear(4, 3))
