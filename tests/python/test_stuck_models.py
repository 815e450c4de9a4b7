"""True labels show a stuck model, even if the other models have no majority against it."""

import numpy as np
import pandas as pd
import pytest

import poqi

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

TRUTH = ["defect"] * 20 + ["ok"] * 200
STUCK = ["ok"] * 220


def named(votes, truth):
    return [one.node for one in poqi.evaluate(votes, truth).vote.suspects]


@pytest.mark.slow
@pytest.mark.parametrize("stuck", [1, 2])
def test_half_of_the_cameras_are_stuck(stuck):
    votes = [STUCK, TRUTH] * stuck
    result = poqi.evaluate(votes, TRUTH)
    assert [one.node for one in result.vote.suspects] == [0, 2][:stuck]
    assert result.vote.suspects[0].target == "ok"
    head = result._repr_html_().partition("What if one lies?")[0]
    assert "it answers ok in all 220 cases; in 20 that is wrong" in head
    assert named(votes, None) == []


@pytest.mark.slow
def test_a_sample_counts_if_the_model_answers_it_and_another_has_its_true_label():
    assert named([[None, *STUCK[1:]], STUCK, TRUTH], TRUTH) == [1]
    assert named([STUCK, STUCK, ["dirt", *TRUTH[1:]]], TRUTH) == []
    assert named([STUCK, STUCK, TRUTH], dict([*enumerate(TRUTH)][1:])) == []


def test_a_model_with_a_second_answer_is_not_stuck():
    assert named([[*STUCK[:-1], "defect"], STUCK, TRUTH], TRUTH) == [1]


def test_a_model_that_both_rules_find_is_named_once():
    (suspect,) = poqi.evaluate([STUCK, TRUTH, TRUTH, TRUTH], TRUTH).vote.suspects
    assert "the others clearly give another answer" in suspect.reason


@pytest.mark.parametrize("shape", [(220,), (22, 10)])
def test_examples_are_named_only_if_each_sample_has_one_answer(shape):
    truth = (np.arange(220) < 20).astype(int).reshape(shape)
    votes = [np.zeros_like(truth), truth, truth, truth]
    (suspect,) = poqi.agree(votes, kind="votes").suspects
    assert ("see the samples 0, 1, 2" in suspect.reason) == (len(shape) == 1)


@pytest.mark.parametrize("stuck", [3, 9])
def test_stuck_models_do_not_weaken_what_the_others_say_about_the_order_of_labels(stuck):
    right = {key: "defect" if key <= 12 else "ok" for key in range(1, 25)}
    order = [*range(13, 17), *range(5, 13), *range(1, 5), *range(17, 25)]
    answers = {"north": right, "south": right}
    answers |= {f"camera_{name}": dict.fromkeys(right, "ok") for name in "abcdefghi"[:stuck]}
    result = poqi.evaluate(answers, pd.Series(right).loc[order])
    assert [*result.accuracy["nodes"]] == [1, 1, *[0.5] * stuck]
