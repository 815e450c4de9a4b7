"""Methods that run on the unchanged rules.  A process has one core, so they get a second one.

Only ``poqi_core`` differs there: the answers, the attacks and the simulation are this process's.
"""

import os
import pickle
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping
from concurrent.futures import BrokenExecutor
from functools import partial
from pathlib import Path
from typing import NamedTuple, cast

from poqi.checking.loading import list_modules_of_files
from poqi.comparing.unchanged_rules import (
    CORE,
    describe_unfit_core,
    extract_unchanged_core,
    name_unchanged_rules,
)
from poqi.experimenting.certify_commands import CertifyCommands
from poqi.experimenting.running import CoreResults, check_protocol, run_methods
from poqi.experimenting.same_state import GeneratorStates, Probe, compare_probes, probe_user_code
from poqi_common.arguments import spell_argument
from poqi_common.core_edits import edited_rules, have_same_rules
from poqi_common.errors import IN_COMMAND, CommandError, Exit
from poqi_common.progress import environment_of_part
from poqi_common.public_calls import public_call
from poqi_common.words import first_of
from poqi_core.version import __version__
from poqi_ensembles.experiments.design import Design, Titled, methods_of
from poqi_ensembles.experiments.inside import RuleInside
from poqi_ensembles.experiments.methods import (
    AnyMethod,
    Ensemble,
    InsideMethod,
    ProtocolMethod,
    find_protocol,
)
from poqi_runner.errors import DataError, writing

_WORKER = Path(__file__).with_name("other_core_worker.py")

_CANNOT_BE_SENT = (
    "the unchanged rules run in another process, to which your rule or attack cannot be sent"
)


class _Job(NamedTuple):
    """What the second process gets; nothing in it is an object of the first one's core.

    Attributes:
        user_code: the pickled design without its methods, and these as the user has written them.
            It is loaded apart, so that its failure is not taken for one of the core.
        probes: what that code returns in the first process.
        origin: where that core is from.
        is_as_users: True if its files are the user's.  They are then of use only if the user has
            edited the rules in memory, or not at all.
        has_users_edits: True if the first process runs edited rules.
    """

    ensemble: Ensemble
    user_code: bytes
    probes: Mapping[str, Probe]
    generators: GeneratorStates
    store: Path | None
    workers: int
    commands: CertifyCommands
    is_in_command: bool
    origin: str
    is_as_users: bool
    has_users_edits: bool


def run_on_unchanged_rules(
    ensemble: Ensemble,
    design: Design,
    store: Path | None,
    workers: int,
    warn: Callable[[str], object],
    commands: CertifyCommands,
    *,
    named: str | None,
    scratch: Path,
) -> CoreResults:
    """Do what :func:`.run_methods` does, on the commit or folder that is ``named``.

    Both processes exchange files in the folder ``scratch``.

    Raises:
        CommandError: there are no such rules, or this release cannot run them.
        DataError: a user's code fails or lacks its state there, or a run cannot be stored.
    """
    with extract_unchanged_core(named) as folder:
        core, origin = folder / CORE.name, name_unchanged_rules(named)
        # The copy comes first, so that the code is probed in the same state in both processes.
        state = _pickle_user_code(design), probe_user_code(ensemble, design), GeneratorStates.read()
        about_core = origin, have_same_rules(core, CORE), bool(edited_rules())
        job = _Job(ensemble, *state, store, workers, commands, IN_COMMAND.get(), *about_core)
        with writing(scratch / "job"), (scratch / "job").open("wb") as stream:
            pickle.dump(partial(_serve, job), stream)
        outcome = _call_worker(folder, scratch / "job", scratch / "outcome")
        if isinstance(outcome, str):
            raise CommandError(
                f"{describe_unfit_core(origin, core, outcome)}; give {spell_argument('unchanged')} "
                f"a commit or a copy of poqi_core from PoQI {__version__}"
            )
    if isinstance(outcome, Exception):
        raise outcome
    results, warnings = cast("tuple[CoreResults, list[str]]", outcome)
    for warning in warnings:
        warn(warning)
    notes = [f"unchanged: the rules of {origin}.", *results.certified.notes]
    if any("\n" in note for note in notes):
        notes[0] += " A command for one of their certificates must run on these rules."
    return results._replace(certified=results.certified._replace(notes=notes))


def _as_written(method: AnyMethod) -> Titled:
    if isinstance(method, InsideMethod):
        return Titled(method.title, RuleInside(method.protocol.unchanged, method.function))
    assert isinstance(method, ProtocolMethod)
    return Titled(method.title, method.unchanged)


def _pickle_user_code(design: Design) -> bytes:
    """Pickle the design, with the code of the functions that the other process cannot import.

    Raises:
        DataError: a function or an attack cannot be copied.
    """
    import cloudpickle  # Lazy import: only these methods need it.

    methods = [*map(_as_written, design.methods)]
    modules = list_modules_of_files()
    for module in modules:
        cloudpickle.register_pickle_by_value(module)
    try:
        return bytes(cloudpickle.dumps((design._replace(methods=()), methods)))
    except MemoryError:
        raise
    except Exception as error:  # It is any object, and can raise anything.
        raise DataError(
            f"{_CANNOT_BE_SENT} ({error}); let it open files and connections when it is called"
        ) from None
    finally:
        for module in modules:
            cloudpickle.unregister_pickle_by_value(module)


def _load_user_code(pickled: bytes) -> Design:
    try:
        design, methods = pickle.loads(pickled)
    except MemoryError:
        raise
    except (Exception, SystemExit) as error:  # Loading imports the user's modules.
        raise DataError(
            f"{_CANNOT_BE_SENT}: loading it there raises {type(error).__name__}: {error}; keep it "
            "and its helpers in one file, or in modules that can be imported by their names"
        ) from None
    return cast("Design", design)._replace(methods=methods_of(methods))


def _call_worker(folder: Path, job: Path, outcome: Path) -> object:
    """Return the result of :func:`_serve`, or the text of an exception that it did not expect."""
    path = [str(folder), *(str(Path(entry).absolute()) for entry in sys.path)]
    environment = {**environment_of_part(), "PYTHONPATH": os.pathsep.join(path)}
    # With -P, Python imports nothing from beside the worker's file.
    command = [sys.executable, "-P", str(_WORKER), str(job), str(outcome)]
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE) as worker:
        status = worker.wait()  # The worker ends when its input is closed, as after Ctrl-C.
    if status == Exit.INTERRUPTED:
        raise KeyboardInterrupt
    if status or not outcome.exists():
        raise CommandError(
            f"the process for the unchanged rules {_describe_end(status)}", Exit.FAILED
        )
    return pickle.loads(outcome.read_bytes())


def _describe_end(status: int) -> str:
    if status >= 0:
        return f"has ended with status {status} and no result; does your rule or attack exit?"
    if signal.Signals(-status).name != "SIGKILL":
        return f"was ended by {signal.Signals(-status).name}"
    return f"was killed, perhaps for lack of memory; lower {spell_argument('workers')} to use less"


@public_call()
def _serve(job: _Job) -> tuple[CoreResults, list[str]] | Exception:
    """Return the results and the warnings, or an error of which the core is not the cause."""
    IN_COMMAND.set(job.is_in_command)
    if job.is_as_users and (edits := edited_rules()):
        return CommandError(
            f"the unchanged rules would be those of {job.origin}, which has all your edits "
            f"({first_of(edits, 2)}); give {spell_argument('unchanged')} an earlier commit, or a "
            "copy of poqi_core from before your edit"
        )
    warnings: list[str] = []
    try:
        design = _load_user_code(job.user_code)
        for protocol in filter(None, map(find_protocol, design.methods)):
            check_protocol(protocol, job.ensemble)
        job.generators.restore()
        probes = probe_user_code(job.ensemble, design)
        is_same_core = job.is_as_users and not job.has_users_edits
        warnings += compare_probes(job.probes, probes, is_same_core=is_same_core)
        settings = job.store, job.workers, warnings.append, job.commands
        return run_methods(job.ensemble, design, *settings), warnings
    except (DataError, CommandError, MemoryError, OSError, BrokenExecutor) as error:
        return error
    except Exception as error:
        if edited_rules():
            raise  # The first process blames this core.
        return error
