"""Find the messages that can never have an effect again, so that a search can drop them.

A message is *dead* in a state of its recipient if it has no effect there, nor in any state that can
follow.  To know all those states, each process is explored alone, as if every message that is ever
sent could arrive at any time.  That covers all real runs in every network, and usually some more.

A shortest run to a safety violation delivers no dead message.  There are two exceptions:

- In a ``fifo`` network a dead message delays those behind it, and in a lossy ``once`` network it
  can fill the channel.  There a channel drops its messages only when all that it can ever carry
  are dead.
- Nothing is dropped for liveness, where delivering a dead message is a step towards a run's end.
"""

from collections import defaultdict
from collections.abc import Iterator

from poqi_checker.budget import Work, check_budget
from poqi_checker.engine.transition_table import Tables
from poqi_checker.system import ModelError
from poqi_custom.processes.guard import GuardedSystem
from poqi_custom.processes.process import Packet
from poqi_custom.processes.state import ProcessState
from poqi_custom.steps.step import HandlerSystem


class DeadMessages:
    """The dead messages in each state of each process."""

    def __init__(self, system: HandlerSystem) -> None:
        self._system = GuardedSystem(system)
        self._tables = Tables(self._system)
        self._live: list[list[int]] = []
        """For each process and state: the bit mask of the messages that are not dead."""

    def explore(self, work: Work, most: int) -> bool:
        """Explore the processes; return False if that adds more than ``most`` to ``work`` or fails.

        A process that counts its messages, for example, has no last state when it is alone.
        """
        tables, ends, known = self._tables, work.done + most, None
        try:
            for table in tables.processes:
                table.initial()
            while known != (
                now := [len(tables.messages), *(len(it.states) for it in tables.processes)]
            ):
                known = now
                for table in tables.processes:
                    for state, _ in enumerate(table.states.values):  # The list grows meanwhile.
                        check_budget()
                        if work.done > ends:
                            return False
                        table.steps(state)
        except ModelError:  # No real run may get to the mistake.
            return False
        self._live = [self._live_at(index) for index in range(len(tables.processes))]
        return True

    def _live_at(self, index: int) -> list[int]:
        table = self._tables.processes[index]
        live, sources = [0] * len(table.states), defaultdict[int, set[int]](set)
        for state in range(len(live)):
            for step in table.steps(state):
                sources[step.target].add(state)
                shown = step.outcome.shown
                if step.target != state or step.sends or (shown is not None and shown.recorded):
                    live[state] |= step.needs
        waiting = list(range(len(live)))
        while waiting:
            state = waiting.pop()
            for source in sources[state]:
                if live[state] & ~live[source]:
                    live[source] |= live[state]
                    waiting.append(source)
        return live

    def packets(self, index: int, state: ProcessState) -> Iterator[tuple[Packet, bool]]:
        """Yield ``(packet, whether it is dead)`` for all that the process at ``index`` can get."""
        table = self._tables.processes[index]
        live = self._live[index][table.number(self._system.number_of_state(state))]
        for bit, packet in enumerate(self._system.messages(self._tables.messages.values)):
            if table.process in packet.to:
                yield packet, not live >> bit & 1
