"""Which runs of PoQI's protocol an answer covers, what it assumes, and what was only tested.

:mod:`poqi.checking.scope_text` puts this into words.
"""

from dataclasses import dataclass, field

from poqi_checker.poqi_protocol.conformance.explanation import is_proved_at_its_size
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, QuestionResult
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_common.core_edits import edited_rules, name_with_edits

_NO_SEARCH = QuestionResult((), 0, 0, 0, 0, None, 0.0)

_UNBOUNDED = None, CheckMethod.RANDOM_RUN, CheckMethod.ASSUMED
"""The methods beside a proof that no bound on the ballots limits; None if no search has begun."""

_PROOFS = CheckMethod.PROOF, CheckMethod.BROADCAST, CheckMethod.DUTIES


@dataclass(frozen=True)
class Scope:
    """A question, and how far its answer goes.

    Attributes:
        profile: the name of the protocol, before the changes of its readings.
        answer: what the checker has found; by default nothing, as for random runs.
        edits: the edits that the protocol ran; a notebook may undo them before it prints this.
    """

    profile: str
    question: Question
    answer: QuestionResult = _NO_SEARCH
    edits: tuple[str, ...] = field(default=(), init=False)

    def __post_init__(self) -> None:
        vars(self).update(edits=edited_rules(self.question.readings.agree_on))

    @property
    def profile_name(self) -> str:
        """The profile as people read it, such as ``paper`` or ``paper (edited)``."""
        return name_with_edits(self.profile, self.edits)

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
    def has_bounded_holds(self) -> bool:
        """True if some such ``holds`` may depend on the lies, the labels or the network."""
        methods = {result.method for result in self.examined_results if result}
        return bool(methods - {CheckMethod.ASSUMED, CheckMethod.TEXT})

    @property
    def is_proved_from_text(self) -> bool:
        """True if integrity holds by the proof from the text of the rules."""
        return any(result and result.method is CheckMethod.TEXT for result in self.answer.results)

    @property
    def assumes_agreement(self) -> bool:
        """True if a verdict uses the proof of agreement with more nodes than the code is proved."""
        uses_proof = bool({CheckMethod.PROOF, CheckMethod.OUTCOMES} & self.answer.methods)
        return uses_proof and not is_proved_at_its_size(self.question.config)

    @property
    def timely_results(self) -> list[PropertyResult]:
        """The results that are only about runs in which the network becomes timely."""
        question = self.question
        names = {entry.name for entry in question.properties if question.assumes_timely(entry)}
        return [result for result in self.answer.results if result.name in names]

    @property
    def results_for_any_samples(self) -> list[PropertyResult]:
        """The results that are proved, and not only for the samples of the question."""
        is_open = self.question.predictions is None
        return [
            result
            for result in self.answer.results
            if is_open and result and result.method in _PROOFS and not result.needs_samples
        ]

    @property
    def has_bound_on_ballots(self) -> bool:
        """True if the bound on the ballots of a sample limits some verdict."""
        answer = self.answer
        if all(map(self.question.assumes_timely, self.question.properties)):
            return False
        if not answer.rests_on_proof and answer.forbidden_step is None:
            return True
        return any(
            not result.covers_all_ballots and result.method not in _UNBOUNDED
            for result in answer.results
        )
