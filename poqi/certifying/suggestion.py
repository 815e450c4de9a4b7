"""The attack that ``poqi certify`` suggests to look at, below its table."""

from contextlib import suppress
from itertools import product
from typing import NamedTuple

import numpy as np

from poqi.certifying.certificates import Certificates, Certified
from poqi.certifying.certification import MOST_SEARCHED_NODES
from poqi.certifying.witness import PROFILES_WITH_WITNESSES, Witnesses
from poqi_checker.poqi_protocol.analyses.attacks import DAMAGES
from poqi_common.terminal import printable
from poqi_common.words import without_passwords
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_runner.errors import DataError

_SAMPLES_TO_TRY = 20
"""How many samples of a column are attacked, to find one to suggest."""


class SuggestedWitness(NamedTuple):
    """A sample, by its name or number, on which a short run of a profile shows a damage."""

    profile: str
    damage: str
    sample: str


def suggest_witness(certificates: Certificates, reading: LoadedAnswers) -> SuggestedWitness | None:
    """Find a run with damage; None if no such run is known.

    Its sample is one that wins a vote without liars, so that the damage is their work.
    """
    scenario = certificates.scenario
    if scenario.outputs.nodes > MOST_SEARCHED_NODES:
        return None
    is_clear = scenario.right_without_liars & scenario.margins.holds((), 1)
    for damage, profile in product(DAMAGES, PROFILES_WITH_WITNESSES):
        figures = certificates.protocols.get(profile)
        if not isinstance(figures, Certified):
            continue
        flags = getattr((figures.if_named or figures).harm, damage) & is_clear
        if figures.known_to_break is not None and figures.known_to_break.any():
            flags = figures.known_to_break
        witnesses = Witnesses(scenario, reading, profile)
        for sample in np.flatnonzero(flags)[:_SAMPLES_TO_TRY].tolist():
            if witnesses.shows(sample, damage) and (name := _identify(witnesses, sample)):
                return SuggestedWitness(profile, damage, name)
    return None


def _identify(witnesses: Witnesses, sample: int) -> str | None:
    """Return the sample's name, or else its number, if a printed command finds it by that."""
    for name in witnesses.name_of(sample), str(sample):
        with suppress(DataError):
            is_printed_whole = name and printable(without_passwords(name)) == name
            if is_printed_whole and witnesses.number_of(name) == sample:
                return name
    return None
