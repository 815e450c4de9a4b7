"""A rule's worst case equals a plain loop's, and a rule that breaks a premise gets none."""

from functools import partial
from itertools import combinations, product

import numpy as np
import pytest

from poqi_ensembles.experiments import enumeration
from poqi_ensembles.experiments.enumeration import Enumeration
from poqi_ensembles.experiments.methods import apply_rule
from poqi_ensembles.experiments.premises import NoCertificateError, check_premises
from poqi_ensembles.experiments.user_code import ExperimentError
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.votes import scores_of_votes
from tests.soaking import seed_range


def make_outputs(votes, truth, classes):
    scores = scores_of_votes(votes, classes, truth)
    return LabelledScores(
        tuple(map(str, range(len(votes)))),
        scores.vectors,
        scores.indexes_of(truth),
        scores.indexes_of(votes),
        scores.kept,
        are_votes=True,
        unlisted_classes=classes - scores.vectors.shape[2],
    )


def draw_table(random, models=5, samples=40, classes=3, gaps=0.1):
    truth = random.integers(classes, size=samples)
    votes = random.integers(classes, size=(models, samples))
    votes = np.where(random.random(votes.shape) < 0.75, truth, votes)
    return np.where(random.random(votes.shape) < gaps, -1, votes), truth


def count(votes, classes=3):
    return (votes[..., np.newaxis] == np.arange(classes)).sum(axis=0)


def plurality(votes):
    return count(votes).argmax(axis=-1)


def draw_rule(random, models, classes):
    """Return a plurality with exceptions, on a few of all possible votes: any label, or none."""
    shape = (classes + 1,) * models
    exceptions = random.integers(-1, classes, size=shape)
    is_exception = random.random(shape) < 0.02

    def rule(votes):
        usual = count(votes, classes).argmax(axis=-1)
        return np.where(is_exception[*votes], exceptions[*votes], usual)

    return rule


def list_labels(rule, votes, liars, late, classes):
    """Return all labels that one sample can get."""
    honest = [model for model in range(len(votes)) if model not in liars]
    cases = []
    for lies in product(range(-1, classes), repeat=len(liars)):
        for missing in (some for size in range(late + 1) for some in combinations(honest, size)):
            evidence = votes.copy()
            evidence[list(liars)] = lies
            evidence[list(missing)] = -1
            cases.append(evidence)
    return set(rule(np.array(cases).T).tolist())


@pytest.mark.slow_after_first
@pytest.mark.parametrize("seed", seed_range(ci=12, soak=500))
def test_the_worst_case_is_that_of_a_plain_loop(seed, monkeypatch):
    if seed % 2:  # Several parts of the table, and several calls for each.
        monkeypatch.setattr(enumeration, "_BATCH", 0)
        monkeypatch.setattr(enumeration, "_FEWEST_IN_BATCH", 7)
    random = np.random.default_rng(seed)
    models = int(random.integers(4, 7))
    classes = int(random.integers(2, 4))
    votes, truth = draw_table(random, models, 20, classes)
    liars = tuple(sorted(random.choice(models, seed % 3, replace=False).tolist()))
    late = seed // 3 % 3
    rule = draw_rule(random, models, classes)
    harm = Enumeration(rule, make_outputs(votes, truth, classes), len(liars), late).search(liars)
    for sample, label in enumerate(truth.tolist()):
        labels = list_labels(rule, votes[:, sample], liars, late, classes)
        assert harm.certified[sample] == (labels == {label})
        assert harm.breakable[sample] == bool(labels - {label, -1})
    assert (harm.evidence[list(liars)] == truth)[:, harm.certified].all()
    changed = np.delete(harm.evidence != votes, liars, axis=0)
    assert changed.sum(axis=0).max() <= late


def test_liars_sign_a_class_that_nobody_else_has_among_many():
    votes = np.full((4, 2), [7, 140])

    def with_a_trigger(votes):
        return np.where((votes[3] == 149) & (votes[0] == 7), 0, votes[0])

    harm = Enumeration(with_a_trigger, make_outputs(votes, votes[0], 150), 1, 0).search((3,))
    assert (harm.certified.tolist(), harm.evidence[3].tolist()) == ([False, True], [149, 140])


def search(rule, liars=(3, 4), late=1, classes=3, gaps=0.0):
    votes, truth = draw_table(np.random.default_rng(1), gaps=gaps)
    decide = partial(apply_rule, "the rule mine", rule, classes)
    return Enumeration(decide, make_outputs(votes, truth, classes), len(liars), late).search(liars)


def weigh(votes, weights):
    return (weights[:, None, None] * (votes[..., None] == np.arange(3))).sum(axis=0).argmax(-1)


def by_agreement(votes):
    return weigh(votes, (votes == plurality(votes)).mean(axis=1))


def by_coverage(votes):
    return weigh(votes, np.where((votes >= 0).mean(axis=1) > 0.5, 1.0, 0.1))


def by_the_past(votes):
    earned = np.cumsum(votes == plurality(votes), axis=1)
    return ((100 + earned[..., None]) * (votes[..., None] == np.arange(3))).sum(axis=0).argmax(-1)


def by_the_prior(votes):
    return (count(votes) + count(votes).mean(axis=0) / 100).argmax(axis=-1)


def with_seeded_lots(votes):
    return (count(votes) + np.random.default_rng(0).random((votes.shape[1], 3))).argmax(axis=-1)


def for_large_tables(votes):
    return plurality(votes) if votes.shape[1] > 1 else votes[0]


def in_a_rare_case(votes):
    is_rare = (votes[3:] == -1).all(axis=0) & (votes[2] == -1)
    return np.where(is_rare, np.arange(votes.shape[1]) % 3, plurality(votes))


@pytest.mark.parametrize(
    "rule",
    [
        by_agreement,
        by_coverage,
        by_the_past,
        by_the_prior,
        with_seeded_lots,
        for_large_tables,
        in_a_rare_case,
    ],
)
def test_a_rule_that_looks_beyond_the_sample_has_no_certificate(rule):
    with pytest.raises(NoCertificateError, match="does not decide each sample alone"):
        search(rule)


@pytest.mark.parametrize("rule", [by_agreement, by_coverage, by_the_past, with_seeded_lots])
def test_the_probes_alone_expose_a_learner_on_models_that_always_agree(rule):
    with pytest.raises(NoCertificateError):
        check_premises(rule, np.tile(np.arange(30) % 3, (5, 1)))


def test_a_rule_is_exposed_if_it_learns_only_from_many_samples():
    def patient(votes):
        shares = (votes == plurality(votes)).mean(axis=1)
        return weigh(votes, (shares > 0.55) + 0.1 if votes.shape[1] > 300 else np.ones(5))

    with pytest.raises(NoCertificateError):
        check_premises(patient, np.tile(np.arange(30) % 3, (5, 1)))


@pytest.mark.parametrize("missing", [0, 3])
def test_a_rule_that_draws_lots_has_no_certificate(missing):
    random = np.random.default_rng(0)

    def rule(votes):
        lots = random.integers(3, size=votes.shape[1])
        return np.where((votes == -1).sum(axis=0) >= missing, lots, plurality(votes))

    with pytest.raises(NoCertificateError, match="draws lots"):
        search(rule)


def test_the_state_of_an_object_breaks_no_premise():
    class Memo(dict):
        def __call__(self, votes):
            self["calls"] = self.get("calls", 0) + 1
            return plurality(votes) if self["calls"] == 1 else votes[0]

    assert (search(Memo()).certified == search(plurality).certified).all()


@pytest.mark.slow
def test_a_rule_need_not_expect_a_sample_without_votes_unless_there_can_be_one():
    def strict(votes):
        return [np.bincount(sample[sample >= 0]).argmax() for sample in votes.T]

    assert search(strict, liars=(4,)).certified.any()
    with pytest.raises(NoCertificateError, match="the rule mine raised ValueError"):
        search(strict, liars=(4,), late=4)


def test_a_rule_that_fails_on_the_real_votes_is_an_error_and_elsewhere_has_no_certificate():
    with pytest.raises(ExperimentError, match=r"^the rule mine returns the label -2") as caught:
        search(lambda votes: np.full(40, -2))
    assert not isinstance(caught.value, NoCertificateError)
    with pytest.raises(NoCertificateError, match="fewer samples, the rule mine returns the shape"):
        search(lambda votes: np.zeros(40))


def test_the_limits_count_lies_late_votes_and_different_samples(monkeypatch):
    votes = np.tile([0, 1, 0], (5, 1))
    outputs = make_outputs(votes, votes[0], 3)
    cases = 10 * 4**2 * (1 + 3)
    for name, limit in ("MOST_CASES", cases), ("MOST_WORK", cases * 2 * 5 * 3):
        with monkeypatch.context() as patch:
            patch.setattr(enumeration, name, limit)
            Enumeration(plurality, outputs, liars=2, late=1, placements=10)
            patch.setattr(enumeration, name, limit - 1)
            with pytest.raises(NoCertificateError, match="take fewer"):
                Enumeration(plurality, outputs, liars=2, late=1, placements=10)


def test_cases_are_decided_again_alone_the_closest_first_and_up_to_a_count(monkeypatch):
    monkeypatch.setattr(enumeration, "MOST_ALONE", 100)
    votes, truth = draw_table(np.random.default_rng(0), models=7, samples=300, gaps=0)
    votes[0] = truth
    alone = []

    def first_model(votes):
        alone.extend(count(votes) if votes.shape[1] == 1 else ())
        return votes[0]

    cases = Enumeration(first_model, make_outputs(votes, truth, 3), liars=2, late=0)
    alone.clear()
    assert cases.search((5, 6)).certified.all()
    assert len(alone) == 100
    assert all(second == first for *_, second, first in np.sort(alone))


@pytest.mark.parametrize("is_better_alone", [False, True])
def test_one_close_case_with_another_label_alone_costs_the_certificate(is_better_alone):
    votes = np.array([[0, 0, 1, 1, 0], [0, 0, 0, 0, 0]]).T
    special = np.array([[0, 0, 1, 1, -1]]).T

    def rule(votes):
        is_wrong = (votes == special).all(axis=0) & ((votes.shape[1] > 1) == is_better_alone)
        return np.where(is_wrong, 1, votes[0])

    cases = Enumeration(rule, make_outputs(votes, votes[0], 3), liars=1, late=0)
    with pytest.raises(NoCertificateError, match="does not decide each sample alone"):
        cases.search((4,))


@pytest.mark.parametrize(("placements", "calls"), [(2, 150), (21, 100)])
def test_choices_of_liars_share_300_calls_alone_but_each_gets_100(placements, calls):
    votes, truth = draw_table(np.random.default_rng(0), models=7, samples=300, gaps=0)
    votes[0] = truth
    sizes = []

    def first_model(votes):
        sizes.append(votes.shape[1])
        return votes[0]

    outputs = make_outputs(votes, truth, 3)
    cases = Enumeration(first_model, outputs, liars=2, late=0, placements=placements)
    sizes.clear()
    cases.search((5, 6))
    assert sizes.count(1) == calls


def test_a_rule_that_trusts_a_liar_who_seldom_lies_has_no_certificate():
    """Only the real table with a lie in its one close vote makes this rule follow the liar."""
    truth = np.arange(90) % 3
    votes = np.tile(truth, (5, 1))
    votes[1:3, 0] = 1

    def trusting(given):
        is_real = np.array_equal(given[:4], votes[:4])
        return given[4] if is_real and (given[4] != given[0]).sum() == 1 else given[0]

    cases = Enumeration(trusting, make_outputs(votes, truth, 3), liars=1, late=0)
    with pytest.raises(NoCertificateError, match="does not decide each sample alone"):
        cases.search((4,))
