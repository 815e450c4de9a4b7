"""Endless messages keep the timer of a sleeper waiting."""

from poqi import Process, Protocol, timer


class Sleeper(Process):
    def start(self):
        self.is_awake = False

    @timer
    def wakes(self):
        self.is_awake = True


class Echo(Process):
    def start(self):
        self.send(self.me, "again")

    def receive(self, sender, message):
        self.send(self.me, "again")


protocol = Protocol(
    [Sleeper, Echo],
    in_the_end={"awake": lambda all: all[0].is_awake},
    network="fifo",
    synchronous=True,
)
