"""Members of a class that only watch the member whose place they take.

The checker puts them into the core's messages while it searches.  They are no edit of the core, so
whoever describes a class looks through them.
"""


class WatchingMember:
    """A descriptor that behaves as ``original`` does."""

    __slots__ = ("original",)

    def __init__(self, original: object) -> None:
        self.original = original


def unwatched_member(member: object) -> object:
    """Return ``member``, or the one whose place it has taken."""
    return member.original if issubclass(type(member), WatchingMember) else member  # type: ignore[attr-defined]


def members_of(cls: type) -> dict[str, object]:
    """Return a copy of ``vars(cls)``, as it is while nobody watches."""
    # Python adds members when another thread pickles a record, or asks for its hints.
    return {name: unwatched_member(member) for name, member in vars(cls).copy().items()}
