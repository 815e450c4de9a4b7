"""A copy of the core with the declarations that an edit needs to add a timer or a field.

No rule starts the timer or reads a field, so the copy behaves as the shipped rules do.  Honest
nodes send a value that is not the default, so a liar that keeps to the defaults is easily told.
"""

from pathlib import Path
from typing import NamedTuple

from tests.changed_cores import copy_with, edit_file


class AddedField(NamedTuple):
    """The code of a field's type and default, of what nodes send, and of what none sends."""

    hint: str
    default: str
    sent: str
    rare: str


FIELDS = {
    "flag": AddedField("bool", "False", "True", "False"),
    "phase": AddedField("Literal[1, 2, 3]", "1", "2", "3"),
    "stage": AddedField("Stage", "Stage.FIRST", "Stage.SECOND", "Stage.THIRD"),
    "count": AddedField("int", "0", "2", "7"),
}
"""The fields that each of the :data:`MESSAGES` gets."""

MESSAGES = {
    "PrePrepare": "def propose_if_primary",
    "NodePrediction": "def on_preprepare",
    "ViewChange": "def _vote_against_primary",
    "Prepare": "def _prepare(",
    "Commit": "def _commit(",
}
"""Type of message -> the function that builds it."""

_STAGE = """\
from enum import Enum
from typing import Literal

Stage = Enum("Stage", "FIRST SECOND THIRD", module=__name__)

"""
_TIMER = """\
@dataclass(frozen=True, slots=True)
class GraceOver:
    view: int


"""
_DISPATCH = """\
    match event:
        case GraceOver(view):
            reason = _misplaced(node.state, view) or on_grace_over(node)
"""
_RULE = """\
def on_grace_over(node):
    if node.log.is_grace_over:
        return Reason.DUPLICATE
    return Reason.NOT_BINDING


"""


def copy_with_added_parts(folder: Path) -> None:
    """Put a copy of ``poqi_core`` into ``folder`` that has an unused timer and unread fields."""
    declared = "".join(f"    {name}: {one.hint} = {one.default}\n" for name, one in FIELDS.items())
    last = "metadata=OPTIONAL)\n"
    copy_with(
        folder,
        "messages/message_types.py",
        ("import", "UNNAMED = ", f"{_STAGE}UNNAMED = "),
        *((f"class {form}:", last, last + declared) for form in MESSAGES),
    )
    edit_file(
        folder,
        "messages/events.py",
        ("class Crash", "Timer: TypeAlias = ", f"{_TIMER}Timer: TypeAlias = GraceOver | "),
        ("class Timers", " = None\n", " = None\n    grace: Timer | None = None\n"),
    )
    flag = "    is_grace_over: bool = False\n\n\nclass Conflict("
    edit_file(folder, "node/state.py", ("class ViewLog", "\n\nclass Conflict(", flag))
    sent = ", ".join(f"{name}={one.sent}" for name, one in FIELDS.items())
    edit_file(
        folder,
        "protocols/published.py",
        ("import", "import CollectionClosed, ", "import CollectionClosed, GraceOver, "),
        ("import", "    ViewChange,\n", "    Stage,\n    ViewChange,\n"),
        ("def on_timer", "    match event:\n", _DISPATCH),
        ("def on_timer", "def timers(", f"{_RULE}def timers("),
        *(
            (f"{function}", end, f"{end[:-1]}, {sent})")
            for form, function in MESSAGES.items()
            for end in ["sample=sample)" if form == "ViewChange" else "_named_sample(node))"]
        ),
    )
