"""``--verbose`` lists the rewards of at most 100 nodes."""

import numpy as np
import pytest

from tests.ensembles.helpers.read_files import screen_of


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [100, 101])
def test_further_rewards_are_only_counted(nodes, tmp_path):
    for node in range(nodes):
        np.save(tmp_path / f"m{node}", [0, 1] * 3)
    rewards = screen_of(tmp_path, "--verbose").partition("rewards: ")[2]
    assert " 99 m99 " in rewards
    assert " m100 " not in rewards
    assert ("and 1 more" in rewards) == (nodes == 101)
