"""What the checker knows of the reason why a method does not apply, beside its words."""


class CausedByRules(str):
    """A reason that lies in a reading or in an edit, and not in the bounds of the question."""

    __slots__ = ()
