"""Why a property that holds says nothing: the question leaves it nothing to break.

Either the bounds rule a violation out for any protocol, as one sample does for total order, or the
search finds that no run gets far enough (``Property.occurs``).
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, Finding, PropertyResult, Status
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.words import counted
from poqi_core.config import Config
from poqi_core.properties import EVERY_PROPERTY, Property


class Vacuity(NamedTuple):
    """Why a property holds vacuously.

    Attributes:
        needs_samples: True if a second sample would give the property something to break.
    """

    reason: str
    needs_samples: bool = False


_ORDERS = "total-order", "total-order-strict"

_NEVER_OCCURS = {
    "participation": "no honest node leaves a view in which an honest primary has proposed",
    "agreement": "no two honest nodes finish a sample",
    **dict.fromkeys(_ORDERS, "no two honest nodes decide two samples between them"),
    **dict.fromkeys(("integrity", "decided-validity", "range-validity"), "no honest node decides"),
    "unanimity": "no honest node finishes a sample",
    **dict.fromkeys(("view-consistency", "reward-consistency"), "no two honest nodes leave a view"),
    "evidence-agreement": "no two honest nodes settle on evidence",
    "same-label": "no honest node finishes two samples",
    "blame-soundness": "no honest node signs anything",
}
"""Property name -> what is true of all runs if the search finds the property vacuous."""

_PREMISE_FAILS = {
    **dict.fromkeys(("unanimity", "acceptance"), "the honest nodes never all predict one label"),
    "same-label": "no two samples have the same predictions",
}
"""Property name -> what is true of the predictions if the property does not apply to them."""


def holds(
    entry: Property,
    findings: Mapping[Instance, Finding],
    method: CheckMethod | None = None,
    *,
    is_for_any_sample: bool = False,
) -> PropertyResult:
    """Return the verdict that ``entry`` holds; ``findings`` has its result in each instance."""
    if is_for_any_sample:  # Each instance then stands for runs with two samples, too.
        findings = {replace(one, predicted=one.predicted * 2): findings[one] for one in findings}
    vacuity = _vacuity_of(entry, findings)
    if vacuity is None:
        return PropertyResult(entry.name, Verdict.HOLDS, method=method)
    return build_vacuous_result(entry, vacuity, method)


def build_vacuous_result(
    entry: Property, vacuity: Vacuity, method: CheckMethod | None
) -> PropertyResult:
    """Return the verdict that ``entry`` holds only vacuously."""
    return PropertyResult(
        entry.name,
        Verdict.HOLDS,
        vacuous=True,
        method=method,
        reason=vacuity.reason,
        needs_samples=vacuity.needs_samples,
    )


def _vacuity_of(entry: Property, findings: Mapping[Instance, Finding]) -> Vacuity | None:
    """Return why ``entry`` is vacuous in every instance; None if some instance tests it."""
    found = list[Vacuity]()
    for instance, finding in findings.items():
        vacuity = by_bounds(instance, entry)
        if vacuity is None and finding is Status.VACUOUS:
            applies = entry.premise(instance.predicted_by_honest)
            reasons = _NEVER_OCCURS if applies else _PREMISE_FAILS
            vacuity = Vacuity(reasons.get(entry.name, "its premise never occurs"))
        if vacuity is None:
            return None
        found.append(vacuity)
    distinct = sorted({one.reason for one in found})
    if len(distinct) == 1:
        return found[0]
    # No reason is true of all cases, so none may stand alone.
    return Vacuity(f"in each case, {', or '.join(distinct)}")


def is_built_in(config: Config, entry: Property) -> bool:
    """Return whether ``entry`` is built in; what is known of those is not known of their names."""
    return any(entry == built_in.for_protocol(config) for built_in in EVERY_PROPERTY)


def by_protocol(config: Config, samples: int, entry: Property) -> Vacuity | None:
    """Return why ``entry`` cannot fail in that many ``samples``, in any case; None if it may."""
    if not is_built_in(config, entry):
        return None
    name = entry.name
    if samples == 1 and name == "integrity" and config.readings.stop_after_decision == "yes":
        return Vacuity("with one sample a node ends at its first decision", needs_samples=True)
    if samples == 1 and name == "same-label":
        return Vacuity("one sample leaves nothing to compare", needs_samples=True)
    if name in ("validity", "participation") and config.has_ballots:
        return Vacuity("no node broadcasts its prediction; it goes to the leader alone")
    return None


def by_partition(question: Question, entry: Property) -> Vacuity | None:
    """Return that a lasting partition lets no ballot decide, if ``entry`` is about decisions.

    A node commits only on the prepares of a quorum, and takes each only from its author.  So liars
    add their own votes to every group, but cannot pass on those of another group.
    """
    config, partition = question.config, question.partition
    if not config.has_ballots or partition is None or partition.first is not None:
        return None
    if not (is_built_in(config, entry) and entry.facets) or entry.when_stuck:
        return None
    if any(_count_voters(question, group) >= config.quorum for group in partition.groups):
        return None
    return Vacuity(f"nobody decides, as no group of the partition has a quorum of {config.quorum}")


def _count_voters(question: Question, group: tuple[int, ...]) -> int:
    """Return the most nodes whose votes reach ``group``, over all choices of faulty nodes."""
    if question.fault.crashes:
        return len(group)
    if question.sweeps_placements:
        honest = min(len(group), question.nodes - question.faulty_count)
    else:
        honest = len({*group} - {*question.placements[0]})
    return honest + (question.faulty_count if question.fault.forges else 0)


def by_bounds(instance: Instance, entry: Property) -> Vacuity | None:
    """Return why the bounds of ``instance`` leave ``entry`` nothing to break; None if they do."""
    config, name = instance.config, entry.name
    if not is_built_in(config, entry):
        return None
    samples = len(instance.predicted)
    if samples == 1 and name in _ORDERS:
        return Vacuity("with one sample it says no more than agreement", needs_samples=True)
    if (vacuity := by_protocol(config, samples, entry)) is not None:
        return vacuity
    if name == "acceptance" and not config.uses_evidence and instance.views < config.conflict_after:
        return Vacuity(f"a conflict needs {counted(config.conflict_after, 'view')}")
    forges = instance.fault.forges and instance.byzantine
    # A node that crashes has a prediction of its own until then.
    if instance.byzantine and instance.fault.crashes:
        return None
    honest = [set(row.values()) for row in instance.predicted_by_honest]
    labels = set(range(instance.labels) if forges else ()).union(*honest)
    if name == "decided-validity" and all(labels <= row for row in honest):
        return Vacuity("every label that occurs is predicted by an honest node")
    # Nodes that agree on evidence can also differ in that one of them finds no label.
    by_label = ("range-validity",) if config.uses_evidence else ("agreement", "unanimity")
    return Vacuity("only one label occurs") if name in by_label and len(labels) == 1 else None
