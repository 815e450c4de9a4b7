"""The plain and the reduced search of edited rules trust no test of a premise."""

from itertools import product

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import is_renaming, parse_patterns
from poqi_checker.poqi_protocol.all_nodes import engine
from poqi_checker.poqi_protocol.planner import searches
from poqi_checker.poqi_protocol.planner.effort import Effort
from poqi_checker.poqi_protocol.planner.searches import with_true_symmetry
from poqi_checker.verdict import Verdict
from poqi_core.protocols import published
from poqi_core.runs.faults_and_networks import NONE
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.read_field_trials import search
from tests.checker.helpers.unsafe_edits import before_counting, harmless

pytestmark = pytest.mark.slow  # Searches edited rules.

QUICKLY = Limits(workers=1, shrinks=False)


@pytest.fixture(autouse=True)
def _every_test_passes(monkeypatch) -> None:
    """An edit may break a premise in a state that its test never meets."""
    monkeypatch.setattr(searches, "compares_labels", lambda _: True)
    monkeypatch.setattr(engine, "ignored_events_have_no_effect", lambda _: True)
    monkeypatch.setattr(engine, "can_postpone_votes", lambda _: True)


@pytest.mark.parametrize(
    "options",
    [
        {"network": "rounds", "engine": "plain"},
        {"network": "rounds", "engine": "reduced"},
        {"network": "rounds", "abstract": ("rewards",)},
        {"network": "lossy", "losses": 1, "engine": "reduced"},
        {"engine": "reduced"},
        {"engine": "plain"},
    ],
    ids=str,
)
def test_a_rule_that_takes_the_lowest_label_is_refuted(options, monkeypatch) -> None:
    lower = "if node.label == 1 and final_label == 0:\n    return _decide(node, 0)"
    before_counting(monkeypatch, "commit", lower)
    question = asked("unanimity", nodes=3, views=1, byzantine=(0,), **options)
    (result,) = answer(question, QUICKLY).results
    assert (result.verdict, result.predictions) == (Verdict.VIOLATED, ("?BB",))


@pytest.mark.parametrize(("labels", "samples"), [(2, 1), (2, 2), (3, 1), (3, 2)])
def test_every_case_is_listed_and_renamed_ones_come_last(labels, samples, monkeypatch) -> None:
    question = asked(nodes=3, byzantine=(1,), labels=labels, samples=samples)
    shipped = [case.predicted for case in with_true_symmetry(question).instances()]
    harmless(monkeypatch)
    every = with_true_symmetry(question)
    listed = [case.predicted for case in every.instances()]
    rows = [(one, None, other) for one, other in product(range(labels), repeat=2)]
    assert sorted(listed) == sorted(product(rows, repeat=samples))
    assert (listed[: len(shipped)], every.instances_count) == (shipped, len(listed))


def test_too_many_renamed_cases_leave_a_question_to_the_views(monkeypatch) -> None:
    question = asked(nodes=6, fault=NONE, network="rounds", labels=3, samples=2)
    assert Effort(question).is_quick_with_all_nodes
    harmless(monkeypatch)
    assert not Effort(question).is_quick_with_all_nodes


@pytest.mark.parametrize(
    ("text", "is_renamed"), [("?AAB,?CAA", False), ("?BBB", True), ("A?AA,C?BA", True)]
)
def test_a_renaming_has_its_labels_out_of_order(text: str, is_renamed: bool) -> None:
    assert is_renaming(parse_patterns(text)) == is_renamed


@pytest.mark.parametrize("name", ["reduced", "rounds"])
def test_an_ignored_lie_is_tried_again(name: str, monkeypatch) -> None:
    """The rules call this commit a duplicate for good, but heed it after the proposal."""
    old = "    final_label = "
    new = "    if message.final == 2 and not log.heard:\n        return Reason.DUPLICATE\n"
    new += "    if message.final == 2:\n        node.applies(Clause.CONSENSUS)\n"
    new += "        return _decide(node, node.label)\n"
    edit(monkeypatch, published, "on_commit", old, new + old)
    assert search(name, predictions=parse_patterns("?AB")).verdict is Verdict.VIOLATED


def test_no_vote_is_postponed(monkeypatch) -> None:
    """The one commit of a liar is far from a quorum, but changes how the node answers."""
    old = "    agrees = "
    new = "    if node.log.commits:\n        node.applies(Clause.AGREE)\n"
    new += "        return _decide(node, node.log.commits[0].label)\n"
    edit(monkeypatch, published, "on_preprepare", old, new + old)
    found = search("reduced", nodes=4, predictions=parse_patterns("AAA?"))
    assert found.verdict is Verdict.VIOLATED


def test_a_state_that_waits_for_a_sample_is_not_dominated(monkeypatch) -> None:
    """After a lie that it only notes, a node asks its model again, and decides the answer."""
    forget = "if final_label == 2:\n    node.state = node.state._replace(prediction=None)"
    before_counting(monkeypatch, "commit", forget)
    old = "    node.state = node.state._replace(prediction=event.prediction)\n"
    decide = "    if state.log.heard:\n        _decide(node, event.prediction)\n"
    edit(monkeypatch, published, "_take_sample", old, old + decide)
    assert search("plain").verdict is search("rounds").verdict is Verdict.VIOLATED
