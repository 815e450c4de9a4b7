"""In rounds, sets of states give the default's verdicts without liars, and are its last resort."""

from dataclasses import replace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.planner.parallel import InstanceSweep
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult
from poqi_checker.poqi_protocol.search_by_views.engine import SearchByViews
from poqi_checker.verdict import Verdict
from poqi_core.readings import EXPERIMENTS
from poqi_core.runs.faults_and_networks import CRASH, NONE, SILENCE
from tests.checker.helpers.partial_answers import asked

QUICK = Limits(shortest_work=0, shrinks=False)


def test_sets_have_the_released_names_of_the_plain_search() -> None:
    sets, single = (
        PropertyResult("agreement", Verdict.HOLDS, method=method)
        for method in (CheckMethod.STATE_SETS, CheckMethod.FULL)
    )
    assert (sets.engine, sets.method_in_words) == (single.engine, single.method_in_words)
    assert (sets.method.finds_shortest_runs, single.method.finds_shortest_runs) == (False, True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "options"),
    [
        ("agreement,integrity", {"nodes": 6, "fault": NONE, "case": "AAABBB,BBBBBB"}),
        ("agreement,integrity", {"fault": SILENCE, "case": "AAA?,BBB?"}),
        ("agreement", {"fault": CRASH, "case": "AAB?"}),
        # Timers rule out the search by views.
        ("agreement", {"nodes": 3, "readings": EXPERIMENTS, "case": "AA?", "views": 1}),
    ],
    ids=str,
)
def test_the_default_gives_the_answer_of_the_plain_search(names: str, options: dict) -> None:
    question = asked(names, network="rounds", **options)
    default, plain = (answer(replace(question, engine=one), QUICK) for one in ("auto", "plain"))
    assert default.methods == {CheckMethod.STATE_SETS}
    assert (default.results, default.states) == (plain.results, plain.states)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("left", "method"),
    [(0, CheckMethod.COMPOSED), (1, CheckMethod.COMPOSED), (2, CheckMethod.STATE_SETS)],
)
def test_sets_take_the_cases_that_views_leave_open(left: int, method, monkeypatch) -> None:
    question = asked(nodes=3, network="rounds", byzantine=(0,), views=1)
    cases, explore = tuple(question.instances()), SearchByViews.explore
    assert len(cases) == 2

    def leave_open(engine, case, *rest):
        found = explore(engine, case, *rest)
        return found._replace(findings={}) if case in cases[:left] else found

    monkeypatch.setattr(SearchByViews, "explore", leave_open)
    sweep = InstanceSweep(question, cases, QUICK, None, {"agreement": CheckMethod.COMPOSED})
    (result,) = sweep.answer().results
    assert (result.verdict, result.method) == (Verdict.HOLDS, method)
