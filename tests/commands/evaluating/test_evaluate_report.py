"""What ``poqi evaluate`` reports on a few votes, whose figures can be counted by hand.

Tests of :mod:`poqi.evaluating.text`, :mod:`poqi.evaluating.details`, :mod:`poqi.evaluating.fields`
and :mod:`poqi.evaluating.votes`, and of a run's page in :mod:`poqi_ensembles.report.vote`.
"""

import json
import re
import shlex
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from poqi.main import main
from poqi_ensembles.kinds.classes import kind
from tests.commands.evaluating.test_html import words

VOTES = {"ann": "abaa", "bob": "abaa", "eve": "abab", "joe": "abbb", "truth": "abaa"}
"""All agree on the samples p and q, three on r, and s is a tie."""


@pytest.fixture
def evaluate(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys):
    """Return a function that evaluates a table, and returns its stdout and stderr."""
    monkeypatch.chdir(tmp_path)

    def run(options: str, votes=VOTES, samples="pqrs", status: int = 0) -> tuple[str, str]:
        columns = {name: [*cells] for name, cells in ({"sample": samples} | votes).items()}
        pd.DataFrame(columns).to_csv("votes.csv", index=False)
        assert main(["evaluate", "--outputs", "votes.csv", *shlex.split(options)]) == status
        return tuple(capsys.readouterr())

    return run


def flat(text: str) -> str:
    return " ".join(text.split())


SIMULATED = """
accuracy in % of each model
 0  ann  100.00
 1  bob  100.00
 2  eve   75.00
 3  joe   50.00

decided by every honest node: consensus 3, experts 0, most honest 0
without a common label: undecided 1, disagreement 0

--verbose adds notes on the baselines, each model's mistakes, rewards, messages and times.

accuracy in %      weighted  majority  median  trimmed  geometric  PoQI, paper
every honest node    100.00    100.00  100.00   100.00     100.00        75.00
Undecided samples count as wrong.
PoQI is ahead on 0 samples, majority on 1.
So majority's lead may be chance (p = 1.000).

In this run, at the 4 honest nodes:
agreement    not violated
integrity    not violated
total-order  not violated
termination  violated      on 1 sample, first on sample s
                           1 sample ended in a conflict that no rule resolved

To see how termination fails:
  poqi evaluate --outputs votes.csv --profile paper --explain s
"""


@pytest.mark.slow
def test_a_simulation_says_how_the_samples_have_ended(evaluate) -> None:
    assert SIMULATED in evaluate("--profile paper --html report.html")[0]
    assert "profile paper" in words()
    assert "The properties in this run At the 4 honest nodes" in words()
    assert "termination violated on 1 sample, first on sample s" in words()


def test_counted_votes_are_summed_up(evaluate) -> None:
    text = evaluate("--profile hardened")[0]
    assert "\nmost votes win; profile hardened; votes counted, no messages simulated\n" in text
    assert "\n\naccuracy in %\n 0  ann " in text
    assert "\n\n4 nodes decided 4 of 4 samples; 2 answers hold if any one node lies." in text


def test_a_model_that_always_differs_is_named(evaluate) -> None:
    votes = dict.fromkeys(["ann", "bob", "eve"], "abc" * 10) | {"joe": "bca" * 10}
    text = evaluate("--profile hardened", votes, [f"s{n}" for n in range(30)])[0]
    assert "agreement with the vote in %; there are no true labels" in text
    assert "joe" in text.partition("nodes decided")[2].partition("--verbose adds")[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "hint"), [("", "This is the paper's protocol"), ("--reading timeout=vote", None)]
)
def test_hardened_is_suggested_unless_a_reading_is_changed(options, hint, tmp_path, capsys) -> None:
    np.save(tmp_path / "scores.npy", np.tile([(0.9, 0.1), (0.2, 0.8)], (4, 3, 1)))
    assert main(["evaluate", "--outputs", str(tmp_path / "scores.npy"), *options.split()]) == 0
    hints = re.findall(r"(.*); with --profile hardened, most votes win", capsys.readouterr().out)
    assert hints == ([hint] if hint else [])


@pytest.mark.slow
@pytest.mark.parametrize(("width", "title"), [(78, "PoQI, paper"), (77, "PoQI")])
def test_the_table_names_the_profile_if_it_has_room(width, title, evaluate, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", str(width))
    assert re.search(f"  geometric +{title}\nevery honest node", evaluate("--profile paper")[0])


@pytest.mark.slow
def test_a_sample_whose_name_cannot_be_printed_is_suggested_by_its_number(evaluate) -> None:
    samples = ["p", "q", "r", "s\x1bt"]
    assert " --explain 3\n" in evaluate("--profile paper", samples=samples)[0]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "has_nodes"),
    [("--profile hardened", True), ("--weights 1,1,1,2", False), ("--known known.csv", False)],
)
def test_only_a_vote_that_nodes_could_run_has_rewards_and_messages(
    options, has_nodes, evaluate
) -> None:
    Path("known.csv").write_text("sample,label\np,a\nq,b\n")
    text = evaluate(f"{options} --verbose")[0]
    assert ("\nrewards: " in text, "\nmessages: " in text) == (has_nodes, has_nodes)


@pytest.mark.slow
def test_a_run_that_decides_nothing_has_sent_messages_but_no_commit(evaluate) -> None:
    ties = {"ann": "ab", "bob": "ab", "eve": "ba", "joe": "ba"}
    fields = json.loads(evaluate("--profile paper --json", ties, "pq")[0])
    assert not fields["messages"]["by_kind"].get("commit")
    text = evaluate("--profile paper --verbose", ties, "pq")[0]
    assert f"\nmessages: {fields['messages']['total']}\n" in text


@pytest.mark.slow
def test_a_faulty_node_sends_messages_and_keeps_no_rewards(evaluate) -> None:
    fields = json.loads(evaluate("--profile hardened --json --faulty-nodes joe")[0])
    assert [own is None for own in fields["rewards_by_node"]] == [False, False, False, True]
    assert 0 < fields["messages"]["by_faulty_nodes"] < fields["messages"]["total"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("option", "file", "whole"),
    [("--html", "report.html", "4 models on 4 samples"), ("--save-labels", "agreed.csv", "\ns,")],
)
def test_files_cover_all_samples_beside_an_explanation(option, file, whole, evaluate) -> None:
    evaluate(f"--explain p {option} {file}")
    assert whole in Path(file).read_text("utf-8")


@pytest.mark.slow
def test_an_explanation_has_the_warnings_of_the_report_once(evaluate) -> None:
    liars = "--profile paper --faulty-nodes eve,joe"
    warnings = evaluate(liars)[1]
    assert "2 of 4 models are faulty" in warnings
    for files in "", "--save-labels agreed.csv":
        assert evaluate(f"{liars} --explain p {files}")[1].count("2 of 4 models are faulty") == 1


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("--trace run.json", "name it with --explain"),
        ("--explain p --trace - --save-labels -", "two outputs go to the same file"),
        ("--html report.pdf", "must end in .html"),
    ],
)
def test_an_output_that_cannot_be_written_is_refused_at_once(options, error, evaluate) -> None:
    printed, message = evaluate(options, status=2)
    assert printed == ""
    assert error in message


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize(
    ("models", "samples", "is_warned"), [(10, 4000, True), (10, 3999, False), (9, 5000, False)]
)
def test_a_long_simulation_of_many_models_is_announced(
    models, samples, is_warned, tmp_path, capsys, monkeypatch
) -> None:
    def stop(*_: object) -> None:
        raise ValueError("the vote begins")

    monkeypatch.setattr(kind, "compare", stop)
    np.save(tmp_path / "scores.npy", np.resize([(0.9, 0.1), (0.2, 0.8)], (models, samples, 2)))
    main(["evaluate", "--outputs", str(tmp_path / "scores.npy"), "--profile", "paper"])
    before, _ = flat(capsys.readouterr().err).split("the vote begins")
    assert (f"{models} models for {samples:,} samples can take minutes" in before) == is_warned
