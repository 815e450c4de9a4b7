"""Which other machines search for a check: those of an executor, or of ``--dask``."""

import sys
from collections.abc import Callable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from dataclasses import replace

from poqi.checking.question_report import QuestionReport
from poqi.checking.requests import CheckRequest, SearchSettings
from poqi.checking.saving_notes import list_stops
from poqi_checker.budget import Limits, Resource
from poqi_checker.poqi_protocol.planner.machines import Machines
from poqi_common.words import first_of


@contextmanager
def spreading(
    request: CheckRequest, limits: Limits, warn: Callable[[str], None]
) -> Iterator[Limits]:
    """Join the cluster that the request names, if any, and yield ``limits`` with its machines.

    This process then forks no workers, as a fork could inherit a lock of the client's threads.

    Raises:
        CommandError: the cluster does not answer.
    """
    settings, alone = request.search, replace(limits, workers=1)
    if request.executor is not None:
        yield replace(alone, machines=_adapt(request.executor, settings, warn))
    elif request.dask is not None:
        from poqi.checking.distributed_dask import joined

        with joined(request.dask) as executor:
            yield replace(alone, machines=_adapt(executor, settings, warn))
    else:
        yield limits


def _adapt(executor: Executor, settings: SearchSettings, warn: Callable[[str], None]) -> Machines:
    # Avoid the import: if Dask is not loaded, the executor is none of its own.
    dask = sys.modules.get("distributed")
    if dask is not None and isinstance(executor, dask.Client):
        executor = executor.get_executor()
    if dask is not None and isinstance(executor, dask.cfexecutor.ClientExecutor):
        from poqi.checking.distributed_dask import DaskMachines

        return DaskMachines(executor, settings.workers, settings.max_memory, warn)
    return Machines(executor, settings.workers, settings.max_memory)


def describe_spreading(report: QuestionReport, limits: Limits) -> list[str]:
    """Return a note if the check has ended without the named machines, or at their own limits."""
    machines, stops = limits.machines, list_stops(report)
    if not isinstance(machines, Machines):
        return []
    if machines.outside:
        return [
            "the cases were searched here, in one process, as the rules or your properties use "
            f"{first_of(machines.outside, 3)}, which can differ on a worker; read such a value "
            "once, into a constant"
        ]
    if machines.ceiling and Resource.MEMORY in stops:
        return [
            f"the memory limit of a Dask worker has left only {machines.ceiling // 1024:,} MiB to "
            "its search; start the workers with a higher --memory-limit (memory= in dask-jobqueue)"
        ]
    if machines.has_given_up and Resource.WORKER in stops:
        return [
            "one Dask worker after another has ended before it could finish a case; their logs "
            "say whether they need more memory (--memory-limit) or more time"
        ]
    if machines.has_spread or stops:
        return []
    return ["there were no cases to spread, so the check has run here, in one process"]
