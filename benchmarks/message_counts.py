"""Measure what one sample costs in each protocol, for 4 to 31 nodes.

    python benchmarks/message_counts.py

It makes the runs of ``poqi experiment --costs``, without the certificates, so it follows an edit of
the rules.  All nodes are honest, and score ten classes.  On a *unanimous* sample they all predict
one class.  On a *split* one they predict the classes in turn, so the published protocol rejects
every primary; it decides that sample only with a later one, and so has no delays here.
"""

import numpy as np
from tabulate import tabulate

from poqi_common.core_edits import describe_edits, edited_rules
from poqi_ensembles.experiments.design import Design, attackers_of, methods_of
from poqi_ensembles.experiments.methods import Ensemble
from poqi_ensembles.experiments.rows import ExperimentRow, rows_of
from poqi_ensembles.experiments.schedule import run_all
from poqi_ensembles.kinds.outputs import LabelledScores

NODES = range(4, 32, 3)
"""The numbers N = 3f+1."""

CLASSES = 10

METHODS = "paper", "synchronous", "hardened", "majority", "mean"


def measure(labels: list[int]) -> list[ExperimentRow]:
    """Return each method's row for one sample, for which the nodes predict ``labels``."""
    votes = np.array(labels)[:, np.newaxis]
    names = tuple(map(str, range(len(labels))))
    outputs = LabelledScores(names, np.eye(CLASSES)[votes], votes[0], votes)
    design = Design(methods_of(METHODS), attackers_of("random"), placements=[()], seeds=1)
    runs = run_all(Ensemble(outputs, None, simulate=True, costs=True), design, None, workers=1)
    return [*rows_of(design, runs, {}, names)]


def main() -> None:
    """Print a table for each kind of sample."""
    if edits := edited_rules():
        print(f"Note: {describe_edits(edits)}.\n")
    for sample, classes in ("unanimous", 1), ("split", CLASSES):
        lines = [
            [nodes, row.method, row.messages_p99, row.bytes_p99, row.delays_p99]
            for nodes in NODES
            for row in measure([node % classes for node in range(nodes)])
        ]
        head = "N", f"{sample} sample", "messages", "bytes", "delays"
        print(tabulate(lines, head, intfmt=",", missingval="-"), end="\n\n", flush=True)


if __name__ == "__main__":
    main()
