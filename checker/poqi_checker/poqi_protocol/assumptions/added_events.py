"""Find an event that an edit has added, and that no search lets happen."""

from typing import get_args

from poqi_checker.instance import Instance
from poqi_core.messages.events import Crash, Event, NextSample, Received, Sample, Timer

FILLED: dict[type, tuple[str, ...]] = {
    Sample: ("index", "prediction"),
    Received: ("sender", "message"),
}
"""The events that the searches build, with the fields that they fill; any other is open."""


def find_omitted_event(bounds: Instance) -> str | None:
    """Name an added type of event; None if there is none."""
    known = *FILLED, NextSample, Crash, *get_args(Timer)
    for form in get_args(Event):
        if form not in known:
            return (
                f"the searches do not know the event {form.__name__}; make it a Message or a Timer"
            )
    return None
