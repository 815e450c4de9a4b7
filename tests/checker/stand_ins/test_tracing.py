"""A block reports the same calls and lines as under ``sys.settrace``, but for exempt code."""

import sys
from threading import Thread

import pytest

from poqi_common import tracing
from poqi_common.tracing import tracing_calls


def rule(number: int) -> int:
    doubled = sum(helper() for _ in range(2))
    return doubled + number


def helper() -> int:
    return 1


def exempt() -> int:
    return rule(1)


def is_exempt(frame) -> bool:
    return frame.f_code.co_name not in ("rule", "helper")


def record(block, is_exempt, followed: str) -> list[tuple[str, str, int]]:
    events = []

    def tracer(frame, event, _):
        if (name := frame.f_code.co_name) in ("rule", "helper"):
            events.append((name, event, frame.f_lineno))
        return tracer if name == followed else None

    before = sys.gettrace()
    with tracing_calls(tracer, is_exempt):
        block()
    assert sys.gettrace() is before
    rule(2)
    return events


@pytest.mark.parametrize("followed", ["rule", "helper", ""])
def test_the_events_are_those_of_a_plain_tracer(followed: str, monkeypatch) -> None:
    monkeypatch.setattr(tracing, "_MOST_IDLE_CALLS", 5)
    expected = record(exempt, None, followed)
    assert len(expected) > 3 if followed else len(expected) == 3
    for pause in 0, 0, 10:
        for _ in range(pause):
            helper()
        assert record(exempt, is_exempt, followed) == expected


def test_calls_of_another_thread_are_not_reported_and_end_nothing(monkeypatch) -> None:
    monkeypatch.setattr(tracing, "_MOST_IDLE_CALLS", 5)

    def block() -> None:
        other = Thread(target=lambda: [helper() for _ in range(20)])
        other.start()
        other.join()
        helper()

    assert len(record(block, is_exempt, "")) == 1


def test_an_exception_of_the_tracer_ends_the_block() -> None:
    def refuse(frame, event, _):
        if frame.f_code.co_name == "helper":
            raise LookupError

    with pytest.raises(LookupError), tracing_calls(refuse, is_exempt):
        exempt()
    assert exempt() == 3
