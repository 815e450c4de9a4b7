"""What the user says of the answers holds; where two kinds fit, PoQI asks, in the user's terms."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main

MODELS = ("ann", "bob", "eve", "joe")


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize("largest", [1, 1.05])
def test_a_long_table_of_fractions_can_be_numbers_or_scores(largest: float) -> None:
    values = np.random.default_rng(0).random((30, 4)) * largest
    samples = np.repeat([f"s{n}" for n in range(30)], 4)
    table = pd.DataFrame({"sample": samples, "model": MODELS * 30, "value": values.ravel()})
    with pytest.raises(ValueError, match="nothing shows that they score classes"):
        poqi.agree(table)
    assert isinstance(poqi.agree(table, kind="numbers"), poqi.AgreedNumbers)
    table["value"] /= largest
    votes = (largest / 2 < values.T).tolist()
    assert poqi.agree(table, kind="probabilities").votes.tolist() == votes
    assert poqi.agree(table.rename(columns={"value": "p_spam"})).votes.tolist() == votes


@pytest.mark.parametrize("dtype", [int, float, bool])
@pytest.mark.parametrize("mask", [np.zeros((2, 4)), np.eye(2, 4), np.ones((2, 3, 4))])
def test_whole_numbers_that_are_called_masks_are_masks(mask: np.ndarray, dtype: type) -> None:
    masks = [mask.astype(dtype)] * 4 + [np.ones_like(mask, dtype)]
    assert poqi.agree(masks, kind="masks").answers.tolist() == mask.tolist()


@pytest.mark.slow
def test_the_key_box_says_that_the_answers_are_boxes(tmp_path: Path) -> None:
    for name in MODELS:
        (tmp_path / f"{name}.csv").write_text("pic,what,x1,y1,x2,y2\none,cat,1,2,30,40\n")
    keys = {"sample": "pic", "answer": "what", "box": ["x1", "y1", "x2", "y2"]}
    wanted = poqi.agree(tmp_path, kind="boxes", **keys)
    assert isinstance(wanted, poqi.AgreedBoxes)
    assert repr(poqi.agree(tmp_path, **keys)) == repr(wanted)
    (tmp_path / "schema.toml").write_text("".join(f"{key} = {keys[key]!r}\n" for key in keys))
    assert repr(poqi.agree(tmp_path)) == repr(wanted)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("--weights 1,2", "--weights: there are 2 weights for 4 models"),
        ("-f -1", "-f -1: f must be from 0 to 3"),
        ("--kind numbers -f 2", "use -f 1"),
        ("--kind numbers --faulty-nodes 1 --attack random", "cannot be combined with --attack"),
    ],
)
def test_errors_of_the_command_name_its_options(
    options: str, error: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for number, name in enumerate(MODELS):
        np.save(tmp_path / f"{name}.npy", [0, 1, 2, number])
    assert main(["evaluate", "--outputs", str(tmp_path), *options.split()]) == 2
    assert error in capsys.readouterr().err
