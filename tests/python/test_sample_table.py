"""The table of samples adds up to the figures of its evaluation.

Tests of :mod:`poqi.evaluating.sample_table` and :mod:`poqi_runner.simulation.sample_log`.
"""

import json
import random
import sys
from collections import defaultdict
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_core import step
from poqi_core.node.step_outputs import Decided, DecisionRule, Rejected
from poqi_core.protocols import plurality, published
from poqi_core.readings import PROFILES
from poqi_runner.simulation.attacks import ATTACKS
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.run import Simulation
from poqi_runner.simulation.spot_checks import CacheDiffersError, SpotCheck
from tests.checker.helpers.edited_functions import edit
from tests.selection import as_slow
from tests.soaking import scaled, seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

BASELINES = ["weighted_average", "majority", "median", "trimmed_mean", "geometric_median"]
OUTCOMES = ["decided_by", "given_up", "left_behind"]
TRUTH = ["cat", "dog", "dog"]
VOTES = {"ann": TRUTH, "bob": TRUTH, "eve": ["dog"] * 3, "joe": TRUTH}
COMMAND = ["evaluate", "--outputs", "votes.csv"]


@pytest.fixture(autouse=True)
def _votes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    pd.DataFrame({"id": [*"xyz"], **VOTES, "truth": TRUTH}).to_csv("votes.csv", index=False)


def draw_evaluation(profile: str, seed: int) -> poqi.Evaluation:
    choose, numbers = random.Random(f"{profile} {seed}"), np.random.default_rng(seed)
    nodes, truth = choose.randint(4, 6), numbers.integers(4, size=12)
    logits = numbers.normal(size=(nodes, 12, 4)) + 1.5 * np.eye(4)[truth]
    gaps = numbers.random((nodes, 12)) < [*[0.1] * 11, 1]
    step = choose.choice([1, 50])  # Over 100 classes are numbered anew for each sample.
    votes = np.where(gaps, None, step * logits.argmax(axis=2)).tolist()
    answers, truth = choose.choice([(logits, truth), (votes, step * truth)])
    liars = choose.sample(range(nodes), (seed + 1) % 3)
    return poqi.evaluate(
        answers,
        dict(enumerate(truth[1:], 1)),
        profile=profile,
        network="rounds" if profile == "synchronous" else choose.choice([*NETWORKS]),
        faulty_nodes=liars,
        attack=choose.choice([*ATTACKS]) if liars else None,
        seed=seed,
    )


def check_sums(result: poqi.Evaluation) -> None:
    frame, run = result.to_frame(), result.vote.run
    labelled = frame[frame.truth.notna()]
    for method in "poqi", *BASELINES:
        assert (labelled[method] == labelled.truth).mean() == result.accuracy[method]
    assert [*frame.index[frame.given_up]] == result.interventions
    assert tuple(frame.decided_by) == result.vote.decided_by
    honest = [one.node for one in run.honest] if run else []
    assert [*frame.filter(like="decision_")] == [f"decision_{node}" for node in honest]
    for node in honest:
        is_right = labelled[f"decision_{node}"] == labelled.truth
        assert is_right.mean() == result.accuracy["by_node"][node]["poqi"]
    if result.vote.protocol in ("hardened", "synchronous"):
        assert frame.filter(regex="views|messages|reward_").empty
        return
    assert frame.messages.sum() == sum(run.sent_by_kind.values())
    rewards = [*map(tuple, frame.filter(like="reward_").to_numpy())]
    assert rewards[-1] == tuple(map(float, run.honest[0].rewards))
    assert rewards == [point.rewards for point in run.reward_history[1:]]


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["paper", *as_slow("hardened")])
def test_the_table_adds_up_under_an_attack(profile: str) -> None:
    check_sums(draw_evaluation(profile, 0))


@pytest.mark.slow
@pytest.mark.parametrize("profile", PROFILES)
def test_the_table_adds_up_for_any_network_and_attack(profile: str) -> None:
    for seed in seed_range(ci=2, soak=200):
        check_sums(draw_evaluation(profile, seed))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [2, *as_slow(0, 1, 3, 4)])
def test_a_run_that_starts_over_without_caches_has_the_same_table(seed, monkeypatch) -> None:
    def differ(*_):
        raise CacheDiffersError

    result = draw_evaluation("paper", seed)
    cached = result.to_frame()
    monkeypatch.setattr(SpotCheck, "compare", differ)
    assert result.to_frame().equals(cached)


@pytest.mark.slow
def test_views_and_messages_belong_to_their_sample() -> None:
    # Unanimous; primary 1 is alone; a deadlock at four against three; a conflict; unanimous.
    samples = ["aaaaaaa", "abaaaaa", "aaaabbb", "aaabbcd", "aaaaaaa"]
    frame = poqi.evaluate([*map(list, zip(*samples, strict=True))], profile="paper").to_frame()
    assert frame.views.tolist() == [1, 2, 1, 7, 1]
    assert frame.given_up.tolist() == [False, False, True, False, False]
    assert not frame.left_behind.any()
    # A proposal to six nodes, three predictions, and three votes against to six nodes each.
    assert frame.messages[2] == 6 + 3 + 3 * 6
    assert frame.messages[0] == frame.messages[4]


@pytest.mark.slow
@pytest.mark.parametrize("order", [[*VOTES], ["joe", "ann", "bob", "eve"]])
def test_a_node_that_is_left_behind_has_no_decision(order) -> None:
    options = {"profile": "paper", "faulty_nodes": ["joe"], "attack": "equivocating"}
    frame = poqi.evaluate({name: VOTES[name] for name in order}, **options).to_frame()
    decisions = ["decision_ann", "decision_bob", "decision_eve"]
    rewards = [f"reward_{name}" for name in order]
    assert [*frame] == ["poqi", *OUTCOMES, *decisions, "views", "messages", *rewards]
    is_partly_decided = frame[decisions].notna().sum(axis=1).isin([1, 2])
    assert frame.left_behind.tolist() == is_partly_decided.tolist()
    assert {*frame.poqi[frame.left_behind]} == {None}


def test_counted_votes_have_no_columns_for_nodes() -> None:
    result = poqi.evaluate("votes.csv", known={"y": "dog"})
    frame = result.to_frame().reset_index()
    assert [*frame] == ["sample", "poqi", "truth", *BASELINES, *OUTCOMES]
    assert [*frame.iloc[1]] == ["y", "dog", None, *["dog"] * 5, "known", False, False]
    assert result.to_frame("polars").to_dicts() == frame.to_dict("records")


def test_a_class_that_only_liars_send_gets_its_number() -> None:
    options = {"faulty_nodes": [3], "attack": "colluding", "amplitude": 100}
    frame = poqi.evaluate([["cat"]] * 4, ["cat"], **options).to_frame()
    assert (frame.poqi[0], frame.weighted_average[0]) == ("cat", "label 1")


@pytest.mark.slow
def test_a_run_that_ends_otherwise_now_has_no_table(monkeypatch) -> None:
    result = poqi.evaluate(VOTES, profile="paper")
    monkeypatch.setattr(published, "EARNED", 2 * published.EARNED)
    with pytest.raises(ValueError, match="evaluate the answers again"):
        result.to_frame()


@pytest.mark.slow
def test_the_command_writes_the_same_table_without_pandas(monkeypatch, capsys) -> None:
    result = poqi.evaluate("votes.csv", profile="paper", faulty_nodes=[3])
    expected = result.to_frame().to_csv()
    monkeypatch.setitem(sys.modules, "pandas", None)
    result.save("function.csv")
    assert Path("function.csv").read_text() == expected
    for more in [], ["--explain", "x"]:
        assert main([*COMMAND, "--profile=paper", "--faulty-nodes=3", "--per-sample=-", *more]) == 0
        assert capsys.readouterr().out == expected


@pytest.mark.parametrize("options", ["--profile=paper", "--profile=hardened --faulty-nodes=3"])
def test_the_table_of_the_command_takes_no_second_simulation(options, monkeypatch) -> None:
    runs, run = [], Simulation.run
    monkeypatch.setattr(Simulation, "run", lambda *given: runs.append(1) or run(*given))
    assert main([*COMMAND, *options.split(), "--per-sample=samples.csv"]) == 0
    assert len(runs) == 1
    assert ("views" in pd.read_csv("samples.csv")) == ("paper" in options)


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["csv", *as_slow("json", "tsv", "jsonl", "parquet")])
def test_the_file_is_replaced_and_does_not_vote(ending: str, capsys) -> None:
    for left_out in [], [f"out.{ending}"]:
        assert main([*COMMAND, *left_out, "--json", "--per-sample", f"out.{ending}"]) == 0
        report = json.loads(capsys.readouterr().out)
        assert (len(report["outputs"]), report["input"]["files_not_used"]) == (4, left_out)


@pytest.mark.slow
def test_a_frame_that_the_user_has_saved_does_not_vote() -> None:
    poqi.evaluate("votes.csv").to_frame().to_csv("mine.csv", sep=";")
    with pytest.warns(UserWarning, match="mine.csv is left out: PoQI has written it"):
        assert poqi.evaluate(".").vote.nodes == (*VOTES,)


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("--per-sample votes.csv", "also reads or writes it"),
        ("--per-sample out.csv --save-labels out.csv", "also reads or writes it"),
        ("--per-sample - --save-labels -", "two outputs go to the same file"),
        ("--per-sample - --explain x --trace -", "two outputs go to the same file"),
        ("--per-sample out.npy", "must end in .csv"),
        ("--per-sample out.csv --schema tags=ann", "--per-sample is not supported"),
    ],
)
def test_a_table_that_cannot_be_written_is_refused_before_the_run(options, error, capsys) -> None:
    assert main([*COMMAND, *options.split()]) == 2
    printed = capsys.readouterr()
    assert error in " ".join(printed.err.split())
    assert not printed.out


@pytest.mark.slow
def test_nodes_that_run_an_edit_in_place_of_the_count_get_no_columns(monkeypatch) -> None:
    edit(monkeypatch, plurality, "plurality", "-one)", "one)")
    frame = poqi.evaluate([[0], [0], [1], [1]]).to_frame()
    assert ([*frame], frame.poqi[0]) == (["poqi", *OUTCOMES, "rules"], 1)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(scaled(ci=2, soak=8)))
def test_the_views_are_those_that_the_first_honest_node_goes_through(seed, monkeypatch) -> None:
    result, views = draw_evaluation("paper", seed), defaultdict(set)
    frame, first = result.to_frame(), result.vote.run.honest[0].node

    def watched_step(config, state, event):
        if state.node == first and state.prediction is not None:
            views[state.sample].add(state.view)
        after, outputs = step(config, state, event)
        # With messages that came early, a node passes through a view within one step.
        for output in outputs if state.node == first else ():
            is_consensus = isinstance(output, Decided) and output.rule is DecisionRule.CONSENSUS
            if is_consensus or isinstance(output, Rejected):
                views[output.sample].add(output.view)
        return after, outputs

    monkeypatch.setattr("poqi_runner.simulation.plain.step", watched_step)
    monkeypatch.setattr(Simulation, "run", Simulation.run_plainly)
    result.to_frame()
    assert frame.views.tolist() == [len(views[sample]) for sample in frame.index]
