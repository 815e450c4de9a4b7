"""Each model in the examples of the cluster guide gives labels, if its package is installed."""

import re
from collections.abc import Sequence
from pathlib import Path

import pytest

from poqi_cluster.inputs import Inputs
from poqi_cluster.models.labels import read_answer
from poqi_cluster.models.worker import Labels
from poqi_ensembles.models.load import load_model

PAGE = Path(__file__).parents[4] / "extensions/docs/cluster.md"


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Create the folder in which the node is started, and from which it imports its model."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(str(tmp_path))
    return tmp_path


def labels_by(
    function: str, folder: Path, inputs: Inputs | list[str], classes: Sequence[str] = ()
) -> Labels:
    """Return the labels that a model from an example in the cluster guide gives to ``inputs``.

    ``function`` is the name of the Python function in the example.
    """
    blocks = re.findall(r"^```python\n(.*?)^```$", PAGE.read_text("utf-8"), re.M | re.S)
    (code,) = (block for block in blocks if f"def {function}(" in block)
    (folder / f"my_{function}.py").write_text(code, encoding="utf-8")
    return read_answer(load_model(f"my_{function}:{function}")(inputs), len(inputs), classes).labels


REVIEWS = {
    "I would buy it again": 1,
    "It broke after two days, what a waste of money": 0,
    "Wonderful, my children love it": 1,
    "The worst service that I have ever had": 0,
}
SENTIMENTS = ("negative", "positive")


@pytest.mark.torch
def test_a_network_that_reads_reviews(folder: Path) -> None:
    pytest.importorskip("sentence_transformers")
    assert labels_by("nearest", folder, list(REVIEWS), SENTIMENTS) == tuple(REVIEWS.values())
