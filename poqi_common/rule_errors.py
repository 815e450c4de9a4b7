"""Say where an edited rule has raised an exception, and at which event."""

import sys
from itertools import takewhile
from pathlib import Path
from traceback import walk_tb
from types import FrameType

from poqi_common.core_edits import edited_rules, read_shipped_digests

_CORE = "poqi_core"
_PROTOCOLS = f"{_CORE}.protocols."
_OPENING = "a rule raises "


def describe_rule_error(error: BaseException) -> str:
    """Name ``error``, the innermost edited line on its way, and the event of its step, if any."""
    frames = _list_frames(error)
    edited = [one for one in frames if _is_edited(one[0])]
    # Code outside the core that a rule calls is the user's, too.
    frame, line = edited[-1] if edited and _package_of(frames[-1][0]) == _CORE else frames[-1]
    text = f"{_OPENING}{error!r} ({Path(frame.f_code.co_filename).name}, line {line})"
    values = frames[0][0].f_locals if _is_step(frames[0][0]) else {}
    if "event" in values and hasattr(values.get("state"), "node"):
        text += f" when node {values['state'].node} gets {values['event']}"
    return text


def blame_edit(error: BaseException) -> str | None:
    """Describe ``error`` if an edit of the rules has caused it; None if not.

    The error keeps that text as a note, which also survives the way from a worker process.
    """
    for note in getattr(error, "__notes__", ()):
        if isinstance(note, str) and note.startswith(_OPENING):
            return note
    if not isinstance(error, Exception) or isinstance(error, MemoryError):
        return None
    text: str | None = None
    if isinstance(error, SyntaxError) and _CORE in Path(error.filename or "").parts:
        place = f"{Path(error.filename or '').name}, line {error.lineno}"
        text = f"{_OPENING}{type(error).__name__}({error.msg!r}) ({place})"
    elif isinstance(error, RuntimeError) and isinstance(error.__cause__, StopIteration):
        text = blame_edit(error.__cause__)  # Python replaces it when it leaves a generator.
    elif _is_from_rules(error):
        text = describe_rule_error(error)
    if text is not None:
        error.add_note(text)
    return text


def _is_from_rules(error: Exception) -> bool:
    frames = [frame for frame, _ in _list_frames(error)]
    if not frames or _is_ours(frames[-1]):  # The checker's stand-ins also run below ``step``.
        return False
    if _is_step(frames[0]):
        return bool(edited_rules())
    if type(error).__module__.partition(".")[0] == _CORE:  # Such as its refusal of an option.
        return False
    below_ours = takewhile(lambda frame: not _is_ours(frame), reversed(frames))
    in_core = [frame for frame in below_ours if _package_of(frame) == _CORE]
    # A protocol's unedited function can fail on an edited constant, or call a replaced function.
    if any(frame.f_globals["__name__"].startswith(_PROTOCOLS) for frame in in_core):
        return bool(edited_rules())
    return bool(in_core) and any(map(_is_edited, frames))


def _is_ours(frame: FrameType) -> bool:
    """Return whether a frame runs a part of PoQI other than the core."""
    return _package_of(frame).startswith("poqi") and _package_of(frame) != _CORE


def _list_frames(error: BaseException) -> list[tuple[FrameType, int]]:
    """Return the frames outside Python's library, with their lines; from ``step`` on, if it ran."""
    walked = walk_tb(error.__traceback__)
    frames = [one for one in walked if _package_of(one[0]) not in sys.stdlib_module_names]
    steps = (place for place, (frame, _) in enumerate(frames) if _is_step(frame))
    return frames[next(steps, 0) :]


def _package_of(frame: FrameType) -> str:
    if frame.f_code.co_filename == "<string>" and frame.f_code.co_name.startswith("__"):
        return "dataclasses"  # A generated method of a record.
    package = str(frame.f_globals.get("__name__")).partition(".")[0]
    return "collections" if package.startswith("namedtuple_") else package


def _is_step(frame: FrameType) -> bool:
    return (frame.f_globals.get("__name__"), frame.f_code.co_name) == (f"{_CORE}.step", "step")


def _is_edited(frame: FrameType) -> bool:
    """Return whether a frame runs an edited or added part of the core."""
    if _package_of(frame) != _CORE:
        return False
    file = frame.f_globals["__name__"].removeprefix(f"{_CORE}.").replace(".", "/") + ".py"
    name = frame.f_code.co_qualname.partition(".<locals>")[0]
    is_added = file not in read_shipped_digests() and "__path__" not in frame.f_globals
    return is_added or (file if name == "<module>" else f"{file}:{name}") in edited_rules()
