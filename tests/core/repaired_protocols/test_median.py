"""Tests of the median, which f liars cannot move out of the range of the honest answers."""

from dataclasses import replace
from fractions import Fraction
from itertools import product
from statistics import median

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from poqi_core import HARDENED, SYNCHRONOUS, Config, ConfigError, Readings
from poqi_core.messages.message_limits import LARGEST_LABEL, LARGEST_NUMBER
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch, LabelOrBatch
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.step_outputs import Decided, Undecided
from poqi_core.protocols.median import middle
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.protocols.rules import is_tie

NUMBERS = replace(HARDENED, outcome="median")


def evidence_of(said: dict[int, LabelOrBatch]) -> tuple[SignedPrediction, ...]:
    return tuple(SignedPrediction(node, 0, answer) for node, answer in sorted(said.items()))


def decided(config: Config, said: dict[int, LabelOrBatch]) -> list[int | None]:
    """Return the number that is decided for each input; None where nothing is decided."""
    rewards = tuple(map(Fraction, range(config.nodes)))
    outcome = compute_outcome(config, 5, rewards, 0, evidence_of(said))
    assert (outcome.rewards, outcome.view) == (rewards, 5)
    assert all(isinstance(fact, Decided | Undecided) for fact in outcome.facts)
    return [getattr(fact, "label", None) for fact in outcome.facts]


@pytest.mark.slow  # Tries many drawn inputs.
@given(st.lists(st.integers(-50, 50), min_size=1), st.integers(0, 5))
def test_the_middle_of_numbers_is_the_median_that_everybody_knows(
    numbers: list[int], support: int
) -> None:
    found = middle(sorted(numbers), support)
    if len(numbers) < support:
        assert found is None
        return
    assert found is not None
    assert (found.low + found.high) / 2 == median(numbers)
    as_low = sum(number <= found.low for number in numbers)
    as_high = sum(number >= found.high for number in numbers)
    assert bool(found.is_supported) == (min(as_low, as_high) >= support)


def test_arrays_have_the_same_middle_as_their_columns() -> None:
    columns = np.sort(np.random.default_rng(0).integers(0, 4, (5, 200)), axis=0)
    for support in range(1, 6):
        whole = middle(list(columns), support)
        assert whole is not None
        parts = [middle(column.tolist(), support) for column in columns.T]
        assert list(zip(*map(np.ravel, whole), strict=True)) == parts


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize(
    ("nodes", "faults", "profile"),
    [(4, 1, HARDENED), (5, 1, HARDENED), (7, 2, HARDENED), (3, 1, SYNCHRONOUS)],
)
@given(data=st.data())
def test_a_decided_number_lies_between_two_honest_ones(
    nodes: int, faults: int, profile: Readings, data: st.DataObject
) -> None:
    """A decided median lies between the smallest and the largest honest answer.

    This holds even if up to f nodes lie, the evidence lacks some answers, and honest nodes abstain.
    """
    config = Config(nodes, faults, replace(profile, outcome="median"))
    liars = data.draw(st.sets(st.integers(0, nodes - 1), max_size=faults))
    honest = set(range(nodes)) - liars
    answers = st.integers(0, LARGEST_NUMBER) | st.integers(0, 9) | st.just(ABSTAINS)
    said: dict[int, LabelOrBatch] = {node: data.draw(answers) for node in honest | liars}
    if profile is HARDENED:  # With a broadcast every honest answer is in the evidence.
        away = data.draw(st.sets(st.integers(0, nodes - 1), max_size=faults))
    else:
        away = data.draw(st.sets(st.sampled_from(sorted(liars)))) if liars else set()
    heard = {node: answer for node, answer in said.items() if node not in away}
    (number,) = decided(config, heard)
    true = [said[node] for node in honest if said[node] != ABSTAINS]
    if number is not None:
        assert min(true) <= number <= max(true)
    elif ABSTAINS not in heard.values():
        pytest.fail("enough nodes have answered, and there is no number")
    if len(true) == len(honest) and len({*true}) == 1:
        assert number == true[0]


def test_each_input_of_a_batch_has_its_own_median() -> None:
    said = {node: Batch(7, labels) for node, labels in enumerate([(1, 5), (2, -1), (9, 6), (4, 7)])}
    assert decided(Config(4, 1, NUMBERS), said) == [3, 6]


def test_numbers_can_be_larger_than_labels() -> None:
    said = dict.fromkeys(range(4), LARGEST_NUMBER)
    assert is_valid_evidence(Config(4, 1, NUMBERS), 0, evidence_of(said))
    assert not is_valid_evidence(Config(4, 1, HARDENED), 0, evidence_of(said))
    too_large = dict.fromkeys(range(4), LARGEST_NUMBER + 1)
    assert not is_valid_evidence(Config(4, 1, NUMBERS), 0, evidence_of(too_large))
    assert float(LARGEST_NUMBER + 1) == LARGEST_NUMBER + 1 > LARGEST_LABEL


def test_numbers_have_no_ties_and_need_evidence() -> None:
    assert not any(is_tie(Config(4, 1, NUMBERS), said, 1) for said in product(range(3), repeat=4))
    with pytest.raises(ConfigError, match="use the profile hardened"):
        Config(4, 1, Readings(outcome="median"))
