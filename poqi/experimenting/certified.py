"""The column ``certified`` of an experiment: what ``poqi certify`` promises for the same liars."""

from collections.abc import Callable
from itertools import product

from poqi.evaluating.certificates import certify_profile
from poqi.evaluating.certification import (
    PROFILES_TO_CERTIFY,
    AttackScenario,
    certify_aggregations,
)
from poqi.evaluating.harm import Harm
from poqi_checker.instance import QuestionError
from poqi_core import ConfigError
from poqi_core.readings import profile_named
from poqi_runner.experiments.design import Design
from poqi_runner.experiments.methods import AnyMethod, BaselineMethod, Ensemble, ProtocolMethod
from poqi_runner.experiments.rows import CertifiedShares

_BASELINES = {"majority": "majority voting", "weighted_average": "weighted average"}
"""Baseline -> its name in ``poqi certify``."""


def certified_shares(
    ensemble: Ensemble, design: Design, workers: int, warn: Callable[[str], object]
) -> CertifiedShares:
    """Return the accuracy that no attack can lower, wherever there is a certificate."""
    shares = {}
    reasons = {}
    for liars, method in product(design.placements, design.methods):
        if isinstance(method, ProtocolMethod) and len(liars) > ensemble.faults:
            continue
        try:
            harm = _harm(AttackScenario(ensemble.outputs, ensemble.faults, liars, workers), method)
        except (QuestionError, ConfigError) as error:
            reasons[method.title] = str(error)
            continue
        if harm is not None:
            # The published protocol can leave a certified sample undecided, which counts as wrong.
            stays_right = harm.certified if harm.blocked is None else harm.certified & ~harm.blocked
            shares[method.title, liars] = float(stays_right.mean())
    for title, reason in reasons.items():
        warn(f"{title} is not certified: {reason}")
    return shares


def _harm(request: AttackScenario, method: AnyMethod) -> Harm | None:
    """Return the worst that the liars can do; None if ``poqi certify`` lacks the method.

    Raises:
        QuestionError, ConfigError: it has the method, but promises nothing in this case.
    """
    if isinstance(method, BaselineMethod) and method.name in _BASELINES:
        return certify_aggregations(request)[_BASELINES[method.name]](request.liars)
    for profile in PROFILES_TO_CERTIFY:
        if isinstance(method, ProtocolMethod) and method.readings == profile_named(profile):
            figures = certify_profile(request, profile, attacks="none")
            if figures.undetermined is not None:
                raise QuestionError(figures.undetermined)
            return figures.harm
    return None
