"""Beside liars, a result counts the votes that the nodes had, and not the liars' own answers."""

from dataclasses import replace
from itertools import product

import numpy as np
import pytest

import poqi
from poqi_core.node.step_outputs import Settled
from poqi_runner.simulation import plain
from poqi_runner.simulation.attacks import ATTACKS
from poqi_runner.simulation.run import Simulation
from tests.python.test_crashed_nodes import PROFILES, draw_scores, page_of, text_of, unanimous
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

FIGURES = ("labels", "recorded_votes", "support", "cast", "tied", "liars_withstood")
OWN_FIGURES = "A faulty model's figures come from its own answers"


def vote_on_one_sample(labels, liars, attack, profile="synchronous", **arguments):
    votes = [[label] for label in labels]
    lies = {"faulty_nodes": liars, "attack": attack}
    return poqi.evaluate(votes, profile=profile, **lies, **arguments).vote


def test_a_liar_that_is_left_out_gives_no_support():
    vote = vote_on_one_sample([0, 0, 1, 2, 0], [4], "equivocating", faults=2)
    assert vote.recorded_votes.ravel().tolist() == [0, 0, 1, 2, -1]
    assert (vote.labels[0], vote.support[0], vote.cast[0]) == (0, 2, 4)
    assert "3 votes, with f = 2 for 5 nodes, and one vote fewer for each liar" in text_of(vote)
    assert ">4 votes ·" in page_of(vote)
    assert "(no answer)" not in page_of(vote)


@pytest.mark.parametrize("outcome", ["plurality", "vote"])
def test_a_signed_lie_counts_for_its_label(outcome):
    arguments = {"network": "asynchronous", "readings": {"outcome": outcome}}
    vote = vote_on_one_sample([0, 0, 0, 0], [3], "colluding", "hardened", **arguments)
    assert (vote.support[0], vote.cast[0]) == (3, 4)
    assert "The agreed votes, lies included, differ on 1 sample" in page_of(vote)
    assert "fewer" not in text_of(vote)


def test_without_evidence_only_honest_votes_count():
    vote = vote_on_one_sample([0, 0, 0, 1], [1], "random", "hardened", crashed_nodes=[2, 3])
    assert vote.recorded_votes.ravel().tolist() == [0, -1, -1, -1]


def test_the_published_protocol_can_decide_without_an_honest_vote():
    vote = vote_on_one_sample([1, 1, 0], [0, 1], "colluding", "experiments")
    assert (vote.labels[0], vote.support[0], vote.cast[0]) == (1, 0, 1)
    assert not vote.holds_if_one_lies[0]
    assert "Only honest votes are counted. 1 has the answer of at most one honest" in text_of(vote)
    assert ">1 honest vote ·" in page_of(vote)


@pytest.mark.parametrize(("faults", "left"), [(1, 0), (2, 1)])
def test_a_liar_spends_f(faults, left):
    result = unanimous(5, [], "synchronous", faults=faults, faulty_nodes=[4], samples=1)
    assert result.vote.liars_withstood.tolist() == [left]
    for shown in text_of(result), text_of(result.vote), page_of(result):
        assert ("With 1 faulty node already, the protocol tolerates no" in shown) == (not left)


def test_without_a_fault_nothing_of_f_is_spent():
    result = unanimous(3, [], "hardened", network="asynchronous", samples=1)
    assert result.vote.liars_withstood.tolist() == [1]
    assert "further liar" not in page_of(result)


@pytest.mark.parametrize("labels", [[0, 0, 0, 0, 1, 2], [0, 0, 0, 0, 0, 1]])
def test_a_guarantee_does_not_rest_on_the_vote_of_a_liar(labels):
    vote = vote_on_one_sample([*labels, 2], [6], "experts", "hardened")
    assert vote.support[0] == labels.count(0) + 1
    assert vote.holds_if_one_lies[0] == (labels.count(0) == 5)


def test_a_liar_spends_f_in_a_vote_on_boxes():
    boxes = [[{"boxes": [[0, 0, 10, 10]], "labels": ["car"]}]] * 7
    for faults in 1, 2:
        result = poqi.agree(boxes, faulty=[6], attack="experts", faults=faults, kind="boxes")
        assert result.answers[0]["holds_if_one_lies"] == [faults == 2]


@pytest.mark.parametrize("liars", [[], [1]])
def test_the_own_figures_of_a_liar_are_marked(liars):
    result = unanimous(4, [], faulty_nodes=liars, samples=2)
    count, page = len(liars), page_of(result)
    assert text_of(result).count(OWN_FIGURES) == count
    assert text_of(result.vote).count(OWN_FIGURES) == count
    assert text_of(result.vote).count("m1 (faulty)") == 2 * count, "its answers and mistakes"
    assert result.vote.svg().count("m1 (faulty)") == 2 * count
    assert page.count(OWN_FIGURES) == 2 * count, "the accuracies and the pairs"
    assert (">m1<" in page.partition("The models")[2]) == (not liars)
    assert page.count("before any lie is added?") == 2 * count


@pytest.mark.slow
@pytest.mark.parametrize(("liar", "notes"), [(0, 1), (3, 2)])
def test_a_liar_is_a_suspect_only_by_its_own_answers(liar, notes):
    votes = [[0, 1] * 20] * 3 + [[0] * 40]
    result = poqi.evaluate(votes, faulty_nodes=[liar], attack="colluding")
    assert "node 3 is a suspect" in text_of(result)
    assert text_of(result).count(OWN_FIGURES) == notes


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["paper", "synchronous"])
def test_tags_and_masks_have_a_record_too(profile):
    tags = [[{"a"}, {"b"}]] * 3 + [[{"a", "stray"}, {"a"}]]
    masks = [np.eye(2, dtype=int)[np.newaxis]] * 4
    for answers, kind in (tags, "multilabel"), (masks, "masks"):
        vote = poqi.agree(answers, faulty=[3], attack="equivocating", profile=profile, kind=kind)
        vote = getattr(vote, "vote", vote)
        assert (vote.cast == 3).all()
        assert "node 3 (faulty)" in page_of(vote)


def draw_run(seed, profile, attack):
    """Return a generator, scores of five models, a liar, and the arguments of an evaluation."""
    random = np.random.default_rng([seed, len(profile), len(attack)])
    liar, crashed = random.permutation(5)[:2].tolist()
    arguments = {"faulty_nodes": [liar], "attack": attack, "profile": profile, "seed": seed}
    arguments["crashed_nodes"] = [crashed] if random.random() < 0.3 else []
    if profile == "synchronous":
        arguments["faults"] = 2
    else:
        arguments["network"] = random.choice(["rounds", "asynchronous"])
    return random, draw_scores(random, 5, random.integers(4, size=12)), liar, arguments


@pytest.mark.slow
def test_the_answers_of_a_liar_change_no_recorded_figure():
    met = set()
    for seed, profile, attack in product(seed_range(ci=1, soak=30), PROFILES, ATTACKS):
        random, one, liar, arguments = draw_run(seed, profile, attack)
        other = one.copy()
        other[liar] = random.dirichlet(np.ones(4), one.shape[1])
        first, second = (poqi.evaluate(scores, **arguments).vote for scores in (one, other))
        assert (first.predictions != second.predictions).any()
        for figure in FIGURES:
            assert (getattr(first, figure) == getattr(second, figure)).all(), (figure, arguments)
        assert str(first).splitlines()[0] == str(second).splitlines()[0]
        met |= {figure for figure in FIGURES if getattr(first, figure).any()}
    assert met == {*FIGURES}


@pytest.mark.slow
def test_the_record_is_the_evidence_on_which_the_core_settles(monkeypatch):
    real_step, settled, met = plain.step, np.empty((5, 5, 12), int), set()

    def watched_step(config, state, event):
        after, outputs = real_step(config, state, event)
        for output in outputs:
            for signed in output.evidence if isinstance(output, Settled) else ():
                settled[state.node, signed.node, output.sample] = signed.label
        return after, outputs

    for seed, profile, attack in product(seed_range(ci=1, soak=30), PROFILES[3:], ATTACKS):
        _, scores, liar, arguments = draw_run(seed, profile, attack)
        vote = poqi.evaluate(scores, **arguments).vote
        settled[:] = -1
        with monkeypatch.context() as patch:
            patch.setattr(plain, "step", watched_step)
            patch.setattr(Simulation, "run", Simulation.run_plainly)
            poqi.evaluate(scores, **arguments)
        assert (vote.recorded_votes == settled[min(vote.histories)]).all(), arguments
        met |= {*(vote.recorded_votes[liar] < 0).tolist()}
    assert met == {True, False}, "liars were left out, and were counted"


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("profile", ["hardened", "synchronous"])
@pytest.mark.parametrize("attack", ATTACKS)
def test_no_further_liar_changes_a_label_that_is_said_to_hold(profile, attack):
    for seed in seed_range(ci=1, soak=10):
        random = np.random.default_rng(seed)
        scores = draw_scores(random, 7, random.integers(4, size=60))
        liar, *others = random.permutation(7).tolist()
        vote = poqi.agree(scores, faulty=[liar], attack=attack, profile=profile)
        is_changed = np.zeros(60, bool)
        for further in others[:3]:
            attacked = poqi.agree(
                scores, faulty=[liar, further], attack="colluding", profile=profile
            )
            is_changed |= attacked.labels != vote.labels
        assert is_changed.any()
        assert vote.holds_if_one_lies.any()
        assert not (is_changed & vote.holds_if_one_lies).any()


def test_a_card_names_an_honest_model_that_gives_no_answer():
    assert "(no answer)" in page_of(poqi.agree([[0, 1], [0, 1], [1, 1], [None, 1]]))


@pytest.mark.parametrize(("second", "is_listed"), [(None, False), (0, True)])
def test_it_takes_two_votes_to_contradict_a_true_label(second, is_listed):
    result = poqi.evaluate([[0, 1, 0], [0, 1, second], [0, 1, None]], [0, 1, 1])
    assert ("All against the true label" in page_of(result)) == is_listed


@pytest.mark.slow
def test_nodes_that_only_stand_in_for_a_count_simulate_no_liar():
    vote = vote_on_one_sample([0, 0, 0, 0], [3], "random", "paper")
    counted = replace(vote, run=replace(vote.run, settings=None))
    for phrase in OWN_FIGURES, "3 honest votes":
        assert phrase in page_of(vote)
        assert phrase not in page_of(counted)
