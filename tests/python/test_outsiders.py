"""A report names a model that differs far more often than the others, unless that says nothing."""

import pytest

import poqi

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

USUAL = [0, 1] * 30
ODD = [*USUAL[:40], *[1] * 20]


def names_an_outsider(result):
    return "may be poisoned, or only weak" in result._repr_html_()


@pytest.mark.parametrize("running", [2, 3])
def test_an_outsider_needs_three_running_models(running):
    votes = [USUAL] * (running - 1) + [ODD, USUAL]
    result = poqi.evaluate(votes, faults=0, crashed_nodes=[running], profile="synchronous")
    assert result.vote.labels.tolist() == USUAL
    assert names_an_outsider(result) == (running == 3)


def test_a_suspect_is_not_also_an_outsider():
    vote = poqi.agree([USUAL, USUAL, [1] * 60])
    assert [one.node for one in vote.suspects] == [2]
    assert not names_an_outsider(vote)


def test_to_differ_from_the_vote_of_a_bloc_says_nothing(monkeypatch):
    vote = poqi.agree([USUAL, USUAL, ODD])
    assert names_an_outsider(vote)
    monkeypatch.setattr(poqi.Agreement, "bloc", ("node 0", "node 1"))
    assert not names_an_outsider(vote)
