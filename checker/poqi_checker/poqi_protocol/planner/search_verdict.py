"""The verdict of a search on one property, from its results in the cases.

Every search of cases ends here.  A ``holds`` says whether its cases were searched under the watch
on fields (:mod:`.read_fields`), without which :mod:`.gate` lets none of edited rules pass.
"""

from collections.abc import Mapping
from dataclasses import replace

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.results.vacuity import holds
from poqi_checker.poqi_protocol.results.verdicts import (
    CheckMethod,
    InstanceResult,
    PropertyResult,
    Status,
)
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core.history import Facet
from poqi_core.properties import Property


def judge_search(
    question: Question,
    entry: Property,
    results: Mapping[Instance, InstanceResult],
    cases: int,
    method: CheckMethod,
) -> PropertyResult:
    """Return the verdict on ``entry``, which no run violates, in a search of so many ``cases``."""
    name = entry.name
    findings = {
        case: result.findings[name]
        for case, result in results.items()
        if result.findings.get(name, Status.UNFINISHED) is not Status.UNFINISHED
    }
    for case, found in findings.items():
        if isinstance(found, Status) and found.is_reason:
            is_own = found is Status.NEEDS_FIELD and Facet.REWARDS in entry.facets
            reason = found.explain("" if is_own else results[case].met.place)
            return PropertyResult(name, Verdict.UNDETERMINED, method=method, reason=reason)
    is_whole = len(findings) == cases
    if not (is_whole and all(one in (Status.HOLDS, Status.VACUOUS) for one in findings.values())):
        return PropertyResult(name, Verdict.UNDETERMINED, beyond=is_whole, method=method)
    return replace(
        holds(entry, findings, method, is_for_any_sample=question.is_for_any_sample),
        taken_lines=frozenset(line for one in results.values() for line in one.met.taken_lines),
        covers_open_fields=all(one.is_watched for one in results.values()),
    )
