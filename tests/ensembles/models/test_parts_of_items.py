"""Each array or number of an item reaches the model, is the true label, or the user is told of it.

The default tests have a stand-in for a network and for the loader; those marked ``torch`` have the
real ones.  They cover ``parts``, ``label_choice``, ``item_parts``, ``input_warnings``, ``content``,
``own_batches``, ``loaders``, ``forms``, ``calling``, ``data_sets`` and ``true_labels``.
"""

import json
import pickle
import random
import runpy
import sys
import warnings
from collections import namedtuple
from functools import partial
from itertools import permutations
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi_common.errors import IN_COMMAND
from poqi_ensembles.models import functions
from poqi_ensembles.models.asking.input_warnings import warn_of_byte_images
from poqi_ensembles.models.data_sets.collation import mapped
from poqi_ensembles.models.data_sets.parts import ItemParts
from poqi_ensembles.models.inputs.sources import read_input_set
from poqi_ensembles.models.model import Features, LoadedModel
from poqi_ensembles.models.networks.forward import ForwardSignature
from tests.ensembles.helpers import stand_in_loader
from tests.selection import as_slow
from tests.soaking import scaled, seed_range

pytestmark = pytest.mark.usefixtures("own_folder")

NETWORKS = """
import sys
import numpy as np

def scores(*parts):
    rows = [np.asarray(part, float).reshape(len(part), -1) for part in parts if part is not None]
    sums = sum(row.sum(1) * (at + 1) for at, row in enumerate(rows))
    return np.cos(sums[:, None] + 2 * np.arange(3))

Base = getattr(sys.modules["torch"], "nn").Module

class Plain(Base):
    def forward(self, x):
        return scores(x)

class Optional(Base):
    def forward(self, image, meta=None, age=None):
        return scores(image, meta, age)

class Later(Base):
    def forward(self, x, *, flag=False, meta=None):
        return scores(x, meta)

class Trainable(Base):
    def forward(self, image, labels=None, idx=None):
        return scores(image, labels, idx)

class Keywords(Base):
    def forward(self, image, **others):
        return scores(image, others.get("meta"))

class OfFloats(Base):
    def forward(self, image, meta=None):
        assert np.asarray(image).dtype.kind == "f"
        return scores(image, meta)

plain, optional, later, trainable, of_floats = Plain(), Optional(), Later(), Trainable(), OfFloats()

def function(images):
    return scores(images)

def picky(images):
    assert images.min() > 0
    return scores(images)
"""


class StandInModule:
    def to(self, device):
        return self

    def modules(self):
        return [self]


def load_stand_in(network, address, options, usual=None):
    """Load a network as far as that needs no torch."""

    def prepare(image):
        return image / options.prepare["scale"] if image.dtype == np.uint8 else image

    return LoadedModel(
        lambda images: network.forward(np.stack(list(map(prepare, images)))),
        preparation=lambda: "by a stand-in",
        features=Features(parameters=ForwardSignature(network.forward).parameters),
        on_tensors=lambda call: network.forward(*call.positional, **call.named),
        forward=network.forward,
        prepare_image=prepare,
        has_own_steps=bool(options.prepare),
        lacks_steps=not options.prepare,
    )


def write_networks(data, array):
    Path("networks.py").write_text(NETWORKS)
    networks = {}
    exec(NETWORKS, networks)
    return SimpleNamespace(data=data, array=array, **networks)


@pytest.fixture(autouse=True)
def without_collection(monkeypatch):
    monkeypatch.setattr("gc.collect", int)  # It takes most of the time, and these models are small.


@pytest.fixture
def stand_in(monkeypatch, own_folder):
    torch = SimpleNamespace(from_numpy=np.array, nn=SimpleNamespace(Module=StandInModule))
    monkeypatch.setitem(sys.modules, "torch", torch)
    monkeypatch.setitem(sys.modules, "torch.utils.data", stand_in_loader)
    monkeypatch.setattr(functions, "is_network", lambda given: isinstance(given, StandInModule))
    monkeypatch.setattr(functions, "model_of_network", load_stand_in)
    monkeypatch.setattr("poqi_ensembles.models.networks.torch.model_of_network", load_stand_in)
    monkeypatch.setattr("poqi_ensembles.models.networks.torch.torch_device", str)
    return write_networks(stand_in_loader, np.array)


@pytest.fixture
def real(own_folder):
    import torch

    return write_networks(torch.utils.data, torch.tensor)


@pytest.fixture(params=["stand_in", pytest.param("real", marks=pytest.mark.torch)])
def library(request):
    return request.getfixturevalue(request.param)


class Items:
    def __init__(self, items):
        self.items = list(items)

    def __len__(self):
        return len(self.items)

    def __getitem__(self, index):
        return self.items[index]


class Records(Items):
    """What PoQI sees of a data set of Hugging Face: it iterates over dicts of Python's values."""

    def __iter__(self):
        return iter(self.items)


def ask(model, inputs, **options):
    """Return a model's scores, the true labels, the warnings, and the number from the cache."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        asked = poqi.ask({"model": model}, inputs, **options)
    said = " | ".join(str(warning.message) for warning in caught)
    assert asked.unanswered == {"model": 0}, said
    assert pickle.loads(pickle.dumps(asked)).truth == asked.truth
    scores = asked.arrays["model"].get("scores")
    return SimpleNamespace(
        scores=scores, truth=asked.truth, said=said, cached=asked.cached["model"]
    )


def are_close(scores, expected):
    return np.allclose(scores, expected, atol=1e-3)


def collate(items):
    """Stack items as a user's own collation does, into the container that they have."""
    first = items[0]
    if isinstance(first, dict):
        return {key: collate([item[key] for item in items]) for key in first}
    if isinstance(first, tuple | list):
        return getattr(first, "_make", tuple)(map(collate, zip(*items, strict=True)))
    return list(items) if isinstance(first, str) else np.stack(items)


COUNT = 8
NUMBERS = np.random.default_rng(0)
COLUMNS = {
    "image": NUMBERS.random((COUNT, 2, 2), np.float32),
    "meta": NUMBERS.random((COUNT, 4), np.float32),
    "age": np.array([1, 2, 2, 1, 1, 2, 1, 1], np.float32) / 4,
    "group": np.array([0, 0, 1, 1, 0, 1, 1, 0]),
    "path": [f"{index}.png" for index in range(COUNT)],
    "label": np.array([0, 1, 2, 0, 1, 2, 2, 1]),
}
IMAGE, META, AGE, GROUP, PATH, LABEL = COLUMNS.values()
TRUTH = LABEL.tolist()
TAKES = {"plain": (), "function": (), "optional": ("meta", "age"), "later": ("meta",)}
CONTAINERS = ["tuple", "list", "dict", "named tuple", "nested", "dict and label"]
ARRIVALS = ["data set", "loader", "own collation", "records"]


class Draw:
    """Drawn items with further parts, and the model that is asked about them."""

    def __init__(self, seed, library):
        draw = random.Random(seed)
        self.library = library
        self.container = CONTAINERS[seed % 6]
        self.arrival = ARRIVALS[seed // 6 % 4]
        self.model = draw.choice(list(TAKES))
        self.further = draw.sample(["meta", "age", "group", "path"], draw.randint(0, 3))
        if self.arrival == "records":  # As of a table, a function gets rows, and a path an image.
            self.container = "dict"
            self.model = self.model.replace("function", "plain")
            self.further = [name for name in self.further if name != "path"]
        self.names = ["image", *draw.sample([*self.further, "label"], len(self.further) + 1)]
        self.has_keys = self.container not in ("tuple", "list")

    def make_item(self, index):
        values = {name: COLUMNS[name][index] for name in self.names}
        if self.arrival == "records":
            return {name: np.asarray(value).tolist() for name, value in values.items()}
        values = {
            name: value if name == "path" else self.library.array(value)
            for name, value in values.items()
        }
        further = {name: values[name] for name in self.further}
        return {
            "tuple": tuple(values.values()),
            "list": list(values.values()),
            "dict": values,
            "named tuple": namedtuple("Sample", values)(**values),
            "nested": (values["image"], further, values["label"]),
            "dict and label": ({"image": values["image"], **further}, values["label"]),
        }[self.container]

    def make_inputs(self):
        items = list(map(self.make_item, range(COUNT)))
        if self.arrival in ("data set", "records"):
            return Records(items) if self.arrival == "records" else Items(items)
        own = {"collate_fn": collate} if self.arrival == "own collation" else {}
        return self.library.data.DataLoader(items, 3, **own)

    def is_named(self, name, said):
        if not self.has_keys:
            return f"[{self.names.index(name)}]" in said
        return f"['{name}']" in said or f".{name}" in said

    def has_unused_room(self):
        """Return whether a part is left out although the network could take another."""
        numeric, taken = {*self.further} - {"path"}, {*TAKES[self.model]}
        if self.has_keys:
            return bool(numeric - taken and taken - numeric)
        if self.model == "optional" and "meta" in numeric:  # It goes by position.
            return len(numeric) > 1
        return bool(numeric and taken)

    def check(self, result):
        """Demand the scores of the user's loop, in which the model gets what no warning names."""
        about = str((self.container, self.arrival, self.model, self.names, result.said))
        numeric = [name for name in ("meta", "age", "group") if name in self.further]
        passed = [name for name in numeric if not self.is_named(name, result.said)]
        assert are_close(result.scores, self.library.scores(IMAGE, *map(COLUMNS.get, passed))), (
            about
        )
        if self.has_keys:
            assert {*TAKES[self.model]} & {*numeric} <= {*passed}, about
        has_rival = not self.has_keys and {"age", "group"} & {*numeric}
        assert result.truth == (None if has_rival else TRUTH), about
        assert bool(result.said) == (passed != numeric), about
        assert ("usecols=" in result.said) == bool(result.said), about
        is_unnamed = not self.has_keys or self.container in ("nested", "dict and label")
        assert ("label_col=" in result.said) == (is_unnamed and bool(result.said)), about


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("arrival", ARRIVALS)
@pytest.mark.parametrize(  # Each case tries many drawn items.
    "container", ["dict", *as_slow(*(name for name in CONTAINERS if name != "dict"))]
)
def test_a_further_part_is_used_or_named(container, arrival, library):
    place = 6 * ARRIVALS.index(arrival) + CONTAINERS.index(container)
    for seed in seed_range(ci=1, soak=25):
        draw = Draw(24 * seed + place, library)
        run = partial(ask, f"networks:{draw.model}", cache=f"cache{seed}")
        if draw.has_unused_room():
            with pytest.raises(ValueError, match=r"does not get .* usecols="):
                run(draw.make_inputs())
            continue
        results = [run(draw.make_inputs()) for _ in "12"]
        draw.check(results[0])
        draw.check(results[1])
        assert [result.cached for result in results] == [0, COUNT]


def make_tuples(library, *columns):
    rows = zip(*columns, strict=True)
    return [mapped(lambda v: v if isinstance(v, str) else library.array(v), row) for row in rows]


def make_dicts(library, **columns):
    return [dict(zip(columns, row, strict=True)) for row in make_tuples(library, *columns.values())]


def arrive(library, items, arrival):
    own = {"collate_fn": collate} if arrival == "own collation" else {}
    return Items(items) if arrival == "data set" else library.data.DataLoader(items, 3, **own)


ANY_ARRIVAL = pytest.mark.parametrize("arrival", ["data set", "own collation"])
NAMES = [f"class {label}" for label in LABEL]


@pytest.mark.slow_after_first
@ANY_ARRIVAL
@pytest.mark.parametrize(
    "columns",
    [
        (LABEL,),
        (LABEL, PATH),
        (PATH, LABEL),
        (LABEL, LABEL),
        (LABEL, NAMES),
        (LABEL, [f"sample {index}" for index in range(COUNT)]),
    ],
)
def test_ordinary_tuples_get_no_warning(columns, arrival, library):
    result = ask(library.plain, arrive(library, make_tuples(library, IMAGE, *columns), arrival))
    assert (result.truth, result.said) == (TRUTH, "")


def test_ordinary_dicts_get_no_warning(library):
    items = make_dicts(library, image=IMAGE, idx=np.arange(COUNT), note=PATH[:1] * COUNT, y=LABEL)
    for model in library.plain, library.optional, lambda rows: [0] * len(rows):
        result = ask(model, Items(items))
        assert (result.truth, result.said) == (TRUTH, "")


@ANY_ARRIVAL
def test_the_arguments_that_a_warning_names_settle_it(arrival, library):
    inputs = arrive(library, make_tuples(library, IMAGE, GROUP, LABEL, META), arrival)
    noun = "item" if arrival == "data set" else "batch"
    assert f"{noun}[1] and {noun}[2] can each be the true label" in ask(library.plain, inputs).said
    result = ask(library.plain, inputs, label_col=2)
    assert (result.truth, f"get {noun}[" in result.said) == (TRUTH, True)
    result = ask(library.plain, inputs, label_col=-2, usecols=0)
    assert (result.truth, result.said) == (TRUTH, "")
    result = ask(library.optional, inputs, usecols=[0, 3, 1])
    assert are_close(result.scores, library.scores(IMAGE, META, GROUP))
    assert (result.truth, result.said) == (TRUTH, "")
    said = ask(library.plain, inputs, usecols=[0, 3, 1]).said
    assert f"get {noun}[3], {noun}[1]; it does not take all" in said.replace(
        f"{noun}[1], {noun}[3]", f"{noun}[3], {noun}[1]"
    )
    with pytest.raises(ValueError, match=rf"no part 4, only {noun}.0. to {noun}.3."):
        ask(library.plain, inputs, label_col=4)


@pytest.mark.slow
@pytest.mark.each_value
@ANY_ARRIVAL
@pytest.mark.parametrize("place", [1, 2])
def test_a_one_hot_array_beside_an_unnamed_label_stops_the_run(place, arrival, library):
    columns = [IMAGE, np.eye(3)[LABEL]]
    columns.insert(place, GROUP)
    inputs = arrive(library, make_tuples(library, *columns), arrival)
    noun = "item" if arrival == "data set" else "batch"
    cause = rf"get {noun}.{3 - place}.; .* {noun}.{place}. is taken as the true label.* label_col="
    ask("networks:plain", inputs, label_col=place)
    for model in library.plain, library.function, "networks:plain":  # The last is cached.
        with pytest.raises(ValueError, match=cause):
            ask(model, inputs)
    assert "true label" not in ask(library.plain, inputs, label_col=place).said
    result = ask(library.plain, inputs, label_col=3 - place)
    assert (result.truth, "is taken" in result.said) == (None, False)
    columns[3 - place] = columns[3 - place] / 2 + 0.5  # Its maximum is 1, as after a scaling.
    scaled = arrive(library, make_tuples(library, *columns), arrival)
    assert ask(library.plain, scaled).truth == GROUP.tolist()


@ANY_ARRIVAL
def test_the_label_can_come_first_or_stand_in_a_later_dict(arrival, library):
    items = [(int(label), library.array(image)) for label, image in zip(LABEL, IMAGE, strict=True)]
    result = ask(library.plain, arrive(library, items, arrival), label_col=0)
    assert are_close(result.scores, library.scores(IMAGE))
    assert (result.truth, result.said) == (TRUTH, "")
    for key, options in ("label", {}), ("kind", {"label_col": "kind"}):
        items = make_tuples(library, IMAGE, [{key: label} for label in LABEL])
        result = ask(library.plain, arrive(library, items, arrival), **options)
        assert (result.truth, result.said) == (TRUTH, "")


@ANY_ARRIVAL
def test_named_keys_leave_the_others_out_on_purpose(arrival, library):
    inputs = arrive(library, make_dicts(library, image=IMAGE, meta=META, label=LABEL), arrival)
    result = ask(library.optional, inputs, usecols="image")
    assert (are_close(result.scores, library.scores(IMAGE)), result.said) == (True, "")


@ANY_ARRIVAL
def test_named_keys_reach_a_network_that_takes_any_keyword(arrival, library):
    inputs = arrive(library, make_dicts(library, image=IMAGE, meta=META, label=LABEL), arrival)
    with pytest.raises(ValueError, match=r"does not get .*'meta'.* usecols="):
        ask(library.Keywords(), inputs)
    assert not Path("poqi-outputs").exists()
    result = ask(library.Keywords(), inputs, usecols=["image", "meta"])
    assert (are_close(result.scores, library.scores(IMAGE, META)), result.said) == (True, "")


@ANY_ARRIVAL
def test_of_two_keys_like_label_none_is_taken_or_passed(arrival, library):
    beside = zip(make_dicts(library, image=IMAGE, labels=LABEL), GROUP.tolist(), strict=True)
    for items in make_dicts(library, image=IMAGE, labels=LABEL, target=GROUP), list(beside):
        model = library.trainable if isinstance(items[0], dict) else library.plain
        result = ask(model, arrive(library, items, arrival))
        assert (result.truth, "can each be the true label" in result.said) == (None, True)
        assert are_close(result.scores, library.scores(IMAGE))
        result = ask(model, arrive(library, items, arrival), label_col="labels")
        assert (result.truth, are_close(result.scores, library.scores(IMAGE))) == (TRUTH, True)


@ANY_ARRIVAL
def test_another_key_like_label_reaches_a_network_only_by_usecols(arrival, library):
    inputs = arrive(library, make_dicts(library, image=IMAGE, labels=LABEL, label=LABEL), arrival)
    result = ask(library.trainable, inputs, label_col="label")
    assert are_close(result.scores, library.scores(IMAGE))
    assert (result.truth, "['labels']; give the positions or keys" in result.said) == (TRUTH, True)
    result = ask(library.trainable, inputs, label_col="label", usecols=["image", "labels"])
    assert are_close(result.scores, library.scores(IMAGE, LABEL))


def test_a_key_that_the_model_was_fitted_on_is_no_rival_of_the_label():
    class Estimator:
        feature_names_in_ = np.array(["category"], object)

        def predict(self, rows):
            return [0] * len(rows)

    rows = zip(GROUP.tolist(), AGE.tolist(), TRUTH, strict=True)
    items = [{"category": group, "age": age, "target": label} for group, age, label in rows]
    result = ask(Estimator(), Items(items))
    assert result.truth == TRUTH
    assert result.said.startswith("model does not get item['age']; give")


@pytest.mark.parametrize(
    ("other", "answer", "options", "has_truth"),
    [
        (np.arange(COUNT), np.eye(3)[LABEL], {}, True),
        (np.arange(COUNT), np.eye(COUNT), {}, False),
        (np.arange(COUNT), np.eye(3)[LABEL], {"classes": ["0", "1", "2"]}, True),
        (np.arange(COUNT), LABEL, {}, True),
        (np.arange(COUNT), np.arange(COUNT), {}, False),
        (np.arange(COUNT) / 10, np.eye(3)[LABEL], {}, True),
        (np.arange(COUNT) / 10, LABEL, {}, False),
        ((LABEL + 1) % 3, LABEL, {}, False),
    ],
)
def test_only_what_outnumbers_the_classes_is_no_rival(other, answer, options, has_truth):
    items = Items(zip(np.arange(COUNT)[:, None], other, LABEL, strict=True))
    result = ask(lambda rows: answer[rows[:, 0]], items, **options)
    assert (result.truth is not None, "can each be" not in result.said) == (has_truth, has_truth)
    assert ("item[1]" in result.said) == (not has_truth or other.dtype.kind == "f")


INDEX = np.arange(COUNT) * 3
CLIPS = [f"take{index // 2}.wav" for index in range(COUNT)]
ONES = np.ones(COUNT, int)
EVERY_ARRIVAL = pytest.mark.parametrize("arrival", ["list", "data set", "loader", "own collation"])


def arrive_as(library, items, arrival):
    return items if arrival == "list" else arrive(library, items, arrival)


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@EVERY_ARRIVAL
@pytest.mark.parametrize("container", [tuple, list])
def test_two_positions_settle_an_item_in_any_order(container, arrival, library):
    orders = [
        (order, [IMAGE, TRUTH, *further])
        for further in ([], [INDEX], [CLIPS], [GROUP], [META], [AGE, PATH])
        for order in permutations(range(2 + len(further)))
    ]
    for order, columns in random.Random(arrival).sample(orders, scaled(ci=6, soak=len(orders))):
        rows = zip(*(columns[at] for at in order), strict=True)
        items = [
            container(mapped(library.array, v) if np.ndim(v) else v for v in row) for row in rows
        ]
        named = {"usecols": order.index(0), "label_col": order.index(1) - len(order)}
        result = ask(library.plain, arrive_as(library, items, arrival), **named)
        assert (result.truth, result.said) == (TRUTH, ""), order
        assert are_close(result.scores, library.scores(IMAGE)), order


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@EVERY_ARRIVAL
@pytest.mark.parametrize("is_first", [False, True])
def test_keys_settle_an_item_wherever_their_dict_stands(is_first, arrival, library):
    def arrive_with(column, **columns):
        pairs = zip(make_tuples(library, column), make_dicts(library, **columns), strict=True)
        items = [(record, part) if is_first else (part, record) for (part,), record in pairs]
        return arrive_as(library, items, arrival)

    place = int(is_first)
    for inputs, usecols, meta in (
        (arrive_with(INDEX, x=IMAGE, kind=LABEL), "x", None),
        (arrive_with(INDEX, x=IMAGE, kind=LABEL), 1 - place, None),
        (arrive_with(IMAGE, meta=META, kind=LABEL), place, None),
        (arrive_with(IMAGE, meta=META, kind=LABEL), [place, "meta"], META),
    ):
        result = ask(library.optional, inputs, usecols=usecols, label_col="kind")
        assert (result.truth, result.said) == (TRUTH, ""), usecols
        assert are_close(result.scores, library.scores(IMAGE, meta)), usecols


def test_a_pillow_image_is_prepared_in_any_place(library):
    pictures = [Image.fromarray(pixels.transpose(1, 2, 0)) for pixels in PIXELS]
    steps = {"scale": 255}
    expected = ask(library.plain, Items(zip(pictures, TRUTH, strict=True)), prepare=steps).scores
    for later, name in (pictures, 2), ([{"photo": picture} for picture in pictures], "photo"):
        items = Items(zip(range(COUNT), TRUTH, later, strict=True))
        result = ask(library.plain, items, usecols=name, label_col=1, prepare=steps)
        assert (are_close(result.scores, expected), result.truth, result.said) == (True, TRUTH, "")


def test_a_number_among_several_parts_is_an_input_only_if_the_user_says_so():
    items = Items(zip(range(COUNT), IMAGE, TRUTH, strict=True))
    for options in {}, {"label_col": 2}:
        with pytest.raises(ValueError, match="positions with usecols= and label_col="):
            ask(len, items, **options)


@pytest.mark.slow_after_first
@pytest.mark.each_value
@ANY_ARRIVAL
@pytest.mark.parametrize(
    ("columns", "truth"),
    [
        ((LABEL, CLIPS), LABEL),
        ((CLIPS, LABEL), LABEL),
        ((LABEL, [f"videos/{index // 2}" for index in range(COUNT)]), LABEL),
        ((LABEL, ["test"] * COUNT), LABEL),
        ((LABEL, ONES), LABEL),
        ((INDEX, LABEL, ONES, CLIPS), LABEL),
        ((ONES,), ONES),
        ((INDEX, ONES), ONES),
        ((ONES, INDEX), ONES),
        ((ONES, GROUP), None),
        ((ONES, 2 * ONES), None),
        ((LABEL, GROUP, ONES), None),
        ((np.array(["sci.med", "rec.auto"])[GROUP].tolist(), LABEL), None),
        (([f"/m/0{group}" for group in GROUP], LABEL), None),
    ],
)
def test_neither_a_path_nor_a_later_constant_is_a_rival(columns, truth, arrival, library):
    result = ask(library.plain, arrive(library, make_tuples(library, IMAGE, *columns), arrival))
    assert result.truth == (None if truth is None else truth.tolist())
    assert ("can each be" in result.said) == (truth is None)


def test_a_constant_does_not_displace_the_targets_of_a_regression():
    targets = np.arange(COUNT) + 0.5
    result = ask(lambda rows: rows[:, 0] + 0.25, Items(zip(META, targets, ONES, strict=True)))
    assert (list(map(float, result.truth)), "true label" in result.said) == (
        targets.tolist(),
        False,
    )


@pytest.mark.slow  # Runs models.
@ANY_ARRIVAL
def test_an_index_gets_a_warning_only_if_the_network_can_take_it(arrival, library):
    inputs = arrive(library, make_tuples(library, IMAGE, LABEL, INDEX), arrival)
    for options in {}, {}, {"label_col": 1}, {"classes": [0, 1, 2]}:  # The second is cached.
        assert ask("networks:plain", inputs, **options).said == ""
        assert ask("networks:function", inputs, cache="other", **options).said == ""
    assert "[2]; give" in ask(library.trainable, inputs).said
    assert "[2]; it does not take" in ask(library.plain, inputs, usecols=[0, 2]).said


def test_a_network_with_one_parameter_gets_no_warning_about_an_index(library):
    assert ask(library.plain, Items(make_tuples(library, IMAGE, LABEL, INDEX))).said == ""


def test_a_flag_is_no_room_for_a_part(library):
    class Flagged(library.Base):
        def forward(self, x, with_features=False):
            return library.scores(x)

    items = make_dicts(library, image=IMAGE, meta=META, label=LABEL)
    assert are_close(ask(Flagged(), Items(items)).scores, library.scores(IMAGE))


def test_usecols_can_be_none():
    assert ask(lambda rows: rows, META, usecols=None).scores.shape == META.shape


def test_an_array_in_the_place_of_the_label_is_named_once(library):
    inputs = Items(make_tuples(library, IMAGE, META))
    said = ask(library.optional, inputs).said
    assert said.endswith("not used; if item[1] is an input, name all inputs with usecols=")
    assert ask(library.plain, Items(make_tuples(library, IMAGE, PATH))).said.endswith("not used")
    result = ask(library.optional, inputs, usecols=[0, 1])
    assert (are_close(result.scores, library.scores(IMAGE, META)), result.said) == (True, "")


def test_a_part_that_only_some_items_have_is_passed_or_named(library):
    items = make_dicts(library, image=IMAGE, meta=META, label=LABEL)
    del items[0]["meta"]
    expected = [*library.scores(IMAGE[:1]), *library.scores(IMAGE[1:], META[1:])]
    assert are_close(ask(library.optional, Items(items)).scores, expected)
    assert "item['meta']" in ask(library.plain, Items(items)).said
    items = make_tuples(library, IMAGE, LABEL, META)
    items[0] = items[0][:2]
    assert "item[2]" in ask(library.plain, Items(items)).said
    with pytest.raises(ValueError, match=r"some items of the data set lack item\[2\]"):
        ask(library.plain, Items(items), usecols=[0, 2])


def test_equal_images_with_other_keys_do_not_share_an_answer(library):
    images, indices = IMAGE[[0] * COUNT], np.arange(COUNT)
    items = make_dicts(library, image=images, idx=indices, label=LABEL)
    assert are_close(ask(library.trainable, Items(items)).scores, library.scores(images, indices))


def forget_in_note():
    """Make the cache look like one of release 0.11, which noted neither parts nor parameters."""
    arrays = dict(np.load("poqi-outputs/model.npz"))
    note = json.loads(str(arrays["note"]))
    del note["about"]["parts"]
    note["about"].get("features", {}).pop("parameters", None)
    np.savez("poqi-outputs/model.npz", **{**arrays, "note": np.array(json.dumps(note))})


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("model", ["plain", "optional"])
def test_stored_answers_do_not_count_if_they_may_have_lacked_a_key(model, library, monkeypatch):
    inputs = Items(make_dicts(library, image=IMAGE, meta=META, label=LABEL))
    with monkeypatch.context() as release_0_11:
        release_0_11.setattr(ItemParts, "select_keyed", lambda *_: [])
        release_0_11.setattr(ForwardSignature, "takes_more_than", lambda *_: False)
        ask(f"networks:{model}", inputs)
    forget_in_note()
    result = ask(f"networks:{model}", inputs)
    is_plain = model == "plain"
    assert are_close(result.scores, library.scores(IMAGE, None if is_plain else META))
    assert (result.cached, "item['meta']" in result.said) == (0, is_plain)


@pytest.mark.slow
def test_a_second_call_warns_without_loading_the_model(library, monkeypatch):
    inputs = Items(make_dicts(library, image=IMAGE, meta=META, label=LABEL))
    said = ask("networks:plain", inputs).said
    monkeypatch.setattr(functions, "import_module", pytest.fail)
    assert ask("networks:plain", inputs).said == said != ""


def test_a_model_that_fails_is_told_what_it_has_not_got(library):
    items = make_dicts(library, image=IMAGE, meta=META, label=LABEL)
    items[-1]["image"] = -items[-1]["image"]
    for model, inputs, part in (
        ("networks:picky", Items(items), "item['meta']"),
        ("networks:picky", Items(items), "item['meta']"),  # Only the failed input is asked again.
        (lambda rows: 1 / 0, Items(make_tuples(library, IMAGE, META, LABEL)), "item[1]"),
    ):
        with pytest.warns(UserWarning, match="has no answer|does not get") as caught:
            poqi.ask({"model": model}, inputs)
        assert f"does not get {part}" in str(caught[-1].message)


PIXELS = NUMBERS.integers(255, size=(COUNT, 3, 5, 5), dtype=np.uint8)
CHOICE = "choose with prepare={'scale': 255} for 0 to 1, or prepare={'scale': 1} for 0 to 255"
RAW = f"model gets images of uint8 as they are, from 0 to 255; {CHOICE}"


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@ANY_ARRIVAL
@pytest.mark.parametrize("meta", [None, META])
def test_a_warning_says_in_which_form_a_network_got_its_bytes(meta, arrival, library):
    further = {} if meta is None else {"meta": meta}
    inputs = arrive(library, make_dicts(library, image=PIXELS, label=LABEL, **further), arrival)
    for model, options, scale, said in (
        ("optional", {}, 1, RAW),
        ("optional", {}, 1, RAW),  # From the cache
        ("optional", {"prepare": {"scale": 255}}, 255, ""),
        ("of_floats", {"prepare": {"scale": 1}}, 1, ""),
    ):
        result = ask(f"networks:{model}", inputs, **options)
        assert result.said == said
        assert are_close(result.scores, library.scores(PIXELS / scale, meta))
    with pytest.raises(ValueError, match=r"AssertionError.*prepare="):
        ask("networks:of_floats", inputs)


def test_only_tensors_of_bytes_for_a_network_get_that_warning(library):
    for model, inputs in (
        (library.function, PIXELS),
        (library.plain, Items(make_tuples(library, PIXELS.astype(np.float32), LABEL))),
        (library.plain, Items(make_tuples(library, PIXELS[:, 0, 0], LABEL))),
    ):
        assert ask(model, inputs).said == ""


def test_images_that_are_no_tensors_need_steps(library):
    pictures = [Image.fromarray(pixels.transpose(1, 2, 0)) for pixels in PIXELS]
    for inputs in (
        PIXELS,
        list(PIXELS),
        PIXELS.astype(np.uint16),
        pictures,
        Items(zip(pictures, TRUTH, strict=True)),
        Records({"image": picture, "label": 0} for picture in pictures),
    ):
        with pytest.raises(ValueError, match="prepare="):
            ask(library.plain, inputs)
        assert ask(library.plain, inputs, prepare={"scale": 255}).said == ""


def test_several_images_of_bytes_and_a_command_get_their_own_advice():
    pairs = read_input_set(Items([{"left": PIXELS[0], "right": PIXELS[1]}]))
    assert "255; to choose their range, convert" in next(warn_of_byte_images("m", pairs))
    token = IN_COMMAND.set(True)
    said = next(warn_of_byte_images("m", read_input_set(Items(PIXELS))))
    IN_COMMAND.reset(token)
    assert "with --prepare scale=255 for 0 to 1, or --prepare scale=1 for" in said


@pytest.mark.parametrize("container", [Items, Records])
def test_a_pillow_image_is_prepared_beside_the_other_keys(container, library):
    items = [
        {"image": Image.fromarray(pixels.transpose(1, 2, 0)), "meta": meta.tolist(), "label": label}
        for pixels, meta, label in zip(PIXELS, META, TRUTH, strict=True)
    ]
    result = ask(library.optional, container(items), prepare={"scale": 255})
    assert are_close(result.scores, library.scores(PIXELS / 255, META))
    assert (result.truth, result.said) == (TRUTH, "")
    assert "does not get item['meta']" in ask(library.function, container(items)).said


def test_records_of_python_with_two_labels_have_none_and_a_function_gets_them_whole():
    rows = zip(META.tolist(), TRUTH, GROUP.tolist(), strict=True)
    records = [{"x": row, "label": label, "target": group} for row, label, group in rows]
    result = ask(lambda rows: [len(row["x"]) for row in rows], Records(records))
    assert result.truth is None
    assert "item['target'] and item['label'] can each be the true label" in result.said


class Fetching(Items):
    def __getitems__(self, indices):
        return self.fetch(indices)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("size", [2, 3, 4])
@pytest.mark.parametrize(
    ("fetch", "own", "truth"),
    [
        (lambda at: [META[at], LABEL[at]], lambda batch: batch, TRUTH),
        (lambda at: [META[at], LABEL[at].tolist()], tuple, TRUTH),
        (lambda at: [META[at]], list, None),
        (lambda at: [[META[index], LABEL[index]] for index in at], collate, TRUTH),
        (lambda at: list(META[at]), list, None),
    ],
)
def test_a_list_of_getitems_is_a_batch_or_its_items(fetch, own, truth, size, library):
    data = Fetching(META)
    data.fetch = fetch
    result = ask(library.function, library.data.DataLoader(data, size, collate_fn=own))
    assert (are_close(result.scores, library.scores(META)), result.truth) == (True, truth)


def test_scores_with_further_axes_are_refused_after_one_batch():
    calls = []

    def segment(images):
        calls.append(len(images))
        return np.ones((len(images), 4, 5, 5))

    with pytest.raises(ValueError, match=r"scores of the shape \(8, 4, 5, 5\), but they must be"):
        poqi.ask([segment], PIXELS, batch_size=2)
    assert (calls, Path("poqi-outputs").exists()) == ([2], False)


def test_stored_scores_with_further_axes_are_refused_too(stand_in):
    ask("networks:function", META)
    arrays = dict(np.load("poqi-outputs/model.npz"))
    np.savez("poqi-outputs/model.npz", **{**arrays, "scores": arrays["scores"][:, None]})
    with pytest.raises(ValueError, match=r"shape \(8, 1, 3\)"):
        ask("networks:function", META)


@pytest.mark.torch
def test_a_network_from_a_file_of_weights_gets_a_number_in_its_precision(real):
    import torch

    Path("aged.py").write_text(
        "import torch\n"
        "class Aged(torch.nn.Linear):\n"
        "    def __init__(self):\n"
        "        super().__init__(1, 4)\n"
        "    def forward(self, image, age=None):\n"
        "        return image.flatten(1) + (0 if age is None else super().forward(age[:, None]))\n"
    )
    network = runpy.run_path("aged.py")["Aged"]()
    torch.save(network.state_dict(), "aged.pt")
    result = ask("aged:Aged@aged.pt", make_dicts(real, image=IMAGE, age=AGE, label=LABEL))
    expected = network(torch.tensor(IMAGE), torch.tensor(AGE)).detach()
    assert (are_close(result.scores, expected), result.said) == (True, "")
