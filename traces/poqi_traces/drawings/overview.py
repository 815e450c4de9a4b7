"""A long counterexample as a slide: a table with a column for each view, and rows of nodes.

An arrow for each of a hundred messages would be too small to read.  So the liars' row lists what
they sent to whom, and leaves nothing out.  An honest node's row has its answers, and its result
with the quorum behind it.  Nodes with the same entries share a row.
"""

from collections.abc import Iterator, Sequence

from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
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
from poqi_traces.broadcast_lies import find_broadcast_lies
from poqi_traces.counterfactuals.missing_messages import Absence, Missing
from poqi_traces.counterfactuals.needed_faults import Cause
from poqi_traces.drawings.frame import Slide, numbers
from poqi_traces.drawings.table import CellLine, Row, table_slide
from poqi_traces.text.episodes import (
    Episode,
    evidence_of,
    find_last_decision,
    is_resolution,
    message_label,
    other_view_in_words,
)
from poqi_traces.text.explanation import stuck_nodes
from poqi_traces.text.steps import name_in_words
from poqi_traces.text.waiting import waits_for
from poqi_traces.text.words import evidence_in_words, letter
from poqi_traces.trace import Trace

_MISSED = {
    Absence.LATE: "misses the",
    Absence.OVERTAKEN: "gets others before the",
    Absence.EARLY: "cannot yet use the",
}


class Overview:
    """The rows of the table.

    Attributes:
        merges: True if some row stands for several nodes that do something.
    """

    def __init__(self, trace: Trace, story: Sequence[Episode], cause: Cause) -> None:
        self._trace, self._story = trace, story
        run = trace.run
        self._needed = {run.deliveries[index][:2] for index in cause.lying_steps}
        broadcasts = find_broadcast_lies(trace) & {event for _, event in self._needed}
        self._needed |= {(node, lie) for lie in broadcasts for node in run.honest}
        self._missing = {lost[:3]: ("lie", lost) for group in cause.awaited for lost in group}
        for group in cause.missing:
            self._missing |= {missing[:3]: ("lie needed", missing) for missing in group}
        liars = sorted({liar for episode in story for liar, _, _ in episode.lies})
        alike: dict[tuple[object, Row], list[int]] = {}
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

    def _lies(self, episode: Episode, liars: Sequence[int]) -> Iterator[CellLine]:
        """Yield the messages as they arrive, with their receivers; senders unless all sent it."""
        receivers: dict[tuple[str, str, int], set[int]] = {}
        for liar, receiver, message in episode.lies:
            is_needed = (receiver, Received(liar, message)) in self._needed
            key = "lie needed" if is_needed else "lie", _lie_in_words(message, episode), liar
            receivers.setdefault(key, set()).add(receiver)
        senders: dict[tuple[str, str, str], list[int]] = {}
        for (style, what, liar), told in receivers.items():
            senders.setdefault((style, what, numbers(told)), []).append(liar)
        for (style, what, to), nodes in senders.items():
            by = "" if len(nodes) == len(liars) else f" (from {numbers(nodes)})"
            yield CellLine(style, f"{what} to {to}{by}")

    def _missed(self, episode: Episode, node: int) -> Iterator[CellLine]:
        """Yield the messages whose absence at ``node`` is a cause, or for which it waits."""
        senders: dict[tuple[str, str], set[int]] = {}
        for style, missing in self._missing.values():
            column = self._episode_of(missing)
            if missing.receiver == node and (column or self._story[-1]) is episode:
                verb = _MISSED.get(missing.absence, "never gets the")
                what = f"{verb} {name_in_words(type(missing.message))}"
                if column is None:
                    what += f" ({_name_place(missing.message)})"
                senders.setdefault((style, what), set()).add(missing.sender)
        for (style, what), nodes in senders.items():
            yield CellLine(style, f"{what} of {numbers(nodes)}")

    def _episode_of(self, missing: Missing) -> Episode | None:
        """Return the column of a missing message: that of its view or ballot, and sample."""
        message = missing.message
        if isinstance(message, LABEL_MESSAGES):
            fitting = [one for one in self._story if one.name == f"view {view_of(message)}"]
        else:
            about = message.prediction if isinstance(message, Relay) else message
            fitting = [one for one in self._story if one.sample == about.sample]
            fitting.sort(key=lambda one: one.name != f"ballot {getattr(about, 'ballot', 0)}")
        return next(iter(fitting), None)

    def _honest_cell(self, episode: Episode, node: int) -> Iterator[CellLine]:
        results = episode.results.get(node, [])
        if place := episode.elsewhere(node):
            yield CellLine("name", place)
        yield from self._missed(episode, node)
        if self._trace.run.config.uses_evidence:
            yield from self._about_evidence(episode, node)
            # These protocols only compute their views and conflicts from the evidence.
            results = [one for one in results if not isinstance(one, Rejected | Conflicted)]
        else:
            yield from _about_labels(episode, node)
        quorum, last = episode.quorums.get(node), find_last_decision(results)
        for index, result in enumerate(results):
            yield self._result(result)
            if is_resolution(result, episode, node):
                yield CellLine("note", "by the conflict rule")
            if quorum and index == last:
                yield CellLine("note", f"on commits of {numbers(quorum)}")
        if node not in self._trace.run.running and episode is self._story[0]:
            yield CellLine("lie", "sends nothing")
        if node in episode.crashed:
            yield from _crash(episode, node)
        if episode is self._story[-1] and (state := stuck_nodes(self._trace).get(node)):
            yield CellLine("name", "waits forever")
            yield CellLine("note", f"for {waits_for(self._trace.run.config, state)}")

    def _about_evidence(self, episode: Episode, node: int) -> Iterator[CellLine]:
        sent = episode.sent.get(node, [])
        prepare = next((one for one in sent if isinstance(one, EvidencePrepare)), None)
        if prepare is not None:
            commits = any(isinstance(one, EvidenceCommit) for one in sent)
            did = "prepares and commits" if commits else "prepares"
            which = _name_of(prepare.evidence, episode) or "the evidence"
            yield CellLine("label", f"{did} {which}", evidence_in_words(prepare.evidence))
            if (ballot := self._lock_against(prepare)) is not None:
                yield CellLine("name", f"despite its lock of ballot {ballot}")
        settled = episode.settled.get(node)
        if settled is not None and (prepare is None or prepare.evidence != settled):
            says = evidence_in_words(settled)
            is_listed = settled in evidence_of(episode)
            which = (_name_of(settled, episode) or "the evidence") if is_listed else says
            yield CellLine("label", f"accepts {which}", says)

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

    def _result(self, output: Output) -> CellLine:
        match output:
            case Decided(sample, label):
                which = f" for sample {sample}" if len(self._trace.run.predicted) > 1 else ""
                return CellLine("decision", f"decides {letter(label)}{which}", letter(label))
            case Rejected(view=view):
                return CellLine("name", f"rejects view {view}")
            case Conflicted():
                return CellLine("", "conflict")
        return CellLine("name", "leaves it without a label")

    def _heading(self, episode: Episode) -> Iterator[CellLine]:
        run = self._trace.run
        place = [f"sample {episode.sample}"] if len(run.predicted) > 1 or not episode.name else []
        yield CellLine("name", ", ".join(filter(None, [*place, episode.name])))
        if episode.leader is not None:
            style = "note" if episode.leader in run.honest else "lie"
            yield CellLine(style, f"{episode.role}: node {episode.leader}")
        for evidence in evidence_of(episode):
            says = evidence_in_words(evidence)
            yield CellLine(
                "label", f"{_name_of(evidence, episode) or 'evidence'}: {says[1:-1]}", says
            )

    def slide(self, sentences: Sequence[str]) -> Slide:
        """Lay the table out below ``sentences``."""
        heading = tuple(tuple(self._heading(episode)) for episode in self._story)
        legend = "Numbers are nodes."
        if any(episode.lies for episode in self._story):
            legend += " The first row has the messages of the Byzantine nodes."
        if any("needed" in entry.style for _, row in self._rows for cell in row for entry in cell):
            legend += " Bold red is the blamed fault; other messages can be needed too."
        return table_slide(self._trace, sentences, [([], heading), *self._rows], legend)


def _crash(episode: Episode, node: int) -> Iterator[CellLine]:
    yield CellLine("lie", "crashes")
    for message, takers in episode.cut.get(node, ()):
        who = f"only {numbers(takers)}" if takers else "no node"
        yield CellLine("lie", f"{who} took its {_lie_in_words(message, episode)}")


def _name_place(message: Message) -> str:
    """Return the view or sample of a message for which the table has no column."""
    if isinstance(message, LABEL_MESSAGES):
        return f"view {view_of(message)}"
    about = message.prediction if isinstance(message, Relay) else message
    return f"sample {about.sample}"


def _name_of(evidence: Evidence, episode: Episode) -> str:
    """Return the name under which a column's heading spells ``evidence``; empty if it is alone."""
    every = evidence_of(episode)
    return f"evidence #{every.index(evidence) + 1}" if len(every) > 1 else ""


def _lie_in_words(message: Message, episode: Episode) -> str:
    if isinstance(message, ViewChange):
        vote = "vote against the primary" if message.objection else "view-change, no objection"
        return vote + other_view_in_words(message, episode.view)
    if isinstance(message, Relay):
        return f"{message_label(message)[0]} of node {message.prediction.node}"
    if hasattr(message, "evidence"):
        which = _name_of(message.evidence, episode)
        return name_in_words(type(message)) + (which and f" of {which}")
    return message_label(message, episode.view)[0]


def _about_labels(episode: Episode, node: int) -> Iterator[CellLine]:
    sent = episode.sent.get(node, [])
    commits = [one for one in sent if isinstance(one, Commit)]
    got = [one for one in episode.received.get(node, []) if isinstance(one, PrePrepare)]
    proposals = ((message_label(one)[1], other_view_in_words(one, episode.view)) for one in got)
    for says, view in () if commits else dict.fromkeys(proposals):
        yield CellLine("label", f"gets proposal {says}{view}", says)
    results = episode.results.get(node, [])
    is_rejected = any(isinstance(one, Rejected) for one in results)
    if any(isinstance(one, ViewChange) for one in sent) and not is_rejected:
        yield CellLine("", "votes against")
    elif sent and not commits and not results:
        yield CellLine("", f"sends {message_label(sent[-1])[0]}")
    for commit in commits[-1:]:
        says = message_label(commit)[1]
        yield CellLine("label", f"commits {says}", says)
    if (miscount := episode.miscounted.get(node)) is not None:
        counts = f"node {miscount.receiver} counts this {name_in_words(type(miscount.message))}"
        yield CellLine("name", f"{counts} for sample {miscount.counted_for}")
