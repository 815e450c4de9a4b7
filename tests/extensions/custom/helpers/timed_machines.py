"""A synchronous protocol of one process, written as a table of its states.

``a:tB,uz B:ma`` says that in the state a, the timer t leads to B and the timer u to z, and that in
B, the message m leads to a.  A request is r.  The first state is a, and the goal is z.  In a state
with a capital letter, the message is on its way, so timers wait.
"""

from poqi import Process, Protocol, timer
from poqi_checker.system import ProcessDelivery
from poqi_custom.runs.run import RunSetup, SingleRun

GOAL = {"goal": lambda all: all[0].at == "z"}
_WORDS = {"t": "ticks", "u": "unwinds", "r": "requests", "m": "receives"}


def machine(table: str, **settings: object) -> Protocol:
    """Return the protocol of ``table``; by default, it must get to its goal."""
    rows = (row.split(":") for row in table.split())
    steps = {(state, event): target for state, moves in rows for event, target in moves.split(",")}

    class Machine(Process):
        def start(self):
            self.at = "a"

        def follows(self, event):
            if target := steps.get((self.at, event)):
                if target.isupper() and (self.at.islower() or event == "m"):
                    self.send(self.me, "m")
                self.at = target

        @timer
        def ticks(self):
            self.follows("t")

        @timer
        def unwinds(self):
            self.follows("u")

        @timer(request=True)
        def requests(self):
            self.follows("r")

        def receive(self, sender, message):
            self.follows("m")

    options = {"network": "fifo", "synchronous": True, "in_the_end": GOAL}
    return Protocol([Machine], **options | settings)


def begun(setup: RunSetup) -> SingleRun:
    """Return a run without steps."""
    return SingleRun(setup, setup.system.initial(0))


def take(run: SingleRun, events: str) -> list[ProcessDelivery]:
    """Take the steps with these letters, and return them."""
    taken = []
    for event in events:
        (step,) = (step for step in run.next_steps() if _WORDS[event] in run.describe(step).what)
        assert run.take(step)
        taken.append(step)
    return taken
