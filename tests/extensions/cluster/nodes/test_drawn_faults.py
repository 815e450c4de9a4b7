"""Honest nodes keep the guide's promises beside faulty members, and through their own mishaps.

``helpers/drawn_clusters.py`` has the runs, and ``helpers/promises.py`` what is checked.
"""

import pytest

from tests.extensions.cluster.helpers.drawn_clusters import DrawnRun, create_folders
from tests.soaking import seed_range


@pytest.fixture(scope="module")
def created(tmp_path_factory):
    return create_folders(tmp_path_factory.mktemp("created"))


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("seed", seed_range(ci=72, soak=500))
def test_no_drawn_fault_breaks_a_promise(created, tmp_path, seed):
    run = DrawnRun(seed)
    try:
        broken = run.run(created, tmp_path)
    finally:
        print(*run.story, sep="\n")
        print(f"repeat it: python benchmarks/soak.py --seed {seed} {__file__} -k {seed}")
    assert not broken, f"seed {seed}"
