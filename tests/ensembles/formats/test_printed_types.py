"""A list of scores in a cell is read as NumPy, PyTorch, TensorFlow or JAX print it."""

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.label_layouts import MODELS
from tests.ensembles.helpers.read_files import refusal_of, vote_on
from tests.soaking import seed_range


def print_each(pattern):
    return lambda row: f"[{', '.join(map(pattern.format, row))}]"


def print_tensor(row, tail=""):
    return f"tensor({np.array2string(row, separator=', ')}{tail})"


FORMS = {
    "NumPy's scalars": lambda row: str([*row.astype(np.float32)]),
    "a tuple of them": lambda row: str((*row,)),
    "a plain tuple": lambda row: str((*row.tolist(),)),
    "an array": lambda row: repr(row.astype(np.float32)),
    "a batch of one": lambda row: repr(row[np.newaxis]),
    "a tensor": print_tensor,
    "with gradients": lambda row: print_tensor(row, ", device='cuda:0',\n  grad_fn=<Softmax0>"),
    "a list of tensors": print_each("tensor({}, device='cuda:0', dtype=torch.float16)"),
    "TensorFlow": lambda row: f"tf.Tensor(\n{row}, shape={row.shape}, dtype=float64)",
    "its repr": lambda row: f"<tf.Tensor: shape={row.shape}, dtype=float64, numpy=\n{row!r}>",
    "its scalars": print_each("<tf.Tensor: shape=(), dtype=float32, numpy={}>"),
    "JAX": lambda row: repr(row.astype(np.float32)).replace("array", "Array"),
    "a dict": lambda row: str(dict(zip(np.arange(len(row)), row, strict=True))),
}


def save(folder, columns_of):
    folder.mkdir(exist_ok=True)
    for model, name in enumerate(MODELS):
        table = pd.DataFrame(columns_of(model))
        table.insert(0, "id", [f"im{row}" for row in table.index])
        table.to_csv(folder / f"{name}.csv", index=False)
    return folder


def draw_scores(seed, classes):
    random = np.random.default_rng(seed)
    true = np.eye(classes)[np.arange(30) ** 2 % 7 % classes]
    return (0.7 * random.dirichlet(np.full(classes, 0.5), (4, 30)) + 0.3 * true).round(6)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("form", FORMS)
def test_printed_scores_are_read_as_the_plain_ones(form, tmp_path):
    for seed in seed_range(ci=1, soak=50):
        scores = draw_scores(seed, [3, 12, 2][seed % 3])
        name = ["probs", "output"][seed % 2]
        outputs = save(
            tmp_path / str(seed),
            lambda model, scores=scores, name=name: {name: [*map(FORMS[form], scores[model])]},
        )
        assert np.array_equal(vote_on(outputs).predictions, scores.argmax(axis=2)), seed


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("cast", [str, np.str_])
@pytest.mark.parametrize("number", [float, np.float32])
def test_the_names_in_a_printed_dict_stay_whole(cast, number, tmp_path):
    names, scores = ["sea lake", "microarray", "river"], draw_scores(0, 3)

    def print_dict(row):
        return str(dict(zip(map(cast, names), map(number, row), strict=True)))

    vote = vote_on(save(tmp_path, lambda model: {"probs": [*map(print_dict, scores[model])]}))
    assert sorted(vote.classes) == sorted(names)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "factor"), [("probs", 1), ("embedding", -3)])
def test_the_names_of_the_classes_still_vote_beside_tensors(name, factor, tmp_path):
    scores, classes = draw_scores(0, 3), np.array(["owl", "cat", "dog"])
    votes = classes[scores.argmax(axis=2)]
    outputs = save(
        tmp_path / "runs",
        lambda model: {"pred": votes[model], name: [*map(print_tensor, factor * scores[model])]},
    )
    vote = vote_on(outputs)
    assert np.array_equal(np.array(vote.classes)[np.asarray(vote.predictions)], votes)


@pytest.mark.slow
def test_an_abbreviated_tensor_is_refused_as_such(tmp_path):
    cells = [f"tensor([0.{row}, 0.1,  ..., 0.2, 0.1], device='cuda:0')" for row in range(30)]
    assert "abbreviated arrays" in refusal_of(save(tmp_path, lambda _: {"probs": cells}))
