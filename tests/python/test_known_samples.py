"""A few samples with a known answer expose a gang, and are kept out of every measurement."""

import json
from contextlib import nullcontext
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main

CLASSES = np.array(["cat", "dog", "fox"])
TRUTH = np.random.default_rng(0).integers(3, size=400)
KNOWN = dict(enumerate(CLASSES[TRUTH[:20]]))
GANG = "liar0", "liar1", "liar2"

# The liars answer alike on purpose, and their names set them apart.
has_a_gang = pytest.mark.filterwarnings(
    "ignore:liar.. it has the same outputs as liar0", "ignore:two series vote together"
)


def panel(honest: int = 7, liars: int = 3, *, tame: bool = False) -> dict[str, np.ndarray]:
    """Return weak honest models, and liars who agree on a wrong label, unless tame and watched."""
    random = np.random.default_rng(1)
    guesses = random.integers(3, size=(honest, 400))
    own = np.where(random.random(guesses.shape) < 0.5, TRUTH, guesses)
    popular = (np.eye(3)[own].sum(axis=0) + random.random((400, 3)) - 99 * np.eye(3)[TRUTH]).argmax(
        1
    )
    lie = np.where(tame & (np.arange(400) < 20), TRUTH, popular)
    votes = {f"model{number}": CLASSES[labels] for number, labels in enumerate(own)}
    return votes | {f"liar{number}": CLASSES[lie] for number in range(liars)}


def accuracy(result: poqi.Agreement) -> float:
    return float((result.answers == CLASSES[TRUTH])[20:].mean())


@pytest.mark.slow
@has_a_gang
@pytest.mark.parametrize("tame", [False, True], ids=["secret", "given away"])
def test_a_gang_that_captures_learned_weights_is_left_out(tame: bool) -> None:
    votes = panel(tame=tame)
    result = poqi.agree(votes, known=KNOWN)
    assert result.known.left_out == GANG
    assert accuracy(result) > 0.85 > 0.7 > accuracy(poqi.agree(votes, weights="learned"))
    assert "Left out: liar0, liar1, liar2; on the known samples, " in repr(result)
    assert f"{60 * tame} of their 60 votes are right" in result.known.evidence
    assert "Left out: liar0" in result._repr_html_()
    assert result.reliability[-3:].max() < 0.2 < result.reliability[:-3].min()


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("honest", "liars"), [(3, 1), (3, 2), (2, 3)])
def test_models_that_fail_the_known_samples_are_left_out_however_many(honest, liars) -> None:
    with pytest.warns(UserWarning, match="the same outputs as") if liars > 1 else nullcontext():
        result = poqi.agree(panel(honest, liars), known=KNOWN)
    assert result.known.left_out == GANG[:liars]


@pytest.mark.slow
def test_without_liars_the_answers_are_those_of_learned_weights_or_the_known_ones() -> None:
    result = poqi.agree(panel(liars=0), known=KNOWN)
    assert result.known.left_out == ()
    learned = poqi.agree(panel(liars=0), weights="learned")
    assert result.answers.tolist() == [*KNOWN.values(), *learned.answers[20:]]
    assert {*result.decided_by[:20]} == {"known"}
    assert not (result.tied | result.overruled)[:20].any()


@pytest.mark.slow
def test_the_order_of_the_models_does_not_matter() -> None:
    with pytest.warns(UserWarning, match="the same outputs as liar0"):
        forward = poqi.agree(panel(), known=KNOWN)
    with pytest.warns(UserWarning, match="the same outputs as liar2"):
        backward = poqi.agree(dict(reversed(panel().items())), known=KNOWN)
    assert backward.answers.tolist() == forward.answers.tolist()


def test_known_answers_are_matched_to_the_names_of_samples_and_classes() -> None:
    texts = [["It is 1,000.", "Paris", "1/2"]] * 3
    known = pd.Series({"q1": 1000, "q2": "paris", "q3": "7"})
    result = poqi.agree(texts, kind="texts", samples=["q1", "q2", "q3"], known=known)
    assert result.answers[1:].tolist() == ["Paris", "7"]
    assert result.support.tolist() == [3, 3, 0]
    scores = np.eye(3)[np.array([TRUTH, TRUTH, (TRUTH + 1) % 3])] * 0.7 + 0.1
    with pytest.warns(UserWarning, match="the same (outputs|answer) as node 0"):
        by_scores = poqi.agree(scores, known=dict(enumerate(TRUTH[:20])))
    assert by_scores.known.left_out == ("node 2",)
    assert by_scores.labels.tolist() == TRUTH.tolist()


@pytest.mark.slow  # Tries many forms of input.
@has_a_gang
def test_true_labels_only_measure_and_not_on_the_known_samples(tmp_path: Path, capsys) -> None:
    table = pd.DataFrame(panel() | {"truth": CLASSES[TRUTH]})
    assert poqi.agree(table, answer="{model}", truth="truth").known is None
    result = poqi.agree(table, answer="{model}", truth="truth", known=KNOWN)
    assert (result.truth >= 0).tolist() == [False] * 20 + [True] * 380
    table.to_csv(tmp_path / "votes.csv", index=False)
    (tmp_path / "schema.toml").write_text('answer = "{model}"\ntruth = "truth"')
    command = ["evaluate", "--outputs", f"{tmp_path}/votes.csv", "--known", f"{tmp_path}/gold.csv"]
    for header in False, True:
        pd.Series(KNOWN, name="answer").to_csv(tmp_path / "gold.csv", header=header)
        assert main([*command, "--json"]) == 0
        report = json.loads(capsys.readouterr().out)
        assert report["known"]["left_out"] == [*GANG]
        assert report["known"]["samples"] == report["decided_by"]["known"] == 20
        assert report["accuracy"]["poqi"] == pytest.approx(accuracy(result))
    assert main(command) == 0
    assert "measured on the 380 samples" in capsys.readouterr().out
    assert main([*command, "--faulty-nodes", "1"]) == 2
    assert "--known needs the profile hardened" in capsys.readouterr().err
    assert main([*command[:-1], f"{tmp_path}/votes.csv"]) == 2


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"known": {}}, "at least one sample"),
        ({"known": ["cat"]}, "at least one sample"),
        ({"known": {400: "cat"}}, "the sample '400', which is not among the 400"),
        ({"known": {0: None}}, "no answer for the sample 0"),
        ({"known": {0: "cat", "0": "dog"}}, "two different answers for the sample 0"),
        ({"known": {0: 1, 1: 2}}, "the answer '1', which no model gives"),
        ({"known": KNOWN, "weights": [1] * 8}, "leave out weights="),
        ({"known": KNOWN, "profile": "paper"}, "needs the profile hardened"),
        ({"known": KNOWN, "kind": "boxes"}, "one class for each sample"),
    ],
)
def test_known_answers_that_do_not_fit_are_refused(options: dict, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        poqi.agree(panel(liars=1), **options)


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.parametrize("names", [[f"q{400 - n}" for n in range(400)], range(1000, 1400)])
@has_a_gang
def test_named_samples_can_be_known_by_their_position(names, tmp_path: Path, capsys) -> None:
    table = pd.DataFrame({"id": names, **panel()})
    known = poqi.agree(table, sample="id", answer="{model}", known=KNOWN).known
    (tmp_path / "schema.toml").write_text('sample = "id"\nanswer = "{model}"')
    assert (known.samples.tolist(), known.left_out) == ([*range(20)], GANG)
    table.to_csv(tmp_path / "votes.csv", index=False)
    pd.Series(KNOWN).to_csv(tmp_path / "gold.csv", header=False)
    files = ["--outputs", str(tmp_path / "votes.csv"), "--known", str(tmp_path / "gold.csv")]
    assert main(["evaluate", *files]) == 0
    assert "20 samples are known" in capsys.readouterr().out


@pytest.mark.slow
def test_numbers_of_which_only_some_are_names_are_not_taken_for_positions() -> None:
    with pytest.raises(ValueError, match="has the sample '0', which is not among"):
        poqi.agree(pd.DataFrame({"id": range(1, 401), **panel(liars=0)}), known=KNOWN)


def test_a_known_text_is_met_in_any_spelling() -> None:
    texts = dict.fromkeys("abc", ("Yes", "yes", "0.5", "1/2"))
    result = poqi.agree(texts, kind="texts", known={1: "Yes", 3: "0.5"})
    assert (result.labels == result.predictions).all()
