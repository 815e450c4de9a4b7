"""A long counterexample as a slide: a table with a row for each node and a column for each view.

An arrow for each of a hundred messages would be too small to read.  So a liar's cell names the
kinds of messages that it sent.  An honest node's cell has the proposal that it got, its commit, and
its result with the quorum behind it.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from poqi_common.words import counted
from poqi_core.messages.message_types import (
    Commit,
    Message,
    PrePrepare,
    Proposal,
    Relay,
    SignedPrediction,
)
from poqi_core.node.step_outputs import Conflicted, Decided, Output, Rejected
from poqi_traces.drawings.diagram import svg_line, svg_text
from poqi_traces.drawings.frame import CHARACTER, FOOT, INKS, MARGIN, NAMES, Frame, tag
from poqi_traces.text.episodes import Episode, message_label
from poqi_traces.text.steps import name_in_words
from poqi_traces.text.words import letter
from poqi_traces.trace import Trace

_LINE = 22
"""The height of a line in a cell, in pixels."""
_HEAD = 66
"""The height of the columns' headings, in pixels."""
_MOST_KINDS = 3
"""The number of lines in a liar's cell; further kinds of messages are only counted."""
_MOST_SENDERS = 9
"""The size up to which a quorum is listed node by node."""


class _Entry(NamedTuple):
    """A line in a cell; ``says`` chooses its colour, and is empty for plain text."""

    style: str
    words: str
    says: str = ""


class Overview:
    """The cells of the table, and their positions."""

    def __init__(self, trace: Trace, story: Sequence[Episode], sentences: Sequence[str]) -> None:
        self._trace = trace
        self._story = story
        self._nodes = range(trace.run.config.nodes)
        self._cells = [[self._cell(episode, node) for episode in story] for node in self._nodes]
        entries = [entry for row in self._cells for cell in row for entry in cell]
        contents = sorted({entry.says for entry in entries if entry.says})
        self._inks = {says: f"ink{place % INKS}" for place, says in enumerate(contents)}
        heights = [max(2, *map(len, row)) * _LINE + 6 for row in self._cells]
        widths = [self._width_of(column) for column in range(len(story))]
        self._frame = Frame(trace, sentences, sum(widths), _HEAD + sum(heights))
        self._lefts = _edges(MARGIN + NAMES, widths, self._frame.width - MARGIN)
        self._tops = _edges(self._frame.top + _HEAD - 20, heights, self._frame.height - FOOT)

    def _cell(self, episode: Episode, node: int) -> list[_Entry]:
        kinds = [name_in_words(type(message)) for liar, _, message in episode.lies if liar == node]
        if kinds := list(dict.fromkeys(kinds)):
            return [_Entry("lie", line) for line in _in_few_lines(kinds)]
        entries = [_Entry("label", f"got {says}", says) for says in _proposals(episode, node)]
        results = episode.results.get(node, [])
        if self._trace.run.config.uses_evidence:
            results = [output for output in results if not isinstance(output, Rejected)]
        if node in episode.commits:
            commit, says = message_label(episode.commits[node])
            entries.append(_Entry("label", f"sent {commit}", says))
        elif not episode.results and node in episode.last_sent:
            entries.append(_Entry("", f"last sent {message_label(episode.last_sent[node])[0]}"))
        if node in episode.counted_for:
            entries.append(_Entry("name", f"counted for sample {episode.counted_for[node]}"))
        entries += map(self._result, results)
        if quorum := episode.quorums.get(node):
            listed = f"commits of {' '.join(map(str, quorum))}"
            few = len(quorum) <= _MOST_SENDERS
            entries.append(_Entry("note", listed if few else f"on {len(quorum)} commits"))
        if node in episode.crashed:
            entries.append(_Entry("lie", "crashes"))
        return entries

    def _result(self, output: Output) -> _Entry:
        match output:
            case Decided(sample, label):
                which = f" for {sample}" if len(self._trace.run.predicted) > 1 else ""
                return _Entry("decision", f"decides {letter(label)}{which}", letter(label))
            case Rejected():
                return _Entry("", "rejects")
            case Conflicted():
                return _Entry("", "conflict")
        return _Entry("", "undecided")

    def _width_of(self, column: int) -> int:
        words = [entry.words for row in self._cells for entry in row[column]]
        return CHARACTER * max(map(len, [*words, *_headings(self._story[column])])) + 16

    def document(self) -> str:
        """Return the slide as an SVG document."""
        legend = (
            "A liar's row has the kinds of messages that it sent. An honest node's row has the "
            "proposal that it got, its commit, and its result."
        )
        shapes = [*self._columns(), *self._rows()]
        shapes.append(svg_text("note", MARGIN, self._frame.height - FOOT + 20, legend))
        summed_up = f"{counted(self._trace.steps, 'step')} are summed up; --all draws each"
        return self._frame.document(shapes, summed_up)

    def _columns(self) -> Iterator[str]:
        top, previous = self._frame.top - 10, None
        for left, episode in zip(self._lefts, self._story, strict=False):
            yield svg_line("border", left, top, left, self._tops[-1])
            sample, name, leader = _headings(episode)
            if episode.sample != previous:
                yield svg_text("note", left + 8, top + 12, sample)
            previous = episode.sample
            is_honest = episode.leader in self._trace.run.honest
            yield svg_text("name", left + 8, top + 30, name)
            yield svg_text("note" if is_honest else "lie", left + 8, top + 48, leader)

    def _rows(self) -> Iterator[str]:
        for node in self._nodes:
            top, bottom = self._tops[node : node + 2]
            middle = (top + bottom) // 2
            yield svg_line("lane", MARGIN, top, self._lefts[-1], top)
            yield from self._frame.name_of(node, middle - 3)
            for left, cell in zip(self._lefts, self._cells[node], strict=False):
                for line, entry in enumerate(cell):
                    y = middle + (2 * line + 1 - len(cell)) * _LINE // 2
                    yield self._entry(entry, left, y)

    def _entry(self, entry: _Entry, left: int, y: int) -> str:
        if entry.style == "decision":
            right = left + len(entry.words) * CHARACTER + 14
            return tag(f"decision {self._inks[entry.says]}", right, y, entry.words)
        if entry.says:
            text = svg_text("name", left + 8, y + 6, entry.words)
            return f'<g class="label {self._inks[entry.says]}">{text}</g>\n'
        return svg_text(entry.style, left + 8, y + 6, entry.words)


def _in_few_lines(kinds: Sequence[str]) -> Sequence[str]:
    """Shorten the kinds of messages of a liar; a commit stays, as it is part of a quorum."""
    if len(kinds) <= _MOST_KINDS:
        return kinds
    commit = [kind for kind in kinds if kind == name_in_words(Commit)]
    others = [kind for kind in kinds if kind not in commit]
    named = _MOST_KINDS - 1 - len(commit)
    return [*others[:named], f"{len(others) - named} more kinds", *commit]


def _proposals(episode: Episode, node: int) -> list[str]:
    """Return the contents that were proposed to a node, or in a broadcast signed by a liar."""
    messages: list[Message]
    if episode.leader is None:
        lies = [message for _, receiver, message in episode.lies if receiver == node]
        messages = [lie for lie in lies if isinstance(lie, SignedPrediction | Relay)]
    else:
        received = episode.received.get(node, [])
        messages = [message for message in received if isinstance(message, PrePrepare | Proposal)]
    return list(dict.fromkeys(message_label(message)[1] for message in messages))


def _headings(episode: Episode) -> tuple[str, str, str]:
    leader = "" if episode.leader is None else f"{episode.role} {episode.leader}"
    return f"sample {episode.sample}", episode.name, leader


def _edges(start: int, sizes: Sequence[int], end: int) -> list[int]:
    """Return the edges of cells of at least these ``sizes``, which share the room up to ``end``."""
    spare = (end - start - sum(sizes)) // len(sizes)
    edges = [start]
    for size in sizes:
        edges.append(edges[-1] + size + spare)
    return edges
