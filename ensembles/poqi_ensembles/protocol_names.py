"""What reports call a protocol, so that edited rules never pass for the shipped ones.

A ``protocol`` is a profile, or a :attr:`.Rules.protocol` such as ``paper with quorum=majority``.
``edits`` are places in the core, by default those that are edited now.
"""

import re
from collections.abc import Iterable

from poqi_common.core_edits import edited_rules, is_run_by, name_with_edits
from poqi_core.readings import PROFILES


def runs_an_edit(protocol: str, edits: Iterable[str] | None = None) -> bool:
    """Return whether one of the edits is in a file that this protocol runs."""
    profile, *changes = re.split(",? ", protocol)
    readings = dict(change.split("=", 1) for change in changes if "=" in change)
    agree_on = readings.get("agree_on", PROFILES[profile].agree_on if profile in PROFILES else None)
    return any(is_run_by(place, agree_on) for place in (edited_rules() if edits is None else edits))


def is_as_published(edits: Iterable[str] | None = None) -> bool:
    """Return whether the protocol with views runs none of the edits."""
    return not runs_an_edit("paper with agree_on=label", edits)


def name_published(edits: Iterable[str] | None = None) -> str:
    """Return the name of the protocol with views, within a sentence."""
    return "the published protocol" if is_as_published(edits) else "the edited protocol"


def name_poqi(protocol: str, edits: Iterable[str] | None = None) -> str:
    """Return the title of a protocol among the baselines, such as ``PoQI (edited)``."""
    return name_with_edits("PoQI", runs_an_edit(protocol, edits))


def name_profile(protocol: str, edits: Iterable[str] | None = None) -> str:
    """Return the profile of a protocol, such as ``paper (edited)``."""
    return name_with_edits(protocol.partition(" ")[0], runs_an_edit(protocol, edits))


def name_protocol(protocol: str, edits: Iterable[str] | None = None) -> str:
    """Return what :func:`name_profile` does, followed by the changed readings."""
    _, space, changes = protocol.partition(" ")
    return name_profile(protocol, edits) + space + changes
