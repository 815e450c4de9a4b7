"""Real outputs run through every protocol: ``simulate=True``, ``own_vote=returned``, and edits."""

import warnings
from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import pytest

import poqi
from poqi.main import main
from poqi_core import PAPER, Config
from poqi_core.messages.events import Sample
from poqi_core.protocols import published
from poqi_runner.simulation import plain
from poqi_runner.simulation.network import SendingOrder, initial_copies
from poqi_runner.simulation.roles import Roles
from tests.checker.helpers.edited_functions import edit
from tests.selection import as_slow
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def draw_scores(seed, nodes, samples=12):
    generator = np.random.default_rng(seed)
    truth = generator.integers(3, size=samples)
    scores = generator.random((nodes, samples, 3)) + 0.3 * np.eye(3)[truth]
    return scores / scores.sum(axis=2, keepdims=True), truth


def list_inputs(steps):
    """Return the node and the sample of each step on a node's own prediction."""
    taken = (call.args[1:] for call in steps.call_args_list)
    return {(state.node, event.index) for state, event in taken if isinstance(event, Sample)}


@pytest.fixture
def steps(monkeypatch):
    monkeypatch.setattr(plain, "step", Mock(wraps=plain.step))
    return plain.step


@pytest.mark.each_value
@pytest.mark.parametrize("profile", ["hardened", "synchronous"])
@pytest.mark.parametrize("seeds", [range(1), *as_slow(seed_range(ci=3, soak=300))])
def test_nodes_decide_what_the_count_does_unless_scores_break_a_tie(profile, seeds, steps) -> None:
    for seed in seeds:
        nodes = 4 + seed % 4
        scores, truth = draw_scores(seed, nodes)
        steps.reset_mock()
        counted = poqi.evaluate(scores, truth, profile=profile).vote
        assert not steps.called
        simulated = poqi.evaluate(scores, truth, profile=profile, simulate=True).vote
        assert len(list_inputs(steps)) == nodes * len(truth)
        tallies = np.sort(np.eye(3)[scores.argmax(axis=2)].sum(axis=0))
        is_clear = tallies[:, -1] > tallies[:, -2]
        assert is_clear.any()
        assert simulated.labels[is_clear].tolist() == counted.labels[is_clear].tolist()
        votes = [*scores.argmax(axis=2)]  # Without scores, rewards break each tie both ways.
        by_count, by_nodes = (
            poqi.evaluate(votes, truth, profile=profile, kind="votes", simulate=simulate).vote
            for simulate in (False, True)
        )
        assert by_nodes.labels.tolist() == by_count.labels.tolist()


@pytest.mark.slow
@pytest.mark.parametrize("method", ["hardened", "synchronous", "paper", "inside"])
def test_an_experiment_takes_every_step_even_if_counted_runs_are_stored(method, steps, tmp_path):
    scores, truth = draw_scores(0, 4)
    if method == "inside":
        method = poqi.inside("hardened", lambda votes: votes.max(axis=0))
    settings = {"methods": [method], "attacks": "random", "liars": 0, "workers": 1}
    poqi.experiment(scores, truth, store=tmp_path, **settings)
    steps.reset_mock()
    poqi.experiment(scores, truth, store=tmp_path, simulate=True, **settings)
    assert len(list_inputs(steps)) == 4 * len(truth)


@pytest.mark.parametrize("option", [{"weights": "learned"}, {"known": {0: 1}}])
def test_what_only_a_count_can_do_is_refused(option) -> None:
    with pytest.raises(ValueError, match="simulated nodes have no weights"):
        poqi.evaluate(*draw_scores(0, 4), simulate=True, **option)


@pytest.mark.slow
def test_the_commands_take_the_option_and_keep_it_in_their_advice(capsys, steps) -> None:
    assert main(["evaluate", "--samples", "40", "--simulate"]) == 0
    assert len(list_inputs(steps)) == 7 * 40
    assert "--simulate --explain 37" in capsys.readouterr().out
    steps.reset_mock()
    options = "--samples 5 --methods synchronous --liars 0 --workers 1 --simulate"
    assert main(["experiment", *options.split()]) == 0
    assert len(list_inputs(steps)) == 7 * 5


def test_a_node_decides_with_its_own_commit_that_returns() -> None:
    """Beside a crash, each quorum needs the node's own commit."""
    votes, settings = [[0, 1, 1]] * 4, {"profile": "paper", "crashed_nodes": [3], "kind": "votes"}
    sent, returned = (
        poqi.evaluate(votes, readings={"own_vote": value}, **settings).vote
        for value in ("sent", "returned")
    )
    assert returned.labels.tolist() == sent.labels.tolist() == [0, 1, 1]
    assert returned.run.sent_by_kind["Commit"] == sent.run.sent_by_kind["Commit"] + 3 * 3


def test_what_a_liar_sends_itself_reaches_only_the_copy_that_sent_it(steps) -> None:
    config = Config(4, 1, replace(PAPER, own_vote="returned"), keep_early=True)
    exchange = plain.PlainExchange(
        config, initial_copies(config, Roles(4, (3,), ())), SendingOrder()
    )
    exchange.simulate_sample(0, [0, 0, 0, 0], {3: [0, 0, 1, 0]})
    taken = (call.args[1:] for call in steps.call_args_list)
    own = [
        (state.prediction, type(event.message).__name__)
        for state, event in taken
        if state.node == 3 == getattr(event, "sender", None)
    ]
    assert sorted(own) == [(0, "Commit"), (0, "Commit"), (1, "ViewChange")]


@pytest.mark.slow
def test_an_experiment_and_an_explanation_let_own_votes_return(tmp_path) -> None:
    scores, truth = draw_scores(1, 4)
    result = poqi.evaluate(scores, truth, readings={"own_vote": "returned"})
    (row,) = poqi.experiment(
        scores, truth, methods="paper,own_vote=returned", attacks="random", liars=0, workers=1
    ).rows
    assert row.accuracy == result.accuracy["poqi"] > 0
    result.explain(1).save(tmp_path / "run.itf.json")
    assert main(["trace", "replay", str(tmp_path / "run.itf.json")]) == 0


@pytest.mark.parametrize("is_edited", [*as_slow(False), True])
def test_no_report_calls_edited_rules_the_published_protocol(
    is_edited, monkeypatch, tmp_path, capsys
) -> None:
    if is_edited:
        edit(monkeypatch, published, "on_prepare", "node.send(", "node.config and node.send(")
    scores, truth = draw_scores(2, 4)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        gaps = [[None, *votes[1:]] for votes in scores.argmax(axis=2).tolist()]
        result = poqi.evaluate(gaps, truth, profile="paper", kind="votes")
    texts = [result._repr_html_(), str(result.explain(0)), " ".join(str(w.message) for w in caught)]
    np.save(tmp_path / "scores.npy", scores)
    files = ["--outputs", str(tmp_path / "scores.npy"), "--save-labels", str(tmp_path / "l.csv")]
    assert main(["evaluate", *files]) == 0
    for text in (*texts, *capsys.readouterr()):
        words = " ".join(text.split())
        assert ("published protocol" in words or "paper's protocol" in words) != is_edited
