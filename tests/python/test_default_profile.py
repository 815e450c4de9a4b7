"""The answers choose the profile of an evaluation, and no label comes from stand-in votes alone."""

import json

import numpy as np
import pytest

import poqi
from poqi.main import main
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

TRUE = np.arange(60) % 5
SCORES = np.random.default_rng(0).normal(size=(4, 60, 5)) + 2 * np.eye(5)[TRUE]


def with_gaps(scores, share, seed=0):
    is_missing = np.random.default_rng(seed).random(scores.shape[:2]) < share
    return np.where(is_missing[..., np.newaxis], np.nan, scores)


def profile_of(result):
    return "paper" if "views" in result.to_frame() else "hardened"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answers", "options", "profile"),
    [
        (SCORES, {}, "paper"),
        (SCORES[:3], {}, "hardened"),
        (list(SCORES.argmax(axis=2)), {}, "hardened"),
        (with_gaps(SCORES, 0.02), {}, "hardened"),
        (SCORES, {"weights": [1, 2, 1, 1]}, "hardened"),
        (SCORES, {"known": {0: 0}}, "hardened"),
        (SCORES, {"faulty_nodes": [3], "seed": 4}, "paper"),
        (SCORES[:3], {"readings": {"timeout": "vote"}}, "paper"),
    ],
)
def test_only_complete_scores_of_four_models_get_the_published_protocol(answers, options, profile):
    assert profile_of(poqi.evaluate(answers, TRUE, **options)) == profile


@pytest.mark.parametrize("voter", range(4))
def test_one_model_without_scores_is_enough_for_the_repaired_protocol(voter):
    answers = [own.argmax(axis=1) if node == voter else own for node, own in enumerate(SCORES)]
    assert profile_of(poqi.evaluate(answers, TRUE)) == "hardened"


@pytest.mark.slow
def test_neither_a_page_nor_running_the_models_changes_the_result(tmp_path, monkeypatch, capsys):
    def evaluate(*options):
        assert main(["evaluate", "--json", *options]) == 0
        report = json.loads(capsys.readouterr().out)
        return report["configuration"]["profile"], report["accuracy"]["poqi"]

    monkeypatch.chdir(tmp_path)
    np.savez("test.npz", x=SCORES.swapaxes(0, 1), labels=TRUE)
    code = (f"def m{node}(batch):\n    return batch[:, {node}]\n" for node in range(4))
    (tmp_path / "four_slices.py").write_text("".join(code))
    asked = evaluate("--inputs", "test.npz", *(f"--model=four_slices:m{node}" for node in range(4)))
    assert asked[0] == "paper"
    assert evaluate("--outputs", "poqi-outputs") == asked
    assert evaluate("--outputs", "poqi-outputs", "--html", "page.html") == asked


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["paper", None, "literal", "experiments"])
def test_each_label_was_given_by_a_model(profile):
    for seed in seed_range(ci=1, soak=50):
        scores = with_gaps(SCORES, 0.4, seed)
        votes = np.where(np.isnan(scores[..., 0]), -1, np.nan_to_num(scores).argmax(axis=2))
        result = poqi.evaluate(scores, TRUE, profile=profile)
        labels = result.vote.labels
        assert (labels >= 0).any()
        assert ((labels == votes).any(axis=0) | (labels < 0)).all()
        assert result.accuracy["poqi"] == (labels == TRUE).mean()
        if profile:
            assert np.array_equal(poqi.agree(scores, profile=profile).labels, labels)
            rows = poqi.experiment(scores, TRUE, methods=[profile], liars=[0]).rows
            assert rows[0].accuracy == pytest.approx(result.accuracy["poqi"])


@pytest.mark.slow
def test_a_reading_alone_lets_no_missing_answer_vote():
    scores, change = with_gaps(SCORES, 0.2), {"quorum": "intersecting"}
    votes = [[None if np.isnan(row[0]) else row.argmax() for row in own] for own in scores]
    for answers in scores, votes, np.nan_to_num(scores):
        with pytest.raises(ValueError, match="profile="):
            poqi.evaluate(answers, TRUE, readings=change)
    for profile in "paper", "hardened":
        assert profile_of(poqi.evaluate(scores, TRUE, readings=change, profile=profile)) == profile
    only_crashed = [*SCORES[:3], scores[3]]
    assert poqi.evaluate(only_crashed, TRUE, readings=change, crashed_nodes=[3]).vote.crashed


@pytest.mark.slow
def test_the_papers_tables_take_missing_answers_only_for_their_own_profile(tmp_path, capsys):
    for name, array in (*zip("abcd", with_gaps(SCORES, 0.2), strict=True), ("labels", TRUE)):
        np.save(tmp_path / name, array[:20])
    command = ["paper", "tables", "--seeds", "1", "--workers", "1", "--outputs", str(tmp_path)]
    command += ["--output", str(tmp_path / "runs")]
    for options in [], ["--profile", "paper"], ["--reading", "quorum=majority"]:
        assert main([*command, *options]) == 2
        assert "--profile experiments" in capsys.readouterr().err
    assert main([*command, "--profile", "experiments"]) == 0
