"""Tests of the figures that ``poqi evaluate`` computes, by simulation or by counting."""

import json
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main

TRUE = np.arange(100) % 10
PERFECT = [TRUE] * 7
METHODS = {"weighted_average", "majority", "median", "trimmed_mean", "geometric_median", "poqi"}


@pytest.fixture
def printed(tmp_path: Path, capsys):
    """Return a function that evaluates networks with these labels, and returns what is printed."""

    def run(labels, true, options: str = "", status: int = 0) -> str:
        for node, own in enumerate(labels):
            np.save(tmp_path / f"node{node}.npy", np.eye(10)[own] * 0.5 + 0.05)
        np.save(tmp_path / "labels.npy", true)
        assert main(["evaluate", "--outputs", str(tmp_path), *options.split()]) == status
        shown = capsys.readouterr()
        return shown.err if status else shown.out

    return run


@pytest.fixture
def report(printed):
    """Return a function like ``printed`` that returns the JSON object, without its times."""

    def run(labels, true, options: str = "") -> dict:
        fields = json.loads(printed(labels, true, f"{options} --json"))
        assert fields.pop("seconds") >= fields.pop("protocol_seconds") > 0
        return fields

    return run


@pytest.mark.slow  # Simulates nodes.
def test_perfect_networks_without_faults(report) -> None:
    result = report(PERFECT, TRUE)
    right = dict.fromkeys(METHODS, 1)
    of_nodes = dict.fromkeys(["nodes", "nodes_on_answered", "coverage"], [1] * 7)
    assert result["accuracy"] == {**right, **of_nodes, "poqi_at_nodes": 1, "by_node": [right] * 7}
    assert result["differing"] == dict.fromkeys(METHODS, 0)
    assert result["histories_identical"]
    others = "experts", "most_honest", "undecided", "tie_break", "weights", "known"
    assert result["decided_by"] == {"consensus": 100, **dict.fromkeys(others, 0)}
    assert result["disagreements"] == result["partly_decided"] == result["interventions"] == 0
    # Nodes take turns in 100 views: nodes 0 and 1 led 15 of them, and the others 14.
    assert result["rewards_by_node"] == [[16, 16, 15, 15, 15, 15, 15]] * 7
    assert result["messages"]["per_decision"] == 6 * 16


@pytest.mark.slow
def test_undecided_samples_count_as_wrong(report) -> None:
    """Four of seven nodes are right about sample 1, but a quorum needs five.

    The other three are too few to reject the primary, so the sample stays undecided.  All nodes are
    wrong about sample 2.
    """
    result = report([[0, 1, 5]] * 4 + [[0, 3, 5]] * 3, [0, 1, 2])
    assert result["accuracy"]["nodes"] == [2 / 3] * 4 + [1 / 3] * 3
    assert (result["accuracy"]["poqi"], result["accuracy"]["majority"]) == (1 / 3, 2 / 3)
    assert result["decided_by"]["undecided"] == result["interventions"] == 1


@pytest.mark.slow
def test_without_any_decision_there_are_no_messages_for_each(report, printed) -> None:
    assert report([[0], [1], [2], [3]], [0])["messages"]["per_decision"] is None
    assert "for each decided sample" not in printed([[0], [1], [2], [3]], [0])


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("options", ["--profile paper", "--profile literal --network asynchronous"])
def test_the_parts_of_a_faulty_run_fit_each_other(report, options: str) -> None:
    result = report(PERFECT, TRUE, f"--faulty-nodes 1,4 {options}")
    by_node = result["accuracy"]["by_node"]
    assert [node for node, shares in enumerate(by_node) if shares is None] == [1, 4]
    assert sum(result["decided_by"].values()) == 100
    for shares, decided_by in zip(by_node, result["decided_by_node"], strict=True):
        if shares is not None:
            assert decided_by["undecided"] <= result["decided_by"]["undecided"]
            # The honest nodes are all right, so every decided label is right.
            assert shares["poqi"] == pytest.approx(1 - decided_by["undecided"] / 100)
            assert shares["majority"] == 1, "five votes of seven are right"
    sent = result["messages"]
    assert sum(sent["by_kind"].values()) == sent["total"] > sent["by_faulty_nodes"] > 0


@pytest.mark.slow  # Simulates nodes.
def test_only_an_amplitude_brings_the_average_down(report) -> None:
    """Six honest nodes outweigh a random vector that sums to 1, but not one that sums to 1000."""
    meek = report(PERFECT, TRUE, "--faulty-nodes 2")
    loud = report(PERFECT, TRUE, "--faulty-nodes 2 --amplitude 1000")
    assert meek["accuracy"]["weighted_average"] == loud["accuracy"]["majority"] == 1
    assert loud["accuracy"]["weighted_average"] < 0.25
    assert loud["decided_by"] == meek["decided_by"], "the protocol looks at labels alone"


@pytest.mark.slow  # Simulates nodes.
def test_a_run_can_be_repeated(report) -> None:
    options = "--samples 30 --faulty-nodes 0,6 --network asynchronous --seed"
    first, again, other = (report(PERFECT, TRUE, f"{options} {seed}") for seed in (3, 3, 4))
    assert first == again
    assert first["messages"] != other["messages"]


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("nodes", [1, 3, 4, 7])
def test_counted_votes_are_reported_as_simulated_ones(report, nodes: int) -> None:
    random = np.random.default_rng(nodes)
    labels = np.where(
        random.random((nodes, 100)) < 0.4, TRUE, random.integers(4, size=(nodes, 100))
    )
    counted = report(labels, TRUE, "--profile hardened")
    simulated = report(labels, TRUE, "--profile hardened --reading quorum=2f+1")
    for field in counted.keys() - {"configuration"}:
        assert counted[field] == simulated[field], field


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "complaint"),
    [
        ("--faulty-nodes 0,1,2,3,4,5,6", "all 7 nodes are faulty"),
        ("--amplitude nan", "amplitude"),
        ("--seed -1", "seed"),
        ("-f 7", "f must be from 0 to 6"),
        ("--profile synchronous --network asynchronous", "use the network rounds"),
    ],
)
def test_settings_that_make_no_sense(printed, options: str, complaint: str) -> None:
    assert complaint in printed(PERFECT, TRUE, options, status=2)


@pytest.mark.slow  # Simulates nodes.
def test_the_json_object_and_the_text_say_what_repeats_the_run(report, printed) -> None:
    options = "--faulty-nodes 3 --reading quorum=majority"
    configuration = report(PERFECT, TRUE, options)["configuration"]
    assert (configuration["faulty_nodes"], configuration["attack"]) == ([3], "random")
    assert (configuration["readings"]["quorum"], configuration["quorum"]) == ("majority", 4)
    text = printed(PERFECT, TRUE, options)
    assert text.startswith("100 samples of 10 classes, 7 nodes, network rounds, seed 0\nquorum 4 ")
    assert "(majority), for f = 2 faults; profile paper with quorum=majority" in text
    assert "faulty: 3 node3; attack random, amplitude 1" in text
    (row,) = [line for line in text.splitlines() if line.startswith(" 3  node3")]
    assert row.split() == ["3", "node3", "100.00", "faulty"]


@pytest.mark.slow
def test_a_rater_is_measured_on_the_rows_that_it_answers(tmp_path: Path, capsys) -> None:
    rows = [f"s{n},{'' if n % 2 else 'a'},{'ab'[n < 4]},{'ab'[n < 4]},a,a" for n in range(40)]
    (tmp_path / "raters.csv").write_text("\n".join(["id,ann,bob,eve,joe,gold", *rows]), "utf-8")
    command = ["evaluate", "--outputs", str(tmp_path / "raters.csv"), "--schema", "sample=id"]
    command += ["answer={model}", "truth=gold"]
    assert main([*command, "--html", str(tmp_path / "page.html")]) == 0
    assert "ann 100.00 answers 50.00 %" in " ".join(capsys.readouterr().out.split())
    assert ">answers 50 %<" in (tmp_path / "page.html").read_text("utf-8")
    assert main([*command, "--json"]) == 0
    accuracy = json.loads(capsys.readouterr().out)["accuracy"]
    assert [accuracy[name][0] for name in ("nodes", "nodes_on_answered", "coverage")] == [
        0.5,
        1,
        0.5,
    ]


@pytest.mark.slow  # Runs whole votes.
def test_majorities_that_the_published_protocol_overrules_are_counted(
    printed, report, tmp_path_factory
) -> None:
    labels = np.tile(TRUE, (3, 1))
    labels[np.arange(60) % 3, np.arange(60)] = (TRUE[:60] + 1) % 10
    saved = tmp_path_factory.mktemp("saved") / "agreed.npy"
    text = " ".join(printed(labels, TRUE, f"--profile paper --save-labels {saved}").split())
    overruled = np.count_nonzero((np.load(saved) != TRUE) & (np.load(saved) >= 0))
    assert f"In {overruled} samples, the published protocol overruled" in text
    assert "of the models; with --profile hardened" in text
    assert report(labels, TRUE, "--profile paper")["overruled_majorities"] == overruled
    assert "overruled" not in printed(labels, TRUE, "--profile hardened")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("data_set", "nodes", "words"),
    [("cifar10", 7, "seven CNNs on CIFAR-10"), ("fashion_mnist", 5, "five CNNs on Fashion-MNIST")],
)
def test_only_the_bundled_outputs_are_called_so(data_set, nodes, words, printed, capsys):
    assert main(["evaluate", "--samples", "2", "--data-set", data_set]) == 0
    text = capsys.readouterr().out
    assert f" {nodes} nodes, " in text
    assert f"\nuses the bundled outputs of {words}\n" in text
    assert "bundled" not in printed(PERFECT, TRUE, "--samples 2")
