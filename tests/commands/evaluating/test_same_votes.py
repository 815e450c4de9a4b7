"""Every command counts the votes of ``poqi.agree``: tied scores, empty cells, and a crowd."""

import json
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.certifying import searched_attacks
from poqi.main import main
from poqi_core.messages.events import Sample
from poqi_core.messages.prediction import label_of
from tests.soaking import scaled, seed_range

CLASSES = ["cat", "dog", "fox"]
SAMPLES = 6
A_LIAR_HAS_NO_ANSWER = 20_261_252
"""A seed with a witness that needs no lie, but whose liar has given no answer."""


def drawn(seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Draw the scores of four models, many of them tied, flat or missing, and the true classes."""
    random = np.random.default_rng(seed)
    truth = random.integers(3, size=SAMPLES)
    truth[:3] = 0, 1, 2
    weights = random.integers(1, 3, (4, SAMPLES, 3)) + np.eye(3)[truth] * random.integers(
        2, size=(4, SAMPLES, 1)
    )
    scores = weights / weights.sum(axis=2, keepdims=True)
    scores[random.integers(4), random.integers(SAMPLES)] = np.nan
    return scores, truth


@pytest.mark.slow  # Computes certificates.
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("seed", [*seed_range(ci=1, soak=24), A_LIAR_HAS_NO_ANSWER])
def test_all_commands_count_the_votes_of_agree(
    seed: int, tmp_path: Path, capsys, monkeypatch
) -> None:
    monkeypatch.setattr(searched_attacks, "MOST_NODES", scaled(ci=0, soak=5))  # It takes seconds.
    scores, truth = drawn(seed)
    answers = {f"net{node}": own for node, own in enumerate(scores)}
    agreed = poqi.agree(answers)
    is_right, votes = agreed.labels == truth, np.asarray(agreed.votes)
    withstands_one = is_right & (agreed.liars_withstood >= 1)

    np.savez(tmp_path / "outputs.npz", **answers)
    np.save(tmp_path / "labels.npy", truth)
    where = "--outputs", str(tmp_path / "outputs.npz"), "--labels", str(tmp_path / "labels.npy")
    where += "--schema", "scores={model}"  # So few rows can look like the best scores, in order.
    assert main(["evaluate", *where, "--profile", "hardened", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["accuracy"]["poqi"] == pytest.approx(is_right.mean())

    nobody, *single, _ = poqi.robustness(answers, truth).rows
    assert nobody.random_lies == is_right.mean()
    assert nobody.majority_vote == (is_right & ~agreed.tied).mean()
    assert min(row.majority_vote for row in single) >= withstands_one.mean()

    in_rounds = poqi.certify(answers, truth, profile="synchronous")
    assert (in_rounds.right_without_liars == is_right).all()
    assert (in_rounds.certified == withstands_one).all()

    for profile in "paper", "hardened":
        for sample in seed % SAMPLES, SAMPLES - 1:
            trace = poqi.witness(answers, truth, sample=sample, profile=profile).trace
            for node, event, _ in () if trace is None else trace.run.deliveries:
                if isinstance(event, Sample):
                    given = votes[node, int(trace.run.names.samples[event.index])]
                    assert label_of(event.prediction) == given


def test_a_tied_score_is_a_vote_for_the_lowest_class() -> None:
    tied, clear, fox = [0.4, 0.4, 0.2], [0.8, 0.1, 0.1], [0.1, 0.1, 0.8]
    scores = [np.array([own, fox]) for own in (tied, tied, clear, clear)]
    found = poqi.witness(scores, ["cat", "fox"], sample=0, classes=CLASSES)
    assert (found.verdict, "3 honest models predict cat" in found.sentence) == ("holds", True)


@pytest.mark.slow  # Computes certificates.
def test_no_run_of_the_published_protocol_fills_an_empty_cell() -> None:
    votes = {"ann": [None, "a"], "bob": [None, "a"], "eve": ["b", "a"], "joe": ["b", "a"]}
    found = poqi.witness(votes, [*"ba"], sample=0, profile="paper")
    assert (found.verdict, found.trace) == ("undetermined", None)
    assert "has no answer" in found.sentence


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("gold", [52, 13])
def test_what_has_one_f_refuses_a_crowd_or_is_given_that_f(
    gold: int, tmp_path: Path, capsys
) -> None:
    rows = [
        f"t{task},w{(task + step) % 13},{CLASSES[task % 3]},{CLASSES[task % 3] * (task < gold)}"
        for task in range(52)
        for step in (0, 1, 3, 9)
    ]
    file = tmp_path / "crowd.csv"
    file.write_text("\n".join(["task,worker,label,truth", *rows]))
    schema = {"sample": "task", "model": "worker", "answer": "label", "truth": "truth"}
    with pytest.raises(ValueError, match="crowd"):
        poqi.robustness(file, schema=schema)
    certificate = poqi.certify(file, schema=schema, profile="synchronous")
    assert certificate.certified.all()
    assert "each sample's votes" in repr(certificate)
    options = ["--schema", *(f"{key}={name}" for key, name in schema.items())]
    assert main(["evaluate", "--outputs", str(file), *options, "--faulty-nodes", "w1"]) == 2
    assert "crowd" in capsys.readouterr().err
