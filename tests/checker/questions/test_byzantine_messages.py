"""The checker lets Byzantine nodes send every type of message.

Without one of the types, the checker could miss a violation.
"""

from typing import get_args

import pytest

from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages
from poqi_checker.question import Question
from poqi_core.messages.message_types import EvidenceMessage, LabelMessage, Relay
from poqi_core.readings import PROFILES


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
    question = Question(4, 1, PROFILES[profile], network, views=1, ballots=2)
    instance = question.instance(parse_patterns("?AAB"))
    sent = {type(one.received.message) for one in byzantine_messages(instance)}
    assert sent == set(kinds)
