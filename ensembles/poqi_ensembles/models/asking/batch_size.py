"""The size of a model's batches: it grows while that saves time, and ends at the quickest."""

from math import inf

_FIRST, _LARGEST, _GAIN = 8, 1 << 16, 0.85
"""Batches begin small, and grow while that cuts the time for each input to this share."""

_QUICK, _LARGEST_QUICK = 0.1, 4096
"""Seconds that are too few to compare, and the size up to which such batches grow anyway."""


class BatchSize:
    """Choice of the size for one model.

    Attributes:
        next: the number of inputs in the next batch.
    """

    def __init__(self, given: int | None, step: int) -> None:
        """Keep to the ``given`` size, or grow by the factor ``step``."""
        self.next = given or _FIRST
        self._largest = given or _LARGEST
        self._step = step
        self._seconds: dict[int, float] = {}
        """Size of a batch -> the least time that each of its inputs has taken."""
        self._is_warm = False

    def halve(self) -> None:
        """Keep below the last size, for which memory has run out."""
        self.next = self._largest = max(self.next // 2, 1)
        self._seconds = {size: each for size, each in self._seconds.items() if size <= self.next}

    def note(self, inputs: int, seconds: float) -> None:
        """Choose the next size, after a batch of the last one with that many ``inputs``."""
        size, is_quick = self.next, seconds < _QUICK
        is_first = not self._is_warm
        self._is_warm = True
        if is_first and not is_quick:  # The first call has also set the model up.
            return
        each = self._seconds[size] = min(seconds / inputs, self._seconds.get(size, inf))
        larger = min(self._step * size, self._largest)
        has_gained = each < _GAIN * self._seconds.get(size // self._step, inf)
        if larger not in self._seconds and (has_gained or (is_quick and size < _LARGEST_QUICK)):
            self.next = larger
        elif not is_quick:
            self.next = min(self._seconds, key=lambda tried: (self._seconds[tried], -tried))
