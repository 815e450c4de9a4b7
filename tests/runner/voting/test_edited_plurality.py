"""After an edit of the core, a vote has the edited rule's labels on its table, or is refused."""

import json

import numpy as np
import pytest

import poqi
from poqi.evaluating.certification import AttackScenario
from poqi.main import main
from poqi_core import Config
from poqi_core.protocols import outcome_from_evidence, plurality, published
from poqi_core.protocols.plurality import Winner
from poqi_runner.kinds.outputs import LabelledScores
from poqi_runner.votes import SparseVotes
from poqi_runner.voting import conformance
from poqi_runner.voting.decisions import Gate

shipped_plurality = plurality.plurality
shipped_support = Config.support


def edit_plurality(monkeypatch: pytest.MonkeyPatch, edited) -> None:
    for module in plurality, outcome_from_evidence:
        monkeypatch.setattr(module, "plurality", edited)


def by_confidence(labels, support, rewards, scores=None):
    winner = shipped_plurality(labels, support, rewards, scores)
    if winner is None or scores is None:
        return winner
    supported = [label for label in set(labels) if labels.count(label) >= support]
    return winner._replace(label=max(supported, key=scores.get))


def with_a_veto_of_label_7(labels, *others):
    return Winner(7, 2, 1) if 7 in labels else shipped_plurality(labels, *others)


@pytest.mark.parametrize("seed", range(12))
def test_the_unedited_core_agrees_on_every_kind_of_table(seed: int) -> None:
    random = np.random.default_rng(seed)
    models = int(random.integers(4, 9))
    scores = random.integers(1, 4, size=(models, 40, 3)) / 10
    table = votes = np.where(random.random((models, 40)) < 0.3, -1, scores.argmax(axis=-1))
    votes[:, 5] = -1
    if seed % 3 == 0:
        model, sample = np.nonzero(votes >= 0)
        table = SparseVotes(sample, model, votes[model, sample], votes.shape)
    gate = Gate(None if seed % 2 else 1, min_support=3 if seed > 8 else 1)
    given = (lambda rows: scores[:, rows]) if seed % 3 == 1 else None
    assert conformance.difference_from_core(table, gate, given, independent=seed % 4 == 0) is None


def test_an_edit_that_reads_scores_is_refused_where_it_matters(monkeypatch) -> None:
    edit_plurality(monkeypatch, by_confidence)
    unsure, sure = [[0.55, 0.45], [0.9, 0.1]], [[0.02, 0.98], [0.8, 0.2]]
    with pytest.raises(ValueError, match=r"was edited.* differ on 1 of these 2 samples"):
        poqi.agree(np.array([unsure] * 4 + [sure] * 3))
    assert poqi.agree(np.array([unsure] * 2 + [sure] * 5)).labels.tolist() == [1, 0]


def test_an_edit_for_one_label_is_refused_or_simulated(monkeypatch, tmp_path, capsys) -> None:
    edit_plurality(monkeypatch, with_a_veto_of_label_7)
    assert poqi.agree([[0, 1], [0, 1], [0, 1], [6, 1]]).labels.tolist() == [0, 1]
    with pytest.raises(ValueError, match="differ on 1 of these 2 samples"):
        poqi.agree([[0, 1], [0, 1], [0, 1], [7, 1]])
    unanimous = "".join(f"{label},{label},{label},{label},{label}\n" for label in range(7))
    (tmp_path / "votes.csv").write_text(f"a,b,c,d,truth\n0,0,0,7,7\n{unanimous}")
    command = f"evaluate --profile hardened --json --label-col truth --outputs {tmp_path}"
    assert main(command.split()) == 0
    assert json.loads(capsys.readouterr().out)["accuracy"]["poqi"] == 1
    assert main([*command.split(), "--weights", "1,1,1,2"]) == 2
    assert "was edited" in capsys.readouterr().err


def test_an_edit_for_many_nodes_is_refused_for_them(monkeypatch) -> None:
    def support(config, present):
        return config.nodes if config.nodes > 8 else shipped_support(config, present)

    monkeypatch.setattr(Config, "support", support)
    assert poqi.agree([[0, 1]] * 7 + [[1, 1]]).labels.tolist() == [0, 1]
    with pytest.raises(ValueError, match="differ on 1 of these 2 samples"):
        poqi.agree([[0, 1]] * 8 + [[1, 1]])


def test_an_edit_of_close_votes_is_refused_although_the_table_has_none(monkeypatch) -> None:
    """The result would say how many liars the unedited rule withstands."""

    def without_ties(*arguments):
        winner = shipped_plurality(*arguments)
        return None if winner is None or winner.is_tie else winner

    edit_plurality(monkeypatch, without_ties)
    with pytest.raises(ValueError, match="differ on close votes"):
        poqi.agree([[0, 1]] * 4)


def test_robustness_simulates_the_nodes_of_an_edited_core(monkeypatch) -> None:
    """In the count, scores break this tie for label 1.  Nodes sign none, and take label 0."""
    scores = np.array([[[0.6, 0.4]], [[0.55, 0.45]], [[0.1, 0.9]], [[0.2, 0.8]]])
    assert poqi.robustness(scores, [1]).rows[0].random_lies == 1
    monkeypatch.setattr(published, "UNUSED", 1, raising=False)
    assert poqi.robustness(scores, [1]).rows[0].random_lies == 0


def test_the_vote_without_liars_beside_a_certificate_follows_an_edit(monkeypatch) -> None:
    votes = np.array([[0, 1], [0, 1], [0, 1], [7, 1]])
    outputs = LabelledScores(tuple("abcd"), np.eye(8)[votes], np.array([7, 1]), votes)
    assert AttackScenario(outputs, 1, 1, 1).right_without_liars.tolist() == [False, True]
    edit_plurality(monkeypatch, with_a_veto_of_label_7)
    assert AttackScenario(outputs, 1, 1, 1).right_without_liars.tolist() == [True, True]
