"""What a seed draws beside the lies: the order of the samples, and which models lie.

Each draw is run as an experiment of its own, on the samples in its order and with its liars.  So
all methods share it, and its stored runs and its certificates are those of no other draw.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.measurement import Measurement
from poqi_ensembles.experiments.methods import Ensemble
from poqi_runner.voting.tally import Integers

ORDER, LIARS = VARIABLES = "order", "liars"
"""What seeds can vary."""

_STREAMS = {ORDER: 1, LIARS: 2}
"""The numbers that follow a seed, so that these draws and the lies are independent."""


class Draw(NamedTuple):
    """What one seed has drawn.

    Attributes:
        order: the numbers of the samples as they come; None if they keep their order.
        liars: each choice of liars in the design that this seed runs -> who lies in its place.
    """

    seed: int
    order: Integers | None
    liars: Mapping[tuple[int, ...], tuple[int, ...]]

    def apply(self, ensemble: Ensemble, design: Design) -> tuple[Ensemble, Design]:
        """Return the experiment of this seed alone."""
        design = design._replace(placements=[*self.liars.values()], seeds=1, first_seed=self.seed)
        if (order := self.order) is None:
            return ensemble, design
        outputs, rounded = ensemble.outputs, ensemble.rounded_scores
        outputs = outputs._replace(
            vectors=outputs.vectors.take(order, axis=1),
            votes=outputs.votes.take(order, axis=1),
            truth=outputs.truth[order],
            kept=None if outputs.kept is None else outputs.kept[order],
            after_gaps=(),
        )
        rounded = None if rounded is None else rounded.take(order, axis=1)
        return replace(ensemble, outputs=outputs, rounded_scores=rounded), design

    def restore_order(self, run: Measurement) -> Measurement:
        """Return a run with each sample in its own place, so that seeds can be compared."""
        return run if self.order is None else run._replace(right=run.right[self.order.argsort()])


def draw_for_seeds(ensemble: Ensemble, design: Design, vary: Sequence[str]) -> Iterator[Draw]:
    """Yield the draw of each seed that has something to run; none if nothing varies."""
    outputs = ensemble.outputs
    for seed in range(design.seeds if vary else 0):
        order = _shuffle(outputs.samples, seed, ORDER) if ORDER in vary else None
        # Without liars, only the order can make a second run differ from the first.
        liars = {one: one for one in design.placements if one or ORDER in vary or seed == 0}
        if LIARS in vary:
            models = _shuffle(outputs.nodes, seed, LIARS).tolist()
            liars = {one: (*sorted(models[: len(one)]),) for one in liars}
        if liars:
            yield Draw(seed, order, liars)


def _shuffle(count: int, seed: int, what: str) -> Integers:
    return np.random.default_rng([seed, _STREAMS[what]]).permutation(count)


def describe_order(samples: int) -> str:
    """Return the sentence that names the order of each seed."""
    return (
        "Seed s, from 0, takes the samples in the order "
        f"numpy.random.default_rng([s, {_STREAMS[ORDER]}]).permutation({samples})."
    )
