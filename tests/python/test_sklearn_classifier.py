"""The classifier for scikit-learn passes the library's checks, and outvotes a poisoned model."""

import sys
import time
from importlib import import_module
from pathlib import Path
from threading import Thread
from unittest.mock import patch

import numpy as np
import pytest
from sklearn.datasets import load_digits
from sklearn.dummy import DummyClassifier
from sklearn.frozen import FrozenEstimator
from sklearn.linear_model import LogisticRegression
from sklearn.naive_bayes import GaussianNB
from sklearn.neighbors import KNeighborsClassifier, NearestCentroid
from sklearn.pipeline import make_pipeline
from sklearn.tree import DecisionTreeClassifier
from sklearn.utils.estimator_checks import parametrize_with_checks

from poqi.sklearn import RobustVotingClassifier

SMALL = [("linear", LogisticRegression()), ("tree", DecisionTreeClassifier(random_state=0))]


@pytest.mark.slow  # Fits estimators.
@pytest.mark.filterwarnings("ignore")
@parametrize_with_checks([RobustVotingClassifier([*SMALL, ("bayes", GaussianNB())])])
def test_it_passes_the_checks_of_scikit_learn(
    estimator: object, check: object, monkeypatch
) -> None:
    monkeypatch.setenv("SCIPY_ARRAY_API", "1")  # Without it, the check of array inputs is skipped.
    check(estimator)  # type: ignore[operator]


class Poisoned(KNeighborsClassifier):
    """A model that is trained with wrong labels."""

    def fit(self, X: object, y: np.ndarray) -> Poisoned:  # noqa: N803
        super().fit(X, np.roll(y, 1))
        return self


@pytest.mark.slow  # Fits estimators.
@pytest.mark.filterwarnings("ignore:self.within_class_std_dev_")  # Some pixels are always blank.
def test_it_holds_although_a_model_is_poisoned() -> None:
    images, labels = load_digits(return_X_y=True)
    names = np.array(["zero", "one", "two", "three", "four", *"56789"])[labels]
    models = [
        ("poisoned", Poisoned()),
        ("nearest", KNeighborsClassifier()),
        ("centroid", NearestCentroid()),
        ("bayes", GaussianNB()),
    ]
    classifier = RobustVotingClassifier(models).fit(images[:900], names[:900])
    assert classifier.score(images[900:], names[900:]) > 0.88
    (suspect,) = classifier.agreement(images[900:]).suspects
    assert suspect.name == "poisoned"
    classifier.set_params(bayes="drop").fit(images[:900], names[:900])
    assert classifier.agreement(images[900:]).nodes == ("poisoned", "nearest", "centroid")


ROWS = np.arange(3).repeat(6).reshape(-1, 1)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    "classes", [[-1, 1, 5], [2, 1, 1], ["1", "1.0", "2"], ["", "a", "a "], [True, False, False]]
)
@pytest.mark.parametrize("weights", [None, "learned"])
def test_any_classes_stay_apart_whether_models_are_frozen_or_not(classes, weights) -> None:
    labels = np.array(classes)[ROWS.ravel()]
    frozen = FrozenEstimator(DecisionTreeClassifier().fit(ROWS, labels))
    models = [("a", frozen), ("b", make_pipeline(frozen)), ("c", DecisionTreeClassifier())]
    classifier = RobustVotingClassifier(models, weights=weights).fit(ROWS, labels)
    assert classifier.predict(ROWS).tolist() == labels.tolist()
    assert classifier.agreement(ROWS).support.min() == 3
    assert (classifier.predict_proba(ROWS) == (labels[:, None] == classifier.classes_)).all()


def test_frozen_models_keep_the_classes_that_the_training_set_lacks() -> None:
    labels = np.array(["cat", "dog", "fox"])[ROWS.ravel()]
    frozen = FrozenEstimator(DecisionTreeClassifier().fit(ROWS, labels))
    models = [("a", frozen), ("b", frozen), ("c", DecisionTreeClassifier())]
    classifier = RobustVotingClassifier(models)
    assert classifier.fit(ROWS[6:], labels[6:]).score(ROWS, labels) == 1
    with pytest.raises(ValueError, match="give y the classes on which the model was fitted"):
        classifier.fit(ROWS, ROWS.ravel())


@pytest.mark.slow_after_first
@pytest.mark.parametrize("weights", [[1, 9, 1, 5], {"a": 1, "b": 1, "c": 5, "x": 9}, "learned"])
def test_weights_let_the_better_model_win(weights) -> None:
    labels, constant = ROWS.ravel(), DummyClassifier()
    models = [("a", constant), ("x", "drop"), ("b", constant), ("c", DecisionTreeClassifier())]
    assert RobustVotingClassifier(models).fit(ROWS, labels).score(ROWS, labels) == 1 / 3
    classifier = RobustVotingClassifier(models, weights=weights).fit(ROWS, labels)
    assert classifier.score(ROWS, labels) == 1
    assert classifier.agreement(ROWS).overruled.sum() == 12
    with pytest.raises(ValueError, match="2 weights for 4 models"):
        classifier.set_params(weights=[1, 2]).fit(ROWS, labels)


def test_the_most_probable_class_is_the_predicted_one() -> None:
    labels, unsure = ROWS.ravel(), DummyClassifier()
    models = [("a", unsure), ("b", unsure), ("c", DecisionTreeClassifier())]
    probabilities = RobustVotingClassifier(models).fit(ROWS, labels).predict_proba(ROWS)
    assert probabilities[0] == pytest.approx([5 / 9, 2 / 9, 2 / 9])
    assert probabilities[-1] == pytest.approx([5 / 12, 2 / 12, 5 / 12], abs=1e-5)
    assert not probabilities.argmax(axis=1).any()


@pytest.mark.slow  # Fits estimators.
def test_fitting_waits_for_another_thread_that_imports_polars(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    slow = "import time\ntime.sleep(0.3)\nclass DataFrame: ...\nclass Series: ...\n"
    (tmp_path / "polars.py").write_text(slow, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    with patch.dict(sys.modules):
        sys.modules.pop("polars", None)
        importing = Thread(target=import_module, args=["polars"])
        importing.start()
        while "polars" not in sys.modules:
            time.sleep(0.001)
        try:
            models = [(name, DecisionTreeClassifier()) for name in "abc"]
            fitted = RobustVotingClassifier(models).fit([[0], [1]], ["no", "yes"])
        finally:
            importing.join()
    assert fitted.predict([[1]]).tolist() == ["yes"]


def test_a_heavy_model_does_not_decide_an_undecided_sample() -> None:
    inputs, labels = np.zeros((10, 1)), np.arange(10) % 5
    models = [
        (f"m{number}", DummyClassifier(strategy="constant", constant=label))
        for number, label in enumerate([4, 1, 1, 0, 2, 3, 3])
    ]
    vote = RobustVotingClassifier(models, weights=[9, 1, 1, 1, 1, 1, 1]).fit(inputs, labels)
    assert vote.predict(inputs[:1])[0] in (1, 3)
    assert vote.predict_proba(inputs[:1]).argmax() == vote.predict(inputs[:1])[0]
