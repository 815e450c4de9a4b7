"""Masks and boxes come as libraries return them, and no model's answer disturbs the others."""

import tracemalloc
import warnings
from types import SimpleNamespace
from typing import cast

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.extra.numpy import array_shapes, arrays
from numpy.typing import ArrayLike, NDArray
from PIL import Image

import poqi
from tests.soaking import scaled

WIDE = np.arange(12).reshape(3, 4) % 5
MASKS = {"wide": WIDE, "tall": WIDE.T}
STREET = [
    {"boxes": [[0, 0, 10, 10], [50, 0, 60, 10]], "labels": ["car", "dog"], "scores": [0.9, 0.5]},
    {"boxes": [[5, 5, 30, 30]], "labels": ["bus"], "scores": [0.7]},
]

NUMBERS = st.one_of(st.floats(), st.integers(-3, 60), st.integers(), st.floats(0, 1))
ANYTHING = st.recursive(
    st.one_of(st.none(), NUMBERS, st.text(max_size=3)),
    lambda inner: (
        st.lists(inner, max_size=4)
        | st.dictionaries(st.sampled_from(["boxes", "box", "labels", "label", "scores"]), inner)
    ),
    max_leaves=8,
)
DETECTIONS = st.integers(0, 3).flatmap(
    lambda count: st.fixed_dictionaries(
        {
            "boxes": st.lists(
                st.lists(NUMBERS, min_size=4, max_size=4), min_size=count, max_size=count
            ),
            "labels": st.lists(
                st.sampled_from(["car", "dog", 7, None, [1]]), min_size=count, max_size=count
            ),
        },
        optional={"scores": st.lists(NUMBERS, min_size=count, max_size=count)},
    )
)
PICTURES = arrays(
    st.sampled_from([np.int64, np.uint8, np.float32, np.bool_]),
    st.sampled_from([(3, 4), (4, 3), (3, 4, 5)]) | array_shapes(min_dims=0, min_side=0),
)


def agreed_boxes(*models: object) -> poqi.AgreedBoxes:
    return poqi.agree(cast("list[ArrayLike]", [*models]), kind="boxes")


def agreed_masks(*models: object) -> poqi.AgreedMasks:
    result: object = poqi.agree(cast("list[ArrayLike]", [*models]), kind="masks")
    assert isinstance(result, poqi.AgreedMasks)
    return result


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=scaled(ci=15, soak=60))
@given(st.lists(DETECTIONS | ANYTHING, min_size=2, max_size=2) | ANYTHING, st.integers(0, 3))
def test_whatever_boxes_one_model_gives_the_others_agree_as_before(lie: object, liar: int) -> None:
    with warnings.catch_warnings(action="ignore", category=UserWarning):
        result = agreed_boxes(*[STREET] * liar, lie, *[STREET] * (3 - liar))
        assert repr(result)
    for found, honest in zip(result.answers, STREET, strict=True):
        rows = zip(
            np.asarray(found["boxes"]).tolist(), found["labels"], found["scores"], strict=True
        )
        assert sorted(rows) == [
            *zip(*cast("dict[str, list[object]]", honest).values(), strict=True)
        ]


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=scaled(ci=15, soak=60))
@given(
    st.dictionaries(st.sampled_from([*MASKS, "other"]), PICTURES | ANYTHING) | PICTURES | ANYTHING,
    st.integers(0, 3),
)
def test_whatever_masks_one_model_gives_the_others_agree_as_before(lie: object, liar: int) -> None:
    with warnings.catch_warnings(action="ignore", category=UserWarning):
        result = agreed_masks(*[MASKS] * liar, lie, *[MASKS] * (3 - liar))
        assert repr(result)
    found = dict(zip(result.samples, result.labels, strict=True))
    assert {name: one.tolist() for name, one in found.items()} == {
        name: one.tolist() for name, one in MASKS.items()
    }
    assert min(one.min() for one in result.support) >= 3


def test_a_model_with_an_invalid_box_abstains_there_and_keeps_its_other_boxes() -> None:
    broken = [STREET[0] | {"boxes": [[0, 0, 10, 10], [50, 0, 49, 10]]}, STREET[1]]
    with pytest.warns(UserWarning, match=r"node 3 has a box with its right .*\(image 0\)"):
        result = agreed_boxes(STREET, STREET, STREET, broken)
    assert [found["support"] for found in result.answers] == [[4, 3], [4]]
    assert result.vote.cast.tolist() == [4, 3, 4]


class FormattedBoxes(list[list[int]]):
    """Stand-in for the BoundingBoxes of torchvision."""

    format = SimpleNamespace(name="CXCYWH")


def test_detections_of_libraries_meet_by_the_names_of_their_pictures() -> None:
    box = {"xmin": 20, "ymin": 30, "xmax": 60, "ymax": 80}
    pipeline = {"a": [{"score": 0.9, "label": "1", "box": box}], "b": []}
    nothing = {"boxes": np.empty((0, 4)), "labels": np.empty(0)}
    centred = {"b": nothing, "a": {"boxes": FormattedBoxes([[40, 55, 40, 50]]), "labels": [1.0]}}
    result = agreed_boxes(centred, pipeline, pipeline, centred)
    found = dict(zip(result.samples, result.answers, strict=True))
    assert np.asarray(found["a"]["boxes"]).tolist() == [[20, 30, 60, 80]]
    assert (repr(found["a"]["labels"]), found["a"]["support"], found["b"]["labels"]) == (
        "[1]",
        [4],
        [],
    )


@pytest.mark.slow  # Runs whole votes.
def test_many_boxes_of_one_model_need_little_memory() -> None:
    def found(count: int) -> list[dict[str, object]]:
        corners = np.random.default_rng(count).random((count, 2)) * 4000
        return [{"boxes": np.hstack([corners, corners + 20]), "labels": [*range(count)]}]

    tracemalloc.start()
    try:
        result = agreed_boxes(*[found(50)] * 4, found(5000))
        assert "5 nodes agree on 50 boxes" in repr(result)
        assert tracemalloc.get_traced_memory()[1] < 100e6, "a table of all pairs has 200 MB"
    finally:
        tracemalloc.stop()


def test_each_model_gives_its_masks_as_classes_scores_or_pictures() -> None:
    def each(convert: object) -> list[object]:
        assert callable(convert)
        return [convert(mask) for mask in MASKS.values()]

    result = agreed_masks(
        [*MASKS.values()],
        each(lambda mask: np.eye(5)[mask]),
        each(lambda mask: np.moveaxis(0.5 * np.eye(5)[mask] + 0.1, -1, 0)),
        each(lambda mask: Image.fromarray(mask.astype(np.uint8))),
    )
    assert [one.tolist() for one in result.answers] == [one.tolist() for one in MASKS.values()]
    assert {*np.concatenate(result.support, axis=None)} == {4}


def test_classes_of_pixels_can_be_names_or_large_numbers() -> None:
    for mask in np.array([*"abcde"])[WIDE], WIDE * 100_000:
        assert poqi.agree([[mask]] * 4, kind="masks").answers.tolist() == [mask.tolist()]


def test_255_is_ignored_unless_it_is_the_foreground() -> None:
    def agreed(*masks: NDArray[np.int64]) -> list[list[int]]:
        return cast(
            "list[list[int]]", poqi.agree([[one] for one in masks], kind="masks").labels[0].tolist()
        )

    void = np.where(WIDE == 3, 255, WIDE)
    assert agreed(void, void, void, WIDE, WIDE) == WIDE.tolist()
    binary = 255 * (WIDE > 2)
    assert agreed(binary, binary, binary) == binary.tolist()
    with pytest.warns(UserWarning, match="the foreground is 1 for some models and 255 for others"):
        agreed(binary, binary, binary // 255)


def test_two_piles_of_boxes_are_thinned_to_the_best() -> None:
    random = np.random.default_rng(0)
    edges = np.tile([1.0, 1, 11, 11], (3000, 1)) + random.random((3000, 4)) / 10
    pile = [{"boxes": edges, "labels": ["car"] * 3000, "scores": np.linspace(0, 1, 3000)}]
    honest = [{"boxes": [[1, 1, 11, 11]], "labels": ["car"], "scores": [0.9]}]
    with pytest.warns(UserWarning, match="more than 100 boxes .* 2,900 with the lowest scores"):
        result = agreed_boxes(*[honest] * 5, pile, pile)
    (found,) = result.answers
    assert (found["support"], found["scores"], len(result.vote.labels)) == ([7], [0.9], 100)


@pytest.mark.parametrize(("shift", "holds"), [(30, True), (10, False), (6, False)])
def test_a_box_holds_unless_a_liar_could_join_it_to_its_neighbour(shift: int, holds: bool) -> None:
    pair = [{"boxes": [[0, 0, 10, 10], [shift, 0, shift + 10, 10]], "labels": ["car", "van"]}]
    assert agreed_boxes(*[pair] * 4).answers[0]["holds_if_one_lies"] == [holds] * 2
