"""A rule that takes -1 for a class is told so, and a rule that abstains on purpose is not."""

from collections import Counter
from functools import partial

import numpy as np
import pytest
from scipy import stats

import poqi
from poqi_ensembles.experiments.methods import apply_rule
from poqi_ensembles.experiments.missing_votes import describe_outvoting


def count(votes, classes):
    return (votes[..., np.newaxis] == np.arange(classes)).sum(axis=0)


def mode(votes, classes=None):
    return stats.mode(votes, axis=0).mode


def most_common(votes, classes):
    return [Counter(sample).most_common(1)[0][0] for sample in votes.T.tolist()]


def by_index(votes, classes):
    return np.eye(classes)[votes].sum(axis=0).argmax(axis=-1)


def clipped(votes, classes):
    return majority(votes.clip(0), classes)


def majority(votes, classes):
    return count(votes, classes).argmax(axis=-1)


def clear_winner(votes, classes):
    second, first = np.sort(count(votes, classes))[:, -2:].T
    return np.where((first > 1) & (first > second), majority(votes, classes), -1)


def more_than_half(votes, classes):
    has_winner = 2 * count(votes, classes).max(axis=-1) > len(votes)
    return np.where(has_winner, majority(votes, classes), -1)


def first_model(votes, classes):
    return votes[0]


def first_three(votes, classes):
    return majority(votes[:3], classes)


def unanimous(votes, classes):
    return np.where((votes == votes[0]).all(axis=0), votes[0], -1)


def constant(votes, classes):
    return 0 * votes[0]


def describe(rule, models, classes):
    decide = partial(apply_rule, "the rule", partial(rule, classes=classes), classes)
    return describe_outvoting(decide, models, classes)


SIZES = pytest.mark.parametrize(("models", "classes"), [(4, 3), (5, 2), (7, 10), (20, 100)])


@SIZES
def test_a_rule_in_which_missing_votes_outvote_real_ones_is_told_for_what(models, classes):
    assert "as a class of their own" in describe(mode, models, classes)
    assert "as a class of their own" in describe(most_common, models, classes)
    assert f"as votes for class {classes - 1}," in describe(by_index, models, classes)
    assert "as votes for class 0," in describe(clipped, models, classes)


@SIZES
def test_a_rule_that_skips_missing_votes_is_told_nothing(models, classes):
    rules = majority, clear_winner, more_than_half, first_model, first_three, unanimous, constant
    assert [rule.__name__ for rule in rules if describe(rule, models, classes)] == []


@pytest.mark.slow
def test_an_experiment_has_a_note_and_certify_a_warning(drawn, experiment):
    result = experiment(methods=poqi.inside("synchronous", mode), liars=0)
    assert any(note.startswith("synchronous+mode seems to count missing") for note in result.notes)
    with pytest.warns(UserWarning, match="the rule mode seems to count missing votes"):
        poqi.certify(*drawn(), rule=mode)


def test_an_error_blames_a_missing_vote_only_if_the_rule_works_without_it():
    def counting(votes):
        return [np.bincount(sample).argmax() for sample in votes.T]

    votes = np.array([[0, 1], [0, -1], [1, 1]])
    with pytest.raises(ValueError, match=r"raised ValueError.*-1 .* a missing vote"):
        apply_rule("the rule", counting, 2, votes)
    with pytest.raises(ValueError, match="raised AttributeError") as caught:
        apply_rule("the rule", lambda votes: votes.top, 2, votes)
    assert "missing vote" not in str(caught.value)


def test_an_error_that_does_not_recur_blames_no_vote_if_none_is_missing():
    answers = iter([None, [0, 1]])
    with pytest.raises(ValueError, match="raised TypeError") as caught:
        apply_rule("the rule", lambda votes: [*next(answers)], 2, np.array([[0, 1], [0, 1]]))
    assert "missing vote" not in str(caught.value)


def test_a_rule_is_told_even_if_it_fails_on_a_sample_without_votes():
    def strict(votes, classes):
        assert (votes >= 0).any(axis=0).all()
        return mode(votes)

    assert "as a class of their own" in describe(strict, 4, 3)
