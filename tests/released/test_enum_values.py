"""A pickle holds a member of an enum by its value, so each released value must still give it."""

import json
import pickle
from io import BytesIO
from pathlib import Path

import pytest

import poqi

RELEASED = {
    file.parent.name: json.loads(file.read_bytes())
    for file in sorted(Path(__file__).parent.glob("*/enums.json"))
}


def load(place: str, value: object):
    """Open the pickle of the member with this value, of the enum at ``module:name``."""
    named = "c{}\n{}\n".format(*place.split(":")).encode()
    return poqi.load_result(BytesIO(named + pickle.dumps((value,), 0)[:-1] + b"R."))


@pytest.mark.parametrize("release", RELEASED)
def test_a_stored_value_gives_its_member(release: str) -> None:
    for place, values in RELEASED[release].items():
        for name, value in values.items():
            assert load(place, value).name == name


def test_words_that_no_release_had_are_no_reason() -> None:
    with pytest.raises(ValueError, match="not a valid Reason"):
        load("poqi_core.node.reasons_to_ignore:Reason", "it names a node")
