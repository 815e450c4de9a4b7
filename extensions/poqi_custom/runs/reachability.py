"""The verdicts on ``sometimes`` properties, which ask whether a state can be reached.

Search, random runs and proof check such a property as a ``never``.  Its counterexample is then a
*witness*: a run that reaches the state.  This module reverses the verdict afterwards.
"""

from poqi_checker.verdict import Verdict
from poqi_custom.processes.lint import TRUE_AT_FIRST
from poqi_custom.runs.result import ModelResult

NO_RUN = "no run gets there"
"""Reason why a ``sometimes`` property is violated."""


def reversed_result(never: ModelResult, gap: str | None) -> ModelResult:
    """Return the verdict on a ``sometimes`` property, given that on the same ``never`` property.

    ``gap`` says why a finished search has not covered every run; it is None if it has.
    """
    if never.run is not None:
        reason = None if never.run.steps else TRUE_AT_FIRST
        return ModelResult(never.name, Verdict.HOLDS, never.run, reason)
    if never.verdict is not Verdict.HOLDS:
        return never
    if gap is not None:
        return ModelResult(never.name, Verdict.UNDETERMINED, reason=gap)
    return ModelResult(never.name, Verdict.VIOLATED, reason=NO_RUN)
