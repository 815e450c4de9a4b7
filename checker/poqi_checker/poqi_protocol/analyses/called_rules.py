"""Which protocol runs an edited rule, for a comparison that has asked about another protocol."""

import sys
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from types import FrameType

from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.question import Question
from poqi_common.core_edits import is_run_by
from poqi_core.readings import HARDENED, PROFILES, Readings

_RUNS = 12

_PROTOCOLS = {
    **{f"--profile {name}": PROFILES[name] for name in ("paper", "hardened", "synchronous")},
    "--profile experiments": PROFILES["experiments"],
    **{
        f"--profile hardened --reading outcome={outcome}": replace(HARDENED, outcome=outcome)
        for outcome in ("median", "vote")
    },
}
"""The options that select a protocol -> its readings."""


def explain_unused_edits(edits: Collection[str], profile: str, readings: Readings) -> str | None:
    """Name a protocol that runs some of the ``edits``, if the asked one is not seen to run any.

    The files tell that for certain.  In a file that protocols share, random runs give only a hint.
    """
    may_run = [edit for edit in edits if is_run_by(edit, readings.agree_on)]
    are_functions = all(":" in edit for edit in may_run)  # No run shows who reads a constant.
    if not edits or not are_functions or _is_called(may_run, readings):
        return None
    other = next((name for name, rules in _PROTOCOLS.items() if _is_called(edits, rules)), None)
    if may_run:
        seen = f"{_RUNS} random runs of {profile} call none of the edited rules"
        return None if other is None else f"{seen}; runs with {other} do"
    owners = (
        name
        for name, rules in _PROTOCOLS.items()
        if any(is_run_by(edit, rules.agree_on) for edit in edits)
    )
    return f"the profile {profile} runs none of the edited rules; use {other or next(owners)}"


def _is_called(edits: Collection[str], readings: Readings) -> bool:
    """Return whether a few random runs of four nodes call one of the edited functions."""
    if not any(":" in edit and is_run_by(edit, readings.agree_on) for edit in edits):
        return False
    called = set[str]()

    def note_call(frame: FrameType, event: str, _: object) -> None:
        if event == "call":
            module = frame.f_globals.get("__name__", "").removeprefix("poqi_core.")
            called.add(f"{module.replace('.', '/')}.py:{frame.f_code.co_qualname}")

    profiler = sys.getprofile()
    sys.setprofile(note_call)
    try:
        with suppress(QuestionError):  # An edited rule can raise, after its call was noted.
            question = Question(4, 1, readings, "rounds", samples=2, drawn=True)
            for number in range(_RUNS):
                if called.isdisjoint(edits):
                    random_run(question, 0, number)
    finally:
        sys.setprofile(profiler)
    return not called.isdisjoint(edits)
