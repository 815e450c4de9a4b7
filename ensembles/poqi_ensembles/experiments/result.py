"""Class ``Experiment``, the result of :func:`poqi.experiment`: rows that can be shown and saved."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from math import nan
from pathlib import Path
from typing import TYPE_CHECKING
from warnings import warn

from poqi_common.core_edits import describe_edits
from poqi_common.errors import install_hint
from poqi_common.output import KnowsInputs, save_result
from poqi_common.terminal import fitted
from poqi_common.words import joined, percent
from poqi_ensembles.agreement.export import TABLES, Results, format_of, serialized
from poqi_ensembles.experiments.columns import explain_unfinished
from poqi_ensembles.experiments.figure import FIGURES, NEEDS_MATPLOTLIB, draw, rendered
from poqi_ensembles.experiments.measurement import Measurement
from poqi_ensembles.experiments.provenance import Provenance
from poqi_ensembles.experiments.rows import ExperimentRow, has_costs, state_assumptions
from poqi_ensembles.experiments.setup_notes import describe_interval, describe_setup, describe_test
from poqi_ensembles.experiments.table import as_html, as_latex, as_markdown, as_text
from poqi_ensembles.reading.label_match import LabelMatch
from poqi_runner.simulation.message_size import NUMBER, SCORE, SIGNATURE

if TYPE_CHECKING:
    from matplotlib.figure import Figure
    from pandas import DataFrame

_OPTIONAL_FIGURES = (
    *("certified", "difference", "p_value", "no_label", "stuck"),
    *("difference_low", "difference_high"),
    *("messages", "messages_p99", "bytes", "bytes_p99", "delays", "delays_p99", "unfinished"),
)

_HOW_TO_INSTALL = {"pandas": install_hint("experiments"), "polars": "pip install polars"}


@dataclass(frozen=True, eq=False, repr=False)
class Experiment(KnowsInputs):
    """Result of :func:`poqi.experiment`.  It prints as a table, and a notebook shows the figure.

    Attributes:
        rows: the rows of :meth:`to_frame`, as named tuples.
        nodes: the names of the models; with ``sizes``, those of the largest, as for ``faults``.
        samples: the number of samples.
        faults: f, the number of liars for which quorums and the trimmed mean are made.
        runs: ``(method, attack, numbers of the liars)`` -> a result for each seed.  Its ``right``
            counts the honest nodes that get each sample right, and ``by_node`` has their accuracy.
            Drawn liars are given by how many they are, and with ``sizes`` a key ends with N.
        caveats: the last of the :attr:`notes`, which say what the figures do not show.
        edited_rules: the places in ``poqi_core`` that were edited; empty if none were.
        advice: the note that says how to find the worst liars; empty if no model lies.
        label_match: how your true labels have met the samples; None for the bundled ones.
        provenance: what each saved file says has made it: ``poqi_version``, ``options``,
            ``data_digest`` of the answers and true labels, and ``rules_digest`` of any edits of
            ``poqi_core``.  None if the result was stored before 0.24.
    """

    rows: tuple[ExperimentRow, ...]
    nodes: tuple[str, ...]
    samples: int
    faults: int
    runs: Mapping[tuple[object, ...], Sequence[Measurement]]
    caveats: tuple[str, ...] = ()
    edited_rules: tuple[str, ...] = ()
    advice: str = ""
    label_match: LabelMatch | None = None
    provenance: Provenance | None = None

    def to_frame(self, package: str = "pandas") -> "DataFrame":  # noqa: UP037
        """Return a table with a row for each size, attack, number of liars and method.

        Its columns are ``method``, ``attack``, ``liars``, ``accuracy``, ``low``, ``high``,
        ``varies``, ``differ``, ``certified``, ``difference``, ``p_value``, ``seeds``,
        ``faulty_nodes``, ``assumption``, ``rules``, ``no_label``, ``stuck``, ``difference_low``,
        ``difference_high``, ``nodes``, ``faults`` and ``drawn``.  The costs ``messages``, ``bytes``
        and ``delays``, each also with ``_p99``, and ``unfinished`` are empty without
        ``costs=True``.  ``docs/guide/experiments.md`` explains them.

        Args:
            package: ``pandas`` or ``polars``.

        Raises:
            ValueError: the package is not supported.
            ModuleNotFoundError: it is not installed.
        """
        if package not in _HOW_TO_INSTALL:
            raise ValueError(f"the package {package!r} is not supported; use 'pandas' or 'polars'")
        if find_spec(package) is None:
            advice = f"the frame needs {package}; {_HOW_TO_INSTALL[package]}"
            raise ModuleNotFoundError(advice, name=package)
        columns = self._columns()
        if package == "polars":
            import polars

            floats = dict.fromkeys(_OPTIONAL_FIGURES, polars.Float64)
            return polars.DataFrame(columns, schema_overrides=floats)
        from pandas import DataFrame

        for name in _OPTIONAL_FIGURES:
            columns[name] = [nan if cell is None else cell for cell in columns[name]]
        return DataFrame(columns)

    def figure(self) -> "Figure":  # noqa: UP037
        """Return the figure as matplotlib's object, which you can change before you save it."""
        return draw(self.rows)

    def save(self, path: str | Path, *, overwrite: bool = False) -> None:
        """Write the table or the figure to a file.

        The extension of ``path`` selects the content:

        - ``.csv``, ``.tsv``, ``.json``, ``.jsonl``, ``.parquet``: the table of :meth:`to_frame`,
          with the :attr:`provenance` as further columns.
        - ``.md``, ``.tex``: the printed table, in per cent, with the provenance as its last note.
        - ``.pdf``, ``.svg``, ``.png``: the figure, with the provenance in its metadata.  It needs
          ``pip install '.[experiments]'``.

        Raises:
            ValueError: the extension is not supported, or needs a package that is not installed.
            FileExistsError: the file was read for this result, or needs ``overwrite``.
            OSError: the file cannot be written.
        """
        warnings: list[str] = []
        content = file_content(self, Path(path), warnings)
        save_result(Path(path), content, self._inputs, overwrite=overwrite)
        for warning in warnings:
            warn(warning, stacklevel=2)

    @property
    def notes(self) -> list[str]:
        """Sentences that say what the table's figures are, as for a caption.

        A command that one of them suggests follows it on a line of its own.
        """
        notes = [
            *describe_setup(self.rows, self.samples, len(self.nodes), self.faults),
            describe_interval(self.rows),
            *self._explain_missing_labels(),
            "differ: samples on which honest nodes have different labels.",
            "certified: samples that stay right whatever these liars do; empty without a "
            "certificate.",
            *state_assumptions(self.rows),
        ]
        if any(row.p_value is not None for row in self.rows):
            notes.append(describe_test(self.rows))
        if has_costs(self.rows):
            notes.append(
                f"Costs: for one sample, with the 99th percentile p99. Only what honest nodes send "
                f"counts, with {NUMBER} bytes for a label or a number, {SCORE} for a score and "
                f"{SIGNATURE} for a signature. Delays last until all have decided, and leave out "
                "timeouts."
            )
            notes += explain_unfinished(self.rows)
        if self.label_match:
            notes.append(self.label_match.describe())
        if self.advice:
            notes.append(self.advice)
        if self.edited_rules:
            notes.append(f"Note: {describe_edits(self.edited_rules)}.")
        return [*notes, *self.caveats]

    def _explain_missing_labels(self) -> list[str]:
        if not any(row.no_label for row in self.rows):
            return []
        note = "no label: samples without a label that all honest nodes have."
        if stuck := dict.fromkeys(row.title for row in self.rows if row.stuck):
            most = percent(max(row.stuck or 0.0 for row in self.rows), 2)
            note += f" Nodes of {joined([*stuck])} get stuck, on up to {most} % of the samples."
        return [note]

    def _columns(self) -> dict[str, list[object]]:
        return {name: [getattr(row, name) for row in self.rows] for name in ExperimentRow._fields}

    def __repr__(self) -> str:
        return "\n".join([*map(fitted, self.notes), "", as_text(self.rows)])

    def _repr_html_(self) -> str:
        if find_spec("matplotlib") is None:
            return as_html(self.rows, [*self.notes, f"Note: {NEEDS_MATPLOTLIB}."])
        picture = rendered(self.figure(), ".svg").decode()
        return picture[picture.index("<svg") :] + as_html(self.rows, self.notes)

    def _repr_png_(self) -> bytes | None:
        """Return the figure for a notebook that is exported to PDF, which takes no HTML."""
        return None if find_spec("matplotlib") is None else rendered(self.figure(), ".png")


def ending_of(path: Path) -> str:
    """Return the ending of the format in which an experiment is written to ``path``.

    Raises:
        ValueError: there is no such format, or it needs a package that is not installed.
    """
    ending = path.suffix.lower()
    if ending not in FIGURES:
        return format_of(path, (*TABLES, ".md", ".tex", *FIGURES))
    if find_spec("matplotlib") is None:
        raise ValueError(f"cannot write {path}: {NEEDS_MATPLOTLIB}")
    return ending


def file_content(experiment: Experiment, path: Path, warnings: list[str]) -> bytes:
    """Return the content of the file ``path``, and add to ``warnings`` what had to be changed.

    Raises:
        ValueError: there is no such format, or it needs a package that is not installed.
    """
    ending = ending_of(path)
    rows, made = experiment.rows, experiment.provenance
    if ending in TABLES:
        cells = made.list_cells() if made else {}
        columns = experiment._columns()
        for name, cell in cells.items():
            columns[name] = [cell] * len(rows)
        return serialized(path, Results(table=lambda: columns), warnings)
    origin = [made.describe()] if made else []
    if ending in FIGURES:
        return rendered(experiment.figure(), ending, "".join(origin).replace("\n ", ""))
    if ending == ".tex":
        return as_latex(rows, [*experiment.notes, *origin], warnings).encode()
    return as_markdown(rows, [*experiment.notes, *origin]).encode()
