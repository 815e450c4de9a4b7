"""Evaluate the properties of a protocol in random runs, with the observers of a search."""

from collections.abc import Callable, Iterator, Sequence

from poqi_custom.fuzzing.handlers import Handlers, View
from poqi_custom.processes.observation import Seen
from poqi_custom.processes.process import Process
from poqi_custom.properties.liveness import LivenessProperty
from poqi_custom.properties.refinement import Refinement
from poqi_custom.properties.safety import Condition, ConditionObserver, Conditions
from poqi_custom.search.explore import ProtocolSettings
from poqi_custom.search.transit_and_history import TransitAndHistoryRules

WORK_OF_JUDGING = 60
"""The units of work for the properties in a state that looks new to them."""


class Judge:
    """The properties, for one set of honest processes.

    Attributes:
        liveness: the liveness properties by name.
        history: the rules of ``history`` and ``refines``; None if there are none.
    """

    def __init__(
        self, handlers: Handlers, conditions: Conditions[Process], settings: ProtocolSettings
    ) -> None:
        self._handlers = handlers
        self._observer = ConditionObserver(handlers.tracker, conditions.never)
        self._broken: dict[tuple[View, ...], Sequence[str]] = {}
        self.liveness = dict(self._liveness(conditions))
        self.history: TransitAndHistoryRules | None = None
        if settings.history_properties:
            abstract = settings.abstraction
            refinement = None if abstract is None else Refinement(abstract, self._observer, {})
            self.history = TransitAndHistoryRules(
                settings.network, settings.histories, {}, refinement
            )

    def _liveness(
        self, conditions: Conditions[Process]
    ) -> Iterator[tuple[str, LivenessProperty[Seen]]]:
        def test(name: str, condition: Condition[Process]) -> Callable[[Sequence[Seen]], bool]:
            return lambda seen: self._observer.is_true(name, condition, seen)

        for name, effect in conditions.in_the_end.items():
            yield name, LivenessProperty(None, test(name, effect))
        for name, effect in conditions.settles.items():
            yield name, LivenessProperty(None, test(name, effect), settles=True)
        for name, (cause, effect) in conditions.leads_to.items():
            yield name, LivenessProperty(test(name, cause), test(name, effect))

    def broken(self, views: tuple[View, ...]) -> Sequence[str]:
        """Return the ``never`` properties that are violated if the honest processes look so."""
        names = self._broken.get(views)
        if names is None:
            self._handlers.work += WORK_OF_JUDGING
            seen = [view.seen for view in views]
            names = self._broken[views] = self._observer.broken(seen, stuck=False)
        return names
