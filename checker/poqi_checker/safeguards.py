"""What a check does in addition if its rules are edited.

CI proves and tests the shipped rules, so their checks take shortcuts.  :func:`.answer.answer`
decides once which of these end, and the question passes that on to each of its cases.
``ARCHITECTURE.md`` has the table.
"""

from typing import NamedTuple, Self

from poqi_common.core_edits import edited_rules
from poqi_core.config import Config
from poqi_core.node.state import initial
from poqi_core.protocols.running_timers import added_timers

_VALIDATION_WITH_STATE = "step.py", "node/message_validity.py:reason_to_ignore"
"""The code that has a node's state at hand while a message's labels are not validated yet."""


class Safeguards(NamedTuple):
    """The safeguards of one check; the shipped rules need none.

    Attributes:
        are_rules_edited: what CI has proved and tested of the shipped rules does not count.  So the
            proofs run again, there are more random runs, searches watch what the rules read, and
            a ``holds`` gets further tests.  For the published protocol, no search takes a shortcut
            unless the user asks for it.
        has_other_timers: ``timers()`` is edited, so what knows only the shipped ones steps aside.
        has_other_validation: whether a message is well-formed may depend on the node's state.
    """

    are_rules_edited: bool = False
    has_other_timers: bool = False
    has_other_validation: bool = False

    @classmethod
    def of(cls, config: Config) -> Self:
        """Return the safeguards for the rules that the protocol of ``config`` now has in memory."""
        if not (edits := edited_rules(config.readings.agree_on)):
            return cls()
        return cls(
            are_rules_edited=True,
            has_other_timers=any(map(_is_of_timers, edits)) or _begins_with_added_timer(config),
            has_other_validation=any(edit.startswith(_VALIDATION_WITH_STATE) for edit in edits),
        )


def _is_of_timers(edit: str) -> bool:
    return edit.endswith(":timers") or "running_timers" in edit


def _begins_with_added_timer(config: Config) -> bool:
    """Return whether a field of ``Timers`` has a timer as its default."""
    try:
        return not config.has_broadcast and bool(added_timers(config, initial(config, 0)))
    except Exception:  # The first run raises this again, and reports it as the edit's error.
        return True
