"""The certificate of a user's rule of votes inside a protocol.

It rests on the protocol's own certificate, which says that honest nodes agree on the evidence, and
on the enumeration of that evidence.
"""

from collections.abc import Callable
from functools import cache
from itertools import combinations
from math import comb

import numpy as np

from poqi.evaluating.certificates import Certified, certify_profile, measure_harm
from poqi.evaluating.certification import AttackScenario
from poqi.evaluating.harm import Flags, Harm, Liars, Placement, number_of
from poqi_checker.instance import QuestionError
from poqi_core import Config
from poqi_core.readings import profile_named
from poqi_runner.experiments.enumeration import Enumeration, count_late_votes
from poqi_runner.experiments.premises import NoCertificateError
from poqi_runner.voting.tally import Integers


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
        return measure_harm(scenario, compute_harm)._replace(quorum=protocol.quorum)
    except NoCertificateError as error:
        raise QuestionError(str(error)) from None
