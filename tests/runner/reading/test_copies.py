"""Two files with the same outputs give a warning, because one model may be voting twice."""

import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from read_files import models_in, report_on, vote_and_warnings
from soaking import seed_range

CLASSES = "cat,dog,fox"


TRUTH = np.random.default_rng(0).integers(3, size=60)


def softmax_outputs(seed: int) -> np.ndarray:
    """Return random probabilities for 60 samples, from a model that is right about most of them."""
    logits = np.random.default_rng(seed).normal(size=(60, 3)) + 2 * np.eye(3)[TRUTH]
    return np.exp(logits) / np.exp(logits).sum(axis=1, keepdims=True)


def saved(path: Path, numbers: np.ndarray, decimals: str = "%.6f") -> None:
    np.savetxt(path, numbers, decimals, ",", header=CLASSES, comments="")


def test_a_copy_by_the_browser_is_named_with_the_option_that_leaves_it_out(
    tmp_path: Path,
) -> None:
    for name, seed in {"a": 1, "a (1)": 1, "b": 2, "c": 3}.items():
        saved(tmp_path / f"{name}.csv", softmax_outputs(seed))
    _, (warning,) = vote_and_warnings(tmp_path)
    assert warning == (
        "a (1): it has the same outputs as a, and both vote; if one is a copy, leave it out"
    )
    (warning,) = report_on(tmp_path)["warnings"]
    assert "if one is a copy, add --exclude 'a (1)'" in warning
    report = report_on(tmp_path, "--exclude", "a (1)")
    assert (models_in(report), report["warnings"]) == (["a", "b", "c"], [])


def test_the_same_numbers_in_two_formats_are_copies(tmp_path: Path) -> None:
    saved(tmp_path / "table.csv", softmax_outputs(1), "%.4f")
    np.save(tmp_path / "array.npy", np.log(softmax_outputs(1)) + 3)
    np.save(tmp_path / "other.npy", softmax_outputs(2))
    _, (names, warning) = vote_and_warnings(tmp_path)
    assert re.match(r"the names of the classes \(.*\) come only from table, so no guarantee", names)
    assert warning.startswith("table: it has the same outputs as array, and both vote")


@pytest.mark.parametrize("name", ["b", "a copy"])
def test_models_that_are_nearly_always_sure_can_agree(tmp_path: Path, name: str) -> None:
    """On an easy task, equal labels give a warning only if a name says that a file is a copy."""
    nearly = np.where(np.arange(60) < 3, (TRUTH + 1) % 3, TRUTH)
    for file, numbers in {"a": TRUTH, name: TRUTH, "c": nearly}.items():
        saved(tmp_path / f"{file}.csv", np.eye(3)[numbers])
    assert len(vote_and_warnings(tmp_path)[1]) == (name == "a copy")


def test_equal_votes_from_other_scores_are_no_copies() -> None:
    sharper = softmax_outputs(1) ** 2
    scores = [softmax_outputs(1), sharper / sharper.sum(axis=1, keepdims=True), softmax_outputs(2)]
    assert vote_and_warnings(scores)[1] == []


def in_layout(votes: dict[str, np.ndarray], layout: str, folder: Path) -> object:
    """Return the votes of each model in one of the ways in which users have them."""
    wide = pd.DataFrame(votes).rename_axis("id").reset_index()
    if layout == "files":
        for seed, name in enumerate(votes):  # Each file has its own order.
            own = wide[["id", name]].rename(columns={name: "prediction"})
            own.sample(frac=1, random_state=seed).to_csv(folder / f"{name}.csv", index=False)
        return folder
    long = wide.melt("id", var_name="model", value_name="answer")
    return {"lists": votes, "columns": wide, "rows": long}[layout]


@pytest.mark.parametrize("layout", ["lists", "columns", "rows", "files"])
@pytest.mark.parametrize("kind", [None, "numbers"])
def test_exactly_the_copies_are_named_in_every_layout(layout: str, kind: str, tmp_path: Path):
    for seed in seed_range(ci=3, soak=100):
        random = np.random.default_rng(seed)
        truth = random.integers(3, size=120)
        noisy = np.where(random.random((6, 120)) < 0.3, random.integers(3, size=(6, 120)), truth)
        names = ["ann", "bob", "eve", "joe", "kim", "lee"]
        origins = [0, 1, 2, *(random.choice([0, own]) for own in (3, 4, 5))]
        values = np.array([1.5, 2.5, 4.5] if kind else CLASSES.split(","))
        votes = {name: values[noisy[origin]] for name, origin in zip(names, origins, strict=True)}
        _, warnings = vote_and_warnings(in_layout(votes, layout, tmp_path), kind=kind)
        named = re.findall(r"(\w+): it has the same outputs as ann", " ".join(warnings))
        assert named == [names[at] for at in (3, 4, 5) if origins[at] == 0], seed
        assert len(warnings) == len(named), warnings


@pytest.mark.parametrize(("samples", "warnings"), [(60, 0), (120, 2)])
def test_voters_that_are_all_the_same_are_suspect_on_many_samples(samples: int, warnings: int):
    assert len(vote_and_warnings([np.arange(samples) % 3] * 3)[1]) == warnings
