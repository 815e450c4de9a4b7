"""A ``Dataset`` or ``DataLoader`` of (input, label) is an input, and has the true labels.

These tests cover ``data_sets``, ``items`` and ``true_labels``.
"""

import random
import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi_ensembles.models.data_sets import content as data_sets
from poqi_ensembles.models.data_sets.own_batches import DictKeys
from tests.ensembles.helpers import stand_in_loader
from tests.ensembles.helpers.stand_in_loader import Tensor
from tests.soaking import seed_range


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


@pytest.mark.slow_after_first
@pytest.mark.each_value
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


ROWS = np.eye(3)[[0, 1, 2, 0]]
FORMS = {
    "pair": lambda row, label: (row, label),
    "further part": lambda row, label: (row, label, {"id": 7}),
    "mask": lambda row, label: (row, np.ones(3), label),
    "dict": lambda row, label: {"x": row, "target": label},
}


def rows_as_scores(rows):
    return np.asarray(rows, float)


def ask_about(labels, form, cache, **options):
    items = Items([*map(FORMS[form], ROWS, labels, strict=False)])
    return poqi.ask([rows_as_scores], items, cache=cache, **options)


@pytest.mark.slow  # Runs models.
@pytest.mark.filterwarnings("ignore:.* does not get item")
@pytest.mark.each_value
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    ("labels", "classes", "reason"),
    [
        ([np.array([0, 1])] * 4, (), "not one label for each input"),
        ([{"boxes": []}] * 4, (), "not one label for each input"),
        ([-1] * 4, (), "the label -1 for each input"),
        ([-100] * 4, "abc", "the label -100 for each input"),
        (["a.png", "a.png", "b.JPG", "c.png"], (), "names of files, such as a.png,"),
        (["a.wav", "b.wav", "c.wav", "d.wav"], "abc", "names of files"),
        ([*map(Path, "abcd")], (), "names of files|another label for each"),
        ([0, 1, 2, 3], (), "another label for each of its 4 inputs, but there are only 3 classes"),
        (["w", "x", "y", "z"], "abc", "another label for each of its 4 inputs"),
    ],
)
def test_what_cannot_be_a_class_is_no_true_label(form, labels, classes, reason, tmp_path):
    with pytest.warns(UserWarning, match=f"({reason}).*, so its labels are not used"):
        asked = ask_about(labels, form, tmp_path, classes=[*classes])
    assert asked.truth is None
    assert poqi.agree(asked).labels.tolist() == [0, 1, 2, 0]


@pytest.mark.slow_after_first
@pytest.mark.filterwarnings("error", "ignore:.* does not get item")
@pytest.mark.each_value
@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    ("labels", "classes"),
    [
        ([0, 1, 2, 0], ()),
        ([0, 1, 2], ()),
        ([1, 1, 1, 1], ()),
        ([0, -1, 2, 1], ()),
        (["-1"] * 4, ["-1", "0", "1"]),
        (["sci.med", "rec.bike", "sci.med", "rec.bike"], ()),
        (["sci.med", "rec.bike", "alt.tv"], ()),
        (["a.png", "b.png", "c.png"], ["a.png", "b.png", "c.png"]),
    ],
)
def test_what_only_resembles_that_is_a_true_label(form, labels, classes, tmp_path):
    asked = ask_about(labels, form, tmp_path, classes=classes)
    assert asked.inputs.truth == [*map(str, labels)]


def test_an_item_without_a_label_costs_all_labels(tmp_path):
    with pytest.warns(UserWarning, match="not one label for each input"):
        assert poqi.ask([lengths], Items([("a", 1), "b"]), cache=tmp_path).truth is None


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("second", [["pos", "neg"] * 2, [1, 0] * 2])
def test_a_text_can_have_a_label_and_further_parts(second, tmp_path):
    items = Items([*zip(["a", "ab", "abc", "b"], second, range(4), strict=True)])
    asked = poqi.ask([lambda texts: [second[0]] * len(texts)], items, cache=tmp_path)
    assert asked.truth == second


def test_a_function_gets_the_records_of_dicts(tmp_path):
    seen = []
    items = [{"image": row, "size": 3, "label": 1, "path": Path(f"{row}.png")} for row in ROWS[:3]]
    asked = poqi.ask([lambda x: seen.extend(x) or [1] * len(x)], Items(items), cache=tmp_path)
    assert [[*record] for record in seen] == [["image", "size"]] * 3
    assert (asked.inputs.names[0], asked.truth) == ("[1. 0. 0.].png", [1, 1, 1])


class Named(Items):
    """A data set that names its classes, as those of torchvision do."""

    def __init__(self, labels, classes):
        super().__init__([(np.array([label, at]), label) for at, label in enumerate(labels)])
        self.classes = classes


@pytest.mark.slow  # Runs models.
@pytest.mark.filterwarnings("ignore")
def test_right_answers_equal_the_true_labels_in_any_terms(tmp_path):
    for seed in seed_range(ci=6, soak=400):
        draw = random.Random(seed)
        names = draw.sample(["cat", "dog", "ant", "bee"], draw.randint(2, 4))
        of_models = draw.sample(names, len(names))
        # Some classes never occur, so the alphabet of the answers does not number them.
        labels = draw.choices(range(draw.randint(0, 1), len(names)), k=9)
        said, classes = [
            (np.eye(len(names)), ()),
            (np.eye(len(names))[[*map(of_models.index, names)]], of_models),
            ([{name: float(name == best) for name in of_models} for best in names], ()),
            (names, ()),
            ([*map(str.upper, names)], ()),
            (range(len(names)), ()),
        ][seed % 6]
        models = [lambda rows, said=said: [said[row[0]] for row in rows]]
        asked = poqi.ask(models, Named(labels, names), classes=classes, cache=tmp_path)
        answers = poqi.agree(asked).answers.tolist()
        assert (asked.truth, type(asked.truth[0])) == (answers, type(answers[0])), seed


def test_names_of_classes_do_not_count_for_renumbered_labels(tmp_path):
    data = Named([0, 1, 0], ["dog", "cat"])
    data.target_transform = lambda label: 1 - label
    asked = poqi.ask([lambda x: np.eye(2)[x[:, 0]]], data, classes=["cat", "dog"], cache=tmp_path)
    assert asked.truth == ["cat", "dog", "cat"]


@pytest.mark.parametrize(
    "answer", [lambda dark: np.eye(2)[1 - dark], ["LIGHT", "DARK"].__getitem__]
)
def test_subfolders_come_back_in_the_terms_of_the_answers(answer, tmp_path):
    for folder, level in ("dark", 0), ("light", 255):
        (tmp_path / "in" / folder).mkdir(parents=True)
        Image.new("L", (2, 2), level).save(tmp_path / "in" / folder / "a.png")
    models = [lambda images: [answer(int(image.max() == 0)) for image in images]]
    asked = poqi.ask(models, tmp_path / "in", cache=tmp_path / "out")
    assert asked.truth == poqi.agree(asked).answers.tolist()


class Huge(Items):
    def __getitem__(self, index):
        assert index == 0, "the first item shows that the others cannot fit"
        return self.items[0]


@pytest.mark.parametrize(
    ("items", "message"),
    [
        (Items([(0.5, 0.25, 1)]), "has 3 parts, and it is unclear which are the input"),
        (Items([("premise", "claim", 1)]), "has 3 parts, and it is unclear"),
        (Items([[[1, 2], [3, 4], [5, 6]]]), "has 3 parts, and it is unclear"),
        (Items([()]), "has 0 parts"),
        ([(Image.new("L", (2, 2)), [0, 1])], "the list has not one label for each input"),
        (Huge([(np.zeros(1000), 0)], 10**12), "too much for the free memory; give a part"),
        (Items([]), "there are no inputs"),
    ],
)
def test_other_data_sets_are_refused_at_once(items, message, tmp_path):
    with pytest.raises(ValueError, match=message):
        poqi.ask([lengths], items, cache=tmp_path)


@pytest.fixture
def torch_data(monkeypatch):
    monkeypatch.setitem(sys.modules, "torch.utils.data", stand_in_loader)
    return stand_in_loader


def with_attributes(given, **attributes):
    vars(given).update(attributes)
    return given


def content_of(given):
    return data_sets.read_data_set(given, DictKeys((), lambda keys: None))


def test_a_data_set_is_of_torch_or_has_nothing_but_a_length_and_items(torch_data):
    for given in torch_data.IterableDataset(), torch_data.DataLoader([1]), Items([1]):
        assert data_sets.is_data_set(given)
    tables = [with_attributes(Items([1]), **{name: None}) for name in ("columns", "tocsr")]
    for given in [1], type("Sized", (), {"__len__": lambda self: 1})(), *tables:
        assert not data_sets.is_data_set(given)


@pytest.mark.parametrize(
    ("entry", "is_item"),
    [
        ((Tensor([1, 2]), 0), True),
        ((Tensor([1, 2]), Tensor(0)), True),
        ((Tensor([1, 2]), np.ones(2)), True),
        ((Tensor([1, 2]),), True),
        (({"x": Tensor([1, 2]), "name": "a"}, 0), True),
        ({"x": Tensor([1, 2]), "label": 0}, True),
        ([Tensor([1, 2]), Tensor([3, 4])], False),
        ((Tensor(1), 0), False),
        ((b"P1 1 1 0", 0), False),
        ({"x": [1, 2], "label": 0}, False),
    ],
)
def test_an_entry_of_a_list_is_an_item_if_its_input_has_a_tensor(entry, is_item):
    assert data_sets.is_item(entry) == is_item


def test_classes_are_named_by_the_innermost_data_set_or_its_one_feature_of_labels(torch_data):
    subset = with_attributes(torch_data.Subset(), dataset=Named([0], ["cat", "dog"]))
    assert data_sets.class_names_of(torch_data.DataLoader(subset, sampler=[0])) == ("cat", "dog")
    label = SimpleNamespace(names=["no", "yes"], int2str=None)
    for attributes, names in [
        ({"features": {"text": None, "label": label}}, ("no", "yes")),
        ({"features": {"topic": label, "label": label}}, ()),
        ({"classes": ["cat", 1]}, ()),
    ]:
        assert data_sets.class_names_of(SimpleNamespace(**attributes)) == names


@pytest.mark.parametrize("container", [Items, iter])
def test_the_inputs_may_take_half_of_the_free_memory(container, monkeypatch):
    monkeypatch.setattr(data_sets, "affordable_mebibytes", lambda: 2)
    half = np.zeros(1 << 19, np.uint8)
    assert content_of(container([half, half])).inputs.shape == (2, 1 << 19)
    with pytest.raises(ValueError, match="need more than 1 MiB"):
        content_of(container([half, half, half[:1]]))


@pytest.mark.parametrize("second", [np.ones(3), np.ones(2, int), "text"])
def test_inputs_that_are_not_all_alike_stay_a_list(second):
    assert repr(content_of(Items([np.ones(2), second])).inputs) == repr([np.ones(2), second])


def test_whole_batches_need_no_labels_but_the_same_number_of_arguments(torch_data):
    def collate(items):
        rows, labels = torch_data.default_collate(items)
        return (-rows, labels) if labels[0] else (-rows, np.array([3, 3]), labels)

    loader = torch_data.DataLoader([*ROWS], 3, collate_fn=np.negative)
    content = content_of(loader)
    places = [(batch.start, row) for batch, row in content.inputs]
    assert (places, content.labels) == ([(0, 0), (0, 1), (0, 2), (3, 0)], {})
    pairs = [*zip(ROWS, range(4), strict=True)]
    with pytest.raises(ValueError, match="differ in their form"):
        content_of(torch_data.DataLoader(pairs, 2, collate_fn=collate))


def test_empty_batches_are_passed_over(torch_data):
    loader = torch_data.DataLoader([None, "a"], collate_fn=lambda items: [*filter(None, items)])
    assert content_of(loader).inputs == ["a"]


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
    assert order_of(Subset(data, [5, 3])) == [5, 3]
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
