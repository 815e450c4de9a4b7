"""Wherever the user's own loop over a loader runs, ``poqi.ask`` gives its labels, in its order.

The default tests have functions on a stand-in for the loader; those marked ``torch`` have networks
on the real one.  They cover ``loaders``, ``own_batches``, ``collation``, ``forms`` and ``forward``.
"""

import pickle
import random
import re
import sys
import warnings
from typing import NamedTuple

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi_ensembles.models.data_sets.loaders import LoaderPass, OwnBatch
from tests.ensembles.helpers import stand_in_loader
from tests.soaking import seed_range

CLASSES = 3
ITEMS = {
    "pair": lambda x, y, index: (x, y),
    "list": lambda x, y, index: [x, y],
    "further parts": lambda x, y, index: (x, y, f"{index}.png"),
    "torchvision": lambda x, y, index: {"image": x, "label": y, "path": f"{index}.png"},
    "Hugging Face": lambda x, y, index: {"labels": y, "pixel_values": x},
    "numbers in a list": lambda x, y, index: (x.reshape(-1).tolist(), y),
}
COLLATIONS = [
    *("default", "default", "list", "zip", "stack", "centred", "sorted", "time first", "dict"),
    *("lengths", "filtered", "subclass"),
]


class Library(NamedTuple):
    """The real ``torch.utils.data`` with tensors, or the stand-in with arrays."""

    data: object
    array: object
    model: object


class Shuffler:
    """Sampler that draws another order in each pass."""

    def __init__(self, count, seed):
        self.count, self.random = count, random.Random(seed)

    def __iter__(self):
        return iter(self.random.sample(range(self.count), self.count))


def scores_of(rows):
    """Score the classes by a sum that changes with the order and the scale of a row's numbers."""
    rows = np.asarray(rows, np.float64).reshape(len(rows), -1)
    return np.cos((rows @ np.arange(1, rows.shape[1] + 1))[:, None] + 2 * np.arange(CLASSES))


def parts_of(item):
    if isinstance(item, dict):
        return item.get("image", item.get("pixel_values")), item.get("label", item.get("labels"))
    return item[0], item[1]


class Draw:
    """A drawn data set with a loader, and what the loop of its user does with a batch."""

    def __init__(self, seed, library):
        draw, numbers = random.Random(seed), np.random.default_rng(seed)
        self.seed, self.library = seed, library
        self.collation = COLLATIONS[seed % len(COLLATIONS)]
        self.form, self.count = draw.choice([*ITEMS]), draw.randint(5, 12)
        # A batch is often as long as a row, so that shapes cannot tell them apart.
        side = draw.randint(2, 4)
        self.size = draw.choice([1, 2, side, side, 5])
        dtype = draw.choice(["uint8", "uint8", "int64", "float16", "float32", "float64"])
        shape = draw.choice([(side,), (side, side), (3, 5, 5)])
        pixels = numbers.integers(255, size=(self.count, *shape)).astype(dtype)
        labels = numbers.integers(CLASSES, size=self.count).tolist()
        self.items = [
            ITEMS[self.form](library.array(pixels[index]), labels[index], index)
            for index in range(self.count)
        ]
        self.order = draw.choice(["all", "all", "shuffled", "reversed", "every second", "repeated"])
        self.drops, self.has_batch_sampler = draw.random() < 0.2, draw.random() < 0.3
        self.size = min(self.size, self.count // 2)

    def sampler(self):
        return {
            "all": range(self.count),
            "shuffled": Shuffler(self.count, self.seed),
            "reversed": range(self.count)[::-1],
            "every second": range(0, self.count, 2),
            "repeated": [0, *range(self.count)],
        }[self.order]

    def loader(self):
        data, kind = self.library.data, self.library.data.DataLoader
        collate = {"default": None, "list": list}.get(self.collation, self.collate)
        if self.collation == "subclass":

            class Halving(kind):
                def __iter__(self):
                    return ((x // 2, y) for x, y in super().__iter__())

            kind = Halving
        if self.has_batch_sampler:
            batches = data.BatchSampler(self.sampler(), self.size, self.drops)
            return kind(self.items, batch_sampler=batches, collate_fn=collate)
        options = {"sampler": self.sampler(), "drop_last": self.drops, "collate_fn": collate}
        return kind(self.items, self.size, **options)

    def collate(self, items):
        array, pairs = self.library.array, [*map(parts_of, items)]
        if self.collation == "zip":
            return tuple(zip(*pairs, strict=True))
        if self.collation == "sorted":
            pairs.sort(key=lambda pair: pair[1])
        if self.collation == "filtered":
            pairs = pairs[:1] + pairs[2:]
        x, y = (np.stack([*map(np.asarray, column)]) for column in zip(*pairs, strict=True))
        if self.collation == "centred":
            x = x - x.astype(float).mean(axis=0) / 2
        if self.collation == "time first":
            x = np.moveaxis(x, 0, 1).copy()
        if self.collation == "dict":
            return {"pixel_values": array(x // 2), "labels": array(y)}
        lengths = [array(np.full(len(y), 7))] if self.collation == "lengths" else []
        return array(x), *lengths, array(y)

    def scores(self, x):
        """Take the input of a batch as the user's loop has it, or as rows."""
        if isinstance(x, list) and isinstance(x[0], dict):
            x = [parts_of(record)[0] for record in x]
        elif isinstance(x, list) and self.collation == "default":  # torch gives the columns.
            x = np.stack(x, 1)
        x = np.stack([*map(np.asarray, x)])
        return scores_of(np.moveaxis(x, 0, 1) if self.collation == "time first" else x)

    def own_loop(self):
        answers, truth = [], []
        for batch in self.loader():
            if self.collation == "list":
                batch = tuple(zip(*map(parts_of, batch), strict=True))
            x, y = (batch[0], batch[-1]) if self.collation == "lengths" else parts_of(batch)
            answers += self.scores(x).argmax(1).tolist()
            truth += np.asarray(y).tolist()
        return answers, truth


def asked_with_warnings(model, inputs, cache, **options):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        asked = poqi.ask({"model": model}, inputs, cache=cache, **options)
    return asked, " ".join(str(warning.message) for warning in caught)


def labels_of(asked):
    assert asked.unanswered == {"model": 0}
    return asked.arrays["model"]["scores"].argmax(1).tolist()


def assert_as_own_loop(draw, cache):
    about = draw.seed, draw.collation, draw.form, draw.order, draw.size
    if draw.form == "numbers in a list" and draw.collation == "list":
        draw.collation = "default"  # Rows or columns: only the user's loop says which it passes.
    answers, truth = draw.own_loop()
    asked, said = asked_with_warnings(draw.library.model(draw.scores), draw.loader(), cache)
    assert "no answer" not in said, (said, about)
    assert (labels_of(asked), asked.truth) == (answers, truth), about
    batches = draw.library.data.BatchSampler(draw.sampler(), draw.size, draw.drops)
    indices = [index for batch in batches for index in batch]
    in_loader_order = [parts_of(draw.items[index])[1] for index in indices]
    is_sorted = draw.collation == "sorted" and truth != in_loader_order
    if (draw.collation, draw.order) != ("subclass", "shuffled"):  # Its indices cannot be seen.
        assert ("order" in said) == (is_sorted or indices != sorted({*indices})), about
        assert ("gives only" in said) == (min(len({*indices}), len(truth)) < draw.count), about
    assert "labels are not used" not in said


@pytest.fixture
def stand_in(monkeypatch):
    monkeypatch.setitem(sys.modules, "torch.utils.data", stand_in_loader)
    return Library(stand_in_loader, np.array, lambda scores: scores)


@pytest.fixture
def real():
    import torch

    class Network(torch.nn.Module):
        def __init__(self, scores):
            super().__init__()
            self.scores = scores

        def forward(self, x):
            assert torch.is_tensor(x) or not isinstance(x[0], dict | np.ndarray)
            return torch.tensor(self.scores(x))

    return Library(torch.utils.data, torch.tensor, Network)


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("part", range(4))
def test_a_function_answers_as_in_the_users_loop(part, stand_in, tmp_path):
    for seed in seed_range(ci=9, soak=1_000):
        assert_as_own_loop(Draw(5 * (4 * seed + part), stand_in), tmp_path)


@pytest.mark.torch
def test_a_network_answers_as_in_the_users_loop(real, tmp_path):
    for seed in seed_range(ci=36, soak=4_000):
        assert_as_own_loop(Draw(seed, real), tmp_path)


@pytest.mark.torch
def test_the_stand_in_gives_the_batches_of_torch(real):
    def plain(value):
        if isinstance(value, dict):
            return {key: plain(part) for key, part in value.items()}
        if isinstance(value, list | tuple):
            return [*map(plain, value)]
        return value.tolist() if hasattr(value, "tolist") else value

    for seed in range(120):
        ours = Draw(seed, Library(stand_in_loader, np.array, None)).loader()
        assert plain([*ours]) == plain([*Draw(seed, real).loader()]), seed


def lengths(inputs):
    return [len(value) for value in inputs]


TEXTS = [("a", 1), ("abc", 0), ("ab", 1), ("abcd", 0)]


@pytest.mark.slow_after_first
@pytest.mark.filterwarnings("error")
@pytest.mark.each_value
@pytest.mark.parametrize("size", [1, 2, 4])
@pytest.mark.parametrize(
    "collate",
    [
        None,
        list,
        lambda items: [(text.upper(), label) for text, label in items],
        lambda items: [[text.upper() for text, _ in items], [label for _, label in items]],
        lambda items: {"text": [text for text, _ in items], "label": [y for _, y in items]},
    ],
)
def test_texts_stay_texts_in_any_collation(size, collate, stand_in, tmp_path):
    loader = stand_in.data.DataLoader(TEXTS, size, collate_fn=collate)
    asked = poqi.ask([lengths], loader, cache=tmp_path)
    assert (poqi.agree(asked).answers.tolist(), asked.truth) == ([1, 3, 2, 4], [1, 0, 1, 0])
    assert [*map(str.lower, asked.inputs.values())] == [text for text, _ in TEXTS]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("size", [1, 2, 3])
@pytest.mark.parametrize("collate", [np.stack, list, lambda rows: [2 * row for row in rows]])
def test_inputs_without_labels_get_none(size, collate, stand_in, tmp_path):
    loader = stand_in.data.DataLoader([*np.arange(18).reshape(6, 3)], size, collate_fn=collate)
    asked, said = asked_with_warnings(scores_of, loader, tmp_path)
    own = [label for batch in loader for label in scores_of(batch).argmax(1)]
    assert (labels_of(asked), asked.truth, said) == (own, None, "")


def test_a_collation_can_skip_damaged_items(stand_in, tmp_path):
    def collate(items):
        good = [item for item in items if item is not None]
        return stand_in.data.default_collate(good) if good else None

    items = [None, None, (np.ones(2), 1), None, (np.zeros(2), 0), (np.arange(2.0), 2)]
    loader = stand_in.data.DataLoader(items, 2, collate_fn=collate)
    asked, said = asked_with_warnings(scores_of, loader, tmp_path)
    assert (asked.truth, "gives only 3 of 6 inputs" in said) == ([1, 0, 2], True)


def padded(items):
    longest = max(len(row) for row, _ in items)
    rows = [np.pad(row, (0, longest - len(row))) for row, _ in items]
    return np.stack(rows), np.array([label for _, label in items])


ROWS = [(np.arange(1, length), length % 3) for length in (2, 4, 3, 6, 2, 3)]


def test_a_batch_on_which_a_model_fails_costs_no_other_its_answers(stand_in, tmp_path):
    calls = []

    def short(rows):
        calls.append(rows.shape)
        return scores_of(rows) if rows.shape[1] < 5 else 1 / 0

    loader = stand_in.data.DataLoader(ROWS, 2, collate_fn=padded)
    asked, said = asked_with_warnings(short, loader, tmp_path, batch_size=1)
    assert "no answer for 2 of 6 inputs, such as 2: ZeroDivisionError" in said
    assert [*dict.fromkeys(calls)] == [(2, 3), (2, 5), (2, 2)]
    assert len(calls) == 3
    stored = pickle.loads(pickle.dumps(asked))
    assert (stored.truth, stored.inputs["3"]) == (asked.truth, "input 1 of a batch of 2")


@pytest.mark.slow  # Runs models.
def test_the_cache_tells_batches_apart(stand_in, tmp_path, own_folder):
    (tmp_path / "padding.py").write_text("def width(rows):\n    return [len(r) for r in rows]\n")
    for size, cached, widths in (2, 0, [3, 3, 5, 5, 2, 2]), (3, 0, [3] * 3 + [5] * 3), (2, 6, None):
        loader = stand_in.data.DataLoader(ROWS, size, collate_fn=padded)
        asked = poqi.ask({"model": "padding:width"}, loader, cache=tmp_path)
        assert asked.cached == {"model": cached}
        assert asked.arrays["model"]["answers"].tolist() == (widths or [3, 3, 5, 5, 2, 2])


@pytest.mark.parametrize(
    ("collate", "options", "message"),
    [
        (lambda items: object(), {}, "a batch of the DataLoader is a object; its collate_fn must"),
        (lambda items: (*padded(items)[:1], [8, 9], [9, 8]), {}, "has 3 parts, and it is unclear"),
        (lambda items: ([object()] * 2, [0, 1]), {}, "object is none of them"),
        (lambda items: items if items[0][1] == 0 else padded(items), {}, "differ in their form"),
        (lambda items: {"x": padded(items)[0]}, {"usecols": "z"}, "has no key 'z'"),
        (lambda items: {"x": padded(items)[0]}, {"label_col": "z"}, "has no key 'z'"),
    ],
)
def test_other_batches_are_refused_before_a_model_runs(
    collate, options, message, stand_in, tmp_path
):
    loader = stand_in.data.DataLoader(ROWS, 2, collate_fn=collate)
    with pytest.raises(ValueError, match=message):
        poqi.ask([lambda rows: pytest.fail("it has run")], loader, cache=tmp_path, **options)


class Unbatched(stand_in_loader.DataLoader):
    """A loader with ``batch_size=None`` and an iteration of its own."""

    def __iter__(self):
        return (self.dataset[index] for index in self.sampler)


class Stream(list, stand_in_loader.IterableDataset):
    """A stream whose length may be an estimate."""


class Drawn(list, stand_in_loader.RandomSampler):
    """A shuffle that has drawn these indices."""


@pytest.mark.parametrize("has_own_iteration", [True, False])
@pytest.mark.parametrize(
    ("item", "is_batch"),
    [
        ((np.ones((2, 3)), np.array([0, 1])), True),
        ((np.ones((2, 3)), np.array([0.5, 1])), False),
        ((np.ones((3, 3)), np.array([0, 1])), False),
        ((np.ones(2), np.array([0, 1])), False),
        ((np.ones((2, 3)), np.array([0, 1]), "a.png"), False),
    ],
)
def test_an_item_with_a_class_for_each_row_is_a_batch(
    item, is_batch, has_own_iteration, stand_in, monkeypatch
):
    if not has_own_iteration:
        monkeypatch.setattr(stand_in.data.DataLoader, "__iter__", Unbatched.__iter__)
    loader = Unbatched([item])
    loader.batch_sampler = None
    assert [isinstance(step, OwnBatch) for step in LoaderPass(loader)] == [is_batch]


@pytest.mark.parametrize(
    ("items", "options", "said"),
    [
        (["a"], {"sampler": Drawn([0])}, []),
        ([*"ab"], {"sampler": Drawn([0, 1])}, ["shuffles"]),
        ([*"abc"], {"sampler": [0, 2, 1]}, ["shuffles"]),
        ([*"abc"], {"sampler": [0, 1, 1]}, ["shuffles", "gives only 2 of 3"]),
        ([*"abc"], {"batch_sampler": [(1, 0), (2,)]}, ["shuffles"]),
        ({"x": "a", "y": "b"}, {"sampler": "yx"}, []),
        (Stream("abc"), {"sampler": [0, 1]}, []),
        (Stream("abc"), {"batch_size": 2, "drop_last": True}, ["gives only 2 of 3"]),
    ],
)
def test_a_pass_says_how_it_differs_from_its_data_set(items, options, said, stand_in):
    one_pass = LoaderPass(stand_in.data.DataLoader(items, **options))
    count = sum(map(len, one_pass))
    warned = " ".join(one_pass.warnings(count, is_sorted=False))
    assert re.findall(r"shuffles|gives only \d of \d", warned) == said


def test_a_pass_starts_its_own_workers_and_leaves_the_loader_as_it_is(stand_in, monkeypatch):
    def settings(loader):
        return iter([(loader.persistent_workers, loader.in_order, loader.pin_memory)])

    monkeypatch.setattr(stand_in.data.DataLoader, "__iter__", settings)
    loader = stand_in.data.DataLoader(["a"])
    vars(loader).update(persistent_workers=True, in_order=False, pin_memory=True)
    assert ([*LoaderPass(loader)], [*loader]) == ([(False, True, False)], [(True, False, True)])


@pytest.mark.torch
@pytest.mark.parametrize("workers", [0, 1])
def test_a_seed_gives_the_order_of_the_users_loop(workers, tmp_path):
    import torch
    from torch.utils.data import DataLoader, TensorDataset

    data = TensorDataset(torch.eye(20), torch.arange(20))
    options = {"num_workers": workers, "persistent_workers": bool(workers)}
    loader = DataLoader(data, 7, shuffle=True, **options)
    torch.manual_seed(1)
    asked, said = asked_with_warnings(torch.nn.Identity(), loader, tmp_path)
    torch.manual_seed(1)
    assert labels_of(asked) == asked.truth == torch.cat([y for _, y in loader]).tolist()
    assert "shuffles" in said


@pytest.mark.torch
@pytest.mark.parametrize("count", [1, 2])
def test_a_shuffle_gets_the_warning_whatever_it_draws(count, tmp_path):
    import torch
    from torch.utils.data import DataLoader, TensorDataset

    loader = DataLoader(TensorDataset(torch.eye(2)[:count], torch.arange(count)), shuffle=True)
    orders = set()
    for seed in range(8):
        torch.manual_seed(seed)
        asked, said = asked_with_warnings(torch.nn.Identity(), loader, tmp_path)
        orders.add(tuple(asked.truth))
        assert ("shuffles" in said) == (count > 1)
    assert len(orders) == count


@pytest.mark.torch
def test_a_data_set_can_give_batches_itself(tmp_path):
    import torch
    from torch.utils.data import BatchSampler, DataLoader, TensorDataset

    x, y = torch.eye(6), torch.arange(6)
    by_sampler = DataLoader(TensorDataset(x, y), None, sampler=BatchSampler(range(6), 4, False))
    for loader in by_sampler, DataLoader([(x[:4], y[:4]), (x[4:], y[4:])], None):
        asked, said = asked_with_warnings(torch.nn.Identity(), loader, tmp_path)
        assert (labels_of(asked), asked.truth, said) == ([*range(6)], [*range(6)], "")


def networks_of_two_inputs():
    import torch

    def scores(tokens, mask):
        return torch.tensor(scores_of(tokens * mask))

    class ByName(torch.nn.Module):
        def forward(self, attention_mask=1, input_ids=None):
            return scores(input_ids, attention_mask)

    class ByPlace(torch.nn.Module):
        def forward(self, tokens, mask=1):
            return scores(tokens, mask)

    class Wrapper(torch.nn.Module):
        def forward(self, *arguments, **named):
            return ByName()(*arguments, **named)

    class ByDict(torch.nn.Module):
        def forward(self, batch):
            return ByName()(**batch)

    return ByName(), ByPlace(), Wrapper(), ByDict()


@pytest.mark.torch
@pytest.mark.filterwarnings("error", "ignore:model does not get batch..idx..;")
def test_a_network_gets_all_inputs_of_an_item(tmp_path):
    import torch
    from torch.utils.data import DataLoader, TensorDataset

    torch.manual_seed(0)
    # Equal tokens with different masks are different inputs.
    tokens, masks = torch.randint(1, 9, (4, 6)).repeat(3, 1), torch.randint(2, (12, 6))
    labels = [index % 3 for index in range(12)]
    own = scores_of(tokens * masks).argmax(1).tolist()
    networks = by_name, by_place, *_ = networks_of_two_inputs()
    dicts = [
        {"idx": index, "attention_mask": masks[index], "input_ids": tokens[index], "label": label}
        for index, label in enumerate(labels)
    ]
    as_lists = [{key: np.asarray(cell).tolist() for key, cell in item.items()} for item in dicts]
    collating = DataLoader(
        dicts, 5, collate_fn=lambda items: torch.utils.data.default_collate(items)
    )
    pairs = [((tokens[index], masks[index]), label) for index, label in enumerate(labels)]

    def mask_last(items):
        rows, own_labels = map(list, zip(*items, strict=True))
        return tokens[rows], own_labels, masks[rows]

    for network, inputs in (
        *((network, given) for network in networks for given in (dicts, collating)),
        (by_name, DataLoader(as_lists, 6)),
        (by_place, TensorDataset(tokens, masks, torch.tensor(labels))),
        (by_place, pairs),
        (by_place, DataLoader([*zip(range(12), labels, strict=True)], 5, collate_fn=mask_last)),
        (lambda batch: by_name(**batch), dicts),
    ):
        asked = poqi.ask({"model": network}, inputs, cache=tmp_path)
        assert (labels_of(asked), asked.truth) == (own, labels), (network, type(inputs))


@pytest.mark.torch
def test_a_network_is_not_run_on_unclear_keys(tmp_path):
    import torch

    items = [{"left": row, "right": -row, "label": 0} for row in torch.eye(3)]
    with pytest.raises(ValueError, match="'left', 'right', and it is unclear which the network"):
        poqi.ask([torch.nn.Identity()], items, cache=tmp_path)
    asked = poqi.ask({"model": torch.nn.Identity()}, items, usecols="left", cache=tmp_path)
    assert labels_of(asked) == [0, 1, 2]


NETWORKS = """
import torch

class Brightness(torch.nn.Module):
    def forward(self, x):
        light = x.float().mean((1, 2, 3))
        return torch.stack([light * 0 + 0.1, 1 - (light - 0.8).abs(), light - 100], 1)

class OfFloats(Brightness):
    def forward(self, x):
        assert x.is_floating_point()
        return super().forward(x)

any_type, of_floats = Brightness(), OfFloats()
"""


@pytest.mark.torch
@pytest.mark.filterwarnings("ignore:model gets images of uint8")
def test_pixels_need_steps_where_the_users_loop_fails(tmp_path, own_folder):
    import torch
    from torch.utils.data import DataLoader

    (tmp_path / "brightness.py").write_text(NETWORKS)
    pixels, scaled, raw = np.full((5, 5, 3), 200, np.uint8), [1], [2]
    tensor, picture = torch.tensor(pixels), Image.fromarray(pixels)

    def answer(name, inputs, **options):
        return labels_of(poqi.ask({"model": f"brightness:{name}"}, inputs, **options))

    # All share one cache, in which the same pixels must not bring back the other answer.
    for inputs, expected in (
        ([pixels], scaled),
        ([(tensor, 0)], raw),
        (DataLoader([(picture, 0)]), scaled),
        (DataLoader([(pixels, 0)]), raw),
        (DataLoader([(picture, 0)], collate_fn=lambda items: (*zip(*items, strict=True),)), scaled),
        (tensor[None], raw),
        ([(picture, 0)], scaled),
        ([tensor], raw),
        (DataLoader([{"image": picture, "label": 0}]), scaled),
        ([{"image": tensor, "label": 0}], raw),
    ):
        if expected == raw:
            assert answer("any_type", inputs) == raw, inputs
        for name in ("of_floats", "any_type")[: 1 + (expected == scaled)]:
            with pytest.raises(ValueError, match="prepare="):
                answer(name, inputs)
        assert answer("of_floats", inputs, prepare={"scale": 255}) == scaled, inputs
    assert answer("any_type", [(tensor, 0)], prepare={"scale": 255}) == scaled


@pytest.mark.torch
def test_a_function_gets_tensors_if_it_refuses_arrays(tmp_path):
    import torch

    network, seen = torch.nn.Linear(3, 3), []
    items = [(row, 0) for row in torch.eye(3)]
    asked = poqi.ask({"model": lambda x: network(x)}, items, cache=tmp_path)
    assert labels_of(asked) == network(torch.eye(3)).argmax(1).tolist()
    poqi.ask({"model": lambda x: seen.append(type(x)) or x}, items, cache=tmp_path)
    assert seen == [np.ndarray]


@pytest.mark.torch
@pytest.mark.filterwarnings("ignore")
def test_one_failure_does_not_change_how_a_network_gets_its_pixels(tmp_path):
    import torch

    class Picky(torch.nn.Module):
        def forward(self, x):
            assert not (x == 9).any()
            return x.float().flatten(1)[:, :2]

    items = [(torch.full((2, 2), value, dtype=torch.uint8), 0) for value in (7, 9, 8)]
    asked = poqi.ask({"model": Picky()}, items, cache=tmp_path, batch_size=1)
    assert np.array_equal(asked.arrays["model"]["scores"][:, 0], [7, np.nan, 8], equal_nan=True)
