"""The first sentence of a counterexample: its tested cause, and what followed.

The word "so" stands only after faults that :func:`.cause_of` has taken away.
"""

from collections.abc import Iterator, Sequence

from poqi_common.words import briefly, joined
from poqi_core.messages.events import Crash
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    Commit,
    Message,
    Prepare,
    Relay,
    SignedPrediction,
    ViewChange,
    view_of,
)
from poqi_core.messages.prediction import label_of
from poqi_core.runs.run import Run
from poqi_traces.counterfactuals.lies import Lie
from poqi_traces.counterfactuals.missing_messages import Absence, Missing
from poqi_traces.counterfactuals.needed_faults import Cause
from poqi_traces.text.episodes import message_label
from poqi_traces.text.steps import message_in_short, name_in_words
from poqi_traces.text.words import answer_in_words, letter, node_names
from poqi_traces.trace import Trace


def cause_in_words(trace: Trace, cause: Cause, effect: str, *, is_brief: bool = False) -> str:
    """Say which faults led to ``effect``, the violation; ``is_brief`` leaves out the lies."""
    run = trace.run
    if not cause.is_tested:
        return f"{_without_cause(run)} {effect}."
    if run.truth and cause.honest_run is not None and not (cause.missing or cause.losses):
        # A false answer is a lie too, and the trace lacks the real answers of faulty nodes.
        return f"No fault is needed {_if_predicted(run.faulty, cause.honest_run)}: {effect}."
    # Beside a lie, a late message is a detail: it gets a sentence of its own.
    late = [_missing(run, group) for group in cause.missing if group[0].absence is Absence.LATE]
    faults = [*_of_nodes(run, cause, is_brief=is_brief), *_of_the_network(run, cause)]
    faults += [] if cause.liars else late
    sentences = [_first_sentence(run, cause, ", and ".join(faults), effect)]
    if cause.liars and late:
        sentences.append(f"The run also needs a delay: {joined(late)}.")
    if cause.honest_run is not None:
        lead = "No faulty node is needed: the" if faults else "The"
        condition = _if_honest(run.faulty, cause.honest_run)
        sentences.append(f"{lead} run also violates {trace.violation.property} {condition}.")
    return sentences[0] if is_brief else " ".join(sentences)


def _first_sentence(run: Run, cause: Cause, faults: str, effect: str) -> str:
    if faults:
        though = ", though no node lied" if cause.missing and not run.faulty else ""
        return f"{faults[0].upper()}{faults[1:]}, so {effect}{though}."
    if not run.faulty:
        return f"No node lied, yet {effect}."
    return f"No {'fault' if cause.is_complete else 'faulty node'} is needed: {effect}."


def _without_cause(run: Run) -> str:
    if not run.faulty:
        return "No node lied, yet"
    are = "is" if len(run.faulty) == 1 else "are"
    return f"{node_names(run.faulty).capitalize()} {are} {run.fault.adjective}, and"


def _by_answers(nodes: Sequence[int], honest_run: Run) -> dict[str, list[int]]:
    alike: dict[str, list[int]] = {}
    for node in nodes:
        answers = [answer_in_words(row[node]) for row in honest_run.predicted]
        alike.setdefault(", then ".join(briefly(answers)), []).append(node)
    return alike


def _if_honest(nodes: Sequence[int], honest_run: Run) -> str:
    parts = []
    for answers, some in _by_answers(nodes, honest_run).items():
        verbs = "is honest and predicts" if len(some) == 1 else "are honest and predict"
        parts.append(f"{node_names(some)} {verbs} {answers}")
    return f"if {', and '.join(parts)}"


def _if_predicted(nodes: Sequence[int], honest_run: Run) -> str:
    alike = _by_answers(nodes, honest_run).items()
    parts = (f"the real answer of {node_names(some)} is {answers}" for answers, some in alike)
    return f"if {', and '.join(parts)}"


def _of_nodes(run: Run, cause: Cause, *, is_brief: bool) -> Iterator[str]:
    """Yield a clause for the liars, and for each other kind of faulty node."""
    if cause.liars:
        lies = "" if is_brief else _lies(run, cause)
        yield f"{node_names(cause.liars)} lied{lies and f': {lies}'}"
    withheld = [group for group in cause.missing if group[0].absence is Absence.WITHHELD]
    yield from (_missing(run, group) for group in withheld)
    named = {*cause.liars, *(one.sender for group in withheld for one in group)}
    senders = {getattr(one.event, "sender", None) for one in run.deliveries}
    deeds: dict[str, list[int]] = {}
    for node in cause.faulty:
        if node not in named:
            deeds.setdefault(_deed(run, node, has_sent=node in senders), []).append(node)
    yield from (f"{node_names(nodes)} {deed}" for deed, nodes in deeds.items())


def _deed(run: Run, node: int, *, has_sent: bool) -> str:
    if node in run.running:
        crashes = (one for one in run.deliveries if isinstance(one.event, Crash))
        return "crashed" if any(one.node == node for one in crashes) else "was crash-faulty"
    return "withheld or mistimed messages" if has_sent else "sent nothing"


def _lies(run: Run, cause: Cause) -> str:
    """Say what each liar did; liars that did the same share a clause."""
    alike: dict[str, list[int]] = {}
    for node in cause.liars:
        if own := [lie for lie in cause.lies if lie.node == node]:
            alike.setdefault(_proved(own[0]) or _claims(run, own), []).append(node)
    parts = []
    for deed, nodes in alike.items():
        each = "each " if len(nodes) > 1 else ""
        is_everybody = len(nodes) == len(cause.liars)
        who = (each or "it ") if is_everybody else f"{node_names(nodes)} {each}"
        parts.append(who + deed)
    return "; ".join(parts)


def _proved(lie: Lie) -> str:
    """Describe a proved lie, with its messages if they are short; empty for a claim."""
    if lie.misbehaviour is None:
        return ""
    proof = [_in_short(message) for message in lie.messages]
    is_telling = all(proof) and len({*proof}) == len(proof)
    return lie.misbehaviour.description + (f" ({joined(proof)})" if is_telling else "")


def _in_short(message: Message) -> str:
    if isinstance(message, SignedPrediction):
        return answer_in_words(message.label)
    return message_label(message)[0] if isinstance(message, LABEL_MESSAGES) else ""


def _claims(run: Run, lies: Sequence[Lie]) -> str:
    """Describe what a liar told which nodes."""
    heard: dict[int, set[Message]] = {}
    for lie in lies:
        heard.setdefault(run.deliveries[min(lie.steps)].node, set()).update(lie.messages)
    receivers: dict[tuple[str, ...], list[int]] = {}
    for receiver, messages in sorted(heard.items()):
        receivers.setdefault(_claims_in(messages), []).append(receiver)
    parts = [f"{joined(claims)} to {node_names(nodes)}" for claims, nodes in receivers.items()]
    separator = "; " if any(len(claims) > 1 for claims in receivers) else " and "
    return f"sent {separator.join(parts)}"


def _claims_in(messages: set[Message]) -> tuple[str, ...]:
    """Summarise messages; a label that also comes with another final decision is named once."""
    claims = {claim for message in messages for claim in message_in_short(message)}
    implied = {
        letter(message.label)
        for message in messages
        if isinstance(message, Prepare | Commit) and label_of(message.final) != message.label
    }
    return tuple(sorted(claims - implied))


def _of_the_network(run: Run, cause: Cause) -> Iterator[str]:
    if cause.partition and run.partition is not None:
        yield f"the partition {run.partition.text()} lost the messages between its groups"
    for group in cause.missing:
        if group[0].absence is Absence.LOST:
            yield _missing(run, group)
    for index in cause.early_timers:
        node, _, in_round = run.deliveries[index]
        yield f"the timer of node {node} expired too early, in round {in_round}"
    is_named = cause.early_timers or any(
        group[0].absence is Absence.LOST for group in cause.missing
    )
    if cause.losses and not is_named:
        yield "the network lost a message" + " or outlasted a timer" * run.config.has_timers


def _missing(run: Run, group: Sequence[Missing]) -> str:
    """Describe one message to several nodes, or messages of one kind to one node."""
    first, senders = group[0], sorted({one.sender for one in group})
    receivers = node_names(sorted({one.receiver for one in group}))
    what, place = _kind(first.message, len(senders)), _place(run, first.message)
    if first.absence is Absence.WITHHELD:
        own = "its" if len(senders) == 1 else "their"
        return f"{node_names(senders)} withheld {own} {what}{place} from {receivers}"
    link = "from" if isinstance(first.message, Relay) else "of"
    message = f"the {what} {link} {node_names(senders)}{place}"
    if first.absence is Absence.LOST:
        return f"{receivers} never got {message} (lost in round {first.round})"
    return f"{receivers} did not get {message} in time"


def _kind(message: Message, count: int) -> str:
    plural = "s" * (count > 1)
    if isinstance(message, ViewChange):
        return f"vote{plural} against the primary"
    if isinstance(message, Relay):
        return f"prediction of node {message.prediction.node}"
    return name_in_words(type(message)).replace("signed-", "signed ") + plural


def _place(run: Run, message: Message) -> str:
    if isinstance(message, LABEL_MESSAGES):
        return f" in view {view_of(message)}"
    about = message.prediction if isinstance(message, Relay) else message
    sample = f" for sample {about.sample}" if len(run.predicted) > 1 else ""
    return sample + (f" in ballot {about.ballot}" if hasattr(about, "ballot") else "")
