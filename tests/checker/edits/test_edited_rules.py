"""``poqi check`` also answers correctly if somebody has changed the rules of the protocol.

The checker's reductions rely on features of the published rules: for example, nodes compare labels
only for equality.  If the edited rules lack such a feature, the checker must disable the reduction,
and say so.
"""

from pathlib import Path

import pytest

from poqi_checker.poqi_protocol.results import cache
from tests.changed_cores import answered, copy_with, run_with


def refusal_of_views(core: Path, question: str) -> str:
    """Return why the search by views is refused for the ``poqi_core`` in the folder ``core``."""
    ended = run_with(core, "poqi", "check", *question.split(), "--engine", "views")
    assert ended.status == 2, ended
    return " ".join(ended.err.split())


@pytest.mark.slow  # Checks an edited copy of the core.
def test_a_rule_that_orders_labels(tmp_path: Path) -> None:
    """If a rule depends on the order of labels, the checker cannot treat labels as symmetric.

    The test edits the protocol so that a node also accepts labels that are smaller than its own.
    Then it matters whether both honest nodes predict A (``?AA``) or both predict B (``?BB``), and
    the checker must search both cases.  With the published rules, one of them is enough.
    """
    copy_with(
        tmp_path,
        "protocols/published.py",
        ("def on_preprepare", "message.label == label_of(own)", "message.label <= label_of(own)"),
        ("def on_prepare", "valid = label == node.label", "valid = label <= node.label"),
    )
    found = answered(
        tmp_path,
        "--faulty-nodes 0 -n 3 -f 1 --samples 1 --network asynchronous --views 1 "
        "--property unanimity",
    )
    (unanimity,) = found["results"]
    assert (unanimity["verdict"], unanimity["predictions"]) == ("violated", "?BB")


def test_a_changed_checker_tries_the_core_again(monkeypatch: pytest.MonkeyPatch) -> None:
    read, before = Path.read_bytes, cache._read_checker()
    monkeypatch.setattr(
        Path, "read_bytes", lambda file: b"" if file.stem == "byzantine" else read(file)
    )
    assert cache._read_checker() != before


@pytest.mark.slow  # Checks an edited copy of the core.
def test_a_reward_that_depends_on_the_path_through_a_view(tmp_path: Path) -> None:
    """A node can decide with or without its own prepare; only in the first case it now pays."""
    if_prepared = "def reward_primary", "not node.state.decided", "bool(node.log.prepared)"
    copy_with(tmp_path, "protocols/published.py", if_prepared)
    question = (
        "-n 4 -f 1 --network asynchronous --faulty-nodes none --predictions AAAB,AAAA "
        "--property reward-consistency"
    )
    found = answered(tmp_path, f"{question} --workers 1")
    assert found["results"][0]["verdict"] == "violated"
    assert "two paths to one end of a view differ" in refusal_of_views(tmp_path, question)


DECIDED = (
    "Decided(node.state.sample, prepared.final_label, node.state.view, DecisionRule.CONSENSUS)"
)
COMMITS = "    node.applies(Clause.COMMIT)\n"


@pytest.mark.slow  # Checks an edited copy of the core.
@pytest.mark.parametrize(
    ("edit", "question", "premise"),
    [
        (
            ("def _commit(", COMMITS, f"{COMMITS}    node.emit({DECIDED})\n"),
            "--predictions AAA,AAA --property integrity",
            "the search by views cannot be used",
        ),
        (
            ("def _commit(", COMMITS, f"{COMMITS}    _resolve_conflicts(node)\n"),
            "--predictions ABC,AAA --reading conflict_after=1 --property agreement",
            "a node decides or rejects without leaving its view",
        ),
        (
            ("def reward_primary", "not node.state.decided", "not node.is_primary"),
            "--predictions AAA --property reward-consistency",
            "nodes that leave a view in the same way record different results",
        ),
        (
            ("def _decide(", "state.sample + 1, state.view + 1", "state.sample, state.view + 1"),
            "--predictions AAA,AAA --property integrity",
            "the search by views cannot be used",
        ),
        (
            (
                "def _count_commit",
                "senders(commits, label, label).bit_count()",
                "sum(tally.senders.bit_count() for tally in commits)",
            ),
            "--predictions AA? --views 1 --property decided-validity",
            "the search by views cannot be used",
        ),
    ],
    ids=["decides twice", "resolves early", "unpaid primary", "same sample", "mixed commits"],
)
def test_a_broken_premise_of_the_views_is_a_violation_by_default_and_refuses_that_engine(
    edit: tuple[str, str, str], question: str, premise: str, tmp_path: Path
) -> None:
    copy_with(tmp_path, "protocols/published.py", edit)
    found = answered(tmp_path, f"-n 3 -f 1 --network asynchronous {question} --workers 1")
    assert found["results"][0]["verdict"] == "violated"
    refused = refusal_of_views(tmp_path, f"-n 3 -f 1 --network asynchronous {question}")
    assert premise in refused
