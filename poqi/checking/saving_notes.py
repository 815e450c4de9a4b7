"""What an answer says about ``--save``: how many cases it has found, or that the option exists."""

from collections.abc import Iterator
from concurrent.futures import BrokenExecutor
from contextlib import contextmanager

from poqi.checking.question_report import QuestionReport
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.results.saved_cases import CaseFolder
from poqi_common.arguments import spell_either
from poqi_common.words import counted

LONG_SEARCH = 60.0
"""The seconds from which it is worth saying that the cases of a search could have been kept."""

_NO_STOP = None, Resource.PROPERTIES, Resource.CASES, Resource.TURN
"""The ends of a check after which a second one would get no further."""

_NO_LIMIT = {Resource.CTRL_C, Resource.WORKER}
"""The stops that a second check need not meet again."""


def list_stops(report: QuestionReport) -> set[Resource | None]:
    """Return what has ended the searches of a check before their time."""
    return {report.scope.answer.exhausted}.difference(_NO_STOP)


def _promise_progress() -> str:
    return f"the same {spell_either(command='command', call='call')} goes on from there"


@contextmanager
def noting_saved_cases(folder: CaseFolder | None) -> Iterator[None]:
    """Let the error for a killed worker of a proof or of random runs say what is saved."""
    try:
        yield
    except BrokenExecutor as error:
        if folder is not None and (folder.found or folder.added) and not folder.unsaved:
            error.add_note(f"the finished cases are in {folder.path}, and {_promise_progress()}")
        raise


def describe_saving(report: QuestionReport, folder: CaseFolder | None) -> list[str]:
    """Return the notes for a check with this ``folder``, or for a long one without any."""
    stops = list_stops(report)
    if folder is not None and folder.obstacle is not None:
        return [folder.obstacle]
    if folder is not None:
        note = (
            f"found {counted(folder.found, 'finished case')} in {folder.path}, and saved "
            f"{folder.added:,} more"
        )
        if folder.unsaved:
            note += f"; {counted(folder.unsaved, 'finished case')} could not be saved"
        elif stops and (folder.added or (folder.found and stops <= _NO_LIMIT)):
            note += f"; {_promise_progress()}"
        return [note] if folder.restart is None else [folder.restart, note]
    if stops and report.scope.answer.seconds_in_cases > LONG_SEARCH:
        option = spell_either(command="--save FOLDER", call="save='FOLDER'")
        return [f"with {option}, a check keeps its finished cases, and can be resumed"]
    return []
