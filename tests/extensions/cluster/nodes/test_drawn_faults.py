"""Honest nodes keep the guide's promises beside faulty members, and through their own mishaps.

``helpers/drawn_clusters.py`` has the runs, and ``helpers/promises.py`` what is checked.
"""

import pytest

from tests.extensions.cluster.helpers.drawn_clusters import DrawnRun, create_folders
from tests.soaking import seed_range

RARE_RUNS = [
    814115012,  # A liar claims to be ahead while a link between honest nodes is cut.
    814115051,  # A long input comes again, to the only node that has not restarted.
    814115119,  # One slow call of a model spans two turns of its node.
]


@pytest.fixture(scope="module")
def created(tmp_path_factory):
    return create_folders(tmp_path_factory.mktemp("created"))


@pytest.mark.slow  # Runs real nodes.
@pytest.mark.parametrize("seed", sorted({*seed_range(ci=2, soak=500), *RARE_RUNS}))
def test_no_drawn_fault_breaks_a_promise(created, tmp_path, seed):
    run = DrawnRun(seed)
    try:
        broken = run.run(created, tmp_path)
    finally:
        print(*run.story, sep="\n")
        print(f"repeat it: python benchmarks/soak.py --seed {seed} {__file__} -k {seed}")
    assert not broken, f"seed {seed}"
