"""The outputs that come with PoQI are as accurate as their files and the guide say."""

import re
from pathlib import Path

import numpy as np
import pytest

from poqi_runner.paper.datasets import data_set
from poqi_runner.paper.outputs import SHIPPED, read_outputs, shipped_outputs
from poqi_runner.paper.published import NETWORKS
from tests.ensembles.helpers.read_files import vote_on


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize("name", SHIPPED)
def test_the_shipped_outputs_are_what_their_note_says(name: str) -> None:
    path = shipped_outputs(name)
    file, vote = read_outputs(path), vote_on(path, truth="labels")
    assert np.bincount(vote.truth).tolist() == [1000] * 10, "balanced, as published"
    assert list(file.names) == [known for known in NETWORKS if known in file.names], "Table I"
    nodes = file.note["nodes"]
    assert isinstance(nodes, list)
    for node, answers, held in zip(nodes, vote.predictions, file.names, strict=True):
        assert isinstance(node, dict)
        assert node["name"] == node["network"] == held
        assert node["accuracy"] == np.mean(answers == vote.truth)
        training = node["training"]
        assert isinstance(training, dict), "no outputs of other people's weights are shipped"
        assert (training["data_set"], training["network"]) == (name, held)
        assert training["test_accuracy"] == node["accuracy"]


@pytest.mark.parametrize("name", SHIPPED)
def test_the_documentation_has_the_epochs_and_accuracies_of_the_notes(name: str) -> None:
    docs = Path(__file__).parents[3] / "docs"
    nodes = read_outputs(shipped_outputs(name)).note["nodes"]
    *epochs, last = (str(node["training"]["epochs"]) for node in nodes)
    page = " ".join((docs / "reference" / "evaluations.md").read_text(encoding="utf-8").split())
    assert re.search(rf"{', '.join(epochs)} and {last} (epochs )?on {data_set(name).title}", page)

    tables = (docs / "results" / "tables.md").read_text(encoding="utf-8")
    rows = re.findall(r"\| here +\| (\S+) +\| (\S+) +\|", tables)[: len(nodes)]
    accuracies = [cifar if name == "cifar10" else fashion for fashion, cifar in rows]
    assert accuracies == [f"{100 * node['accuracy']:.2f}" for node in nodes]
