"""Count messages and message delays per decision, in the published and repaired protocols.

    python benchmarks/message_counts.py
    POQI_DATA=DIR python benchmarks/message_counts.py

Messages are counted for small N, and computed by formula up to N = 1,000.  With ``POQI_DATA`` they
are also counted in runs of ``poqi evaluate`` on the neural networks' outputs in DIR/logits.

Both protocols are measured on a sample on which all nodes agree, so that the first view accepts the
label.  The published protocol is also measured on a sample for which every primary is rejected.

A message to k recipients counts as k messages.  A delay is the time that one message takes.
"""

import json
import os
import subprocess
import sys
from collections import deque
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from poqi_core import HARDENED, PAPER, Config, Readings
from poqi_core.messages.events import Event, Received
from poqi_core.messages.message_types import Commit, EvidenceCommit
from poqi_core.protocols.rules import most_faults
from poqi_runner.simulation.attacks import NOBODY
from poqi_runner.simulation.network import InFlight, SendingOrder
from poqi_runner.simulation.run import Simulation

COUNTED = (4, 7, 10, 13)
"""The numbers of nodes for which messages are counted."""
BY_FORMULA = (4, 7, 10, 13, 31, 100, 301, 1000)
"""The numbers of nodes for which messages are computed by formula."""


class CountingRounds(SendingOrder):
    """FIFO network that counts messages and message delays.

    Attributes:
        messages: how many messages were sent so far.
        decided_after: the number of message delays until the first decision; None before it.
    """

    def __init__(self) -> None:
        super().__init__()
        self._delays: deque[int] = deque()
        self._delay = -1
        self.messages = 0
        self.decided_after: int | None = None

    def send(self, recipients: Sequence[int], event: Event) -> None:
        """Put ``event`` at the end of the queue, once for each recipient."""
        super().send(recipients, event)
        self._delays.extend([self._delay + 1] * len(recipients))
        self.messages += len(recipients) * isinstance(event, Received)
        commits = isinstance(event, Received) and isinstance(event.message, Commit | EvidenceCommit)
        if commits and self.decided_after is None:
            self.decided_after = self._delay + 1  # The first commits arrive then.

    def deliver(self) -> InFlight | None:
        """Deliver the oldest message."""
        if self._delays:
            self._delay = self._delays.popleft()
        return super().deliver()


def count(readings: Readings, labels: Sequence[int]) -> tuple[int, int | None]:
    """Simulate one sample; return ``(messages sent, message delays until the first decision)``.

    ``labels`` contains each node's prediction.
    """
    nodes = len(labels)
    config = Config(nodes, most_faults(nodes), readings, keep_early=True)
    vectors = np.eye(max(labels) + 1)[list(labels)][:, np.newaxis, :]
    network = CountingRounds()
    Simulation(config, vectors, NOBODY, network).run()
    return network.messages, network.decided_after


def repaired(nodes: int) -> int:
    """Return the number of messages of the repaired protocol if the first ballot decides.

    The leader receives N - 1 predictions and sends N - 1 copies of its proposal.  Then each node
    sends a prepare, a commit and a proof of the decision to every other node.
    """
    return 2 * (nodes - 1) + 3 * nodes * (nodes - 1)


def published(nodes: int) -> int:
    """Return the number of messages of the published protocol if the first view decides.

    The primary sends a pre-prepare to each validator, receives a prediction from each, and sends a
    prepare to each.  Each validator passes the prepare on to every other node.  Then each node
    sends a commit to every other node.
    """
    return 3 * (nodes - 1) + (nodes - 1) ** 2 + nodes * (nodes - 1)


def published_conflict(nodes: int) -> int:
    """Return the minimum message count of the published protocol if every primary is rejected.

    Each view has a pre-prepare and N/2 votes against the primary.
    """
    return nodes * (nodes - 1) * (1 + (nodes + 1) // 2)


def tabulate() -> None:
    """Print how many messages a decision takes: counted for few nodes, and by formula for many."""
    print(f"{'N':>5}  {'published':>22}  {'a conflict':>22}  {'repaired':>22}")
    print(f"{'':>5}" + f"  {'counted':>10}{'formula':>12}" * 3)
    for nodes in BY_FORMULA:
        counted = ["-", "-", "-"]
        if nodes in COUNTED:
            alike, split = [0] * nodes, list(range(nodes))
            counts = [count(PAPER, alike), count(PAPER, split), count(HARDENED, alike)]
            counted = [f"{messages:,}" for messages, _ in counts]
        formulas = [published(nodes), published_conflict(nodes), repaired(nodes)]
        cells = zip(counted, formulas, strict=True)
        print(f"{nodes:>5}" + "".join(f"  {own:>10}{formula:>12,}" for own, formula in cells))
    delays = [count(readings, [0] * 7)[1] for readings in (PAPER, HARDENED)]
    print(f"\ndelays to the first decision: published {delays[0]}, repaired {delays[1]}")


def measure(data: Path) -> None:
    """Print the number of messages and the accuracy on the networks' outputs in ``data``."""
    print(
        f"\n{'profile':<10}{'faulty':<8}{'messages a sample':>18}{'accuracy in %':>15}  decided by"
    )
    for profile in ("paper", "hardened"):
        for faulty in ("", "0,3"):
            command = [sys.executable, "-m", "poqi", "evaluate", "--json", "--profile", profile]
            command += ["--outputs", str(data / "logits"), "--faulty-nodes", faulty]
            command += ["--labels", str(data / "cifar10_test.npz")]
            shown = subprocess.run(command, check=True, capture_output=True, text=True).stdout
            result = json.loads(shown)
            sent = sum(result["messages"]["by_kind"].values()) / result["samples"]
            counts = ", ".join(f"{rule} {number}" for rule, number in result["decided_by"].items())
            print(
                f"{profile:<10}{faulty or 'none':<8}{sent:>18.1f}"
                f"{100 * result['accuracy']['poqi']:>15.2f}  {counts}",
                flush=True,
            )


if __name__ == "__main__":
    tabulate()
    if "POQI_DATA" in os.environ:
        measure(Path(os.environ["POQI_DATA"]))
