"""Trace validation: TLC says whether a run is a behaviour of the specification.

``spec/TraceSteps.tla`` prints a line for each state that TLC reaches along the run.  The answer is
read from these lines.
"""

import re
import subprocess
from enum import Enum
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from poqi_common.errors import CommandError, Exit
from poqi_core.node.state import awaited_sample
from poqi_traces.tla.tlc import SPEC, require_tlc, run_tlc
from poqi_traces.tla.trace_model import build_model, list_lacking, name_lacking_property
from poqi_traces.trace import Trace


class Verdict(Enum):
    """What TLC says about a run."""

    CONFIRMED = "confirmed"
    """The run is a behaviour, and violates its property there."""
    BEHAVIOUR = "behaviour"
    """The run is a behaviour, and claims no violation."""
    REFUSED = "refused"
    NOT_VIOLATED = "not violated"
    UNDETERMINED = "undetermined"


class Mismatch(Enum):
    """The part of a step that the specification does not allow."""

    ROUND = "round"
    EVENT = "event"
    STATE = "state"


class Refusal(NamedTuple):
    """The first step that TLC cannot take, from 1; step 0 is the initial state."""

    step: int
    mismatch: Mismatch


class Validation(NamedTuple):
    """The result for one run.

    Attributes:
        is_behaviour: whether the run is a behaviour of the specification; None if that is unknown.
        lacking: what the specification or TLC lacks for a verdict.
        error: TLC's words, if it has stopped at an expression that it cannot evaluate.
    """

    verdict: Verdict
    is_behaviour: bool | None = None
    refusal: Refusal | None = None
    lacking: tuple[str, ...] = ()
    is_out_of_time: bool = False
    error: str | None = None


class _Reached(NamedTuple):
    """A line of ``TraceSteps!Reports``.  A greater one is further in the run."""

    taken: int
    agrees: bool
    is_in_round: bool
    ends_as_claimed: bool
    beyond: tuple[str, ...]


_REPORT = re.compile(r'^<<"step", (\d+), (\w+), (\w+), (\w+), \{(.*)\}>>', re.M)

_BEYOND = {
    "lie": "one of this run's lies (for example, its liars use only some sets of signers)",
    "loss": "the additional round that a lost message takes in this run",
    "early": "nodes that keep early messages in lock-step rounds",
}
"""An element of ``TraceSteps!beyond`` -> what the specification lacks."""


def validate(trace: Trace, max_seconds: float) -> Validation:
    """Let TLC follow the run through the specification, and judge its property at the end.

    Raises:
        CommandError: TLC is missing, does not start, or cannot read the specification.
    """
    if lacking := list_lacking(trace):
        return _lacks(*lacking)
    with TemporaryDirectory(prefix="poqi-tlc-") as scratch:
        folder = Path(scratch)
        for name, text in build_model(trace).files().items():
            (folder / name).write_text(text, encoding="utf-8")
        try:
            ran = run_tlc(["Run.tla"], folder, folder, seconds=max_seconds)
        except subprocess.TimeoutExpired:
            return Validation(Verdict.UNDETERMINED, is_out_of_time=True)
    if "Model checking completed. No error has been found." not in ran.stdout:
        return Validation(Verdict.UNDETERMINED, error=_read_error(ran))
    return _judge(trace, [_read_report(found) for found in _REPORT.finditer(ran.stdout)])


def _lacks(*lacking: str) -> Validation:
    return Validation(Verdict.UNDETERMINED, lacking=lacking)


def _read_report(found: re.Match[str]) -> _Reached:
    agrees, is_in_round, ends = (word == "TRUE" for word in found.group(2, 3, 4))
    beyond = tuple(_BEYOND[name] for name in re.findall(r"\w+", found[5]))
    return _Reached(int(found[1]), agrees, is_in_round, ends, beyond)


def _judge(trace: Trace, reached: list[_Reached]) -> Validation:
    """Give the verdict once TLC has tried every way to follow the run."""
    complete = [one for one in reached if one.taken == trace.steps and one.agrees]
    if not complete:
        refusal = _find_refusal(reached)
        if refusal.mismatch is not Mismatch.STATE and _BEYOND["early"] in max(reached).beyond:
            return _lacks(_BEYOND["early"])  # To keep a message makes a round busy, so timers wait.
        if lacking := _name_lacking_bound(trace, refusal):
            return _lacks(lacking)
        return Validation(Verdict.REFUSED, False, refusal)
    best = min(complete, key=lambda one: (not one.ends_as_claimed, len(one.beyond)))
    if best.beyond:
        return _lacks(*best.beyond)
    if not best.ends_as_claimed:
        return Validation(Verdict.NOT_VIOLATED, True)
    if lacking := name_lacking_property(trace):
        return Validation(Verdict.UNDETERMINED, True, lacking=(lacking,))
    return Validation(Verdict.BEHAVIOUR if trace.breach is None else Verdict.CONFIRMED, True)


def _find_refusal(reached: list[_Reached]) -> Refusal:
    if not reached:  # An edited specification can be without an initial state.
        return Refusal(0, Mismatch.STATE)
    last = max(reached)
    if not last.agrees:
        return Refusal(last.taken, Mismatch.STATE)
    return Refusal(last.taken + 1, Mismatch.EVENT if last.is_in_round else Mismatch.ROUND)


def _name_lacking_bound(trace: Trace, refusal: Refusal) -> str | None:
    """Name what is lacking if the refusal may be due only to the bounds of the model."""
    run = trace.run
    if not run.has_rounds or refusal.mismatch is Mismatch.STATE:
        return None
    states = trace.snapshots[refusal.step - 1].nodes
    if not run.is_within_limits(states[run.deliveries[refusal.step - 1].node]):
        return "steps of a node that has used up the run's views or ballots"
    if run.config.samples is None and len(run.predicted) in map(awaited_sample, states.values()):
        return "rounds that go on without a node's next sample"
    return None


def _read_error(ran: subprocess.CompletedProcess[str]) -> str:
    """Return why TLC could not finish this run, such as an overflow or a lack of memory.

    Raises:
        CommandError: the reason is not in the run.
    """
    printed = ran.stdout
    if "TLC2 Version" not in printed:
        raise CommandError(
            f"java cannot start TLC from {require_tlc()}: {_in_one_line(printed)}; use Java 11 or "
            "later, and name a tla2tools.jar in TLA2TOOLS_JAR"
        )
    if "Parsing or semantic analysis failed" in printed:
        details = re.split(r"\*\*\* ?(?:Parse Error\*\*\*|Errors: \d+)", printed, maxsplit=1)[-1]
        raise CommandError(f"TLC cannot read the modules in {SPEC}: {_in_one_line(details)}")
    errors = printed.split("Error: ")[1:]
    if not errors:
        raise CommandError(
            f"TLC has ended with status {ran.returncode}, and without an answer", Exit.FAILED
        )
    return _in_one_line(errors[0].rpartition("Exception\n: ")[2])


def _in_one_line(text: str) -> str:
    return " ".join(text.split())[:300]
