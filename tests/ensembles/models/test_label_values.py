"""The labels of asked models are values: of their own type, and never numbers of columns."""

import hashlib
import marshal
import pickle
import tracemalloc

import numpy as np
import pandas as pd
import pytest
from sklearn.linear_model import LinearRegression, RidgeClassifier
from sklearn.naive_bayes import GaussianNB

import poqi
from tests.ensembles.helpers.read_files import vote_on
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore")

NUMBERS = np.arange(48) % 4
ROWS = pd.DataFrame(np.random.default_rng(0).normal(NUMBERS, 0.1, (2, 48)).T, columns=["a", "b"])
VALUES = {
    "from 0": np.arange(4),
    "from 1": np.arange(1, 5),
    "digits inside": np.array([0, 1, 10, 11]),
    "signed": np.arange(-1, 3),
    "floats": np.arange(4.0),
    "texts": np.array(["ant", "ants", "bee", "cat"]),
    "digits": np.array([*"0123"]),
    "truth values": np.array([False, False, True, True]),
}


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("values", VALUES)
@pytest.mark.parametrize("estimator", [GaussianNB, RidgeClassifier])
def test_the_true_labels_have_the_type_of_the_answers(values, estimator, tmp_path):
    labels = VALUES[values][NUMBERS]
    model = estimator().fit(ROWS, labels)
    asked = poqi.ask([model], ROWS.assign(label=labels), cache=tmp_path)
    answers = poqi.agree(asked).answers
    assert answers.tolist() == model.predict(ROWS).tolist()
    assert asked.truth == labels.tolist() == pickle.loads(pickle.dumps(asked)).truth
    assert type(asked.truth[0]) is type(answers[0])


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("model", "labels", "classes"),
    [
        (lambda rows: np.eye(4)[[round(row["a"]) for row in rows]], NUMBERS, ()),
        (lambda rows: [round(row["a"]) for row in rows], NUMBERS, ()),
        (lambda rows: [str(round(row["a"])) for row in rows], NUMBERS, ()),
        (lambda rows: [row["a"] > 1.5 for row in rows], NUMBERS > 1, ()),
        (lambda rows: np.eye(4)[[round(row["a"]) for row in rows]], NUMBERS + 5, [5, 6, 7, 8]),
        (lambda rows: [round(row["a"]) for row in rows], NUMBERS, [0, 1, 2, 3]),
    ],
)
def test_the_true_labels_equal_the_answers_of_a_perfect_function(model, labels, classes, tmp_path):
    asked = poqi.ask([model], ROWS.assign(label=labels), classes=classes, cache=tmp_path)
    assert asked.truth == poqi.agree(asked).answers.tolist()


def test_true_numbers_are_numbers(tmp_path):
    table = ROWS.assign(target=NUMBERS + 0.5)
    asked = poqi.ask([LinearRegression().fit(ROWS, table.target)], table, cache=tmp_path)
    assert asked.truth == table.target.tolist()


def test_a_longer_text_can_be_stored_among_the_answers(tmp_path):
    model = GaussianNB().fit(ROWS, VALUES["texts"][NUMBERS])
    answers = poqi.agree(poqi.ask([model], ROWS, cache=tmp_path)).answers
    np.putmask(answers, NUMBERS == 0, "to be reviewed")
    assert answers[:2].tolist() == ["to be reviewed", "ants"]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("values", [*VALUES][:-1])
def test_estimators_that_saw_only_some_classes_vote_as_they_predict(values, tmp_path):
    for seed in seed_range(ci=1, soak=30):
        random, models = np.random.default_rng(seed), {}
        for site in range(4):
            # Models that share no name of a class are taken to spell them differently.
            seen = (NUMBERS == 2) | np.isin(NUMBERS, random.choice(4, random.integers(4)))
            if seed == 0 or (values != "texts" and site == 3):
                seen = (4 if site else 3) > NUMBERS if seed == 0 else NUMBERS < 2
            models[f"site{site}"] = GaussianNB().fit(ROWS[seen], VALUES[values][NUMBERS[seen]])
        votes = poqi.agree(poqi.ask(models, ROWS, cache=tmp_path)).to_frame()
        for name, model in models.items():
            assert votes[name].tolist() == model.predict(ROWS).tolist(), (seed, name)


class Booster:
    """Like the result of ``lightgbm.train``, it has no classes, and predicts a probability."""

    def __init__(self, slope):
        self.slope = slope

    def predict(self, rows):
        return 1 / (1 + np.exp(-self.slope * (np.asarray(rows, float)[:, 0] - 1.5)))


BOOSTERS = {f"slope{slope}": Booster(slope) for slope in (1, 2, 3, 4)}


@pytest.mark.slow  # Runs models.
def test_boosters_vote_only_where_there_are_two_classes(tmp_path):
    is_high = (NUMBERS > 1).astype(int)
    asked = poqi.ask(BOOSTERS, ROWS.assign(label=is_high), cache=tmp_path)
    assert poqi.agree(asked).answers.tolist() == asked.truth == is_high.tolist()
    signed = poqi.ask(BOOSTERS, ROWS.assign(label=2 * is_high - 1), cache=tmp_path)
    assert poqi.agree(signed).answers.tolist() == signed.truth == (2 * is_high - 1).tolist()
    assert isinstance(vote_on(asked, kind="numbers"), poqi.AgreedNumbers)
    beside = poqi.ask(BOOSTERS | {"bayes": GaussianNB().fit(ROWS, is_high)}, ROWS, cache=tmp_path)
    assert (poqi.agree(beside).predictions == is_high).all()
    assert len(poqi.agree(beside).nodes) == 5
    for table in (ROWS, ROWS.assign(target=NUMBERS / 4), ROWS.assign(target=is_high / 2 + 0.25)):
        assert isinstance(vote_on(poqi.ask(BOOSTERS, table, cache=tmp_path)), poqi.AgreedNumbers)


DTYPES = ["float32", "float16", "int64", "uint8", "bool", "Int64", "Float32", "int32[pyarrow]"]


@pytest.mark.slow_after_first
@pytest.mark.parametrize("dtype", [*DTYPES, "uint64"])
def test_a_numeric_frame_is_the_same_input_as_its_records(dtype, tmp_path):
    """Otherwise cached answers, which earlier releases have stored by these hashes, are lost."""
    frame = ROWS.abs().round()[:8].astype(dtype)
    if dtype == "uint64":
        frame["a"] += 2**63
    seen = []

    def remember(rows):
        seen.extend(rows)
        return [0] * len(rows)

    asked = poqi.ask([remember], frame.drop_duplicates(), cache=tmp_path)
    records = frame.drop_duplicates().to_dict("records")
    assert repr(seen) == repr(records)
    digests = [hashlib.sha256(marshal.dumps(record, 2)).digest()[:16] for record in records]
    assert asked.arrays["remember"]["hashes"].tobytes() == b"".join(digests)


@pytest.mark.slow  # Runs models.
def test_a_numeric_frame_takes_no_more_memory_in_another_dtype(tmp_path):
    numbers = np.random.default_rng(0).integers(1000, 2000, size=(500, 40))
    kept = {}
    for dtype in ["float64", "float64", "float32", "int64", "Int64"]:  # The first one imports.
        frame = pd.DataFrame(numbers).add_prefix("x").astype(dtype)
        tracemalloc.start()
        asked = poqi.ask([Booster(1)], frame, cache=tmp_path, batch_size=500)
        kept[dtype] = tracemalloc.get_traced_memory()[0]
        tracemalloc.stop()
        assert asked.unanswered == {"Booster": 0}
    assert max(kept.values()) < 1.5 * kept["float64"], kept
