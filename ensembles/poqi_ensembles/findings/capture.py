"""Tell, without gold labels, that the vote of a crowd hangs on a bloc.

The blocs are those among which known samples choose.  One *decides* the vote if its members vote
as one, and many samples would get another answer without them.  Colluders look like this, but so do
the best workers beside many who answer at random.  So a bloc is only reported, never left out.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from statistics import fmean
from typing import Literal, NamedTuple

import numpy as np

from poqi_common.words import counted, first_of, percent
from poqi_ensembles.findings.blocs import Cohesion, grown_blocs, without_models
from poqi_runner.errors import setting
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.crowd import is_crowd
from poqi_runner.voting.decisions import UNDECIDED, Gate, decide
from poqi_runner.voting.tally import Integers, VoteTable, VoteTally, excerpt_of, size_of
from poqi_runner.voting.weights import MOST_CONFUSIONS, Weights, learned_weights

_TIGHT = 1.5
"""The :attr:`.Cohesion.tightness` above which a bloc votes as one."""

_CHANGED = 0.15
"""Share of the samples that must get another answer without a bloc for it to decide the vote."""

_MOST_VOTES = 120_000
"""A larger table is searched on an excerpt with about this number of votes.  No more confusions
than that are learned from it, as their number determines the time."""

_SHUFFLED_VOTES, _MOST_SHUFFLES = 30_000, 99
"""A table is shuffled until this many votes were, as a large one varies less between shuffles."""

_BEYOND_CHANCE = 0.5
"""A bloc must be tighter than any that is found in shuffled votes, and by this much on average."""

_NAMED = 10
"""Maximum number of members that a sentence names."""


class Counting(NamedTuple):
    """How a vote was counted, so that it can be repeated on a part of its votes."""

    gate: Gate
    weights: Weights | Literal["learned"] | None
    independent: bool

    def labels_of(self, votes: SparseVotes, learn: Callable[[SparseVotes], Weights]) -> Integers:
        """Decide all samples; ``learn`` is called if the weights are learned."""
        weights = learn(votes) if isinstance(self.weights, str) else self.weights
        return decide(votes, self.gate, weights=weights, independent=self.independent).labels


class DecidingBloc(NamedTuple):
    """Voters who vote as one, and without whom many samples would get another answer.

    Attributes:
        members: their numbers, in ascending order.
        cohesion: how alike they vote.
        changed: the number of samples whose answer would be replaced by another.
        samples: the number of samples on which all this was counted.
        is_excerpt: True if these are not all samples.
    """

    members: tuple[int, ...]
    cohesion: Cohesion
    changed: int
    samples: int
    is_excerpt: bool

    def observation(self) -> str:
        """Say what was seen, and how many answers hang on it."""
        where = " in an excerpt" if self.is_excerpt else ""
        return (
            f"They vote as one: {self.cohesion.clause()}.  Without them, {self.changed:,} of "
            f"{counted(self.samples, 'sample')}{where} ({percent(self.changed / self.samples)} %) "
            "would get another answer."
        )

    def sentences(self, nodes: Sequence[str]) -> Iterator[str]:
        """Name the first members, and say what was seen and what to do."""
        names = first_of([nodes[member] for member in self.members], _NAMED)
        yield f"The vote hangs on a bloc of {len(self.members):,} nodes: {names}."
        yield self.observation()
        yield advice()


def advice() -> str:
    """Say that a bloc is not an accusation, and how to find out whether it lies."""
    return (
        "They may collude, or be the best workers; votes cannot tell.  Some twenty secret gold "
        f"labels can settle it: give them to the vote with {setting('known')}."
    )


def deciding_bloc(table: VoteTable, counting: Counting) -> DecidingBloc | None:
    """Return the tightest bloc that decides the vote of a crowd; None if none is found.

    Models that all answer the same samples have none: honest ones are often near copies.
    """
    # Without a fixed f, the vote has already found the table to be a crowd's.
    if counting.gate.faults is not None and not is_crowd(table):
        return None
    votes = excerpt_of(table, _MOST_VOTES)
    is_excerpt = size_of(votes) != size_of(table)
    learn = partial(learned_weights, most_confusions=_MOST_VOTES if is_excerpt else MOST_CONFUSIONS)
    tally, learned = VoteTally(votes), learn(votes)
    likeliest = decide(votes, Gate(0), weights=learned, independent=True).labels
    blocs = [(Cohesion.of(tally, bloc), bloc) for bloc in grown_blocs(tally, likeliest)]
    tight = [(cohesion, bloc) for cohesion, bloc in blocs if cohesion.tightness > _TIGHT]
    if not tight:
        return None
    labels = counting.labels_of(votes, lambda _: learned)
    for cohesion, bloc in sorted(tight, key=lambda one: -one[0].tightness):
        others = counting.labels_of(without_models(votes, bloc), learn)
        changed = int(((labels != others) & (labels != UNDECIDED) & (others != UNDECIDED)).sum())
        if changed > _CHANGED * tally.samples:
            if cohesion.tightness <= _tightness_by_chance(votes):
                break
            members = tuple(np.flatnonzero(bloc).tolist())
            return DecidingBloc(members, cohesion, changed, tally.samples, is_excerpt)
    return None


def _tightness_by_chance(votes: SparseVotes) -> float:
    """Return how tight a bloc must be not to be an accident of the search: a permutation test.

    If each voter has only a few votes, some voters always happen to agree.  The search then finds
    as tight a bloc after the votes of each sample were shuffled among its voters.
    """
    random, by_sample = np.random.default_rng(0), np.argsort(votes.sample, kind="stable")
    majority = decide(votes, Gate(0), independent=True).labels
    found = []
    for _ in range(np.clip(_SHUFFLED_VOTES // len(by_sample), 1, _MOST_SHUFFLES)):
        label = np.empty_like(votes.label)
        label[by_sample] = votes.label[np.argsort(votes.sample + random.random(len(label)))]
        tally = VoteTally(votes._replace(label=label))
        blocs = grown_blocs(tally, majority)
        found.append(max(Cohesion.of(tally, bloc).tightness for bloc in blocs))
    return max(*found, fmean(found) + _BEYOND_CHANCE)
