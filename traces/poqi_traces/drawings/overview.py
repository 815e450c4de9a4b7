"""A long counterexample as a slide: a table with a column for each view, and rows of nodes.

An arrow for each of a hundred messages would be too small to read.  So the liars' row lists what
they sent to whom, and leaves nothing out.  An honest node's row has its answers, and its result
with the quorum behind it.  Nodes with the same entries share a row.
"""

import re
import textwrap
from collections.abc import Collection, Iterator, Sequence
from itertools import chain
from typing import NamedTuple, TypeAlias

from poqi_common.words import counted
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    EVIDENCE_MESSAGES,
    LABEL_MESSAGES,
    BallotChange,
    Commit,
    Evidence,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    PrePrepare,
    Relay,
    ViewChange,
    view_of,
)
from poqi_core.node.step_outputs import Conflicted, Decided, Output, Rejected
from poqi_traces.counterfactuals.missing_messages import Absence, Missing
from poqi_traces.counterfactuals.needed_faults import Cause
from poqi_traces.drawings.diagram import svg_line, svg_text
from poqi_traces.drawings.frame import CHARACTER, FOOT, INKS, MARGIN, Frame, Slide, numbers, tag
from poqi_traces.text.episodes import (
    Episode,
    evidence_of,
    is_resolution,
    message_label,
)
from poqi_traces.text.explanation import stuck_nodes
from poqi_traces.text.names import in_own_names
from poqi_traces.text.steps import name_in_words
from poqi_traces.text.words import evidence_in_words, letter
from poqi_traces.trace import Trace

_LINE = 20
"""The height of a line in a cell, in pixels."""
_WRAPS = 110, 80, 56, 44, 36, 30, 24, 18, 15
"""The lengths at which lines are broken; the one that leaves the largest letters is used."""


class _Entry(NamedTuple):
    """A line in a cell; ``says`` chooses its colour, and is empty for plain text."""

    style: str
    words: str
    says: str = ""


_Cell: TypeAlias = tuple[_Entry, ...]
_Row: TypeAlias = tuple[_Cell, ...]


class Overview:
    """The rows of the table.

    Attributes:
        merges: True if some row stands for several nodes that do something.
    """

    def __init__(self, trace: Trace, story: Sequence[Episode], cause: Cause) -> None:
        self._trace, self._story = trace, story
        run = trace.run
        self._needed = {run.deliveries[index][:2] for index in cause.lying_steps}
        self._missing = [one for group in cause.missing for one in group]
        liars = sorted({liar for episode in story for liar, _, _ in episode.lies})
        alike: dict[tuple[object, _Row], list[int]] = {}
        for node in range(run.config.nodes):
            if node not in liars:
                row = tuple(tuple(self._honest_cell(episode, node)) for episode in story)
                # Evidence spells out who predicted what, and an idle node's label does not matter.
                has_label = any(row) and not any(map(evidence_of, story))
                labels = tuple(one.get(node) for one in run.predicted) if has_label else ()
                alike.setdefault(((node in run.honest, labels), row), []).append(node)
        lies = [(liars, tuple(tuple(self._lies(episode, liars)) for episode in story))]
        others = [(nodes, row) for (_, row), nodes in alike.items()]
        others.sort(key=lambda one: (one[0][0] in run.honest, not any(one[1])))
        self._rows = [*(lies if liars else ()), *others]
        active = (nodes for nodes, row in self._rows if any(row) and nodes[0] in run.running)
        self.merges = any(len(nodes) > 1 for nodes in (liars, *active))

    def _lies(self, episode: Episode, liars: Sequence[int]) -> Iterator[_Entry]:
        """Yield each message with its receivers; senders are named unless all sent it."""
        receivers: dict[tuple[str, str, int], set[int]] = {}
        for liar, receiver, message in sorted(episode.lies, key=lambda lie: _place(lie[2])):
            is_needed = (receiver, Received(liar, message)) in self._needed
            key = "lie needed" if is_needed else "lie", _lie_in_words(message, episode), liar
            receivers.setdefault(key, set()).add(receiver)
        senders: dict[tuple[str, str, str], list[int]] = {}
        for (style, what, liar), told in receivers.items():
            senders.setdefault((style, what, numbers(told)), []).append(liar)
        for (style, what, to), nodes in senders.items():
            by = "" if len(nodes) == len(liars) else f" (from {numbers(nodes)})"
            yield _Entry(style, f"{what} to {to}{by}")

    def _missed(self, episode: Episode, node: int) -> Iterator[_Entry]:
        """Yield the messages whose absence at ``node`` is a cause."""
        senders: dict[str, set[int]] = {}
        for one in self._missing:
            if one.receiver == node and self._episode_of(one) is episode:
                verb = "misses" if one.absence is Absence.LATE else "never gets"
                what = f"{verb} the {name_in_words(type(one.message))}"
                senders.setdefault(what, set()).add(one.sender)
        for what, nodes in senders.items():
            yield _Entry("lie needed", f"{what} of {numbers(nodes)}")

    def _episode_of(self, missing: Missing) -> Episode | None:
        """Return the column of a missing message: that of its view or ballot, and sample."""
        message = missing.message
        if isinstance(message, LABEL_MESSAGES):
            fitting = [one for one in self._story if one.name == f"view {view_of(message)}"]
            fitting.sort(key=lambda one: missing.receiver not in one.received)
        else:
            about = message.prediction if isinstance(message, Relay) else message
            fitting = [one for one in self._story if one.sample == about.sample]
            fitting.sort(key=lambda one: one.name != f"ballot {getattr(about, 'ballot', 0)}")
        return next(iter(fitting), None)

    def _honest_cell(self, episode: Episode, node: int) -> Iterator[_Entry]:
        results = episode.results.get(node, [])
        yield from self._missed(episode, node)
        if self._trace.run.config.uses_evidence:
            yield from self._about_evidence(episode, node)
            # These protocols only compute their views and conflicts from the evidence.
            results = [one for one in results if not isinstance(one, Rejected | Conflicted)]
        else:
            yield from _about_labels(episode, node)
        later = [one for one in results if is_resolution(one, episode)]
        yield from (self._result(one) for one in results if one not in later)
        if quorum := episode.quorums.get(node):
            yield _Entry("note", f"on commits of {numbers(quorum)}")
        yield from map(self._result, later)
        if node not in self._trace.run.running and episode is self._story[0]:
            yield _Entry("lie", "sends nothing")
        if node in episode.crashed:
            yield _Entry("lie", "crashes")
        if episode is self._story[-1] and node in stuck_nodes(self._trace):
            yield _Entry("name", "waits forever")

    def _about_evidence(self, episode: Episode, node: int) -> Iterator[_Entry]:
        sent = episode.sent.get(node, [])
        prepare = next((one for one in sent if isinstance(one, EvidencePrepare)), None)
        if prepare is not None:
            commits = any(isinstance(one, EvidenceCommit) for one in sent)
            did = "prepares and commits" if commits else "prepares"
            which = _name_of(prepare.evidence, episode) or "the evidence"
            yield _Entry("label", f"{did} {which}", evidence_in_words(prepare.evidence))
            if (ballot := self._lock_against(prepare)) is not None:
                yield _Entry("name", f"despite its lock of ballot {ballot}")
        settled = episode.settled.get(node)
        if settled is not None and (prepare is None or prepare.evidence != settled):
            says = evidence_in_words(settled)
            is_listed = settled in evidence_of(episode)
            which = (_name_of(settled, episode) or "the evidence") if is_listed else says
            yield _Entry("label", f"accepts {which}", says)

    def _lock_against(self, prepare: EvidencePrepare) -> int | None:
        """Return the ballot in which the node last committed, if that was on other evidence."""
        locks = [
            one
            for episode in self._story
            for one in episode.sent.get(prepare.node, ())
            if isinstance(one, EvidenceCommit)
            and one.sample == prepare.sample
            and one.ballot < prepare.ballot
        ]
        return locks[-1].ballot if locks and locks[-1].evidence != prepare.evidence else None

    def _result(self, output: Output) -> _Entry:
        match output:
            case Decided(sample, label):
                which = f" for sample {sample}" if len(self._trace.run.predicted) > 1 else ""
                return _Entry("decision", f"decides {letter(label)}{which}", letter(label))
            case Rejected(view=view):
                return _Entry("name", f"rejects view {view}")
            case Conflicted():
                return _Entry("", "conflict")
        return _Entry("name", "leaves it without a label")

    def _heading(self, episode: Episode) -> Iterator[_Entry]:
        run = self._trace.run
        place = [f"sample {episode.sample}"] if len(run.predicted) > 1 or not episode.name else []
        yield _Entry("name", ", ".join(filter(None, [*place, episode.name])))
        if episode.leader is not None:
            style = "note" if episode.leader in run.honest else "lie"
            yield _Entry(style, f"{episode.role}: node {episode.leader}")
        for evidence in evidence_of(episode):
            says = evidence_in_words(evidence)
            yield _Entry(
                "label", f"{_name_of(evidence, episode) or 'evidence'}: {says[1:-1]}", says
            )

    def _named(self, row: _Row) -> _Row:
        run = self._trace.run
        return tuple(
            tuple(entry._replace(words=in_own_names(entry.words, run)) for entry in cell)
            for cell in row
        )

    def slide(self, sentences: Sequence[str]) -> Slide:
        """Lay the table out below ``sentences``."""
        heading = tuple(tuple(self._heading(episode)) for episode in self._story)
        rows = [(nodes, self._named(row)) for nodes, row in [([], heading), *self._rows]]
        tables = (_Table(self._trace, sentences, rows, wrap) for wrap in _WRAPS)
        table = min(tables, key=lambda one: one.frame.zoom)
        legend = "Numbers are nodes."
        if any(episode.lies for episode in self._story):
            legend += " The first row has the messages of the Byzantine nodes."
        if any("needed" in entry.style for _, row in rows for cell in row for entry in cell):
            legend += " The violation needs what is bold and red."
        shapes = [*table.shapes(), svg_text("note", MARGIN, table.frame.height - FOOT + 20, legend)]
        summed_up = f"{counted(self._trace.steps, 'step')} are summed up; --all draws each"
        return Slide(table.frame, shapes, summed_up)


def _name_of(evidence: Evidence, episode: Episode) -> str:
    """Return the name under which a column's heading spells ``evidence``; empty if it is alone."""
    every = evidence_of(episode)
    return f"evidence #{every.index(evidence) + 1}" if len(every) > 1 else ""


def _place(message: Message) -> int:
    """Return the place of a message in the order of the protocol; a view-change ends a view."""
    kinds = BallotChange, *LABEL_MESSAGES, *EVIDENCE_MESSAGES, Relay
    return len(kinds) if isinstance(message, ViewChange) else kinds.index(type(message))


def _lie_in_words(message: Message, episode: Episode) -> str:
    if isinstance(message, ViewChange):
        return "vote against the primary" if message.objection else "view-change with vo = 0"
    if isinstance(message, Relay):
        return f"{message_label(message)[0]} of node {message.prediction.node}"
    if hasattr(message, "evidence"):
        which = _name_of(message.evidence, episode)
        return name_in_words(type(message)) + (which and f" of {which}")
    return message_label(message)[0]


def _about_labels(episode: Episode, node: int) -> Iterator[_Entry]:
    sent = episode.sent.get(node, [])
    commits = [one for one in sent if isinstance(one, Commit)]
    got = [one for one in episode.received.get(node, []) if isinstance(one, PrePrepare)]
    for says in () if commits else dict.fromkeys(message_label(one)[1] for one in got):
        yield _Entry("label", f"gets proposal {says}", says)
    results = episode.results.get(node, [])
    is_rejected = any(isinstance(one, Rejected) for one in results)
    if any(isinstance(one, ViewChange) for one in sent) and not is_rejected:
        yield _Entry("", "votes against")
    elif sent and not commits and not results:
        yield _Entry("", f"sends {message_label(sent[-1])[0]}")
    for commit in commits[-1:]:
        says = message_label(commit)[1]
        yield _Entry("label", f"commits {says}", says)
    if node in episode.counted_for:
        yield _Entry("name", f"which counts for sample {episode.counted_for[node]}")


class _Table:
    """The positions of the cells, whose lines have at most ``wrap`` letters."""

    def __init__(
        self,
        trace: Trace,
        sentences: Sequence[str],
        rows: Sequence[tuple[Collection[int], _Row]],
        wrap: int,
    ) -> None:
        self._nodes = [nodes for nodes, _ in rows]
        # A decision is never broken, so the other lines of its column can be as long.
        wraps = [
            max([wrap, *(len(one.words) for one in chain(*column) if one.style == "decision")])
            for column in zip(*(row for _, row in rows), strict=True)
        ]
        self._cells = [list(map(_wrapped, row, wraps)) for _, row in rows]
        entries = [entry for row in self._cells for cell in row for entry in cell]
        contents = sorted({entry.says for entry in entries if entry.says})
        self._inks = {says: f"ink{place % INKS}" for place, says in enumerate(contents)}
        heights = [max(2, *map(len, row)) * _LINE + 8 for row in self._cells]
        widths = [
            CHARACTER * max(len(entry.words) for cell in column for entry in cell) + 10
            for column in zip(*self._cells, strict=True)
        ]
        self.frame = frame = Frame(trace, sentences, self._nodes[1:], sum(widths), sum(heights))
        self._lefts = _edges(frame.left, widths, frame.width - MARGIN)
        self._tops = [frame.top - 6, *_edges(frame.top + heights[0], heights[1:], frame.bottom)]

    def shapes(self) -> Iterator[str]:
        for left in self._lefts[:-1]:
            yield svg_line("border", left, self._tops[0], left, self._tops[-1])
        for place, (nodes, row) in enumerate(zip(self._nodes, self._cells, strict=True)):
            top, bottom = self._tops[place : place + 2]
            middle = (top + bottom) // 2
            if nodes:
                yield svg_line("lane", MARGIN, top, self._lefts[-1], top)
                yield from self.frame.name_of(nodes, middle - 3)
            for left, cell in zip(self._lefts, row, strict=False):
                lines = len(cell) if nodes else max(map(len, row))
                for line, entry in enumerate(cell):
                    yield self._entry(entry, left, middle + (2 * line + 1 - lines) * _LINE // 2)

    def _entry(self, entry: _Entry, left: int, y: int) -> str:
        if entry.style == "decision":
            return tag(f"decision {self._inks[entry.says]}", left + 6, y, entry.words, is_left=True)
        if entry.says:
            text = svg_text("name", left + 8, y + 6, entry.words)
            return f'<g class="label {self._inks[entry.says]}">{text}</g>\n'
        return svg_text(entry.style, left + 8, y + 6, entry.words)


def _wrapped(cell: _Cell, wrap: int) -> list[_Entry]:
    wrapper = textwrap.TextWrapper(
        wrap, subsequent_indent="\u00a0\u00a0", break_on_hyphens=False, break_long_words=False
    )
    # A number stays on the line of the word before it.
    return [
        entry._replace(words=line.replace("\0", " "))
        for entry in cell
        for line in wrapper.wrap(re.sub(r"(?<=[a-z]) (?=\d)", "\0", entry.words))
    ]


def _edges(start: int, sizes: Sequence[int], end: int) -> list[int]:
    """Return the edges of cells of at least these ``sizes``, which share the room up to ``end``."""
    spare = (end - start - sum(sizes)) // len(sizes)
    edges = [start]
    for size in sizes:
        edges.append(edges[-1] + size + spare)
    return edges
