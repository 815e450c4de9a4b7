"""A ``Dataset`` or ``DataLoader`` of (input, label) is an input, and has the true labels."""

import numpy as np
import pytest
from PIL import Image

import poqi


class Items:
    """A data set as torch defines it: anything with a length and an item for each index."""

    def __init__(self, items, length=None):
        self.items, self.length = items, length or len(items)

    def __len__(self):
        return self.length

    def __getitem__(self, index):
        return self.items[index % len(self.items)]  # It never raises IndexError.


def lengths(inputs):
    return [len(one) for one in inputs]


@pytest.mark.parametrize(
    "inputs",
    [
        ["a", "abc", "ab"],
        [np.zeros(size) for size in (1, 3, 2)],
        [Image.new("RGB", (4, height)) for height in (1, 3, 2)],
    ],
)
@pytest.mark.parametrize("pair", [tuple, list])
def test_items_are_inputs_with_their_labels(inputs, pair, tmp_path):
    items = [pair(item) for item in zip(inputs, np.array([1, 3, 0]), strict=True)]
    asked = poqi.ask([lengths], Items(items), cache=tmp_path)
    assert (poqi.agree(asked).answers.tolist(), asked.truth) == ([1, 3, 2], [1, 3, 0])
    assert poqi.ask([lengths], Items(inputs), cache=tmp_path).truth is None


def test_labels_that_are_not_one_class_are_not_used(tmp_path):
    with pytest.warns(UserWarning, match="not one label for each input"):
        asked = poqi.ask([lengths], Items([("a", np.array([0, 1]))]), cache=tmp_path)
    assert asked.truth is None


@pytest.mark.parametrize(
    ("items", "message"),
    [
        (Items([("a", 0, 7)]), "has 3 parts; it must be an input, or"),
        (Items([(np.zeros(1000), 0)], 10**12), "too much for the free memory; give a part"),
        (Items([]), "there are no inputs"),
    ],
)
def test_other_data_sets_are_refused_at_once(items, message, tmp_path):
    with pytest.raises(ValueError, match=message):
        poqi.ask([lengths], items, cache=tmp_path)


@pytest.mark.torch
@pytest.mark.filterwarnings("error")
def test_networks_vote_on_a_data_set_or_its_loader_as_they_do_alone(tmp_path):
    import torch
    from torch.utils.data import DataLoader, IterableDataset, Subset, TensorDataset

    torch.manual_seed(0)
    images, labels = torch.randn(20, 1, 4, 4), torch.arange(20)
    network = torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(16, 20))
    own, data = network(images).argmax(1), TensorDataset(images, labels)

    class Stream(IterableDataset):
        def __iter__(self):
            return zip(images, labels.tolist(), strict=True)

    def order_of(inputs):
        asked = poqi.ask([network], inputs, cache=tmp_path)
        assert poqi.agree(asked).answers.tolist() == own[asked.truth].tolist()
        return asked.truth

    loaders = (DataLoader(data, size) for size in (None, 1, 2, 7))
    for inputs in (data, Stream(), DataLoader(Stream(), 3), *loaders):
        assert order_of(inputs) == labels.tolist()
    assert order_of(Subset(data, [5, 3])) == order_of(DataLoader(data, sampler=[5, 3])) == [5, 3]
    with pytest.warns(UserWarning, match="the DataLoader shuffles"):
        assert sorted(order_of(DataLoader(data, 7, shuffle=True))) == labels.tolist()
    with pytest.warns(UserWarning, match="gives only 14 of 20 inputs"):
        assert len(order_of(DataLoader(data, 7, drop_last=True))) == 14
    unlabelled = poqi.ask([network], DataLoader(TensorDataset(images), 2), cache=tmp_path)
    assert (unlabelled.truth, poqi.agree(unlabelled).answers.tolist()) == (None, own.tolist())
    for texts in (["a", "abc"], [("a", 1), ("abc", 3)]):
        asked = poqi.ask([lengths], DataLoader(texts, 2), cache=tmp_path)
        assert poqi.agree(asked).answers.tolist() == [1, 3]
    assert asked.truth == [1, 3]
