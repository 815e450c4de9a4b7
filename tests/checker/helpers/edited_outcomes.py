"""Edit the outcome of the repaired protocols, and take their steps as proved."""

from poqi_checker.poqi_protocol.conformance import explanation
from poqi_checker.poqi_protocol.planner import gate, proof, termination
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.search_of_evidence import walks
from poqi_core.protocols import outcome_from_evidence
from tests.checker.helpers.edited_functions import edit

WINNER = "winner = plurality(labels, support, [parts[node] for node in nodes])"

_RICH = "next((own for n, own in zip(nodes, labels) if parts[n] >= 3 * PARTS), ABSTAINS)"
RICH_NODE_DECIDES = f"if (said := {_RICH}) != ABSTAINS: labels = (said,) * len(nodes)"
"""A line before the vote.  A node is that rich after two samples, so it misleads the third."""

DIVIDES_BY_ZERO = (
    "total = sum(parts)\n"
    "    for n in range(4): parts[n] = max(0, parts[n] - PARTS // 4) + 0 // total"
)
"""Lines at the end.  The rewards decay, and their sum can be zero in the fifth sample."""


def take_steps_as_proved(monkeypatch) -> None:
    """Leave out the proofs of the steps and the random runs, and walk only a little."""
    for module in proof, termination:
        monkeypatch.setattr(module, "step_against_agreement", lambda *_: None)
    for module in proof, termination, explanation:
        monkeypatch.setattr(module, "proved_config", lambda config: config)
    monkeypatch.setattr(termination, "missed_duty", lambda *_: None)
    monkeypatch.setattr(explanation, "read_rewards", lambda _: False)
    monkeypatch.setattr(RandomRuns, "play", lambda *_: None)
    monkeypatch.setattr(gate, "find_unreached_lines", lambda *_: None)
    monkeypatch.setattr(walks, "_WORK", 600)


def before_the_vote(monkeypatch, *lines: str) -> None:
    new = "\n            ".join([*lines, WINNER])
    edit(monkeypatch, outcome_from_evidence, "_decide_by_plurality", WINNER, new)


def in_place_of_the_median(monkeypatch, number: str) -> None:
    old = "Decided(sample, median,"
    new = old.replace("median", number)
    edit(monkeypatch, outcome_from_evidence, "_decide_median", old, new)


def at_the_end(monkeypatch, line: str) -> None:
    last = "return facts, view"
    edit(monkeypatch, outcome_from_evidence, "_decide_by_plurality", last, f"{line}\n    {last}")
