"""Warnings and notes about the answers have the right counts and examples."""

import numpy as np
import pytest

from poqi.evaluating.votes import warnings_about_first
from poqi_ensembles.load import read
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from tests.ensembles.helpers.read_files import screen_of, vote_and_warnings


@pytest.mark.slow
@pytest.mark.parametrize(("wrong", "rest"), [(12, []), (13, ["there is 1 more warning"])])
def test_twelve_models_get_a_warning_of_their_own(wrong, rest):
    answers = [np.array([[1, 0, 1]])] * 27 + [np.array([[1, 0]])] * wrong
    _, said = vote_and_warnings(answers, kind="multilabel")
    assert sum("has 2 tags, but there are 3" in one for one in said) == 12
    assert [one.partition(" about")[0] for one in said if "more warning" in one] == rest


@pytest.mark.parametrize(("samples", "rest"), [(2, "does 1 more"), (3, "do 2 more")])
def test_one_pair_of_similar_ids_is_shown_and_the_others_are_counted(samples, rest, tmp_path):
    for day in "ab":
        rows = [f"{day}/{n}.png,{day}{model},{n}" for model in "xyz" for n in range(samples)]
        (tmp_path / f"{day}.csv").write_text("\n".join(["id,model,label", *rows]))
    _, said = vote_and_warnings(tmp_path, sample="id", model="model", answer="label")
    assert f"count as different samples, and so {rest} such pair" in " ".join(said)


@pytest.mark.parametrize(
    ("votes", "count"), [(["cat", "dog"], "1 of the 2 classes"), (["cat", "cat"], "1 class")]
)
def test_the_first_samples_can_lack_classes(votes, count, tmp_path):
    for model in "ann", "bob", "eve":
        np.save(tmp_path / model, votes * 2)
    np.save(tmp_path / "labels", ["cat"] * 4)
    (warning,) = warnings_about_first(2, read(tmp_path, ReadRequest(first=2)))
    assert f"the first 2 samples have only {count}, and" in warning


@pytest.mark.parametrize("last", [1, 255])
def test_pixels_with_a_true_class_are_counted_only_if_some_have_none(last, tmp_path):
    for model in "ann", "bob", "eve":
        np.save(tmp_path / model, [[[0, 2], [2, 1]]])
    np.save(tmp_path / "labels", np.array([[[0, 2], [2, last]]], np.uint8))
    assert ("pixels with a true class" in screen_of(tmp_path, "--kind", "masks")) == (last == 255)


def test_of_texts_without_a_class_the_first_in_the_alphabet_is_shown():
    request = ReadRequest(settings=Schema(classes=("cat", "dog")), finds_classes=True)
    said = read([["cat", "zebra", "ant", "dog"]] * 3, request).answers.warnings
    assert "2 texts name none of the classes, such as 'ant'" in " ".join(said)
