"""Options removed since earlier releases, with the values that always apply now.

A run that was recorded with another value cannot be replayed, but it can still be shown.
"""

from collections.abc import Mapping

from poqi_core.version import __version__

REMOVED_READINGS: Mapping[str, str] = {
    "commit_to": "all",
    "prepare_once": "yes",
    "first_preprepare_only": "yes",
    "prepare_needs_preprepare": "yes",
    "latch": "yes",
    "late_messages": "no",
    "wrong_view": "ignore",
    "predictions_to": "primary",
    "reward": "accumulate",
    "q": "1",
    "reward_start": "1",
    "combine": "average",
    "tie": "lowest",
    "expert_label": "heard",
    "evidence_size": "N-f",
    "evidence_distinct": "yes",
    "absent": "silent",
    "ballot_leader": "rotates",
    "lock_proof": "yes",
    "ballot_changes": "quorum",
    "commit_late": "no",
    "decision_proof": "yes",
    "broadcast_rounds": "f+1",
    "broadcast_signatures": "growing",
    "relay_second": "yes",
}
"""Removed ``--reading`` option -> the value that PoQI now always uses."""

REMOVED_FROM_LITERAL: Mapping[str, str] = {
    "commit_to": "primary",
    "prepare_once": "no",
    "first_preprepare_only": "no",
    "prepare_needs_preprepare": "no",
    "latch": "no",
    "wrong_view": "vote",
    "predictions_to": "all",
    "reward": "assign",
    "reward_start": "0",
    "tie": "free",
    "expert_label": "told",
}
"""The values that removed options had in the profile ``literal``.

Only values that differ from :data:`REMOVED_READINGS` are listed.
"""

RENAMED_ANSWERS: Mapping[tuple[str, str], str] = {
    ("collect", "own"): "1",
    ("support", "f+1-absent"): "f+1",
}
"""``(reading, old value)`` -> new value, for renamed values of ``--reading`` options.

For example, ``collect=own`` is now called ``collect=1``.
"""

# ``loop`` is the step at which the cycle of a lasso begins.
NOT_READINGS = frozenset({"profile", "network", "fault", "partition", "property", "loop"})
"""The settings in ``Trace.unknown_settings`` that are not ``--reading`` options."""


def unknown_settings_error(unknown: Mapping[str, str]) -> str:
    """Return the error message for a run with settings that this version of PoQI does not have."""
    named = " and ".join(f"{name}={value}" for name, value in unknown.items())
    return f"PoQI {__version__} does not have {named}"
