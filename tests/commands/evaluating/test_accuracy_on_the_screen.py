"""When an evaluation of five models has ended, a small screen still shows the agreed accuracy."""

import sys
from math import ceil
from pathlib import Path

import numpy as np
import pytest

from poqi.main import main

NAME = "resnet18_trained_on_our_photos_with_augmentation_epoch_90_seed"
MODELS = """
import numpy as np

def make(seed):
    def predict(inputs):
        logits = inputs + 1.5 * np.random.default_rng(seed).normal(size=inputs.shape)
        return np.exp(logits) / np.exp(logits).sum(axis=1, keepdims=True)
    return predict

globals().update({f"NAME_{seed}": make(seed) for seed in range(5)})
"""


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize(
    ("options", "head"),
    [
        ("--profile hardened", "Accuracy. Right"),
        ("--profile paper --faulty-nodes 4", "accuracy in %      weighted"),
    ],
)
def test_the_accuracy_stays_on_24_rows(options, head, tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(sys, "path", [*sys.path])
    truth = np.arange(90) % 3
    np.save("labels.npy", truth)
    np.save("inputs.npy", 2 * np.eye(3)[truth])
    Path("five_networks.py").write_text(MODELS.replace("NAME", NAME), encoding="utf-8")
    models = [f"--model=five_networks:{NAME}_{seed}" for seed in range(5)]
    words = f"evaluate --inputs inputs.npy --labels labels.npy {options}".split()
    assert main([*words, *models]) == 0
    text = capsys.readouterr().out
    rows = sum(max(1, ceil(len(line) / 80)) for line in text[text.index(head) :].splitlines())
    assert rows < 24, text  # The prompt takes a row.
