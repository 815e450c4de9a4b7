"""The user's words for methods, attacks and liars become the runs of an experiment."""

from functools import partial

import pytest

from poqi_core.readings import PROFILES, with_changes
from poqi_ensembles.experiments.design import Titled, attackers_of, methods_of, placements_of
from poqi_runner.simulation.attacks import Colluding

NAMES = ["ann", "bob", "eve", "eva"]


class Rule(list):
    """A rule that can be called and also iterated, as a pipeline can."""

    def __call__(self, scores):
        return scores


def test_a_method_is_a_baseline_a_profile_with_readings_or_a_function():
    rule = partial(max, default=0)
    assert methods_of([" trimmed mean", "paper, quorum=majority", rule]) == [
        ("trimmed mean", "trimmed_mean"),
        (
            "paper, quorum=majority",
            with_changes(PROFILES["paper"], {"quorum": "majority"}),
            "paper",
            "",
        ),
        ("max", rule),
    ]
    assert [method.title for method in methods_of(Rule(["first step", "second step"]))] == ["Rule"]


def test_an_attack_is_a_name_a_subclass_or_anything_else_that_can_be_called():
    assert attackers_of(["colluding", "adaptive", Colluding, Rule]) == [
        ("colluding", Colluding, None),
        ("adaptive", None, None),
        ("Colluding", Colluding, None),
        ("Rule", None, Rule),
    ]


def test_titles_have_one_line_and_differ():
    methods = methods_of(["mean", Titled("mean\n", "median"), "mean"])
    assert [method.title for method in methods] == ["mean", "mean (2)", "mean (3)"]


@pytest.mark.parametrize(
    ("given", "placements"),
    [
        ([0, 3, 0], [(), (1, 2, 3)]),
        ([["eve", "ann"]], [(0, 2)]),
        (["bob", 1, [3, 0], "ev*"], [(1,), (3,), (0, 3), (2, 3)]),
    ],
)
def test_a_number_means_the_last_models_and_a_list_names_them(given, placements):
    assert placements_of(given, NAMES, dict.fromkeys(NAMES, "")) == placements


@pytest.mark.parametrize(
    ("read", "given", "message"),
    [
        (methods_of, [], "at least one method"),
        (methods_of, "papers", "there is no method 'papers'"),
        (methods_of, "paper majority", "write each reading once"),
        (methods_of, "hardened outcome=median", "decides numbers"),
        (attackers_of, "silent", "there is no attack 'silent'"),
        (attackers_of, Colluding((0,)), "has its liars already"),
    ],
)
def test_what_is_no_method_or_attack_is_refused(read, given, message):
    with pytest.raises(ValueError, match=message):
        read(given)


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ([], "at least one number of liars"),
        ([4], "from 0 to 3, not 4"),
        ([["ann", 0]], "a model twice"),
        ([NAMES], "all 4 models lie"),
    ],
)
def test_liars_are_distinct_models_and_leave_an_honest_one(given, message):
    with pytest.raises(ValueError, match=message):
        placements_of(given, NAMES, {})
