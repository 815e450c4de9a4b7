"""The checks without a solver refuse from the first wrong value on."""

import pytest

from poqi_checker.poqi_protocol.conformance import concrete_checks
from poqi_core import Config
from poqi_core.readings import HARDENED, SYNCHRONOUS


@pytest.mark.parametrize(
    ("readings", "threshold", "least", "words"),
    [
        (HARDENED, "quorum", 6, "signers in a quorum"),
        (HARDENED, "ballot_changes", 6, "ballot changes before a proposal"),
        (HARDENED, "evidence_size", 7, "predictions in evidence"),
        (SYNCHRONOUS, "broadcast_rounds", 3, "rounds"),
    ],
)
def test_a_threshold_may_not_be_lower_than_in_the_proof(readings, threshold, least, words):
    config = Config(9, 2, readings)
    vars(config)[threshold] = least
    assert concrete_checks.wrong_threshold(config) is None
    vars(config)[threshold] = least - 1
    reason = concrete_checks.wrong_threshold(config).reason
    assert reason == f"waits for {least - 1} {words}, where the proof needs {least}"


def test_a_certificate_needs_a_whole_quorum(monkeypatch):
    monkeypatch.setattr(concrete_checks, "is_quorum", lambda config, mask: mask.bit_count() >= 2)
    reason = concrete_checks.wrong_threshold(Config(4, 1, HARDENED)).reason
    assert reason == "takes 2 signers for a proof or a lock, where the proof needs 3"
    assert concrete_checks.wrong_threshold(Config(4, 1, SYNCHRONOUS)) is None


def test_no_single_sample_is_skipped(monkeypatch):
    monkeypatch.setattr(Config, "next_sample", lambda config, sample, inputs: sample + 2)
    assert concrete_checks.wrong_threshold(Config(4, 1, HARDENED)).reason == "skips a sample"
