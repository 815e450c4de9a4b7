"""Voting classifier for scikit-learn that tolerates lying models.

Requires ``pip install scikit-learn``.
"""

import sys
from collections.abc import Sequence
from functools import cache
from importlib import import_module
from typing import Self
from warnings import warn

import numpy as np
from numpy.typing import ArrayLike
from sklearn.base import BaseEstimator, clone
from sklearn.ensemble import VotingClassifier
from sklearn.model_selection import KFold, cross_val_predict
from sklearn.utils.validation import check_is_fitted

from poqi_common.core_edits import describe_edits
from poqi_core.messages.prediction import ABSTAINS
from poqi_ensembles.agreement.result import Agreement
from poqi_ensembles.agreement.vote import vote_on
from poqi_runner.arrays import AnyArray
from poqi_runner.votes import NodeAnswers
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import Integers
from poqi_runner.voting.weights import Floats, GivenWeights, weights_of

_FOLDS = 5

_LEAD = 1e-6
"""Amount by which the predicted class is at least more probable than any other."""


class RobustVotingClassifier(VotingClassifier):
    """Variant of scikit-learn's ``VotingClassifier`` that tolerates lying or poisoned models.

    Args:
        estimators: the models with their names, as for ``VotingClassifier``.  Wrap a model that is
            fitted already in ``sklearn.frozen.FrozenEstimator``.
        faults: f, the maximum number of liars to tolerate.  By default the largest f with N >=
            3f+1, where N is the number of models.
        weights: a number for each model, in a list or in a dict by name; or ``"learned"``, for
            weights from each model's accuracy in a five-fold cross-validation during :meth:`fit`.
            Weights choose only among the classes that more than f models predict.
        n_jobs: the number of models to train in parallel.
        verbose: True to print how long the training takes.

    Example:
        >>> from sklearn import datasets, linear_model, naive_bayes, neighbors, tree
        >>> images, labels = datasets.load_digits(return_X_y=True)
        >>> models = [
        ...     ("bayes", naive_bayes.GaussianNB()),
        ...     ("nearest", neighbors.KNeighborsClassifier()),
        ...     ("tree", tree.DecisionTreeClassifier(random_state=0)),
        ...     ("dummy", neighbors.NearestCentroid()),
        ... ]
        >>> classifier = RobustVotingClassifier(models).fit(images[:900], labels[:900])
        >>> classifier.score(images[900:], labels[900:]) > 0.9
        True
    """

    voting = "hard"
    weights: GivenWeights | None = None  # A pickled classifier may lack this field.
    flatten_transform = False

    def __init__(
        self,
        estimators: Sequence[tuple[str, BaseEstimator]],
        *,
        faults: int | None = None,
        weights: GivenWeights | None = None,
        n_jobs: int | None = None,
        verbose: bool = False,
    ) -> None:
        # scikit-learn requires that a constructor only stores its parameters by name.
        self.estimators = estimators
        self.faults = faults
        self.weights = weights
        self.n_jobs = n_jobs
        self.verbose = verbose

    def fit(self, X: ArrayLike, y: ArrayLike, **fit_params: ArrayLike) -> Self:  # noqa: N803
        """Fit the models that are not frozen, and learn the weights if that was asked for.

        Raises:
            ValueError: the weights do not fit the models, or there are too few models for f liars.
        """
        # scikit-learn looks into polars if it is in sys.modules, and fails if another thread is
        # still importing it.  Importing it here waits for that thread.
        if sys.modules.get("polars"):
            import_module("polars")
        # The parent's fit would take "learned" for a list of seven weights.
        plain = VotingClassifier(self.estimators, n_jobs=self.n_jobs, verbose=self.verbose)
        fitted = vars(plain.fit(X, y, **fit_params))
        self.__dict__.update({name: value for name, value in fitted.items() if name.endswith("_")})
        self.classes_: AnyArray = np.unique(np.concatenate([*map(self._known, self.estimators_)]))
        Rules(faults=self.faults).tolerated_faults(len(self.estimators_))
        self.weights_ = self._weights(X, y)
        return self

    def predict(self, X: ArrayLike) -> AnyArray:  # noqa: N803
        """Return each sample's agreed class, or the class with most votes if it is undecided."""
        labels = self._labels(self._answers(X))
        return np.asarray(self.classes_[labels])

    def predict_proba(self, X: ArrayLike) -> Floats:  # noqa: N803
        """Return the weighted mean of the models' probabilities; shape (samples, classes).

        A model without probabilities counts with 1 for its class.  Where the vote chooses another
        class than this mean, that class is raised until it is just the most probable one.
        """
        answers = self._answers(X)
        assert answers.scores is not None
        mean = np.average(answers.scores(slice(None)), 0, getattr(self, "weights_", None))
        chosen = np.arange(len(mean)), self._labels(answers)
        own, mean[chosen] = mean[chosen], 0
        mean[chosen] = np.maximum(own, mean.max(axis=1) + _LEAD)
        return np.asarray(mean / mean.sum(axis=1, keepdims=True))

    def agreement(self, X: ArrayLike) -> Agreement:  # noqa: N803
        """Return each sample's agreed class and its certainty, and the suspected liars."""
        return self._vote(self._answers(X))

    def _vote(self, answers: NodeAnswers) -> Agreement:
        weights = getattr(self, "weights_", None)
        return vote_on(answers, Rules(faults=self.faults, independent=True, weights=weights))

    def _labels(self, answers: NodeAnswers) -> Integers:
        vote = self._vote(answers)
        if vote.edited_rules:  # An array of classes has no other place to say so.
            warn(describe_edits(vote.edited_rules), stacklevel=3)
        labels = vote.labels
        if labels.min() >= 0:
            return labels
        # Without f, weights would let one heavy model decide alone.
        most_votes = vote_on(answers, Rules(faults=0, independent=True)).labels
        return np.where(labels < 0, most_votes, labels)

    def _answers(self, X: ArrayLike) -> NodeAnswers:  # noqa: N803
        check_is_fitted(self)
        votes = self._predict(X).T

        @cache  # Without weights, only a tie needs the probabilities.
        def scores() -> Floats:
            models = zip(self.estimators_, votes, strict=True)
            return np.stack([self._probabilities(model, X, own) for model, own in models])

        names = tuple(name for name, model in self.estimators if model != "drop")
        classes = tuple(self.classes_.tolist())
        return NodeAnswers(votes, names, classes, (), scores=lambda some: scores()[:, some])

    def _predict(self, X: ArrayLike) -> Integers:  # noqa: N803
        """Return each model's class as its place in ``classes_``; shape (samples, models)."""
        return np.stack([self._numbers(one, one.predict(X)) for one in self.estimators_], axis=1)

    def _probabilities(self, model: BaseEstimator, X: ArrayLike, votes: Integers) -> Floats:  # noqa: N803
        """Return a model's probabilities, or 1 for its vote where it has no valid ones."""
        found = np.zeros((len(votes), len(self.classes_)))
        if hasattr(model, "predict_proba") and hasattr(model, "classes_"):
            found[:, self._numbers(model, model.classes_)] = model.predict_proba(X)
        is_valid = (found >= 0).all(axis=1) & np.isclose(found.sum(axis=1), 1, atol=0.01)
        found[~is_valid] = votes[~is_valid, np.newaxis] == np.arange(len(self.classes_))
        return found

    def _was_fitted_here(self, model: BaseEstimator) -> bool:
        """Return whether a model learned the numbers of the classes, which :meth:`fit` passes."""
        last = model.steps[-1][1] if hasattr(model, "steps") else model
        return not hasattr(last, "classes_") or clone(last) is not last

    def _known(self, model: BaseEstimator) -> AnyArray:
        """Return the classes of the training set, or those of a frozen model."""
        trained: AnyArray = self.le_.classes_
        if self._was_fitted_here(model):
            return trained
        own = np.asarray(model.classes_)
        if not {*own.tolist()} & {*trained.tolist()}:
            raise ValueError(
                f"a frozen model has classes such as {own.tolist()[0]!r}, and y has classes such "
                f"as {trained.tolist()[0]!r}; give y the classes on which the model was fitted"
            )
        return np.concatenate([trained, own])

    def _numbers(self, model: BaseEstimator, predicted: ArrayLike) -> Integers:
        """Return the place of each of a model's answers in ``classes_``; -1 for any other."""
        numbers = {label: number for number, label in enumerate(self.classes_.tolist())}
        if self._was_fitted_here(model):
            numbers = dict(enumerate(map(numbers.__getitem__, self.le_.classes_.tolist())))
        labels, inverse = np.unique(np.ravel(predicted), return_inverse=True)
        return np.array([numbers.get(label, ABSTAINS) for label in labels.tolist()])[inverse]

    def _weights(self, X: ArrayLike, y: ArrayLike) -> Floats | None:  # noqa: N803
        """Return the weight of each model that is not dropped."""
        if self.weights is None:
            return None
        if not isinstance(self.weights, str) or self.weights != "learned":
            names = [name for name, _ in self.estimators]
            given = weights_of(self.weights, np.empty((0, 0), dtype=np.int64), names).of_models
            return given[[model != "drop" for _, model in self.estimators]]
        encoded = self.le_.transform(np.ravel(y))
        true = self.classes_.searchsorted(self.le_.classes_)[encoded]
        folds, right = KFold(min(_FOLDS, len(true)), shuffle=True, random_state=0), []
        for model in self.estimators_:
            if self._was_fitted_here(model):
                predicted = cross_val_predict(model, X, encoded, cv=folds, n_jobs=self.n_jobs)
            else:
                predicted = model.predict(X)
            right.append(np.count_nonzero(self._numbers(model, predicted) == true))
        accuracy = (np.array(right) + 1) / (len(true) + 2)
        odds = accuracy / (1 - accuracy) * max(len(self.classes_) - 1, 1)
        return np.asarray(np.log(odds).clip(_LEAD))
