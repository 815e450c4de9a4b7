"""Which networks, readings and properties the search by views supports.

The engine explores each view of the published protocol separately, and then *composes* the views
into whole runs.
"""

from collections.abc import Mapping
from typing import Protocol

from poqi_checker.reasons import CausedByRules
from poqi_checker.safeguards import Safeguards
from poqi_common.arguments import spell_argument
from poqi_core.config import Config
from poqi_core.history import Facet
from poqi_core.properties import Property, is_termination
from poqi_core.readings import Readings
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS, Fault, Partition, has_rounds


class Setting(Protocol):
    """The parts of a question that decide whether its views can be composed."""

    @property
    def config(self) -> Config: ...  # noqa: D102

    @property
    def readings(self) -> Readings: ...  # noqa: D102

    @property
    def fault(self) -> Fault: ...  # noqa: D102

    @property
    def network(self) -> str: ...  # noqa: D102

    @property
    def partition(self) -> Partition | None: ...  # noqa: D102

    @property
    def engine(self) -> str: ...  # noqa: D102

    @property
    def named_engine(self) -> str | None: ...  # noqa: D102

    @property
    def samples(self) -> int: ...  # noqa: D102

    @property
    def views_a_sample(self) -> int: ...  # noqa: D102

    @property
    def has_faulty_nodes(self) -> bool: ...  # noqa: D102

    @property
    def safeguards(self) -> Safeguards: ...  # noqa: D102


def obstacle_in_readings(question: Setting) -> str | None:
    """Say why the readings do not keep the views apart, whatever the network and the faults."""
    if (reason := _other_reading(question, _READINGS)) is not None:
        return reason
    if question.config.quorum < 2:
        return (
            "the search by views needs a quorum of at least two nodes, as a single node "
            "would decide in the step that enters a view"
        )
    return None


def obstacle_to_sequence(question: Setting) -> str | None:
    """Say why the readings do not let the views of one sample be joined to those of the next."""
    return _other_reading(question, _READINGS_OF_SEVERAL)


def obstacle_in_options(question: Setting) -> str | None:
    """Name the option that rules out the search by views; None if none does.

    This does not test whether the protocol's code was edited.
    """
    config = question.config
    if question.network == PARTIALLY_SYNCHRONOUS:
        asynchronous = spell_argument("network", "asynchronous")
        return f"it works with {asynchronous}, rounds and lossy, not with {question.network}"
    if question.partition is not None:
        # It would take a property as tested, though the partition may keep every run from it.
        return f"it does not work with {spell_argument('partition')}"
    if question.has_faulty_nodes and not question.fault.forges:
        return f"it does not work with {spell_argument('fault', question.fault.name)}"
    if has_rounds(question.network) and config.has_timers:
        return CausedByRules(
            "in lock-step rounds, it works only without timers (timeout=none, and collect=quorum "
            "or a number)"
        )
    reason = obstacle_in_readings(question)
    if reason is not None or question.samples == 1:
        return reason
    reason = obstacle_to_sequence(question)
    if reason is None and question.views_a_sample < config.conflict_after:
        views = spell_argument("views")
        return f"with several samples it needs every view up to a conflict, which {views} cuts off"
    return reason


_READINGS = {
    "agree_on": ("label", "there are no views to search"),
    "stop_after_decision": ("yes", "a node stays in the view in which it has decided"),
    "other_view": ("ignore", "the proposal of one view causes votes in other views"),
}
"""The readings that the search by views requires.

Reading name -> (required value, text for the error message if the reading has another value).
"""


_READINGS_OF_SEVERAL = {
    "reward_when": ("decided", "rewards change before a node leaves a view"),
}
"""Further readings that the search by views requires if a question has several samples.

The entries have the same form as in ``_READINGS``.
"""


def _other_reading(question: Setting, readings: Mapping[str, tuple[str, str]]) -> str | None:
    """Describe the first of ``readings`` that lacks its required value; None if all have it."""
    for name, (needed, otherwise) in readings.items():
        if (value := question.readings.value(name)) != needed:
            return CausedByRules(
                f"with {name}={value}, {otherwise}; the search by views needs {name}={needed}"
            )
    return None


def obstacle_in_property(question: Setting, entry: Property) -> str | None:
    """Say why the property ``entry`` cannot be checked one view at a time; None if it can."""
    if not entry.pairwise:  # V5 in docs/design/search-by-views.md.
        return "the property is not declared pairwise"
    if entry.of_evidence or entry.of_signed is not None:
        return "the property is about evidence or signed messages"
    if entry.when_stuck and question.network == "lossy":
        return "a lost message can block a node that an asynchronous run lets finish"
    if entry.when_stuck:
        has_all_views = question.views_a_sample >= question.config.conflict_after
        if is_termination(entry) and question.samples == 1 and has_all_views:
            return None
        return "of the end of runs it checks only termination, in one sample with all its views"
    if Facet.REWARDS in entry.facets and question.readings.reward_when != "decided":
        return CausedByRules("a property about rewards needs reward_when=decided")
    return None
