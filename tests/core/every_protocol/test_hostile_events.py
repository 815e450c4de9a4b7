"""An honest node can handle every message of a faulty node, in bounded memory."""

from collections.abc import Iterator, Sequence
from dataclasses import fields, is_dataclass, replace
from fractions import Fraction
from math import inf, nan
from random import Random

import pytest

from poqi_core import PROFILES, Config, Softmax, initial, step
from poqi_core.messages.events import Event, NextSample, Received, Sample
from poqi_core.messages.message_types import Commit, Decision, NodePrediction, Prepare, PrePrepare
from poqi_core.node.reasons_to_ignore import Reason
from poqi_core.node.step_outputs import AppliedRule, IgnoredEvent, Output, Send
from tests.core.helpers.core_strategies import RandomEvents
from tests.soaking import scaled, seed_range

HUGE = 10**400
"""A number too large for floating point."""

NUMBERS = (0, 1, 2, 3, 4, -1, True, 2**31, 2**64, HUGE, -HUGE)
PROBABILITIES = (0.0, 1.0, 1.5, -0.5, nan, inf, -inf, 1e308, HUGE, True)
AMOUNTS = (Fraction(-1), Fraction(HUGE, 3), Fraction(1, HUGE))


def spoiled[Value](random: Random, value: Value) -> Value:
    """Return ``value`` with a random corruption, such as a huge number or an overlong tuple."""
    made: object = value
    if isinstance(value, Softmax):
        if random.random() < 0.3:
            made = Softmax(random.choice(NUMBERS), value.vector)
        else:
            made = Softmax(value.label, spoiled(random, value.vector))
    elif isinstance(value, tuple):
        place = random.randrange(len(value) + 1)
        middle = [spoiled(random, entry) for entry in value[place : place + 1]]
        made = (*value[:place], *middle * random.choice((0, 1, 1, 1, 40)), *value[place + 1 :])
    elif isinstance(value, int):
        made = random.choice(NUMBERS)
    elif isinstance(value, float):
        made = random.choice(PROBABILITIES)
    elif isinstance(value, Fraction):
        made = random.choice(AMOUNTS)
    elif is_dataclass(value) and not isinstance(value, type) and fields(value):
        name = random.choice(fields(value)).name
        made = replace(value, **{name: spoiled(random, getattr(value, name))})
    assert isinstance(made, (type(value), int))
    return made  # type: ignore[return-value]


def only_sends(outputs: Sequence[Output]) -> bool:
    """Return whether a step has sent messages, and done nothing else."""
    sends = any(isinstance(output, Send) for output in outputs)
    return sends and all(isinstance(output, Send | AppliedRule) for output in outputs)


def fuzz(profile: str, seed: int, events: int) -> None:
    random = Random(seed)
    for _ in range(events // 100):
        nodes = random.randint(1, 7)
        readings = PROFILES[profile]
        if readings.agree_on == "label" and random.random() < 0.5:
            readings = replace(readings, collect="round", check_final="no", timeout="vote")
        config = Config(nodes, random.randrange(nodes), readings, keep_early=random.random() < 0.5)
        random_events = RandomEvents(random, config, vectors=random.random() < 0.7)
        state = initial(config, random.randrange(nodes))
        for _ in range(100):
            event = random_events.event(state)
            if random.random() < 0.5:
                event = spoiled(random, event)
            after, outputs = step(config, state, event)
            ignored = len(outputs) == 1 and isinstance(outputs[0], IgnoredEvent)
            assert after is state or not ignored, event
            assert after is not state or ignored or only_sends(outputs), event
            state = after


@pytest.mark.slow  # Plays many steps of the core.
@pytest.mark.parametrize("profile", PROFILES)
def test_no_event_makes_a_step_fail(profile: str) -> None:
    (seed,) = seed_range(ci=1, soak=1, first=1)
    fuzz(profile, seed, scaled(ci=5_000, soak=250_000))


def _received(message: PrePrepare | NodePrediction | Prepare | Commit | Decision) -> Received:
    return Received(0, message)


REWARD = Fraction(1)
OWN = Softmax(1, (0.25, 0.75))
MALFORMED: dict[str, Event] = {
    "a huge number among probabilities": _received(NodePrediction(0, Softmax(1, (0, HUGE)), 0)),
    "no number": _received(NodePrediction(0, Softmax(1, (nan, 0.5)), 0)),
    "an infinite probability": _received(Prepare(0, 1, Softmax(1, (0.5, inf)), 0, REWARD)),
    "a negative probability": _received(Commit(0, 1, Softmax(1, (-0.5, 0.5)), 0, REWARD)),
    "a label beyond the vector": _received(Prepare(0, 1, Softmax(2, (0.5, 0.5)), 0, REWARD)),
    "a vector of any length": _received(Commit(0, 1, Softmax(1, (0.5,) * 10**6), 0, REWARD)),
    "an enormous label": _received(PrePrepare(0, HUGE, 0, REWARD)),
    "a truth value for a label": _received(Commit(0, True, 1, 0, REWARD)),
    "a negative label": _received(Prepare(0, -1, 1, 0, REWARD)),
    "an enormous reward in a message to keep": _received(Prepare(0, 1, 1, 4, AMOUNTS[1])),
    "a sample far away": NextSample(HUGE, 1),
    "a node that does not exist": Received(HUGE, PrePrepare(0, 1, 0, REWARD)),
}


@pytest.mark.parametrize("name", MALFORMED)
def test_a_malformed_event_is_ignored_with_a_reason(name: str) -> None:
    config = Config(4, 1, replace(PROFILES["paper"], collect="round"), keep_early=True)
    state, _ = step(config, initial(config, 1), Sample(0, OWN))
    assert step(config, state, MALFORMED[name]) == (state, (IgnoredEvent(Reason.MALFORMED),))


def test_a_prediction_for_the_sample_is_malformed_likewise() -> None:
    config = Config(4, 1)
    state = initial(config, 1)
    found = step(config, state, Sample(0, Softmax(0, (HUGE, 0))))
    assert found == (state, (IgnoredEvent(Reason.MALFORMED),))


def words(value: object) -> Iterator[int]:
    """Yield the size of every number in a state, in 64-bit words."""
    if isinstance(value, tuple):
        for entry in value:
            yield from words(entry)
    elif is_dataclass(value):
        for field in fields(value):
            yield from words(getattr(value, field.name))
    elif isinstance(value, Fraction):
        yield from words(value.as_integer_ratio())
    else:
        yield 1 + (value.bit_length() // 64 if isinstance(value, int) else 0)


@pytest.mark.slow  # Plays many steps of the core.
@pytest.mark.parametrize("faults", [1, 2, 3])
@pytest.mark.parametrize("profile", PROFILES)
def test_faulty_nodes_cannot_fill_the_memory_of_an_honest_one(profile: str, faults: int) -> None:
    """Each faulty node sends thousands of different messages to a node that is waiting."""
    random, nodes = Random(faults), 3 * faults + 1
    config = Config(nodes, faults, PROFILES[profile], keep_early=True)
    state, _ = step(config, initial(config, nodes - 1), Sample(0, 0))
    random_events = RandomEvents(random, config, floods=True)
    for _ in range(3_000):
        sender = random.randrange(faults)
        view = state.view + random.choice((0, random.randrange(2 * nodes)))
        message = random_events.message(sender, view, state)
        state, _ = step(config, state, Received(sender, message))
    assert sum(words(state)) < 50 * nodes * (faults + 1)
