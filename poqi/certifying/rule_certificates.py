"""The certificate of a user's rule of votes inside a protocol.

It rests on the protocol's own certificate, which says that honest nodes agree on the evidence, and
on the enumeration of that evidence.
"""

from collections.abc import Callable
from functools import cache, partial
from itertools import combinations
from math import comb
from typing import NamedTuple

import numpy as np

from poqi.certifying.certificates import Certified, certify_profile, measure_harm
from poqi.certifying.certification import AttackScenario
from poqi.certifying.harm import Flags, Harm, Liars, Placement, number_of
from poqi.certifying.work_limits import check_enumeration
from poqi.evaluating.named_functions import parse_function
from poqi_checker.instance import QuestionError
from poqi_common.terminal import printable
from poqi_core import Config
from poqi_core.readings import profile_named
from poqi_ensembles.experiments.design import name_item
from poqi_ensembles.experiments.enumeration import Enumeration, count_late_votes
from poqi_ensembles.experiments.inside import PROFILES_WITH_EVIDENCE
from poqi_ensembles.experiments.methods import apply_rule
from poqi_ensembles.experiments.missing_votes import describe_outvoting
from poqi_ensembles.experiments.premises import NoCertificateError
from poqi_runner.voting.tally import Integers


class NamedRule(NamedTuple):
    """A user's function from votes of shape (models, samples) to a label for each sample."""

    name: str
    function: Callable[[Integers], object]

    def certify(self, scenario: AttackScenario, profile: str) -> Certified:
        """Do what :func:`certify_rule` does."""
        return certify_rule(scenario, profile, self._bind(scenario))

    def list_warnings(self, scenario: AttackScenario) -> list[str]:
        """Return a warning if missing votes outvote real ones in this rule."""
        outputs = scenario.outputs
        mistake = describe_outvoting(self._bind(scenario), outputs.nodes, outputs.classes)
        return [] if mistake is None else [f"the rule {self.name} {mistake}"]

    def _bind(self, scenario: AttackScenario) -> Callable[[Integers], Integers]:
        return partial(apply_rule, f"the rule {self.name}", self.function, scenario.outputs.classes)


def load_rule(rule: Callable[[Integers], object] | str) -> NamedRule:
    """Return the rule of a request: a function, or the one that ``FILE.py:NAME`` names.

    Raises:
        CommandError: the file is missing, fails, or lacks the name.
    """
    if callable(rule):
        return NamedRule(printable(name_item(rule)), rule)
    named = parse_function(rule)
    assert named is not None, "the request has checked it"
    return NamedRule(named.name, named.load())


def certify_in_profiles(
    scenario: AttackScenario, profile: str | None, rule: NamedRule
) -> dict[str, Certified | str]:
    """Return the rule's rows for a profile, or for both: title -> figures, or why there are none.

    Raises:
        ExperimentError: the rule fails on the models' own votes.
    """
    rows: dict[str, Certified | str] = {}
    for name in PROFILES_WITH_EVIDENCE if profile is None else (profile,):
        title = f"{name}+{rule.name}"
        try:
            rows[title] = rule.certify(scenario, name)
        except QuestionError as error:
            rows[title] = str(error)
    return rows


def certify_rule(
    scenario: AttackScenario, profile: str, decide: Callable[[Integers], Integers]
) -> Certified:
    """Compute what liars can do to the rule ``decide`` inside a profile that agrees on evidence.

    Raises:
        QuestionError: the profile has no certificate here, or the rule cannot have one.
        ExperimentError: the rule fails on the models' own votes.
    """
    protocol = certify_profile(scenario, profile)
    if protocol.undetermined is not None:
        raise QuestionError(protocol.undetermined)
    outputs = scenario.outputs
    late = count_late_votes(Config(outputs.nodes, scenario.faults, profile_named(profile)))
    placements = comb(outputs.nodes, scenario.liars) if isinstance(scenario.liars, int) else 1
    never = np.zeros(outputs.samples, dtype=np.bool_)

    def search(liars: Placement) -> tuple[Flags, Flags]:
        return enumeration.search(liars)[:2]

    # Placements that are listed one by one are asked for twice.
    search_once = cache(search) if scenario.placements else search

    def compute_harm(liars: Liars) -> Harm:
        certified = ~never
        breakable = never.copy()
        choices = combinations(range(outputs.nodes), liars) if isinstance(liars, int) else [liars]
        for stays_right, can_go_wrong in map(search_once, choices):
            certified &= stays_right
            breakable |= can_go_wrong
        return Harm(certified, breakable, differ=never, blocked=never)

    try:
        enumeration = Enumeration(decide, outputs, number_of(scenario.liars), late, placements)
        if scenario.is_limited:
            check_enumeration(enumeration.work)
        is_right = decide(outputs.classes_at(outputs.votes)) == outputs.classes_at(outputs.truth)
        figures = measure_harm(scenario, compute_harm, is_right)
    except NoCertificateError as error:
        raise QuestionError(str(error)) from None
    return figures._replace(quorum=protocol.quorum, code_proved=protocol.code_proved)
