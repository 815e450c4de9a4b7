"""Steps of random runs in which a process crashes while it sends (``mid_step_crashes=True``).

Such steps are rare, so their results come from the system of a search (:mod:`.interruption`).
"""

from functools import cached_property
from itertools import count

from poqi_custom.fuzzing.handlers import Handlers, KnownState, Result
from poqi_custom.fuzzing.messages import Stimulus
from poqi_custom.network.delivery import MessageNetwork
from poqi_custom.processes.observation import AttributeTracker
from poqi_custom.processes.state import CRASH, ProcessState, has_failed
from poqi_custom.runs.run import repeat_while_learning
from poqi_custom.search.explore import ProtocolSettings
from poqi_custom.steps.step import HandlerSystem, MethodFacts, ProcessOutcome

_WORK_OF_CUT = 100
"""The units of work for each way to cut a step."""


class Cuts:
    """The results of the steps that a crash cuts short."""

    def __init__(self, handlers: Handlers, settings: ProtocolSettings) -> None:
        self._handlers = handlers
        self._settings = settings
        self._facts = MethodFacts()
        self._results: dict[tuple[KnownState, Stimulus], tuple[Result, ...]] = {}

    @cached_property
    def _tracker(self) -> AttributeTracker:
        return AttributeTracker(self._handlers.kinds)

    def results(self, local: KnownState, stimulus: Stimulus) -> tuple[Result, ...]:
        """Return a result for each branch of the event of a search that cuts this step."""
        whole = self._handlers.results(local, stimulus)
        if stimulus.timer == CRASH or not any(result.sends for result in whole):
            return ()
        if (local, stimulus) not in self._results:
            outcomes = repeat_while_learning(lambda: self._outcomes(local, stimulus))
            self._handlers.work += _WORK_OF_CUT * len(outcomes)
            # An error is found by the step that is not cut.
            if any(has_failed(outcome.state.memory) for outcome in outcomes):
                outcomes = []
            self._results[local, stimulus] = tuple(self._result(local, it) for it in outcomes)
        return self._results[local, stimulus]

    def _outcomes(self, local: KnownState, stimulus: Stimulus) -> list[ProcessOutcome]:
        process, settings = local.process, self._settings
        system = HandlerSystem(
            self._handlers.prototypes,
            self._tracker,
            self._facts,
            processes=[process],
            network=MessageNetwork(kind=settings.network),
            crashing=[process],
            restarts=settings.restarts,
            mid_step=True,
            records=bool(settings.histories.rules),
        )
        state = ProcessState(local.memory)
        if local.unsent:
            state = system.initial(process)[self._handlers.initial(process).index(local)]
        event, outcomes = stimulus.event(process)._replace(cut=True), []
        for branch in count():
            outcome = system.step(process, state, event._replace(branch=branch))
            if outcome is None:
                break
            outcomes.append(outcome)
        return outcomes

    def _result(self, local: KnownState, outcome: ProcessOutcome) -> Result:
        after = self._handlers.of_state(local.process, outcome.state)
        records = () if outcome.shown is None else outcome.shown.recorded
        return Result(after, self._handlers.sendings(after, outcome.sends), records)
