"""The title of a run: what goes wrong, in words that need no list of the properties."""

from poqi_common.words import counted
from poqi_core.properties import IN_TRACES, TRUE_LABEL
from poqi_core.runs.endless_runs import ONLY_TESTED, steps_of_loop
from poqi_traces.trace import Trace

_WHAT_GOES_WRONG = {
    # A property that was added to the core has this title until it gets a shorter one below.
    **{entry.name: f"it is not true that {entry.meaning}" for entry in IN_TRACES},
    "agreement": "honest nodes disagree on a sample",
    "integrity": "an honest node decides a sample twice",
    "total-order": "honest nodes have different histories",
    "total-order-strict": "honest nodes have different histories",
    "decided-validity": "a node decides a label that no honest node predicts",
    "unanimity": "a sample misses the label that all honest nodes predict",
    "acceptance": "a unanimous sample becomes a conflict sample",
    "view-consistency": "honest nodes leave a view with different outcomes",
    "reward-consistency": "honest nodes hold different rewards",
    "evidence-agreement": "honest nodes decide on different evidence",
    "termination": "a sample is never decided",
    "validity": "an honest node misses an honest prediction",
    "participation": "an honest node does not act on an honest prediction",
    "blame-soundness": "an honest node seems to have lied",
    "same-label": "the same predictions get different labels",
    "range-validity": "a decided number is outside the honest range",
    "true-label": "an honest node decides a wrong label",
}


def title(trace: Trace) -> str:
    """Return the title of a slide, a drawing or a page."""
    is_known = trace.breach is not None and trace.own_property is None
    words = _WHAT_GOES_WRONG.get(trace.violation.property) if is_known else None
    return headline(trace) if words is None else words.capitalize()


def violated_in_words(name: str) -> str:
    """Say in a terminal that the property ``name`` is violated.

    The user has asked for it by that name, unless it is the true label of a witness.
    """
    return _WHAT_GOES_WRONG[name] if name == TRUE_LABEL.name else f"{name} is violated"


def headline(trace: Trace) -> str:
    """Return a one-line summary of ``trace``."""
    steps = counted(trace.steps, "step")
    if trace.breach is None:
        return f"a run of {steps}"
    violated = violated_in_words(trace.breach.property)
    if trace.later_steps:
        return f"{violated} after {trace.violated_after} of {steps}"
    if "loop" in trace.unknown_settings:
        loop = f"the steps {trace.unknown_settings['loop']} to {trace.steps} repeat forever"
        return f"{violated}: {loop}"
    if repeated := steps_of_loop(trace.run):
        tested = ", as far as tested" if trace.breach.conjunct.endswith(ONLY_TESTED) else ""
        return f"{violated} after {steps}; {len(repeated)} repeat forever{tested}"
    return f"{violated} after {steps}"
