"""An experiment's messages, bytes and delays, and the samples that get no common label."""

import csv
import json
import re

import numpy as np
import pytest

import poqi
from poqi.experimenting import certified
from poqi.main import main
from poqi_core.protocols import hardened
from poqi_runner.simulation.costs import sum_up
from poqi_runner.simulation.message_size import NUMBER, SCORE, SIGNATURE
from poqi_runner.voting.baselines import BASELINES
from poqi_runner.voting.significance import interval_of_difference
from tests.checker.helpers.edited_functions import edit
from tests.commands.comparing.test_compare import CORE
from tests.selection import as_slow

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")  # The models are made up.

CLASSES = 5
PROTOCOLS = "paper", "synchronous", "hardened"
COSTS = "messages", "messages_p99", "bytes", "bytes_p99", "delays", "delays_p99"


@pytest.fixture(autouse=True)
def _without_certificates(monkeypatch):
    monkeypatch.setattr(certified, "PROFILES_TO_CERTIFY", ())


@pytest.fixture
def on_votes(experiment):
    """Return a function from the nodes' votes on each sample, such as ``0011``, to the rows."""

    def run(*samples: str, **options):
        votes = np.array([[*map(int, sample)] for sample in samples]).T
        options = {"liars": 0, "costs": True, "kind": "probabilities"} | options
        return experiment(np.eye(CLASSES)[votes], [0] * len(samples), **options).rows

    return run


def list_costs(row) -> list:
    return [getattr(row, name) for name in COSTS]


@pytest.mark.parametrize("n", [4, *as_slow(5, 7, 10, 31)])
def test_a_unanimous_sample_costs_what_the_formulas_say(n: int, on_votes) -> None:
    f, pairs, scores = (n - 1) // 3, n * (n - 1), CLASSES * SCORE
    quorum, vote = (n + f) // 2 + 1, 3 * NUMBER + SIGNATURE
    prepare = 3 * NUMBER + SIGNATURE + n * vote
    flows = {  # Each has its delays, and the count and the size of each kind of message.
        "paper": (
            5,
            [(n - 1, 4 * NUMBER), (n - 1, 2 * NUMBER + scores), (2 * pairs, 4 * NUMBER + scores)],
        ),
        "synchronous": (
            f + 1,
            [(pairs, 2 * NUMBER + vote), (pairs * (n - 2), 2 * NUMBER + vote + SIGNATURE)],
        ),
        "hardened": (
            4,
            [
                (n - 1, vote),
                (n - 1 + 2 * pairs, prepare),
                (pairs, prepare + NUMBER + quorum * SIGNATURE),
            ],
        ),
        "majority": (1, [(pairs, NUMBER)]),
        "mean": (1, [(pairs, scores)]),
    }
    for row in on_votes("0" * n, "0" * n, methods=[*flows]):
        delays, kinds = flows[row.method]
        messages, size = sum(count for count, _ in kinds), sum(a * b for a, b in kinds)
        assert list_costs(row) == [messages, messages, size, size, delays, delays], row.method


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("attack", ["equivocating", "colluding", "random"])
@pytest.mark.parametrize("profile", [*PROTOCOLS, "experiments"])
def test_the_messages_are_the_honest_ones_of_an_evaluation(
    profile, attack, experiment, drawn, tmp_path, capsys
) -> None:
    scores, truth = drawn(1)
    options = {"methods": profile, "attacks": attack, "faults": 1}
    (row,) = experiment(scores, truth, costs=True, **options).rows
    (plain,) = experiment(scores, truth, **options).rows
    assert plain == row._replace(**dict.fromkeys(COSTS), unfinished=None)
    np.save(tmp_path / "outputs.npy", scores)
    np.save(tmp_path / "labels.npy", truth)
    files = f"--outputs {tmp_path / 'outputs.npy'} --labels {tmp_path / 'labels.npy'}"
    rules = f"--profile {profile} -f 1 --faulty-nodes 3 --attack {attack}"
    assert main(f"evaluate {files} {rules} --json".split()) in (0, 1)
    sent = json.loads(capsys.readouterr().out)["messages"]
    assert sent["by_faulty_nodes"] > 0
    assert row.messages * 30 == pytest.approx(
        sum(sent["by_kind"].values()) - sent["by_faulty_nodes"]
    )


def test_a_rule_inside_costs_its_protocol_and_a_function_one_broadcast(experiment) -> None:
    inside = poqi.inside("hardened", lambda votes: votes[0])
    methods = "hardened", inside, "mean", lambda scores: scores[0].argmax(axis=-1)
    rows = experiment(methods=methods, attacks="colluding", costs=True).rows
    assert list_costs(rows[0]) == list_costs(rows[1])
    assert list_costs(rows[2]) == list_costs(rows[3]) == [9, 9, 27 * SCORE, 27 * SCORE, 1, 1]


def test_no_method_pays_for_scores_that_the_models_do_not_give(experiment) -> None:
    methods = *PROTOCOLS, *BASELINES, lambda scores: scores[0].argmax(axis=-1)
    options = {"methods": methods, "liars": 0, "costs": True, "kind": "votes"}
    few, many = (
        experiment(np.zeros((4, 1), int), [0], classes=range(classes), **options).rows
        for classes in (2, 50)
    )
    assert [*map(list_costs, few)] == [*map(list_costs, many)]
    assert {row.bytes for row in many[len(PROTOCOLS) :]} == {12 * NUMBER}


def test_a_conflict_sample_waits_for_the_next_decision(on_votes) -> None:
    (row,) = on_votes("0123", "0000", methods="paper")
    # Each of the four views has a proposal and the votes against it.
    assert (row.delays, row.delays_p99, row.no_label) == ((13 + 5) / 2, 4 * 2 + 5, 0)
    (row,) = on_votes("0123", methods="paper")
    assert (row.delays, row.delays_p99, row.no_label, row.stuck) == (None, None, 1, 0)


def test_stuck_samples_have_no_delay_but_those_that_agree_on_no_label_do(on_votes) -> None:
    paper, repaired = on_votes("0000111", "0000000", "0011223", "0000000", methods=PROTOCOLS[::2])
    assert (paper.stuck, paper.no_label, paper.unfinished) == (0.25, 0.25, 0.25)
    assert (paper.delays, paper.delays_p99) == ((5 + 7 * 2 + 5 + 5) / 3, None)
    assert (repaired.stuck, repaired.no_label, repaired.delays) == (0, 0.25, 4)
    (alone,) = on_votes("0011223", methods="hardened")
    assert alone.delays == 4


@pytest.mark.slow
@pytest.mark.parametrize("attack", ["equivocating", "colluding", "random"])
def test_stuck_samples_are_unfinished_and_can_leave_no_percentile(attack, experiment, drawn):
    options = {"methods": ["paper", "experiments", "mean"], "attacks": attack, "liars": [1, 2]}
    found = experiment(*drawn(2, samples=10), costs=True, seeds=2, **options)
    for row in found.rows:
        assert row.stuck <= row.unfinished + 1e-9
        assert (row.delays_p99 is None) == (row.unfinished > 0.01)
    assert {row.delays_p99 is None for row in found.rows} == {True, False}


def test_a_table_prints_what_the_mean_of_the_delays_leaves_out(experiment, tmp_path) -> None:
    for third, is_left_out in ([0, 1, 2, 3], True), ([0, 0, 0, 0], False):
        votes = np.array([[0] * 4, [1] * 4, third]).T
        found = experiment(votes, [0, 1, 0], methods="paper", liars=0, costs=True, kind="votes")
        found.save(file := tmp_path / f"{is_left_out}.tex")
        typeset = re.sub(r"(?m)^%.*", "", file.read_text("utf-8"))
        for text in typeset, repr(found):
            last_row = [line for line in text.splitlines() if re.match(" *paper +[&0-9]", line)][-1]
            assert ("33.33" in last_row, "infinite" in text) == (is_left_out,) * 2


@pytest.mark.slow
def test_the_delays_wait_for_the_last_honest_node(on_votes, monkeypatch) -> None:
    # Node 2 now needs the proof that the others send when they decide.
    check = "if commits.bit_count() >= node.config.quorum"
    edit(monkeypatch, hardened, "_count_commit", check, f"{check} and node.id != 2")
    assert on_votes("0000", methods="hardened")[0].delays == 5


def test_the_percentile_is_the_least_value_that_covers_99_per_cent_of_all_seeds() -> None:
    random = np.random.default_rng(0)
    for size in 1, 50, 100, 101, 400:
        seeds = random.geometric(0.05, (3, size))
        histograms = [[*zip(*np.unique(one, return_counts=True), strict=True)] for one in seeds]
        expected = seeds.mean(), np.percentile(seeds, 99, method="inverted_cdf")
        assert sum_up(histograms) == pytest.approx(expected)
        for infinite in 1, 3, 4, 12, 13:
            every = np.append(seeds, [np.inf] * infinite)
            percentile = np.percentile(every, 99, method="inverted_cdf")
            expected = seeds.mean(), None if np.isinf(percentile) else percentile
            assert sum_up(histograms, infinite) == pytest.approx(expected)


@pytest.mark.slow  # Starts other programs.
def test_an_edit_has_its_own_costs_beside_the_unchanged_rules(on_votes, monkeypatch) -> None:
    (shipped,) = on_votes("0001", methods="hardened")
    edit(monkeypatch, hardened, "_decide", "    node.send(proof)\n", "")
    edited, unchanged = on_votes("0001", methods=["hardened", "unchanged:hardened"], unchanged=CORE)
    assert list_costs(unchanged) == list_costs(shipped)
    assert edited.messages == shipped.messages - 12
    assert edited.bytes < shipped.bytes


@pytest.mark.slow
def test_stored_runs_give_their_costs_only_to_who_asks(experiment) -> None:
    options = {"methods": ["paper", "mean"], "attacks": "random", "seeds": 2, "simulate": True}
    without, first, stored, last = (
        experiment(costs=costs, **options) for costs in (False, True, True, False)
    )
    assert (first.rows, last.rows) == (stored.rows, without.rows)
    assert [run.costs for run in first.runs["paper", "random", (3,)]] == [
        run.costs for run in stored.runs["paper", "random", (3,)]
    ]
    assert all(row.bytes for row in first.rows)
    assert not any(any(list_costs(row)) for row in without.rows)


@pytest.mark.slow
def test_a_row_says_that_its_nodes_are_stuck(experiment, monkeypatch) -> None:
    table = np.zeros((4, 4), int), [0] * 4
    options = {"methods": "hardened", "liars": 0, "kind": "votes", "classes": ["a", "b"]}
    assert "no label" not in repr(experiment(*table, **options))
    send = "    node.applies(Clause.HAND_IN)\n"
    silent = f"{send}    if node.state.sample == 3:\n        return\n"
    edit(monkeypatch, hardened, "_hand_in", send, silent)
    found = experiment(*table, **options)
    assert [(row.accuracy, row.no_label, row.stuck) for row in found.rows] == [(0.75, 0.25, 0.25)]
    assert re.search(r"no label.*\n(.*\n)+.* 75\.00 +\S+ +25\.00", repr(found))
    assert any("stuck" in note and "hardened (edited)" in note for note in found.notes)


def test_nodes_that_differ_have_no_common_label(experiment) -> None:
    (row,) = experiment(attacks="equivocating").rows
    assert row.no_label == row.differ > 0


def test_the_interval_of_a_difference_is_over_the_samples_of_all_nodes_and_seeds(experiment):
    found = experiment(methods=["mean", "majority"], attacks="random", seeds=3)
    first, second = (np.array([run.right / 3 for run in own]) for own in found.runs.values())
    row = found.rows[1]
    assert row.difference == pytest.approx((second - first).mean())
    expected = interval_of_difference(second - first)
    assert (row.difference_low, row.difference_high) == pytest.approx(expected)
    assert found.rows[0].difference_low is found.rows[0].difference_high is None


@pytest.mark.slow  # Draws pictures.
def test_every_form_has_the_costs(drawn, experiment, tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    scores, truth = drawn(models=7)
    np.save("outputs.npy", scores)
    np.save("labels.npy", truth)
    methods = *PROTOCOLS, "paper,quorum=majority,collect=round"
    found = experiment(scores, truth, methods=methods, attacks="random", liars=[0, 2], costs=True)
    command = "experiment --outputs outputs.npy --labels labels.npy --attacks random --liars 0 2"
    words = [*command.split(), "--methods", *methods, "--costs", "--store", "store"]
    for _ in range(2):  # PoQI replaces a file only if it knows all of it for its own.
        assert main([*words, "--save", "t.csv", "t.tex", "t.md", "t.svg"]) == 0
    screen = capsys.readouterr().out
    assert max(map(len, screen.splitlines())) <= 80
    assert main([*words, "--json"]) == 0
    documents = json.loads(capsys.readouterr().out)["rows"]
    table = [*csv.DictReader((tmp_path / "t.csv").read_text("utf-8").splitlines())]
    frames = found.to_frame(), found.to_frame("polars")
    texts = screen, *((tmp_path / name).read_text("utf-8") for name in ("t.tex", "t.md"))
    for place, row in enumerate(found.rows):
        if row.method == "paper":
            continue
        for name in *COSTS, "no_label", "stuck", "unfinished", "difference_low", "difference_high":
            if getattr(row, name) is None:
                assert (name, documents[place][name], table[place][name]) == (
                    "delays_p99",
                    None,
                    "",
                )
                continue
            cells = documents[place][name], float(table[place][name])
            cells += tuple(frame[name][place] for frame in frames)
            assert cells == (getattr(row, name),) * 4
        shown = f"{row.bytes:,.0f}", f"{row.bytes_p99:,}", f"{100 * row.difference_low:+.2f} to "
        assert all(cell in text for cell in (*shown, "no label") for text in texts)
    _, panel = found.figure().axes
    assert "bytes" in panel.get_xlabel()
    marks = {tuple(point) for line in panel.lines for point in line.get_xydata().tolist()}
    assert marks == {(row.bytes, 100 * row.accuracy) for row in found.rows}
    (left, right), (bottom, top) = panel.get_xlim(), panel.get_ylim()
    assert all(left < x < right and bottom < y < top for x, y in marks)


@pytest.mark.slow  # Draws pictures.
def test_one_model_sends_nothing_and_is_drawn(experiment, drawn, tmp_path) -> None:
    found = experiment(*drawn(models=1), liars=0, costs=True)
    assert list_costs(found.rows[0]) == [0] * 6
    found.save(tmp_path / "figure.png")
    left, right = found.figure().axes[1].get_xlim()
    assert left < 0 < right
