"""``poqi.experiment`` names the method, the attack or the liars that it cannot use."""

import sys
from functools import partial

import numpy as np
import pandas
import pytest

import poqi


def in_place(scores):
    scores[-1, -1, -1] += 1e-9
    return scores[0].argmax(axis=-1)


def test_an_exception_has_its_line_and_stays_the_cause(experiment) -> None:
    def mine(scores, top):
        return scores[top]

    line = mine.__code__.co_firstlineno + 1
    expected = rf"the method mine raised IndexError: .*\(test_experiment_errors.py, line {line}\)"
    with pytest.raises(ValueError, match=expected) as caught:
        experiment(methods=["hardened", partial(mine, top=9)], workers=2)
    assert isinstance(caught.value.__cause__, IndexError)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("method", "expected"),
    [
        (in_place, "changes its input"),
        (lambda scores: sys.exit(), "raised SystemExit"),
        (lambda scores: None, "returns NoneType"),
        (lambda scores: scores.mean(axis=0), r"returns the shape \(30, 3\); .* here \(30,\)"),
        (lambda scores: ["cat"] * 30, "returns values of type <U3"),
        (lambda scores: [[0], [0, 1]], "returns what is not an array"),
        (lambda scores: [0] * 29 + [3], "returns the label 3 for sample 29; .* from 0 to 2"),
        (lambda scores: [-1] * 30, "returns the label -1 for sample 0"),
        (lambda scores: [0.5] * 30, "returns the label 0.5"),
        (lambda scores: [np.nan] * 30, "returns NaN"),
        (lambda scores: np.ma.masked_equal([0] * 30, 0), "returns NaN, infinity or masked"),
    ],
)
def test_a_method_that_breaks_its_contract_is_named(method, expected: str, experiment) -> None:
    with pytest.raises(ValueError, match=f"^the method mine {expected}"):
        experiment(methods={"mine": method})


class Flat(poqi.Attack):
    def show(self, view):
        return view.vectors


class Demanding(poqi.Attack):
    def __init__(self, strength):
        pass


@pytest.mark.slow  # Runs experiments.
@pytest.mark.each_value
@pytest.mark.parametrize("method", ["mean", "hardened"])
@pytest.mark.parametrize(
    ("attack", "expected"),
    [
        (lambda scores, liars: in_place(scores), "changes its input"),
        (lambda scores, liars: 1 / 0, "raised ZeroDivisionError"),
        (lambda scores: scores, "raised TypeError"),
        (lambda scores, liars: scores, r"returns the shape \(4, 30, 3\); .* here \(1, 30, 3\)"),
        (lambda scores, liars: scores[liars] * np.inf, "returns NaN, infinity"),
        (Flat, r"returns the shape \(4, 3\); .* \(liars, receivers, classes\)"),
        (Demanding, "raised TypeError"),
        (Flat((1,)), "has its liars already"),
    ],
)
def test_an_attack_that_breaks_its_contract_is_named(attack, expected, method, experiment) -> None:
    with pytest.raises(ValueError, match=f"^the attack mine {expected}"):
        experiment(methods=method, attacks={"mine": attack})


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"methods": "hardend"}, "there is no method 'hardend'; name a profile"),
        ({"methods": [7]}, "there is no method 7"),
        ({"methods": []}, "at least one method"),
        ({"methods": "paper,quorum"}, "write each reading once"),
        ({"methods": "paper quorum=majority quorum=2f+1"}, "write each reading once"),
        ({"methods": "paper,quorum=all"}, "reading quorum cannot be 'all'"),
        ({"methods": "paper,timeout=ballot"}, "the method paper,timeout=ballot: timeout=ballot"),
        ({"methods": "hardened,outcome=median"}, "decides numbers"),
        ({"methods": "nowhere.py:rule"}, "there is no Python file nowhere.py"),
        ({"attacks": "adaptiv"}, "there is no attack 'adaptiv'"),
        ({"liars": 4}, "a number of liars is a whole number from 0 to 3, not 4"),
        ({"liars": -1}, "from 0 to 3, not -1"),
        ({"liars": [1.5]}, "not 1.5"),
        ({"liars": True}, "not True"),
        ({"liars": []}, "at least one number of liars"),
        ({"liars": [[4]]}, "a number of a model is a whole number from 0 to 3"),
        ({"liars": [[1, 1]]}, "a model twice"),
        ({"liars": [range(4)]}, "all 4 models lie"),
        ({"liars": "nobody"}, "there is no node called 'nobody'"),
        ({"faults": 4}, "faults must be from 0 to 3"),
        ({"seeds": 0}, "seeds: must be at least 1"),
    ],
)
def test_a_wrong_argument_is_refused(options: dict, expected: str, experiment) -> None:
    with pytest.raises(ValueError, match=expected):
        experiment(**options)


@pytest.mark.slow  # Runs experiments.
def test_more_liars_than_a_protocol_tolerates_get_a_warning(experiment) -> None:
    with pytest.warns(UserWarning, match="2 of 4 models are faulty, but the protocol tolerates"):
        experiment(methods="hardened", liars=[1, 2])


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_crowd_needs_an_f_for_a_protocol(experiment) -> None:
    votes = {
        f"worker {worker}": [
            sample % 2 if (sample + worker) % 4 == 0 else None for sample in range(24)
        ]
        for worker in range(12)
    }
    votes = pandas.DataFrame(votes)
    truth = [sample % 2 for sample in range(24)]
    schema = {"answer": [*votes]}
    assert experiment(votes, truth, liars=0, schema=schema).rows[0].accuracy == 1
    with pytest.raises(ValueError, match=r"a crowd, .* such as faults=1"):
        experiment(votes, truth, methods="hardened", schema=schema)
