"""No warning says that a crashed model votes; those about running models stay."""

import warnings

import numpy as np
import pandas as pd
import pytest

import poqi

CLASSES = np.array(["ant", "bee", "fly"])
NUMBERS = np.random.default_rng(0).integers(3, size=45)


def votes_of(model):
    return CLASSES[(NUMBERS + (np.arange(45) % 5 == model)) % 3]


def warned(votes, crashed):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            poqi.evaluate(votes, CLASSES[NUMBERS], 0, crashed_nodes=crashed, profile="synchronous")
        except ValueError as doubt:
            return str(doubt)
    return " ".join(str(one.message) for one in caught)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "answers", "form", "words"),
    [
        ("joe", votes_of(0), dict, "both vote"),
        ("joe", CLASSES[NUMBERS], dict, "votes as a model"),
        ("gold_net", votes_of(3), dict, "votes as a model"),
        ("joe", [*np.char.add(votes_of(0)[:9], "!"), *votes_of(0)[9:]], pd.DataFrame, "vote twice"),
    ],
)
def test_only_a_running_model_is_said_to_vote(name, answers, form, words):
    votes = form({"ann": votes_of(0), "bob": votes_of(1), "eve": votes_of(2), name: answers})
    assert words in warned(votes, ["bob"])
    assert words not in warned(votes, [3])


def test_two_running_copies_of_a_crashed_model_both_vote():
    votes = {"ann": votes_of(0), "bob": votes_of(0), "eve": votes_of(0), "joe": votes_of(1)}
    said = warned(votes, ["ann"])
    assert "eve: it has the same outputs as bob, and both vote" in said
    assert said.count("both vote") == 1
