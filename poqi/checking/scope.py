"""Which runs of PoQI's protocol an answer covers, what it assumes, and what was only tested.

:mod:`poqi.checking.scope_text` puts this into words.
"""

from dataclasses import dataclass
from enum import Enum, auto

from poqi_checker.poqi_protocol.conformance.explanation import is_proved_at_its_size
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, QuestionResult
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict

_NO_SEARCH = QuestionResult((), 0, 0, 0, 0, None, 0.0)

_UNBOUNDED = None, CheckMethod.RANDOM_RUN, CheckMethod.ASSUMED
"""The methods beside a proof that no bound on the ballots limits; None if no search has begun."""


class Assumed(Enum):
    """What a ``holds`` takes for granted."""

    PROOF_AT_THIS_SIZE = auto()
    PARTIAL_SYNCHRONY = auto()
    CHAIN_OF_LEMMAS = auto()


class OnlyTested(Enum):
    """What a ``holds`` needs, and only tests have shown."""

    CODE_OUTSIDE_THE_PROOF = auto()
    CODE_AT_THIS_SIZE = auto()
    REDUCTIONS = auto()


class BallotBound(Enum):
    """Which verdicts the bound on the ballots of a sample limits."""

    ALL = auto()
    SEARCHED = auto()
    NONE = auto()


@dataclass(frozen=True)
class Scope:
    """A question, and how far its answer goes.

    Attributes:
        profile: the name of the protocol, before the changes of its readings.
        answer: what the checker has found; by default nothing, as for random runs.
    """

    profile: str
    question: Question
    answer: QuestionResult = _NO_SEARCH

    @property
    def examined_results(self) -> list[PropertyResult]:
        """The results, without those that are vacuous before any proof or search."""
        return [
            result for result in self.answer.results if result.method is not CheckMethod.VACUOUS
        ]

    @property
    def has_holds(self) -> bool:
        """True if a search or an argument, not an assumption, says that a property holds."""
        return any(
            result.verdict is Verdict.HOLDS and result.method is not CheckMethod.ASSUMED
            for result in self.examined_results
        )

    @property
    def assumes_agreement(self) -> bool:
        """True if a verdict uses the proof of agreement with more nodes than the code is proved."""
        uses_proof = CheckMethod.PROOF in self.answer.methods
        return uses_proof and not is_proved_at_its_size(self.question.config)

    @property
    def timely_results(self) -> list[PropertyResult]:
        """The results that are only about runs in which the network becomes timely."""
        question = self.question
        names = {entry.name for entry in question.properties if question.assumes_timely(entry)}
        return [result for result in self.answer.results if result.name in names]

    @property
    def assumed(self) -> list[Assumed]:
        """What the properties that hold take for granted."""
        assumed = [Assumed.PROOF_AT_THIS_SIZE] if self.assumes_agreement else []
        if any(self.timely_results):
            assumed += [Assumed.PARTIAL_SYNCHRONY, Assumed.CHAIN_OF_LEMMAS]
        return assumed

    @property
    def only_tested(self) -> list[OnlyTested]:
        """What the properties that hold need, beyond what is proved or searched."""
        only_tested = []
        if self.answer.rests_on_proof and not is_proved_at_its_size(self.question.config):
            only_tested.append(OnlyTested.CODE_AT_THIS_SIZE)
        elif self.answer.rests_on_proof or CheckMethod.DUTIES in self.answer.methods:
            # The duties are proved only at the size of the question.
            only_tested.append(OnlyTested.CODE_OUTSIDE_THE_PROOF)
        if self.has_holds:
            only_tested.append(OnlyTested.REDUCTIONS)
        return only_tested

    @property
    def ballot_bound(self) -> BallotBound:
        """Which verdicts the bound on the ballots limits, in a protocol that has ballots."""
        answer = self.answer
        if all(map(self.question.assumes_timely, self.question.properties)):
            return BallotBound.NONE
        if not answer.rests_on_proof and answer.forbidden_step is None:
            return BallotBound.ALL
        for result in answer.results:
            if not result.covers_all_ballots and result.method not in _UNBOUNDED:
                return BallotBound.SEARCHED
        return BallotBound.NONE
