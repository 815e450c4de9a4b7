""":func:`poqi.check`: its arguments, and how its result is printed, drawn and saved."""

import re
import time
from base64 import b64encode
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from html import escape
from pathlib import Path

import poqi_traces
from poqi.checking.scope import scope_of, table_of_scope
from poqi_checker.answer import answer
from poqi_checker.budget import Limits, Resource
from poqi_checker.instance import QuestionError, parse_patterns
from poqi_checker.poqi_protocol.planner.notes import failure_notes
from poqi_checker.poqi_protocol.planner.shortest import work_for_shortest
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_common.fileio import write_file
from poqi_common.png import png
from poqi_common.resources import affordable_mebibytes
from poqi_common.terminal import table
from poqi_core.readings import profile_named
from poqi_traces.text.run import PLAIN


@dataclass(frozen=True, repr=False)
class Counterexample:
    """A run of the protocol that violates a property; notebooks draw it as a sequence diagram.

    Attributes:
        trace: the run with all messages and states, for the functions of :mod:`poqi_traces`.
    """

    trace: poqi_traces.Trace

    def show(self, *, everything: bool = False) -> None:
        """Print who did what, what broke, and why.

        Args:
            everything: whether to print all steps, including those irrelevant to the violation.
        """
        print(poqi_traces.show(self.trace, everything=everything), end="")

    def svg(self) -> str:
        """Draw the run as a sequence diagram, and return it as SVG."""
        return poqi_traces.svg(self.trace)

    def save(self, path: str | Path) -> None:
        """Write the run to a file, overwriting any existing one.

        Args:
            path: the file, whose extension selects the format.  ``.json`` is a trace for ``poqi
                show`` and other commands.  ``.svg`` and ``.png`` are the sequence diagram; PNG
                needs ``pip install '.[pictures]'``.  ``.html`` is a page that shows the run step
                by step.

        Raises:
            ValueError: the extension is not supported.
            OSError: the file cannot be written.
        """
        writers = {".json": poqi_traces.write, ".svg": poqi_traces.svg, ".html": poqi_traces.html}
        path = Path(path)
        if path.suffix == ".png":
            write_file(path, png(self.svg()))
        elif path.suffix in writers:
            write_file(path, writers[path.suffix](self.trace))
        else:
            raise ValueError(
                f"cannot write {path}: its name must end in {', '.join(writers)}, .png"
            )

    def __repr__(self) -> str:
        return f"<Counterexample: {poqi_traces.headline(self.trace)}; see show()>"

    def _repr_html_(self) -> str:
        # An <img> keeps the drawing's styles from leaking into the notebook.
        picture = b64encode(self.svg().encode()).decode()
        words = escape(poqi_traces.headline(self.trace))
        return f'<img alt="{words}" src="data:image/svg+xml;base64,{picture}">'


@dataclass(frozen=True, repr=False)
class CheckResult:
    """Result of :func:`poqi.check`: a verdict for each property, and counterexamples.

    Attributes:
        verdicts: property name -> ``holds``, ``violated`` or ``undetermined``.
        counterexamples: name of a violated property -> run that violates it.
        vacuous: the properties that hold only because their premise never occurs.
        scope: which runs were searched, in one sentence.
        notes: how the search was adapted to the user's edits of the protocol's code, if any.
        scope_table: the scope as a table.
    """

    verdicts: Mapping[str, str]
    counterexamples: Mapping[str, Counterexample]
    vacuous: tuple[str, ...]
    scope: str
    notes: tuple[str, ...] = ()
    scope_table: str = ""

    @property
    def holds(self) -> bool | None:
        """True if all properties hold, False if one is violated, None if the search gave up."""
        return {Verdict.HOLDS: True, Verdict.VIOLATED: False, Verdict.UNDETERMINED: None}[
            Verdict.of_all(map(Verdict, self.verdicts.values()))
        ]

    @property
    def counterexample(self) -> Counterexample | None:
        """Counterexample to the first violated property; None if no property is violated."""
        return next(iter(self.counterexamples.values()), None)

    def __repr__(self) -> str:
        rows = [["property", "verdict"]]
        for name, verdict in self.verdicts.items():
            rows.append([name, f"{verdict} (vacuously)" if name in self.vacuous else verdict])
        notes = [line for note in self.notes for line in PLAIN.wrapped("", "", f"Note: {note}.")]
        # A result that an earlier release has pickled has only the sentence.
        scope = [self.scope_table] if self.scope_table else PLAIN.wrapped("", "", self.scope)
        return "\n".join([table(rows), *notes, *scope])

    def _repr_html_(self) -> str:
        picture = "" if self.counterexample is None else self.counterexample._repr_html_()
        # Without this style notebooks break lines in the middle of words.
        return f'<pre style="word-break: normal">{escape(repr(self))}</pre>{picture}'


def check(
    nodes: int,
    faults: int,
    properties: str | Iterable[str] = (),
    *,
    profile: str = "paper",
    network: str = "asynchronous",
    predictions: str | None = None,
    views: int | None = None,
    max_seconds: float | None = None,
) -> CheckResult:
    """Search all runs of the protocol, within bounds, for a violation of a property.

    A run is one order of message arrivals, with one choice of what faulty nodes send.  The command
    ``poqi check`` does the same, but has more options and uses all cores.

    Args:
        nodes: N, the number of nodes.
        faults: f, the number of faulty nodes.  They can send anything, but cannot forge the
            signatures of other nodes.
        properties: the names of properties, such as ``agreement`` or ``termination``.  The default
            is every property that the protocol promises.
        profile: the protocol: the published one (``paper``, ``literal`` or ``experiments``) or a
            repaired one (``hardened`` or ``synchronous``).
        network: ``asynchronous`` if messages can take any time, or ``rounds`` if all messages of a
            round arrive before the next one begins.
        predictions: the label that each node predicts, such as ``?AAB``: one letter per node, ``?``
            for a faulty node, and commas between samples.  By default every pattern for one sample
            is searched.
        views: the maximum number of views (attempts to vote) per sample.  The default is enough
            views for the nodes to reject every primary.
        max_seconds: the time limit.  Properties without a result by then are ``undetermined``.

    Raises:
        ValueError: the arguments are invalid or contradict each other.

    Example:
        >>> import poqi
        >>> result = poqi.check(nodes=4, faults=1, properties=["agreement", "termination"])
        >>> result.holds
        False
        >>> result.verdicts
        {'agreement': 'holds', 'termination': 'violated'}
        >>> result.counterexample
        <Counterexample: termination is violated after 3 steps; see show()>
    """
    started = time.monotonic()
    readings = profile_named(profile)
    chosen = properties_named([properties] if isinstance(properties, str) else properties)
    patterns = None if predictions is None else parse_patterns(predictions)
    try:
        question = Question(
            nodes=nodes,
            faults=faults,
            readings=readings,
            network=network,
            predictions=patterns,
            samples=1 if patterns is None else len(patterns),
            views=views,
            properties=chosen,
        )
    except QuestionError as error:
        raise ValueError(_with_arguments(str(error))) from None
    limits = Limits(
        seconds=max_seconds,
        mebibytes=affordable_mebibytes(),
        shortest_work=work_for_shortest(nodes),
    )
    try:
        found = answer(question, limits.since(started))
    except QuestionError as error:
        raise ValueError(_with_arguments(str(error))) from None
    if found.exhausted is Resource.CTRL_C:
        raise KeyboardInterrupt
    scope = scope_of(profile, question, found)
    return CheckResult(
        verdicts={result.name: result.verdict.value for result in found.results},
        counterexamples={
            result.name: Counterexample(
                poqi_traces.record(result.run, result.name, profile=profile, scope=scope)
            )
            for result in found.results
            if result.run is not None
        },
        vacuous=tuple(result.name for result in found.results if result.vacuous),
        scope=scope,
        scope_table=table_of_scope(profile, question, found),
        notes=tuple(failure_notes(question, found)),
    )


def _with_arguments(message: str) -> str:
    """Rewrite ``poqi check`` options in an error message as ``poqi.check`` arguments.

    For example, ``--network rounds`` becomes ``network='rounds'``.
    """
    return re.sub(r"--([a-z]+) ([a-z]+)", r"\1='\2'", message)
