"""False or a failed assert means no in every history rule, and the text of the assert is shown."""

import pytest

from poqi import KeyValueStore, Process, Protocol, Register, linearizable, timer
from poqi_checker.model import ModelError
from poqi_traces import OwnTrace, own_from_text, write_own


class Script(Process):
    """A process that records the given events, one in each step."""

    def __init__(self, *events):
        self.events = events

    @timer
    def goes_on(self):
        if self.events:
            self.record(*self.events[0])
            self.events = self.events[1:]


def judged(rule, *scripts):
    (result,) = Protocol([Script(*one) for one in scripts], history={"rule": rule}).check().results
    return result


class Returns:
    def record(self, process, number):
        if number > 1:
            return number < 3
        return None


class Asserts:
    def record(self, process, number):
        assert number < 3, "too large"


def asserts(events):
    assert events[-1][1] < 3, "too large"


def returns_only_false(events):
    if events[-1][1] >= 3:
        return False
    return None


def returns_only_true(events):
    if events[-1][1] < 3:
        return True
    return None


@pytest.mark.slow
@pytest.mark.parametrize("rule", [Returns, Asserts, asserts, returns_only_false, returns_only_true])
def test_every_form_of_rule_says_no_at_the_same_event(rule) -> None:
    assert judged(rule, [(1,), (2,)]).verdict.value == "holds"
    run = judged(rule, [(1,), (2,), (3,)]).run
    assert len(run.steps) == 3
    stored = own_from_text(write_own(OwnTrace(run, "rule", "a.py", "")))
    assert ("too large" in str(stored)) == (rule in (Asserts, asserts))


class Lock:
    def __init__(self):
        self.held = False

    def acquire(self):
        assert not self.held, "the lock is held"
        self.held = True

    def release(self):
        self.held = False


@pytest.mark.slow
def test_an_assert_of_the_specification_rejects_one_order() -> None:
    acquires = [("call", "acquire"), ("return",)]
    assert judged(linearizable(Lock), acquires, acquires[:1]).verdict.value == "holds"
    assert "the lock is held" in judged(linearizable(Lock), acquires, acquires).run.reason


TWO_OPEN = [("call", "put", "x", 1), ("return",), ("call", "get", "x"), ("call", "get", "y")]


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("returns", "verdict", "has_reason"),
    [
        ([(1, "get", "x"), (None, "get", "y")], "holds", False),
        ([(None, "get", "x"), (1, "get", "y")], "violated", False),
        ([(1,), (None,)], "holds", True),
        ([(1,), (1,)], "violated", False),
        ([(None,)], "holds", False),
        ([(1,)], "undetermined", True),
    ],
)
def test_a_client_may_have_two_calls_open(returns, verdict, has_reason) -> None:
    events = [*TWO_OPEN, *(("return", *one) for one in returns)]
    result = judged(linearizable(KeyValueStore), events)
    assert (result.verdict.value, "name the call" in (result.reason or "")) == (verdict, has_reason)


def test_a_return_that_names_no_open_call_is_refused() -> None:
    with pytest.raises(ModelError, match="a return without a call of"):
        judged(linearizable(Register), [("call", "read"), ("return", None, "write")])


class Counter(Process):
    def start(self):
        self.count = self.limit = 0

    @timer
    def counts(self):
        self.count = min(self.count + 1, 2)


@pytest.mark.slow
def test_a_property_with_nothing_to_break_says_so() -> None:
    never = {"count": lambda all: all[0].count > 2, "limit": lambda all: all[0].limit > 2}
    for engine in ("auto", "plain", "reduced"):
        results = Protocol([Counter], never=never).check(engine).results
        assert [one.reason for one in results] == [None, "what it reads never changes"]
    for attribute, reason in ("count", None), ("limit", "what it reads never changes"):
        refines = Counter, lambda all, it=attribute: {"count": getattr(all[0], it), "limit": 0}
        assert Protocol([Counter], refines=refines).check().results[0].reason == reason
    assert judged(linearizable(Register), [("call", "read")]).reason == "no call ever returns"
