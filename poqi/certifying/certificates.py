"""The way from a request for ``certify`` to its figures, for the command and the function."""

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Literal, NamedTuple

import numpy as np

from poqi.certifying.certification import (
    PROFILES_TO_CERTIFY,
    AttackScenario,
    Method,
    SearchTooLargeError,
    certify_aggregations,
    certify_protocol,
    certify_published,
    where_proved,
    why_estimated,
)
from poqi.certifying.harm import Flags, Harm, Liars
from poqi.certifying.whole_run import AttackedSequence, WholeRun
from poqi.certifying.work_limits import check_proof
from poqi.evaluating.inputs import load_labelled_answers
from poqi.evaluating.requests import CertifyRequest
from poqi.evaluating.voters import Voters
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.conformance.check import MOST_NODES
from poqi_checker.poqi_protocol.conformance.shipped import is_edited
from poqi_common.arguments import spell_argument
from poqi_common.errors import CommandError
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.resources import cores
from poqi_core import Config
from poqi_core.readings import profile_named
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.protocol_names import name_profile
from poqi_ensembles.reading.models import faulty_numbers

type Shares = dict[str, float | None]
"""Column of the printed table, such as "certified" -> the share of samples to which it applies."""

type Attacks = Literal["all", "first", "none"]
"""Which attacks on the published protocol are played: "first" stops at one that does damage.

Each takes seconds, and no bound depends on them."""

COLUMNS = (*Harm._fields, "spoiled")
"""The columns of the printed table."""


class Certified(NamedTuple):
    """What liars can do to one method: any of them, and those of each placement that is listed.

    Attributes:
        right_without_liars: the samples that get their true label if nobody lies.
        quorum: the number of identical messages that a node waits for; None without quorums.
        if_named: for the published protocol, the same if messages name their sample.
        known_to_break: the samples that are certified only then, and that an attack has broken.
        in_step: for how many samples from the first its nodes are sure to stay in step.
        run: the attack on it over all samples; None if there is none.
        undetermined: why the figures are only estimates; None if they are certified.
        counts_one_run: True if ``known_to_break`` counts no other attack than ``run``.
        code_proved: at which sizes the protocol's code is proved; None if no proof is used.
    """

    harm: Harm
    by_placement: list[Shares]
    right_without_liars: Flags
    quorum: int | None = None
    if_named: Certified | None = None
    known_to_break: Flags | None = None
    in_step: int | None = None
    run: WholeRun | None = None
    undetermined: str | None = None
    counts_one_run: bool = False
    code_proved: str | None = None

    @property
    def shares(self) -> Shares:
        """The row of the printed table."""
        return _compute_shares(self.harm, self.right_without_liars)


class Certificates(NamedTuple):
    """The result of ``poqi certify``: what liars can do to each protocol, and to the baselines.

    Attributes:
        protocols: profile -> its figures, or why they are undetermined.
        baselines: the name of a baseline -> its figures.
        rules: the title of a user's rule inside a profile -> its figures, or why it has none.
    """

    scenario: AttackScenario
    protocols: Mapping[str, Certified | str]
    baselines: Mapping[str, Certified]
    rules: Mapping[str, Certified | str] = MappingProxyType({})

    @property
    def methods(self) -> dict[str, Certified | str]:
        """The name of each method, as in JSON -> its figures."""
        titled = {name_protocol(profile): figures for profile, figures in self.protocols.items()}
        return titled | dict(self.baselines) | dict(self.rules)

    @property
    def rows(self) -> dict[str, Certified | str]:
        """The :attr:`methods`, under titles that say which protocols are edited."""
        titles = {name_protocol(one): name_protocol(name_profile(one)) for one in self.protocols}
        return {titles.get(title, title): figures for title, figures in self.methods.items()}

    @property
    def is_undetermined(self) -> bool:
        """Whether some protocol or rule has no figures, or only estimates."""
        return any(
            isinstance(figures, str) or figures.undetermined for figures in self.methods.values()
        )


def name_protocol(profile: str) -> str:
    """Return the title of a protocol among the baselines."""
    return f"PoQI, {profile}"


def choose_liars(request: CertifyRequest, voters: Voters) -> Liars:
    """Return the models that lie, or their number if the request does not name them.

    Raises:
        CommandError, DataError: the request does not fit the models.
    """
    nodes = len(voters.names)
    if not 0 <= request.faults < nodes:
        raise CommandError(
            f"{spell_argument('faults')} must be from 0 to {nodes - 1}, not {request.faults}"
        )
    if request.faulty_nodes is None:
        return request.faults
    liars = faulty_numbers(request.faulty_nodes, voters.names, voters.aliases)
    if len(liars) == nodes:
        raise CommandError("every node is faulty, so there is nothing to certify")
    return liars


def load_scenario(
    request: CertifyRequest, warn: Callable[[str], object]
) -> tuple[LoadedAnswers, AttackScenario]:
    """Read the answers, and find the liars among their models; ``warn`` gets each warning.

    Raises:
        CommandError, DataError: the answers are invalid, or the request does not fit them.
    """
    reading, warnings = load_labelled_answers(request.source)
    outputs = reading.labelled_scores()
    liars = choose_liars(request, Voters.of(reading))
    for warning in warnings:
        warn(warning)
    return reading, AttackScenario(outputs, request.faults, liars, request.workers or cores())


def certify_methods(
    scenario: AttackScenario,
    profile: str | None,
    warn: Callable[[str], object],
    attacks: Attacks = "all",
) -> Certificates:
    """Compute what liars can do to the baselines, and to a profile or to all.

    Among all profiles, the published one is left out with a warning if its search is too large.
    """
    protocols: dict[str, Certified | str] = {}
    for name in PROFILES_TO_CERTIFY if profile is None else (profile,):
        try:
            protocols[name] = certify_profile(scenario, name, attacks)
        except QuestionError as error:
            is_optional = profile is None and name == "paper"
            if is_optional and isinstance(error, SearchTooLargeError):
                warn(f"the profile {name} is left out: {error}")
            else:
                protocols[name] = str(error)
    aggregations = certify_aggregations(scenario)
    baselines = {name: measure_harm(scenario, method) for name, method in aggregations.items()}
    return Certificates(scenario, protocols, baselines)


def certify_profile(scenario: AttackScenario, profile: str, attacks: Attacks = "all") -> Certified:
    """Compute what liars can do to the protocol that is called ``profile``.

    Raises:
        QuestionError: the checker cannot compute the result for these rules, or so many models.
    """
    readings = profile_named(profile)
    config = Config(scenario.outputs.nodes, scenario.faults, readings)
    if scenario.is_limited and is_edited(config):
        if config.nodes > MOST_NODES:  # No work would give more than an estimate.
            raise QuestionError(why_estimated(scenario, readings))
        check_proof(config.nodes)
    if config.uses_evidence:
        figures = measure_harm(scenario, certify_protocol(scenario, readings, scenario.placements))
        reason = why_estimated(scenario, readings)
        return figures._replace(
            quorum=None if config.has_broadcast else config.quorum,
            undetermined=reason,
            code_proved=None if reason else where_proved(scenario, readings),
        )
    published = certify_published(scenario, readings, scenario.placements)
    as_read = measure_harm(scenario, published.as_read)
    if_named = measure_harm(scenario, published.if_named)
    in_step = published.in_step(scenario.liars)
    runs: list[WholeRun] = []
    if attacks != "none" and in_step < scenario.outputs.samples:
        with TaskProgress("playing attacks on all samples"):
            runs = AttackedSequence(scenario, config).whole_runs(until_damage=attacks == "first")
    only_if_named = if_named.harm.certified & ~as_read.harm.certified
    return as_read._replace(
        quorum=config.quorum,
        if_named=if_named,
        known_to_break=only_if_named & np.any([run.broken for run in runs], axis=0),
        in_step=in_step,
        run=next((run for run in runs if run.broken.any()), None),
        undetermined=why_estimated(scenario, readings),
        counts_one_run=attacks == "first",
    )


def measure_harm(
    scenario: AttackScenario, method: Method, right_without_liars: Flags | None = None
) -> Certified:
    """Compute what the liars of ``scenario`` can do to a way to agree.

    They *spoil* only samples that are ``right_without_liars``; by default, in a plain vote.
    """
    if right_without_liars is None:
        right_without_liars = scenario.right_without_liars
    by_placement = []
    with StepProgress(len(scenario.placements), "choices of liars") as progress:
        for placement in scenario.placements:
            by_placement.append(_compute_shares(method(placement), right_without_liars))
            progress(len(by_placement))
    return Certified(method(scenario.liars), by_placement, right_without_liars)


def _compute_shares(harm: Harm, right_without_liars: Flags) -> Shares:
    """Return the share of the samples in each of the :data:`COLUMNS`."""
    columns = zip(COLUMNS, (*harm, harm.breakable & right_without_liars), strict=True)
    return {name: None if flags is None else float(flags.mean()) for name, flags in columns}
