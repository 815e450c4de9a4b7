"""A replay says in words why it departs from its trace."""

import random
import re
from fractions import Fraction

import pytest

from poqi.replaying.fate import find_fate
from poqi_core import HARDENED, Received, Sample
from poqi_core.history import Entry
from poqi_core.messages.events import RoundEnded
from poqi_core.messages.message_types import Relay, SignedPrediction
from poqi_core.readings import PROFILES
from poqi_core.runs.run import Delivery
from poqi_traces import DepartureError
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.text.departures import value_in_words
from tests.core.helpers.core_runs import HEARD, execution
from tests.traces.test_every_reading import stored

REPR = re.compile(r"\w\(")


def refusal(ongoing: PoqiRun, *step) -> str:
    with pytest.raises(DepartureError) as error:
        ongoing.fork().perform(Delivery(*step))
    return error.value.reason


@pytest.mark.slow
def test_a_message_that_must_arrive_is_named() -> None:
    fate = find_fate(stored("left-behind"), None, readings={"primary_hears_view_change": "yes"})
    assert fate.departure.reason.endswith("before node 0 gets the view-change of node 1")


@pytest.mark.parametrize("profile", ["experiments", "hardened", "synchronous"])
def test_no_step_that_a_round_waits_for_is_a_repr(profile: str) -> None:
    draw = random.Random(0)
    ongoing = PoqiRun(execution("?AAB", network="rounds", profile=PROFILES[profile]).run, [])
    while steps := [*ongoing.honest_steps()]:
        step = draw.choice([one for one in steps if type(one.event) is not RoundEnded] or steps)
        assert not REPR.search(refusal(ongoing, step.node, step.event, step.round + 1))
        if not isinstance(step.event, RoundEnded):
            assert not REPR.search(refusal(ongoing, step.node, RoundEnded(0, 0), step.round))
        ongoing.perform(step)


def test_what_a_time_waits_for_is_named() -> None:
    ongoing = PoqiRun(execution("AAAA", network="partially-synchronous", profile=HARDENED).run, [])
    assert refusal(ongoing, 1, Sample(0, 0), 2).endswith("before node 0 classifies sample 0")


@pytest.mark.parametrize(
    ("author", "words"), [(1, "the prediction A, sample 0"), (0, "this prediction of node 0")]
)
def test_a_missing_signature_is_named(author: int, words: str) -> None:
    lie = Received(0, Relay(0, SignedPrediction(author, 0, 0), 0b11))
    assert refusal(PoqiRun(execution("?AAA").run, []), 2, lie).endswith(f"1 has not signed {words}")


@pytest.mark.parametrize(
    ("value", "words"),
    [
        (HEARD.message, "of the kind 'pre prepare'"),
        (Delivery(0, HEARD), "of the kind 'delivery'"),
        ((HEARD, None), "a list of 2 items"),
        ({0: HEARD}, "a list of 1 item"),
        ((Fraction(1, 2), None), "(1/2, None)"),
        ((), "empty"),
    ],
)
def test_a_part_of_a_state_is_no_repr(value: object, words: str) -> None:
    assert value_in_words(value) == words


def test_a_record_that_differs_is_not_called_a_state() -> None:
    ongoing = PoqiRun(execution("AAAA").run, [])
    snapshot = ongoing.snapshot()
    snapshot.records[2] = snapshot.records[2]._replace(history=(Entry(0, 1),))
    with pytest.raises(DepartureError, match="the field history in the record of node 2 is "):
        ongoing.compare(snapshot, None)


def test_a_state_that_differs_by_a_message_is_told_in_words() -> None:
    ongoing = PoqiRun(execution("AAAA").run, [])
    snapshot = ongoing.snapshot()
    snapshot.nodes[1] = snapshot.nodes[1]._replace(early=(HEARD,))
    with pytest.raises(DepartureError, match="early in the state of node 1 is a list of 1 item in"):
        ongoing.compare(snapshot, None)
