"""The missing votes of crashed nodes do not make the voters a crowd."""

import numpy as np
import pytest

from poqi_runner.voting.crowd import is_crowd_beside


@pytest.mark.parametrize(
    ("voters", "crashed", "expected"), [(3, 0, True), (3, 1, True), (3, 8, False), (12, 0, False)]
)
def test_crashed_nodes_count_as_answering_every_sample(voters, crashed, expected):
    votes = np.where(np.add.outer(range(12), range(24)) % 12 < voters, 0, -1)
    assert is_crowd_beside(votes, [*range(crashed)]) == expected
