"""An induction assumes what it is given, and proves nothing without it."""

import pytest
import z3

from poqi_checker.poqi_protocol.proofs.induction import QuantifiedLemma, TimedInvariant
from poqi_checker.poqi_protocol.proofs.solver import ProofVerdict

A, B = z3.Bools("a b")


@pytest.mark.parametrize("seconds", [None, 60])
def test_each_conclusion_must_follow_from_the_premises_alone(seconds):
    assert QuantifiedLemma("", [A, B], [A, B]).answer(seconds).verdict is ProofVerdict.PROVED
    result = QuantifiedLemma("", [A], [A, B]).answer(seconds)
    assert result.verdict is ProofVerdict.UNDETERMINED
    assert result.reason == "z3 does not prove its conclusion 2"


def nothing(*_):
    return []


def is_a(*_):
    return [A]


def is_late(state, node, *_):
    return [state.ballot(node) > 7]


def induction(start=nothing, claim=nothing, **parts):
    return TimedInvariant("toy", start, claim, **parts)


def is_proved(invariant, part, dropped=None):
    (query,) = invariant.queries(dropped, f"toy: {part}")
    return query.answer(None).verdict is ProofVerdict.PROVED


@pytest.mark.parametrize(
    ("part", "goal", "premise"),
    [
        ("the claim", {"claim": is_a}, {"during": is_a}),
        ("the claim", {"claim": is_a}, {"of_all": is_a}),
        ("the claim", {"claim": is_late}, {"of_pairs": is_late}),
        ("the claim", {"claim": is_late}, {"given": [induction(of_pairs=is_late)]}),
        ("the claim", {"claim": is_a}, {"given": [induction(of_sent=is_a)]}),
        ("at the start", {"of_node": is_a}, {"start": is_a}),
    ],
)
def test_a_query_is_proved_only_with_its_premise(part, goal, premise):
    assert not is_proved(induction(**goal), part)
    assert is_proved(induction(**goal, **premise), part)


def test_a_tick_keeps_what_is_true_of_a_node_but_not_of_the_clock():
    assert is_proved(induction(of_node=is_late), "time passes")
    assert not is_proved(induction(of_all=lambda state: [state.now() < 7]), "time passes")


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    ("part", "duty"),
    [
        ("a node moves", "count its own ballot change"),
        ("a node sends", "send messages only about its sample and ballot"),
    ],
)
def test_even_an_empty_invariant_shows_what_the_model_takes_for_granted(part, duty):
    assert is_proved(induction(), part)
    assert not is_proved(induction(), part, dropped=duty)
