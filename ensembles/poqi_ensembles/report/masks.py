"""Cards for masks: the agreed mask of a picture, with its disputed pixels in a warning colour."""

import zlib
from collections.abc import Collection, Hashable, Iterator, Sequence
from math import ceil, prod
from typing import NamedTuple

import numpy as np

from poqi_common.words import percent
from poqi_ensembles.findings.findings import VoteFindings
from poqi_ensembles.findings.liars import mark_liar
from poqi_ensembles.report.cards import CardRow, card
from poqi_ensembles.report.examples import DISPUTED, Dissent, highest, identity
from poqi_ensembles.report.markup import Markup
from poqi_runner.voting.tally import Integers, matches_of, part_of

_MODELS = 4
"""Number of models on a card: those that differ most from the agreed mask."""

_SIDE = 168
"""Length in pixels of the longer side of a drawn mask."""

_PALETTE = bytes.fromhex("e8703a 27313d 9db4cf 5a7799 d3deea 41566f 7c97b6")
"""Colour of disputed pixels, and the colours that the classes take in turn."""


class MaskPictures(NamedTuple):
    """Pictures whose pixels are the samples of a vote, one picture after the other.

    Attributes:
        names: the names of the pictures; empty if they have none.
    """

    names: Sequence[Hashable]
    shapes: Sequence[tuple[int, ...]]


def mask_pictures(findings: VoteFindings) -> MaskPictures:
    """Return the pictures of a vote on masks of one size; two unnamed axes are one picture."""
    shape = findings.labels.shape
    if len(shape) == 2 and not findings.samples:
        return MaskPictures((), [shape])
    return MaskPictures(findings.samples, [shape[1:]] * shape[0])


def mask_cards(
    findings: VoteFindings, suspects: Collection[int], dissent: Dissent, pictures: MaskPictures
) -> Iterator[Markup]:
    """Yield cards for the pictures with the largest share of disputed pixels."""
    ends, is_disputed = np.cumsum([0, *map(prod, pictures.shapes)]), dissent.against > 0
    shares = np.array(
        [part.mean() if part.size else 0 for part in np.split(is_disputed, ends[1:-1])]
    )
    names = findings.node_names
    for picture in highest(shares, DISPUTED).tolist():
        pixels = np.arange(ends[picture], ends[picture + 1])
        votes, agreed = part_of(findings.votes, pixels), findings.labels.ravel()[pixels]
        equal, answered = matches_of(votes, agreed)
        apart = (answered - equal) / np.maximum(answered, 1)
        rows = [
            CardRow(
                f"{percent(apart[model])} % differ",
                [(mark_liar(findings, model, names[model]), model in suspects)],
                are_votes=False,
            )
            for model in highest(apart, _MODELS).tolist()
        ]
        name, preview = identity(findings, pictures.names, picture, "image")
        if len(shape := pictures.shapes[picture]) == 2:
            colours = np.where(is_disputed[pixels], 0, 1 + agreed % (len(_PALETTE) // 3 - 1))
            preview = _png(colours.reshape(shape))
        yield card(name, preview, rows, f"{percent(shares[picture])} % disputed")


def _png(colours: Integers) -> bytes:
    """Scale an array of places in the palette, and encode it; Pillow need not be installed."""
    step = max(colours.shape) / _SIDE
    rows, columns = (
        (np.arange(ceil(side / step - 1e-9)) * step).astype(int) for side in colours.shape
    )
    # In PNG, each row begins with a byte that names its filter.
    lines = np.pad(colours[np.ix_(rows, columns)], ((0, 0), (1, 0))).astype(np.uint8)
    chunks = (
        b"IHDR" + len(columns).to_bytes(4) + len(rows).to_bytes(4) + bytes([8, 3, 0, 0, 0]),
        b"PLTE" + _PALETTE,
        b"IDAT" + zlib.compress(lines.tobytes()),
        b"IEND",
    )
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        (len(chunk) - 4).to_bytes(4) + chunk + zlib.crc32(chunk).to_bytes(4) for chunk in chunks
    )
