"""The first sentence of a counterexample: its tested cause, and what followed.

The word "so" stands only after faults that :func:`.cause_of` has taken away.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from poqi_common.words import briefly, joined
from poqi_core.messages.events import Crash, Received
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    Commit,
    Message,
    Prepare,
    PrePrepare,
    Relay,
    SignedPrediction,
    ViewChange,
    view_of,
)
from poqi_core.messages.prediction import ABSTAINS, Label, label_of
from poqi_core.runs.run import Run
from poqi_traces.counterfactuals.lies import Lie, labels_that_count
from poqi_traces.counterfactuals.missing_messages import Absence, Missing
from poqi_traces.counterfactuals.needed_faults import Cause
from poqi_traces.poqi_run import ends_with_open_sample
from poqi_traces.text.crashes import NodeCrash, time_of_crash
from poqi_traces.text.episodes import message_label
from poqi_traces.text.steps import message_in_short, name_in_words
from poqi_traces.text.words import answer_in_words, letter, node_names
from poqi_traces.trace import Trace

_MOST_AWAITED = 3
"""The most groups of lost messages that are named as those for which a deadlock waits."""


def cause_in_words(
    trace: Trace,
    cause: Cause,
    effect: str,
    crashes: Sequence[NodeCrash] = (),
    *,
    is_brief: bool = False,
) -> str:
    """Say which faults led to ``effect``, the violation; ``is_brief`` leaves out the lies."""
    run = trace.run
    if not cause.is_tested:
        sentences = [f"{_without_cause(run)} {effect}.", *_awaited(run, cause)]
        return sentences[0] if is_brief else " ".join(sentences)
    if run.truth and cause.honest_run is not None and not (cause.missing or cause.losses):
        # A false answer is a lie too, and the trace lacks the real answers of faulty nodes.
        return f"No fault is needed {_if_predicted(run.faulty, cause.honest_run)}: {effect}."
    # Beside a lie, a late message is a detail: it gets a sentence of its own.
    late = [_late(run, cause, group) for group in cause.missing if group[0].absence.is_delay]
    faults = [*_of_nodes(run, cause, crashes, is_brief=is_brief), *_of_the_network(run, cause)]
    faults += [] if cause.liars else late
    sentences = [_first_sentence(run, cause, ", and ".join(faults), effect)]
    if cause.liars and late:
        need = "this order of messages" if run.has_rounds else "a delay"
        if cause.timers_before_primary or cause.is_in_order:
            need = "this order of steps"
        sentences.append(f"The run also needs {need}: {joined(late)}.")
    sentences += _awaited(run, cause)
    if cause.honest_run is not None and run.excerpt is not None:
        sentences += _with_unknown_predictions(trace, cause.honest_run)
    elif cause.honest_run is not None:
        lead = "No faulty node is needed: the" if faults else "The"
        condition = _if_honest(run.faulty, cause.honest_run)
        sentences.append(f"{lead} run also violates {trace.violation.property} {condition}.")
    return sentences[0] if is_brief else " ".join(sentences)


def _with_unknown_predictions(trace: Trace, honest_run: Run) -> Iterator[str]:
    """Say what honest nodes would do in an excerpt, which lacks the predictions of its liars."""
    run, result = trace.run, f"The run also violates {trace.violation.property}"
    if ends_with_open_sample(honest_run, trace.violated_property):
        result = "The sample also has to wait for a later decision"
    condition = _if_honest(run.faulty, honest_run)
    who = "its model" if len(run.faulty) == 1 else "their models"
    yield f"{result} {condition}, but the trace does not say what {who} predicted."
    yield "That holds for this start, to which earlier lies may have led."


def _awaited(run: Run, cause: Cause) -> Iterator[str]:
    """Yield a sentence for the lost messages that a deadlock waits for, unless they are a cause."""
    named = {missing[:3] for group in cause.missing for missing in group}
    others = [group for group in cause.awaited if any(lost[:3] not in named for lost in group)]
    for group in others[:_MOST_AWAITED]:
        receivers = sorted({lost.receiver for lost in group})
        verb = "waits" if len(receivers) == 1 else "wait"
        when = f"in round {group[0].due}" if run.has_rounds else "before the network became timely"
        who = node_names(receivers).capitalize()
        yield f"{who} still {verb} for {_messages(run, group)}, lost {when}."


def _first_sentence(run: Run, cause: Cause, faults: str, effect: str) -> str:
    if faults:
        though = ", though no node lied" if cause.missing and not run.faulty else ""
        return f"{faults[0].upper()}{faults[1:]}, so {effect}{though}."
    if not run.faulty or run.excerpt is not None:
        return f"{_without_cause(run)} {effect}."
    return f"No {'fault' if cause.is_complete else 'faulty node'} is needed: {effect}."


def _without_cause(run: Run) -> str:
    if not run.faulty:
        return "No node lied, yet"
    are = "is" if len(run.faulty) == 1 else "are"
    return f"{node_names(run.faulty).capitalize()} {are} {run.fault.adjective}, and"


def _answer(run: Run, label: Label) -> str:
    """Name a stand-in's label; an excerpt has names only for the classes that occur in it."""
    if run.excerpt and run.names and label not in (ABSTAINS, *dict(run.names.classes)):
        return "another class"
    return answer_in_words(label)


def _by_answers(nodes: Sequence[int], honest_run: Run) -> dict[str, list[int]]:
    alike: dict[str, list[int]] = {}
    for node in nodes:
        answers = [_answer(honest_run, row[node]) for row in honest_run.predicted]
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


def _of_nodes(
    run: Run, cause: Cause, crashes: Sequence[NodeCrash], *, is_brief: bool
) -> Iterator[str]:
    """Yield a clause for the liars, and for each other kind of faulty node."""
    if cause.liars:
        lies = "" if is_brief else _lies(run, cause)
        yield f"{node_names(cause.liars)} lied{lies and f': {lies}'}"
    withheld = [group for group in cause.missing if group[0].absence is Absence.WITHHELD]
    yield from (_missing(run, group) for group in withheld)
    named = {*cause.liars, *(one.sender for group in withheld for one in group)}
    times = {crash.node: time_of_crash(run, crash) for crash in crashes}
    deeds: dict[str, list[int]] = {}
    for node in cause.faulty:
        if node not in named:
            deed = f"{_deed(run, node, cause.broadcasts)} {times.get(node, '')}".rstrip()
            deeds.setdefault(deed, []).append(node)
    yield from (f"{node_names(nodes)} {deed}" for deed, nodes in deeds.items())


def _deed(run: Run, node: int, broadcasts: Collection[Received]) -> str:
    if node in run.running:
        crashes = (one for one in run.deliveries if isinstance(one.event, Crash))
        return "crashed" if any(one.node == node for one in crashes) else "was crash-faulty"
    sent = {one.event for one in run.deliveries if getattr(one.event, "sender", None) == node}
    if not sent:
        return "sent nothing"
    if sent.issubset(broadcasts):
        return "omitted or mistimed broadcasts"
    return "withheld or mistimed messages"


def _lies(run: Run, cause: Cause) -> str:
    """Say what each liar did; liars that did the same share a clause."""
    alike: dict[str, list[int]] = {}
    for node in cause.liars:
        if own := [lie for lie in cause.lies if lie.node == node]:
            alike.setdefault(_proved(own[0]) or _claims(run, own, cause.broadcasts), []).append(
                node
            )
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
    if isinstance(message, Commit):
        return f"commit {letter(label_of(message.final))}"
    return message_label(message)[0] if isinstance(message, LABEL_MESSAGES) else ""


def _claims(run: Run, lies: Sequence[Lie], broadcasts: Collection[Received]) -> str:
    """Describe what a liar told which nodes."""
    told = {label for lie in lies for label in labels_that_count(lie.messages[0])}
    # A label that all predict is no lie.  What was taken away are the messages that carry it.
    is_usual = len(told.union(*(row.values() for row in run.predicted))) == 1
    labelled: dict[int, list[Message]] = defaultdict(list)
    unlabelled: dict[int, list[Message]] = defaultdict(list)
    for lie in lies:
        heard = labelled if lie.needs_label and not is_usual else unlabelled
        for index, message in zip(sorted(lie.steps), lie.messages, strict=True):
            node, event, _ = run.deliveries[index]
            for receiver in run.honest if event in broadcasts else (node,):
                heard[receiver].append(message)
    receivers: dict[tuple[str, ...], list[int]] = {}
    for receiver in sorted({*labelled, *unlabelled}):
        claims = *_claims_in(labelled[receiver]), *_kinds_in(unlabelled[receiver])
        receivers.setdefault(tuple(dict.fromkeys(claims)), []).append(receiver)
    parts = [f"{joined(claims)} to {node_names(nodes)}" for claims, nodes in receivers.items()]
    separator = "; " if any(len(claims) > 1 for claims in receivers) else " and "
    return f"sent {separator.join(parts)}"


def _kinds_in(messages: Sequence[Message]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(f"a {_kind(message, 1)}" for message in messages))


def _claims_in(messages: Sequence[Message]) -> tuple[str, ...]:
    """Summarise messages; the labels of a prepare with another final decision are named once."""
    claims, implied = set[str](), set[str]()
    for message in messages:
        labels = [*map(letter, labels_that_count(message))]
        is_label = isinstance(message, Commit) and labels
        claims.update(labels if is_label else message_in_short(message))
        if isinstance(message, Prepare) and len(labels) > 1:
            implied.update(labels)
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


def _late(run: Run, cause: Cause, group: Sequence[Missing]) -> str:
    """Say why messages came too late for their receivers."""
    receivers, message = node_names(sorted({late.receiver for late in group})), group[0].message
    if cause.timers_before_primary and isinstance(message, PrePrepare):
        nodes = sorted({run.deliveries[index].node for index in cause.timers_before_primary})
        return (
            f"the timer{'s' * (len(nodes) > 1)} of {node_names(nodes)} for view {message.view} "
            f"expired before its primary, node {message.primary}, had entered that view, and its "
            f"pre-prepare came too late for {receivers}"
        )
    if cause.is_in_order:
        return f"{receivers} went on before {_messages(run, group)} arrived"
    return _missing(run, group)


def _missing(run: Run, group: Sequence[Missing]) -> str:
    """Describe one message to several nodes, or messages of one kind to one node."""
    first, senders = group[0], sorted({one.sender for one in group})
    receivers, message = node_names(sorted({one.receiver for one in group})), _messages(run, group)
    match first.absence:
        case Absence.WITHHELD:
            own = "its" if len(senders) == 1 else "their"
            what = _kind(first.message, len(senders)) + _place(run, first.message)
            return f"{node_names(senders)} withheld {own} {what} from {receivers}"
        case Absence.LOST:
            return f"{receivers} never got {message} (lost in round {first.round})"
        case Absence.OVERTAKEN:
            return f"other messages of round {first.round} reached {receivers} before {message}"
        case Absence.EARLY:
            return (
                f"{message} reached {receivers} too early (in round {first.due}) and had to wait "
                "behind later messages"
            )
    return f"{receivers} did not get {message} in time"


def _messages(run: Run, group: Sequence[Missing]) -> str:
    """Name messages of one kind, such as ``the commits of nodes 0 and 2 in view 1``."""
    message, senders = group[0].message, sorted({missing.sender for missing in group})
    link = "from" if isinstance(message, Relay) else "of"
    return f"the {_kind(message, len(senders))} {link} {node_names(senders)}{_place(run, message)}"


def _kind(message: Message, count: int) -> str:
    plural = "s" * (count > 1)
    if isinstance(message, ViewChange):
        return f"vote{plural} against the primary"
    if isinstance(message, Relay):
        return f"prediction of node {message.prediction.node}"
    name = name_in_words(type(message))
    # The paper spells its own messages with hyphens.
    return (name if isinstance(message, LABEL_MESSAGES) else name.replace("-", " ")) + plural


def _place(run: Run, message: Message) -> str:
    if isinstance(message, LABEL_MESSAGES):
        return f" in view {view_of(message)}"
    about = message.prediction if isinstance(message, Relay) else message
    sample = f" for sample {about.sample}" if len(run.predicted) > 1 else ""
    return sample + (f" in ballot {about.ballot}" if hasattr(about, "ballot") else "")
