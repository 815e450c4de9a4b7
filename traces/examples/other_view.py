"""Let one liar give three unanimous nodes its own label, with ``other_view=vote``.

    python traces/examples/other_view.py OUT.itf.json

The run has lock-step rounds, and each lie goes to every node.  In each view, the liar proposes B
for its own first view.  So all primaries are rejected, and sample 0 becomes a conflict sample.  For
sample 1 the liar lets only its own view succeed, and that reward lets it decide the conflict.
"""

import sys
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from itertools import count
from pathlib import Path

import poqi_traces
from poqi_core import PAPER, Config, Decided, Received, finished
from poqi_core.messages.message_types import Message, Prepare, PrePrepare
from poqi_core.runs.possible_events import ExecutedStep, Execution
from poqi_core.runs.run import Delivery, Run

A, B = 0, 1
HONEST, LIAR = (0, 1, 2), 3
CONFIG = Config(4, 1, replace(PAPER, other_view="vote"), samples=2)
START = Run(CONFIG, "rounds", 0, HONEST, (dict.fromkeys(HONEST, A),) * 2, ())
FIRST_OWN_VIEW, SECOND_OWN_VIEW = LIAR, LIAR + CONFIG.nodes


def lies_in(view: int) -> list[Message]:
    """Return what the liar sends to all nodes when they have begun ``view``."""
    reward = Fraction(1)
    if view == SECOND_OWN_VIEW:
        return [PrePrepare(LIAR, A, view, reward), Prepare(LIAR, A, A, view, reward)]
    return [PrePrepare(LIAR, B, FIRST_OWN_VIEW, reward)]


def play() -> Iterator[ExecutedStep]:
    """Yield the steps until all nodes have finished; lies come last in their round."""
    execution, previous_view = Execution(START), None
    for number in count():
        execution.advance_to(number)
        state = execution.states[0]
        if finished(CONFIG, state):
            return
        while due := next(execution.pending(), None):
            yield execution.perform(due)
        for lie in lies_in(state.view) if state.view != previous_view else ():
            for node in HONEST:
                yield execution.perform(Delivery(node, Received(LIAR, lie), number))
        previous_view = state.view


def main(file: Path) -> None:
    """Write the run up to its first decision, since a trace ends at the violation."""
    steps = []
    for step in play():
        steps.append(step.delivery)
        if any(isinstance(output, Decided) for output in step.outputs):
            break
    command = f"python traces/examples/{Path(__file__).name} {file.name}"
    trace = poqi_traces.record(replace(START, deliveries=(*steps,)), "unanimity", command=command)
    file.write_text(poqi_traces.write(trace), encoding="utf-8")
    print(f"unanimity is violated after {trace.steps} steps: poqi show {file}")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
