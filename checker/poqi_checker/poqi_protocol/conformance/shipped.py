"""Whether the running rules are those that are shipped, which a test has proved.

A certificate then needs no proof of its own.  After an edit of the rules, this writes their digests
into this file, and ``tests/checker/proofs/test_shipped_rules.py`` proves them::

    python -m poqi_checker.poqi_protocol.conformance.shipped
"""

from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path
from types import ModuleType

from poqi_checker.poqi_protocol.results.cache import cached_on_disk
from poqi_checker.symbolic.fingerprint import SourceFingerprint
from poqi_checker.symbolic.purity import code_behind
from poqi_checker.symbolic.source import UnsupportedError
from poqi_core.config import Config
from poqi_core.messages.events import Event
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import Batch
from poqi_core.messages.quoted_signatures import Statement, quoted, statements
from poqi_core.node.state import awaited_sample, initial, resumed
from poqi_core.node.step_outputs import Output
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.protocols.protocol_choice import protocol_of
from poqi_core.protocols.running_timers import collection_timer, round_end, time_out
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS, Readings, profile_named
from poqi_core.step import step

DIGEST = "56a3c31f5802b0e5c0d7717fe26aab43324d8ba0689fbbc0ea20e09a7d7edf80"
"""The digest of the shipped rules of the repaired protocols."""
PUBLISHED_DIGEST = "7b475f5f2af2bd90917951efdf844efc6df8bb5812bd10b4b438c47f76700d06"
"""The same for the published protocol, whose reductions the tests compare with a plain search."""

OUTCOME_DIGEST = "d4f16460f16cb414f5ca31754510b74ac73785229ad6579086513586f00d7a27"
"""The same for the outcome alone."""

PROVED_READINGS = HARDENED, replace(HARDENED, outcome="vote"), SYNCHRONOUS
"""The readings with which the test proves the shipped rules."""


def running_rules() -> SourceFingerprint:
    """Describe all of the core that the conformance check can read, as it is in memory.

    Raises:
        UnsupportedError: a function's code is not that of its source.
    """
    repaired = resumed, compute_outcome, quoted, statements, Statement, PROVED_READINGS
    profiles = profile_named("hardened"), profile_named("synchronous")
    return _rules_of((HARDENED, SYNCHRONOUS), (*repaired, *profiles))


def running_published_rules() -> SourceFingerprint:
    """Return :func:`running_rules` for the published protocol."""
    return _rules_of((PAPER,), (profile_named("paper"),))


def running_outcome() -> SourceFingerprint:
    """Return :func:`running_rules` for ``compute_outcome`` and what it can call."""
    entries = compute_outcome, Config.support, SignedPrediction, Batch
    rules = SourceFingerprint(code_behind(entries, [Config(1, 0, HARDENED)]).__contains__)
    rules.add((*entries, Config))
    return rules


def _rules_of(protocols: Iterable[Readings], entries: tuple[object, ...]) -> SourceFingerprint:
    rules = SourceFingerprint(lambda name: name[0].partition(".")[0] == "poqi_core")
    rules.add((step, initial, awaited_sample, collection_timer, time_out, round_end))
    rules.add((Config, Event, Output, *entries))
    for readings in protocols:
        protocol: object = protocol_of(Config(1, 0, readings))
        if not isinstance(protocol, ModuleType):
            raise UnsupportedError("has a protocol that is not a module")
        rules.add_module(protocol)
    return rules


def _parts() -> dict[str, Callable[[], SourceFingerprint]]:
    return {
        DIGEST: running_rules,
        PUBLISHED_DIGEST: running_published_rules,
        OUTCOME_DIGEST: running_outcome,
    }


@cached_on_disk
def has_digest(digest: str) -> bool:
    """Return whether the part of the running rules that was shipped with this digest has it."""
    try:
        return _parts().get(digest, running_rules)().digest == digest
    except UnsupportedError:
        return False


def is_outcome_edited() -> bool:
    """Return whether labels are computed from evidence by other rules than the shipped ones."""
    return not (are_rules_shipped() or has_digest(OUTCOME_DIGEST))


def is_edited(config: Config) -> bool:
    """Return whether the protocol of ``config`` runs other rules than the shipped ones."""
    if config.uses_evidence:
        return not are_rules_shipped()
    return not has_digest(PUBLISHED_DIGEST)


def are_rules_shipped() -> bool:
    """Return whether the repaired protocols are unedited, apart from comments and docstrings."""
    return has_digest(DIGEST)


def is_proved_as_shipped(config: Config) -> bool:
    """Return whether the test has proved the running rules with the readings of ``config``."""
    return config.readings in PROVED_READINGS and are_rules_shipped()


if __name__ == "__main__":
    file = Path(__file__)
    text = file.read_text()
    for old, running in _parts().items():
        text = text.replace(f'"{old}"', f'"{running().digest}"', 1)
    file.write_text(text)
