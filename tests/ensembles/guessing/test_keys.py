"""Which columns name the samples.  In these tables, each letter of a text is one cell."""

import numpy as np
import pytest

from poqi_ensembles.formats.coded import Coded
from poqi_ensembles.guessing.keys import sample_columns
from poqi_ensembles.reading.answers import ModelAnswers

BOTH = ("ward", "bed")


def keys_of(role="answer", **columns):
    """Return the key of two models; each column has their cells, with a space between them."""
    models = []
    for number in range(2):
        fields = {}
        for name, cells in columns.items():
            values, codes = np.unique([*cells.split()[number]], return_inverse=True)
            fields[name] = Coded(values.tolist(), codes)
        models.append(ModelAnswers(f"m{number}", role, np.zeros((len(codes), 2)), field=fields.get))
    return sample_columns(models, [*columns], [])


@pytest.mark.parametrize("role", ["answer", "scores"])
def test_two_columns_name_the_samples_only_if_the_rows_are_in_other_orders(role):
    assert keys_of(role, ward="aabb bbaa", bed="xyxy xyxy") == BOTH
    assert keys_of(role, ward="aabb aabb", bed="xyxy xyxy") == ()


def test_an_id_that_repeats_gets_a_second_column_only_beside_scores():
    assert keys_of("scores", id="aabb aabb", bed="xyxy xyxy") == ("id", "bed")
    assert keys_of("answer", id="aabb aabb", bed="xyxy xyxy") == ()


@pytest.mark.parametrize(
    ("tokens", "ward", "bed", "expected"),
    [
        ("pqrs pqrt", "aabb aabb", "xyxy xyxy", BOTH),
        ("pqrs pqt", "aabb aab", "xyxy xyx", BOTH),
        ("pqrs srqp", "aabb aabb", "xyxy xyxy", ("tokens",)),
        ("pqrs srq", "aabb aab", "xyxy xyx", ("tokens",)),
        ("pqrs pqrt", "aabb aabb", "xxyy xxyy", ("tokens",)),
    ],
)
def test_a_column_that_splits_samples_gives_way_to_two_that_do_not(tokens, ward, bed, expected):
    assert keys_of(tokens=tokens, ward=ward, bed=bed) == expected


def test_a_column_that_is_called_id_may_have_further_samples():
    assert keys_of(id="pqrs pqrt", ward="aabb aabb", bed="xyxy xyxy") == ("id",)


@pytest.mark.parametrize(
    ("ward", "bed", "expected"),
    [
        ("aabb bbaa", "xxyy yyxx", ()),
        ("aabbcd aabbcd", "xyxyxy xyxyyx", BOTH),
        ("aabcde aabcde", "xyxxxx xyxyyy", ()),
    ],
)
def test_pairs_are_names_if_none_repeats_and_over_half_are_shared(ward, bed, expected):
    assert keys_of(ward=ward, bed=bed) == expected


@pytest.mark.parametrize(
    ("ward", "bed", "expected"),
    [
        pytest.param("abcdeabcd abcdeabcd", "xxxxxyyyy xxxxyyyyy", (), id="in step"),
        pytest.param("abcdeabc abcdeabc", "xxxxxyyy xxxxyyyy", BOTH, id="too short to tell"),
        pytest.param("abcdeabcd bacdeabcd", "xxxxxyyyy xxxxyyyyy", BOTH, id="another order"),
        pytest.param("aabcdefbcd aabcdefbcd", "xyxxxxxyyy xyxxxxyyyy", BOTH, id="a run"),
        pytest.param("abcdeabcd abcdeabcd", "xxxxxyyyy yxxxxxyyy", BOTH, id="the same pairs"),
    ],
)
def test_no_second_column_splits_rows_that_are_in_step(ward, bed, expected):
    assert keys_of(ward=ward, bed=bed) == expected


def test_the_pair_that_gives_the_fewest_samples_is_the_key():
    ward, bed, shift = "aabbccde aabbccde", "xyxyxyxx xyxyxyyy", "uvuvuvuu uvuvuvuv"
    assert keys_of(ward=ward, bed=bed, shift=shift) == ("ward", "shift")


def test_three_columns_name_the_samples_if_no_two_do():
    ward, bed, shift = "aaaabbbb bbbbaaaa", "xxyyxxyy xxyyxxyy", "uvuvuvuv uvuvuvuv"
    assert keys_of(ward=ward, bed=bed, shift=shift) == (*BOTH, "shift")
