"""Signed messages prove misbehaviour, but they never convict an honest node.

This holds whatever the other nodes send, and under all readings.  It is enough to test one honest
node among faulty ones, because faulty nodes can send everything that honest nodes could send.
"""

from dataclasses import replace
from fractions import Fraction
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from poqi_core import LITERAL, PAPER, Config, initial, step
from poqi_core.messages.events import NextSample, Sample
from poqi_core.messages.message_types import (
    BallotChange,
    Commit,
    Decision,
    DecisionProof,
    EvidenceCommit,
    EvidencePrepare,
    Message,
    NodePrediction,
    Prepare,
    PreparedCertificate,
    PrePrepare,
    Proposal,
    SignedPrediction,
    ViewChange,
)
from poqi_core.misbehaviour import convictions
from poqi_core.node.step_outputs import Send
from poqi_core.properties import BLAME_SOUNDNESS
from poqi_core.readings import HARDENED
from tests.core.helpers.core_strategies import RandomEvents, configs

NOTHING = Fraction(0)


def signed_by_one(config: Config, seed: int, length: int) -> tuple[int, dict[Message, None]]:
    """Apply ``length`` random events to an honest node; return ``(node, messages sent)``."""
    random = Random(seed)
    node = random.randrange(config.nodes)
    state = initial(config, node, random.randrange(3))
    random_events = RandomEvents(random, config)
    sent: dict[Message, None] = {}
    for _ in range(length):
        event = random_events.event(state)
        if random.random() < 0.1:
            event = Sample(
                state.sample + state.decided, random_events.prediction(random.randrange(2))
            )
        if isinstance(event, NextSample) and event.view <= state.view:
            continue  # After giving up a sample, a node must begin the next one in a new view.
        state, outputs = step(config, state, event)
        sent.update((output.message, None) for output in outputs if isinstance(output, Send))
    return node, sent


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=150)
@given(config=configs(), seed=st.integers(0, 2**32 - 1), length=st.integers(1, 200))
def test_no_honest_node_is_ever_convicted(config: Config, seed: int, length: int) -> None:
    node, sent = signed_by_one(config, seed, length)
    assert list(convictions(config, {node: sent})) == []


@pytest.mark.slow  # Plays many steps of the core.
def test_a_check_that_takes_no_account_of_the_readings_convicts_an_honest_node() -> None:
    """An honest node can be convicted if its messages are judged under the wrong readings.

    In these random runs, an honest node votes against a primary because its timer has expired.
    ``convictions`` is given the profile ``paper`` without timers, so it takes the vote for a lie.
    """
    strict = replace(PAPER, timeout="none")
    convicted = 0
    for seed in range(150):
        lenient = Config(4, 1, replace(LITERAL, timeout="vote"), 2)
        node, sent = signed_by_one(lenient, seed, 150)
        careless = replace(lenient, readings=strict)
        found = {misbehaviour.name for _, misbehaviour, _ in convictions(careless, {node: sent})}
        convicted += "vote-against-own-agreement" in found
    assert convicted > 0


def paper(**changes: str) -> Config:
    return Config(4, 1, replace(PAPER, **changes), 1)


def names(config: Config, node: int, *messages: Message) -> list[str]:
    """Return the names of the misbehaviours that ``messages``, signed by ``node``, prove."""
    return [
        misbehaviour.name
        for _, misbehaviour, _ in convictions(config, {node: dict.fromkeys(messages)})
    ]


A, B = 0, 1
AGREED = NodePrediction(1, A, 0)
AGAINST = ViewChange(1, 1, True, NOTHING)
RELAYED = Prepare(0, A, A, 0, NOTHING)


@pytest.mark.parametrize(
    ("misbehaviour", "node", "messages", "innocent"),
    [
        ("double-proposal", 0, (PrePrepare(0, A, 0, NOTHING), PrePrepare(0, B, 0, NOTHING)), None),
        ("double-prepare", 0, (RELAYED, Prepare(0, B, B, 0, NOTHING)), None),
        ("double-prepare", 1, (RELAYED, Prepare(0, A, B, 0, NOTHING)), None),
        ("double-commit", 1, (Commit(1, A, A, 0, NOTHING), Commit(1, A, B, 0, NOTHING)), None),
        ("double-prediction", 1, (AGREED, NodePrediction(1, B, 0)), None),
        (
            "double-decision",
            0,
            (Decision(0, A, 0), Decision(0, B, 0)),
            {"stop_after_decision": "no"},
        ),
        ("two-labels", 1, (AGREED, Commit(1, B, B, 0, NOTHING)), None),
        ("two-labels", 1, (AGREED, NodePrediction(1, B, 2)), None),
        ("vote-against-own-agreement", 1, (AGREED, AGAINST), {"timeout": "vote"}),
        ("vote-against-own-agreement", 1, (RELAYED, AGAINST), {"timeout": "vote"}),
        (
            "vote-against-own-agreement",
            1,
            (Commit(1, A, A, 0, NOTHING), AGAINST),
            {"timeout": "vote"},
        ),
        (
            "commit-against-prepare",
            1,
            (RELAYED, Commit(1, A, B, 0, NOTHING)),
            {"commit_needs_prepare": "no"},
        ),
        ("other-final", 0, (Prepare(0, A, B, 0, NOTHING),), None),
        ("other-final", 1, (Prepare(0, A, B, 0, NOTHING),), {"check_final": "no"}),
        ("other-final", 1, (Commit(1, A, B, 0, NOTHING),), {"commit_needs_prepare": "no"}),
        ("not-its-role", 1, (PrePrepare(1, A, 0, NOTHING),), None),
        ("not-its-role", 1, (Decision(1, A, 0),), None),
        ("not-its-role", 0, (Decision(0, A, 0),), {"decide": "obey"}),
        ("not-its-role", 0, (NodePrediction(0, A, 0),), None),
        ("not-its-role", 0, (ViewChange(0, 1, True, NOTHING),), None),
        ("not-its-role", 1, (ViewChange(1, 1, False, NOTHING),), None),
        ("not-its-role", 1, (Prepare(2, A, A, 0, NOTHING),), None),
        ("not-its-role", 1, (SignedPrediction(1, 0, A),), None),
        ("false-name", 1, (Commit(2, A, A, 0, NOTHING),), None),
        ("false-name", 1, (PrePrepare(0, A, 0, NOTHING),), None),
    ],
)
def test_each_misbehaviour_of_the_published_flow(
    misbehaviour: str, node: int, messages: tuple[Message, ...], innocent: dict[str, str] | None
) -> None:
    config = paper()
    assert misbehaviour in names(config, node, *messages)
    if innocent is not None:
        assert misbehaviour not in names(paper(**innocent), node, *messages)


def test_a_relay_is_forged_if_the_primary_has_not_signed_the_prepare() -> None:
    relay = {1: [RELAYED]}
    signature = replace(RELAYED, reward=Fraction(1))
    found = {
        reason: [misbehaviour.name for _, misbehaviour, _ in convictions(paper(), signed)]
        for reason, signed in {
            "nothing is known of the primary": relay,
            "it has signed the prepare": {**relay, 0: [signature]},
            "it has signed nothing": {**relay, 0: []},
        }.items()
    }
    assert found == {
        "nothing is known of the primary": [],
        "it has signed the prepare": [],
        "it has signed nothing": ["forged-relay"],
    }


AAA = tuple(SignedPrediction(node, 0, A) for node in range(3))
BBB = tuple(SignedPrediction(node, 0, B) for node in range(3))
LOCK = PreparedCertificate(0, AAA, 0b0111)


REPAIRED = Config(4, 1, HARDENED, 1)


@pytest.mark.parametrize(
    ("misbehaviour", "node", "messages"),
    [
        ("double-prepare", 1, (EvidencePrepare(1, 0, 0, AAA), EvidencePrepare(1, 0, 0, BBB))),
        ("double-commit", 1, (EvidenceCommit(1, 0, 0, AAA), EvidenceCommit(1, 0, 0, BBB))),
        (
            "commit-against-prepare",
            1,
            (EvidencePrepare(1, 0, 0, AAA), EvidenceCommit(1, 0, 0, BBB)),
        ),
        ("hidden-lock", 1, (EvidenceCommit(1, 0, 0, AAA), BallotChange(1, 0, 1, None))),
        ("double-proposal", 0, (Proposal(0, 0, 0, AAA, None), Proposal(0, 0, 0, BBB, None))),
        ("double-change", 1, (BallotChange(1, 0, 1, None), BallotChange(1, 0, 1, LOCK))),
        ("double-prediction", 1, (SignedPrediction(1, 0, A), SignedPrediction(1, 0, B))),
        ("forged-certificate", 1, (BallotChange(1, 0, 1, replace(LOCK, signers=0b0011)),)),
        ("forged-certificate", 1, (BallotChange(1, 0, 1, replace(LOCK, ballot=1)),)),
        ("forged-certificate", 1, (DecisionProof(1, 0, 0, AAA, 0b0011),)),
        ("no-evidence", 1, (EvidencePrepare(1, 0, 0, AAA[:2]),)),
        ("not-the-lock", 1, (Proposal(1, 0, 1, BBB, LOCK),)),
        ("not-its-role", 1, (Proposal(1, 0, 0, AAA, None),)),
        ("not-its-role", 1, (BallotChange(1, 0, 0, None),)),
        ("not-its-role", 1, (Commit(1, A, A, 0, NOTHING),)),
        ("false-name", 1, (Proposal(0, 0, 0, AAA, None),)),
    ],
)
def test_each_misbehaviour_of_the_repaired_flow(
    misbehaviour: str, node: int, messages: tuple[Message, ...]
) -> None:
    assert misbehaviour in names(REPAIRED, node, *messages)


def test_a_lock_that_is_shown_is_not_hidden() -> None:
    shown = (EvidenceCommit(1, 0, 0, AAA), BallotChange(1, 0, 1, LOCK), BallotChange(1, 0, 2, LOCK))
    later = (EvidenceCommit(1, 0, 1, AAA), BallotChange(1, 0, 1, None))
    assert names(REPAIRED, 1, *shown) == []
    assert names(REPAIRED, 1, *later) == []


def test_a_property_of_what_is_signed_says_who_was_convicted_and_by_what() -> None:
    assert BLAME_SOUNDNESS.of_signed is not None
    assert BLAME_SOUNDNESS.of_signed(paper(), {1: [AGREED]}) is None
    violation = BLAME_SOUNDNESS.of_signed(paper(), {1: [AGREED, AGAINST]})
    assert violation is not None
    assert violation.nodes == (1,)
    assert violation.conjunct.startswith("the honest node 1 agreed with the primary and voted")
