"""The configurations in ``spec/configurations.txt``, which TLC explores completely."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from poqi_checker.instance import Instance, parse_patterns
from poqi_checker.question import Question
from poqi_core.readings import PROFILES, with_changes
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, Partition, parse_partition
from poqi_traces.tla.tlc import SPEC, Model
from poqi_traces.tla.translation import constants_of_rounds
from tests.spec.helpers.translation import environment

TABLE = SPEC / "configurations.txt"
LARGER = SPEC / "larger-configurations.txt"
REAL_NODES = SPEC / "real-nodes.txt"

MODULES = {
    "asynchronous": "MCPoQI",
    "rounds": "MCRounds",
    "lossy": "MCRounds",
}
"""The TLA+ module that TLC checks for each network."""


@dataclass(frozen=True)
class Configuration:
    """A small instance that TLC explores completely, and the properties that it violates.

    Each configuration is a line in ``spec/configurations.txt``, or in a similar file.

    Attributes:
        name: the name of the configuration, such as ``P01``.
        network: ``asynchronous``, ``rounds`` or ``lossy``.
        profile: the name of the profile, such as ``paper``.
        nodes: the number of nodes.
        faults: f, the number of faulty nodes that quorums tolerate.
        predictions: a pattern for each sample, such as ``?AAB,AAAA``.
        views: the number of views to explore for each sample.
        start_view: the view in which every node begins.
        ballots: the number of ballots to explore for each sample.
        labels: the number of labels that Byzantine nodes use, or None if there is no limit.
        evidence: the number of sets of evidence that Byzantine nodes use, or None if there is no
            limit.
        losses: the number of messages that the network can lose.
        partition: the groups of nodes between which nothing arrives, or None if all messages can
            arrive.
        crashes: True if the faulty nodes crash, instead of lying.
        keeps: True if nodes keep messages that arrive too early.  Otherwise the network delivers
            such a message again later.
        inputs: the number of inputs in a batch, or 0 if inputs are not batched.
        changes: the readings that differ from the profile, each with its value.
        breaks: the violated properties, each with the fewest steps to a violation.
    """

    name: str
    network: str
    profile: str
    nodes: int
    faults: int
    predictions: str
    views: int
    start_view: int
    ballots: int
    labels: int | None
    evidence: int | None
    losses: int
    partition: Partition | None
    crashes: bool
    keeps: bool
    inputs: int
    changes: Mapping[str, str]
    breaks: Mapping[str, int]

    def __str__(self) -> str:
        return self.name

    @property
    def question(self) -> Question:
        """The configuration as a question for the checker."""
        patterns = parse_patterns(self.predictions)
        return Question(
            nodes=self.nodes,
            faults=self.faults,
            readings=with_changes(PROFILES[self.profile], self.changes),
            network=self.network,
            predictions=patterns,
            samples=len(patterns),
            views=self.views,
            start_view=self.start_view,
            ballots=self.ballots,
            adversary_labels=self.labels,
            adversary_evidence=self.evidence,
            fault=CRASH if self.crashes else BYZANTINE,
            losses=self.losses,
            partition=self.partition,
        )

    @property
    def instance(self) -> Instance:
        """The instance that the checker explores."""
        (instance,) = self.question.instances()
        return replace(instance, config=replace(instance.config, keep_early=self.keeps))

    @property
    def model(self) -> Model:
        """The model that TLC explores."""
        return model_of(self.instance, self.network, self.inputs)

    def without(self, name: str) -> Configuration:
        """Return a copy in which the reading ``name`` is reset to the profile's value."""
        kept = {other: value for other, value in self.changes.items() if other != name}
        return replace(self, changes=kept)


def model_of(instance: Instance, network: str, inputs: int = 0) -> Model:
    """Return the TLC model of ``instance``.

    The model makes TLC print the properties that each state violates.
    ``inputs`` is the number of inputs in a batch, or 0 if inputs are not batched.
    """
    statements = ["INIT Init", "NEXT Next", "INVARIANT Reported"]
    constants = environment(instance, inputs)
    if network in ("rounds", "lossy"):
        constants |= constants_of_rounds(instance.run(network, ()))
    return Model(MODULES[network], constants, statements)


_ROW = re.compile(
    r"(?P<name>[A-Z]+\d+) +(?P<network>\w+) +(?P<profile>\w+) +"
    r"N=(?P<nodes>\d+) +f=(?P<faults>\d+) +(?P<predictions>[A-Z?_,]+) +"
    r"views=(?P<views>\d+) +start=(?P<start_view>\d+) +"
    r"ballots=(?P<ballots>\d+) *(?:labels=(?P<labels>\d+) *)?(?:evidence=(?P<evidence>\d+) *)?"
    r"(?:losses=(?P<losses>\d+) *)?(?:partition=(?P<partition>[^ |]+) *)?"
    r"(?P<crashes>crashes *)?(?P<keeps>keeps *)?(?:inputs=(?P<inputs>\d+) *)?"
    r"\|(?P<changes>[^|]*)\|(?P<breaks>[^|]*)"
)


def parsed(line: str) -> Configuration:
    """Parse a line of ``spec/configurations.txt``, or of a similar file."""
    found = _ROW.fullmatch(line)
    assert found is not None, f"no configuration: {line}"
    parts = found.groupdict()
    breaks = [entry.split() for entry in parts["breaks"].split(",")]
    return Configuration(
        name=parts["name"],
        network=parts["network"],
        profile=parts["profile"],
        nodes=int(parts["nodes"]),
        faults=int(parts["faults"]),
        predictions=parts["predictions"],
        views=int(parts["views"]),
        start_view=int(parts["start_view"]),
        ballots=int(parts["ballots"]),
        labels=int(parts["labels"]) if parts["labels"] else None,
        evidence=int(parts["evidence"]) if parts["evidence"] else None,
        losses=int(parts["losses"] or 0),
        partition=parse_partition(parts["partition"]) if parts["partition"] else None,
        crashes=parts["crashes"] is not None,
        keeps=parts["keeps"] is not None,
        inputs=int(parts["inputs"] or 0),
        changes=dict(change.split("=") for change in parts["changes"].split()),
        breaks={name: int(steps) for name, steps in breaks if name != "nothing"},
    )


def written(row: Configuration) -> str:
    """Return a configuration as a line for ``spec/configurations.txt``."""
    changes = " ".join(f"{name}={value}" for name, value in row.changes.items())
    breaks = ", ".join(f"{name} {steps}" for name, steps in row.breaks.items()) or "nothing 0"
    place = f"{row.name:4} {row.network:12} {row.profile:8}"
    nodes = f"N={row.nodes} f={row.faults} {row.predictions:9}"
    bounds = f"views={row.views} start={row.start_view} ballots={row.ballots}"
    for name, most in (("labels", row.labels), ("evidence", row.evidence)):
        bounds += "" if most is None else f" {name}={most}"
    if row.losses:
        bounds += f" losses={row.losses}"
    if row.partition is not None:
        bounds += f" partition={row.partition.text()}"
    bounds += " crashes" if row.crashes else ""
    bounds += " keeps" if row.keeps else ""
    bounds += f" inputs={row.inputs}" if row.inputs else ""
    return f"{place} {nodes} {bounds} | {changes:28} | {breaks}"


def table(file: Path = TABLE) -> Iterator[Configuration]:
    """Yield every configuration in ``file``."""
    for line in file.read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            yield parsed(line)
