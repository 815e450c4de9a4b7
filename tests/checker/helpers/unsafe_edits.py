"""Edits of the published protocol that break a premise of a shortcut, and a harmless one."""

from poqi_core.protocols import published
from tests.checker.helpers.edited_functions import edit


def before_counting(monkeypatch, kind: str, lines: str) -> None:
    """Insert ``lines`` before a node counts a ``commit``, ``prepare`` or ``view_change``."""
    clause = {"commit": "COMMIT_LOG", "prepare": "PREPARE_LOG", "view_change": "VOTE_LOG"}[kind]
    old = f"    node.applies(Clause.{clause})\n"
    new = "".join(f"    {line}\n" for line in lines.splitlines())
    edit(monkeypatch, published, f"on_{kind}", old, old + new)


def decide_on_three_labels(monkeypatch, condition: str = "True") -> None:
    """Let a node decide once it has commits of three labels, which one liar can send."""
    old = "if has_quorum and"
    new = f"if (has_quorum or (len(commits) == 3 and {condition})) and"
    edit(monkeypatch, published, "_count_commit", old, new)


def harmless(monkeypatch) -> None:
    """Edit a rule without changing what it does."""
    edit(monkeypatch, published, "_count_commit", "if has_quorum and", "if bool(has_quorum) and")
