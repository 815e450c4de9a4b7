"""Split many lines of plain text into dictionary-encoded columns, with no Python loop over rows."""

from collections.abc import Iterable
from functools import reduce
from operator import or_

import numpy as np
from numpy.typing import NDArray

_WORD = 8

_LONGEST_CELL = 5 * _WORD
"""Number of bytes above which cells, padded to the longest, would take too much memory."""

_MASKS = np.array([(1 << 8 * length) - 1 for length in range(_WORD + 1)], np.uint64)

_Words = NDArray[np.uint64]

Codes = NDArray[np.int32]

_Cells = tuple[list[_Words], Codes]
"""The first eight bytes of the distinct cells, their second eight, ...; and each row's index."""


def coded_columns(
    chunks: Iterable[str], mark: str, width: int, wanted: Iterable[int]
) -> dict[int, tuple[list[str], list[Codes]]] | None:
    """Return for each wanted column its distinct texts, in order, and each chunk's indices of them.

    A chunk is some whole lines.  The result is None if a row has not ``width`` cells, is empty or
    has a quotation mark, or if a wanted cell is too long.
    """
    parts: dict[int, list[_Cells]] = {column: [] for column in wanted}
    is_last = np.arange(width) == width - 1
    for lines in chunks:
        text = lines.replace("\r\n", "\n") if "\r" in lines else lines
        if '"' in text or "\0" in text or "\r" in text:
            return None
        if not text.endswith("\n"):
            text += "\n"
        chunk = text.encode() + bytes(_LONGEST_CELL)
        chars = np.frombuffer(chunk, np.uint8)
        ends = np.flatnonzero((chars == ord(mark)) | (chars == ord("\n")))
        if len(ends) % width or ((chars[ends].reshape(-1, width) == ord("\n")) != is_last).any():
            return None
        starts = np.concatenate([[-1], ends[:-1]]).reshape(-1, width)
        starts += 1
        # A row that starts with a space or is only separators may be empty.
        if (chars[starts[:, 0]] <= ord(" ")).any() or (
            ends[width - 1 :: width] - starts[:, 0] < width
        ).any():
            return None
        words = np.ndarray(len(chunk) - _WORD + 1, "<u8", chunk, strides=(1,))
        for column, own in parts.items():
            at = starts[:, column]
            length = ends[column::width] - at
            if length.max() > _LONGEST_CELL:
                return None
            offsets = range(0, max(length.max(), 1), _WORD)
            cells = [words[at + n] & _MASKS.take(length - n, mode="clip") for n in offsets]
            own.append(_distinct(cells))
    return {column: _coded(parts.pop(column)) for column in [*parts]}


def _coded(chunks: list[_Cells]) -> tuple[list[str], list[Codes]]:
    """Give the chunks of a column, each of which is encoded by itself, one list of texts."""
    words, numbers = _distinct(
        [
            np.concatenate([own[n] if n < len(own) else np.zeros_like(own[0]) for own, _ in chunks])
            for n in range(max(len(own) for own, _ in chunks))
        ]
    )
    lookups = np.split(numbers, np.cumsum([len(own[0]) for own, _ in chunks[:-1]], dtype=int))
    for lookup, (_, codes) in zip(lookups, chunks, strict=True):
        codes[:] = lookup.take(codes)
    ends = np.full(len(words[0]), ord("\n"), np.uint64)
    padded = np.column_stack([*words, ends]).astype("<u8", copy=False).tobytes()
    texts = padded.translate(None, b"\0").decode().split("\n")
    texts.pop()
    return texts, [codes for _, codes in chunks]


def _distinct(words: list[_Words]) -> _Cells:
    """Encode cells, with the distinct ones in the order of their first appearance."""
    first = _first_equal_rows(words)
    rows = np.flatnonzero(first == np.arange(len(first), dtype=np.int32))
    numbers = np.empty(len(first), np.int32)
    numbers[rows] = np.arange(len(rows))
    return [one[rows] for one in words], numbers.take(first)


def _first_equal_rows(words: list[_Words]) -> Codes:
    """Return for each row the first one with the same words.

    Each round puts the rows into a hash table.  Those that meet another value there try again with
    another hash, which is random, so that no file can make the rounds many.
    """
    random = np.random.default_rng()
    rows = np.arange(len(words[0]), dtype=np.int32)
    first, own = None, words
    while len(rows):
        bits = min(len(rows).bit_length(), 22)
        slots = np.zeros(len(rows), np.uint64)
        for one in own:
            slots ^= one
            slots *= random.integers(1 << 64, dtype=np.uint64) | np.uint64(1)
            slots ^= slots >> np.uint64(32)
        places = (slots >> np.uint64(64 - bits)).view(np.int64)
        table = np.empty(1 << bits, np.int32)
        table[places[::-1]] = rows[::-1]  # The earliest row is written last.
        met = table.take(places)
        if first is None:
            first = met
        else:
            first[rows] = met
        differs = np.flatnonzero(
            reduce(or_, (a.take(met) != b for a, b in zip(words, own, strict=True)))
        )
        rows, own = rows[differs], [one[differs] for one in own]
    return rows if first is None else first
