"""Where a run of the published protocol can split the nodes, and which pieces show its damage.

A row has the votes of four models and the true label, and model 0 lies.  The nodes can be split on
``abaaa`` in the views of nodes 2 and 3, and never on a sample on which they agree.
"""

from pathlib import Path

import numpy as np
import pytest

from poqi.certifying.certificates import certify_profile
from poqi.certifying.certification import AttackScenario
from poqi.certifying.whole_run import AttackedSequence, Piece
from poqi.main import main
from poqi_checker.poqi_protocol.adversary.splitting import Split
from poqi_core import Config
from poqi_ensembles.kinds.outputs import LabelledScores

BEHIND, AHEAD = Split
SIX = "abaaa" + " bbbbb" * 5


def scenario(rows: str) -> AttackScenario:
    table = np.array([["abc".find(letter) for letter in row] for row in rows.split()]).T
    outputs = LabelledScores((*"wxyz",), np.eye(3)[table[:4]], table[4], table[:4])
    return AttackScenario(outputs, 1, (0,), 1)


def sequence(rows: str) -> AttackedSequence:
    return AttackedSequence(scenario(rows), Config(4, 1))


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


@pytest.mark.parametrize(
    ("rows", "broken"),
    [("aaaaa aaaaa abaaa bbbbb", [[2]]), ("aaaaa aaaaa abaaa aaaaa aaaaa", [[], []])],
)
def test_the_runs_can_end_with_the_first_that_does_damage(rows: str, broken: list) -> None:
    runs = sequence(rows).whole_runs(until_damage=True)
    assert [np.flatnonzero(run.broken).tolist() for run in runs] == broken
    assert len(sequence(rows).whole_runs()) == 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "damage"),
    [
        ([], "that run breaks 2 (33.33 % of all)"),
        (["--verbose"], "3 are known to break (50.00 % of all)"),
        (["--html", "report.html"], "3 are known to break (50.00 % of all)"),
        (["--json"], '"known_to_break": 0.5,'),
    ],
)
def test_only_the_plain_output_stops_at_one_attack(
    options, damage, tmp_path, monkeypatch, capsys
) -> None:
    """A node that falls behind breaks samples 2 to 4, and one that goes ahead 3 to 5."""
    rows = ["aaaaa", "aaaaa", "abaaa", "bbbbb", "ccccc", "aaaaa"]
    monkeypatch.chdir(tmp_path)
    Path("votes.csv").write_text("\n".join(["w,x,y,z,label", *map(",".join, rows)]))
    command = "certify -f 1 --outputs votes.csv --faulty-nodes w --profile paper --workers 1"
    assert main([*command.split(), *options]) == 0
    assert damage in " ".join(capsys.readouterr().out.split())


@pytest.mark.slow
def test_the_bounds_need_no_attack() -> None:
    attacked = scenario("aaaaa aaaaa abaaa bbbbb")
    played, unplayed = (certify_profile(attacked, "paper", which) for which in ("all", "none"))
    assert np.array_equal(played.harm, unplayed.harm)
    assert played.run is not None
    assert unplayed.run is None
