"""Tests of JSON inputs: equal values have the same encoding and hash everywhere."""

import numpy as np
import pytest

from poqi_cluster.inputs import inputs_of, read_inputs, request_of, values_of
from poqi_cluster.network.wire import InputsFrame, WireError, unpacked


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ([{"a": 1, "b": [2.0]}], [{"b": [2], "a": 1.0}]),
        (["schön"], ("sch\u00f6n",)),
        ([{"age": np.int64(30)}], [{"age": 30}]),
        (np.array(["a", "b"]), ["a", "b"]),
    ],
)
def test_equal_inputs_in_other_types_have_the_same_hash(one: object, other: object) -> None:
    assert request_of(one) == request_of(other)


def test_arrays_keep_the_hash_that_stored_certificates_name() -> None:
    pixels = np.arange(12, dtype=np.uint8).reshape(1, 3, 4)
    name, frame = request_of(pixels)
    assert name.hex() == "22ccd307bf2b1558cfaa8e09228ff30a6646a8d26d1e82b05367b85a73670bd2"
    assert frame == b"\x94\x03\xa3|u1\x93\x01\x03\x04\xc4\x0c" + bytes(range(12))
    assert request_of(pixels.tolist()) == request_of(pixels.astype(np.int64))


@pytest.mark.parametrize(
    "values",
    [["one", "two\nlines", ""], [{"age": 30}, None], [[1, 2], [3]], [1, "a", True], [2**70]],
)
def test_texts_and_records_reach_the_model_unchanged(values: list[object]) -> None:
    frame = unpacked(request_of(values)[1])
    assert isinstance(frame, InputsFrame)
    assert values_of(read_inputs(frame)) == values


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ("a text", "must be a list, even if there is only one"),
        ([], "1 to 4096 inputs, not 0"),
        (["a"] * 5000, "1 to 4096 inputs, not 5000"),
        (["a" * (1 << 24)], "more than 16,777,216"),
        ([{"age": float("nan")}], "a JSON value"),
        ([b"bytes"], "a JSON value: bytes is not one"),
    ],
)
def test_invalid_inputs_are_refused_with_the_reason(values: object, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        inputs_of(values)


def test_a_peer_that_sends_another_number_of_texts_than_it_says_is_refused() -> None:
    frame = unpacked(request_of(["one", "two"])[1])
    assert isinstance(frame, InputsFrame)
    with pytest.raises(WireError):
        read_inputs(InputsFrame(frame.kind, (1, *frame.shape[1:]), frame.data))
