"""Whether the running rules are those that are shipped, which a test has proved.

A certificate then needs no proof of its own.  After an edit of the rules, this writes their digest
into this file, and ``tests/checker/proofs/test_shipped_rules.py`` proves them::

    python -m poqi_checker.poqi_protocol.conformance.shipped
"""

from dataclasses import replace
from pathlib import Path
from types import ModuleType

from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.symbolic.fingerprint import SourceFingerprint
from poqi_checker.symbolic.source import UnsupportedError
from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.messages.quoted_signatures import Statement, quoted
from poqi_core.node.state import initial, resumed
from poqi_core.node.step_outputs import Output
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.protocols.protocol_choice import protocol_of
from poqi_core.protocols.running_timers import round_end
from poqi_core.readings import HARDENED, SYNCHRONOUS
from poqi_core.step import step

DIGEST = "b7308015f95957a9b8d7a6f6031969416805df5fff1cfc8f4203396ba2449047"
"""The digest of the shipped rules."""

PROVED_READINGS = HARDENED, replace(HARDENED, outcome="vote"), SYNCHRONOUS
"""The readings with which the test proves the shipped rules."""


def running_rules() -> SourceFingerprint:
    """Describe all of the core that the conformance check can read, as it is in memory.

    Raises:
        UnsupportedError: a function's code is not that of its source.
    """
    rules = SourceFingerprint(lambda name: name[0].partition(".")[0] == "poqi_core")
    rules.add((step, initial, resumed, compute_outcome, quoted, round_end))
    rules.add((Config, Event, Output, Statement, PROVED_READINGS))
    for readings in (HARDENED, SYNCHRONOUS):
        protocol: object = protocol_of(Config(1, 0, readings))
        if not isinstance(protocol, ModuleType):
            raise UnsupportedError("has a protocol that is not a module")
        rules.add_module(protocol)
    return rules


@cached_on_disk
def has_digest(digest: str) -> bool:
    """Return whether the running rules have this digest."""
    try:
        return running_rules().digest == digest
    except UnsupportedError:
        return False


def are_rules_shipped() -> bool:
    """Return whether the repaired protocols are unedited, apart from comments and docstrings."""
    return has_digest(DIGEST)


def is_proved_as_shipped(config: Config) -> bool:
    """Return whether the test has proved the running rules with the readings of ``config``."""
    return config.readings in PROVED_READINGS and are_rules_shipped()


if __name__ == "__main__":
    file = Path(__file__)
    file.write_text(file.read_text().replace(f'"{DIGEST}"', f'"{running_rules().digest}"', 1))
