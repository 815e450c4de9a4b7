"""Which networks, readings and properties the ``composed`` engine supports.

The engine explores each view of the published protocol separately, and then *composes* the views
into whole runs.
"""

from collections.abc import Iterator, Mapping
from typing import Protocol

from poqi_core.config import Config
from poqi_core.history import Facet
from poqi_core.properties import Property, is_termination
from poqi_core.readings import Readings
from poqi_core.runs.faults_and_networks import Fault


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
    def engine(self) -> str: ...  # noqa: D102

    @property
    def samples(self) -> int: ...  # noqa: D102

    @property
    def views_a_sample(self) -> int: ...  # noqa: D102

    @property
    def has_faulty_nodes(self) -> bool: ...  # noqa: D102


def has_separate_views(question: Setting) -> bool:
    """Return whether the readings keep the views apart, whatever the network and the faults."""
    readings_fit = all(is_met for is_met, _ in _conditions_on_readings(question, _READINGS))
    return readings_fit and question.config.quorum >= 2


def unmet_condition(question: Setting) -> str | None:
    """Return a message naming the option that rules out the ``composed`` engine, or None.

    This does not test whether the protocol's code was edited.
    """
    config = question.config
    conditions = [
        (
            question.network in ("asynchronous", "rounds"),
            "the engine composed works with --network asynchronous and rounds, not with "
            f"{question.network}; leave out --engine",
        ),
        (
            question.fault.forges or not question.has_faulty_nodes,
            f"the engine composed does not work with --fault {question.fault.name}; leave out "
            "--engine",
        ),
        (
            question.network != "rounds" or not config.has_timers,
            "in lock-step rounds, the engine composed works only without timers (timeout=none, and "
            "collect=quorum or a number)",
        ),
        *_conditions_on_readings(question, _READINGS),
        (
            config.quorum >= 2,
            "checking one view at a time needs a quorum of at least two nodes; a single node would "
            "decide in the step that enters a view",
        ),
    ]
    if question.samples > 1:
        conditions += [
            *_conditions_on_readings(question, _READINGS_OF_SEVERAL),
            (
                question.views_a_sample >= config.conflict_after,
                "with several samples, the engine composed explores every view up to a conflict; "
                "leave out --views",
            ),
        ]
    return next((reason for is_met, reason in conditions if not is_met), None)


_READINGS = {
    "agree_on": ("label", "there are no views to compose"),
    "stop_after_decision": ("yes", "a node stays in the view in which it has decided"),
}
"""The readings that the ``composed`` engine requires.

Reading name -> (required value, text for the error message if the reading has another value).
"""


_READINGS_OF_SEVERAL = {
    "reward_when": ("decided", "rewards change before a node leaves a view"),
}
"""Further readings that the ``composed`` engine requires if a question has several samples.

The entries have the same form as in ``_READINGS``.
"""


def _conditions_on_readings(
    question: Setting, readings: Mapping[str, tuple[str, str]]
) -> Iterator[tuple[bool, str]]:
    """Yield ``(is_met, error message)`` for each required value in ``readings``."""
    for name, (needed, otherwise) in readings.items():
        value = question.readings.value(name)
        reason = (
            f"with {name}={value}, {otherwise}; checking one view at a time needs {name}={needed}"
        )
        yield value == needed, reason


def is_composable(question: Setting, entry: Property) -> bool:
    """Return whether the ``composed`` engine can check the property ``entry``.

    The conditions are:

    - The property is declared ``pairwise`` (V5 in ``docs/design/engine-composed.md``).
    - It is not about evidence or signed messages.
    - If it is about the end of runs, it is termination, and the question has only one sample, and
      enough views for nodes to reject every primary.
    - If the property is about rewards, the reading ``reward_when`` is ``decided``.
    """
    if not entry.pairwise or entry.of_evidence or entry.of_signed is not None:
        return False
    if entry.when_stuck:
        has_all_views = question.views_a_sample >= question.config.conflict_after
        return is_termination(entry) and question.samples == 1 and has_all_views
    return question.readings.reward_when == "decided" or Facet.REWARDS not in entry.facets
