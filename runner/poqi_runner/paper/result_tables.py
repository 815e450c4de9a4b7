"""Tables that compare our results with the paper's: rows, titles and decimal places."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from statistics import mean, stdev

from poqi_runner.paper.experiments import VARIANTS, Case, EvaluatedFile, Results
from poqi_runner.paper.published_figures import AS_PUBLISHED, DATA_SETS, NETWORKS, TABLE_I, TABLE_II
from poqi_runner.simulation.attacks import ATTACKS

_COMBINING_RULES = {
    "Weighted Average": "weighted_average",
    "Majority Voting": "majority",
    "Median": "median",
    "Trimmed mean": "trimmed_mean",
    "Geometric median": "geometric_median",
}
"""Row title -> field of ``Scores``, for the aggregation rules that are compared with PoQI."""


def rows_of_tables() -> dict[str, tuple[str, str]]:
    """Return what each row of a result table shows.

    Returns:
        Row title -> ``(variant, rule)``.  ``variant`` is a name in :data:`VARIANTS`.  ``rule`` is
        ``poqi`` for the protocol itself, or an aggregation rule such as ``majority``.
    """
    compared = {title: (AS_PUBLISHED, rule) for title, rule in _COMBINING_RULES.items()}
    return compared | {variant: (variant, "poqi") for variant in VARIANTS}


def tables_page(results: Results) -> str:
    """Render all tables as a Markdown page."""
    sources = list(dict.fromkeys(case.source for case in results))
    blocks = {(case.source.data_set, case.faulty): case.source for case in results}
    return "\n\n".join(
        [
            _notes(results, sources),
            _table_i(results, sources),
            *(
                _table_ii(results, *block, blocks.get(block))
                for block in dict.fromkeys((*TABLE_II, *blocks))
            ),
            *(table for source in sources for table in _every_attack(results, source)),
        ]
    )


def _notes(results: Results, sources: Sequence[EvaluatedFile]) -> str:
    lines = []
    for source in sources:
        nodes = ", ".join(f"{node} {name}" for node, name in enumerate(source.names))
        quorums = ", ".join(
            f"{results[Case(source, variant, '', ())][0].quorum} ({variant})"
            for variant in VARIANTS
        )
        lines.append(
            f"- {DATA_SETS[source.data_set]}: {source.samples:,} samples; nodes {nodes}; quorums "
            f"{quorums}"
        )
    return "\n".join(
        [
            *lines,
            "- A figure with ± is the mean over seeds and their standard deviation.  Undecided "
            "samples count as wrong.",
            "- Node 0 is N1 in the paper.  A dash is a faulty node, or what was not measured.",
        ]
    )


def _table_i(results: Results, sources: Sequence[EvaluatedFile]) -> str:
    here: dict[tuple[str, str], str] = {}
    for source in sources:
        own = results[Case(source, AS_PUBLISHED, "", ())][0].own
        for network, share in zip(source.names, own, strict=True):
            here[source.data_set, NETWORKS.get(network, network)] = _percent([share])
        for name, figure in zip(
            rows_of_tables(), _accuracies(results, source, "", ()), strict=True
        ):
            here[source.data_set, name] = figure
    head = ["", *(text for name in DATA_SETS.values() for text in (f"{name} paper", "here"))]
    rows = []
    for name in (*NETWORKS.values(), *rows_of_tables()):
        row = [name]
        for data_set, printed in zip(DATA_SETS, TABLE_I.get(name, (None,) * 3), strict=True):
            row += ["-" if printed is None else f"{printed:.2f}", here.get((data_set, name), "-")]
        rows.append(row)
    return _table("Table I: accuracy in %, all nodes honest", head, rows)


def _table_ii(
    results: Results, data_set: str, faulty: tuple[int, ...], source: EvaluatedFile | None
) -> str:
    """Render the accuracy of each node with some nodes faulty, as in Table II of the paper.

    The faulty nodes send random outputs.  Each row from the paper precedes the row computed here.
    If ``source`` is None, only the figures of the paper are shown.
    """
    published = TABLE_II.get((data_set, faulty), {})
    names = () if source is None else source.names
    nodes = range(max(len(NETWORKS) if published else 0, len(names)))
    rows = []

    def add(name: str, where: str, figures: Iterable[str]) -> None:
        honest = iter(figures)
        rows.append(
            [name, where, *("-" if node in faulty else next(honest, "-") for node in nodes)]
        )

    for name, (variant, score) in rows_of_tables().items():
        if name in published:
            add(name, "paper", (f"{figure:.2f}" for figure in published[name]))
        if source is not None:
            found = results[Case(source, variant, "random" if faulty else "", faulty)]
            by_node = zip(*(result.accuracy[score] for result in found), strict=True)
            add(name, "here", map(_percent, by_node))
    who = ", ".join(map(str, faulty)) or "none"
    title = f"Table II: {DATA_SETS[data_set]}, faulty: {who}, random outputs; accuracy in %"
    return _table(title, ["", "", *(f"node {node}" for node in nodes)], rows)


def _every_attack(results: Results, source: EvaluatedFile) -> Iterator[str]:
    """Yield three tables with a row for each attack and number of faulty nodes.

    They show the accuracy, the fraction of samples for which honest nodes got different labels, and
    how the samples were decided.
    """
    placements = dict.fromkeys(case.faulty for case in results if case.source == source)
    accuracy, differing, decided_by = [], [], []
    for attack, faulty in product(ATTACKS, filter(None, placements)):
        where = [attack, str(len(faulty))]
        accuracy.append([*where, *_accuracies(results, source, attack, faulty)])
        found = {variant: results[Case(source, variant, attack, faulty)] for variant in VARIANTS}
        differing.append(
            where
            + [
                _percent([one.differing[score] for one in found[variant]])
                for variant, score in rows_of_tables().values()
            ]
        )
        for variant, by_seed in found.items():
            shares = zip(*(one.decided_by.values() for one in by_seed), strict=True)
            decided_by.append([*where, variant, *map(_percent, shares)])
    name, head = DATA_SETS[source.data_set], ["attack", "faulty", *rows_of_tables()]
    yield _table(f"{name}: accuracy in %, mean over the honest nodes", head, accuracy)
    yield _table(f"{name}: samples in % with different labels at honest nodes", head, differing)
    yield _table(
        f"{name}: samples in % by how every honest node decided them",
        ["attack", "faulty", "rule", "consensus", "experts", "most honest", "undecided"],
        decided_by,
    )


def _accuracies(
    results: Results, source: EvaluatedFile, attack: str, faulty: tuple[int, ...]
) -> Iterator[str]:
    """Yield the honest nodes' mean accuracy in per cent, for each of :func:`rows_of_tables`."""
    for variant, score in rows_of_tables().values():
        found = results[Case(source, variant, attack, faulty)]
        yield _percent([mean(result.accuracy[score]) for result in found])


def _percent(shares: Sequence[float]) -> str:
    """Format the mean of ``shares`` in per cent, ± the standard deviation if there are several."""
    spread = f" ± {100 * stdev(shares):.2f}" if len(shares) > 1 else ""
    return f"{100 * mean(shares):.2f}{spread}"


def _table(title: str, head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Render a Markdown table with aligned columns."""
    widths = [max(3, *map(len, column)) for column in zip(head, *rows, strict=True)]
    lines = [
        f"| {' | '.join(map(str.ljust, cells, widths))} |"
        for cells in (head, ["-" * width for width in widths], *rows)
    ]
    return "\n".join([f"**{title}**", "", *lines])
