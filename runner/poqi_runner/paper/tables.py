"""The results of the experiments as Markdown tables, with the published figures beside them."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import product
from statistics import mean, stdev
from typing import NamedTuple

from poqi_common.words import counted, joined, percent
from poqi_runner.experiments.design import Design
from poqi_runner.experiments.measurement import Measurement
from poqi_runner.experiments.methods import ProtocolMethod
from poqi_runner.experiments.schedule import Runs
from poqi_runner.paper.experiments import EvaluatedFile
from poqi_runner.paper.published import AS_PUBLISHED, DATA_SETS, NETWORKS, TABLE_I, TABLE_II
from poqi_runner.simulation.attacks import ATTACKS

_WAYS_TO_DECIDE = {
    "consensus": "consensus",
    "experts": "experts",
    "most honest": "most_honest",
    "tie-break": "tie_break",
    "undecided": "undecided",
}
"""Column title -> key in :attr:`.Measurement.decided_by`."""


class _Row(NamedTuple):
    """A way to decide labels.

    Attributes:
        method: its title in the experiment.
        published: the key of its figures in the paper's tables; empty if there are none.
    """

    title: str
    method: str
    published: str = ""


class DataSetResult(NamedTuple):
    """The experiment on one data set.  All of them have the same methods.

    Attributes:
        releases: the earlier releases that made some of the runs.
    """

    source: EvaluatedFile
    design: Design
    all_runs: Runs
    releases: Collection[str] = ()

    @property
    def nodes(self) -> Sequence[str]:
        """The names of the networks."""
        return self.source.ensemble.outputs.names

    def runs(
        self, row: _Row, faulty: tuple[int, ...] = (), attack: str = "random"
    ) -> Sequence[Measurement]:
        """Return the result of a row's method for each seed."""
        return self.all_runs[row.method, attack, faulty]


def tables_page(results: Sequence[DataSetResult], *, every_attack: bool) -> str:
    """Render Tables I and II as Markdown, and with ``every_attack`` three more for each source."""
    rows = _rows(results[0].design)
    tables = [_table_i(results, rows), *_tables_ii(results, rows)]
    if every_attack:
        tables += [table for result in results for table in _every_attack(result, rows)]
    return "\n\n".join([*tables, "\n".join(_notes(results))])


def _protocols(design: Design) -> list[ProtocolMethod]:
    return [method for method in design.methods if isinstance(method, ProtocolMethod)]


def _rows(design: Design) -> list[_Row]:
    """Return the rows in the paper's order.  Its figures for PoQI go with the first variant."""
    rules = [method.title for method in design.methods if not isinstance(method, ProtocolMethod)]
    first, *others = (protocol.title for protocol in _protocols(design))
    return [
        *(_Row(title, title, title) for title in rules),
        _Row("PoQI", first, AS_PUBLISHED),
        *(_Row(f"PoQI, {_profile(variant)}", variant) for variant in others),
    ]


def _profile(variant: str) -> str:
    return f"profile {variant.removeprefix('PoQI, ')}"


def _notes(results: Sequence[DataSetResult]) -> Iterator[str]:
    protocols = _protocols(results[0].design)
    profile = _profile(protocols[0].title)
    yield f"- PoQI here is the {profile}.  An undecided sample counts as wrong."
    for result in results:
        source = result.source
        quorums = [protocol.make_config(source.ensemble).quorum for protocol in protocols]
        name, quorum = DATA_SETS[source.data_set], ", ".join(map(str, quorums))
        samples = source.ensemble.outputs.samples
        yield f"- {name} here: {samples:,} samples, quorum {quorum}, and from N1 on"
        yield f"  {', '.join(result.nodes)}."
        if result.releases:
            releases = joined(sorted(result.releases))
            yield f"- {name} here has figures of stored runs that PoQI {releases} made."
    seeds = max(len(runs) for result in results for runs in result.all_runs.values())
    if seeds > 1:
        yield f"- With liars, a figure here is the mean of {seeds} seeds."
    yield "- A dash is a liar, or what was not measured."
    yield "- The networks are not the paper's.  docs/results/experiments.md says what reproduces."


def _table_i(results: Sequence[DataSetResult], rows: Sequence[_Row]) -> str:
    here: dict[str, dict[str, str]] = {title: {} for title in NETWORKS.values()}
    for result in results:
        source = result.source
        accuracies = source.ensemble.baselines.weights.tolist()
        for network, share in zip(result.nodes, accuracies, strict=True):
            here.setdefault(NETWORKS.get(network, network), {})[source.data_set] = _percent([share])
    for row in rows:
        here[row.title] = {
            result.source.data_set: _accuracy(result.runs(row)) for result in results
        }
    keys = {row.title: row.published for row in rows}
    lines = []
    for title, figures in here.items():
        if published := TABLE_I.get(keys.get(title, title)):
            printed = ("-" if figure is None else f"{figure:.2f}" for figure in published)
            lines.append([title, "published", *printed])
        lines.append([title, "here", *(figures.get(data_set, "-") for data_set in DATA_SETS)])
    return _table("Table I: accuracy in %, all nodes honest", ["", "", *DATA_SETS.values()], lines)


def _tables_ii(results: Sequence[DataSetResult], rows: Sequence[_Row]) -> Iterator[str]:
    """Yield the accuracy at each node, in one table for each number of liars and of nodes."""
    lying = [result for result in results if any(result.design.placements)]
    runs = [(result, faulty) for result in lying for faulty in result.design.placements]
    sizes = [(len(NETWORKS), len(faulty)) for _, faulty in TABLE_II]
    sizes += [(len(result.nodes), len(faulty)) for result, faulty in runs]
    for nodes, liars in dict.fromkeys(sizes):
        lines = []
        for row in rows:
            for (data_set, faulty), block in TABLE_II.items():
                if (len(NETWORKS), len(faulty)) == (nodes, liars) and row.published in block:
                    printed = (f"{figure:.2f}" for figure in block[row.published])
                    cells = _by_node(printed, nodes, faulty)
                    lines.append([row.title, "published", DATA_SETS[data_set], *cells])
            for result, faulty in runs:
                if (len(result.nodes), len(faulty)) == (nodes, liars):
                    shares = zip(*(run.by_node for run in result.runs(row, faulty)), strict=True)
                    cells = _by_node((_percent([mean(its)]) for its in shares), nodes, faulty)
                    lines.append([row.title, "here", DATA_SETS[result.source.data_set], *cells])
        title = f"Table II: accuracy in % at each node, {counted(liars, 'liar')} of {nodes}"
        head = ["", "", "", *(f"N{node + 1}" for node in range(nodes))]
        yield _table(title + (", sending random outputs" if liars else ""), head, lines)


def _by_node(figures: Iterable[str], nodes: int, faulty: Sequence[int]) -> list[str]:
    """Return the honest nodes' ``figures`` with a dash at the place of each faulty node."""
    honest = iter(figures)
    return ["-" if node in faulty else next(honest) for node in range(nodes)]


def _every_attack(result: DataSetResult, rows: Sequence[_Row]) -> Iterator[str]:
    """Yield three tables with a row for each attack and number of liars.

    They show the accuracy, the fraction of samples for which honest nodes got different labels, and
    how the samples were decided.
    """
    accuracy, differing, decided_by = [], [], []
    for attack, faulty in product(ATTACKS, filter(None, result.design.placements)):
        where = [attack, str(len(faulty))]
        runs = {row: result.runs(row, faulty, attack) for row in rows}
        accuracy.append([*where, *map(_accuracy, runs.values())])
        differing.append(where + [_percent([run.differ for run in own]) for own in runs.values()])
        for row, own in runs.items():
            if own[0].decided_by:
                shares = (_format_way(own, way) for way in _WAYS_TO_DECIDE.values())
                decided_by.append([*where, row.title, *shares])
    name = DATA_SETS[result.source.data_set]
    head = ["attack", "liars", *(row.title for row in rows)]
    spread = "± the standard deviation over the seeds"
    yield _table(f"{name}: accuracy in %, mean over the honest nodes, {spread}", head, accuracy)
    yield _table(f"{name}: samples in % with different labels at honest nodes", head, differing)
    yield _table(
        f"{name}: samples in % by how every honest node decided them",
        ["attack", "liars", "rule", *_WAYS_TO_DECIDE],
        decided_by,
    )


def _format_way(runs: Sequence[Measurement], way: str) -> str:
    """Format the share of a way to decide; a dash if an earlier release did not count it."""
    if any(way not in run.decided_by for run in runs):
        return "-"
    return _percent([run.decided_by[way] for run in runs])


def _accuracy(runs: Sequence[Measurement]) -> str:
    """Format the honest nodes' mean accuracy."""
    return _percent([mean(run.by_node) for run in runs])


def _percent(shares: Sequence[float]) -> str:
    """Format the mean of ``shares`` in per cent, ± the standard deviation if there are several."""
    spread = f" ± {100 * stdev(shares):.2f}" if len(shares) > 1 else ""
    return percent(mean(shares), 2).replace("100.00", "100.0") + spread  # As wide as others.


def _table(title: str, head: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Render a Markdown table with aligned columns."""
    widths = [max(3, *map(len, column)) for column in zip(head, *rows, strict=True)]
    lines = [
        f"| {' | '.join(map(str.ljust, cells, widths))} |"
        for cells in (head, ["-" * width for width in widths], *rows)
    ]
    return "\n".join([f"**{title}**", "", *lines])
