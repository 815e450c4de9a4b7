"""The size of a test in CI, and its size in a soak.

Every test runs in every CI, with fixed seeds and its smallest case that can fail.  The script
``benchmarks/soak.py`` calls the same test functions with larger sizes and fresh seeds::

    for seed in seed_range(ci=40, soak=1_000): ...

    @pytest.mark.parametrize("nodes", scaled(ci=[4], soak=[4, 7, 10]))
    @pytest.mark.parametrize("faults", [1, *in_soak(2, 3)])
"""

import os

SOAK_SEED = int(os.environ["POQI_SOAK"]) if "POQI_SOAK" in os.environ else None
"""The seed that ``benchmarks/soak.py`` has drawn, or None in an ordinary run."""


def scaled[Size](ci: Size, soak: Size) -> Size:
    """Return ``soak`` in a soak, and ``ci`` in an ordinary run."""
    return ci if SOAK_SEED is None else soak


def in_soak[Size](*cases: Size) -> list[Size]:
    """Return the further ``cases`` of a test in a soak, and none in an ordinary run."""
    return scaled([], list(cases))


def seed_range(ci: int, soak: int, first: int = 0) -> range:
    """Return ``ci`` fixed seeds from ``first`` on, or in a soak ``soak`` fresh ones."""
    if SOAK_SEED is None:
        return range(first, first + ci)
    return range(SOAK_SEED, SOAK_SEED + soak)
