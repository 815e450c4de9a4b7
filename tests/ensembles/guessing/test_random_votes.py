"""Random tables of votes are read correctly, also with gaps, other columns, and in any order."""

from pathlib import Path
from random import Random

import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import vote_on
from tests.soaking import scaled

LABELS = (("cat", "dog", "fox", "owl"), ("A", "B", "C"), ("benign tumour", "normal"), ("yes", "no"))
NETS = (
    ("vgg", "resnet", "vit", "mlp", "svm"),
    ("Dr Ames", "Dr Cho", "AI"),
    ("run_1", "run_2", "run_3"),
)
NO_ANSWER = ("", "NA", "N/A", "#N/A", "#NV", "NULL", "\\N", "NaN", "None", "missing")

Answers = dict[str, dict[str, str]]
"""Model name -> sample name -> label."""


def described(random: Random) -> dict[str, str]:
    """Return a sample's cells in the columns that are not votes, such as "age" and "comment"."""
    return {
        "age": str(random.randint(20, 90)),
        "sex": random.choice("FM"),
        "split": random.choice(["test", "val"]),
        "comment": random.choice(["", "", "unclear", "see above, twice"]),
        "temperature": "0.7",
    }


def read(folder: Path) -> tuple[Answers, dict[str, str]]:
    """Return the answers of all models, and the true label of each sample."""
    vote = vote_on(folder / "votes", schema={"labels": "../truth.csv"})
    names, samples = vote.classes, vote.samples
    answers = {
        model: {sample: names[n] for sample, n in zip(samples, own, strict=True) if n >= 0}
        for model, own in zip(vote.nodes, vote.predictions, strict=True)
    }
    return answers, {sample: names[n] for sample, n in zip(samples, vote.truth, strict=True)}


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize("seed", range(scaled(ci=10, soak=40)))
def test_a_table_of_votes_is_read_alike_whatever_is_in_its_cells(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    labels, nets = random.choice(LABELS), random.choice(NETS)
    samples = [f"{number}.jpg" for number in random.sample(range(900), random.choice([6, 20, 50]))]
    truth = {sample: random.choice(labels) for sample in samples}
    answers: Answers = {
        net: {
            sample: true if random.random() < 0.8 else random.choice(labels)
            for sample, true in truth.items()
            if random.random() < 0.85
        }
        for net in nets
    }
    said = {label for own in answers.values() for label in own.values()}
    rows = [
        {"image": sample}
        | {net: own.get(sample, random.choice(NO_ANSWER)) for net, own in answers.items()}
        | described(random)
        for sample in samples
    ]
    columns = [*nets, *random.sample([*described(random)], random.randint(0, 5))]
    random.shuffle(columns)
    (tmp_path / "votes").mkdir()
    if random.random() < 0.5:
        random.shuffle(rows)
        frame = pd.DataFrame(rows)[["image", *columns]]
        frame.to_csv(tmp_path / "votes" / "all.csv", index=False)
    else:  # A file for each model, with a row for each sample that it has answered.
        for net, own in answers.items():
            held = pd.DataFrame({"image": own.keys(), "answer": own.values()})
            held.sample(frac=1, random_state=seed).to_csv(tmp_path / "votes" / f"{net}.csv")
    shuffled = random.sample([*truth.items()], len(truth))
    pd.DataFrame(shuffled, columns=["image", "label"]).to_csv(tmp_path / "truth.csv", index=False)
    found, true = read(tmp_path)
    assert found == answers, sorted(said)
    assert true == truth
