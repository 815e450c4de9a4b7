"""Find a run of the published protocol that violates agreement, although nobody equivocates.

    python traces/examples/same_order.py OUT.itf.json

The runs have lock-step rounds.  Each lie goes to every node, and all nodes get the messages of a
round in one order.  No message arrives too early, so none has to wait behind later ones.
"""

import sys
from fractions import Fraction
from pathlib import Path
from random import Random

import poqi_traces
from poqi_core import PAPER, Config, Decided, Received, Sample, Send, awaited_sample, initial, step
from poqi_core.messages.message_types import Commit, Message, NodePrediction, Prepare, ViewChange
from poqi_core.runs.lock_step_rounds import waits
from poqi_core.runs.run import Delivery, Run

A, B = 0, 1
HONEST, LIAR = (0, 1, 2), 3
PREDICTED = ({0: A, 1: A, 2: B}, {0: B, 1: B, 2: B})
CONFIG = Config(4, 1, PAPER, samples=len(PREDICTED))
ROUNDS, DRAWS = 12, 1000

Lie = tuple[int, Message]
"""A message of the liar, after the round in which it arrives."""


def draw_lies(seed: int) -> list[Lie]:
    """Return lies that always back the first two primaries, and one vote against the first."""
    reward = Fraction(1)
    lies: list[Lie] = [(Random(seed).randrange(ROUNDS), ViewChange(LIAR, 1, True, reward))]
    for view, label in enumerate((A, B)):
        for number in range(ROUNDS):
            lies += (
                (number, NodePrediction(LIAR, label, view)),
                (number, Prepare(view, label, label, view, reward)),
                (number, Commit(LIAR, label, label, view, reward)),
            )
    return lies


class Broadcasts:
    """A run in which each message reaches all its recipients before the next one reaches any."""

    def __init__(self) -> None:
        self.states = {node: initial(CONFIG, node) for node in HONEST}
        self.steps: list[Delivery] = []
        self.sent: list[tuple[int, Send]] = []
        self.decided: set[tuple[int, int]] = set()

    @property
    def is_split(self) -> bool:
        """True if a sample has two labels."""
        return len(dict(self.decided)) < len(self.decided)

    def take(self, node: int, event: Sample | Received, number: int) -> None:
        """Let ``event`` happen to ``node`` in the round ``number``."""
        self.states[node], outputs = step(CONFIG, self.states[node], event)
        self.steps.append(Delivery(node, event, number))
        self.sent += ((node, one) for one in outputs if isinstance(one, Send))
        self.decided |= {(one.sample, one.label) for one in outputs if isinstance(one, Decided)}

    def is_early(self, event: Received, nodes: list[int]) -> bool:
        """Return whether one of ``nodes`` could handle the message only later."""
        return any(waits(step(CONFIG, self.states[node], event)[1]) for node in nodes)


def find_violation(lies: list[Lie], seed: int) -> list[Delivery] | None:
    """Return the steps up to a violation of agreement, or None; ``seed`` orders the messages."""
    run, heard = Broadcasts(), set[Message]()
    for number in range(ROUNDS):
        # The liar can pass on only a prepare that it has received in an earlier round.
        told = [lie for at, lie in lies if at == number]
        told = [lie for lie in told if not isinstance(lie, Prepare) or lie in heard]
        arriving, run.sent = [*run.sent, *((LIAR, Send(HONEST, lie)) for lie in told)], []
        # The order is random, but the messages of one honest node stay in theirs.
        arriving.sort(
            key=lambda one: Random(f"{seed} {one if one[0] == LIAR else one[0]}").random()
        )
        for node in HONEST:
            sample = awaited_sample(run.states[node])
            if sample is not None and sample < len(PREDICTED):
                run.take(node, Sample(sample, PREDICTED[sample][node]), number)
        for sender, send in arriving:
            event = Received(sender, send.message)
            nodes = [node for node in send.recipients if node != LIAR]
            if run.is_early(event, nodes):
                if sender == LIAR:
                    continue  # The liar does not send it.
                return None
            heard.add(send.message)
            for node in nodes:
                run.take(node, event, number)
                if run.is_split:  # A trace ends here, and must not end in the middle of a lie.
                    return run.steps if sender != LIAR or node == nodes[-1] else None
    return None


def shorten(lies: list[Lie], seed: int) -> list[Delivery]:
    """Drop one lie after another while agreement stays violated, and return the run."""
    kept = lies
    for lie in lies:
        others = [other for other in kept if other is not lie]
        kept = others if find_violation(others, seed) else kept
    return shorten(kept, seed) if len(kept) < len(lies) else find_violation(kept, seed) or []


def main(file: Path) -> None:
    """Write the first drawn run that violates agreement, shortened."""
    seed = next(seed for seed in range(DRAWS) if find_violation(draw_lies(seed), seed))
    steps = shorten(draw_lies(seed), seed)
    run = Run(CONFIG, "rounds", 0, HONEST, PREDICTED, tuple(steps))
    command = f"python traces/examples/{Path(__file__).name} {file.name}"
    trace = poqi_traces.record(run, "agreement", command=command)
    file.write_text(poqi_traces.write(trace), encoding="utf-8")
    print(f"agreement is violated after {trace.steps} steps: poqi show {file}")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
