"""Enumerate the choices of crashing and lying processes in a custom protocol."""

from collections.abc import Callable, Iterator
from itertools import combinations
from typing import NamedTuple

from poqi_checker.system import ModelError


class Faults(NamedTuple):
    """The processes that can crash, and the processes that can lie, by number."""

    crashing: tuple[int, ...] = ()
    lying: tuple[int, ...] = ()

    def told(self, name: Callable[[int], str]) -> str:
        """Describe the faults, such as "voter 0 can crash"; ``name`` gives a process's name."""
        kinds = (self.crashing, "can crash"), (self.lying, "can lie")
        return ", ".join(f"{name(one)} {fault}" for faulty, fault in kinds for one in faulty)


def check_faults(processes: int, crashes: int, liars: int, *, restarts: bool) -> None:
    """Validate the numbers of crashing and lying processes.

    Raises:
        ModelError: a number is out of range, or ``restarts`` is False without any crashes.
    """
    if not restarts and not crashes:
        raise ModelError("restarts=False has no effect without crashes; add crashes=1")
    if not 0 <= crashes + liars <= processes or min(crashes, liars) < 0:
        raise ModelError(
            f"crashes={crashes} and liars={liars} are not possible with {processes} processes; "
            f"each must be at least 0, and their sum at most {processes}"
        )


def check_lies(lies: str) -> None:
    """Validate the argument ``lies`` of a protocol.

    Raises:
        ModelError: there are no such lies.
    """
    if lies not in ("auto", "assembled", "whole"):
        raise ModelError(f"there are no lies {lies!r}; choose auto or assembled or whole")


def every_choice(processes: int, crashes: int, liars: int) -> Iterator[Faults]:
    """Yield each choice of ``crashes`` crashing processes and up to ``liars`` lying processes."""
    everybody = range(processes)
    # Choices with fewer liars are needed too: properties see only honest processes, and some
    # violations involve every process.
    for number in range(liars, -1, -1):
        for lying in combinations(everybody, number):
            honest = [one for one in everybody if one not in lying]
            for crashing in combinations(honest, min(crashes, len(honest))):
                yield Faults(crashing, lying)
