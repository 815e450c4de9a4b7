"""Notes on the requests that a verdict on liveness rests on.

Weak fairness lets each timer run again and again, also one that stands for a user's request.  A
protocol that gets on only if its users keep asking then satisfies its liveness properties.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping

from poqi_checker.verdict import Verdict
from poqi_common.words import joined
from poqi_custom.processes.process import Process, is_optional, is_timeout, timer_methods

_DECLARATION = "@timer(request=True, optional=True)"


def requests_of(kinds: Iterable[type[Process]], *, optional: bool) -> list[str]:
    """Return the requests that may never come, or the others, such as ``Client.writes``."""
    return [
        f"{kind.__name__}.{name}"
        for kind in kinds
        for name in timer_methods(kind)
        if not is_timeout(kind, name) and is_optional(kind, name) == optional
    ]


def assumed_requests(requests: Collection[str], without: Mapping[str, Verdict]) -> Iterator[str]:
    """Yield the notes on the properties that hold if the ``requests`` come.

    ``without`` has the verdict on each of these properties if no request need come.
    """
    methods = "that method" if len(requests) == 1 else "these methods"
    advice = f"to check without that assumption, write {_DECLARATION} above {methods}"
    if names := [repr(name) for name in without if without[name] is Verdict.VIOLATED]:
        yield (
            f"{joined(names)} {'holds' if len(names) == 1 else 'hold'} only because the request "
            f"{' or '.join(requests)} is assumed to come; {advice}"
        )
    if names := [repr(name) for name in without if without[name] is Verdict.UNDETERMINED]:
        yield (
            f"the verdict on {joined(names)} assumes that the request "
            f"{' and the request '.join(requests)} will come; {advice}"
        )


def optional_requests(requests: Collection[str]) -> Iterator[str]:
    """Yield a note for a violation of liveness, whose run may leave out these ``requests``."""
    if requests:
        yield f"a run can end, or go on forever, without the optional {joined(list(requests))}"
