"""Panels of models that scikit-learn really fits: close, weak and constant ones among them."""

import warnings
from typing import NamedTuple

import numpy as np
from sklearn import datasets, dummy, linear_model, naive_bayes, neighbors, svm, tree
from sklearn.base import clone

CLASSIFIERS = {
    "logreg": linear_model.LogisticRegression(),
    "logreg_c2": linear_model.LogisticRegression(C=2),
    "shrunk": linear_model.LogisticRegression(C=0.001),
    "svm": svm.SVC(),
    "ridge": linear_model.RidgeClassifier(),
    "knn": neighbors.KNeighborsClassifier(),
    "knn_15": neighbors.KNeighborsClassifier(15),
    "bayes": naive_bayes.GaussianNB(),
    "tree": tree.DecisionTreeClassifier(random_state=0),
    "stump": tree.DecisionTreeClassifier(max_depth=1, random_state=0),
    "prior": dummy.DummyClassifier(),
    "dice": dummy.DummyClassifier(strategy="uniform", random_state=0),
}
REGRESSORS = {
    "linear": linear_model.LinearRegression(),
    "ridge": linear_model.Ridge(0.1),
    "ridge_1": linear_model.Ridge(1),
    "ridge_10": linear_model.Ridge(10),
    "lasso": linear_model.Lasso(0.01),
    "bayes": linear_model.BayesianRidge(),
    "svm": svm.SVR(),
    "knn": neighbors.KNeighborsRegressor(),
    "tree": tree.DecisionTreeRegressor(random_state=0),
    "stump": tree.DecisionTreeRegressor(max_depth=1, random_state=0),
    "baseline": dummy.DummyRegressor(),
}
WORDS = np.array(["cat", "dog", "fox", "owl", "bee", "elk"])
TRAINED_ON = 80


class Panel(NamedTuple):
    answers: dict[str, list]
    truth: list
    options: dict[str, str]


def panel(seed: int) -> Panel:
    """Fit three to seven models on made-up data, and let them predict 4 to 300 samples."""
    random = np.random.default_rng(seed)
    samples = random.choice([4, 8, 15, 30, 100, 300])
    size = {"n_samples": TRAINED_ON + samples, "n_features": 6, "random_state": seed}
    if is_regression := seed % 4 == 3:
        inputs, truth = datasets.make_regression(**size, noise=random.choice([1, 30]), bias=200)
    else:
        classes = random.choice([2, 2, 3, 6])
        first = random.choice([1 / classes, 0.8, 0.95])
        inputs, truth = datasets.make_classification(
            **size,
            n_informative=4,
            n_classes=classes,
            weights=[first] + [(1 - first) / (classes - 1)] * (classes - 1),
            class_sep=random.choice([0.3, 1, 3]),
        )
        truth[:2] = 0, 1
        truth = [truth, truth + 1, WORDS[truth]][random.integers(3)]
    models = REGRESSORS if is_regression else CLASSIFIERS
    answers = {}
    for name in random.permutation([*models])[: random.integers(3, 8)].tolist():
        with warnings.catch_warnings(action="ignore"):
            fitted = clone(models[name]).fit(inputs[:TRAINED_ON], truth[:TRAINED_ON])
        answers[name] = fitted.predict(inputs[TRAINED_ON:])
    if is_regression:
        decimals = random.choice([0, 2, 6])
        answers = {name: own.round(decimals) for name, own in answers.items()}
    return Panel(
        {name: own.tolist() for name, own in answers.items()},
        truth[TRAINED_ON:].tolist(),
        {"kind": "numbers"} if is_regression else {},
    )
