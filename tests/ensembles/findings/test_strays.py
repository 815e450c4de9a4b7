"""A tag that at most f models give does not count in a report."""

import pytest

import poqi
from poqi_ensembles.findings.strays import without_strays


@pytest.mark.parametrize("profile", ["hardened", "paper"])
@pytest.mark.parametrize(("giving", "counted"), [(1, {"sun"}), (2, {"sun", "fog"})])
def test_a_tag_counts_if_more_than_f_models_give_it(profile, giving, counted):
    answers = [[{"sun", "fog"}]] * giving + [[{"sun"}]] * (5 - giving)
    vote, sentences = without_strays(poqi.agree(answers, kind="multilabel", profile=profile))
    assert {*vote.labels_of_sets} == counted
    assert bool(sentences) == ("fog" not in counted)
