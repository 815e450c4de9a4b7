"""Random changes to encoded data, also inside the JSON and MessagePack that it contains."""

import json
from contextlib import suppress
from random import Random

from msgspec import DecodeError, Raw, msgpack

_DEEP = 3000
"""Depth of nesting at which decoders raise a ``RecursionError``."""

_NUMBERS = -(2**63), -1, 0, 1, 3, 4, 255, 2**31 - 1, 2**32, 2**62, 2**64 - 1
_OTHERS = None, True, float("nan"), "", "0", "1/0", "1e999", b"", bytes(32), bytes(64), [], [[]], {}


def mutated(data: bytes, random: Random) -> bytes:
    """Return MessagePack or JSON with one part replaced, removed, repeated or added."""
    if data[:1] in (b"{", b"["):
        with suppress(ValueError, TypeError, RecursionError):
            odd = [*_NUMBERS, 10**30, None, "", [], "DEEP"]
            text = json.dumps(_changed(json.loads(data), random, odd))
            return text.replace('"DEEP"', "[" * _DEEP + "]" * _DEEP).encode()
    with suppress(DecodeError, ValueError, RecursionError):
        odd = [*_NUMBERS, *_OTHERS, Raw(b"\x91" * _DEEP + b"\x90"), Raw(b"\xa1\xff")]
        return msgpack.encode(_changed(msgpack.decode(data), random, odd))
    return random.choice([data[:-1], data + b"\0", data[::-1]])


def _changed(value, random, odd):
    if isinstance(value, list | dict) and value and random.random() < 0.85:
        key = random.choice(list(value) if isinstance(value, dict) else range(len(value)))
        value[key] = _changed(value[key], random, odd)
        return value
    if isinstance(value, list) and value:
        return random.choice([value[:-1], value[1:], 2 * value, [*value, random.choice(odd)]])
    if isinstance(value, dict):
        return value | {"more": random.choice([odd[-2], odd[-1]])}
    if isinstance(value, bytes) and value and random.random() < 0.8:
        return mutated(value, random)
    if isinstance(value, int) and random.random() < 0.8:
        return random.choice([*_NUMBERS, min(value + 1, 2**62)])
    return random.choice(odd)
