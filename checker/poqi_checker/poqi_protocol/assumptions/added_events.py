"""Find an event that an edit has added, and that no search lets happen."""

from dataclasses import fields
from typing import get_args

from poqi_checker.instance import Instance
from poqi_core.messages.events import Crash, Event, NextSample, Received, Sample, Timer

_FILLED = {Sample: ("index", "prediction"), Received: ("sender", "message")}
"""The events that the searches build, with the fields that they fill."""


def find_omitted_event(bounds: Instance) -> str | None:
    """Name an added type of event, or an added field of one; None if there is none."""
    for form, filled in _FILLED.items():
        for field in fields(form):
            if field.name not in filled:
                return f"the searches give {form.__name__}.{field.name} only its default"
    known = *_FILLED, NextSample, Crash, *get_args(Timer)
    for form in get_args(Event):
        if form not in known:
            return (
                f"the searches do not know the event {form.__name__}; make it a Message or a Timer"
            )
    return None
