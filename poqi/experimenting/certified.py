"""The column ``certified`` of an experiment: what ``poqi certify`` promises for the same liars.

Only the majority differs: ``certify`` counts its ties as lost, and here the lowest class wins them,
as it does in the runs and would in a user's own majority.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import product
from typing import NamedTuple

from poqi.certifying.certificates import certify_profile
from poqi.certifying.certification import PROFILES_TO_CERTIFY, AttackScenario, certify_aggregations
from poqi.certifying.harm import Flags
from poqi.certifying.rule_certificates import certify_rule
from poqi.certifying.work_limits import TooMuchWorkError
from poqi.experimenting.certify_commands import CertifyCommands
from poqi_checker.instance import QuestionError
from poqi_common.words import counted, joined
from poqi_core import ConfigError
from poqi_core.readings import profile_named
from poqi_ensembles.experiments.close_votes import CloseVotes
from poqi_ensembles.experiments.design import Design
from poqi_ensembles.experiments.methods import (
    AnyMethod,
    BaselineMethod,
    Ensemble,
    InsideMethod,
    ProtocolMethod,
    find_protocol,
)
from poqi_ensembles.experiments.rows import CertifiedShares
from poqi_ensembles.experiments.schedule import Runs


class CertifiedColumn(NamedTuple):
    """The accuracies that no attack can lower, and notes on how to read them."""

    shares: CertifiedShares
    notes: Sequence[str] = ()


class _Certificate(NamedTuple):
    """The samples that stay right.

    Attributes:
        reach: the number of samples before the first at which the published protocol may stall;
            None if there is no such sample.
    """

    stays_right: Flags
    reach: int | None = None


def certify_design(
    ensemble: Ensemble,
    design: Design,
    workers: int,
    warn: Callable[[str], object],
    runs: Runs,
    commands: CertifyCommands,
) -> CertifiedColumn:
    """Certify each method that can be, for each choice of liars.

    One that exceeds the :mod:`.work_limits` is left out, and a note has its command.  Ctrl-C ends
    only this part of an experiment, with a warning, and the accuracies stay.
    """
    shares = {}
    reasons = {}
    limits = {}
    notes: dict[tuple[str, str], list[int]] = {}
    left_out: dict[tuple[str, str], list[tuple[int, str]]] = {}
    try:
        for liars, method in product(design.placements, design.methods):
            if isinstance(method, ProtocolMethod) and len(liars) > ensemble.faults:
                continue
            if _is_edit_of_the_paper(method):
                limits[method.title] = f"{method.title}: edits of the paper get no certificate."
                continue
            scenario = AttackScenario(
                ensemble.outputs, ensemble.faults, liars, workers, is_limited=True
            )
            try:
                certificate = _certify(ensemble, scenario, method)
                if certificate is not None and isinstance(method, InsideMethod):
                    _check_against_runs(certificate.stays_right, design, runs, method.title, liars)
            except TooMuchWorkError as error:
                protocol = find_protocol(method)
                command = commands.spell(
                    scenario, method, str(protocol and _find_profile(protocol))
                )
                left_out.setdefault((method.title, str(error)), []).append((len(liars), command))
                continue
            except (QuestionError, ConfigError) as error:
                if isinstance(method, InsideMethod):
                    notes.setdefault((method.title, str(error)), []).append(len(liars))
                else:
                    reasons[method.title] = str(error)
                continue
            if certificate is None:
                continue
            shares[method.title, liars] = float(certificate.stays_right.mean())
            if certificate.reach is not None and method.title not in limits:
                names = [ensemble.outputs.names[liar] for liar in liars]
                limits[method.title] = _explain_stall(method.title, names, certificate.reach)
    except KeyboardInterrupt:
        warn("interrupted while certifying: the accuracies are complete, the certificates are not")
    for title, reason in reasons.items():
        warn(f"{title} is not certified: {reason}")
    refusals = [_explain(*key, numbers) for key, numbers in notes.items()]
    refusals += [_explain_limit(*key, ensemble, own) for key, own in left_out.items()]
    return CertifiedColumn(shares, [*_state_premises(design, shares), *refusals, *limits.values()])


def _is_edit_of_the_paper(method: AnyMethod) -> bool:
    if not isinstance(method, ProtocolMethod):
        return False
    return method.readings.agree_on == "label" and bool(method.edits)


def _state_premises(design: Design, shares: CertifiedShares) -> Iterator[str]:
    """Yield a note on what the certificates of users' rules assume, if there are any."""
    certified = {title for title, _ in shares}
    rules = [method.title for method in design.methods if isinstance(method, InsideMethod)]
    if titles := [title for title in rules if title in certified]:
        yield (
            f"The certificates of {joined(titles)} are about the rule applied to one sample at a "
            "time. That it draws no lots, and decides a whole table alike, was only tested."
        )


def _explain(title: str, reason: str, numbers_of_liars: Sequence[int]) -> str:
    return f"{title} has no certificate for {_count_liars(numbers_of_liars)}: {reason}."


def _explain_limit(
    title: str, reason: str, ensemble: Ensemble, left_out: Sequence[tuple[int, str]]
) -> str:
    """Return a note with a command for each choice of liars that is ``left_out``."""
    numbers, commands = zip(*left_out, strict=True)
    note = (
        f"{title}: the certificate for {_count_liars(numbers)} among "
        f"{counted(ensemble.outputs.nodes, 'model')} is left out, as {reason}. To compute it, "
        "which can take long:"
    )
    return "\n  ".join([note, *commands])


def _count_liars(numbers: Sequence[int]) -> str:
    *others, last = dict.fromkeys(numbers)
    return f"{', '.join(map(str, others))} or " * bool(others) + counted(last, "liar")


def _explain_stall(title: str, liars: Sequence[str], reach: int) -> str:
    """Say why the published protocol's certificate can lie far below its accuracy."""
    who = f"with lies by {joined(liars)}" if liars else "even without liars"
    when = f"after {counted(reach, 'sample')}" if reach else "on the first sample"
    return (
        f"{title}: {who}, a node may get stuck or out of step {when}, and nothing is certified "
        "from there on, as the protocol has no rule to recover. The runs behind the accuracy give "
        "up such a sample, and go on."
    )


def _certify(
    ensemble: Ensemble, scenario: AttackScenario, method: AnyMethod
) -> _Certificate | None:
    """Return the samples that stay right; None if ``poqi certify`` lacks the method.

    Raises:
        QuestionError, ConfigError: it has the method, but promises nothing in this case.
    """
    if isinstance(method, BaselineMethod) and method.name == "majority":
        return _Certificate(CloseVotes(ensemble.outputs, scenario.placements[0]).keeps_majority)
    if isinstance(method, BaselineMethod) and method.name == "weighted_average":
        harm = certify_aggregations(scenario)["weighted average"](scenario.liars)
        return _Certificate(harm.certified)
    if isinstance(method, InsideMethod):
        profile = _find_profile(method.protocol)
        if profile is None:
            raise QuestionError("a profile with changed readings has none")
        harm = certify_rule(scenario, profile, partial(method.decide, ensemble)).harm
        return _Certificate(harm.certified)
    if not isinstance(method, ProtocolMethod) or (profile := _find_profile(method)) is None:
        return None
    figures = certify_profile(scenario, profile, attacks="none")
    if figures.undetermined is not None:
        raise QuestionError(figures.undetermined)
    harm = figures.harm
    if harm.blocked is None or not harm.blocked.any():
        return _Certificate(harm.certified)
    # The published protocol can leave a certified sample undecided, which counts as wrong.
    return _Certificate(harm.certified & ~harm.blocked, int(harm.blocked.argmax()))


def _find_profile(protocol: ProtocolMethod) -> str | None:
    alike = (name for name in PROFILES_TO_CERTIFY if profile_named(name) == protocol.readings)
    return next(alike, None)


def _check_against_runs(
    stays_right: Flags, design: Design, runs: Runs, title: str, liars: tuple[int, ...]
) -> None:
    """Withdraw a rule's certificate if a run refutes it, since its premises are only tested.

    Raises:
        QuestionError: a run does.
    """
    for attacker in design.attackers:
        for run in runs[title, attacker.title, liars]:
            if (run.right[stays_right] < len(run.by_node)).any():
                raise QuestionError(
                    "the rule does not decide each sample alone, or draws lots: under "
                    f"{attacker.title} it misses a sample that it gets right by itself"
                )
