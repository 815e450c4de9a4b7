"""The paper's experiments: which models, protocols, attacks and liars its tables have.

Source: Papaioannou, Mygdalis, Pitas, "Proof of Quality Inference (PoQI)", section IV.
"""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from poqi_core.protocols.rules import most_faults
from poqi_core.readings import EXPERIMENTS, HARDENED, PAPER, PROFILES, Readings, with_changes
from poqi_ensembles.experiments.design import Design, attackers_of, placements_of
from poqi_ensembles.experiments.methods import BaselineMethod, Ensemble, ProtocolMethod
from poqi_ensembles.load import read
from poqi_ensembles.paper.schema import OUTPUTS_SCHEMA
from poqi_ensembles.reading.request import ReadRequest
from poqi_runner.errors import DataError
from poqi_runner.paper.outputs import read_outputs
from poqi_runner.paper.published import AS_PUBLISHED, DATA_SETS, TABLE_II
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


_LIARS = 1, 3
"""The numbers of liars in Table II."""


class EvaluatedFile(NamedTuple):
    """The outputs of networks for a test set, with the samples that are used.

    Attributes:
        data_set: its name in :data:`.DATA_SETS`; "" if it is unknown.
        path: the file, if ``poqi paper outputs`` has written it and all its networks are used; None
            for any other outputs.
    """

    data_set: str
    path: Path | None
    ensemble: Ensemble


def describe_file(path: Path) -> tuple[str, int]:
    """Return the data set and the number of networks in a file of ``poqi paper outputs``.

    For anything else, return ``("", 0)``.
    """
    with suppress(DataError):
        if path.is_file() and isinstance((file := read_outputs(path)).note, dict):
            data_set = file.note.get("data_set")
            if isinstance(data_set, str) and data_set in DATA_SETS:
                return data_set, len(file.names)
    return "", 0


def source_of(path: Path, samples: int | None) -> EvaluatedFile:
    """Read the first ``samples`` of a file that :func:`describe_file` knows; None for all.

    Raises:
        DataError: the file has fewer samples.
    """
    file = read_outputs(path)
    data_set = str(file.note["data_set"])
    available = len(file.labels)
    if samples is not None and not 1 <= samples <= available:
        raise DataError(f"--samples must be from 1 to {available}, not {samples}")
    request = ReadRequest((OUTPUTS_SCHEMA,), unwanted=(), first=samples)
    outputs = read(path, request).labelled().labelled_scores()
    return EvaluatedFile(data_set, path, Ensemble(outputs, most_faults(outputs.nodes)))


def _make_protocol(title: str, readings: Readings) -> ProtocolMethod:
    profile = next((name for name in PROFILES if PROFILES[name] == readings), "paper")
    return ProtocolMethod(title, readings, profile)


def _list_liars(source: EvaluatedFile, *, every_attack: bool) -> tuple[int, ...]:
    """Return the numbers of liars in the tables, if there are enough networks."""
    is_in_table_ii = any(data_set == source.data_set for data_set, _ in TABLE_II)
    return _LIARS if every_attack or is_in_table_ii or source.path is None else ()


def _networks_for(source: EvaluatedFile, liars: int) -> int:
    # As in the paper, most nodes are honest.  For PoQI's own files, the tables go beyond that.
    return 2 * liars + 1 if source.path is None else liars + 1


def list_left_out(source: EvaluatedFile, *, every_attack: bool) -> dict[int, int]:
    """Return each number of liars for which there are too few networks -> how many it needs."""
    numbers = _list_liars(source, every_attack=every_attack)
    needed = {liars: _networks_for(source, liars) for liars in numbers}
    return {liars: own for liars, own in needed.items() if own > source.ensemble.outputs.nodes}


def design_of(
    source: EvaluatedFile, variants: Mapping[str, Readings], seeds: int, *, every_attack: bool
) -> Design:
    """Return the experiment of the paper's tables, or with ``every_attack`` a larger one."""
    names = source.ensemble.outputs.names
    last = len(names) - 1
    alone = min(4, last) if source.data_set == "svhn" else last
    places = {1: (alone,), 3: (0, (last + 1) // 2, last)}  # The same faulty nodes as in Table II.
    left_out = list_left_out(source, every_attack=every_attack)
    numbers = _list_liars(source, every_attack=every_attack)
    liars = [(), *(places[number] for number in numbers if number not in left_out)]
    protocols = [_make_protocol(title, readings) for title, readings in variants.items()]
    return Design(
        [*_RULES_OF_THE_PAPER, *(_ROBUST_RULES if every_attack else ()), *protocols],
        attackers_of([*ATTACKS] if every_attack else "random"),
        placements_of(liars, names, {}),
        seeds,
    )
