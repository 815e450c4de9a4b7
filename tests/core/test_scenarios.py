"""The protocol produces the output recorded in the files in ``scenarios``.

Like a doctest, each file is prose with Python commands, each followed by its output.  Commands can
use everything in ``simulated_nodes.py``, ``message_types.py`` and ``events.py``.  To print nothing,
a command assigns its result to a variable.

``POQI_REWRITE_SCENARIOS=1 pytest tests/core/test_scenarios.py`` writes the new output into the
files.  Compare it with the paper and with the text between the commands.
"""

import os
from contextlib import redirect_stdout
from doctest import DocTestParser, Example
from io import StringIO
from pathlib import Path

import pytest

from poqi_core import Clause, readings
from poqi_core.messages import events, message_types
from tests.core.helpers import simulated_nodes

SCENARIOS = sorted((Path(__file__).parent / "scenarios").glob("*.txt"))


def answered(text: str) -> tuple[str, set[Clause]]:
    """Run the commands in the scenario ``text``.

    Returns:
        ``(new text, clauses)``: the scenario with each recorded output replaced by the actual
        output, and the clauses of the protocol that the nodes applied.
    """
    names: dict[str, object] = {
        **vars(message_types),
        **vars(events),
        **vars(readings),
        **vars(simulated_nodes),
    }
    parts, clauses = [], set[Clause]()
    for part in DocTestParser().parse(text):
        if isinstance(part, Example):
            answer = StringIO()
            with redirect_stdout(answer):
                exec(compile(part.source, "<scenario>", "single"), names)
            if isinstance(nodes := names.get("nodes"), simulated_nodes.SimulatedNodes):
                clauses |= nodes.clauses
            commands = part.source.rstrip("\n").replace("\n", "\n... ")
            part = f">>> {commands}\n{answer.getvalue()}"
        parts.append(part)
    return "".join(parts), clauses


@pytest.mark.parametrize("path", SCENARIOS, ids=lambda path: path.stem)
def test_the_core_answers_as_in_the_scenario(path: Path) -> None:
    written = path.read_text(encoding="utf-8")
    now, _ = answered(written)
    if os.environ.get("POQI_REWRITE_SCENARIOS"):
        path.write_text(now, encoding="utf-8")
    else:
        assert now == written


def test_the_scenarios_reach_every_clause() -> None:
    applied = [answered(path.read_text(encoding="utf-8"))[1] for path in SCENARIOS]
    assert set(Clause) - set[Clause]().union(*applied) == set()
