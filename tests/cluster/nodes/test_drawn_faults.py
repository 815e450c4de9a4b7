"""Honest nodes keep the guide's promises beside members that draw their faults.

``helpers/drawn_clusters.py`` has the runs and the promises, and ``helpers/faulty_member.py`` the
faults.
"""

import pytest
from drawn_clusters import DrawnRun, create_folders
from soaking import scaled, seed_range

FOUND_FAULTS = scaled(ci=[255, 4819, 6609, 9560, 20261234], soak=[])
"""Seeds of soaks that have found a fault."""


@pytest.fixture(scope="module")
def created(tmp_path_factory):
    return create_folders(tmp_path_factory.mktemp("created"))


@pytest.mark.slow
@pytest.mark.parametrize("seed", [*seed_range(ci=100, soak=1_000), *FOUND_FAULTS])
def test_no_drawn_fault_breaks_a_promise(created, tmp_path, seed):
    run = DrawnRun(seed)
    try:
        run.run(created, tmp_path)
    finally:
        print(*run.story, sep="\n")
        print(f"repeat it: python benchmarks/soak.py --seed {seed} {__file__} -k {seed}")
    assert not run.broken, f"seed {seed}"
