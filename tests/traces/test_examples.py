"""The stored findings in ``traces/examples`` are what the table in their README says."""

import re
import shlex
import subprocess
import sys
from dataclasses import replace
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

import pytest

import poqi_traces
from poqi.main import main
from poqi_core import Decided, Received, Send
from poqi_core.messages.message_types import Commit, ViewChange
from poqi_core.node.step_outputs import Rejected
from poqi_core.runs.lock_step_rounds import waits
from poqi_traces import DepartureError, Trace
from poqi_traces.poqi_run import PoqiRun
from tests.soaking import scaled

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / "traces" / "examples"


class Finding(NamedTuple):
    """A row of the table."""

    file: str
    broken: str
    command: str
    repair: str

    @property
    def path(self) -> Path:
        return FOLDER / self.file


FINDINGS = [
    Finding(*cells)
    for cells in re.findall(
        r"^\| \[.+?\]\((.+?)\) \| (\S+) \| .+ \| .+ \| `(.+)` \| `(.+)` \|$",
        (FOLDER / "README.md").read_text(encoding="utf-8"),
        re.M,
    )
]
each_finding = pytest.mark.parametrize("finding", FINDINGS, ids=lambda one: one.file.split(".")[0])


def test_the_table_has_a_row_for_each_trace() -> None:
    assert sorted(one.path for one in FINDINGS) == sorted(FOLDER.glob("*.itf.json"))


@pytest.mark.slow
@each_finding
def test_a_trace_replays(finding: Finding) -> None:
    trace = poqi_traces.read(finding.path)
    assert len(poqi_traces.replay(trace)) == trace.steps
    assert trace.violation.property == finding.broken


@pytest.mark.slow
@each_finding
def test_the_repair_ends_the_run(finding: Finding, capsys) -> None:
    assert main(["trace", "replay", str(finding.path), *finding.repair.split()]) == 1
    assert f"no longer violates {finding.broken}" in capsys.readouterr().out


def repaired(command: str, repair: str) -> str:
    """Return a command with ``repair`` in place of its reading; another profile replaces both."""
    replaced = "reading|profile" if repair.startswith("--profile") else "reading"
    return re.sub(rf" --({replaced}) \S+", "", command) + f" {repair}"


@pytest.mark.slow  # Runs a search.
@each_finding
def test_the_command_finds_the_violation_only_without_the_repair(finding, tmp_path) -> None:
    program, *words = shlex.split(finding.command)
    found = tmp_path / "out.itf.json"
    if program == "python":
        subprocess.run([sys.executable, ROOT / words[0], found], check=True)
    else:
        quick = ["--first", "--workers", "1", "--max-seconds", "300"]
        assert main([*words, *quick, "--trace", str(found)]) == 1
        # The safety of hardened takes a proof, which other tests run.
        command = repaired(finding.command, finding.repair)
        is_quick = "hardened" not in command or finding.broken == "termination"
        is_quick &= finding.path.name != "common-order.itf.json"  # test_claims.py has that search.
        if scaled(ci=is_quick, soak=True):
            assert main([*shlex.split(command)[1:], *quick]) == 0
    trace, stored = poqi_traces.read(found), poqi_traces.read(finding.path)
    assert trace.violation.property == finding.broken
    assert (trace.run.config, trace.run.network) == (stored.run.config, stored.run.network)
    assert program != "python" or trace.run == stored.run


@pytest.fixture(scope="module")
def same_order() -> Trace:
    return poqi_traces.read(FOLDER / "same-order.itf.json")


def broadcasts(trace: Trace) -> list[tuple[int, Received, list[int]]]:
    """Return ``(round, event, recipients)`` for consecutive deliveries of one message."""
    groups = groupby(trace.run.deliveries, key=lambda one: (one.round, one.event))
    return [
        (number, event, [one.node for one in group])
        for (number, event), group in groups
        if isinstance(event, Received)
    ]


@pytest.mark.slow
def test_each_lie_reaches_every_node_and_all_get_the_messages_in_one_order(same_order) -> None:
    run, order = same_order.run, broadcasts(same_order)
    assert run.network == "rounds"
    events = [event for _, event, _ in order]
    assert len({*events}) == len(events), "each message has one place in the order"
    lies = [recipients for _, event, recipients in order if event.sender in run.faulty]
    assert lies == [list(run.honest)] * 7
    # Up to the violation, no honest message is left out, so none can hide another order.
    steps = poqi_traces.replay(same_order)
    sent = [
        (
            number + 1,
            Received(node, send.message),
            [to for to in send.recipients if to in run.honest],
        )
        for (node, _, number), _, _, outputs, _ in steps
        for send in outputs
        if isinstance(send, Send)
    ]
    last = order[-1][0]
    assert [one for one in sent if one[0] < last and one not in order] == []
    assert not any(waits(step.outputs) for step in steps)


def results_of_view_0(trace: Trace, deliveries: list) -> dict[int, type]:
    """Return whether each node decides in view 0 or rejects it, after these steps."""
    ongoing = PoqiRun(trace.run, [])
    return {
        delivery.node: type(output)
        for delivery in deliveries
        for output in ongoing.perform(delivery).outputs
        if isinstance(output, Decided | Rejected) and output.view == 0
    }


def test_the_split_needs_the_vote_between_two_commits(same_order: Trace) -> None:
    ((number, vote),) = (
        (number, event)
        for number, event, _ in broadcasts(same_order)
        if event.sender in same_order.byzantine and isinstance(event.message, ViewChange)
    )
    in_round = [event for at, event, _ in broadcasts(same_order) if at == number]
    assert [(event.sender, type(event.message)) for event in in_round] == [
        (0, Commit),
        (3, ViewChange),
        (1, Commit),
    ]
    steps = [one for one in same_order.run.deliveries if one.round <= number]
    # Node 1 decides before the vote, although its own commit has its place after the vote.
    assert results_of_view_0(same_order, steps) == {0: Rejected, 1: Decided, 2: Rejected}
    first = sorted(steps, key=lambda one: (one.round, one.event != vote))
    last = sorted(steps, key=lambda one: (one.round, one.event == vote))
    assert results_of_view_0(same_order, first) == dict.fromkeys(range(3), Rejected)
    assert results_of_view_0(same_order, last) == dict.fromkeys(range(3), Decided)


@pytest.mark.slow
def test_the_run_in_one_order_needs_each_lie_and_two_readings(same_order: Trace) -> None:
    for readings in {"decide": "obey"}, {"name_sample": "yes"}:
        with pytest.raises(DepartureError):
            poqi_traces.replay(same_order, readings=readings)
    for _, event, _ in broadcasts(same_order):
        if event.sender in same_order.byzantine:
            kept = tuple(one for one in same_order.run.deliveries if one.event != event)
            with pytest.raises((DepartureError, poqi_traces.TraceError)):
                poqi_traces.record(replace(same_order.run, deliveries=kept), "agreement")
