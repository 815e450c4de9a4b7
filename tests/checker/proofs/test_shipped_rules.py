"""The digest with which a certificate skips the proof is that of rules which are proved."""

from dataclasses import replace

import pytest

from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.analyses.worst_case import RepairedProtocol
from poqi_checker.poqi_protocol.conformance import shipped, start
from poqi_checker.poqi_protocol.conformance.check import forbidden_step, forbidden_step_if_edited
from poqi_checker.poqi_protocol.conformance.concrete_checks import wrong_threshold
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_core import Config
from poqi_core.protocols import plurality
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit
from tests.soaking import in_soak

OUTDATED = "expected while you try an edit; see docs/contributing/rules.md"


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


@pytest.mark.parametrize(
    "config",
    [
        *(Config(4, 1, readings) for readings in shipped.PROVED_READINGS),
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
    assert forbidden_step(config, with_buffer=config.readings == HARDENED) is None


def test_a_certificate_runs_no_proof_of_the_shipped_rules(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(start, "check_start", lambda *_: pytest.fail("a proof was begun"))
    assert RepairedProtocol(9, 2).takes_most_votes


def test_a_certificate_proves_other_readings() -> None:
    config = Config(4, 1, replace(HARDENED, lock="none"))
    assert not shipped.is_proved_as_shipped(config)
    assert forbidden_step_if_edited(replace(config, nodes=13)) is not None


def test_a_certificate_proves_edited_rules(monkeypatch) -> None:
    edit(monkeypatch, plurality, "plurality", "votes < max(1, support)", "votes < 1")
    with pytest.raises(QuestionError, match="lacks support"):
        RepairedProtocol(4, 1)
