"""What the liars who split the nodes send in the first view, round by round."""

from dataclasses import replace
from itertools import groupby

import pytest

from poqi_checker.instance import faulty_in, parse_patterns
from poqi_checker.poqi_protocol.adversary.splitting import Split, SplittingLiars
from poqi_core import Config
from poqi_core.messages.message_types import Prepare, PrePrepare
from poqi_core.node.state import initial
from poqi_core.readings import PAPER

BEHIND, AHEAD = Split
LIES = [
    # An honest primary proposes in round 0, and prepares in round 2.
    ("AAB?", 1, BEHIND, "2 NodePrediction 0, 2 ViewChange 2, 4 Prepare 0 1, 5 Commit 0 1"),
    ("AAB?", 1, AHEAD, "2 NodePrediction 0, 4 Prepare 0 1, 5 ViewChange 0 1, 5 Commit 2"),
    ("AAB? obey", 1, AHEAD, "2 NodePrediction 0, 4 Prepare 0 1, 5 ViewChange 1 2, 5 Commit 0"),
    # Without a victim, they only help the view to its end.
    ("AAA?", 1, BEHIND, ""),
    ("ABA?", 1, BEHIND, "2 NodePrediction 0, 4 Prepare 0 2, 5 Commit 0 1 2"),
    ("AABBB?", 1, BEHIND, "2 ViewChange 0 1 2 3 4"),
    ("AAABBB?", 2, BEHIND, "2 ViewChange 0 1 2 3 4 5"),
    # A lying primary proposes the most common label, to so few that it is not rejected.
    ("?AAB", 1, BEHIND, "0 PrePrepare 1A 2A 3A, 2 Prepare 1 2, 4 Commit 1 2 3"),
    ("?AABCD", 1, BEHIND, "0 PrePrepare 1A 2A, 2 Prepare 1 2, 4 Commit 1 2 3 4 5"),
    ("??AABBC", 2, BEHIND, "0 PrePrepare 2A 3A 4A 5A 6A, 1 ViewChange 2 3 4 5 6"),
    # It lets a node go ahead, or else gives way to a primary that can, or that has a quorum.
    (
        "?AAAAAA",
        1,
        AHEAD,
        "0 PrePrepare 1A 2A, 2 Prepare 1 2, 4 PrePrepare 3B 4B 5B 6B, 4 Commit 3",
    ),
    ("?AAB", 1, AHEAD, "0 PrePrepare 1B 2B 3A"),
    ("??AABBC", 2, AHEAD, "0 PrePrepare 2B 3B 4A 5A 6A, 1 ViewChange 2 3 4 5 6"),
    ("?AAA", 1, AHEAD, "0 PrePrepare 1A 2A 3A, 2 Prepare 1 2 3, 4 Commit 1 2 3"),
]
"""The predictions, f, the split, and the lies: their round, type and recipients."""


@pytest.mark.parametrize(("case", "faults", "split", "expected"), LIES)
def test_the_lies_of_a_view(case: str, faults: int, split: Split, expected: str) -> None:
    text, _, decide = case.partition(" ")
    (pattern,) = parse_patterns(text)
    config = Config(len(pattern), faults, replace(PAPER, decide=decide or "commits"))
    labels = {node: label for node, label in enumerate(pattern) if label is not None}
    states = {node: initial(config, node)._replace(prediction=labels[node]) for node in labels}
    liars = SplittingLiars(config, faulty_in(pattern), (0, 1), split)
    said = []
    for number in range(7):
        had_more = liars.have_more
        lies = liars.lies(number, states)
        assert had_more or number == 0 or not lies
        for kind, group in groupby(lies, key=lambda lie: type(lie[1].message)):
            named = (
                f"{node}{'AB'[lie.message.label]}" if kind is PrePrepare else str(node)
                for node, lie in group
            )
            said.append(f"{number} {kind.__name__} {' '.join(named)}")
        if number in (2, 3) and 0 in states:  # The primary's prepare, and then a relay of it.
            liars.overhear(number, number - 2, Prepare(0, 0, 0, 0, 0))
    assert (", ".join(said), liars.have_more) == (expected, False)
