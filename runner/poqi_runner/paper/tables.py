"""The results of the experiments as Markdown tables, with the published figures beside them."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from statistics import mean, stdev
from typing import NamedTuple

from poqi_common.words import counted
from poqi_runner.paper.experiments import WAYS_TO_DECIDE, Case, EvaluatedFile, Results
from poqi_runner.paper.published import AS_PUBLISHED, DATA_SETS, NETWORKS, TABLE_I, TABLE_II
from poqi_runner.simulation.attacks import ATTACKS

_RULES_OF_THE_PAPER = {"Weighted Average": "weighted_average", "Majority Voting": "majority"}
"""Row title -> field of ``Scores``, for the aggregation rules that the paper compares with PoQI."""

_ROBUST_RULES = {
    "Median": "median",
    "Trimmed mean": "trimmed_mean",
    "Geometric median": "geometric_median",
}
"""Further aggregation rules, for the tables of every attack."""


class _Row(NamedTuple):
    """A way to decide labels.

    Attributes:
        variant: the variant of the protocol from whose runs the figures come.
        rule: ``poqi`` for the protocol itself, or an aggregation rule such as ``majority``.
        published: the key of its figures in the paper's tables; empty if there are none.
    """

    title: str
    variant: str
    rule: str
    published: str = ""


def tables_page(results: Results, *, every_attack: bool) -> str:
    """Render Tables I and II as Markdown, and with ``every_attack`` three more for each source."""
    sources = list(dict.fromkeys(case.source for case in results))
    variants = list(dict.fromkeys(case.variant for case in results))
    rows = _rows(variants, every_attack=every_attack)
    tables = [_table_i(results, sources, rows), *_tables_ii(results, rows)]
    if every_attack:
        tables += [table for source in sources for table in _every_attack(results, source, rows)]
    return "\n\n".join([*tables, "\n".join(_notes(results, sources, variants))])


def _rows(variants: Sequence[str], *, every_attack: bool) -> list[_Row]:
    """Return the rows in the paper's order.  Its figures for PoQI go with the first variant."""
    first, *others = variants
    # The attack ``experts`` follows the rewards, so the aggregations depend on the variant.
    plain = "PoQI, paper" if every_attack else first
    rules = _RULES_OF_THE_PAPER | (_ROBUST_RULES if every_attack else {})
    return [
        *(_Row(title, plain, rule, title) for title, rule in rules.items()),
        _Row("PoQI", first, "poqi", AS_PUBLISHED),
        *(_Row(f"PoQI, {_profile(variant)}", variant, "poqi") for variant in others),
    ]


def _profile(variant: str) -> str:
    return f"profile {variant.removeprefix('PoQI, ')}"


def _notes(
    results: Results, sources: Sequence[EvaluatedFile], variants: Sequence[str]
) -> Iterator[str]:
    yield f"- PoQI here is the {_profile(variants[0])}.  An undecided sample counts as wrong."
    for source in sources:
        quorums = [results[Case(source, variant, "", ())][0].quorum for variant in variants]
        name, quorum = DATA_SETS[source.data_set], ", ".join(map(str, quorums))
        yield f"- {name} here: {source.samples:,} samples, quorum {quorum}, and from N1 on"
        yield f"  {', '.join(source.names)}."
    seeds = max(map(len, results.values()))
    if seeds > 1:
        yield f"- With liars, a figure here is the mean of {seeds} seeds."
    yield "- A dash is a liar, or what was not measured."
    yield "- The networks are not the paper's.  docs/results/experiments.md says what reproduces."


def _table_i(results: Results, sources: Sequence[EvaluatedFile], rows: Sequence[_Row]) -> str:
    here: dict[str, dict[str, str]] = {title: {} for title in NETWORKS.values()}
    for source in sources:
        own = results[Case(source, rows[0].variant, "", ())][0].own
        for network, share in zip(source.names, own, strict=True):
            here.setdefault(NETWORKS.get(network, network), {})[source.data_set] = _percent([share])
    for row in rows:
        here[row.title] = {
            source.data_set: _accuracy(results, Case(source, row.variant, "", ()), row.rule)
            for source in sources
        }
    keys = {row.title: row.published for row in rows}
    lines = []
    for title, figures in here.items():
        if published := TABLE_I.get(keys.get(title, title)):
            printed = ("-" if figure is None else f"{figure:.2f}" for figure in published)
            lines.append([title, "published", *printed])
        lines.append([title, "here", *(figures.get(data_set, "-") for data_set in DATA_SETS)])
    return _table("Table I: accuracy in %, all nodes honest", ["", "", *DATA_SETS.values()], lines)


def _tables_ii(results: Results, rows: Sequence[_Row]) -> Iterator[str]:
    """Yield the accuracy at each node, in one table for each number of liars and of nodes."""
    lying = {case.source for case in results if case.faulty}
    runs = dict.fromkeys((case.source, case.faulty) for case in results if case.source in lying)
    sizes = [(len(NETWORKS), len(faulty)) for _, faulty in TABLE_II]
    sizes += [(len(source.names), len(faulty)) for source, faulty in runs]
    for nodes, liars in dict.fromkeys(sizes):
        lines = []
        for row in rows:
            for (data_set, faulty), block in TABLE_II.items():
                if (len(NETWORKS), len(faulty)) == (nodes, liars) and row.published in block:
                    printed = (f"{figure:.2f}" for figure in block[row.published])
                    cells = _by_node(printed, nodes, faulty)
                    lines.append([row.title, "published", DATA_SETS[data_set], *cells])
            for source, faulty in runs:
                if (len(source.names), len(faulty)) == (nodes, liars):
                    seeds = results[Case(source, row.variant, "random" if faulty else "", faulty)]
                    shares = zip(*(result.accuracy[row.rule] for result in seeds), strict=True)
                    cells = _by_node((_percent([mean(its)]) for its in shares), nodes, faulty)
                    lines.append([row.title, "here", DATA_SETS[source.data_set], *cells])
        title = f"Table II: accuracy in % at each node, {counted(liars, 'liar')} of {nodes}"
        head = ["", "", "", *(f"N{node + 1}" for node in range(nodes))]
        yield _table(title + (", sending random outputs" if liars else ""), head, lines)


def _by_node(figures: Iterable[str], nodes: int, faulty: Sequence[int]) -> list[str]:
    """Return the honest nodes' ``figures`` with a dash at the place of each faulty node."""
    honest = iter(figures)
    return ["-" if node in faulty else next(honest) for node in range(nodes)]


def _every_attack(results: Results, source: EvaluatedFile, rows: Sequence[_Row]) -> Iterator[str]:
    """Yield three tables with a row for each attack and number of liars.

    They show the accuracy, the fraction of samples for which honest nodes got different labels, and
    how the samples were decided.
    """
    placements = dict.fromkeys(case.faulty for case in results if case.source == source)
    accuracy, differing, decided_by = [], [], []
    for attack, faulty in product(ATTACKS, filter(None, placements)):
        where = [attack, str(len(faulty))]
        cases = {row: Case(source, row.variant, attack, faulty) for row in rows}
        accuracy.append(where + [_accuracy(results, case, row.rule) for row, case in cases.items()])
        differing.append(
            where
            + [
                _percent([result.differing[row.rule] for result in results[case]])
                for row, case in cases.items()
            ]
        )
        for row in (row for row in rows if row.rule == "poqi"):
            shares = (
                [result.decided_by.get(way, 0) for result in results[cases[row]]]
                for way in WAYS_TO_DECIDE.values()
            )
            decided_by.append([*where, row.title, *map(_percent, shares)])
    name, head = DATA_SETS[source.data_set], ["attack", "liars", *(row.title for row in rows)]
    spread = "± the standard deviation over the seeds"
    yield _table(f"{name}: accuracy in %, mean over the honest nodes, {spread}", head, accuracy)
    yield _table(f"{name}: samples in % with different labels at honest nodes", head, differing)
    yield _table(
        f"{name}: samples in % by how every honest node decided them",
        ["attack", "liars", "rule", *WAYS_TO_DECIDE],
        decided_by,
    )


def _accuracy(results: Results, case: Case, rule: str) -> str:
    """Format the honest nodes' mean accuracy under ``rule``."""
    return _percent([mean(result.accuracy[rule]) for result in results[case]])


def _percent(shares: Sequence[float]) -> str:
    """Format the mean of ``shares`` in per cent, ± the standard deviation if there are several."""
    spread = f" ± {100 * stdev(shares):.2f}" if len(shares) > 1 else ""
    return f"{100 * mean(shares):.2f}".replace("100.00", "100.0") + spread  # As wide as others.


def _table(title: str, head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Render a Markdown table with aligned columns."""
    widths = [max(3, *map(len, column)) for column in zip(head, *rows, strict=True)]
    lines = [
        f"| {' | '.join(map(str.ljust, cells, widths))} |"
        for cells in (head, ["-" * width for width in widths], *rows)
    ]
    return "\n".join([f"**{title}**", "", *lines])
