"""The way from the options of ``poqi certify`` to its figures; also for :func:`poqi.certify`."""

import argparse
from typing import NamedTuple, TypeAlias

import numpy as np

from poqi.evaluating.asking import add_model_options
from poqi.evaluating.certification import (
    ONLY_FOR_WITNESSES,
    PROFILES_TO_CERTIFY,
    CertificationRequest,
    Method,
    certify_protocol,
    certify_published,
    why_estimated,
)
from poqi.evaluating.harm import Flags, Harm, Liars
from poqi.evaluating.inputs import add_outputs_options
from poqi.evaluating.whole_run import AttackedSequence, WholeRun
from poqi.options.common import whole_number_from
from poqi_common.errors import CommandError
from poqi_common.progress import StepProgress, TaskProgress
from poqi_common.resources import cores
from poqi_core import Config
from poqi_core.readings import profile_named
from poqi_runner.kinds.outputs import LoadedAnswers
from poqi_runner.reading.models import faulty_numbers

Shares: TypeAlias = dict[str, float | None]
"""Column of the printed table, such as "certified" -> the share of samples to which it applies."""

COLUMNS = (*Harm._fields, "spoiled")
"""The columns of the printed table."""


class Certified(NamedTuple):
    """What liars can do to one method: any of them, and those of each placement that is listed.

    Attributes:
        quorum: the number of identical messages that a node waits for; None without quorums.
        if_named: for the published protocol, the same if messages name their sample.
        known_to_break: the samples that are certified only then, as ``run`` has shown.
        in_step: for how many samples from the first its nodes are sure to stay in step.
        run: the attack on it over all samples; None if there is none.
        undetermined: why the figures are only estimates; None if they are certified.
    """

    harm: Harm
    by_placement: list[Shares]
    quorum: int | None = None
    if_named: "Certified | None" = None
    known_to_break: Flags | None = None
    in_step: int | None = None
    run: WholeRun | None = None
    undetermined: str | None = None


def add_certification_options(parser: argparse.ArgumentParser) -> None:
    """Declare the options that say which answers are certified, and against which liars."""
    parser.add_argument(
        "-f",
        "--faulty",
        metavar="F",
        type=int,
        required=True,
        help="number of models that lie, and that the protocol must tolerate",
    )
    add_model_options(parser)
    add_outputs_options(parser)
    parser.add_argument(
        "--faulty-nodes",
        metavar="LIST",
        help="models that lie, by number from 0 or name: 3,resnet20 (default: all choices)",
    )
    parser.add_argument(
        "--profile",
        choices=(*PROFILES_TO_CERTIFY, ONLY_FOR_WITNESSES),
        metavar="NAME",
        help=f"protocol: {', '.join(PROFILES_TO_CERTIFY)} (default: all, if feasible); with "
        f"--witness also {ONLY_FOR_WITNESSES}",
    )
    parser.add_argument(
        "--workers",
        metavar="K",
        type=whole_number_from(1),
        default=cores(),
        help="number of processes (default: one for each core)",
    )


def certification_request(
    arguments: argparse.Namespace, reading: LoadedAnswers
) -> CertificationRequest:
    """Build the certification request from the options and the answers."""
    outputs = reading.labelled_scores()
    faults: int = arguments.faulty
    if not 0 <= faults < outputs.nodes:
        raise CommandError(f"-f must be from 0 to {outputs.nodes - 1}, not {faults}")
    liars: Liars = faults
    if arguments.faulty_nodes is not None:
        liars = faulty_numbers(arguments.faulty_nodes, outputs.names, reading.aliases)
        if len(liars) == outputs.nodes:
            raise CommandError("every node is faulty, so there is nothing to certify")
    return CertificationRequest(outputs, faults, liars, arguments.workers)


def of_profile(request: CertificationRequest, profile: str) -> Certified:
    """Compute what liars can do to the protocol that is called ``profile``.

    Raises:
        QuestionError: the checker cannot compute the result for these rules, or so many models.
    """
    readings = profile_named(profile)
    config = Config(request.outputs.nodes, request.faults, readings)
    if config.uses_evidence:
        figures = figures_of(request, certify_protocol(request, readings, request.placements))
        return figures._replace(
            quorum=None if config.has_broadcast else config.quorum,
            undetermined=why_estimated(request, readings),
        )
    published = certify_published(request, readings, request.placements)
    as_read = figures_of(request, published.as_read)
    if_named = figures_of(request, published.if_named)
    in_step = published.in_step(request.liars)
    runs: list[WholeRun] = []
    if in_step < request.outputs.samples:
        with TaskProgress("playing attacks on all samples"):
            runs = AttackedSequence(request, config).whole_runs()
    only_if_named = if_named.harm.certified & ~as_read.harm.certified
    return as_read._replace(
        quorum=config.quorum,
        if_named=if_named,
        known_to_break=only_if_named & np.any([run.broken for run in runs], axis=0),
        in_step=in_step,
        run=next((run for run in runs if run.broken.any()), None),
        undetermined=why_estimated(request, readings),
    )


def figures_of(request: CertificationRequest, method: Method) -> Certified:
    """Compute what the liars of ``request`` can do to a way to agree."""
    by_placement = []
    with StepProgress(len(request.placements), "choices of liars") as progress:
        for placement in request.placements:
            by_placement.append(shares_of(request, method(placement)))
            progress(len(by_placement))
    return Certified(method(request.liars), by_placement)


def shares_of(request: CertificationRequest, harm: Harm) -> Shares:
    """Return the share of the samples in each of the :data:`COLUMNS`."""
    columns = zip(COLUMNS, (*harm, harm.breakable & request.right_without_liars), strict=True)
    return {name: None if flags is None else float(flags.mean()) for name, flags in columns}
