"""The paper's experiments: who lies with which attack, and the saved result of each run.

Source: Papaioannou, Mygdalis, Pitas, "Proof of Quality Inference (PoQI)", section IV.

Each result is saved immediately, so an interrupted command resumes where it stopped.  The file name
depends on the outputs and settings, but not on the code: remove the files after changing the code.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, fields
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple, TypeAlias

from poqi_common.fileio import write_file
from poqi_core.readings import EXPERIMENTS, HARDENED, PAPER, Readings, with_changes
from poqi_core.version import format_fields
from poqi_runner.errors import DataError, writing
from poqi_runner.kinds.classes.evaluation import evaluate_by_simulation
from poqi_runner.load import read
from poqi_runner.paper.published import AS_PUBLISHED, DATA_SETS, TABLE_II
from poqi_runner.provenance import FORMAT, check_format, digest
from poqi_runner.reading.bundled import OUTPUTS_SCHEMA, read_outputs
from poqi_runner.reading.request import ReadRequest
from poqi_runner.simulation.attacks import ATTACKS, RANDOM_ATTACKS
from poqi_runner.voting.accuracy import METHODS
from poqi_runner.voting.decisions import count_decisions
from poqi_runner.voting.rules import Rules

SEEDS = 3
"""Default number of random seeds with which a randomized experiment is repeated."""

VARIANTS = {
    AS_PUBLISHED: EXPERIMENTS,
    "PoQI, paper": PAPER,
    "PoQI, paper, quorum=majority": with_changes(PAPER, {"quorum": "majority"}),
    "PoQI, hardened": HARDENED,
}
"""Name of a protocol variant -> its readings.  Saved results are found by these names."""


_EARLIER_VARIANTS = {
    **{name: readings for name, readings in VARIANTS.items() if name != AS_PUBLISHED},
    "PoQI, hardened": with_changes(HARDENED, {"outcome": "vote"}),
}
"""The variants of the releases before 0.4."""


def is_of_earlier_release(folder: Path) -> bool:
    """Return whether a folder has runs of a release before 0.4, whose tables had other rows."""
    for path in folder.glob(f"{'[0-9a-f]' * 64}.json"):
        with suppress(OSError, ValueError, TypeError, KeyError):
            if "tie_break" not in json.loads(path.read_bytes())["decided_by"]:
                return True
    return False


@contextmanager
def earlier_variants() -> Iterator[None]:
    """Give the tables, in a ``with`` block, the rows that they had in the releases before 0.4."""
    current = VARIANTS.copy()
    VARIANTS.clear()
    VARIANTS.update(_EARLIER_VARIANTS)
    try:
        yield
    finally:
        VARIANTS.clear()
        VARIANTS.update(current)


def variant_with(readings: Readings, name: str) -> str:
    """Return the name of the variant that has ``readings``; a new one is added as ``name``."""
    if readings not in VARIANTS.values():
        VARIANTS[name] = readings
    return next(known for known, its in VARIANTS.items() if its == readings)


class EvaluatedFile(NamedTuple):
    """File that ``poqi paper outputs`` has written, and how many of its samples are used."""

    data_set: str
    path: Path
    sha256: str
    names: tuple[str, ...]
    samples: int


class Case(NamedTuple):
    """Settings of an experiment.

    An experiment whose attack draws random numbers is repeated with several seeds.

    Attributes:
        source: the file with the outputs of the networks.
        variant: a name in :data:`VARIANTS`.
        attack: the name of the attack; empty if no node is faulty.
        faulty: the numbers of the faulty nodes.
    """

    source: EvaluatedFile
    variant: str
    attack: str
    faulty: tuple[int, ...]


@dataclass(frozen=True)
class CaseResult:
    """Result of an experiment.

    All numbers except the quorum are fractions of the samples, from 0 to 1.

    Attributes:
        quorum: the number of matching votes needed to decide a label.
        own: the accuracy of each network alone.
        accuracy: the accuracy of each honest node, by aggregation rule such as ``majority`` or
            ``poqi``.
        differing: aggregation rule -> the fraction of samples for which two honest nodes have
            different labels.
        decided_by: the fraction of samples for each way to decide one, such as ``consensus`` or
            ``undecided``.
    """

    quorum: int
    own: list[float]
    accuracy: dict[str, list[float]]
    differing: dict[str, float]
    decided_by: dict[str, float]


Results: TypeAlias = Mapping[Case, Sequence[CaseResult]]
"""Experiment -> its results, one per seed."""


def source_of(path: Path, samples: int | None) -> EvaluatedFile:
    """Read the network names and the data set from a file of outputs.

    ``samples`` is the number of leading samples to use; None for all.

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
    return EvaluatedFile(data_set, path, digest(path), file.names, samples or available)


def experiments(
    sources: Sequence[EvaluatedFile], variants: Sequence[str], seeds: int, *, every_attack: bool
) -> Iterator[tuple[Case, int]]:
    """Yield the experiments of the paper's tables, or with ``every_attack`` all, with each seed."""
    for source in sources:
        last = len(source.names) - 1
        alone = 4 if source.data_set == "svhn" else last  # The same faulty nodes as in Table II.
        placements: list[tuple[int, ...]] = [(), (alone,), (0, (last + 1) // 2, last)]
        is_in_table_ii = any(data_set == source.data_set for data_set, _ in TABLE_II)
        for faulty in placements if every_attack or is_in_table_ii else [()]:
            for attack in (ATTACKS if every_attack else ("random",)) if faulty else ("",):
                for variant in variants:
                    for seed in range(seeds if attack in RANDOM_ATTACKS else 1):
                        yield Case(source, variant, attack, faulty), seed


def run_experiment(case: Case, seed: int, folder: Path) -> CaseResult:
    """Run an experiment, or load its result if it was saved in ``folder`` before.

    Raises:
        DataError: the file of outputs is missing, or the result cannot be written.
        RulesError: there are too few nodes.
    """
    source = case.source
    readings = VARIANTS[case.variant]
    # PoQI 0.3 saved results of ``outcome=vote`` under the name that now means the plurality.
    rule = ["plurality"] if readings.outcome == "plurality" else []
    depends_on = (source.sha256, source.samples, *case[1:], seed, *rule)
    path = folder / f"{sha256(repr(depends_on).encode()).hexdigest()}.json"
    if path.exists():
        return _saved_result(path)
    request = ReadRequest((OUTPUTS_SCHEMA,), unwanted=(), first=source.samples)
    attack = case.attack if case.faulty else None
    rules = Rules(case.faulty, attack=attack, seed=seed, changed_readings=readings)
    agreement = evaluate_by_simulation(read(source.path, request), rules)
    accuracy, decided_by = agreement.accuracy, count_decisions(agreement.decided_by)
    assert accuracy is not None
    result = CaseResult(
        rules.config(len(source.names)).quorum,
        [*accuracy.of_models],
        {method: [own[method] for own in accuracy.by_node.values()] for method in METHODS},
        accuracy.differing,
        {way: decided_by[way] / source.samples for way in WAYS_TO_DECIDE.values()},
    )
    with writing(path):
        write_file(path, json.dumps({**format_fields(FORMAT), **asdict(result)}).encode())
    return result


def _saved_result(path: Path) -> CaseResult:
    try:
        found = json.loads(path.read_bytes())
        check_format(found, path)
        return CaseResult(*(found[field.name] for field in fields(CaseResult)))
    except DataError:
        raise
    except (ValueError, TypeError, KeyError):
        raise DataError(f"{path} is damaged; remove it") from None


WAYS_TO_DECIDE = {
    "consensus": "consensus",
    "experts": "experts",
    "most honest": "most_honest",
    "tie-break": "tie_break",
    "undecided": "undecided",
}
"""Column title -> key in :attr:`CaseResult.decided_by`."""
