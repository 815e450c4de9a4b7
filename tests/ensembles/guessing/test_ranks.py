"""A model's second and third choices do not vote."""

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import offered_for, vote_and_warnings, vote_on
from tests.soaking import seed_range

NETWORKS = ("resnet50", "swin", "vgg", "vit")


def draw_choices(seed, pattern, fewest=2):
    """Return name -> classes, for some ranks of each network, and the names of the first ones."""
    random = np.random.default_rng(seed)
    samples, classes = random.choice([fewest, 12, 24, 200]), random.choice([6, 20, 1000])
    true, ranks = random.integers(classes, size=samples), random.choice([2, 3, 5])
    names = np.array([f"kind {n}" if seed % 2 else n for n in range(classes)])
    columns, first = {}, []
    for network in NETWORKS:
        scores = random.random((samples, classes)) + 0.9 * (true[:, None] == np.arange(classes))
        for rank, own in enumerate(np.argsort(-scores).T[:ranks]):
            words = ["first", "second", "third", "fourth", "fifth"]
            name = pattern.format(network, rank + 1, rank, words[rank])
            columns[name] = names[own]
            first += [name] * (rank == 0)
    return columns, first


def save(columns, path):
    table = pd.DataFrame(columns)
    table.insert(0, "photo", [f"{row}.jpg" for row in table.index])
    table.to_csv(path, index=False)
    return path


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["{0}_top{1}", "Top-{1} {0}", "{0}_rank_{2}", "{0}_{3}_choice"])
def test_only_the_first_choices_vote(pattern, tmp_path):
    for seed in seed_range(ci=2, soak=200):
        columns, first = draw_choices(seed, pattern, fewest=5)
        vote = vote_on(save(columns, tmp_path / "top.csv"))
        found = np.array(vote.classes or range(1000))[np.asarray(vote.predictions)]
        assert found.astype(str).tolist() == [columns[n].astype(str).tolist() for n in first], seed


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["{0}_{1}", "{0}_pred{2}"])
def test_choices_that_are_only_numbered_do_not_vote_unasked(pattern, tmp_path):
    for seed in seed_range(ci=2, soak=200):
        columns, first = draw_choices(seed, pattern, fewest=12)
        path = save(columns, tmp_path / "top.csv")
        try:
            assert len(vote_on(path).predictions) == 4, seed
        except ValueError:
            assert offered_for(path, "further choices")[0]["answer"] == first, seed


@pytest.mark.slow
def test_choices_in_files_or_lists_of_their_own_are_named(tmp_path):
    columns, _ = draw_choices(1, "{0}_top{1}", fewest=5)
    columns = {name: cells[:5].tolist() for name, cells in columns.items()}
    with pytest.raises(ValueError, match="further choices"):
        vote_on(columns)
    for name, cells in columns.items():
        save({"pred": cells}, tmp_path / f"{name}.csv")
    schema = offered_for(tmp_path, "further choices")[0]
    assert len(vote_on(tmp_path, schema=schema).predictions) == 4


@pytest.mark.slow_after_first
@pytest.mark.parametrize("pattern", ["{0}_top{1}", "{0}_{1}"])
def test_runs_that_often_agree_all_vote(pattern):
    rows, names = np.arange(60), [pattern.format(one, n) for one in NETWORKS for n in (1, 2)]
    table = pd.DataFrame({name: (rows**2 + (n == rows % 10)) % 7 for n, name in enumerate(names)})
    vote, said = vote_and_warnings(table)
    assert (len(vote.predictions), said) == (8, [])


def test_two_voters_can_be_called_first_and_second():
    table = pd.DataFrame({"first": [*"aba"], "second": [*"bab"], "other": [*"abb"]})
    assert len(vote_on(table).predictions) == 3
