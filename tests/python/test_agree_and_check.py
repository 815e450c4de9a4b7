"""Tests of the results and error messages of ``poqi.agree`` and ``poqi.check``."""

import doctest
import json
import re
import subprocess
import sys
import tracemalloc
from collections.abc import Callable, Hashable
from importlib import import_module
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from numpy.typing import NDArray
from PIL import Image

import poqi
import poqi_traces
from poqi.main import main
from poqi_common.file_kinds import sealed
from poqi_core.readings import PROFILES
from tests.soaking import scaled

ROOT = Path(__file__).parents[2]


def outputs(*labels: list[int]) -> NDArray[np.float64]:
    """Return one-hot outputs of four classes, given the labels of each node."""
    return np.eye(4)[list(labels)]


FOUR_NODES = outputs([1, 0, 2], [1, 0, 0], [1, 2, 1], [2, 0, 3])


class Tensor:
    """A stand-in for a tensor on a GPU with gradients, which numpy cannot read directly."""

    def __init__(self, values: NDArray[np.float64], *done: str) -> None:
        self._values = values
        self._done = done

    def __array__(self, dtype: object = None, copy: object = None) -> NDArray[np.float64]:
        raise TypeError("can't convert cuda:0 device type tensor to numpy")

    def detach(self) -> Tensor:
        return Tensor(self._values, *self._done, "detached")

    def cpu(self) -> Tensor:
        return Tensor(self._values, *self._done, "copied")

    def double(self) -> Tensor:
        return Tensor(self._values, *self._done, "converted")

    def numpy(self) -> NDArray[np.float64]:
        assert self._done == ("detached", "copied", "converted")
        return self._values


@pytest.mark.slow
def test_nodes_agree_on_a_label_for_each_sample() -> None:
    result = poqi.agree(FOUR_NODES)
    assert result.labels.tolist() == [1, 0, -1]
    assert result.undecided.tolist() == [2]
    assert result.disagreements.tolist() == []
    assert result.predictions.tolist() == [[1, 0, 2], [1, 0, 0], [1, 2, 1], [2, 0, 3]]
    assert result.histories == dict.fromkeys(range(4), ((0, 1), (1, 0)))


def test_faulty_nodes_have_no_history_and_are_honest_about_their_outputs() -> None:
    result = poqi.agree(FOUR_NODES, faulty=[3])
    assert result.labels.tolist() == poqi.agree(FOUR_NODES).labels.tolist()
    assert result.faulty == (3,)
    assert list(result.histories) == [0, 1, 2]


@pytest.mark.slow
def test_arrays_lists_and_tensors_give_the_same() -> None:
    expected = poqi.agree(FOUR_NODES).histories
    assert poqi.agree(list(FOUR_NODES)).histories == expected
    assert poqi.agree(FOUR_NODES.tolist()).histories == expected
    assert poqi.agree(FOUR_NODES.astype(str)).histories == expected, "numbers as text"
    assert poqi.agree(5 * FOUR_NODES - 2).histories == expected, "logits"
    assert poqi.agree([Tensor(node) for node in FOUR_NODES]).histories == expected


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("profile", scaled(ci=["paper", "hardened"], soak=PROFILES))
def test_the_command_evaluate_finds_the_same(profile: str, capsys) -> None:
    with np.load(ROOT / "runner/poqi_runner/data/cifar10.npz") as shipped:
        vectors, labels = shipped["vectors"][:, :60], shipped["labels"][:60]
    options = "--samples 60 --faulty-nodes 6 --attack equivocating --seed 3 -f 2"
    assert main(["evaluate", *options.split(), "--profile", profile, "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    result = poqi.agree(vectors, faulty=[6], attack="equivocating", profile=profile, seed=3)
    assert (result.labels == labels).mean() == report["accuracy"]["poqi"]
    assert len(result.disagreements) == report["disagreements"]


ANIMALS = ["cat", "dog", "fox", "owl"]
PICTURES = ["a.png", "b.png", "c.png"]


@pytest.mark.slow
def test_to_agree_takes_a_fraction_of_the_memory_of_the_outputs() -> None:
    outputs = np.random.default_rng(0).dirichlet(np.ones(200), size=(5, 2000))
    poqi.agree(outputs[:, :10])
    tracemalloc.start()
    result = poqi.agree(outputs)
    _, most = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert (result.predictions == outputs.argmax(axis=-1)).all()
    assert most < outputs.nbytes / 2


@pytest.mark.slow
def test_dataframes_are_matched_by_their_columns_and_index() -> None:
    frames = {
        name: pd.DataFrame(node, PICTURES, ANIMALS).iloc[::step, ::step]
        for name, node, step in zip(
            ("svm", "knn", "tree", "bayes"), FOUR_NODES, (1, -1, 1, -1), strict=True
        )
    }
    result = poqi.agree(frames, faulty=["knn"])
    assert result.faulty == (1,)
    assert repr(result).splitlines()[2:4] == [
        "sample  agreed     votes   svm  knn (faulty)  tree  bayes",
        "a.png   dog        3 of 4  dog  dog           dog   fox",
    ]
    table = result.to_frame()
    assert table.index.tolist() == PICTURES
    assert table.agreed_label.tolist() == ["dog", "cat", None]
    assert table.decided_by.tolist() == ["consensus", "consensus", "undecided"]
    assert table.tree.tolist() == ["dog", "fox", "dog"]


@pytest.mark.slow
def test_names_come_back_as_they_were_given() -> None:
    numbers = [pd.DataFrame(node, columns=[3, 4, 5, 6]) for node in FOUR_NODES]
    assert poqi.agree(numbers).to_frame().agreed_label.tolist() == [4, 3, None]
    named = poqi.agree(FOUR_NODES, classes=ANIMALS, samples=PICTURES).to_frame()
    assert named.agreed_label.to_dict() == {"a.png": "dog", "b.png": "cat", "c.png": None}
    assert poqi.agree(FOUR_NODES).to_frame().agreed_label.tolist() == [1, 0, None]


@pytest.mark.slow
@pytest.mark.parametrize(
    "names",
    [
        [1.0, 2.0, 3.0],
        [-(2**62) - 1, -(2**62) - 2, -(2**62) - 3],
        list(pd.date_range("2026-02-27", periods=3)),
        [("a", 1), ("a", 2), ("b", 1)],
    ],
    ids=["floats", "hashes", "dates", "parts"],
)
def test_samples_can_be_called_by_anything(names: list[Hashable]) -> None:
    result = poqi.agree(pd.DataFrame(node, names, ANIMALS) for node in FOUR_NODES)
    assert list(map(repr, result.samples)) == list(map(repr, names))
    assert result.to_frame().index.tolist() == names


def test_tables_that_are_no_outputs_are_refused_by_name() -> None:
    twice = [pd.DataFrame(node, columns=["cat", "cat", "dog", "fox"]) for node in FOUR_NODES]
    with pytest.raises(ValueError, match="node 0 has several columns with the same name"):
        poqi.agree(twice)


@pytest.mark.slow
def test_a_class_that_a_network_never_saw_has_probability_0() -> None:
    frames = [pd.DataFrame(node, columns=ANIMALS) for node in FOUR_NODES]
    frames[2] = frames[2].drop(columns="owl")
    with pytest.warns(UserWarning, match="node 2: it has no class 'owl', which counts as prob"):
        assert poqi.agree(frames).labels.tolist() == [1, 0, -1]
    frames[2] = frames[2].rename(columns={"fox": "foxx", "cat": "Cat"})
    with pytest.warns(UserWarning, match=r"node 2 has no class 'fox', .* but 'foxx'"):
        poqi.agree(frames)


def test_one_column_is_the_probability_of_the_second_class() -> None:
    sigmoid = np.array([[0.9, 0.2, 0.7], [0.8, 0.1, 0.4], [0.6, 0.3, 0.9], [0.7, 0.6, 0.2]])
    for nodes in (sigmoid, sigmoid[:, :, np.newaxis], [pd.DataFrame(node) for node in sigmoid]):
        assert poqi.agree(nodes).labels[:2].tolist() == [1, 0]


@pytest.mark.slow
def test_the_published_protocol_can_disagree_where_the_repaired_one_does_not() -> None:
    camps = outputs([0] * 9, [0] * 9, [0] * 9, [1] * 9, [1] * 9)
    published = poqi.agree(camps, faulty=[0], attack="equivocating", profile="paper")
    assert published.disagreements.size
    assert set(published.disagreements) <= set(published.undecided)
    repaired = poqi.agree(camps, faulty=[0], attack="equivocating")
    assert not repaired.disagreements.size


def test_a_result_shows_its_first_samples() -> None:
    result = poqi.agree(FOUR_NODES, faulty=[3])
    assert repr(result).splitlines()[:6] == [
        "4 nodes agree on 2 of 3 samples; 0 answers hold if any one node lies. That assumes that "
        "all votes are counted on one machine. An answer needs 2 "
        "votes, with f = 1 for 4 nodes. 1 is undecided, as no answer has enough votes; faults=0 "
        "takes the leading one, which may be a liar's.",
        "",
        "sample  agreed     votes   node 0  node 1  node 2  node 3 (faulty)",
        "0       1          3 of 4  1       1       1       2",
        "1       0          3 of 4  0       0       2       0",
        "2       undecided          2       0       1       3",
    ]
    many = repr(poqi.agree(np.tile(FOUR_NODES, (1, 10, 1))))
    assert many.startswith("4 nodes agree on 20 of 30 samples; ")
    assert len(many.split("\n\n")[1].splitlines()) == 11


def test_a_poisoned_network_shows_itself_by_its_mix_ups() -> None:
    """The poisoned network answers 2 whenever the true label is 1.

    The weak network makes more mistakes, but never the same mistake twice.
    """
    truth = np.repeat([0, 1, 2, 3], 3)
    poisoned, weak = np.where(truth == 1, 2, truth), truth.copy()
    weak[[0, 3, 6, 9]] = [1, 2, 3, 0]
    answers = {"good": truth, "weak": weak, "poisoned": poisoned, "fine": truth, "last": truth}
    result = poqi.agree({name: np.eye(4)[labels] for name, labels in answers.items()})
    assert repr(result).split("\n\n")[2].splitlines()[1:3] == [
        "poisoned  25.0 %                     2 instead of 1: 3 of 3",
        "weak      33.3 %                     1 instead of 0: 1 of 3",
    ]


def _changed(node: int, row: int, value: float) -> NDArray[np.float64]:
    changed = np.tile(FOUR_NODES, (1, 4, 1))
    changed[node, row, 0] = value
    return changed


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (
            lambda: poqi.agree(_changed(1, 7, np.nan)[:2]),
            "node 1 has NaN or infinity in 1 of its rows, first in row 7",
        ),
        (
            lambda: poqi.agree(_changed(1, 4, -3.0)[:2]),
            "node 1 has a negative number among its probabilities in 1 of its rows, first in row 4",
        ),
        (
            lambda: poqi.agree(FOUR_NODES[0]),
            "node 0 has numbers that add up to 1, like the probabilities of a single sample; give "
            "an array (samples, classes) for each model, or use kind='votes'",
        ),
        (
            lambda: poqi.agree([FOUR_NODES[0], FOUR_NODES[0, :2]]),
            "node 1 has 2 samples, and other models have 3; all must answer for the same samples, "
            "with a blank where one has no answer",
        ),
        (
            lambda: poqi.agree([]),
            "there are no models; give an array (samples, classes) for each",
        ),
        (
            lambda: poqi.agree(FOUR_NODES, faulty=[4]),
            "faulty node 4 does not exist; the 4 nodes are 0 to 3",
        ),
        (
            lambda: poqi.agree(FOUR_NODES, attack="random"),
            "an attack says how faulty models lie; say which ones do, such as faulty=[2]",
        ),
        (
            lambda: poqi.agree(np.zeros((300, 5, 10))),
            "the first axis must list the models, and this array would mean 300 models and 5 "
            "samples; swap the axes with numpy.swapaxes(array, 0, 1), or name the models in a dict",
        ),
        (
            lambda: poqi.agree(FOUR_NODES, faults=2),
            "the profile hardened needs 7 models to tolerate faults=2, but there are only 4; use "
            "faults=1, or add models",
        ),
        (
            lambda: poqi.agree(FOUR_NODES, profile="fast"),
            "there is no profile 'fast'; the profiles are paper, literal, experiments, hardened, "
            "synchronous",
        ),
        (
            lambda: poqi.check(4, 1, ["agrement"]),
            "there is no property 'agrement'; did you mean agreement?",
        ),
        (
            lambda: poqi.check(4, 1, profile="synchronous", network="asynchronous"),
            "agree_on=broadcast needs lock-step rounds, which an asynchronous network does not "
            "have; use network='rounds'",
        ),
    ],
)
def test_an_error_says_where_and_what_to_do(call: Callable[[], object], message: str) -> None:
    with pytest.raises(ValueError, match=f"^{re.escape(message)}$"):
        call()


def test_too_many_faulty_nodes_are_warned_about() -> None:
    with pytest.warns(
        UserWarning, match="^2 of 4 models are faulty, but the protocol tolerates only 1"
    ):
        poqi.agree(FOUR_NODES, faulty=[0, 1])


@pytest.mark.slow
def test_a_liar_among_three_can_make_the_others_disagree() -> None:
    random = np.random.default_rng(0)
    truth = random.integers(10, size=100)
    networks = [2.5 * np.eye(10)[truth] + random.normal(size=(100, 10)) for _ in range(3)]
    with pytest.warns(UserWarning, match="1 of 3 models is faulty"):
        result = poqi.agree(networks, faulty=[1], attack="equivocating")
    assert result.disagreements.size
    assert set(result.disagreements) == set(result.undecided)


def test_without_time_check_answers_neither_yes_nor_no() -> None:
    result = poqi.check(4, 1, "agreement", max_seconds=0)
    assert result.holds is None
    assert result.verdicts == {"agreement": "undetermined"}


@pytest.mark.slow  # Runs a search.
def test_a_counterexample_is_shown_and_saved(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    result = poqi.check(
        4, 1, ["agreement", "termination"], predictions="?AAB", views=1, network="asynchronous"
    )
    assert result.holds is False
    assert list(result.counterexamples) == ["termination"]
    shown = result.counterexample
    assert shown is not None
    shown.show()
    assert capsys.readouterr().out == poqi_traces.show(shown.trace)
    for name in ("run.itf.json", "run.svg", "run.html", "run.png"):
        shown.save(tmp_path / name)
    assert poqi_traces.read(tmp_path / "run.itf.json") == shown.trace
    assert (tmp_path / "run.svg").read_bytes() == sealed(shown.svg().encode())
    assert "<html" in (tmp_path / "run.html").read_text(encoding="utf-8")
    with pytest.raises(ValueError, match=r"must end in \.json, \.svg, \.html, \.png$"):
        shown.save(tmp_path / "run.pdf")
    assert Image.open(tmp_path / "run.png").width > 1000
    assert 'src="data:image/svg+xml;base64,' in shown._repr_html_()
    lines = str(result).splitlines()
    assert max(map(len, lines)) <= 96, "a notebook would break longer lines in the middle of a word"
    assert "word-break: normal" in result._repr_html_()


@pytest.mark.slow
def test_import_poqi_loads_no_other_package() -> None:
    program = "import sys, poqi; print({'numpy', 'numba', 'poqi_core'} & {*sys.modules}, dir(poqi))"
    ran = subprocess.run([sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True)
    assert ran.stdout == f"set() {poqi.__all__}\n"


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(
    "name",
    [
        "poqi_ensembles.agree",
        "poqi.certifying.api",
        "poqi.experimenting.api",
        "poqi.checking.api",
        "poqi_ensembles.kinds.texts.options",
        "poqi_ensembles.kinds.texts.statements",
        "poqi_ensembles.kinds.texts.formulas",
        "poqi.sklearn",
    ],
)
@pytest.mark.filterwarnings("ignore:self.within_class_std_dev_")
def test_the_examples_of_the_docstrings_are_right(name: str) -> None:
    result = doctest.testmod(import_module(name))
    assert result.attempted
    assert not result.failed
