"""A line is called idle only if it just raises, or if no run with these readings executes it."""

import sys
from dataclasses import replace
from random import Random

import pytest

from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.results.idle_lines import find_idle_lines
from poqi_common.edited_lines import SourceLine, name_file
from poqi_core import Config
from poqi_core.protocols import published
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.step import step
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.soaking import seed_range

pytestmark = pytest.mark.slow

CHOICES = {
    "timeout": ["none", "vote"],
    "other_view": [PAPER.other_view, "vote"],
    "decide": ["commits", "obey"],
    "collect": [PAPER.collect, "round"],
    "quorum": [PAPER.quorum, "majority", "intersecting"],
    "stop_after_decision": ["yes", "no"],
    "name_sample": ["yes", "no"],
    "reward_when": ["decided", "not_rejected"],
}


def trace_steps(question, random: Random) -> set[SourceLine]:
    """Return the lines that the steps of some random runs execute, by a plain tracer."""
    executed = set()

    def trace(frame, event, _):
        if event == "line":
            executed.add(SourceLine(name_file(frame.f_code.co_filename), frame.f_lineno))
        return trace

    for _ in range(4):
        run = run_of(question, draw_instance(question, random), [], random).run
        states, debugger = {node: run.initial_state(node) for node in run.running}, sys.gettrace()
        config = replace(run.config)  # A copy computes its thresholds again.
        sys.settrace(trace)
        try:
            for one in run.deliveries:
                states[one.node], _ = step(config, states[one.node], one.event)
        finally:
            sys.settrace(debugger)
    return executed


def test_no_run_executes_a_line_that_drawn_readings_switch_off() -> None:
    drawn = (
        replace(
            PAPER, **{name: Random(f"{seed}{name}").choice(one) for name, one in CHOICES.items()}
        )
        for seed in seed_range(ci=4, soak=200)
    )
    for readings in *drawn, HARDENED, SYNCHRONOUS:
        question = asked(readings=readings, samples=2, network=None)
        idle, executed = find_idle_lines(question.config), trace_steps(question, Random(0))
        assert min(len(idle), len(executed)) > 100
        assert sorted(idle & executed) == [], readings


OFF, ON = "node.config.readings.timeout == 'vote'", "node.config.readings.timeout != 'vote'"


@pytest.mark.parametrize(
    "text",
    [
        f"if {OFF}:\n    _ = 1  # idle\nelse:\n    _ = 2",
        f"if {ON}:\n    _ = 1\nelif node.id:  # idle\n    _ = 2  # idle",
        f"if node.id and {OFF}:\n    _ = 1  # idle\nif node.id or {OFF}:\n    _ = 2",
        f"if (\n    {OFF}\n    and node.id  # idle\n):\n    _ = 1  # idle",
        f"_ = (\n    node.id  # idle\n    if {OFF}\n    else 2\n)",
        f"if node.id:\n    if not {OFF}:\n        return None\n    _ = 1  # idle\n_ = 2",
        f"if node.id:\n    if {OFF}:\n        return None  # idle\n    _ = 1",
        f"is_on = {OFF}\nif is_on:\n    _ = 1  # idle",
        f"is_on = {OFF}\nis_on |= node.id > 9\nif is_on:\n    _ = 1",
        "if node.config.votes_on_other_views:\n    _ = 1  # idle",
        "if node.config.samples == 7 or node.config.nodes == 7:\n    _ = 1",
        "if False:\n    _ = 1\nif 1 > 2:\n    _ = 2",
        (
            "match node.config.readings.timeout:\n    case 'vote' | 'x':\n"
            "        _ = 1  # idle\n    case 'none':\n        _ = 2\n"
            "    case _:  # idle\n        _ = 3  # idle"
        ),
        "if node.id:\n    text = 'why'  # idle\n    raise OSError(  # idle\n text)  # idle",
        "if node.id:\n    if node.id > 9:\n        return None\n    raise ValueError  # idle",
        "match node.id:\n case 0:\n  _ = 1\n case _:  # idle\n  assert_never(0)  # idle",
        "assert node.id, (\n    node.state  # idle\n)",
    ],
)
def test_the_marked_lines_are_the_idle_ones(text: str, monkeypatch) -> None:
    old, lines = "    own = node.prediction\n", text.splitlines()
    edit(monkeypatch, published, "on_preprepare", old, "".join(f"    {x}\n" for x in lines) + old)
    file = published.on_preprepare.__code__.co_filename
    idle = {line for name, line in find_idle_lines(Config(4, 1, PAPER)) if name == file}
    assert idle == {number for number, line in enumerate(lines, 7) if line.endswith("# idle")}


def test_a_function_is_idle_until_a_working_line_names_it(monkeypatch) -> None:
    code = published.on_time_out.__code__
    line = SourceLine(name_file(code.co_filename), max(one for *_, one in code.co_lines()))
    assert line in find_idle_lines(Config(4, 1, PAPER))
    assert line not in find_idle_lines(Config(4, 1, replace(PAPER, timeout="vote")))
    old = "    own = node.prediction\n"
    edit(
        monkeypatch,
        published,
        "on_preprepare",
        old,
        f"    if node.id > 9: on_time_out(node)\n{old}",
    )
    assert line not in find_idle_lines(Config(4, 1, PAPER))
