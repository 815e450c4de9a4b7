"""A search reaches the same records with and without the memory of steps, also under edits."""

from contextlib import nullcontext, suppress
from dataclasses import replace
from fractions import Fraction

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Budget, Limits
from poqi_checker.poqi_protocol.all_nodes import engine as all_nodes
from poqi_checker.poqi_protocol.all_nodes.remembered_rules import RememberedRules, WentBackError
from poqi_checker.poqi_protocol.all_nodes.shared_rules import SharedRules
from poqi_checker.poqi_protocol.ordered_search import OrderedSearch
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import PlainSearchEngine
from poqi_checker.poqi_protocol.planner.common_order import by_ordered_search
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.verdict import Verdict
from poqi_core.history import EVERY_FACET
from poqi_core.messages.events import Received
from poqi_core.messages.message_types import Commit
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from tests.checker.helpers.edit_trials import SMALL, LateError, cpu_limit, summarise
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked, begun
from tests.checker.helpers.written_edits import KINDS, applied
from tests.checker.reductions.test_plain_search_in_rounds import case_of
from tests.checker.reductions.test_written_edits import EDITS, draw_names


def reach(case, rules):
    """Return all that a verdict in rounds rests on, or the error of an edited rule."""
    try:
        search = PlainSearchEngine(rules).build_search(case, EVERY_FACET)
        return summarise(search, case), search.nodes.events.rules.are_runs_finite()
    except WentBackError:
        return reach(replace(case, may_go_back=True), rules)
    except Exception as error:
        return type(error)


def reach_asynchronously(question, monkeypatch, *, remembers: bool) -> set:
    """Return the records that the reduced search shows to the properties."""
    shown, (case,) = set(), question.instances()
    with monkeypatch.context() as patch:
        if not remembers:
            patch.setattr(all_nodes, "RememberedSystem", lambda system: system)
        patch.setattr(
            all_nodes.RecordObserver, "broken", lambda _, seen, **__: shown.add((*seen,)) or ()
        )
        list(all_nodes.explore(question, case, [question.properties], Budget(), {}))
    return shown


@pytest.mark.slow_after_first
@pytest.mark.parametrize("question", [SMALL[6], *SMALL[:6], SMALL[7]], ids=range(8))
def test_the_shipped_rules_in_rounds(question) -> None:
    (case,) = question.instances()
    remembered = reach(case, RememberedRules)
    assert remembered == reach(case, SharedRules)
    assert len(remembered[0].records) > 1


@pytest.mark.slow
@pytest.mark.parametrize("name", draw_names(list(EDITS.values()), len(KINDS)))
def test_a_written_edit_in_rounds(name: str) -> None:
    compared = 0
    with applied(EDITS[name]):
        for question in SMALL[1], SMALL[2], SMALL[5]:
            (case,) = question.instances()
            with suppress(LateError), cpu_limit(20):  # An edit may have endless runs.
                assert reach(case, RememberedRules) == reach(case, SharedRules), question
                compared += 1
    assert compared


@pytest.mark.slow
@pytest.mark.parametrize("name", [None, *draw_names(list(EDITS.values()), 6)])
def test_the_reduced_search(name: str | None, monkeypatch) -> None:
    readings = replace(PAPER, conflict_after=2)
    question = asked("agreement", readings, 3, case="?AA", adversary_labels=2, engine="reduced")
    with applied(EDITS[name]) if name else nullcontext():
        remembered = reach_asynchronously(question, monkeypatch, remembers=True)
        assert remembered == reach_asynchronously(question, monkeypatch, remembers=False)
    assert len(remembered) > (name is None)


@pytest.fixture
def _nodes_go_back(monkeypatch) -> None:
    """A validator that rejects the first primary can go back, and then obeys its proposal."""
    back = "    if node.state.view == 1 and not node.state.decided and not node.is_primary:\n"
    back += "        node.applies(Clause.OBJECT)\n"
    back += "        node.state = node.state._replace(view=0, decided=True, log=EMPTY_LOG)\n"
    back += "        return None\n"
    obeys = "    if node.state.decided:\n        node.applies(Clause.AGREE)\n"
    obeys += "        return _decide(node, 9)\n"
    old = "    own = node.prediction\n"
    edit(monkeypatch, published, "on_preprepare", old, back + obeys + old)
    notice_edits()


@pytest.mark.slow
@pytest.mark.usefixtures("_nodes_go_back")
def test_the_ordered_search_begins_again_if_a_node_goes_back() -> None:
    question = asked(nodes=3, case="AB?", views=2, adversary_labels=2, network="ordered")
    (case,) = question.instances()
    with pytest.raises(WentBackError):
        OrderedSearch([case], question.properties).explore(Budget())
    partial = begun(question)
    by_ordered_search(partial, partial.question)
    assert partial.found.results[0].method is CheckMethod.ORDERED


@pytest.mark.slow
@pytest.mark.usefixtures("_nodes_go_back")
@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
def test_a_message_is_not_forgotten_if_a_node_can_return_to_its_view(network) -> None:
    case = case_of("AB?", faults=1, views=2, adversary_labels=2)
    assert reach(case, RememberedRules) == reach(case, SharedRules)
    question = asked("decided-validity", nodes=3, case="ABB", faults=0, views=2, network=network)
    (result,) = answer(replace(question, engine="reduced"), Limits(shrinks=False)).results
    assert (result.verdict is Verdict.VIOLATED) == (network == "asynchronous")


@pytest.mark.slow
def test_an_event_counts_if_it_is_answered_before_any_field_is_read(monkeypatch) -> None:
    case, lie = case_of("AB?", faults=1), Received(2, Commit(2, 0, 0, 2, Fraction(0)))

    def may_count() -> bool:
        rules = RememberedRules(case.run("rounds", ()))
        return rules.may_count(rules.start[0].state, rules.events.number(lie))

    assert not may_count()
    answers = "    node.applies(Clause.AGREE)\n    node.send(message)\n    return None\n"
    edit(monkeypatch, published, "on_message", '"""\n', f'"""\n{answers}')
    notice_edits()
    assert may_count()
