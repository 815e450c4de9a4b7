"""The promises about tags, numbers, masks and boxes stay true, whatever liars send."""

import re
from collections.abc import Callable
from io import StringIO

import numpy as np
import pandas as pd
import pytest
from numpy.random import Generator

import poqi
from poqi.main import main

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

TAGS = ["cat", "dog", "sofa", "tree"]
NONSENSE = [None, [], 7, "text", {}, [None], [[[]]], {"boxes": 1}, object(), [object()]]


def one_of(random: Generator, *choices):
    return choices[random.integers(len(choices))]


def with_lies(random: Generator, models: dict, liars: int, lie: Callable[[], object]) -> dict:
    """Replace the answers of random models, which collude in half of the trials."""
    common, collude = lie(), random.random() < 0.5
    chosen = random.choice([*models], liars, replace=False).tolist()
    return models | {name: common if collude else lie() for name in chosen}


def names(random: Generator) -> list[str]:
    return [f"m{number}" for number in range(one_of(random, 3, 4, 4, 5, 7, 7, 10))]


def tag_sets(random: Generator, samples: int, tags: list[str]) -> list[set[str]]:
    return [{tag for tag in tags if random.random() < 0.5} for _ in range(samples)]


def in_form(form: str, sets: list, tags: list[str]) -> object:
    marks = np.array([[float(tag in (own or ())) for tag in tags] for own in sets])
    marks = 0.1 + 0.8 * marks
    marks[[own is None for own in sets]] = np.nan
    return {"sets": sets, "array": marks, "frame": pd.DataFrame(marks, columns=tags)}[form]


@pytest.mark.slow  # Tries many drawn inputs.
def test_a_tag_withstands_as_many_liars_as_it_says(trials) -> None:
    for random in trials(25):
        form, true = one_of(random, "sets", "array", "frame"), tag_sets(random, 6, TAGS)
        models = {}
        for name in names(random):
            noise = tag_sets(random, 6, TAGS)
            own = [
                one_of(random, *[right] * 8, wrong, None)
                for right, wrong in zip(true, noise, strict=True)
            ]
            models[name] = in_form(form, [true[0] | {*TAGS[:2]}, *own[1:]], TAGS)
        before = poqi.agree(models, kind="multilabel")
        liars = int(random.integers(1, max(before.liars_withstood.max(), 1) + 1))

        def lie(random: Generator = random) -> object:
            tags = [*map(str, random.permutation([*TAGS, "CAT", "x", "y"]))]
            tags = tags[: one_of(random, 1, 4, 4, 7)]
            sets = tag_sets(random, one_of(random, 6, 6, 6, 2, 9), tags)
            given = in_form(one_of(random, "sets", "array", "frame"), sets, tags)
            shaped = random.normal(size=one_of(random, (6, 4), (6, 4, 2), (6,))) * 100
            return one_of(random, given, given, given, shaped, one_of(random, *NONSENSE))

        if not before.liars_withstood.any():
            continue
        after = poqi.agree(with_lies(random, models, liars, lie), kind="multilabel")
        for sample, column in np.argwhere(before.liars_withstood >= liars):
            tag = before.labels_of_sets[column]
            if form == "array":  # Its columns have no names but those that a liar gives them.
                assert after.labels[sample, column] == before.labels[sample, column]
            else:
                assert (tag in after.answers[sample]) == before.labels[sample, column]


def shares_in(result) -> list[float]:
    """Return the shares of places on which all agree, and of those that withstand a liar."""
    report = result.report() if hasattr(result, "report") else result._repr_html_()
    text = report if isinstance(report, str) else report.fragment()
    counts = re.findall(r"the same on ([\d,]+) of ([\d,]+) ", text)
    assert counts
    return [int(part.replace(",", "")) / int(whole.replace(",", "")) for part, whole in counts]


@pytest.mark.slow  # Runs whole votes.
def test_stray_tags_raise_no_figure(trials) -> None:
    for random in trials(4):
        models = {f"m{number}": tag_sets(random, 8, TAGS) for number in range(7)}
        before = poqi.agree(models)
        strays = [f"stray {number}" for number in range(random.integers(1, 60))]
        for name in ("m0", "m3")[: random.integers(1, 3)]:
            models[name] = [models[name][0] | {*strays}, *models[name][1:]]
        after = poqi.agree(models)
        assert after.answers.tolist() == before.answers.tolist()
        assert shares_in(after) == shares_in(before)
        assert repr(after).split(".")[0] == repr(before).split(".")[0]


@pytest.mark.slow  # Tries many drawn inputs.
def test_the_median_stays_where_the_result_says(trials) -> None:
    for random in trials(25):
        is_named = random.random() < 0.5

        def given(numbers: np.ndarray, is_named: bool = is_named) -> object:
            return {f"s{n}": number for n, number in enumerate(numbers)} if is_named else numbers

        def lie(random: Generator = random) -> object:
            size = one_of(random, 5, 5, 5, 3, 8)
            numbers = random.choice([-np.inf, -1.7e308, 0, 25, 1e6, 1.7e308, np.inf, np.nan], size)
            other = given(numbers, random.random() < 0.5)
            odd = one_of(random, np.zeros((5, 2)), ["a"] * 5, *NONSENSE)
            return one_of(random, given(numbers), given(numbers), other, odd)

        numbers = {name: random.integers(50, size=5).astype(float) for name in names(random)}
        for own in numbers.values():
            own[1:][random.random(4) < 0.2] = np.nan
        models = {name: given(own) for name, own in numbers.items()}
        before = poqi.agree(models, kind="numbers")
        lying = with_lies(random, models, before.faults, lie)
        honest = np.array([numbers[name] for name in models if lying[name] is models[name]])
        after = poqi.agree(lying, kind="numbers")
        order = (
            [after.samples.index(f"s{n}") for n in range(5)]
            if is_named and len(after.samples) >= 5
            else [0]
        )
        for sample, place in enumerate(order if is_named else range(5)):
            if np.isnan(after.answers[place]):
                continue
            valid = honest[:, sample][~np.isnan(honest[:, sample])]
            assert valid.min() <= after.answers[place] <= valid.max()
            assert after.lowest[place] <= np.median(valid) <= after.highest[place]
            if "stays in the range" in repr(before) and not np.isnan(before.answers[sample]):
                assert before.lowest[sample] <= after.answers[place] <= before.highest[sample]


def masks_by_name(result, shapes: dict) -> dict[str, tuple[np.ndarray, np.ndarray]]:
    """Return the agreed classes of each picture, and how many liars they withstand."""
    vote = getattr(result, "vote", result)
    sizes = [
        *map(np.prod, getattr(result, "shapes", None) or [vote.labels.shape[1:]] * len(vote.labels))
    ]
    labels, liars = (
        np.split(part.ravel(), np.cumsum(sizes)[:-1])
        for part in (vote.labels, vote.liars_withstood)
    )
    return dict(zip(result.samples or shapes, zip(labels, liars, strict=True), strict=False))


@pytest.mark.slow  # Runs whole votes.
def test_a_pixel_withstands_as_many_liars_as_it_says(trials) -> None:
    for random in trials(30):
        shapes = {"a": (3, 4), "b": one_of(random, (3, 4), (4, 2)), "c": (3, 4)}
        true = {name: random.integers(3, size=shape) for name, shape in shapes.items()}
        is_named, models = random.random() < 0.7, {}
        for model in names(random):
            own = {
                name: np.where(random.random(mask.shape) < 0.1, 1, mask)
                for name, mask in true.items()
            }
            if is_named and random.random() < 0.4:
                del own["c"]
            models[model] = own if is_named else [*own.values()]
        before = masks_by_name(poqi.agree(models, kind="masks"), shapes)
        liars = int(random.choice(np.unique(np.hstack([most for _, most in before.values()]))))

        def lie(random: Generator = random, shapes: dict = shapes) -> object:
            pictures = {}
            for name in random.permutation([*shapes, "d"]).tolist()[: random.integers(1, 5)]:
                shape = one_of(random, shapes.get(name, (2, 2)), (3, 4), (5, 5), (3, 4, 3))
                classes = random.choice([0, 1, 2, 255, one_of(random, 9, -1, -5, 1 << 40)], shape)
                pictures[name] = one_of(random, classes, classes, random.random(shape), None, "a")
            return one_of(
                random, pictures, pictures, [*pictures.values()], one_of(random, *NONSENSE)
            )

        after = masks_by_name(
            poqi.agree(with_lies(random, models, liars, lie), kind="masks"), shapes
        )
        for name, (labels, withstood) in before.items():
            if (holds := withstood >= max(liars, 1)).any():
                assert (after[name][0] == labels)[holds].all()
        assert [name for name in after if name in ("a", "b")] == ["a", "b"]


def near(random: Generator, edges: np.ndarray, spread: float) -> list[float]:
    left, top, right, bottom = edges + random.normal(size=4) * spread
    return [min(left, right), min(top, bottom), max(left, right), max(top, bottom)]


def street(random: Generator) -> dict[str, list[dict]]:
    """Return what detectors find in a picture whose objects often overlap."""
    corners = random.integers(one_of(random, 8, 20, 60), size=(random.integers(1, 4), 2)) * [
        1,
        random.integers(2),
    ]
    objects = np.hstack([corners, corners + random.integers(8, 14, size=corners.shape)])
    classes, spread = random.choice(["car", "van"], len(objects)), one_of(random, 0.2, 0.7, 1.5)
    models = {}
    for name in names(random):
        seen = random.random(len(objects)) < 0.93
        labels = [str(label) if random.random() < 0.95 else "bus" for label in classes[seen]]
        boxes = [near(random, edges, spread) for edges in objects[seen]]
        models[name] = [{"boxes": boxes, "labels": labels}]
    return models


@pytest.mark.slow  # Runs whole votes.
def test_a_box_that_holds_stays_whatever_one_detector_sends(trials) -> None:
    for random in trials(30):
        models = street(random)
        before = poqi.agree(models, kind="boxes").answers[0]
        given = np.array([box for (own,) in models.values() for box in own["boxes"]] or [[0] * 4])

        def lie(random: Generator = random, given: np.ndarray = given) -> object:
            boxes = []
            for _ in range(random.integers(4)):
                # A box between two others can pull them into one group.
                first, second = given[random.integers(len(given), size=2)]
                share = one_of(random, random.integers(2, size=4), random.random(4), 0.5)
                boxes.append(near(random, first * share + second * (1 - share), 0.1))
            labels = [one_of(random, "car", "van", "bus", " car", "nothing", 1) for _ in boxes]
            found = {"boxes": boxes, "labels": labels}
            odd = one_of(random, [found] * 2, {"other": found}, *NONSENSE)
            return one_of(random, *[[found]] * 5, odd)

        for _ in range(4 * any(before["holds_if_one_lies"])):
            after = poqi.agree(with_lies(random, models, 1, lie), kind="boxes").answers[0]
            for box, label, holds in zip(
                before["boxes"], before["labels"], before["holds_if_one_lies"], strict=True
            ):
                same = after["boxes"][[other == label for other in after["labels"]]]
                common = (np.minimum(same[:, 2:], box[2:]) - np.maximum(same[:, :2], box[:2])).clip(
                    0
                )
                assert (
                    not holds or common.prod(axis=1).max(initial=0) > (box[2:] - box[:2]).prod() / 3
                )


def test_stray_boxes_raise_no_figure(trials) -> None:
    for random in trials(4):
        models = {name: street(random)["m0"] for name in "abc"}
        models |= {name: [{"boxes": [[90, 0, 99, 9]], "labels": ["car"]}] for name in "defg"}
        before = poqi.agree(models, kind="boxes")
        strays = [[200 + 20 * n, 0, 210 + 20 * n, 10] for n in range(random.integers(1, 60))]
        for name in "de"[: random.integers(1, 3)]:
            (own,) = models[name]
            models[name] = [{"boxes": own["boxes"] + strays, "labels": ["car"] * (1 + len(strays))}]
        after = poqi.agree(models, kind="boxes")
        assert shares_in(after) == shares_in(before)
        assert repr(after).split(".")[0] == repr(before).split(".")[0]


def rows_of(pictures: dict[object, list[list[float]]], label: object = "car") -> str:
    rows = [[name, label, *box] for name, boxes in pictures.items() for box in boxes]
    return pd.DataFrame(rows, columns=["image", "label", "xmin", "ymin", "xmax", "ymax"]).to_csv(
        index=False
    )


def test_one_file_changes_no_box_that_all_other_detectors_find(trials, tmp_path, capsys) -> None:
    car = [0, 0, 10, 10]
    for random in trials(3):
        for name in "bcd":
            (tmp_path / f"{name}.csv").write_text(rows_of({5: [car], 6: [car], 7: [car]}))
        names = random.choice([0, 1, 5, 6, 7, "05", "5.png", "x"], random.integers(5))
        pictures = {name: [near(random, np.array(car), 3)] * 2 for name in names}
        lie = rows_of(pictures, one_of(random, "car", "Car", "bus", 1, ""))
        lie = one_of(
            random,
            lie,
            lie,
            lie.replace("xmax,ymax", "w,h"),
            lie.replace("max", "center"),
            lie.replace(",", ";", 3),
            "",
        )
        (tmp_path / "a.csv").write_text(lie)
        assert main(f"evaluate --outputs {tmp_path} --samples 2 --save-labels -".split()) == 0
        agreed = pd.read_csv(StringIO(capsys.readouterr().out)).to_numpy().tolist()
        assert [row[:6] for row in agreed] == [[5, "car", *car], [6, "car", *car]]
