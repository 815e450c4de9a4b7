"""Which edits of the core concern a protocol, and whether tests have proved its rules.

:mod:`poqi_common.core_edits` finds the edits, and says how they are named.  Without one, a
certificate needs no proof of its own: ``tests/checker/proofs/test_shipped_rules.py`` makes that.
"""

from dataclasses import replace
from functools import cache

from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_checker.symbolic.purity import code_behind
from poqi_common.core_edits import edited_rules
from poqi_common.source import UnsupportedError
from poqi_core.config import Config
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import Batch
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.readings import HARDENED, SYNCHRONOUS

PROVED_READINGS = HARDENED, replace(HARDENED, outcome="vote"), SYNCHRONOUS
"""The readings with which the test proves the shipped rules."""

_OUTCOME_FILES = (
    "protocols/outcome_from_evidence.py",
    "protocols/plurality.py",
    "protocols/median.py",
)
_FILES_NOT_RUN = {
    "label": ("protocols/hardened.py", "protocols/broadcast.py", *_OUTCOME_FILES),
    "evidence": ("protocols/published.py", "protocols/broadcast.py"),
    "broadcast": ("protocols/published.py", "protocols/hardened.py"),
}
"""Value of the reading ``agree_on`` -> the files that only other protocols run."""


def list_edits(config: Config) -> list[str]:
    """Return all edits of the core, except those in files that only other protocols run."""
    return _edits_outside(_FILES_NOT_RUN.get(config.readings.agree_on, ()))


def _edits_outside(files: tuple[str, ...]) -> list[str]:
    return [edit for edit in edited_rules() if edit.partition(":")[0] not in files]


def is_edited(config: Config) -> bool:
    """Return whether the protocol of ``config`` may run other rules than the shipped ones."""
    return bool(list_edits(config))


def are_rules_shipped() -> bool:
    """Return whether both repaired protocols are unedited."""
    return not _edits_outside(("protocols/published.py",))


def is_proved_as_shipped(config: Config) -> bool:
    """Return whether the test has proved the running rules with the readings of ``config``."""
    return config.readings in PROVED_READINGS and not is_edited(config)


def is_outcome_edited() -> bool:
    """Return whether labels may be computed from evidence by other rules than the shipped ones."""
    if not (edits := edited_rules()):
        return False
    places = _places_of_outcome()
    return places is None or not places.isdisjoint(edits)


@until_edited
@cache
def _places_of_outcome() -> frozenset[str] | None:
    """Return the functions that the outcome can call, and their files; None if they are unknown."""
    entries = compute_outcome, Config.support, SignedPrediction, Batch
    try:
        definitions = code_behind(entries, [Config(1, 0, HARDENED)])
    except UnsupportedError:
        return None
    places = set[str]()
    for module, name in definitions:
        file = f"{module.removeprefix('poqi_core.').replace('.', '/')}.py"
        places |= {file, f"{file}:{name}"}
    return frozenset(places)
