"""Honest nodes in the place of faulty ones: what they predict, and how they take part in a replay.

A *stand-in* runs the protocol, and predicts what the faulty node has claimed to predict.  If the
violation remains, the run does not need that node to be faulty.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from statistics import mode

from poqi_core.config import Config
from poqi_core.messages.events import Event, Received, Sample
from poqi_core.messages.message_types import (
    LABEL_MESSAGES,
    BallotChange,
    Commit,
    Decision,
    Evidence,
    Message,
    NodePrediction,
    Prepare,
    PrePrepare,
    Proposal,
    SignedPrediction,
    ViewChange,
    view_of,
)
from poqi_core.messages.prediction import Batch, Prediction, label_of
from poqi_core.messages.quoted_signatures import statements
from poqi_core.node.early_messages import can_affect
from poqi_core.node.state import NodeState
from poqi_core.node.step_outputs import Output, Send
from poqi_core.protocols.running_timers import duration, running_timers
from poqi_core.runs.possible_events import ExecutedStep
from poqi_core.runs.run import Delivery, Run
from poqi_core.sameness import are_same
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.shrinking.guided_replay import GuidedReplay, kind_of
from poqi_traces.shrinking.plans import is_lie


def claimed_answers(
    run: Run, steps: Sequence[ExecutedStep], nodes: Collection[int]
) -> Iterator[dict[int, list[Sample]]]:
    """Yield answers for the stand-ins of ``nodes``: their first claims, and then their last.

    A node without a claim gets the label of most honest nodes; if it has voted against primaries,
    a label that none of them predicts.  Finally, such a label is tried in spite of claims.

    In an evaluation, a liar has a real answer, which the trace lacks.  So each label of an honest
    node is tried too for the judged sample, and one other.
    """
    claims: dict[tuple[int, int], list[Prediction | Batch]] = {}
    opposed: dict[tuple[int, int], set[int | None]] = {}
    scores: dict[tuple[int, int], Prediction] = {}
    for step in steps:
        event, sample = step.delivery.event, step.before.sample
        for node, about, answer in _claims(step):
            claims.setdefault((node, about), []).append(answer)
        if isinstance(event, Sample) and not isinstance(event.prediction, Batch):
            scores[event.index, label_of(event.prediction)] = event.prediction
        elif isinstance(event, Received) and isinstance(event.message, ViewChange):
            primary = run.config.primary(view_of(event.message))
            row = run.predicted_by_sample[min(sample, len(run.predicted_by_sample) - 1)]
            opposed.setdefault((event.sender, sample), set()).add(row.get(primary))

    def answer_of(node: int, sample: int, place: int | None) -> Sample:
        labels = list(run.predicted_by_sample[sample].values())
        against = opposed.get((node, sample), set())
        usual = next((one for one in (mode(labels or [0]), *labels) if one not in against), None)
        if usual is None or None in against:  # Another stand-in may be that primary.
            usual = max(labels, default=0) + 1 + sorted(nodes).index(node)
        answer = claims.get((node, sample), [usual])[place or 0]
        if place is None and (node, sample) in opposed:
            answer = usual
        # A primary cannot average a bare label with the scores of the others.
        if isinstance(answer, int):
            answer = scores.get((sample, answer), answer)
        return Sample(sample, answer)

    samples = range(run.start_sample, run.start_sample + len(run.predicted))
    choices = [
        {node: [answer_of(node, sample, place) for sample in samples] for node in nodes}
        for place in (0, -1, None)
    ]
    if run.excerpt is not None:
        judged = run.excerpt.sample
        honest = sorted({*run.predicted_by_sample[judged].values()})
        for label in *honest, max(*honest, 0) + 1:
            choice = {node: answers.copy() for node, answers in choices[0].items()}
            for answers in choice.values():
                answers[judged - run.start_sample] = Sample(judged, label)
            choices.append(choice)
    yield from (one for place, one in enumerate(choices) if one not in choices[:place])


def _claims(step: ExecutedStep) -> Iterator[tuple[int, int, Prediction | Batch]]:
    """Yield ``(node, sample, answer)`` for what the event of ``step`` says of a node's answer."""
    event = step.delivery.event
    if isinstance(event, Sample):
        yield step.delivery.node, event.index, event.prediction
    elif isinstance(event, Received):
        message = event.message
        if isinstance(message, NodePrediction):
            yield event.sender, step.before.sample, message.prediction
        elif isinstance(message, PrePrepare | Prepare | Commit | Decision):
            yield event.sender, step.before.sample, message.label
        for signed in statements(message):
            if isinstance(signed, SignedPrediction):
                yield signed.node, signed.sample, signed.label


class ReplayWithStandIns(GuidedReplay):
    """A guided replay in which lies stay as they are, and stand-ins send what they can of theirs.

    In rounds, the network gives a stand-in its events.  In the asynchronous network, a stand-in
    takes steps only when the plan needs one of its messages.
    """

    def __init__(
        self,
        plan: Run,
        start: PoqiRun,
        spend: Callable[[], object],
        stand_ins: Mapping[int, Sequence[Sample]],
    ) -> None:
        """Begin with the nodes ``stand_ins``, which are honest in ``plan``, and their answers."""
        self._stand_ins = stand_ins
        self._inbox: list[Delivery] = []
        self._tried: set[tuple[object, ...]] = set()
        super().__init__(plan, start, spend)

    def adapted(self, planned: Delivery) -> Event | None:
        """Return what takes the place of a planned event; a lie stays as it is."""
        return planned.event if is_lie(self._plan, planned) else super().adapted(planned)

    def note_messages(self, executed: ExecutedStep) -> None:
        """Remember what a step has sent, and which of it a stand-in can receive."""
        super().note_messages(executed)
        self._inbox = self._inbox_after(self._inbox, executed)

    def _inbox_after(self, inbox: Sequence[Delivery], executed: ExecutedStep) -> list[Delivery]:
        sent = (
            Delivery(node, Received(executed.delivery.node, output.message))
            for output in executed.outputs
            if isinstance(output, Send)
            for node in self._stand_ins
            if node in output.recipients
        )
        return [*(one for one in inbox if one is not executed.delivery), *sent]

    def steps_before(self, planned: Delivery) -> Iterable[Delivery]:
        """Return the steps after which a stand-in has sent the planned message, if it can."""
        event = planned.event
        if self._run.rounds is not None or not isinstance(event, Received):
            return ()
        wanted = kind_of(event.sender, event.message)
        attempt = *wanted, len(self._sent)
        if event.sender not in self._stand_ins or wanted in self._sent or attempt in self._tried:
            return ()
        self._tried.add(attempt)
        # A leader should propose the same evidence; failing that, any that it can collect.
        exact = self._steps_to(event, getattr(event.message, "evidence", None))
        return exact or (self._steps_to(event, None) if isinstance(event.message, Proposal) else ())

    def _steps_to(self, wanted: Received, evidence: Evidence | None) -> list[Delivery]:
        """Let stand-ins act until one sends a message like ``wanted``; else return no steps."""
        trial, inbox = self._run.fork(), self._inbox
        while delivery := self._next_step(trial, _without_others(inbox, evidence), wanted):
            executed = trial.perform(delivery)
            inbox = self._inbox_after(inbox, executed)
            if _sends(delivery.node, executed.outputs, wanted):
                return [one.delivery for one in trial.executed_steps[self._run.length :]]
        return []

    def _next_step(
        self, trial: PoqiRun, inbox: Sequence[Delivery], wanted: Received
    ) -> Delivery | None:
        """Return a step of a stand-in towards ``wanted``; leaving a view or ballot comes last."""
        config, states = self._plan.config, trial.states
        active = [
            node
            for node in sorted(self._stand_ins, key=lambda node: node != wanted.sender)
            if self._plan.is_within_limits(states[node])
            and not _is_past(states[node], wanted.message)
        ]
        if wanted.sender not in active:
            return None
        going_on: list[Delivery] = []
        leaving: list[Delivery] = []
        for node in active:
            going_on += (Delivery(node, sample) for sample in self._stand_ins[node])
            for one in inbox:
                message = getattr(one.event, "message", None)
                if one.node == node and not _is_stale(config, message, states[node]):
                    leaves = isinstance(message, ViewChange | BallotChange)
                    (leaving if leaves else going_on).append(one)
        timers = (
            Delivery(node, timer)
            for node in active
            for timer in running_timers(config, states[node])
        )
        self._spend()
        for option in (*going_on, *leaving, *sorted(timers, key=lambda one: duration(one.event))):
            after, outputs = trial.effect(option)
            is_too_far = _is_past(after, wanted.message) and not _sends(
                option.node, outputs, wanted
            )
            if not are_same(after, states[option.node]) and not is_too_far:
                return option
        return None


def _sends(node: int, outputs: Iterable[Output], wanted: Received) -> bool:
    """Return whether ``node`` sends a message of the same kind as ``wanted``."""
    kinds = (kind_of(node, one.message) for one in outputs if isinstance(one, Send))
    return kind_of(wanted.sender, wanted.message) in kinds


def _is_past(state: NodeState, message: Message) -> bool:
    """Return whether a node in ``state`` has left the view or ballot of ``message``."""
    if isinstance(message, LABEL_MESSAGES):
        return state.view > view_of(message)
    place = getattr(message, "sample", state.sample), getattr(message, "ballot", 0)
    return (state.sample, state.ballots.ballot) > place


def _is_stale(config: Config, message: object, state: NodeState) -> bool:
    return isinstance(message, LABEL_MESSAGES) and not can_affect(config, state, message)


def _without_others(inbox: Sequence[Delivery], evidence: Evidence | None) -> Sequence[Delivery]:
    """Leave out the predictions for the sample of ``evidence`` that are not in it."""

    def is_other(message: object) -> bool:
        if not evidence or not isinstance(message, SignedPrediction):
            return False
        return message.sample == evidence[0].sample and message not in evidence

    return [one for one in inbox if not is_other(getattr(one.event, "message", None))]
