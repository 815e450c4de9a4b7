"""Validate evaluation settings: reject all-faulty runs, warn if too many nodes lie."""

from collections.abc import Iterator
from dataclasses import dataclass

from poqi_core import Readings
from poqi_runner.simulation.attacks import ATTACKS


class SettingsError(ValueError):
    """Error in the settings of an evaluation, such as a faulty node that does not exist."""


@dataclass(frozen=True)
class Settings:
    """Settings of an evaluation.

    Attributes:
        faulty_nodes: the nodes that lie, in ascending order.
        assumed_faults: the number of liars that the protocol is configured to tolerate, f in the
            paper.  It determines the quorum.
        readings: the answers to questions that the paper leaves open.
        profile: the name of the profile that ``readings`` is based on, such as ``hardened``.
        network: a name in :data:`~poqi_runner.simulation.message_order.NETWORKS`.
        amplitude: the sum of each output vector that a faulty node sends.
        attack: a name in :data:`~poqi_runner.simulation.attacks.ATTACKS`; None if faulty nodes send
            the outputs of their own networks.
    """

    faulty_nodes: tuple[int, ...]
    assumed_faults: int
    readings: Readings
    profile: str
    network: str = "rounds"
    amplitude: float = 1.0
    seed: int = 0
    attack: str | None = "random"


def check_settings(settings: Settings, nodes: int) -> None:
    """Check that the settings of an evaluation are valid for this number of nodes.

    Raises:
        SettingsError: a faulty node does not exist, all nodes are faulty, the amplitude, the seed
            or the attack is not valid, or the protocol does not support the chosen network.
    """
    faulty = settings.faulty_nodes
    for node in faulty:
        if not 0 <= node < nodes:
            raise SettingsError(
                f"faulty node {node} does not exist; the {nodes} nodes are 0 to {nodes - 1}"
            )
    if len(set(faulty)) == nodes:
        raise SettingsError(
            f"all {nodes} nodes are faulty, so none is left to decide; leave one honest"
        )
    if not 0 < settings.amplitude < float("inf"):
        raise SettingsError(f"the amplitude must be a positive number, not {settings.amplitude}")
    if settings.seed < 0:
        raise SettingsError(f"the seed must be a whole number from 0, not {settings.seed}")
    if settings.attack is not None and settings.attack not in ATTACKS:
        known = ", ".join(ATTACKS)
        raise SettingsError(f"there is no attack {settings.attack!r}; the attacks are {known}")
    if settings.readings.agree_on == "broadcast" and settings.network != "rounds":
        raise SettingsError(
            "agree_on=broadcast counts the rounds in which messages arrive, but the network "
            f"{settings.network} has none; use the network rounds"
        )


def warnings_about_faults(settings: Settings) -> Iterator[str]:
    """Yield a warning if more nodes lie than the protocol is configured to tolerate."""
    if len(settings.faulty_nodes) > settings.assumed_faults:
        yield (
            f"{len(settings.faulty_nodes)} nodes lie, but the quorum tolerates only "
            f"{settings.assumed_faults}; honest nodes may decide wrong labels, or none"
        )
