"""The checker lets Byzantine nodes send every type of message, with every value of its fields.

Without one of these lies, the checker could miss a violation.
"""

from dataclasses import replace
from fractions import Fraction
from itertools import product
from pathlib import Path
from typing import get_args

import pytest

from poqi_checker.instance import Instance, parse_patterns
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.poqi_protocol.assumptions.open_fields import QUOTED_REWARDS, list_open_fields
from poqi_checker.question import Question
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import (
    EvidenceMessage,
    LabelMessage,
    PrePrepare,
    Relay,
)
from poqi_core.readings import PAPER, PROFILES
from tests.changed_cores import run_with
from tests.checker.helpers.echo_repair import copy_with_repair
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.typed_lies import list_typed_lies


@pytest.mark.parametrize(
    ("profile", "kinds"),
    [
        ("paper", get_args(LabelMessage)),
        ("hardened", get_args(EvidenceMessage)),
        ("synchronous", (Relay,)),
    ],
)
def test_a_liar_sends_every_kind_of_message(profile: str, kinds: tuple[type, ...]) -> None:
    network = "rounds" if profile == "synchronous" else "asynchronous"
    question = Question(4, 1, PROFILES[profile], network, views=1, ballots=2, samples=1)
    instance = question.instance(parse_patterns("?AAB"))
    sent = {type(one.received.message) for one in byzantine_messages(instance)}
    assert sent == set(kinds)


def list_next_proposals(case: Instance, quotes=(0,)) -> set[Received]:
    """Return what each liar can propose in the first view that it leads beyond the bounds."""
    config = case.config
    views = range(case.last_view + 1, case.last_view + 1 + config.nodes)
    samples = map(config.named, range(len(case.predicted)))
    return {
        Received(liar, PrePrepare(liar, label, view, Fraction(quote), sample))
        for view, label, sample, quote in product(views, range(case.labels), samples, quotes)
        if (liar := config.primary(view)) in case.byzantine
    }


def list_lies(case: Instance) -> set[Received]:
    return {one.received for one in byzantine_messages(case)}


CASES = {
    "one liar": asked(case="?AAB"),
    "two liars": asked(case="A??B", views=2, start_view=1),
    "named samples": asked(readings=replace(PAPER, name_sample="yes"), case="AB?A,AA?A", views=2),
    "one label": asked(case="AAB?,ABB?", views=2, adversary_labels=1),
}


@pytest.mark.parametrize("name", CASES)
def test_the_lies_are_those_that_the_types_of_messages_allow(name: str) -> None:
    (case,) = CASES[name].instances()
    assert list_lies(case) == {*list_typed_lies(case), *list_next_proposals(case)}


def test_lies_have_each_quote_if_the_rules_read_it() -> None:
    (case,) = CASES["two liars"].instances()
    case = replace(case, read_fields=frozenset(list_open_fields(case.config)))
    typed = list_typed_lies(case, QUOTED_REWARDS)
    assert list_lies(case) == {*typed, *list_next_proposals(case, QUOTED_REWARDS)}


@pytest.mark.slow  # Starts Python with an edited copy of the core.
def test_the_lies_follow_the_new_types_of_a_repair(tmp_path: Path) -> None:
    copy_with_repair(tmp_path)
    test = f"{__file__}::{test_the_lies_are_those_that_the_types_of_messages_allow.__name__}"
    ended = run_with(tmp_path, "pytest", "-q", "-p", "no:cacheprovider", test, "-k", "two")
    assert ended.status == 0, ended.out
