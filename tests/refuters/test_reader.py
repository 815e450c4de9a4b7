"""Fewer than half of the models never change how the others are read, whatever they send."""

import warnings

import numpy as np
import pandas as pd
import pytest
from numpy.random import Generator

import poqi
from poqi.main import main

CLASSES, SAMPLES = ["cat", "dog", "fox"], [f"s{number}" for number in range(6)]


def one_of(random: Generator, *choices):
    return choices[random.integers(len(choices))]


def written(form: str, scores: np.ndarray, classes: list, samples: list) -> object:
    """Return scores in one of the forms that libraries give them."""
    votes = [classes[best] for best in scores.argmax(axis=1)]
    if form == "pipeline":
        ranked = [sorted(zip(row, map(str, classes), strict=True))[::-1] for row in scores.tolist()]
        return [[{"label": label, "score": score} for score, label in row] for row in ranked]
    return {
        "array": lambda: scores,
        "numbers": lambda: scores.argmax(axis=1),
        "votes": lambda: votes,
        "votes by name": lambda: dict(zip(samples, votes, strict=True)),
        "frame": lambda: pd.DataFrame(scores, columns=classes),
        "frame by name": lambda: pd.DataFrame(scores, samples, classes),
    }[form]()


FORMS = ("array", "numbers", "votes", "votes by name", "frame", "frame by name", "pipeline")


def lie(random: Generator) -> object:
    numbered = [f"LABEL_{number}" for number in range(4)]
    pool = one_of(
        random,
        CLASSES,
        [*CLASSES, "owl"],
        [0, 1, 2],
        [1, 2, 3],
        numbered,
        [*"abc"],
        ["Cat", "DOG", "fox"],
    )
    classes = [pool[n] for n in random.permutation(len(pool))[: one_of(random, 2, 3, 3, 3, 4)]]
    pool = one_of(
        random, SAMPLES, [*SAMPLES, *"uvwxyz"], [*range(7)], [f"a/{name}.png" for name in SAMPLES]
    )
    samples = [pool[n] for n in random.permutation(len(pool))[: one_of(random, 3, 6, 6, 6, 12)]]
    scores = random.dirichlet(np.ones(len(classes)), len(samples))
    return written(one_of(random, *FORMS), scores, classes, samples)


@pytest.mark.slow  # Tries many drawn inputs.
def test_liars_change_neither_the_votes_of_others_nor_their_samples(trials) -> None:
    for random in trials(30):
        form, count = one_of(random, *FORMS), one_of(random, 3, 4, 5, 7)
        scores = random.dirichlet(np.ones(3), (count, 6))
        models = {f"m{n}": written(form, own, CLASSES, SAMPLES) for n, own in enumerate(scores)}
        liars = random.permutation(count)[: random.integers(1, (count + 1) // 2)].tolist()
        common, collude = lie(random), random.random() < 0.5
        lies = {f"m{n}": common if collude else lie(random) for n in liars}
        given = one_of(random, {}, {}, {"classes": CLASSES}, {"samples": SAMPLES})
        with warnings.catch_warnings(record=True, action="always") as said:
            before, after = poqi.agree(models, **given), poqi.agree(models | lies, **given)
        unsure = " ".join(str(warning.message) for warning in said)
        if before.samples or "names of the samples" not in unsure:
            assert after.samples[:6] == before.samples or after.samples == (
                *range(len(after.samples)),
            )
        assert before.samples or len(after.labels) == 6 or len(liars) > before.faults
        for model in {*range(count)} - {*liars}:
            old, new = before.predictions[model], after.predictions[model, :6]
            if before.classes:
                assert [after.classes[n].lower() for n in new] == [before.classes[n] for n in old]
                continue
            assert new.tolist() == old.tolist()
            if after.classes and "names of the classes" not in unsure:
                assert [str(after.classes[n])[-1] for n in new] == [*map(str, old)]


@pytest.mark.parametrize("header", ["id", ""])
@pytest.mark.parametrize("odd", [range(40), range(1, 50)])
def test_one_file_does_not_renumber_the_samples(header, odd, tmp_path, capsys) -> None:
    true = np.random.default_rng(0).choice(CLASSES, 50)
    for name, numbers in {"a": odd, **dict.fromkeys("bcde", range(1, 41))}.items():
        own = np.where(np.arange(50) % 10 == "abcde".index(name), "cat", true)
        rows = [f"{number},{label}\n" for number, label in zip(numbers, own, strict=False)]
        (tmp_path / f"{name}.csv").write_text("".join([f"{header},pred\n", *rows]))
    status = main(["evaluate", "--outputs", str(tmp_path), "--save-labels", "-"])
    printed = capsys.readouterr()
    if odd[0] == 0:
        assert (status, printed.out) == (2, "")
        assert "a.csv numbers its rows in another way" in printed.err
        return
    assert [line.split(",")[:2] for line in printed.out.splitlines()[1:]] == [
        [str(number), label] for number, label in enumerate(true[:40], 1)
    ]
    assert "warning" in printed.err


def test_one_file_of_boxes_does_not_stop_a_vote_on_classes(tmp_path) -> None:
    for name, last in zip("abc", CLASSES, strict=True):
        (tmp_path / f"{name}.csv").write_text(f"id,pred\nx,cat\ny,dog\nz,{last}\n")
    (tmp_path / "d.csv").write_text("image,label,xmin,ymin,xmax,ymax\nx,cat,0,0,9,9\n")
    with pytest.warns(UserWarning, match="d has no vote"):
        assert poqi.agree(tmp_path).answers.tolist() == ["cat", "dog", None]
