"""Enumerate the choices of crashing and lying processes in a custom protocol."""

from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import combinations
from typing import NamedTuple, cast

from poqi_checker.system import ModelError
from poqi_common.words import counted
from poqi_custom.processes.process import Process


class Faults(NamedTuple):
    """The processes that can crash, and the processes that can lie, by number.

    Attributes:
        mid_step: whether a crash can interrupt a step (:mod:`.interruption`).
    """

    crashing: tuple[int, ...] = ()
    lying: tuple[int, ...] = ()
    mid_step: bool = False

    def told(self, name: Callable[[int], str]) -> str:
        """Describe the faults, such as "voter 0 can crash"; ``name`` gives a process's name."""
        kinds = (self.crashing, "can crash"), (self.lying, "can lie")
        return ", ".join(f"{name(one)} {fault}" for faulty, fault in kinds for one in faulty)


def check_faults(
    processes: int, crashes: int, liars: int, *, restarts: bool, mid_step: bool
) -> None:
    """Validate the numbers of crashing and lying processes.

    Raises:
        ModelError: a number is out of range, or a kind of crashes is given without any crashes.
    """
    if not restarts and not crashes:
        raise ModelError("restarts=False has no effect without crashes; add crashes=1")
    if mid_step and not crashes:
        raise ModelError("mid_step_crashes=True has no effect without crashes; add crashes=1")
    if not 0 <= crashes + liars <= processes or min(crashes, liars) < 0:
        raise ModelError(
            f"crashes={crashes} and liars={liars} are not possible with "
            f"{counted(processes, 'process')}; each must be at least 0, and their sum at most "
            f"{processes}"
        )


def check_lies(lies: str) -> None:
    """Validate the argument ``lies`` of a protocol.

    Raises:
        ModelError: there are no such lies.
    """
    if lies not in ("auto", "assembled", "whole"):
        raise ModelError(f"there are no lies {lies!r}; choose auto or assembled or whole")


def possible_liars(prototypes: Sequence[Process], liars: int, may_lie: object) -> tuple[int, ...]:
    """Return the numbers of the processes that the argument ``may_lie`` of a protocol names.

    Raises:
        ModelError: ``may_lie`` does not name classes of the protocol with enough processes.
    """
    if may_lie is None:
        return tuple(range(len(prototypes)))
    if not liars:
        raise ModelError("may_lie has no effect without liars; add liars=1")
    is_several = isinstance(may_lie, list | tuple | set | frozenset)
    numbers = set[int]()
    for kind in cast("Collection[object]", may_lie) if is_several else [may_lie]:
        if not isinstance(kind, type):
            example = type(prototypes[0]).__name__
            raise ModelError(f"may_lie takes classes, not {kind!r}; write may_lie=[{example}]")
        its = [number for number, one in enumerate(prototypes) if isinstance(one, kind)]
        if not its:
            raise ModelError(f"may_lie names {kind.__name__}, but no process has that class")
        numbers.update(its)
    if len(numbers) < liars:
        raise ModelError(
            f"liars={liars} is not possible, as may_lie names {len(numbers)} of the processes"
        )
    return tuple(sorted(numbers))


def every_choice(
    processes: int, crashes: int, liars: int, *, may_lie: Sequence[int], mid_step: bool
) -> Iterator[Faults]:
    """Yield each choice of ``crashes`` crashing processes and up to ``liars`` of ``may_lie``."""
    everybody = range(processes)
    # Choices with fewer liars are needed too: properties see only honest processes, and some
    # violations involve every process.
    for number in range(liars, -1, -1):
        for lying in combinations(may_lie, number):
            honest = [one for one in everybody if one not in lying]
            for crashing in combinations(honest, min(crashes, len(honest))):
                yield Faults(crashing, lying, mid_step)
