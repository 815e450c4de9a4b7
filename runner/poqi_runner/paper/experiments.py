"""The paper's experiments: which nodes lie, with which attacks, and how many seeds.

Source: Papaioannou, Mygdalis, Pitas, "Proof of Quality Inference (PoQI)", section IV.

Each result is saved immediately, so an interrupted command resumes where it stopped.  The file name
depends on the outputs and settings, but not on the code: remove the files after changing the code.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, fields
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple, TypeAlias

from poqi_core.protocols.thresholds import most_faults
from poqi_core.readings import HARDENED, PAPER, Readings, with_changes
from poqi_core.version import format_fields
from poqi_runner.atomic_writes import write_bytes_whole
from poqi_runner.data_errors import DataError
from poqi_runner.file_origin import FORMAT, check_format, digest
from poqi_runner.models_and_labels.outputs import open_outputs
from poqi_runner.models_and_labels.outputs_file import read_outputs
from poqi_runner.models_and_labels.true_labels import load_labels
from poqi_runner.paper.published_figures import DATA_SETS
from poqi_runner.simulation.attacks import ATTACKS, RANDOM_ATTACKS
from poqi_runner.simulation.evaluation import evaluate
from poqi_runner.simulation.evaluation_settings import Settings

SEEDS = 3
"""Default number of random seeds with which a randomized experiment is repeated."""

VARIANTS = {
    "PoQI, paper": PAPER,
    "PoQI, paper, quorum=majority": with_changes(PAPER, {"quorum": "majority"}),
    "PoQI, hardened": HARDENED,
}
"""Name of a protocol variant -> its readings."""


def add_variant(name: str, readings: Readings) -> None:
    """Add a variant of the protocol, which gets a row of its own in every table.

    Results are saved under its name, so a changed variant needs a new name.
    """
    VARIANTS[name] = readings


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
        decided_by: the fraction of samples for each of ``consensus``, ``experts``, ``most_honest``
            and ``undecided``.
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


def all_experiments(sources: Sequence[EvaluatedFile], seeds: int) -> Iterator[tuple[Case, int]]:
    """Yield every experiment with each of its seeds."""
    for source in sources:
        last = len(source.names) - 1
        one = 4 if source.data_set == "svhn" else last  # The same faulty nodes as in Table II.
        for faulty in ((), (one,), (0, (last + 1) // 2, last)):
            for attack in ATTACKS if faulty else ("",):
                for variant in VARIANTS:
                    for seed in range(seeds if attack in RANDOM_ATTACKS else 1):
                        yield Case(source, variant, attack, faulty), seed


def run_experiment(case: Case, seed: int, folder: Path) -> CaseResult:
    """Run an experiment, or load its result if it was saved in ``folder`` before.

    Raises:
        DataError: the file of outputs is missing, or the result cannot be written.
        SettingsError: there are too few nodes.
    """
    source = case.source
    depends_on = (source.sha256, source.samples, *case[1:], seed)
    path = folder / f"{sha256(repr(depends_on).encode()).hexdigest()}.json"
    if path.exists():
        return _saved_result(path)
    evaluation = evaluate(
        open_outputs(source.path).read(source.samples),
        load_labels(source.path).first(source.samples),
        Settings(
            faulty_nodes=case.faulty,
            assumed_faults=most_faults(len(source.names)),
            readings=VARIANTS[case.variant],
            profile=case.variant,
            network="rounds",
            amplitude=1.0,
            seed=seed,
            attack=case.attack or None,
        ),
    )
    accuracy = evaluation.accuracy
    by_node = [asdict(scores) for scores in accuracy.by_node if scores is not None]
    decided_by = asdict(evaluation.decided_by)
    result = CaseResult(
        evaluation.quorum,
        list(accuracy.nodes),
        {score: [scores[score] for scores in by_node] for score in by_node[0]},
        asdict(evaluation.differing),
        {rule: count / source.samples for rule, count in decided_by.items()},
    )
    write_bytes_whole(path, json.dumps({**format_fields(FORMAT), **asdict(result)}).encode())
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
