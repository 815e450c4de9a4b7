"""The lies that :func:`.blame` proves, as the first words of a counterexample."""

from collections.abc import Sequence

from poqi_common.words import joined
from poqi_core.messages.message_types import LABEL_MESSAGES, Message, SignedPrediction
from poqi_core.runs.possible_events import ExecutedStep
from poqi_traces.blame import Accusation, blame
from poqi_traces.causes import steps_behind_violation
from poqi_traces.text.episodes import message_label
from poqi_traces.text.words import answer_in_words, node_names
from poqi_traces.trace import Trace


def proved_lies(trace: Trace, executed: Sequence[ExecutedStep]) -> str:
    """Say who provably lied, and how, as a sentence without its full stop; empty if nobody did.

    Each liar gets one lie: the clearest among those that led to the violation.
    """
    behind = steps_behind_violation(trace, executed)
    chosen: dict[int, Accusation] = {}
    for one in sorted(
        blame(trace), key=lambda one: any(m.step - 1 not in behind for m in one.proof)
    ):
        chosen.setdefault(one.node, one)
    alike: dict[str, list[Accusation]] = {}
    for node in sorted(chosen):
        alike.setdefault(chosen[node].misbehaviour.description, []).append(chosen[node])
    parts = []
    for description, lies in alike.items():
        each = "each " if len(lies) > 1 else ""
        who = (
            f"{node_names([one.node for one in lies])} {each}" if len(alike) > 1 else each or "it "
        )
        parts.append(f"{who}{description}{_examples(lies)}")
    return f"{node_names(sorted(chosen)).capitalize()} lied: {'; '.join(parts)}" if parts else ""


def _examples(lies: Sequence[Accusation]) -> str:
    """Name the messages of the proofs in brackets, if they are short and the same for all."""
    proofs = {tuple(_in_short(one.message) for one in lie.proof) for lie in lies}
    proof = proofs.pop()
    return (
        f" ({joined(proof)})" if all(proof) and len({*proof}) == len(proof) and not proofs else ""
    )


def _in_short(message: Message) -> str:
    if isinstance(message, SignedPrediction):
        return answer_in_words(message.label)
    return message_label(message)[0] if isinstance(message, LABEL_MESSAGES) else ""
