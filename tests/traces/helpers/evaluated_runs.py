"""Traces that ``poqi evaluate --explain`` cuts out of small evaluations."""

import io
from contextlib import redirect_stdout
from pathlib import Path

from poqi.main import main

CLASSES = {"a": "ant", "b": "bee", "c": "cow", "d": "dog"}


def evaluated(case: str, folder: Path) -> str:
    """Return the trace file for votes and options; a word of the votes is a sample: ``aaba``."""
    votes, _, options = case.partition(" --")
    rows = [[CLASSES[vote] for vote in sample] for sample in votes.split()]
    rows.insert(0, [f"m{node}" for node in range(len(rows[0]))])
    table, file = folder / "votes.csv", str(folder / "run.itf.json")
    table.write_text("".join(",".join(row) + "\n" for row in rows))
    words = ["evaluate", "--outputs", str(table), "--kind", "votes", *f"--{options}".split()]
    with redirect_stdout(io.StringIO()):
        assert main([*words, "--trace", file]) == 0
    return file
