"""Certification: find samples where liars can force a wrong label or block a decision."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from functools import cache, cached_property, partial
from itertools import combinations
from math import comb
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from poqi.certifying.harm import (
    Flags,
    Harm,
    Liars,
    Margins,
    Placement,
    harm_of_average,
    number_of,
)
from poqi.certifying.work_limits import check_search
from poqi_checker.instance import Pattern, QuestionError
from poqi_checker.poqi_protocol.analyses.worst_case import (
    PublishedProtocol,
    RepairedProtocol,
    WorstCase,
    by_frequency,
    canonical_rotation,
)
from poqi_checker.poqi_protocol.conformance.check import gap_in_certificate
from poqi_checker.poqi_protocol.conformance.explanation import sizes_of_certificate
from poqi_checker.poqi_protocol.conformance.shipped import is_edited
from poqi_common.core_edits import edited_rules
from poqi_common.parallel import in_processes
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.words import counted, inflected, percent_at_least, percent_at_most
from poqi_core import Config
from poqi_core.messages.prediction import ABSTAINS
from poqi_core.protocols.rules import most_faults
from poqi_core.readings import Readings, profile_named
from poqi_ensembles.findings.premises import describe_late_votes
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_ensembles.protocol_names import name_profile
from poqi_ensembles.report.page import ShortAnswer
from poqi_runner.errors import setting
from poqi_runner.voting.accuracy_weights import AccuracyWeights
from poqi_runner.voting.decisions import Gate, decide
from poqi_runner.voting.edited_vote import decide_by_nodes
from poqi_runner.voting.rules import Rules
from poqi_runner.voting.tally import Integers

PROFILES_TO_CERTIFY = ("paper", "hardened", "synchronous")
"""Profiles that ``poqi certify`` supports."""

ONLY_FOR_WITNESSES = "experiments"
"""The profile that ``poqi certify`` takes only with ``--witness``."""

AVERAGE = "weighted average"
"""The title of the baseline that averages the scores."""

MOST_PLACEMENTS = 1000
"""Maximum number of choices of liars that are listed one by one."""

MOST_SEARCHED_NODES, MOST_PATTERNS = 16, 10_000
"""Maximum number of nodes, and of patterns of their answers, for rules that need a search."""

type Method = Callable[[Liars], Harm]
"""A way to agree, as a function from the liars to the worst that they can do."""


class Published(NamedTuple):
    """The worst cases of the published protocol over the whole sequence of samples.

    Attributes:
        as_read: with the given readings.
        if_named: if messages name their sample (``name_sample=yes``).
        in_step: for how many samples from the first the nodes are sure to stay in step.
    """

    as_read: Method
    if_named: Method
    in_step: Callable[[Liars], int]


class SearchTooLargeError(QuestionError):
    """Error for rules that need a search, if that search would take too long."""


@dataclass(frozen=True)
class AttackScenario:
    """What is attacked, and by whom: the models' outputs, the true labels, and who may lie.

    Attributes:
        faults: f, the number of lying models that the protocol tolerates.
        liars: the lying models, or their number.
        is_limited: True to refuse a certificate beyond the :mod:`.work_limits`.
    """

    outputs: LabelledScores
    faults: int
    liars: Liars
    workers: int
    is_limited: bool = False

    @cached_property
    def placements(self) -> Sequence[Placement]:
        """Each choice of the lying models; none if there are too many to list."""
        if not isinstance(self.liars, int):
            return [self.liars]
        if comb(self.outputs.nodes, self.liars) > MOST_PLACEMENTS:
            return []
        return [*combinations(range(self.outputs.nodes), self.liars)]

    @cached_property
    def worst_labels(self) -> Integers:
        """The votes for a bound on the published protocol, which has no abstentions.

        A missing vote counts for the wrong label with most votes.  No run may use these.
        """
        votes = self.outputs.votes
        return np.where(votes == ABSTAINS, self.margins.strongest_rivals, votes)

    @cached_property
    def right_without_liars(self) -> Flags:
        """The samples that a vote with this f gives their true label, if nobody lies."""
        outputs = self.outputs
        gate = Gate(min(self.faults, most_faults(outputs.nodes)))

        def scores(rows: Integers | slice[int | None, int | None, None]) -> NDArray[np.float64]:
            return outputs.vectors[:, rows]

        if edited_rules("evidence"):
            decisions, _ = decide_by_nodes(outputs.votes, gate, Rules(), scores, independent=False)
        else:
            decisions = decide(outputs.votes, gate, scores=scores)
        return np.asarray(decisions.labels == outputs.truth)

    @cached_property
    def margins(self) -> Margins:
        """The counted answers."""
        return Margins(self.outputs.votes, self.outputs.truth, number_of(self.liars))


def about_other_f(faults: int, nodes: int, *, is_crowd: bool) -> str:
    """Return a further sentence if a vote of so many models has another f by default."""
    default = "taken from each sample's votes" if is_crowd else Rules().tolerated_faults(nodes)
    if faults == default:
        return ""
    return f" That is in a vote with {setting('faults', faults)}; by default, f is {default}."


def describe_setting(profile: str, faults: int) -> str:
    """Return a sentence on the network for which a certificate of ``profile`` holds."""
    premise = {
        "label": "messages can come in any order",
        "evidence": describe_late_votes(faults),
        "broadcast": "every honest vote counts, given lock-step rounds",
    }[profile_named(profile).agree_on]
    return f"That is between machines, where {premise}."


def certified_answer(
    liars: int, who: str, profile: str, faults: int, certified: Flags, breakable: Flags, remark: str
) -> ShortAnswer:
    """Say what a number of ``liars`` can do, such as "any 2 of 7 models"; add a ``remark``."""
    # Under the published protocol, a silent liar can keep any sample from getting a label.
    promise = "get the right label all the same"
    bound = ""
    if profile_named(profile).agree_on == "label":
        promise = f"can get no label but the right one (profile {name_profile(profile)})"
        bound = "at most "
    share = percent_at_least(float(certified.mean()))
    damage = percent_at_most(float(breakable.mean()))
    return ShortAnswer(
        f"{share} %",
        f"If {who} {'lies' if liars == 1 else 'lie'}, {share}% of "
        f"{counted(len(certified), 'sample')} {promise}, and {bound}{damage}% can get a wrong one. "
        f"{describe_setting(profile, faults)}{remark}",
        question="" if liars == 1 else f"What if {liars} lie?",
    )


def certify_protocol(
    scenario: AttackScenario, readings: Readings, placements: Sequence[Placement]
) -> Method:
    """Prepare the worst cases of the protocol that ``readings`` selects.

    The result takes each of ``placements``, or a number of liars to stand for all of them.

    Raises:
        QuestionError: the checker cannot compute the result for these rules, or so many models.
    """
    nodes = scenario.outputs.nodes
    faults = scenario.faults
    if readings.agree_on == "label":
        return certify_published(scenario, readings, placements).as_read
    protocol = RepairedProtocol(nodes, faults, readings, scenario.workers)
    config = Config(nodes, faults, readings)
    if not protocol.takes_most_votes:
        _check_size(nodes, placements)
        return _searched(scenario, protocol, scenario.outputs.votes, placements)
    if (faulty := max(map(len, placements), default=0)) > faults:
        raise QuestionError(
            f"{counted(faulty, 'node')} {inflected(faulty, 'is', 'are')} faulty, more than f = "
            f"{faults}"
        )
    # In a broadcast, an absent liar lowers the support by the one vote that it could have given.
    # In ballots the proof lets f answers be late, whatever the rules say of the size of evidence.
    late = 0 if config.has_broadcast else faults
    return partial(scenario.margins.harm_between_nodes, support=config.support(nodes), late=late)


def why_estimated(scenario: AttackScenario, readings: Readings) -> str | None:
    """Say why the result of :func:`certify_protocol` is an estimate; None if it is a certificate.

    Only edited rules get estimates.  They may have to be proved to decide, which takes a while.
    """
    config = Config(scenario.outputs.nodes, scenario.faults, readings)
    if not is_edited(config):
        return None
    with TaskProgress("proving the edited rules"):
        return gap_in_certificate(config, scenario.workers)


def where_proved(scenario: AttackScenario, readings: Readings) -> str:
    """Say at which sizes the code behind a certificate of :func:`certify_protocol` is proved."""
    return sizes_of_certificate(Config(scenario.outputs.nodes, scenario.faults, readings))


def as_estimate(answer: ShortAnswer, reason: str | None) -> ShortAnswer:
    """Return ``answer``, marked as no promise if there is a ``reason`` for that."""
    if reason is None:
        return answer
    return ShortAnswer("Undetermined", estimated(answer.sentence, reason), question=answer.question)


def estimated(sentence: str, reason: str | None) -> str:
    """Return ``sentence``, marked as no promise if there is a ``reason`` for that."""
    return sentence if reason is None else f"Undetermined, as {reason}. An estimate: {sentence}"


def certify_published(
    scenario: AttackScenario, readings: Readings, placements: Sequence[Placement]
) -> Published:
    """Prepare the worst cases of the published protocol, as :func:`certify_protocol` does.

    Its messages name no sample.  So from the first sample on that can bring the nodes out of step,
    nothing is guaranteed (``docs/design/search-by-views.md``, "Certificates").

    Raises:
        QuestionError: the checker cannot compute the result for these rules, or so many models.
    """
    outputs = scenario.outputs
    _check_size(outputs.nodes, placements)
    first_with: dict[Pattern, int] = {}
    for sample, row in enumerate(scenario.worst_labels.T.tolist()):
        first_with.setdefault(by_frequency((*row,))[0], sample)
    if scenario.is_limited:  # Even to prepare the search takes seconds.
        patterns = {with_liars(row, liars) for row in first_with for liars in placements}
        different = len({canonical_rotation(pattern)[0] for pattern in patterns})
        if different <= MOST_PATTERNS:  # Of more, no command gives a certificate either.
            check_search(different, outputs.nodes - number_of(scenario.liars))
    protocol = PublishedProtocol(outputs.nodes, scenario.faults, readings)
    alone = _searched(scenario, protocol, scenario.worst_labels, placements)
    keeps_in_step = cache(protocol.keeps_in_step)
    canonical = cache(protocol.canonical)

    @cache
    def in_step(liars: Liars) -> int:
        if isinstance(liars, int):
            return min(map(in_step, placements))
        # The answers to a sample that was left out are unknown, as is what a silent model would do.
        silent = np.flatnonzero(lacks_votes(outputs, liars))[:1].tolist()
        known: int = min([outputs.samples, *outputs.after_gaps, *silent])
        for row, sample in first_with.items():
            if sample >= known or not keeps_in_step(canonical(with_liars(row, liars))[0]):
                return min(sample, known)
        return known

    def harm(liars: Liars, *, is_named: bool) -> Harm:
        certified, breakable, differ, blocked, conflict = alone(liars)
        assert blocked is not None
        assert conflict is not None
        is_later = np.arange(outputs.samples) >= in_step(liars)
        # A node that is left behind also waits for all later samples, and lacks in their quorums.
        blocked = np.logical_or.accumulate(blocked | is_later)
        mixed = is_later & (not is_named)
        return Harm(
            certified & ~mixed, breakable | mixed, differ | mixed, blocked, conflict | mixed
        )

    as_read = partial(harm, is_named=readings.name_sample == "yes")
    return Published(as_read, partial(harm, is_named=True), in_step)


def lacks_votes(outputs: LabelledScores, liars: Placement) -> Flags:
    """Return for each sample whether an honest model has no answer."""
    return np.asarray((np.delete(outputs.votes, liars, axis=0) == ABSTAINS).any(axis=0))


def with_liars(labels: Sequence[int | None], liars: Placement) -> Pattern:
    """Return the pattern of the models' ``labels``, with None for the ``liars``."""
    return tuple(None if node in liars else label for node, label in enumerate(labels))


def _check_size(nodes: int, placements: Sequence[Placement]) -> None:
    """Refuse a search with too many nodes, or with too many choices of liars to list.

    Raises:
        SearchTooLargeError: there are too many.
    """
    if nodes > MOST_SEARCHED_NODES or not placements:
        raise SearchTooLargeError(
            f"these rules need a search, which takes at most {MOST_SEARCHED_NODES} models and "
            f"{MOST_PLACEMENTS:,} choices of liars; the profile hardened takes any number"
        )


def _searched(
    scenario: AttackScenario,
    protocol: PublishedProtocol | RepairedProtocol,
    answers: Integers,
    placements: Sequence[Placement],
) -> Method:
    """Let the checker find the worst case of each pattern of answers, such as ``?AAB``.

    Raises:
        SearchTooLargeError: there are too many patterns.
    """
    # The true label comes last, so that samples with the same pattern share a row.
    named = [
        by_frequency((*row,)) for row in np.vstack([answers, scenario.outputs.truth]).T.tolist()
    ]
    rows, row_of_sample = np.unique([row for row, _ in named], axis=0, return_inverse=True)
    alike: dict[Pattern, tuple[Pattern, tuple[int, ...]]] = {}
    asked: set[Pattern] = set()
    patterns: dict[Placement, list[Pattern]] = {}
    with TaskProgress("comparing the answers of the models"):
        for faulty in placements:
            patterns[faulty] = [with_liars(labels, faulty) for labels in rows[:, :-1].tolist()]
            for pattern in {*patterns[faulty]} - alike.keys():
                alike[pattern] = protocol.canonical(pattern)
                asked.add(alike[pattern][0])
            if len(asked) > MOST_PATTERNS:
                raise SearchTooLargeError(
                    f"these rules need a search, which takes at most {MOST_PATTERNS:,} patterns "
                    "of answers; take fewer samples or models"
                )
    known = _worst_cases(protocol, asked, scenario.workers)
    worst = {pattern: known[plain].renamed(names) for pattern, (plain, names) in alike.items()}
    harms = {
        faulty: np.array(
            [*map(_harm_of, map(worst.__getitem__, own), rows[:, -1].tolist(), strict=False)]
        ).T
        for faulty, own in patterns.items()
    }

    def harm(liars: Liars) -> Harm:
        each = np.array([*harms.values()] if isinstance(liars, int) else [harms[liars]])
        columns = np.vstack([each[:, 0].all(axis=0), each[:, 1:].any(axis=0)])
        return Harm(*columns[:, row_of_sample.ravel()])

    return harm


def _harm_of(worst: WorstCase, truth: int) -> tuple[bool, ...]:
    """Return the fields of :class:`Harm` for one sample."""
    is_breakable = worst.every_label or bool(worst.labels - {truth})
    is_certified = truth in worst.labels and not (is_breakable or worst.conflict)
    return is_certified, is_breakable, worst.differ, worst.blocked, worst.conflict


def _worst_cases(
    protocol: PublishedProtocol | RepairedProtocol, patterns: Collection[Pattern], workers: int
) -> dict[Pattern, WorstCase]:
    known = {}
    with StepProgress(None, "patterns") as progress:
        for pattern, worst in in_processes(protocol.worst_case, patterns, workers):
            known[pattern] = worst
            progress.of(len(known), len(patterns))
    return known


def certify_aggregations(scenario: AttackScenario) -> dict[str, Method]:
    """Return the baselines, in which each node aggregates what it has received, by their names."""
    truth = scenario.outputs.truth
    weights = AccuracyWeights(scenario.outputs.votes, truth)
    return {
        "majority voting": scenario.margins.harm_of_majority,
        AVERAGE: partial(harm_of_average, scenario.outputs.vectors, weights, truth),
    }
