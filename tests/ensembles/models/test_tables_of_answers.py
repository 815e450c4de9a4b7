"""How the files of asked models are read: as classes or as numbers, and with which labels."""

import json

import numpy as np
import pytest

import poqi
from poqi_ensembles.load import read
from poqi_ensembles.reading.request import ReadRequest
from tests.ensembles.helpers.read_files import vote_and_warnings, vote_on

pytestmark = pytest.mark.filterwarnings("ignore")


class Booster:
    """An estimator without ``classes_``, which predicts its input."""

    def predict(self, rows):
        return np.asarray(rows, float)[:, 0]


class Classifier:
    classes_ = np.array([0, 1])

    def predict(self, rows):
        return (np.asarray(rows, float)[:, 0] > 0.5).astype(int)


def ask(folder, truth=None, scale=1, models=None, **options):
    rows = [{"x": scale * x} for x in (0.25, 0.75, 0.125)]
    if truth:
        rows = [row | {"label": label} for row, label in zip(rows, truth, strict=True)]
    return poqi.ask(models or [Booster()], rows, cache=folder, **options)


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, [0.25, 0.75, 0.125]),
        ({"truth": [0, 1, 0]}, [0, 1, 0]),
        ({"truth": [-1, 1, -1]}, [-1, 1, -1]),
        ({"truth": [-1, 1, -1], "scale": 2}, [0.5, 1.5, 0.25]),
        ({"truth": [0, 1, 2]}, [0.25, 0.75, 0.125]),
        ({"classes": ["ham", "spam"]}, ["ham", "spam", "ham"]),
        ({"models": [Booster(), Classifier()]}, [0, 1, 0]),
    ],
)
def test_fractions_are_scores_only_if_the_task_has_two_classes(options, expected, tmp_path):
    vote = vote_on(ask(tmp_path, **options))
    assert (vote.answers.tolist(), len(vote.nodes)) == (expected, 1 + ("models" in options))
    assert vote_on(tmp_path).answers.tolist() == expected


@pytest.mark.parametrize("truth", [[0, 1, 0], [-1, 1, -1]])
@pytest.mark.parametrize("is_file", [False, True])
def test_true_labels_that_are_given_later_show_two_classes(truth, is_file, tmp_path):
    file = tmp_path / "truth.csv"
    file.write_text("label\n" + "".join(f"{label}\n" for label in truth))
    reading = read(ask(tmp_path / "cache"), ReadRequest(truth=file if is_file else truth))
    assert (reading.kind, reading.truth.values.tolist()) == ("classes", [0, 1, 0])


@pytest.mark.slow_after_first
@pytest.mark.parametrize("classes", [["0", "1"], ["0", "2"], [1, 2], [False, True]])
def test_the_vote_has_the_values_of_an_estimators_classes(classes, tmp_path):
    class Fitted(Classifier):
        classes_ = np.array(classes)

        def predict(self, rows):
            return self.classes_[super().predict(rows)]

    answers = vote_on(ask(tmp_path, models=[Fitted()])).answers.tolist()
    assert repr(answers) == repr([classes[0], classes[1], classes[0]])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "second", "is_warned"),
    [
        ({"name": "nets:small@a.pt", "digest": "12"}, {"prepare": "mean"}, True),
        ({"name": "nets:small@a.pt", "digest": "12"}, {"digest": "34"}, False),
        ({"name": "nets:small", "digest": "12"}, {"name": "nets:large"}, False),
        ({"name": "http://127.0.0.1/v2/models/a", "digest": ""}, {}, False),
        ({"name": "chat:a@http://127.0.0.1/v1", "digest": "12"}, {}, False),
    ],
)
def test_two_files_of_one_model_get_a_warning(first, second, is_warned, tmp_path):
    files = ask(tmp_path, models={name: Classifier() for name in "abc"}).files
    for name, model in ("a", first), ("c", first | second):
        arrays = dict(np.load(files[name]))
        note = json.loads(str(arrays["note"])) | {"model": model}
        np.savez(files[name], **{**arrays, "note": np.array(json.dumps(note))})

    def said(answers):
        return [
            text.partition(" are")[0] for text in vote_and_warnings(answers)[1] if "digest" in text
        ]

    assert said(tmp_path) == ["a and c"] * is_warned
    assert said({name * 2: path for name, path in files.items()}) == ["aa and cc"] * is_warned
    assert said([files["a"], files["b"]]) == []
