"""The paper's experiments: which models, protocols, attacks and liars its tables have.

Source: Papaioannou, Mygdalis, Pitas, "Proof of Quality Inference (PoQI)", section IV.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from poqi_core.protocols.rules import most_faults
from poqi_core.readings import EXPERIMENTS, HARDENED, PAPER, PROFILES, Readings, with_changes
from poqi_runner.errors import DataError
from poqi_runner.experiments.design import Design, attackers_of, placements_of
from poqi_runner.experiments.methods import BaselineMethod, Ensemble, ProtocolMethod
from poqi_runner.load import read
from poqi_runner.paper.published import AS_PUBLISHED, DATA_SETS, TABLE_II
from poqi_runner.reading.bundled import OUTPUTS_SCHEMA, read_outputs
from poqi_runner.reading.request import ReadRequest
from poqi_runner.simulation.attacks import ATTACKS

SEEDS = 3
"""Default number of random seeds with which a randomized experiment is repeated."""

VARIANTS: Mapping[str, Readings] = {
    AS_PUBLISHED: EXPERIMENTS,
    "PoQI, paper": PAPER,
    "PoQI, paper, quorum=majority": with_changes(PAPER, {"quorum": "majority"}),
    "PoQI, hardened": HARDENED,
}
"""Name of a protocol variant -> its readings."""

_RULES_OF_THE_PAPER = (
    BaselineMethod("Weighted Average", "weighted_average"),
    BaselineMethod("Majority Voting", "majority"),
)

_ROBUST_RULES = (
    BaselineMethod("Median", "median"),
    BaselineMethod("Trimmed mean", "trimmed_mean"),
    BaselineMethod("Geometric median", "geometric_median"),
)
"""Further aggregation rules, for the tables of every attack."""


class EvaluatedFile(NamedTuple):
    """File that ``poqi paper outputs`` has written, with the samples that are used."""

    data_set: str
    path: Path
    ensemble: Ensemble


def source_of(path: Path, samples: int | None) -> EvaluatedFile:
    """Read the first ``samples`` of a file of outputs; None for all.

    Raises:
        DataError: ``poqi paper outputs`` did not write the file, or it has fewer samples.
    """
    file = read_outputs(path)
    data_set = file.note.get("data_set")
    if not isinstance(data_set, str) or data_set not in DATA_SETS:
        raise DataError(f"{path} is not for a data set of the paper; use poqi paper outputs")
    available = len(file.labels)
    if samples is not None and not 1 <= samples <= available:
        raise DataError(f"--samples must be from 1 to {available}, not {samples}")
    request = ReadRequest((OUTPUTS_SCHEMA,), unwanted=(), first=samples)
    outputs = read(path, request).labelled().labelled_scores()
    return EvaluatedFile(data_set, path, Ensemble(outputs, most_faults(outputs.nodes)))


def _make_protocol(title: str, readings: Readings) -> ProtocolMethod:
    profile = next((name for name in PROFILES if PROFILES[name] == readings), "paper")
    return ProtocolMethod(title, readings, profile)


def design_of(
    source: EvaluatedFile, variants: Mapping[str, Readings], seeds: int, *, every_attack: bool
) -> Design:
    """Return the experiment of the paper's tables, or with ``every_attack`` a larger one.

    Raises:
        DataError: there are too few nodes.
    """
    names = source.ensemble.outputs.names
    last = len(names) - 1
    alone = 4 if source.data_set == "svhn" else last  # The same faulty nodes as in Table II.
    liars: list[tuple[int, ...]] = [()]
    if every_attack or any(data_set == source.data_set for data_set, _ in TABLE_II):
        liars += [(alone,), (0, (last + 1) // 2, last)]
    protocols = [_make_protocol(title, readings) for title, readings in variants.items()]
    return Design(
        [*_RULES_OF_THE_PAPER, *(_ROBUST_RULES if every_attack else ()), *protocols],
        attackers_of([*ATTACKS] if every_attack else "random"),
        placements_of(liars, names, {}),
        seeds,
    )
