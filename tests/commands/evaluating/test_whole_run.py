"""Where a run of the published protocol can split the nodes, and which pieces show its damage.

A row has the votes of four models and the true label, and model 0 lies.  The nodes can be split on
``abaaa`` in the views of nodes 2 and 3, and never on a sample on which they agree.
"""

import numpy as np
import pytest

from poqi.evaluating.certification import AttackScenario
from poqi.evaluating.whole_run import AttackedSequence, Piece
from poqi_checker.poqi_protocol.adversary.splitting import Split
from poqi_core import Config
from poqi_runner.kinds.outputs import LabelledScores

BEHIND, AHEAD = Split
SIX = "abaaa" + " bbbbb" * 5


def sequence(rows: str) -> AttackedSequence:
    table = np.array([["abc".find(letter) for letter in row] for row in rows.split()]).T
    outputs = LabelledScores((*"wxyz",), np.eye(3)[table[:4]], table[4], table[:4])
    return AttackedSequence(AttackScenario(outputs, 1, (0,), 1), Config(4, 1))


@pytest.mark.parametrize("rows", ["aaaaa bbbbb", "aaaaa abaaa", "abaaa b-bbb ccccc"])
def test_a_split_needs_a_disagreement_and_a_next_sample_that_all_answer(rows: str) -> None:
    assert sequence(rows).whole_runs() == []
    assert [*sequence(rows).piece_of_whole_run(0, BEHIND)] == []


def test_a_run_begins_anew_after_a_missing_vote_and_harms_only_after_a_split() -> None:
    attacked = sequence("abaaa bbbbb ccccc a-aaa bbbba ccccc")
    (ahead,) = attacked.whole_runs()  # It begins in the liar's view, where no node falls behind.
    assert (ahead.victim, ahead.stretches) == (1, 2)
    assert np.flatnonzero(ahead.broken).tolist() == [1, 2]
    assert [attacked.stretch_with(sample, (0,)) for sample in (3, 4)] == [range(0), range(4, 6)]
    assert [*attacked.piece_of_whole_run(1, BEHIND)] == [Piece((0,), range(3), 0, BEHIND)]
    assert [*attacked.piece_of_whole_run(4, BEHIND)] == []


@pytest.mark.parametrize(
    ("target", "split", "ends"),
    [
        (0, BEHIND, [2, 4]),
        (0, AHEAD, []),
        (2, AHEAD, [3, 5]),
        (200, BEHIND, [202]),
        (201, BEHIND, []),
    ],
)
def test_a_piece_reaches_from_a_recent_split_to_its_target(target, split, ends) -> None:
    pieces = sequence("abaaa" + " bbbbb" * 201).pieces_up_to(target, split)
    assert [*pieces] == [Piece((0,), range(end), 2, split) for end in ends]


@pytest.mark.parametrize(
    ("target", "split", "most", "excerpts"),
    [
        (4, BEHIND, 3, [[0, 4, 5]]),
        (4, AHEAD, 3, [[0, 3, 4]]),
        (1, AHEAD, 4, [[0, 1], [0, 1, 2, 3]]),
        (0, BEHIND, 4, []),
    ],
)
def test_an_excerpt_has_the_split_and_the_target(target, split, most, excerpts) -> None:
    pieces = sequence(SIX).abridged(Piece((0,), range(6), 0, split), target, most)
    assert [*pieces] == [Piece((0,), kept, view, split) for kept in excerpts for view in (2, 3)]
