"""Warn about timers, messages and other parts of a protocol that never have an effect.

Such a part is probably a mistake.  For example, a protocol that ignores all messages may satisfy
its properties only because nothing ever happens.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence

from poqi_checker.own_protocols.mistakes.errors_in_methods import line_of_function
from poqi_checker.own_protocols.mistakes.misspelt_names import suggestion
from poqi_checker.own_protocols.process import Packet, Process, timer_methods
from poqi_checker.own_protocols.steps.names_and_values_as_text import (
    message_kind_as_text,
    value_as_text,
)
from poqi_checker.own_protocols.steps.states_and_events import START
from poqi_traces.text.lists_in_words import joined

_MOST = 4
"""Maximum number of message kinds to list in one warning."""


def idle_timers(
    kinds: Collection[type[Process]],
    effective_timers: Collection[tuple[type[Process], str]],
    *,
    is_silent: bool,
) -> Iterator[str]:
    """Yield warnings about timers without any effect, and about methods that need ``@timer``.

    ``is_silent`` is True if no message had an effect.
    """
    if (
        is_silent
        and not any(name != START for _, name in effective_timers)
        and not any(map(timer_methods, kinds))
    ):
        yield "nothing ever happens; a method that happens by itself needs @timer above it"
    for kind in kinds:
        timers = timer_methods(kind)
        for name in timers:
            if (kind, name) not in effective_timers:
                place = line_of_function(getattr(kind, name).__code__)
                yield f"the timer {kind.__name__}.{name} {place} never has an effect"
        for base in kind.__mro__[1:]:
            for name, method in vars(base).items():
                if getattr(method, "is_timer", False) and name not in timers:
                    yield (
                        f"{kind.__name__}.{name} replaces the timer {base.__name__}.{name} but "
                        "is not a timer; it needs @timer above it, too"
                    )


def ignored_messages(
    kinds: Sequence[type[Process]], sent: Collection[Packet], effective: Collection[Packet]
) -> Iterator[str]:
    """Yield a warning for each kind of message that never had an effect."""
    without_receive = dict[type[Process], str]()
    ignored, nowhere = dict[str, None](), dict[str, None]()
    known = {message_kind_as_text(packet.message) for packet in effective}
    for packet in sent:
        name = message_kind_as_text(packet.message)
        listening = [kinds[one] for one in packet.to if hasattr(kinds[one], "receive")]
        for one in packet.to:
            if kinds[one] not in listening:
                without_receive.setdefault(kinds[one], name)
        if not packet.to:
            nowhere[name] = None
        elif listening and name not in known:
            ignored[name] = None
    for kind, name in without_receive.items():
        own = [one for one in dir(kind) if not hasattr(Process, one)]
        hint = suggestion("receive", own, quoted=False)
        yield f"{kind.__name__} has no receive(self, sender, message), but gets {name}{hint}"
    for names, what in (nowhere, "sent to nobody"), (ignored, "received without any effect"):
        if names:
            first = [*names][:_MOST]
            first += [f"{len(names) - _MOST} others"] if len(names) > _MOST else []
            yield f"{joined(first)} {'are' if len(first) > 1 else 'is'} only ever {what}"


def unused_disk(kinds: Collection[type[Process]]) -> Iterator[str]:
    """Yield a warning for each class that needlessly defines ``keeps`` or ``restart``.

    Call this function only for a protocol without crashes, in which neither has an effect.
    """
    for kind in kinds:
        if kind.keeps or kind.restart is not Process.restart:
            what = "keeps" if kind.keeps else "restart"
            yield (
                f"{kind.__name__}.{what} only matters for restarts, and no process restarts; add "
                "crashes=1"
            )


def unused_records() -> Iterator[str]:
    """Yield a warning about recorded events that no property reads."""
    yield "processes record events, but no property is about them; add one to history={...}"


def container_choices(chosen: Mapping[tuple[type[Process], str], object]) -> Iterator[str]:
    """Yield a warning for each ``self.choose(several)`` that should be ``self.choose(*several)``.

    Args:
        chosen: ``(class, method name)`` -> the container that was passed as the only option.
    """
    for (kind, method), option in chosen.items():
        yield (
            f"{kind.__name__}.{method} has {value_as_text(option)} as its only choice; to choose "
            "from a list, unpack it: self.choose(*options)"
        )
