"""The summary of a long run: a sentence for each of its episodes (:mod:`.episodes`)."""

from collections.abc import Iterator, Mapping, Sequence

from poqi_common.words import joined
from poqi_core.config import Config
from poqi_core.messages.message_types import (
    Message,
    SignedPrediction,
)
from poqi_core.node.step_outputs import (
    Decided,
    Output,
    Rejected,
    Undecided,
)
from poqi_traces.text.crashes import CutMessage
from poqi_traces.text.episodes import (
    CONFLICT_RULES,
    Episode,
    evidence_of,
    find_last_decision,
    is_resolution,
    message_label,
)
from poqi_traces.text.steps import name_in_words
from poqi_traces.text.words import evidence_in_words, letter, node_names
from poqi_traces.trace import Trace


def sentences(trace: Trace, story: Sequence[Episode]) -> Iterator[str]:
    """Yield a sentence for each episode: who led, what liars sent to whom, and what followed."""
    has_samples = len(trace.run.predicted) > 1
    for episode in story:
        place = [episode.name] if episode.name else []
        if has_samples or not place:
            place.insert(0, f"sample {episode.sample}")
        if episode.leader is not None:
            fault = "" if episode.leader in trace.run.honest else f" ({trace.run.fault.adjective})"
            place.append(f"{episode.role} {episode.leader}{fault}")
        if len(evidence := evidence_of(episode)) == 1:
            place.append(f"evidence {evidence_in_words(evidence[0])}")
        clauses = [*_elsewhere(episode), *_lies(episode)]
        # A crash that cuts a message short explains the results; any other only follows them.
        clauses += _crashes_while_sending(episode)
        clauses += _results(episode, trace.run.config, has_samples=has_samples)
        if crashed := [node for node in episode.crashed if not episode.cut.get(node)]:
            clauses.append(f"{node_names(sorted(crashed))} crashed")
        heading = ", ".join(place)
        yield f"{heading[0].upper()}{heading[1:]}: {'; '.join(clauses) or 'nodes waited'}."


def _named(message: Message, episode: Episode) -> str:
    """Return a message in a few words; without its evidence, if the episode has no other."""
    if hasattr(message, "evidence") and len(evidence_of(episode)) == 1:
        return name_in_words(type(message))
    return message_label(message, episode.view)[0]


def _elsewhere(episode: Episode) -> Iterator[str]:
    places = {node: episode.elsewhere(node) for node in sorted(episode.samples)}
    for place, nodes in _keys_by_value(places).items():
        if place:
            yield f"{node_names(nodes)} {'was' if len(nodes) == 1 else 'were'} {place}"


def _lies(episode: Episode) -> Iterator[str]:
    """Yield what faulty nodes sent; those that sent the same to the same nodes share a clause."""
    receivers: dict[tuple[int, str], set[int]] = {}
    for liar, receiver, message in (*episode.lies, *episode.addressed):
        receivers.setdefault((liar, _named(message, episode)), set()).add(receiver)
    sent: dict[int, str] = {}
    for liar in sorted({liar for liar, _ in receivers}):
        own = {what: node_names(sorted(to)) for (by, what), to in receivers.items() if by == liar}
        parts = [f"{joined(what)} to {to}" for to, what in _keys_by_value(own).items()]
        sent[liar] = ", ".join(parts)
    for what, liars in _keys_by_value(sent).items():
        yield f"{node_names(liars)} sent {what}"


def _crashes_while_sending(episode: Episode) -> Iterator[str]:
    for node, cut in sorted(episode.cut.items()):
        if parts := [f"{_named(one.message, episode)}, which {_takers(one)} took" for one in cut]:
            yield f"node {node} crashed while it sent {', and '.join(parts)}"


def _takers(cut: CutMessage) -> str:
    return f"only {node_names(cut.takers)}" if cut.takers else "no node"


def _results(episode: Episode, config: Config, *, has_samples: bool) -> Iterator[str]:
    did: dict[int, str] = {}
    # If the view did not end, the reader wants to know how far it got.
    unfinished = episode.miscounted.keys() if episode.results else episode.sent.keys()
    for node in sorted((unfinished & episode.sent.keys()) - episode.results.keys()):
        # A node hands in its prediction again whenever it leaves a ballot.
        sent = episode.sent[node]
        message = ([one for one in sent if not isinstance(one, SignedPrediction)] or sent)[-1]
        did[node] = f"last sent {_named(message, episode)}"
        if (miscount := episode.miscounted.get(node)) is not None:
            counted = f"(counted towards sample {miscount.counted_for})"
            did[node] = f"sent {_named(miscount.message, episode)} {counted}"
    for node, outputs in episode.results.items():
        # The repaired protocols only compute their views from the evidence.
        shown = [one for one in outputs if not (config.uses_evidence and isinstance(one, Rejected))]
        has_resolved = any(is_resolution(one, episode, node) for one in shown)
        results = [_result(one, has_samples=has_samples or has_resolved) for one in shown]
        if node in episode.quorums and results:
            quorum = node_names(episode.quorums[node])
            results[find_last_decision(shown)] += f" on the commits of {quorum}"
        did[node] = ", and then ".join(results) if has_resolved else joined(results)
    for what, nodes in _keys_by_value(did).items():
        yield f"{node_names(sorted(nodes))} {what}"


def _result(output: Output, *, has_samples: bool) -> str:
    match output:
        case Decided(sample, label, _, rule):
            which = f" for sample {sample}" if has_samples else ""
            return f"decided {letter(label)}{which}{CONFLICT_RULES.get(rule, '')}"
        case Rejected():
            return "rejected the primary"
        case Undecided(sample=sample):
            return f"left sample {sample} undecided"
    return "declared a conflict"


def _keys_by_value[Key](texts: Mapping[Key, str]) -> dict[str, list[Key]]:
    grouped: dict[str, list[Key]] = {}
    for key, text in texts.items():
        grouped.setdefault(text, []).append(key)
    return grouped
