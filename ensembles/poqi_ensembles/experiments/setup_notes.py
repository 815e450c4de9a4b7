"""The notes that say how an experiment was set up, and what its intervals and tests are over."""

from collections.abc import Iterator, Sequence

from poqi_common.words import counted, joined
from poqi_ensembles.experiments.draws import ORDER, describe_order
from poqi_ensembles.experiments.rows import (
    BETWEEN_SEEDS,
    SAMPLES,
    SEEDS_AND_SAMPLES,
    ExperimentRow,
    has_sizes,
)

_NAMED_SEEDS = 10
"""The number of seeds whose liars a note lists."""


def describe_setup(
    rows: Sequence[ExperimentRow], samples: int, nodes: int, faults: int
) -> Iterator[str]:
    """Yield the notes on the samples, the models and their f, the liars, and what was drawn."""
    if has_sizes(rows):
        sizes = dict.fromkeys(row.nodes for row in rows)
        each = (_state_faults([row for row in rows if row.nodes == size]) for size in sizes)
        models = f"the first N of {nodes} models, with thresholds for {'; '.join(each)}"
    else:
        models = f"{counted(nodes, 'model')}, with thresholds for f={faults}"
    drawn = {(row.nodes, row.name_liars()): row.faulty_nodes for row in rows if row.has_drawn_liars}
    named = "; ".join(dict.fromkeys(row.faulty_nodes for row in rows if row.liars)) or "none"
    liars = "drawn for each seed, and the same for all methods" if drawn else named
    yield f"In % of {counted(samples, 'sample')}; {models}. Liars: {liars}."
    for (size, number), names in drawn.items():
        seeds = names.split(BETWEEN_SEEDS)
        more = ["the column faulty_nodes has all"] * (len(seeds) > _NAMED_SEEDS)
        listing = BETWEEN_SEEDS.join([*seeds[:_NAMED_SEEDS], *more])
        yield f"N={size}, " * has_sizes(rows) + f"{number}, by seed: {listing}."
    if ORDER in rows[0].drawn:
        yield describe_order(samples)


def _state_faults(rows: Sequence[ExperimentRow]) -> str:
    """Return the f of the methods at one size, such as ``f=2 at N=7``."""
    titles: dict[int | None, dict[str, None]] = {}
    for row in sorted(rows, key=lambda row: row.faults or 0):
        titles.setdefault(row.faults, {})[row.title] = None
    usual, *others = titles
    exceptions = "".join(f" ({faults} for {joined([*titles[faults]])})" for faults in others)
    return f"f={usual}{exceptions} at N={rows[0].nodes}"


def describe_interval(rows: Sequence[ExperimentRow]) -> str:
    """Return the note on the accuracy and its interval."""
    seeds = counted(max(row.seeds for row in rows), "seed")
    if rows[0].varies == SEEDS_AND_SAMPLES:
        interval = f"{seeds} and the samples (Student and Wilson, squared and added)"
    elif all(row.varies == SAMPLES for row in rows):
        interval = "the samples (Wilson)"
    else:  # A result that was stored up to 0.23.
        interval = f"what varies: the samples (Wilson), or {seeds} (Student)"
    return f"accuracy: the mean over the honest nodes. Its interval is over {interval}."


def describe_test(rows: Sequence[ExperimentRow]) -> str:
    """Return the note on the difference from the first method."""
    how = "(Bonett and Price) and its exact test p are paired, over the samples"
    if rows[0].varies == SEEDS_AND_SAMPLES:
        how = "(Student, and Bonett and Price) and its p are paired, over seeds and samples"
    return (
        f"difference: the accuracy minus that of {rows[0].title}. Its interval {how}, and not "
        "corrected for the number of rows."
    )
