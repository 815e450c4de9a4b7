"""What would give a wrong figure stops, its remedy gives the right one, and right data passes."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi_ensembles.load import python_request, read
from tests.ensembles.helpers.read_files import doubt_about, vote_and_warnings
from tests.ensembles.reading.test_doubts import PETS, TRUST, accuracies, draw, save_each, scores_of
from tests.soaking import seed_range

pytestmark = [pytest.mark.filterwarnings("ignore::UserWarning"), pytest.mark.slow]


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "runs").mkdir()


def stop_of(answers, labels=None, classes=(), **keys):
    """Return why an evaluation would stop; "" if it would not."""
    labels = labels.tolist() if isinstance(labels, np.ndarray) else labels
    try:
        read(answers, python_request(None, keys, classes)._replace(truth=labels))
    except ValueError as error:
        return str(error).splitlines()[0]
    return ""


def right(votes, true):
    return (votes == true).mean(axis=1).tolist()


def shares_of(votes, classes):
    powers = np.exp(scores_of(votes, classes))
    return powers / powers.sum(axis=-1, keepdims=True)


NO_SCORES = {
    "ids first": lambda shares: np.c_[np.arange(len(shares)), shares],
    "the decision last": lambda shares: np.c_[shares, shares.argmax(axis=1)],
    "the best three": lambda shares: (-shares).argsort(axis=1)[:, :3],
    "distances": lambda shares: -9 * np.log(shares),
}


@pytest.mark.parametrize("form", NO_SCORES)
def test_numbers_without_a_sum_stop_also_beside_true_labels(form):
    true, votes = draw(0, classes=5)
    answers = [*map(NO_SCORES[form], shares_of(votes, 5))]
    assert "do not sum up to 1" in doubt_about(answers)
    assert "do not sum up to 1" in stop_of(answers, true, **TRUST)


def test_scores_without_a_sum_need_a_kind_or_true_labels_if_more_than_f_models_have_them():
    for seed in seed_range(ci=4, soak=300):
        models = 4 + seed % 4
        true, votes = draw(seed, 2 + seed % 5, 100, models, skill=(0.9, 0.5)[seed % 2])
        logits, tolerated = scores_of(votes, 2 + seed % 5), (models - 1) // 3
        for odd in tolerated, tolerated + 1, models:
            answers = [*logits[:odd] + 5, *logits[odd:]]
            assert bool(stop_of(answers)) == bool(doubt_about(answers)) == (odd > tolerated)
            assert not stop_of(answers, kind="logits")
        assert right(votes, true) == accuracies(answers, true)


def test_one_column_that_gives_a_constant_answer_stops_only_as_a_guessed_logit():
    true, votes = draw(0, classes=2)
    shares = shares_of(votes, 2)[..., 1]
    for cells, stops in (np.log(shares), True), (shares / 3, False), (shares - 0.5, False):
        for model, own in enumerate(cells):
            np.save(f"runs/m{model}.npy", own)
        for keys in {}, TRUST, {"scores": "."}:
            assert ("logarithm" in stop_of("runs", true, **keys)) == stops
        assert not stop_of("runs", true, kind="logits")
    assert not stop_of([*np.zeros_like(votes)], true)


@pytest.mark.parametrize("other", ["cat.", "**cat**", "'Cat'"])
@pytest.mark.parametrize("classes", [(), PETS])
def test_a_second_spelling_stops_an_evaluation_and_a_vote_only_in_the_true_labels(other, classes):
    true, votes = draw(0)
    table = pd.DataFrame(dict(zip("abcdy", PETS[[*votes, true]], strict=True)))
    keys = {"answer": [*"abcd"], "truth": "y", "classes": [*classes]}
    assert not stop_of(table, **keys)
    for column in "ay":
        spelled = table[column].mask((table[column] == "cat") & (table.index % 3 == 0), other)
        changed = table.assign(**{column: spelled})
        assert repr(other) in stop_of(changed, **keys, **TRUST)
        assert bool(doubt_about(changed, **keys)) == (column == "y")


def test_a_second_spelling_of_a_tag_stops_likewise():
    _, votes = draw(0)
    for odd in 1, 2:
        names = [["cat." if model < odd else "cat", "dog", "fox"] for model in range(4)]
        sets = [[{own[vote], "pet"} for vote in votes[model]] for model, own in enumerate(names)]
        marks = [pd.DataFrame(np.eye(3)[votes[at]], columns=own) for at, own in enumerate(names)]
        for answers in sets, marks:
            assert "'cat.'" in stop_of(answers, kind="multilabel")
            assert bool(doubt_about(answers, kind="multilabel")) == (odd > 1)


FIRST_ROWS = {
    "a rare class": ([3, 1, 0, 4], np.arange(4), "none"),
    "a rare class beside its id": (["im0.png", "zebra"], PETS, "none"),
    "names that count": ([0, 1, 2, 3], np.arange(5), 0),
}


@pytest.mark.parametrize("case", FIRST_ROWS)
def test_a_first_row_that_may_be_a_header_or_a_sample_stops_also_under_a_schema(case):
    first, classes, header = FIRST_ROWS[case]
    votes = classes[draw(0, len(classes))[1]]
    if len(first) == 2:
        names = [f"im{row}.png" for row in range(1, 201)]
        tables, keys = [np.c_[names, own] for own in votes], {}
    else:
        tables, keys = [votes.T], {"answer": "{model}"}
    for number, rows in enumerate(tables):
        np.savetxt(f"runs/m{number}.csv", [first, *rows], "%s", ",")
    assert "the first row" in stop_of("runs", **keys)
    assert "the first row" in doubt_about("runs", **keys)
    vote, _ = vote_and_warnings("runs", header=header != "none" and header, **keys)
    assert len(vote.labels) == 200 + (header == "none")


@pytest.mark.parametrize("names", [[0, 1, 2, 3], [1, 2, 3, 4], [101, 205, 7, 9], [*"abcd"]])
def test_a_header_that_counts_or_is_unlike_the_votes_stops_nothing(names):
    _, votes = draw(0)
    for cells in votes, PETS[votes]:
        pd.DataFrame(cells.T, columns=names).to_csv("all.csv", index=False)
        assert len(vote_and_warnings("all.csv", answer="{model}")[0].labels) == 200


def answers_of(kind, true, votes):
    """Return the answers and the true ones in the form of a kind; the latter are in a file."""
    if kind == "numbers":
        true, votes = 1.5 * true, 1.5 * votes + np.random.default_rng(0).normal(0, 0.1, votes.shape)
    if kind == "multilabel":
        true, votes = np.eye(4, dtype=int)[true], np.eye(4)[votes]
    np.save("y.npy", true)
    return [*votes], Path("y.npy")


@pytest.mark.parametrize("kind", ["votes", "numbers", "multilabel"])
def test_labels_that_are_moved_by_a_row_stop_whether_or_not_they_are_trusted(kind):
    for seed in seed_range(ci=4, soak=200):
        true, votes = draw(seed, 4, 60, 3 + seed % 4)
        step = (1, -1)[seed % 2]
        keys = {"kind": kind} | ({}, TRUST, {"match": "position"})[seed % 3]
        assert not stop_of(*answers_of(kind, true, votes), **keys)
        said = stop_of(*answers_of(kind, np.roll(true, step), votes), **keys)
        assert f"{'next' if step > 0 else 'previous'} row" in said
        assert "trust_labels" not in said


def test_labels_in_runs_are_right_beyond_chance_if_moved_and_stop_too():
    true = np.repeat(draw(0, 2, 200)[0], 2)
    votes = true ^ (np.random.default_rng(0).random((4, 400)) < 0.05)
    moved = np.roll(true, 1)
    assert "next row" in stop_of([*votes], moved)
    # A forecast can lag.  Names say that the order is meant.
    assert right(votes, moved) == accuracies([*votes], dict(enumerate(moved)))


def test_right_labels_are_seldom_taken_for_moved_ones():
    stops = []
    for seed in seed_range(ci=90, soak=3000):
        samples, skill = (12, 40, 300)[seed % 3], (0, 0.2, 0.9)[seed // 3 % 3]
        true, votes = draw(seed, 2 + seed % 4, samples, 3 + seed % 5, skill)
        if seed % 2:
            true, votes = np.sort(true), votes[:, true.argsort()]
        if seed % 5 == 0:  # Copies of one model err together.
            votes[1:] = votes[0]
        elif seed % 5 == 1:  # One voter gives each sample the next label.
            votes[0] = np.roll(true, -1)
        stops.append("row clearly better" in stop_of([*votes], true))
    assert np.mean(stops) <= 0.01


def test_a_forecast_of_numbers_may_lag():
    series = np.random.default_rng(0).normal(size=301).cumsum()
    np.save("y.npy", series[1:])
    forecasts = series[:-1] + np.random.default_rng(1).normal(0, 0.1, (4, 300))
    assert not stop_of([*forecasts], Path("y.npy"), kind="numbers")


@pytest.mark.parametrize("classes", [3, 4, 10])
def test_a_shift_of_the_labels_is_blamed_only_if_it_makes_the_models_right(classes):
    true, votes = draw(0, classes, 1000, skill=0.9)
    never_right = (true + np.random.default_rng(0).integers(1, classes, votes.shape)) % classes
    for answers in classes - 1 - votes, never_right:
        assert "each label is 1" not in stop_of([*answers], true)
    assert "each label is 1 more" in stop_of([*(votes + 1) % classes], true)


def test_trust_does_not_put_a_series_in_the_order_of_its_rows():
    true, votes = draw(0)
    shuffled = pd.Series(true).sample(frac=1, random_state=0)
    other = np.argmax(true != true[0])
    swapped = pd.Series(true).rename({0: other, other: 0})
    frame = pd.DataFrame(votes.T, pd.Index(range(200), name="id"), [*"abcd"])
    for keys in {}, {"schema": TRUST}:
        assert right(votes, true) == accuracies([*votes], shuffled, **keys)
        assert right(votes, true) == accuracies(frame, shuffled, **keys)
        with pytest.raises(ValueError, match="by position or by their index") as stop:
            poqi.evaluate(frame, swapped, **keys)
        assert "trust_labels" not in str(stop.value).splitlines()[0]


def test_a_file_in_another_order_stops_an_evaluation_by_its_true_labels():
    true, votes = draw(0)
    order = [slice(None, None, -1), *[slice(None)] * 3]
    save_each(lambda model: {"pred": votes[model][order[model]], "y": true[order[model]]})
    assert "m0.csv has other true labels" in stop_of("runs", answer="pred", truth="y")
    assert not doubt_about("runs", answer="pred", truth="y")


def test_a_handful_of_true_labels_confirms_scores_without_a_sum_if_all_fit():
    scores = dict.fromkeys("abc", np.array([[3.0, 1.5], [0.5, 2.0], [4.0, 0.5], [1.5, 2.5]]))
    with pytest.warns(UserWarning, match="read as logits|same outputs"):
        vote = poqi.evaluate(scores, [0, 1, 0, 1], profile="hardened").vote
    assert vote.answers.tolist() == [0, 1, 0, 1]
    with pytest.raises(ValueError, match="do not sum up to 1"):
        poqi.evaluate(scores, [0, 1, 1, 1], profile="hardened")
