"""A spent budget stops each loop of the search, since any of them can take long."""

import pytest

from poqi_checker.budget import Budget, ExhaustedError, Resource, bounded_by
from poqi_checker.poqi_protocol.plain_search_in_rounds.quiet_lies import QuietLies
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import PlayedStates, join
from poqi_core.runs.lock_step_rounds import RoundRules
from tests.checker.plain_search.table_rules import build_search, follow

TABLES = "0 sample -> 1 decide 0; 1 long -> 2", ""


def test_the_search_takes_no_more_states_than_it_may(monkeypatch) -> None:
    case, enough = follow(monkeypatch, "AA?", *TABLES), Budget()
    expected = list(build_search(case).explore(enough))
    assert list(build_search(case).explore(Budget(states=enough.used))) == expected
    with pytest.raises(ExhaustedError):
        list(build_search(case).explore(Budget(states=enough.used - 1)))


def test_no_further_records_come_once_the_budget_is_spent(monkeypatch) -> None:
    budget = Budget()
    with bounded_by(budget):
        found = build_search(follow(monkeypatch, "AA?", *TABLES)).explore(budget)
        next(found)
        budget.stop(Resource.SECONDS)
        with pytest.raises(ExhaustedError):
            next(found)


@pytest.mark.parametrize("part", ["quiet", "steps", "wait", "deliver", "played", "join"])
def test_each_part_of_the_search_stops(part, monkeypatch) -> None:
    search = build_search(follow(monkeypatch, "AA?", *TABLES))
    nodes, played, (first,) = search.nodes, PlayedStates(), search.list_first_states()
    (local,) = first[0]
    here, _ = nodes.locals.values[local]
    groups = [next(iter(nodes.play(starts).ends.items())) for starts in first]
    assert list(played.add_new([first])) == [first]
    run = {
        "quiet": lambda: QuietLies(nodes.events, nodes.wait).quiet(here.state),
        "steps": lambda: next(nodes.steps(local)),
        "wait": lambda: nodes.wait(here),
        "deliver": lambda: search.deliver(groups),
        "played": lambda: list(played.add_new([first])),
        "join": lambda: join([first]),
    }[part]
    with bounded_by(Budget(exhausted=Resource.SECONDS)), pytest.raises(ExhaustedError):
        run()


@pytest.mark.parametrize(
    "timers",
    ["1 short -> 3; 2 long -> 3", "1 long -> 1 send a; 2 long -> 2 send a"],
    ids=["parts of a set", "single choices"],
)
def test_no_further_timer_starts_once_the_budget_is_spent(timers, monkeypatch) -> None:
    """A lie leaves node 0 in either of two phases, in which its timer starts separately."""
    case = follow(monkeypatch, "AA?", f"0 sample -> 1; 1 x -> 2 decide 0; {timers}", "0 a -> 1")
    budget, begin, started = Budget(), RoundRules.begin, []

    def begin_and_stop(rules, *given):
        begun = begin(rules, *given)
        if any(map(rules.due_timers, begun)):
            started.append(begun)
            budget.stop(Resource.SECONDS)
        return begun

    monkeypatch.setattr(RoundRules, "begin", begin_and_stop)
    with bounded_by(budget), pytest.raises(ExhaustedError):
        list(build_search(case).explore(budget))
    assert len(started) == 1
