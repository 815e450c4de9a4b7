"""What the copies of a check could not follow, such as a change of a part of a ``Rebuilt``.

The search goes on, since a counterexample is replayed on live objects anyway.  But no verdict that
rests on all runs is given (:mod:`.repetition`).
"""

BLIND_SPOTS: dict[str, None] = {}
"""A note for each, with what to do about it; a check begins by clearing them."""


def note_blind_spot(note: str) -> None:
    """Add a note, unless it is there already."""
    BLIND_SPOTS[note] = None
