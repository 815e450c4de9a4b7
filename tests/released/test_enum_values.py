"""A pickle holds a member of an enum by its value, so each released value must still give it."""

import json
from pathlib import Path
from pkgutil import resolve_name

import pytest

from poqi_core.node.reasons_to_ignore import Reason

RELEASED = {
    file.parent.name: json.loads(file.read_bytes())
    for file in sorted(Path(__file__).parent.glob("*/enums.json"))
}
REWORDED = {("8cbcdc74", "MALFORMED")}
"""The members whose words have changed since a release."""


@pytest.mark.parametrize("release", RELEASED)
def test_a_released_enum_keeps_its_values(release: str) -> None:
    for place, values in RELEASED[release].items():
        enum = resolve_name(place)
        for name, value in values.items():
            assert enum(value) is enum[name]
            assert enum[name].value == value or (release, name) in REWORDED


def test_words_that_no_release_had_are_no_reason() -> None:
    with pytest.raises(ValueError, match="not a valid Reason"):
        Reason("it names a node")
