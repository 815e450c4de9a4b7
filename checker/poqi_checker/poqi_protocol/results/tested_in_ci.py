"""The random runs and the tests of premises that CI makes, and that a check therefore leaves out.

Both have fixed seeds, so with the shipped rules they end here as they do there.  After any edit of
the core a check makes them all.  ``tests/checker/questions/test_tested_in_ci.py`` runs every entry
of the two tables.  Proofs and searches are never left out, and an answer counts no run that is.
"""

from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from poqi_checker.question import Question, properties_named
from poqi_common.core_edits import edited_rules
from poqi_core.config import Config
from poqi_core.properties import Property
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import PARTIALLY_SYNCHRONOUS


class PlayedRuns(NamedTuple):
    """The first ``runs`` random runs of ``question``, which all its properties survive."""

    question: Question
    runs: int


def _list_runs(question: Question, names: str, runs: int) -> PlayedRuns:
    return PlayedRuns(replace(question, properties=properties_named(names.split())), runs)


_SAFETY = "agreement integrity total-order total-order-strict decided-validity unanimity"
_REPAIRED = f"{_SAFETY} acceptance evidence-agreement view-consistency reward-consistency"

RUNS: Sequence[PlayedRuns] = (
    _list_runs(Question(4, 1), _SAFETY, 126),
    _list_runs(Question(4, 1, PAPER, "lossy", losses=1), _SAFETY, 126),
    _list_runs(Question(4, 1, PAPER, "rounds", samples=2), "integrity", 126),
    _list_runs(Question(4, 1, HARDENED, drawn=True), _REPAIRED, 375),
    _list_runs(Question(4, 1, HARDENED, samples=2, drawn=True), _REPAIRED, 126),
    _list_runs(Question(4, 1, HARDENED, PARTIALLY_SYNCHRONOUS, drawn=True), "termination", 26),
    *(
        _list_runs(
            Question(4, 1, SYNCHRONOUS, "rounds", samples=samples, drawn=True),
            f"{_REPAIRED} validity participation termination",
            375,
        )
        for samples in (1, 2)
    ),
)
"""The runs of the plain check, of ``compare --paper``, and with one loss, for four nodes."""

_PUBLISHED = Config(4, 1, PAPER, 1), Config(4, 1, PAPER, 2), Config(7, 2, PAPER, 1)
"""The plain check's two questions, and the certificate for the seven stored models."""

_EACH_NODE_ALONE = (
    Question(4, 1, samples=2, adversary_labels=3).instance(((None, 0, 0, 0),) * 2),
    (0, 1, 2, 3),
)

PREMISES: Mapping[str, Sequence[Hashable]] = {
    "ignores_impostors": _PUBLISHED,
    "ignores_quotes": _PUBLISHED,
    "compares_labels": _PUBLISHED,
    "views_are_independent": _PUBLISHED,
    "meets_premises": _PUBLISHED,
    "random views": (_EACH_NODE_ALONE,),
}
"""The name of a test of the rules -> the arguments with which it passes."""


def is_premise_tested(name: str, subject: Hashable) -> bool:
    """Return whether the test ``name`` passes in CI with ``subject`` and the running rules."""
    return subject in PREMISES.get(name, ()) and not edited_rules()


def are_premises_tested(config: Config) -> bool:
    """Return whether a check of ``config`` leaves tests of the rules to CI."""
    return any(is_premise_tested(name, config) for name in PREMISES)


def count_tested_runs(question: Question, entry: Property) -> int:
    """Return how many runs of ``question``, from the first, ``entry`` survives in CI."""
    subject = identify_runs(question)
    for played in RUNS:
        if entry in played.question.properties and identify_runs(played.question) == subject:
            return 0 if edited_rules() else played.runs
    return 0


def identify_runs(question: Question) -> Question:
    """Return the part of ``question`` that decides which random runs it has."""
    return replace(question, properties=(), engine="auto")
