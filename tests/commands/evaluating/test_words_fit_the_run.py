"""What a report says of ties and disputes is true of the votes, and its hints fit the options."""

import json
import re
import sys
from collections import Counter
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.main import main
from tests.selection import as_slow

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


@pytest.fixture
def report(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    Path("votes.csv").write_text("ann,bob,eve,joe\n0,0,0,1\n1,1,1,1\n0,1,0,0\n")
    Path("texts.txt").write_text("to be\nor not\nto be it\n")
    Path("mine.txt").write_text("0\n1\n0\n")
    Path("given.csv").write_text("sample,answer\n0,0\n1,1\n2,0\n")
    Path("steady.py").write_text("def scores(texts):\n    return [[0.9, 0.1]] * len(texts)\n")

    def run(options: str) -> str:
        assert main(["evaluate", *options.split()]) == 0
        return " ".join(capsys.readouterr().out.split())

    return run


@pytest.mark.slow
def test_a_conflict_sample_is_tied_only_if_its_votes_are() -> None:
    votes = np.random.default_rng(0).integers(4, size=(5, 30))
    votes[:, 1::2] = 0  # A conflict waits for the next decision.
    vote = poqi.evaluate(votes, profile="paper").vote
    seen = set()
    for sample, rule in enumerate(vote.decided_by):
        counts = Counter(votes[:, sample].tolist())
        support = counts.pop(vote.labels[sample], 0)
        assert vote.tied[sample] == (support == max(counts.values(), default=0))
        seen.add((rule in ("experts", "most honest"), vote.tied[sample]))
    assert seen >= {(True, True), (True, False)}


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, *as_slow(1, 2, 3)])
def test_the_section_on_disputes_counts_no_unanimous_sample(seed: int) -> None:
    votes = (np.random.default_rng(seed).random((4, 20)) < 0.15).astype(int)
    result = poqi.evaluate(votes, profile="paper", faulty_nodes=[2, 3], seed=seed)
    differs, page = votes[0] != votes[1], result._repr_html_()
    is_undecided = np.array(result.vote.decided_by) == "undecided"
    caption = re.search(f"The honest models differ on {differs.sum()} sample[^<]*", page)[0]
    assert re.search(f" {(is_undecided & differs).sum()} (is|are) undecided", caption)
    assert f"Among all 20 samples: {is_undecided.sum()} are undecided." in page


@pytest.mark.slow
@pytest.mark.parametrize(
    ("profile", "words"), [("paper", "the rewards decided"), ("hardened", "got a label")]
)
def test_the_count_of_ties_says_which_cards_it_is_about(profile: str, words: str) -> None:
    """Some samples with equal votes stay undecided: by a deadlock, or for too few votes."""
    votes = np.zeros((7, 30), int)
    votes[3:6, 1::3] = 1
    if profile == "paper":
        result = poqi.evaluate(np.eye(10)[votes], profile=profile, faulty_nodes=[6])
    else:
        votes[:6, 0] = 0, 0, 1, 1, 2, 2
        votes[:6, 2] = range(6)
        result = poqi.evaluate(votes[:6], profile=profile)
    section = result._repr_html_().partition("Most disputed")[2].partition("</section>")[0]
    marked = section.count("<span>tie</span>")
    assert 0 < marked == result.vote.tied.sum() < section.count("<article")
    assert re.search(f" {marked} (is a tie|are ties) that {words}", section)


def test_only_a_doubt_about_further_samples_gets_a_note() -> None:
    votes = [["a", "a", None], ["b", None, None]]
    page = poqi.agree(votes)._repr_html_()
    tie = "1 is a tie that got a label, but not by the number of votes."
    assert f"The models differ on 1 sample. {tie} 1 has" in page
    assert re.findall("Among all 3 samples: ([^<]*)", page) == [
        "2 have the answer of only one node.",
        "1 is undecided, as it has no votes.",
    ]


@pytest.mark.slow
def test_the_accuracy_of_the_published_protocol_depends_on_the_order() -> None:
    votes = np.array([[0, 0, 1, 2], [0, 0, 0, 0]]).T
    results = [poqi.evaluate(votes[:, ::step], [0, 0], profile="paper") for step in (1, -1)]
    assert results[0].accuracy["poqi"] != results[1].accuracy["poqi"]


MODELS = "--inputs texts.txt " + " ".join(f"--model {name}=steady:scores" for name in "abcd")


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    ["--profile hardened", "--weights 1,1,1,2", "--known given.csv", "--reading outcome=vote"],
)
def test_it_does_not_if_an_option_rules_that_protocol_out(options: str, report) -> None:
    assert "--profile paper" not in report(f"{MODELS} {options}")


@pytest.mark.slow
def test_saved_scores_keep_the_published_protocol(report) -> None:
    asked = poqi.ask(dict.fromkeys("abcd", "steady:scores"), "texts.txt")
    assert poqi.evaluate(asked).vote.protocol == "paper"
    assert "This is the paper's protocol" in report("--outputs poqi-outputs --inputs texts.txt")


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [
        "--outputs votes.csv",
        "--outputs votes.csv --profile paper",
        "--outputs votes.csv --known given.csv",
        "--outputs votes.csv --kind numbers",
        *as_slow(MODELS),
    ],
)
def test_a_report_without_true_labels_says_how_to_give_them(options: str, report) -> None:
    assert "with --labels" in report(options)
    assert "with --labels" not in report(f"{options} --labels mine.txt")


@pytest.mark.slow
def test_the_hint_fits_a_function_and_labels_that_were_found(report) -> None:
    assert "pass them as truth=" in str(poqi.evaluate("votes.csv"))
    Path("mine.txt").rename("labels.txt")
    assert "To compare" not in report("--outputs votes.csv")


@pytest.mark.slow
def test_a_report_on_boxes_has_the_hint_only_without_true_boxes(report) -> None:
    box = {"image_id": 1, "category_id": 1, "bbox": [0, 0, 9, 9]}
    Path("boxes").mkdir()
    for name in "abc":
        Path(f"boxes/{name}.json").write_text(json.dumps([box | {"score": 0.5}]))
    assert "with --labels" in report("--outputs boxes --kind xywh")
    true = {"images": [{"id": 1}], "categories": [{"id": 1, "name": "car"}], "annotations": [box]}
    Path("boxes/labels.json").write_text(json.dumps(true))
    assert "with --labels" not in report("--outputs boxes --kind xywh")
