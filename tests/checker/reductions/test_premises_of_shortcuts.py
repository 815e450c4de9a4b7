"""Each shortcut asks every premise that it needs, and the tests of the premises notice edits."""

import pytest

from poqi_checker.budget import Budget
from poqi_checker.poqi_protocol import ordered_search
from poqi_checker.poqi_protocol.adversary import byzantine
from poqi_checker.poqi_protocol.all_nodes import engine, premises
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules
from poqi_checker.poqi_protocol.all_nodes.system import PoqiSystem, PossibleEvent
from poqi_checker.poqi_protocol.ordered_search import OrderedSearch
from poqi_checker.poqi_protocol.planner.methods import METHODS
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.search_by_views import conditions
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_content import MessageContent, message_of
from poqi_core.messages.message_types import Commit
from poqi_core.node.state import initial
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.step import step
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.safeguards import obstacle_to_views
from tests.checker.helpers.unsafe_edits import before_counting, harmless
from tests.checker.reductions.test_ordered_search import reach

CONFIG = Config(4, 1, PAPER, 1)

MET = {
    "ignores_impostors": True,
    "compares_labels": True,
    "heeds_other_views": False,
    "views_are_independent": True,
    "meets_premises": True,
    "lets_votes_wait": True,
    "counts_signers": True,
    "ignored_events_have_no_effect": True,
}
"""Each test of the rules -> what it says of the shipped ones."""


def only_fails(monkeypatch, broken: str | None) -> None:
    for module in byzantine, conditions, engine, ordered_search, premises:
        for name in MET.keys() & vars(module).keys():
            monkeypatch.setattr(module, name, lambda _, name=name: MET[name] != (name == broken))
    monkeypatch.setattr(conditions, "broken_premise", lambda _: "a premise is broken")


def goes_by_views() -> list[str]:
    question = asked()
    return [
        row.name
        for row in METHODS
        if row.name in ("single views", "the search by views")
        if row.applies(question, question.properties[0])
    ]


def liars_commit() -> Received:
    return Received(3, message_of(MessageContent(Commit, (0,)), 3, 0, 0))


def skipped_by_reduced() -> bool:
    question = asked(case="AAA?")
    system = engine.system_of(question, *question.instances(), question.properties)
    return system.step(1, initial(CONFIG, 1), PossibleEvent(liars_commit(), None)) is None


def ordered_states() -> int:
    question, budget = asked(nodes=3, case="AA?", views=1, adversary_labels=1), Budget()
    OrderedSearch([*question.instances()], question.properties).explore(budget)
    return budget.used


def lies() -> int:
    return len({*byzantine.label_messages(*asked(case="AAA?", views=1).instances())})


OF_VIEWS = "compares_labels views_are_independent meets_premises heeds_other_views"
OF_VOTES = "ignores_impostors lets_votes_wait"


@pytest.mark.slow_after_first
@pytest.mark.parametrize("broken", ["ignores_impostors", *OF_VIEWS.split()])
def test_no_method_goes_by_views_without_a_premise(broken, monkeypatch) -> None:
    only_fails(monkeypatch, None)
    assert len({*goes_by_views()}) == 2
    only_fails(monkeypatch, broken)
    assert goes_by_views() == []


@pytest.mark.parametrize(
    ("shortcut", "broken"),
    [
        *((skipped_by_reduced, name) for name in [*OF_VOTES.split(), "counts_signers"]),
        (ordered_states, "lets_votes_wait"),
    ],
)
def test_a_shortcut_steps_aside_without_its_premise(shortcut, broken, monkeypatch) -> None:
    only_fails(monkeypatch, None)
    usual = shortcut()
    only_fails(monkeypatch, broken)
    assert shortcut() != usual


@pytest.mark.parametrize("broken", MET)
def test_no_test_decides_what_liars_send(broken, monkeypatch) -> None:
    only_fails(monkeypatch, None)
    usual = lies()
    only_fails(monkeypatch, broken)
    assert lies() == usual


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "condition"),
    [
        ("commit", "message.node == node.primary and log.objected and message.reward > 4"),
        ("commit", "log.committed and log.objectors and message.label != final_label"),
        ("prepare", "log.objectors and log.commits and message.reward > 4"),
        ("view_change", "node.log.committed and node.log.commits and message.reward > 4"),
    ],
)
def test_rules_that_heed_a_quote_do_not_go_by_views(kind, condition, monkeypatch) -> None:
    before_counting(monkeypatch, kind, f"if {condition}:\n    return _decide(node, 0)")
    notice_edits()
    assert f"reads {kind.title().replace('_', '')}." in obstacle_to_views(CONFIG)


MORE_THAN_A_COUNT = [
    "node.log = node.log._replace(objectors=node.log.objectors | 1 << message.node)",
    "node.log = node.log._replace(objected=True)",
]


@pytest.mark.parametrize("line", [*MORE_THAN_A_COUNT, "pass"])
def test_the_reduced_search_postpones_only_a_count(line, monkeypatch) -> None:
    before_counting(monkeypatch, "commit", line)
    system = PoqiSystem(*asked(case="AAA?").instances(), lets_votes_wait=True)
    state, _ = step(CONFIG, initial(CONFIG, 1), Sample(0, 0))
    assert (system.step(1, state, PossibleEvent(liars_commit(), None)) is None) == (line == "pass")


@pytest.mark.slow
def test_a_harmless_edit_keeps_the_ordered_reduction(monkeypatch) -> None:
    only_fails(monkeypatch, None)
    cases = [*asked(nodes=3, case="AA?,BB?").instances()]
    shipped = reach(cases)
    harmless(monkeypatch)
    assert reach(cases) == shipped


@pytest.mark.slow
def test_the_ordered_search_keeps_a_message_that_is_ignored_only_for_now(monkeypatch) -> None:
    edit(monkeypatch, published, "_misplaced", "Reason.EARLY", "Reason.STALE")
    cases = [*asked(case="BAA?", views=2, adversary_labels=1).instances()]
    only_fails(monkeypatch, None)
    usual = reach(cases)[0]
    monkeypatch.setattr(ordered_search, "RememberedRules", SharedRules)
    assert usual == reach(cases)[0]
