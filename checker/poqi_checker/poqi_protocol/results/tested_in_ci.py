"""The tests of premises that CI makes, and that a check therefore leaves out.

They have fixed seeds, so with the shipped rules they end here as they do there.  After any edit of
the core a check makes them all.  ``tests/checker/questions/test_tested_in_ci.py`` runs every entry
of the table.
"""

from collections.abc import Hashable, Mapping, Sequence

from poqi_checker.instance import Instance
from poqi_common.core_edits import edited_rules
from poqi_core.config import Config
from poqi_core.readings import PAPER

_PUBLISHED = Config(4, 1, PAPER, 1), Config(4, 1, PAPER, 2), Config(7, 2, PAPER, 1)
"""The default size with one or two samples, and the certificate for the seven stored models."""

_EACH_NODE_ALONE = (
    Instance(Config(4, 1, PAPER, 2), ((0, 0, 0, 0),) * 2, views=4, adversary_labels=3),
    (0, 1, 2, 3),
)

PREMISES: Mapping[str, Sequence[Hashable]] = {
    "ignores_impostors": _PUBLISHED,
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
