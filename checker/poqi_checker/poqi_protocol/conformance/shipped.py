"""Whether a protocol is edited, and which edits can keep a certificate.

:mod:`poqi_common.core_edits` finds the edits, and says how they are named.  Without one, a
certificate needs no proof of its own: ``tests/checker/proofs/test_shipped_rules.py`` makes that.
"""

import sys
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import cache
from importlib import import_module
from inspect import getmembers, isfunction
from operator import attrgetter
from types import FunctionType

from poqi_checker.poqi_protocol.results.cache import until_edited
from poqi_checker.question import Question
from poqi_checker.symbolic.purity import code_behind, function_in
from poqi_common.core_edits import edited_rules
from poqi_common.source import UnsupportedError, nested_code
from poqi_core.config import Config
from poqi_core.messages.message_types import SignedPrediction
from poqi_core.messages.prediction import Batch
from poqi_core.protocols.outcome_from_evidence import compute_outcome
from poqi_core.readings import HARDENED, SYNCHRONOUS

PROVED_CONFIGS = (
    Config(4, 1, HARDENED),  # The smallest size with a liar for all three sets of rules.
    # Here 2f+1, a majority, the quorum and N-f all differ.  Three of them coincide at N = 3f+1.
    Config(7, 1, HARDENED),
    Config(7, 2, HARDENED),
    Config(4, 1, replace(HARDENED, outcome="vote")),
    Config(4, 1, SYNCHRONOUS),
    Config(5, 2, SYNCHRONOUS),  # Two liars, and a third round.
)
"""The sizes and readings with which the test proves the shipped rules."""

_PROVED_IN_FULL = (
    "protocols/hardened.py:*",
    "protocols/broadcast.py:*",
    "protocols/plurality.py:plurality",
    "protocols/rules.py:Thresholds.quorum",
    "protocols/rules.py:Thresholds.evidence_size",
    "protocols/rules.py:Thresholds.ballot_changes",
    "protocols/rules.py:Thresholds.nodes_to_follow",
    "protocols/rules.py:Thresholds.broadcast_rounds",
    "protocols/rules.py:Turns.leader",
    "messages/valid_evidence.py:is_valid_evidence",
    "messages/valid_evidence.py:is_quorum",
)
"""The functions whose edits can keep a certificate.

The proofs execute them with all that a node can pass.  Any other code is trusted in some way: it
says what N, f, the support or a signature is, or is executed only on short batches.  A new function
is an edit of its file as well, so ``*`` admits none.
"""

_OF_STEPS_ALONE = "protocols/hardened.py", "protocols/broadcast.py"
"""The files in which no shipped function names the rewards."""


def find_unlisted_edit(config: Config) -> str | None:
    """Return an edit after which the proofs make no certificate, even if they pass; or None."""
    for edit in edited_rules(config.readings.agree_on):
        is_listed = any(fnmatchcase(edit, pattern) for pattern in _PROVED_IN_FULL)
        if not is_listed or _reads_proofs(edit):
            return edit
    return None


def _reads_proofs(edit: str) -> bool:
    """Return whether a function mentions the kept decision proofs, of which z3 follows only two."""
    file, _, name = edit.partition(":")
    module = import_module(f"poqi_core.{file.removesuffix('.py').replace('/', '.')}")
    function = function_in(attrgetter(name)(module))
    assert isinstance(function, FunctionType)
    code = function.__code__
    return any("proofs" in (*part.co_names, *part.co_consts) for part in (code, *nested_code(code)))


def is_edited(config: Config) -> bool:
    """Return whether the protocol of ``config`` may run other rules than the shipped ones."""
    return bool(edited_rules(config.readings.agree_on))


def is_proved_as_shipped(config: Config) -> bool:
    """Return whether the test has proved the running rules with the readings of ``config``."""
    return bool(list_shipped_proofs(config)) and not is_edited(config)


def list_shipped_proofs(config: Config) -> list[Config]:
    """Return the sizes at which the test proves the shipped rules with these readings."""
    return [proved for proved in PROVED_CONFIGS if proved.readings == config.readings]


def is_outcome_edited() -> bool:
    """Return whether labels may be computed from evidence by other rules than the shipped ones."""
    if not (edits := edited_rules()):
        return False
    places = _places_of_outcome()
    return places is None or not places.isdisjoint(edits)


def has_edited_outcome(config: Config) -> bool:
    """Return whether the protocol of ``config`` has an outcome that :func:`is_outcome_edited`."""
    return config.uses_evidence and is_outcome_edited()


def noting_edited_outcome(question: Question) -> Question:
    """Return ``question``, which now knows whether its protocol :func:`has_edited_outcome`."""
    return replace(question, has_edited_outcome=has_edited_outcome(question.config))


def mentions_rewards(config: Config) -> bool:
    """Return whether an edited function outside the outcome names the rewards.

    That is a guess from its code, which only decides whether further runs are played.
    """
    edits = edited_rules(config.readings.agree_on)
    of_outcome = _places_of_outcome() or frozenset()
    for file in {edit.partition(":")[0] for edit in edits}:
        home = f"poqi_core.{file.removesuffix('.py').replace('/', '.')}"
        for name, member in getmembers(sys.modules.get(home), isfunction):
            if member.__module__ != home and member.__module__.startswith("poqi_core."):
                continue  # It is only imported here.
            place, codes = f"{file}:{name}", (member.__code__, *nested_code(member.__code__))
            is_step = place not in of_outcome and (place in edits or file in _OF_STEPS_ALONE)
            if is_step and any({"reward", "rewards"} & {*code.co_names} for code in codes):
                return True
    return False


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
