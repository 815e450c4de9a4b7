"""The results of the experiments as tables, with the published figures beside them."""

import textwrap
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import product
from statistics import mean, stdev
from typing import NamedTuple

from poqi_common.core_edits import name_with_edits
from poqi_common.fitted_tables import Rows, fitted_table, split_columns
from poqi_common.terminal import printable
from poqi_common.words import counted, percent
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.measurement import Measurement
from poqi_ensembles.experiments.methods import ProtocolMethod
from poqi_ensembles.experiments.schedule import Runs
from poqi_ensembles.experiments.table import escape_markdown
from poqi_ensembles.paper.experiments import EvaluatedFile, list_left_out
from poqi_runner.paper.published import AS_PUBLISHED, DATA_SETS, NETWORKS, TABLE_I, TABLE_II
from poqi_runner.simulation.attacks import ATTACKS
from poqi_runner.voting.rules import Rules

_WIDTH_OF_NOTES = 80

_AVERAGE = "Weighted Average"

_BEYOND_F = "†"
"""Mark of a protocol's figures with more liars than its f."""

_WAYS_TO_DECIDE = {
    "consensus": "consensus",
    "experts": "experts",
    "most honest": "most_honest",
    "tie-break": "tie_break",
    "no common label": "undecided",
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


class _Table(NamedTuple):
    """A table whose first row is its header, and whose first ``fixed`` columns name the rows."""

    title: str
    rows: Rows
    fixed: int


class DataSetResult(NamedTuple):
    """The experiment on one data set.  All of them have the same methods.

    Attributes:
        command: the command that evaluates the same outputs.
        renumbering: how the true labels were converted to classes, if they were.
    """

    source: EvaluatedFile
    design: Design
    all_runs: Runs
    command: str = "poqi evaluate"
    renumbering: str = ""

    @property
    def title(self) -> str:
        """What the tables call the data set."""
        return DATA_SETS.get(self.source.data_set, "your data")

    @property
    def nodes(self) -> Sequence[str]:
        """The names of the networks."""
        return self.source.ensemble.outputs.names

    def runs(
        self, row: _Row, faulty: tuple[int, ...] = (), attack: str = "random"
    ) -> Sequence[Measurement]:
        """Return the result of a row's method for each seed."""
        return self.all_runs[row.method, attack, faulty]

    def faults(self, row: _Row) -> int | None:
        """Return the f that ``poqi evaluate`` gives a row's protocol; None for a baseline."""
        for protocol in _protocols(self.design):
            if protocol.title == row.method:
                return Rules(profile=protocol.profile).assumed_faults(len(self.nodes))
        return None

    def exceeds_faults(self, row: _Row, faulty: tuple[int, ...]) -> bool:
        """Return whether a row's protocol is made for fewer liars than these."""
        faults = self.faults(row)
        return faults is not None and len(faulty) > faults

    def mark(self, cell: str, row: _Row, faulty: tuple[int, ...]) -> str:
        """Return the text of a cell, with a mark if these liars exceed the f of its row."""
        return f"{cell} {_BEYOND_F}" if self.exceeds_faults(row, faulty) else cell


def tables_page(
    results: Sequence[DataSetResult], *, every_attack: bool, width: int | None = None
) -> str:
    """Render Tables I and II, and with ``every_attack`` three more for each source.

    The page is Markdown, unless its tables would be wider than ``width``.
    """
    rows, published = _rows(results[0].design), _list_published(results)
    tables = [_table_i(results, rows, published), *_tables_ii(results, rows, published)]
    if every_attack:
        tables += [table for result in results for table in _every_attack(result, rows)]
    notes = [*_notes(results, published, every_attack=every_attack)]
    shown = [*map(_as_markdown, tables)]
    if width is None or all(len(line) <= width for text in shown for line in text.splitlines()):
        notes = [note if note.startswith("poqi ") else escape_markdown(note) for note in notes]
    else:
        shown = [_as_text(table, width) for table in tables]
    room = min(width or _WIDTH_OF_NOTES, _WIDTH_OF_NOTES)
    return "\n\n".join([*shown, "\n".join(_as_item(note, room) for note in notes)])


def _list_published(results: Sequence[DataSetResult]) -> list[str]:
    """Return the data sets whose published figures are shown; beside PoQI's own files, all."""
    if all(result.source.path for result in results):
        return [*DATA_SETS]
    return [name for name in DATA_SETS if any(one.source.data_set == name for one in results)]


def _protocols(design: Design) -> list[ProtocolMethod]:
    return [method for method in design.methods if isinstance(method, ProtocolMethod)]


def _rows(design: Design) -> list[_Row]:
    """Return the rows in the paper's order.  Its figures for PoQI go with the first variant."""
    rules = [method.title for method in design.methods if not isinstance(method, ProtocolMethod)]
    first, *others = _protocols(design)
    return [
        *(_Row(title, title, title) for title in rules),
        _Row(name_with_edits("PoQI", first.edits), first.title, AS_PUBLISHED),
        *(_Row(f"PoQI, {_profile(variant)}", variant.title) for variant in others),
    ]


def _profile(variant: ProtocolMethod) -> str:
    return f"profile {name_with_edits(variant.title.removeprefix('PoQI, '), variant.edits)}"


def _notes(
    results: Sequence[DataSetResult], published: Collection[str], *, every_attack: bool
) -> Iterator[str]:
    protocols = _protocols(results[0].design)
    profile = _profile(protocols[0])
    yield f"PoQI here is the {profile}.  An undecided sample counts as wrong."
    for result in results:
        source, name = result.source, f"{result.title[0].upper()}{result.title[1:]}"
        configs = [protocol.make_config(source.ensemble) for protocol in protocols]
        quorums = ["none" if config.has_broadcast else config.quorum for config in configs]
        yield (
            f"{name} here: {counted(source.ensemble.outputs.samples, 'sample')}, quorum "
            f"{', '.join(map(str, quorums))}, and from N1 on {', '.join(result.nodes)}."
        )
        yield from _explain_mark(result)
        if result.renumbering:
            yield f"{name} here: {result.renumbering}."
        for liars, needed in list_left_out(source, every_attack=every_attack).items():
            yield (
                f"The rows with {counted(liars, 'liar')} are left out: they need {needed} "
                f"networks, and {result.title} here has {len(result.nodes)}."
            )
    seeds = max(len(runs) for result in results for runs in result.all_runs.values())
    if seeds > 1:
        yield f"With liars, a figure here is the mean of {seeds} seeds."
    yield "A dash is a liar, or what was not measured."
    if not published:
        yield (
            "There are no published figures, as the data set is unknown.  If it is one of the "
            f"paper's, name it with --data-set: {', '.join(DATA_SETS)}."
        )
        return
    yield "The networks are not the paper's.  docs/results/experiments.md says what reproduces."
    if any(map(_have_nodes_differed, results)):
        yield (
            "In Table II, the paper has one figure for all nodes of PoQI.  Ours differ, because "
            "our liar draws another label for each node, and the protocol then lets honest nodes "
            "decide different labels."
        )
    yield from _about_the_average(results)


def _have_nodes_differed(result: DataSetResult) -> bool:
    """Return whether the honest nodes of PoQI have different figures in a row of Table II."""
    (row,) = (row for row in _rows(result.design) if row.published == AS_PUBLISHED)
    return any(
        len({*_format_nodes(result.runs(row, faulty))}) > 1
        for faulty in filter(None, result.design.placements)
    )


def _explain_mark(result: DataSetResult) -> Iterator[str]:
    """Yield the note on the rows with more liars than f, if there are any."""
    most = max(result.design.placements, key=len)
    rows = [row for row in _rows(result.design) if result.exceeds_faults(row, most)]
    if rows:
        names = {protocol.title: _profile(protocol) for protocol in _protocols(result.design)}
        limits = "; ".join(f"{result.faults(row)} for the {names[row.method]}" for row in rows)
        yield f"{_BEYOND_F} marks more liars than f.  On {result.title}, f is {limits}."


def _about_the_average(results: Sequence[DataSetResult]) -> Iterator[str]:
    """Explain why one liar ruins the published weighted average, and not ours."""
    for result, ((data_set, theirs), block) in product(results, TABLE_II.items()):
        ours = [faulty for faulty in result.design.placements if len(faulty) == 1]
        if ours and len(theirs) == 1 and data_set == result.source.data_set:
            runs = result.runs(_Row(_AVERAGE, _AVERAGE), ours[0])
            yield (
                f"With one liar, the published {_AVERAGE} is {block[_AVERAGE][0]:.2f} at N1, and "
                f"ours {_percent([mean(run.by_node[0] for run in runs)])}.  Our liar's random "
                "outputs sum to 1, as the honest ones do.  The paper sets no such limit, and far "
                "larger outputs outweigh all others in an average; they change no vote.  To see it:"
            )
            yield f"{result.command} --faulty-nodes {ours[0][0]} --amplitude 100"
            return


def _table_i(
    results: Sequence[DataSetResult], rows: Sequence[_Row], published: Sequence[str]
) -> _Table:
    """Return the accuracy without liars, with a column for each data set and each result."""
    columns: list[tuple[str, DataSetResult | None]] = []
    for data_set in *published, "":
        own = [result for result in results if result.source.data_set == data_set]
        columns += [(data_set, result) for result in own]
        if data_set and not own:
            columns.append((data_set, None))

    def lines_of(title: str, key: str, here: Sequence[str]) -> Iterator[list[str]]:
        if published and key in TABLE_I:
            theirs = dict(zip(DATA_SETS, TABLE_I[key], strict=True))
            figures = (theirs.get(data_set) for data_set, _ in columns)
            yield [
                _as_published(title, key),
                "published",
                *("-" if one is None else f"{one:.2f}" for one in figures),
            ]
        if {*here} != {"-"}:
            yield [title, "here", *here]

    accuracies = [{} if result is None else _accuracy_of_networks(result) for _, result in columns]
    papers = NETWORKS if published else {}
    lines = [["", "", *(DATA_SETS.get(data_set, results[0].title) for data_set, _ in columns)]]
    for name in dict.fromkeys([*papers, *(name for own in accuracies for name in own)]):
        here = [own.get(name, "-") for own in accuracies]
        lines += lines_of(papers.get(name, name), papers.get(name, ""), here)
    for row in rows:
        here = ["-" if result is None else _accuracy(result.runs(row)) for _, result in columns]
        lines += lines_of(row.title, row.published, here)
    return _Table("Table I: accuracy in %, all nodes honest", lines, 2)


def _as_published(title: str, key: str) -> str:
    """Return the title of a row with the paper's figures, which no edit changes."""
    return "PoQI" if key == AS_PUBLISHED else title


def _accuracy_of_networks(result: DataSetResult) -> dict[str, str]:
    shares = result.source.ensemble.baselines.weights.of_models.tolist()
    return {name: _percent([share]) for name, share in zip(result.nodes, shares, strict=True)}


def _tables_ii(
    results: Sequence[DataSetResult], rows: Sequence[_Row], published: Collection[str]
) -> Iterator[_Table]:
    """Yield the accuracy at each node, in one table for each number of liars and of nodes."""
    # Like the paper's table, ours has no rows for a data set on which it lets nobody lie.
    shown = [one for one in results if any(one.design.placements) or one.source.path is None]
    runs = [(result, faulty) for result in shown for faulty in result.design.placements]
    blocks = {key: block for key, block in TABLE_II.items() if key[0] in published}
    sizes = [(len(NETWORKS), len(faulty)) for _, faulty in blocks]
    sizes += [(len(result.nodes), len(faulty)) for result, faulty in runs]
    for nodes, liars in sorted({*sizes}, key=lambda size: (size[0] != len(NETWORKS), size)):
        lines = [["", "", "", *(f"N{node + 1}" for node in range(nodes))]]
        for row in rows:
            for (data_set, faulty), block in blocks.items():
                if (len(NETWORKS), len(faulty)) == (nodes, liars) and row.published in block:
                    printed = (f"{figure:.2f}" for figure in block[row.published])
                    cells = _by_node(printed, nodes, faulty)
                    title = _as_published(row.title, row.published)
                    lines.append([title, "published", DATA_SETS[data_set], *cells])
            for result, faulty in runs:
                if (len(result.nodes), len(faulty)) == (nodes, liars):
                    cells = _by_node(_format_nodes(result.runs(row, faulty)), nodes, faulty)
                    here = result.mark("here", row, faulty)
                    lines.append([row.title, here, result.title, *cells])
        title = f"Table II: accuracy in % at each node, {counted(liars, 'liar')} of {nodes}"
        yield _Table(title + (", sending random outputs" if liars else ""), lines, 3)


def _format_nodes(runs: Sequence[Measurement]) -> list[str]:
    """Format the accuracy at each honest node, as the mean over the seeds."""
    return [_percent([mean(its)]) for its in zip(*(run.by_node for run in runs), strict=True)]


def _by_node(figures: Iterable[str], nodes: int, faulty: Sequence[int]) -> list[str]:
    """Return the honest nodes' ``figures`` with a dash at the place of each faulty node."""
    honest = iter(figures)
    return ["-" if node in faulty else next(honest) for node in range(nodes)]


def _every_attack(result: DataSetResult, rows: Sequence[_Row]) -> Iterator[_Table]:
    """Yield three tables with a row for each attack and number of liars.

    They show the accuracy, the fraction of samples for which honest nodes got different labels, and
    how the samples were decided.
    """
    accuracy, differing, decided_by = [], [], []
    for attack, faulty in product(ATTACKS, filter(None, result.design.placements)):
        where = [attack, str(len(faulty))]
        runs = {row: result.runs(row, faulty, attack) for row in rows}
        accuracy.append([*where])
        differing.append([*where])
        for row, own in runs.items():
            accuracy[-1].append(result.mark(_accuracy(own), row, faulty))
            differing[-1].append(result.mark(_percent([run.differ for run in own]), row, faulty))
            if own[0].decided_by:
                shares = (_format_way(own, way) for way in _WAYS_TO_DECIDE.values())
                decided_by.append([*where, result.mark(row.title, row, faulty), *shares])
    if not accuracy:  # There are too few networks for a liar.
        return
    name = result.title
    head = ["attack", "liars", *(row.title for row in rows)]
    title = "accuracy in %, mean over the honest nodes, ± the standard deviation over the seeds"
    yield _Table(f"{name}: {title}", [head, *accuracy], 2)
    yield _Table(
        f"{name}: samples in % with different labels at honest nodes", [head, *differing], 2
    )
    yield _Table(
        f"{name}: samples in % by how every honest node decided them",
        [["attack", "liars", "rule", *_WAYS_TO_DECIDE], *decided_by],
        3,
    )


def _format_way(runs: Sequence[Measurement], way: str) -> str:
    """Format the share of a way to decide."""
    return _percent([run.decided_by[way] for run in runs])


def _accuracy(runs: Sequence[Measurement]) -> str:
    """Format the honest nodes' mean accuracy."""
    return _percent([mean(run.by_node) for run in runs])


def _percent(shares: Sequence[float]) -> str:
    """Format the mean of ``shares`` in per cent, ± the standard deviation if there are several."""
    spread = f" ± {100 * stdev(shares):.2f}" if len(shares) > 1 else ""
    return percent(mean(shares), 2).replace("100.00", "100.0") + spread  # As wide as others.


def _as_markdown(table: _Table) -> str:
    """Render a table in Markdown, with aligned columns."""
    head, *rows = ([escape_markdown(printable(cell)) for cell in row] for row in table.rows)
    widths = [max(3, *map(len, column)) for column in zip(head, *rows, strict=True)]
    lines = [
        f"| {' | '.join(map(str.ljust, cells, widths, strict=False))} |"
        for cells in (head, ["-" * width for width in widths], *rows)
    ]
    return "\n".join([f"**{table.title}**", "", *lines])


def _as_text(table: _Table, width: int) -> str:
    """Render a table for a terminal; the columns that do not fit follow below."""
    parts = (fitted_table(part, width) for part in split_columns(table.rows, table.fixed, width))
    return "\n".join([textwrap.fill(table.title, width), "\n\n".join(parts)])


def _as_item(note: str, width: int) -> str:
    """Format a note as an item of a list; a command goes on from the item before it."""
    if note.startswith("poqi "):
        return f"  {printable(note)}"
    return textwrap.fill(
        f"- {printable(note)}", width, subsequent_indent="  ", break_on_hyphens=False
    )
