"""The checker correctly computes the worst that faulty nodes can do to a sample.

For example, faulty nodes may be able to make honest nodes decide a wrong label.
"""

from collections.abc import Callable
from dataclasses import replace
from fractions import Fraction
from functools import cache
from itertools import permutations, product
from random import Random
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import Pattern, QuestionError, parse_patterns
from poqi_checker.poqi_protocol.analyses import outcomes
from poqi_checker.poqi_protocol.analyses.worst_case import (
    PublishedProtocol,
    RepairedProtocol,
    WorstCase,
    by_frequency,
    labels_after_conflict,
)
from poqi_checker.question import Question
from poqi_core.config import Config
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Commit, SignedPrediction
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.state import Conflict, initial
from poqi_core.node.step_outputs import Decided, DecisionRule
from poqi_core.properties import property_named
from poqi_core.protocols.outcome_from_evidence import SampleOutcome, compute_outcome
from poqi_core.readings import HARDENED, LITERAL, PAPER
from poqi_core.step import step

PUBLISHED = PublishedProtocol(4, 1)
FOUR = range(4)
LABELS = st.lists(st.integers(0, 3), min_size=4, max_size=4)


@cache
def repaired() -> RepairedProtocol:
    """Wait for the conformance check in a test, and not while every worker collects the tests."""
    return RepairedProtocol(4, 1)


def without(labels: list[int], faulty: int) -> Pattern:
    return tuple(None if node == faulty else label for node, label in enumerate(labels))


def in_view_0(pattern: Pattern) -> WorstCase:
    plain, names = by_frequency(pattern)
    return PUBLISHED.worst_case_from_view_0(plain).renamed(names)


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=30)
@given(
    labels=LABELS,
    faulty=st.integers(0, 3),
    names=st.permutations(range(4)),
    turn=st.integers(0, 3),
)
@pytest.mark.parametrize("make", [lambda: PUBLISHED, repaired], ids=["published", "repaired"])
def test_the_worst_case_is_the_same_after_renaming_labels_or_rotating_nodes(
    make: Callable[[], PublishedProtocol | RepairedProtocol],
    labels: list[int],
    faulty: int,
    names: list[int],
    turn: int,
) -> None:
    pattern, protocol = without(labels, faulty), make()
    plain = protocol.worst_case(pattern)
    turned = [names[labels[(node - turn) % 4]] for node in FOUR]
    other = without(turned, (faulty + turn) % 4)
    assert protocol.worst_case(other) == plain.renamed(names)
    alike, labels_of_it = protocol.canonical(pattern)
    assert protocol.worst_case(alike).renamed(labels_of_it) == plain
    assert protocol.canonical(other)[0] == alike


def test_a_quorum_of_honest_nodes_with_the_same_label_certifies_it() -> None:
    """With N=4 and f=1, three honest nodes that all predict label 2 can only decide label 2."""
    attained = PUBLISHED.worst_case((2, 2, 2, None))
    assert attained.labels == {2}
    assert not attained.every_label
    assert attained.blocked, "a silent primary without a timeout"


@pytest.mark.slow  # Runs a search.
def test_in_a_conflict_the_core_decides_what_a_faulty_node_has_proposed() -> None:
    """After a conflict, a faulty node can make others decide a label that nobody predicted.

    ``worst_case.py`` assumes this, and the checker finds such a run with two samples.
    """
    attained = in_view_0((None, 0, 1, 2))
    assert attained.conflict
    assert attained.every_label
    question = Question(
        4,
        1,
        samples=2,
        predictions=parse_patterns("?ABC,?AAA"),
        properties=(property_named("decided-validity"),),
        network="asynchronous",
    )
    result = answer(question, Limits(shortest_work=0)).results[0]
    assert result.verdict.value == "violated"


def decided_after_conflict(
    heard: tuple[int, ...], rewards: tuple[Fraction, ...], primary: int
) -> int:
    """Return the label that a node decides for a sample for which all primaries were rejected.

    The node decides such a conflict sample together with the next sample.

    Args:
        heard: the label that the node has heard from each node for the conflict sample.
        rewards: the reward of each node.
        primary: the primary in whose view the next sample is decided.
    """
    config = Config(len(heard), 0, samples=2)
    state = initial(config, (primary + 1) % len(heard), primary)
    state = state._replace(sample=1, conflicts=(Conflict(0, heard),), rewards=rewards)
    commit = Commit(primary, 0, 0, primary, Fraction(0))
    _, outputs = step(config, state, Received(primary, commit))
    return next(fact.label for fact in outputs if isinstance(fact, Decided) and fact.sample == 0)


@pytest.mark.slow
@settings(max_examples=12)
@given(labels=LABELS, faulty=st.sets(st.integers(0, 3), max_size=2), seed=st.integers(0, 10**6))
def test_a_conflict_ends_with_one_of_the_expected_labels_for_all_rewards(
    labels: list[int], faulty: set[int], seed: int
) -> None:
    """After a conflict, any node's label can win, depending on the rewards.

    A liar can claim any label, so with a liar every label is possible.
    """
    pattern = tuple(None if node in faulty else label for node, label in enumerate(labels))
    predicted = frozenset(label for label in pattern if label is not None)
    attained = labels_after_conflict(pattern)
    told = frozenset(range(2 + max(predicted)))
    assert attained == (told if faulty else predicted)
    draw = Random(seed)
    for _ in range(50):
        heard = tuple(draw.choice(sorted(told)) if one is None else one for one in pattern)
        rewards = tuple(Fraction(draw.randrange(5)) for _ in FOUR)
        label = decided_after_conflict(heard, rewards, draw.randrange(4))
        assert label is None or label in attained


def labels_by_brute_force(pattern: Pattern) -> set[int]:
    """Return every label that nodes can decide with any evidence, view and rewards."""
    config = Config(4, 1, HARDENED)
    decided = set()
    choices = [range(-1, 5) if label is None else [-1, label] for label in pattern]
    for signed, view in product(product(*choices), FOUR):
        evidence = tuple(
            SignedPrediction(node, 0, label) for node, label in enumerate(signed) if label >= 0
        )
        if not is_valid_evidence(config, 0, evidence):
            continue
        for order in permutations(range(1, 5)):
            rewards = tuple(Fraction(100**place) for place in order)
            last = compute_outcome(config, view, rewards, 0, evidence).facts[-1]
            if isinstance(last, Decided):
                decided.add(last.label)
                if last.rule is DecisionRule.CONSENSUS:  # The rewards make no difference.
                    break
    return decided


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=10)
@given(labels=LABELS, faulty=st.integers(0, 3))
def test_the_worst_case_of_evidence_equals_brute_force(labels: list[int], faulty: int) -> None:
    pattern = without(labels, faulty)
    attained = repaired().worst_case(pattern)
    assert attained.labels == labels_by_brute_force(pattern)
    assert attained.labels <= set(pattern), "a decided label has an honest supporter"
    assert not attained.every_label
    assert not attained.differ
    assert not attained.blocked


def test_a_core_in_which_it_matters_who_gives_an_answer_is_noticed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The checker notices if modified protocol code ignores one specific node's predictions."""

    def without_node_0(*given: Any) -> SampleOutcome:
        *before, evidence = given
        return compute_outcome(*before, tuple(one for one in evidence if one.node))

    counts = outcomes.counts_answers.__wrapped__.__wrapped__  # Without the cache.
    assert counts(Config(4, 1, HARDENED))
    monkeypatch.setattr(outcomes, "compute_outcome", without_node_0)
    assert not counts(Config(4, 1, HARDENED))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "labels", "conflict"),
    [("??AAAAA", {0}, False), ("?AAAAAB", {0}, False), ("??AAAAB", {0, 1}, True)],
)
def test_a_label_is_safe_if_it_leads_without_f_of_its_votes_and_against_all_liars(
    text: str, labels: set[int], conflict: bool
) -> None:
    (pattern,) = parse_patterns(text)
    worst = RepairedProtocol(7, 2).worst_case(pattern)
    assert (worst.labels, worst.every_label, worst.conflict) == (labels, False, conflict)


@pytest.mark.slow  # Computes certificates.
def test_settings_that_cannot_be_certified_are_refused() -> None:
    with pytest.raises(QuestionError, match="needs N >= 3f\\+1, but 5 < 7"):
        RepairedProtocol(5, 2)
    with pytest.raises(QuestionError, match="nodes do not agree on evidence"):
        RepairedProtocol(4, 1, PAPER)
    with pytest.raises(QuestionError, match="2 nodes are faulty, more than f = 1"):
        repaired().worst_case((0, None, None, 0))
    with pytest.raises(QuestionError, match="stop_after_decision=no"):
        PublishedProtocol(4, 1, LITERAL)
    with pytest.raises(QuestionError, match="quorum of at least two"):
        PublishedProtocol(4, 0)
    with pytest.raises(QuestionError, match="reward_when"):
        PublishedProtocol(4, 1, replace(PAPER, reward_when="not_rejected"))
