"""A running node votes on a batch only if the time of its leader is right."""

import asyncio
import time

import pytest

from poqi_cluster.history.clock import TOLERANCE, ClusterClock
from poqi_cluster.history.entry import with_time
from tests.extensions.cluster.helpers.simulated_cluster import run_simulated
from tests.extensions.cluster.helpers.timed_requests import seconds_to_answer


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize(("error", "is_refused"), [(TOLERANCE - 1, False), (TOLERANCE + 1, True)])
def test_a_wrong_time_fails_the_first_ballot_even_if_the_clocks_are_disputed(
    tmp_path, monkeypatch, error, is_refused
):
    monkeypatch.setattr(ClusterClock, "is_disputed", True)

    async def scenario(lab):
        await asyncio.sleep(1)
        wrong = time.time() + error
        monkeypatch.setattr(
            lab.nodes[0].history.clock, "dated", lambda parts: parts and with_time(parts, wrong)
        )
        assert await seconds_to_answer(lab, 1, at=1) < 0.1
        assert lab.nodes[1].counts.ballots == is_refused

    run_simulated(tmp_path, scenario)
