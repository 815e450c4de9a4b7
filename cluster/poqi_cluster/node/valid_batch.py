"""Validate a leader's batch, refusing one that is empty or too large."""

from collections.abc import Sequence

from msgspec import msgpack

from poqi_cluster.inputs import MOST_INPUTS
from poqi_cluster.network.message_format import HASH_BYTES, BatchPart, WireError, hashed


def batch_digest(parts: Sequence[BatchPart]) -> int:
    """Validate a batch, and return the hash by which protocol messages identify it.

    Raises:
        WireError: the batch is empty or too large, or contains a duplicate or empty request.
    """
    names = {part.request for part in parts if len(part.request) == HASH_BYTES and part.inputs > 0}
    inputs = sum(part.inputs for part in parts)
    if not parts or len(names) < len(parts) or inputs > MOST_INPUTS:
        raise WireError("its batch is not valid")
    return int.from_bytes(hashed(msgpack.encode(parts)), "big")
