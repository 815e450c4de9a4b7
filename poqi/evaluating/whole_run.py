"""One run of the published protocol over all samples, and the pieces of such runs.

The liars let one honest node run ahead (:mod:`~poqi_checker.poqi_protocol.analyses.running_ahead`).
A run has only votes that were given.  So it covers a *stretch* of samples: consecutive ones that
have a true label, and an answer of every honest model.
"""

from collections.abc import Iterator, Sequence
from functools import cache
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from poqi.evaluating.certification import CertificationRequest, lacks_votes, with_liars
from poqi.evaluating.harm import Flags, Placement
from poqi_checker.instance import Pattern
from poqi_checker.poqi_protocol.analyses.attacks import AttackPlan
from poqi_checker.poqi_protocol.analyses.running_ahead import RunAhead, splitting_primaries
from poqi_checker.poqi_protocol.analyses.worst_case import by_frequency
from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS
from poqi_runner.votes import VoteScores

_LOOK_BACK = 200
"""How many samples before its target a piece can begin."""

_LATER = 2
"""How many samples after its target a piece can need, so that the other nodes decide that one."""


class WholeRun(NamedTuple):
    """The damage of one run over all samples.

    Attributes:
        wrong: honest node -> the samples that it gives a wrong label.
        stretches: how many times the run begins; more than once if samples or votes are missing.
    """

    liars: Placement
    wrong: dict[int, Flags]
    stretches: int

    @property
    def broken(self) -> Flags:
        """The samples that some honest node gives a wrong label."""
        return np.asarray(np.any([*self.wrong.values()], axis=0))

    @property
    def victim(self) -> int:
        """The honest node with most wrong labels."""
        return max(self.wrong, key=lambda node: int(self.wrong[node].sum()))


class Piece(NamedTuple):
    """A run over some samples, which the liars begin in a view of their choice."""

    liars: Placement
    samples: Sequence[int]
    start_view: int


class AttackedSequence:
    """The samples of a request, as the liars of the published protocol see them.

    Attributes:
        votes: for each sample, the class that each model answers; -1 for none.
        truth: the true class of each sample.
    """

    def __init__(self, request: CertificationRequest, config: Config) -> None:
        self._request, self._config = request, config
        # Class numbers mean the same in every sample, and places in the vectors do not.
        classes_at = VoteScores(request.outputs.vectors, request.outputs.kept).classes_at
        self.votes, self.truth = (
            classes_at(request.outputs.votes).T,
            classes_at(request.outputs.truth),
        )
        self._stretches = cache(self._find_stretches)
        self._splits = cache(self._find_splits)

    def pattern(self, sample: int, liars: Placement) -> Pattern:
        """Return what the honest models answer for a sample."""
        return with_liars(self.votes[sample].tolist(), liars)

    def stretch_with(self, sample: int, liars: Placement) -> range:
        """Return the stretch that contains ``sample``; it is empty if there is none."""
        return next((one for one in self._stretches(liars) if sample in one), range(0))

    def _find_stretches(self, liars: Placement) -> list[range]:
        outputs = self._request.outputs
        silent = np.flatnonzero(lacks_votes(outputs, liars) & (not self._config.uses_evidence))
        skipped = set(silent.tolist())
        cuts = {0, outputs.samples, *outputs.after_gaps, *skipped, *(silent + 1).tolist()}
        return [range(start, end) for start, end in pairwise(sorted(cuts)) if start not in skipped]

    def _splits_at(self, sample: int) -> dict[Placement, list[int]]:
        """Return the liars that can split the nodes on a sample, each with the views for that."""
        return self._splits(by_frequency((*self.votes[sample].tolist(),))[0])

    def _find_splits(self, row: Pattern) -> dict[Placement, list[int]]:
        patterns = {liars: with_liars(row, liars) for liars in self._request.placements}
        return {
            liars: views
            for liars, pattern in patterns.items()
            if ABSTAINS not in pattern and (views := splitting_primaries(self._config, pattern))
        }

    def _first_liars(self) -> Placement | None:
        """Return the liars who can split the nodes first; None if none can before the end."""
        for sample in range(len(self.truth) - 1):
            for liars in self._splits_at(sample):
                if sample + 1 in self.stretch_with(sample, liars):
                    return liars
        return None

    def whole_run(self) -> WholeRun | None:
        """Play the run of the liars who can split the nodes first; None if there are none."""
        liars = self._first_liars()
        if liars is None:
            return None
        honest = (node for node in range(self._config.nodes) if node not in liars)
        wrong = {node: np.zeros(len(self.truth), dtype=np.bool_) for node in honest}
        for stretch in self._stretches(liars):
            if not any(liars in self._splits_at(sample) for sample in stretch[:-1]):
                continue
            predicted = [self.pattern(sample, liars) for sample in stretch]
            for node, decided in RunAhead(self._config, predicted, liars[0]).decisions().items():
                samples = stretch.start + np.array([*decided], dtype=np.int64)
                wrong[node][samples] = self.truth[samples] != np.array([*decided.values()])
        return WholeRun(liars, wrong, len(self._stretches(liars)))

    def pieces_before(self, target: int) -> Iterator[Piece]:
        """Yield runs from a split to ``target``, those with the latest split first."""
        for start in range(target - 1, max(-1, target - 1 - _LOOK_BACK), -1):
            for liars, views in self._splits_at(start).items():
                stretch = self.stretch_with(target, liars)
                if start in stretch:
                    for end in _ends(target, stretch):
                        yield Piece(liars, range(start, end), views[0])

    def piece_of_whole_run(self, target: int) -> Iterator[Piece]:
        """Yield the stretch of :meth:`whole_run` that contains ``target``, if there is one."""
        liars = self._first_liars()
        stretch = range(0) if liars is None else self.stretch_with(target, liars)
        if liars and any(liars in self._splits_at(sample) for sample in stretch[:-1]):
            yield Piece(liars, stretch, liars[0])

    def abridged(self, piece: Piece, target: int, most: int) -> Iterator[Piece]:
        """Yield runs of up to ``most`` samples: the split of ``piece``, and some at ``target``."""
        liars, stretch = piece.liars, range(piece.samples[0], piece.samples[-1] + 1)
        splits = (one for one in range(stretch.start, target) if liars in self._splits_at(one))
        split = next(splits, None)
        if split is None:
            return
        for first in range(target - 1, split - 1, -1)[:most]:
            for end in _ends(target, stretch):
                samples = sorted({split, *range(first, end)})
                for view in self._splits_at(split)[liars] if len(samples) <= most else ():
                    yield Piece(liars, samples, view)

    def plan(self, piece: Piece, target: int) -> AttackPlan:
        """Return the attack of ``piece`` on the sample ``target``."""
        predicted = tuple(self.pattern(sample, piece.liars) for sample in piece.samples)
        place, truth = piece.samples.index(target), int(self.truth[target])
        return AttackPlan(predicted, place, truth, piece.start_view, runs_ahead=True)


def _ends(target: int, stretch: range) -> list[int]:
    """Return where a piece of ``stretch`` can end: with its target, or some samples later."""
    return sorted({target + 1, min(stretch.stop, target + 1 + _LATER)})
