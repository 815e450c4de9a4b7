"""The digest with which a certificate skips the proof is that of rules which are proved."""

import re
from dataclasses import replace

import pytest

import poqi
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.analyses.worst_case import RepairedProtocol
from poqi_checker.poqi_protocol.conformance import refutation, shipped, start
from poqi_checker.poqi_protocol.conformance.check import (
    forbidden_step,
    forbidden_step_if_edited,
    missed_duty,
    proved_config,
)
from poqi_checker.poqi_protocol.conformance.concrete_checks import wrong_threshold
from poqi_checker.poqi_protocol.conformance.explanation import sizes_of_certificate
from poqi_checker.poqi_protocol.conformance.kinds import StepKind
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_core import Config
from poqi_core.messages.message_types import EvidencePrepare
from poqi_core.protocols import hardened, plurality
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit
from tests.soaking import in_soak

OUTDATED = "expected while you try an edit; see docs/contributing/shipping.md"


@pytest.fixture(autouse=True)
def _no_verdict_outlasts_an_edit(monkeypatch):
    notice_edits()
    yield
    monkeypatch.undo()
    notice_edits()


@pytest.mark.parametrize("readings", [HARDENED, SYNCHRONOUS], ids=["hardened", "synchronous"])
def test_the_thresholds_suffice_at_every_size(readings) -> None:
    for nodes in range(1, 41):
        for faults in range((nodes - 1) // (3 if readings == HARDENED else 2) + 1):
            assert wrong_threshold(Config(nodes, faults, readings)) is None


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(
    "config",
    [
        *shipped.PROVED_CONFIGS,
        *in_soak(Config(9, 2, HARDENED), Config(10, 3, HARDENED)),
        *in_soak(Config(7, 3, SYNCHRONOUS)),
    ],
    ids=lambda config: (
        f"{config.readings.agree_on}-{config.readings.outcome}-{config.nodes}-{config.faults}"
    ),
)
def test_the_rules_with_the_digest_are_proved(config: Config) -> None:
    """A run of the tests begins with an empty cache, so this proof is one of these very rules."""
    assert shipped.is_proved_as_shipped(config), OUTDATED
    # A certificate needs no buffer, but at these sizes other tests make the proof with one.
    with_buffer = config.readings == HARDENED and config.nodes == 3 * config.faults + 1
    assert forbidden_step(config, with_buffer=with_buffer) is None
    assert proved_config(config, with_buffer=with_buffer).nodes == config.nodes


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize("faults", [2, *in_soak(1)])
def test_seven_nodes_miss_no_duty(faults: int) -> None:
    """``test_partial_synchrony.py`` has the whole proof of termination, for four nodes."""
    assert missed_duty(Config(7, faults, HARDENED)) is None


def test_the_proved_sizes_tell_the_quorums_apart_and_have_two_faults() -> None:
    def count_thresholds(config: Config) -> int:
        nodes, faults = config.nodes, config.faults
        return len({2 * faults + 1, nodes // 2 + 1, config.quorum, nodes - faults})

    assert max(map(count_thresholds, shipped.list_shipped_proofs(Config(4, 1, HARDENED)))) == 4
    with_two = {config.readings for config in shipped.PROVED_CONFIGS if config.faults == 2}
    assert with_two == {HARDENED, SYNCHRONOUS}


@pytest.mark.slow  # Runs a proof.
def test_a_node_that_counts_to_2f_plus_1_is_refuted_at_a_proved_size(monkeypatch) -> None:
    edit(monkeypatch, hardened, "_count_prepare", "node.config.quorum", "2*node.config.faults + 1")
    config = Config(7, 1, HARDENED)
    assert config in shipped.PROVED_CONFIGS
    found = refutation.check(StepKind(config, True, EvidencePrepare), 10**9)
    assert "that a quorum has prepared" in found.reason


@pytest.mark.parametrize(
    ("config", "sizes"),
    [
        (
            Config(7, 1, HARDENED),
            "at N=4 f=1, N=7 f=1 and N=7 f=2, its termination at N=4 f=1, by PoQI's test suite",
        ),
        (
            Config(10, 4, SYNCHRONOUS),
            "at N=4 f=1 and N=5 f=2 by PoQI's test suite (at N=10 f=4, this answer checks only "
            "how many votes each rule needs; poqi check can prove the steps there)",
        ),
        (
            Config(11, 5, SYNCHRONOUS),
            "at N=4 f=1 and N=5 f=2 by PoQI's test suite (at N=11 f=5, this answer checks only "
            "how many votes each rule needs)",
        ),
    ],
)
def test_a_certificate_names_the_sizes_of_its_proofs(config: Config, sizes: str) -> None:
    assert sizes_of_certificate(config) == sizes


@pytest.mark.slow  # Proves the repaired protocol.
@pytest.mark.parametrize("nodes", [5, *in_soak(10, 11)])
def test_a_check_proves_the_steps_where_a_certificate_says_that_it_can(nodes: int) -> None:
    is_offered = "poqi check can prove" in sizes_of_certificate(Config(nodes, 1, SYNCHRONOUS))
    case = "?" + "A" * (nodes - 2) + "B"
    scope = poqi.check(nodes, 1, "agreement", profile="synchronous", predictions=case).scope
    assert bool(re.search(rf"every step( and outcome)? at N={nodes},", scope)) == is_offered, scope


@pytest.mark.slow  # Computes certificates.
def test_a_certificate_runs_no_proof_of_the_shipped_rules(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(start, "check_start", lambda *_: pytest.fail("a proof was begun"))
    assert RepairedProtocol(9, 2).takes_most_votes


def test_a_certificate_proves_other_readings() -> None:
    config = Config(4, 1, replace(HARDENED, lock="none"))
    assert not shipped.is_proved_as_shipped(config)
    assert forbidden_step_if_edited(replace(config, nodes=13)) is not None


@pytest.mark.slow  # Computes certificates.
def test_a_certificate_proves_edited_rules(monkeypatch) -> None:
    edit(monkeypatch, plurality, "plurality", "votes < max(1, support)", "votes < 1")
    with pytest.raises(QuestionError, match="lacks support"):
        RepairedProtocol(4, 1)
