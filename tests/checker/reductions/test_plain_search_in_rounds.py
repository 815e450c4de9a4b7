"""The search with sets of states reaches what searches without sets reach, and nothing else."""

from collections import Counter
from dataclasses import replace
from functools import cache
from itertools import count, product
from math import prod
from random import Random

import pytest

from poqi_checker.budget import Budget
from poqi_checker.instance import Instance
from poqi_checker.poqi_protocol.plain_search_in_rounds import engine as plain_engine
from poqi_checker.poqi_protocol.plain_search_in_rounds.engine import PlainSearchEngine
from poqi_checker.poqi_protocol.plain_search_in_rounds.search import (
    PlainSearchInRounds,
    PlayedStates,
    join,
)
from poqi_checker.poqi_protocol.plain_search_in_rounds.violating_run import (
    list_paths,
    rebuild_deliveries,
)
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.results.verdicts import Status
from poqi_checker.question import Question
from poqi_core.config import ConfigError
from poqi_core.history import EVERY_FACET, Facet, Record
from poqi_core.messages.events import Timer
from poqi_core.properties import property_named
from poqi_core.protocols import broadcast, published
from poqi_core.readings import PAPER, PROFILES
from poqi_core.runs.faults_and_networks import BYZANTINE, CRASH, FAULTS, NONE, SILENCE
from poqi_core.runs.possible_events import Execution
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.plain_rounds import PlainRounds
from tests.checker.helpers.published_readings import random_published_readings
from tests.soaking import scaled, seed_range

TIMERS = replace(PAPER, timeout="vote", collect="round")

FIELDS = {
    Facet.HISTORY: "history",
    Facet.CONFLICTS: "conflicts",
    Facet.OUTCOMES: "outcomes",
    Facet.REWARDS: "rewards",
}


def case_of(pattern: str, readings=PAPER, faults=0, **options) -> Instance:
    nodes = len(pattern.split(",")[0])
    question = asked("agreement", readings, nodes, faults, pattern, network="rounds", **options)
    return next(question.instances())


def draw_case(random: Random, fault) -> Instance:
    while True:
        nodes = random.choice((2, 3, 3) if fault.forges or fault.crashes else (2, 3, 4))
        faulty = None if fault == NONE else random.randrange(nodes)
        patterns = tuple(
            tuple(None if node == faulty else random.choice((0, 0, 1, 2)) for node in range(nodes))
            for _ in range(random.choice((1, 1, 2)))
        )
        try:
            question = Question(
                nodes,
                random.choice((0, 1)),
                random_published_readings(random),
                "rounds",
                predictions=patterns,
                samples=len(patterns),
                views=random.choice((1, 1, 2) if fault.forges else (1, 2, 3)),
                start_view=random.randrange(nodes),
                adversary_labels=random.choice((1, 1, 2, None)) if fault.forges else None,
                fault=fault,
            )
        except ConfigError:
            continue
        return next(question.instances())


def list_records(search: PlainSearchInRounds, case: Instance, numbers) -> tuple[Record, ...]:
    return tuple(search.nodes.records.values[number] for number in numbers[: len(case.honest)])


def reach(engine: PlainSearchEngine, case: Instance, facets=EVERY_FACET) -> set[tuple[Record, ...]]:
    search = engine.build_search(case, facets)
    return {list_records(search, case, numbers) for _, numbers in search.explore(Budget())}


def list_stuck(case: Instance) -> set[tuple[Record, ...]]:
    """Return the records with which runs are stuck, after a replay of a run to each."""
    search, run = PlainSearchEngine().build_search(case, EVERY_FACET), case.run("rounds", ())
    yielded = {numbers for _, numbers in search.explore(Budget()) if numbers in search.stuck}
    assert yielded == search.stuck.keys()
    for numbers, idle in search.stuck.items():
        execution = Execution(run)
        for delivery in rebuild_deliveries(search, run.running, idle, numbers):
            execution.perform(delivery)
        assert not any(one.node in case.honest for one in execution.honest_steps()), case
    return {list_records(search, case, numbers) for numbers in search.stuck}


def list_beginnings(search: PlainSearchInRounds, case: Instance) -> set[tuple[int, ...]]:
    """Return how rounds begin, before timers, if ``RoundRules.begin`` gets each choice alone."""
    nodes = search.nodes
    rules = nodes.events.rules.with_predictions_of(case.run("rounds", ()))

    def begin(ended):
        begun = map(nodes.events.without_stale, rules.begin(0, [here for here, _ in ended]))
        return tuple(zip(begun, (record for _, record in ended), strict=True))

    @cache
    def list_ends(local):
        paths = list_paths(nodes, frozenset([nodes.locals.number(local)]))  # They postpone no lie.
        return {
            (here._replace(sent=mail.certain, latest=mail.uncertain), record)
            for mail, end in filter(None, (nodes.end(path.last) for path in paths))
            for here, record in [nodes.locals.values[end]]
        }

    def without_timers(local):
        here, record = local
        due = frozenset(one for one in here.due if not isinstance(rules.events.values[one], Timer))
        return nodes.locals.number((here._replace(due=due), record))

    queue = [begin([(here, nodes.records.number(Record())) for here in rules.start])]
    seen = set(queue)
    for choice in queue:
        new = set(map(begin, product(*map(list_ends, choice)))) - seen
        seen |= new
        queue += new
    return {tuple(map(without_timers, choice)) for choice in seen}


def check_claim(case: Instance) -> set[tuple[Record, ...]]:
    """Compare the global states with single choices, replay a run to all records; return these."""
    search = PlainSearchEngine().build_search(case, EVERY_FACET)
    run, reached = case.run("rounds", ()), set()
    for begun, numbers in list(search.explore(Budget())):
        execution = Execution(run)
        for delivery in rebuild_deliveries(search, run.running, begun, numbers):
            execution.perform(delivery)
        records = list_records(search, case, numbers)
        assert tuple(execution.records[node] for node in case.honest) == records, case
        reached.add(records)
    first, *later = search.came_from
    whole = ([set().union(*map(search.nodes.stands_for, one)) for one in state] for state in later)
    choices = {choice for state in (first, *whole) for choice in product(*state)}
    assert choices == list_beginnings(search, case), case
    return reached


def assert_as_plain(case: Instance) -> set[tuple[Record, ...]]:
    plain = PlainRounds(case, 20_000)
    assert plain.complete
    assert check_claim(case) == plain.records
    assert list_stuck(case) == plain.stuck
    return plain.records


@pytest.mark.slow
def test_an_edited_broadcast_can_lose_a_message_that_would_count_later(monkeypatch) -> None:
    case, early = case_of("AAB", PROFILES["synchronous"]), "    if log.round == 0:"
    assert all(
        len({*records} - {Record()}) < 2
        for records in reach(PlainSearchEngine(), case, Facet.EVIDENCE)
    )
    deaf = "    if (state.node, author, len(log.accepted)) == (2, 1, 1):\n"
    deaf += "        return Reason.STALE\n"
    edit(monkeypatch, broadcast, "on_message", early, deaf + early)
    assert any(
        len({*records} - {Record()}) > 1
        for records in reach(PlainSearchEngine(), case, Facet.EVIDENCE)
    )


def test_a_small_case_with_timers_and_a_crash() -> None:
    assert len(assert_as_plain(case_of("A?", TIMERS, fault=CRASH, views=2))) > 2


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS.values(), ids=FAULTS)
def test_drawn_cases_reach_the_records_of_the_plain_search(fault) -> None:
    seeds, met = seed_range(ci=16, soak=150), Counter()
    for seed in count(seeds.start):
        case = draw_case(Random(f"{fault.name} {seed}"), fault)
        plain = PlainRounds(case, scaled(ci=700, soak=4_000))
        if not plain.complete:
            continue
        assert check_claim(case) == plain.records, case
        assert list_stuck(case) == plain.stuck, case
        met["stuck"] += "termination" in plain.shortest
        engine = PlainSearchEngine()
        for facet, field in FIELDS.items():
            expected = {
                tuple(Record(**{field: getattr(record, field)}) for record in records)
                for records in plain.records
            }
            assert reach(engine, case, facet) == expected, (facet, case)
            met[field] += len(expected) > 1
        met["timers"] += case.config.has_timers
        met["own votes"] += case.config.own_votes_return
        met["three labels"] += any(2 in pattern for pattern in case.predicted)
        met["two samples"] += len(case.predicted) == 2
        met["cases"] += 1
        if met["cases"] == len(seeds):
            break
    assert all(met.values()), met


@pytest.mark.slow
@pytest.mark.parametrize(
    ("pattern", "fault", "options"),
    [
        ("AA?", BYZANTINE, {"views": 1, "adversary_labels": 1}),
        ("?AB", BYZANTINE, {"views": 2, "adversary_labels": 1}),
        ("AB?A", CRASH, {"views": 3}),
        ("?AB,?CC", CRASH, {}),
    ],
)
def test_sets_stand_for_single_choices_in_cases_too_large_for_that(pattern, fault, options) -> None:
    assert len(check_claim(case_of(pattern, TIMERS, 1, fault=fault, **options))) > 2


@pytest.mark.slow
def test_edited_rules_can_send_on_a_timeout_that_changes_nothing(monkeypatch) -> None:
    case = case_of("?AA", replace(PAPER, timeout="vote"), 1, fault=SILENCE, views=1)
    edit(monkeypatch, published, "_vote_against_primary", "node.send(vote,", "dict(vote=vote,")
    assert assert_as_plain(case) == {(Record(), Record())}
    repeat = "return node.send(ViewChange(node.id, node.state.view + 1, True, node.reward))"
    edit(monkeypatch, published, "on_time_out", "return Reason.DUPLICATE", repeat)
    assert len(assert_as_plain(case)) == 4


@pytest.mark.slow
def test_ignored_lies_are_tried_again_if_edited_rules_heed_them_later(monkeypatch) -> None:
    late = "in log.decided or not log.heard:"
    edit(monkeypatch, published, "on_commit", "in log.decided:", late)
    assert_as_plain(case_of("?A", views=1))


@pytest.mark.slow
@pytest.mark.parametrize("fault", [BYZANTINE, CRASH], ids=lambda fault: fault.name)
def test_earlier_cases_change_no_records(fault) -> None:
    engine = PlainSearchEngine()
    for pattern, views in product(("?A,?A", "?A,?B", "?B,?A", "?C,?A", "A?,B?"), (1, 2)):
        case = case_of(pattern, fault=fault, views=views)
        assert reach(engine, case) == reach(PlainSearchEngine(), case), case


def judge_termination(case: Instance):
    termination = property_named("termination")
    return PlainSearchEngine().answer(case, [termination], Budget()).findings["termination"]


def test_termination_holds_only_if_no_run_is_stuck_or_cut() -> None:
    assert judge_termination(case_of("ABBB", faults=1, fault=NONE)) is Status.HOLDS
    assert judge_termination(case_of("ABBB", faults=1, fault=NONE, views=1)) is Status.BEYOND
    run = judge_termination(case_of("AA?B", faults=1, fault=SILENCE))
    assert violates(run, property_named("termination"))


@pytest.mark.slow
@pytest.mark.parametrize(
    "change", ["", "node.log = node.log._replace(agreed=not node.log.agreed);"]
)
def test_termination_does_not_hold_of_an_endless_run(monkeypatch, change: str) -> None:
    # Two nodes pass a prediction to and fro, in one state or in two that take turns.
    echo = f"{change}return node.send(NodePrediction(node.id, 0, 0), only=1 - node.id)"
    edit(monkeypatch, published, "on_prediction", "log = node.log", echo)
    edit(monkeypatch, published, "propose_if_primary", "_prepare_if_collected(node)", "")
    assert judge_termination(case_of("AA", fault=NONE)) is Status.BEYOND


def test_a_node_gets_every_lie_that_changes_it() -> None:
    search = PlainSearchEngine().build_search(case_of("?AB", faults=1, views=1), EVERY_FACET)
    list(search.explore(Budget()))
    events, rules = search.nodes.events, search.nodes.events.rules
    assert len(rules.states) > 100
    for state in range(len(rules.states)):
        changing = [lie for lie in events.byzantine if rules.changes(state, lie)]
        assert list(events.lies(state, signed=0)) == changing


def test_cases_share_their_rounds_until_these_are_too_many(monkeypatch) -> None:
    engine = PlainSearchEngine()
    reach(engine, case_of("AB", TIMERS))
    nodes = engine.build_search(case_of("AB", TIMERS), EVERY_FACET).nodes
    for spare in 0, -1:
        monkeypatch.setattr(plain_engine, "MOST_LOCAL_STATES", len(nodes.locals) + spare)
        search = engine.build_search(case_of("BA", TIMERS), EVERY_FACET)
        assert (search.nodes is nodes) == (spare == 0)


def test_joined_states_stand_for_the_same_choices() -> None:
    random, saved = Random(0), 0
    for _ in range(100):
        sizes = ([random.randint(1, 2) for _ in range(3)] for _ in range(8))
        states = {tuple(frozenset(random.sample(range(3), n)) for n in some) for some in sizes}
        joined = join(states)
        before, after = ({c for one in some for c in product(*one)} for some in (states, joined))
        assert before == after
        saved += len(states) - len(joined)
    assert saved
    (whole,) = join(product([frozenset([0]), frozenset([1])], repeat=3))
    assert prod(map(len, whole)) == 8


def test_a_state_is_skipped_only_if_all_its_choices_have_been_played() -> None:
    random, skipped = Random(0), 0
    for _ in range(30):
        played, expected, found = PlayedStates(), set(), set()
        for _ in range(12):
            state = tuple(frozenset(random.sample(range(3), random.randint(1, 2))) for _ in "abc")
            new = list(played.add_new([state]))
            assert bool(new) != (set(product(*state)) <= expected)
            expected |= set(product(*state))
            found |= {choice for one in new for choice in product(*one)}
            skipped += not new
        assert found == expected
    assert skipped
