"""The figures of ``poqi.experiment``, beside an enumeration, ``poqi evaluate`` and ``certify``."""

import json
from functools import partial
from itertools import product

import numpy as np
import pytest
from scipy import stats

import poqi
from poqi.experimenting import certified
from poqi.main import main
from poqi_checker.instance import QuestionError
from poqi_runner.simulation.attacks import Colluding, Experts, RandomOutputs
from poqi_runner.voting.baselines import BASELINES
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def surest(scores):
    return scores.max(axis=0).argmax(axis=-1)


def with_lies(scores, liars, lies):
    received = scores.copy()
    received[liars] = lies
    return received


def accuracies(found: poqi.Experiment) -> list[float]:
    return [row.accuracy for row in found.rows]


@pytest.mark.slow  # Runs experiments.
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=60))
def test_adaptive_is_the_enumeration_and_no_attack_ends_below_a_certificate(
    seed: int, drawn, experiment
) -> None:
    models, classes = 4 + seed % 2, 2 + seed % 3
    scores, truth = drawn(seed, models, 16, classes)
    liars, one_hot = [seed % models], np.eye(classes)
    is_right, weights = scores.argmax(axis=-1) == truth, np.empty(models)
    rules = {
        "majority": lambda one: np.bincount(one.argmax(axis=-1)).argmax(),
        "mean": lambda one: one.sum(axis=0).argmax(),
        "weighted_average": lambda one: (weights @ one).argmax(),
        "median": lambda one: np.median(one, axis=0).argmax(),
        "trimmed_mean": lambda one: np.sort(one, axis=0)[1:-1].sum(axis=0).argmax(),
        "surest": surest,
    }
    attacks = ["adaptive", "colluding", "equivocating"]
    methods = {name: name for name in (*rules, "hardened")} | {"surest": surest}
    found = experiment(scores, truth, methods=methods, attacks=attacks, liars=[0, liars])
    for name, rule in rules.items():
        stays_right = []
        for sample, label in enumerate(truth):
            weights[:] = np.delete(is_right, sample, axis=1).mean(axis=1)
            lies = (with_lies(scores[:, sample], liars, lie) for lie in one_hot)
            stays_right.append(all(rule(one) == label for one in lies))
        (run,) = found.runs[name, "adaptive", (*liars,)]
        assert (run.right == (models - 1) * np.array(stays_right)).all(), name
    bounded = [row for row in found.rows if row.certified is not None]
    assert {row.method for row in bounded} == {"majority", "weighted_average", "hardened"}
    assert [row for row in bounded if row.accuracy < row.certified] == []


@pytest.mark.parametrize("trigger", range(3))
def test_adaptive_finds_the_only_label_that_misleads(trigger: int, drawn, experiment) -> None:
    _, truth = drawn()

    def with_a_trigger(scores):
        return (truth + (scores[-1, :, trigger] == 1)) % 3

    assert accuracies(experiment(methods=with_a_trigger, liars=[0, 1])) == [1, 0]


@pytest.mark.slow  # Runs experiments.
def test_against_a_protocol_adaptive_sends_the_strongest_honest_rival(experiment) -> None:
    # Two liars win the first sample only with label 2; their own answers must not count.
    votes = np.array([[0, 0], [0, 0], [2, 0], [2, 0], [1, 1], [1, 1], [1, 1]])
    options = {"methods": ["hardened", "experiments"], "liars": 2, "kind": "votes"}
    found = experiment(votes, [0, 0], **options)
    assert [runs[0].right.tolist() for runs in found.runs.values()] == [[0, 5], [0, 5]]
    assert found.runs["hardened", "adaptive", (5, 6)][0].decided_by["consensus"] == 1


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("attack", ["equivocating", "experts"])
def test_the_figures_are_those_of_evaluate(attack, drawn, experiment, tmp_path, capsys) -> None:
    scores, truth = drawn(1, 4, 30, 3)
    np.savez(tmp_path / "all.npz", vectors=scores, labels=truth)
    command = f"evaluate --outputs {tmp_path / 'all.npz'} --faulty-nodes 1 --json --attack {attack}"
    assert main(command.split()) == 0
    report = json.loads(capsys.readouterr().out)
    methods = {name: name for name in BASELINES if name != "mean"} | {"poqi": "paper"}
    found = experiment(scores, truth, methods=methods, attacks=attack, liars=[[1]])
    for row in found.rows:
        nodes = [node[row.method] for node in report["accuracy"]["by_node"] if node]
        assert found.runs[row.method, attack, (1,)][0].by_node == nodes
        assert row.accuracy == pytest.approx(np.mean(nodes))
        assert row.differ == report["differing"][row.method]


@pytest.mark.slow  # Runs experiments.
def test_a_function_gets_probabilities_as_they_are_in_the_file(experiment) -> None:
    """Rescaling the bundled float16 rows would let a liar's 1 win every tie, and leave 0.3 %."""
    found = experiment(None, methods=[surest], liars=[0, 1])
    assert accuracies(found) == [0.9454, 0.0659]


def test_other_scores_become_probabilities(drawn, experiment) -> None:
    scores, truth = drawn()
    seen = []
    for given in 100 * scores, np.log(scores) - 3:
        experiment(given, truth, methods=lambda own: seen.append(own) or surest(own), liars=0)
        assert seen[-1] == pytest.approx(scores)


@pytest.mark.slow  # Runs experiments.
def test_certified_is_what_certify_says_of_these_liars(drawn, experiment) -> None:
    scores, truth = drawn(2, 4, 20)
    methods = ["hardened", "hardened,outcome=vote", "median"]
    found = experiment(scores, truth, methods=methods, liars=[[0], 2])
    expected = poqi.certify(scores, truth, 1, faulty_nodes=[0]).certified.mean()
    assert [row.certified for row in found.rows] == [expected, *[None] * 5]
    (row,) = experiment(scores, truth, methods="hardened", liars=0, faults=0).rows
    assert row.certified == poqi.certify(scores, truth, 0).certified.mean()


@pytest.mark.slow
def test_a_sample_that_the_published_protocol_can_block_is_not_certified(experiment) -> None:
    votes = np.tile([0, 1, 2], (4, 1))
    found = experiment(votes, [0, 1, 2], methods="paper", liars=[0, 1], kind="votes")
    assert [row.certified for row in found.rows] == [1, 0]


@pytest.mark.slow  # Runs experiments.
def test_without_a_promise_the_column_is_empty_and_says_why(experiment, monkeypatch) -> None:
    def refusing(*_, attacks):
        raise QuestionError("the rules leave the proof")

    monkeypatch.setattr(certified, "certify_profile", refusing)
    with pytest.warns(UserWarning, match="hardened is not certified: the rules leave the proof"):
        assert experiment(methods="hardened").rows[0].certified is None


@pytest.mark.slow  # Runs experiments.
def test_an_estimate_is_not_certified(experiment, monkeypatch) -> None:
    monkeypatch.setattr("poqi.certifying.certificates.why_estimated", lambda *_: "it is untested")
    with pytest.warns(UserWarning, match="hardened is not certified: it is untested"):
        assert experiment(methods="hardened").rows[0].certified is None


@pytest.mark.parametrize(("size", "has_bound"), [(1, True), (1.01, False), (-1.01, False)])
def test_the_average_is_certified_only_against_probabilities(size, has_bound, experiment) -> None:
    def loud(scores, liars):
        return size * np.eye(3)[scores[liars].argmin(axis=-1)]

    average, majority = experiment(methods=["weighted_average", "majority"], attacks=loud).rows
    assert (average.certified is not None) == has_bound
    assert majority.certified is not None


def test_intervals_and_tests_are_against_the_first_method(drawn, experiment) -> None:
    scores, truth = drawn(samples=200)
    first, second = experiment(scores, truth, methods=["mean", surest], liars=0).rows
    mean_is_right, surest_is_right = (
        scores.mean(axis=0).argmax(-1) == truth,
        surest(scores) == truth,
    )
    wins = int((surest_is_right & ~mean_is_right).sum())
    losses = int((~surest_is_right & mean_is_right).sum())
    assert (first.difference, first.p_value, first.varies) == (None, None, "samples")
    assert second.difference == pytest.approx((wins - losses) / 200)
    assert second.p_value == pytest.approx(stats.binomtest(wins, wins + losses).pvalue)
    interval = stats.binomtest(int(surest_is_right.sum()), 200).proportion_ci(method="wilson")
    assert (second.low, second.high) == pytest.approx(interval)


def test_seeds_repeat_a_function_that_draws_lots(experiment) -> None:
    random, sent = np.random.default_rng(0), []

    def noise(scores, liars):
        sent.append(9 * random.random((len(liars), *scores.shape[1:])))
        return sent[-1]

    found = experiment(methods=["mean", "median"], attacks=noise, seeds=4)
    assert (len(sent), found.rows[0].seeds) == (4, 4)


@pytest.mark.slow
def test_a_note_says_that_a_function_gets_only_one_hot_lies(experiment) -> None:
    def total(scores):
        return scores.sum(axis=0).argmax(axis=-1)

    def named(**design):
        return [one.split(":")[0] for one in experiment(**design).notes if "only one-hot" in one]

    assert named(methods=["mean", total], attacks="adaptive") == ["total"]
    assert not named(methods="mean", attacks="adaptive")
    assert not named(methods=total, attacks="colluding")
    assert not named(methods=total, attacks="adaptive", liars=0)


@pytest.mark.slow
def test_with_several_seeds_all_rows_have_one_kind_of_interval(experiment) -> None:
    class Steady(Colluding):
        pass

    class Erratic(RandomOutputs):
        pass

    found = experiment(attacks=["random", Erratic, Steady, "colluding", "adaptive"], seeds=3)
    assert [row.seeds for row in found.rows] == [3, 3, 3, 1, 1]
    assert {row.varies for row in found.rows} == {"seeds and samples"}
    assert found.rows[2][3:6] == pytest.approx(found.rows[3][3:6]), "equal runs add nothing"
    shares = [run.accuracy for run in found.runs["majority", "random", (3,)]]
    row = found.rows[0]
    assert row.accuracy == found.rows[1].accuracy == pytest.approx(np.mean(shares))
    assert row.low < stats.t.interval(0.95, 2, row.accuracy, stats.sem(shares))[0]
    assert "3 seeds" in repr(found)


def test_each_honest_node_applies_a_function_to_what_it_has_received(drawn, experiment) -> None:
    class ByReceiver(poqi.Attack):
        def show(self, view):
            return np.eye(3)[np.newaxis, [0, 1, 2, 0]]

    scores, truth = drawn()
    found = experiment(methods={"trusting": lambda own: own[3].argmax(axis=-1)}, attacks=ByReceiver)
    (run,) = found.runs["trusting", "ByReceiver", (3,)]
    assert run.by_node == [(truth == label).mean() for label in range(3)]
    assert found.rows[0].differ == 1
    random = np.random.default_rng(0)
    lots = experiment(scores, truth, methods=lambda own: random.integers(3, size=30), liars=0)
    assert lots.rows[0].differ > 0.5


@pytest.mark.slow
def test_a_function_and_a_class_can_make_the_same_attack(experiment) -> None:
    calls = []

    def contrary(scores, liars):
        calls.append(liars)
        return np.eye(3)[scores[liars].argmin(axis=-1)]

    class Contrary(poqi.Attack):
        def show(self, view):
            lies = np.eye(3)[view.vectors[[*self.faulty]].argmin(axis=-1)]
            return np.repeat(lies[:, np.newaxis], 4, axis=1)

    attacks = [contrary, Contrary, poqi.Attack]
    found = accuracies(experiment(methods=["mean", "hardened"], attacks=attacks, liars=[[1]]))
    assert found[:2] == found[2:4] != found[4:]
    assert found[4:] == accuracies(experiment(methods=["mean", "hardened"], liars=0))
    assert calls == [[1]], "all methods face the same lies"


@pytest.mark.slow  # Runs experiments.
def test_a_users_attack_sees_the_rewards(experiment) -> None:
    class Mine(Experts):
        pass

    class Undeclared(poqi.Attack):
        def show(self, view):
            seen.append(sum(view.rewards))
            return super().show(view)

    seen = []
    found = accuracies(experiment(methods=["mean", "paper"], attacks=[Mine, "experts"]))
    assert found[:2] == found[2:]
    experiment(methods="hardened", attacks=Undeclared)
    assert len({*seen}) > 20
    with pytest.raises(ValueError, match=r"attack Undeclared .* set depends_on_rewards = True"):
        experiment(attacks=Undeclared)


def test_methods_of_one_name_keep_their_own_rows(experiment) -> None:
    found = experiment(
        methods=[lambda scores, model=model: scores[model].argmax(-1) for model in (0, 3)]
    )
    assert [row.method for row in found.rows] == ["<lambda>", "<lambda> (2)"]
    assert found.rows[0].accuracy > found.rows[1].accuracy == 0


@pytest.mark.slow
def test_there_is_a_row_for_each_method_attack_and_number_of_liars(drawn, experiment) -> None:
    scores, truth = drawn()
    named = dict(zip(["ann", "bob", "eve", "eva"], scores, strict=True))
    methods, attacks = ["majority", "trimmed mean"], ["random", "adaptive"]
    frame = experiment(named, truth, methods=methods, attacks=attacks, liars=None).to_frame()
    keys = frame[["attack", "liars", "method"]].itertuples(index=False, name=None)
    assert [*keys] == [*product(attacks, range(2), methods)]
    assert frame["certified"].dtype == frame["p_value"].dtype == float
    for liars, expected in [
        (np.int64(2), ["eve, eva"]),
        ([3, 0, 3], ["bob, eve, eva", ""]),
        (["eve", "ann"], ["ann, eve"]),
        ("ev*", ["eve, eva"]),
        ([1, [0], ["bob", 2]], ["eva", "ann", "bob, eve"]),
    ]:
        found = experiment(named, truth, liars=liars)
        assert found.to_frame("polars")["faulty_nodes"].to_list() == expected


@pytest.mark.slow
@pytest.mark.parametrize("workers", [1, 2])
def test_no_two_runs_of_an_attack_draw_the_same_numbers(workers, experiment) -> None:
    drawn = []

    def noise(scores, liars, random):
        drawn.append(random.random())
        return scores[liars]

    attack = partial(noise, random=np.random.default_rng(0))
    for _ in range(2):
        experiment(attacks=[attack, "colluding"], liars=[[0], [1]], workers=workers)
    assert drawn == np.random.default_rng(0).random(4).tolist()
