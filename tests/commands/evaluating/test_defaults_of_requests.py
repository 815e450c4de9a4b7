"""The defaults that are chosen both before live models run, and for saved outputs."""

import pytest

from poqi.evaluating.voters import Voters
from poqi.experimenting.preparation import place_liars
from poqi.experimenting.request import ExperimentRequest


@pytest.mark.parametrize(("nodes", "faults", "most"), [(3, None, 0), (7, None, 2), (7, 3, 3)])
def test_an_experiment_has_each_number_of_liars_up_to_f(nodes, faults, most) -> None:
    voters = Voters(tuple("abcdefg"[:nodes]), {}, "classes")
    placements = place_liars(ExperimentRequest(faults=faults), voters)[nodes]
    assert [len(liars) for liars in placements] == [*range(most + 1)]
