"""Under attack, nodes decide only labels that ``poqi certify`` reports as possible."""

from collections.abc import Iterator
from functools import cache
from itertools import combinations

import numpy as np
import pytest

from poqi_checker.poqi_protocol.analyses.worst_case import PublishedProtocol, RepairedProtocol
from poqi_core import Config
from poqi_core.readings import HARDENED, PAPER, Readings
from poqi_ensembles.load import read
from poqi_runner.paper.outputs import shipped_outputs
from poqi_runner.simulation.attacks import ATTACKS
from poqi_runner.simulation.network import NETWORKS
from poqi_runner.simulation.run import Simulation
from tests.soaking import scaled

NODES, FAULTS = 7, 2


def disputed(count: int) -> Iterator[int]:
    """Yield the numbers of the first ``count`` CIFAR-10 images on which the networks disagree.

    Attacks can change only the decisions about these images.
    """
    labels = read(shipped_outputs("cifar10")).answers.labels
    yield from np.flatnonzero((labels != labels[0]).any(axis=0))[:count].tolist()


def attacked(
    readings: Readings,
    protocol: PublishedProtocol | RepairedProtocol,
    attack: str,
    count: int,
) -> int:
    """Simulate ``attack``, and check that honest nodes decide only labels certified as possible.

    ``protocol.worst_case`` says which labels are possible for a sample.

    Returns:
        The number of decisions that were checked.
    """
    outputs = read(shipped_outputs("cifar10")).scores()
    samples = list(disputed(count))
    vectors = outputs.vectors[:, samples]
    labels = vectors.argmax(axis=-1)
    worst_case = cache(protocol.worst_case)
    held = 0
    for seed, placement in enumerate(list(combinations(range(NODES), FAULTS))[::5]):
        config = Config(NODES, FAULTS, readings, keep_early=True)
        network = NETWORKS["asynchronous"](seed)
        run = Simulation(config, vectors, ATTACKS[attack](placement, seed), network).run()
        for node in run.honest:
            for sample, label in enumerate(node.labels):
                if label is None:
                    continue
                pattern = tuple(
                    None if other in placement else int(said)
                    for other, said in enumerate(labels[:, sample])
                )
                attained = worst_case(pattern)
                assert label in attained.labels or attained.every_label
                held += 1
    return held


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize("attack", list(ATTACKS))
@pytest.mark.parametrize("profile", ["paper", "hardened"])
def test_decisions_under_attack_stay_within_their_certificates(attack: str, profile: str) -> None:
    samples = scaled(ci=25, soak=75)
    if profile == "paper":
        assert attacked(PAPER, PublishedProtocol(NODES, FAULTS), attack, samples) >= 4 * samples
    else:
        assert attacked(HARDENED, RepairedProtocol(NODES, FAULTS), attack, samples) >= 4 * samples
