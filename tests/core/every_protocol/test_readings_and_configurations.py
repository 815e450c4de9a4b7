"""Tests of which readings and configurations are valid, and which are compatible."""

from dataclasses import fields, replace

import pytest

from poqi_core import LITERAL, PAPER, PROFILES, Config, ConfigError, Readings
from poqi_core.readings import (
    REGISTER,
    Reading,
    ReadingError,
    describe_values,
    parse_value,
    reading,
    with_changes,
)
from tests.core.helpers.core_strategies import values_of

by_name = pytest.mark.parametrize("entry", REGISTER, ids=lambda entry: entry.name)


def test_the_register_and_the_fields_agree() -> None:
    assert [entry.name for entry in REGISTER] == [field.name for field in fields(Readings)]
    assert [name for name, _ in LITERAL.items()] == [entry.name for entry in REGISTER]
    assert Readings() == PAPER == PROFILES["paper"]


@by_name
def test_each_entry_says_where_and_what_and_how(entry: Reading) -> None:
    assert entry.sections
    assert entry.question.endswith("?")
    assert all(entry.answers.values())
    assert len(entry.answers) > 1 or entry.takes_numbers, "a reading with one value is none"


@by_name
def test_each_value_is_read_and_changes_that_reading_alone(entry: Reading) -> None:
    for text in values_of(entry):
        changed = with_changes(LITERAL, {entry.name: text})
        assert str(changed.value(entry.name)) == text
        assert replace(changed, **{entry.name: LITERAL.value(entry.name)}) == LITERAL  # type: ignore[arg-type]


@by_name
def test_a_value_that_a_reading_cannot_take_is_refused_with_those_that_it_can(
    entry: Reading,
) -> None:
    for text in ("", "maybe", "-1", "1/0", "0x1", "nan", "1e999999999", "9" * 5000, "\u0661"):
        with pytest.raises(ReadingError) as refusal:
            parse_value(entry.name, text)
        assert entry.name in str(refusal.value)
        assert describe_values(entry) in str(refusal.value)
        assert "\n" not in str(refusal.value)


def test_an_unknown_reading_is_refused_with_those_that_exist() -> None:
    for refused in (lambda: reading("latsch"), lambda: with_changes(PAPER, {"latsch": "yes"})):
        with pytest.raises(ReadingError, match=r"no reading 'latsch'.* decide,"):
            refused()


@pytest.mark.parametrize(
    ("nodes", "faults", "samples", "complaint"),
    [
        (0, 0, 1, "at least one node"),
        (4, 4, 1, "f must be from 0 to 3"),
        (4, -1, 1, "f must be from 0 to 3"),
        (4, 1, 0, "at least one sample"),
    ],
)
def test_numbers_that_do_not_fit_each_other_are_no_configuration(
    nodes: int, faults: int, samples: int, complaint: str
) -> None:
    with pytest.raises(ConfigError, match=complaint):
        Config(nodes, faults, samples=samples)


@pytest.mark.parametrize("nodes", range(1, 20))
def test_two_intersecting_quorums_share_an_honest_node_and_smaller_ones_need_not(
    nodes: int,
) -> None:
    for faults in range((nodes + 2) // 3):
        quorum = Config(nodes, faults, replace(PAPER, quorum="intersecting")).quorum
        assert 2 * quorum - nodes > faults
        assert 2 * (quorum - 1) - nodes <= faults
