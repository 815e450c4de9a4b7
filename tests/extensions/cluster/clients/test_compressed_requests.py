"""Nodes accept requests that are compressed with gzip or deflate, up to a maximum size."""

import gzip
import zlib
from random import Random

import pytest

from poqi_cluster.server.bodies import LARGEST_BODY, _unpack

DATA = bytes(Random(0).choices(range(256), k=200_000)) + b" " * 200_000


def raw(data: bytes) -> bytes:
    """Compress data without a zlib header; some clients call this format deflate."""
    packer = zlib.compressobj(wbits=-zlib.MAX_WBITS)
    return packer.compress(data) + packer.flush()


@pytest.mark.parametrize(
    "body",
    [
        gzip.compress(DATA),
        gzip.compress(DATA[:70_000]) + gzip.compress(b"") + gzip.compress(DATA[70_000:]),
        b"".join(gzip.compress(DATA[at : at + 1000]) for at in range(0, len(DATA), 1000)),
        gzip.compress(DATA) + bytes(100_000),
        zlib.compress(DATA),
        raw(DATA),
    ],
    ids=["gzip", "three members", "blocks", "filled up", "deflate", "without a header"],
)
def test_every_kind_of_compressed_body_is_unpacked(body: bytes) -> None:
    assert _unpack(body) == DATA


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize(
    ("body", "reason"),
    [
        (gzip.compress(DATA)[:-9], "truncated"),
        (gzip.compress(DATA) + gzip.compress(DATA)[:99], "truncated"),
        (gzip.compress(DATA) + b"more", "does not match its Content-Encoding"),
        (b"", "truncated"),
        (gzip.compress(bytes(LARGEST_BODY + 1)), "too large once it is decompressed"),
        (2 * gzip.compress(bytes(LARGEST_BODY // 2 + 1)), "too large once it is decompressed"),
        (gzip.compress(b"") * 20_000, "too large once it is decompressed"),
    ],
)
def test_damaged_and_too_large_bodies_are_refused(body: bytes, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        _unpack(body)
