"""No shortcut changes an answer if a proposal of another view causes a vote, or rewards are set."""

from dataclasses import replace
from itertools import count
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.instance import Instance, QuestionError, parse_patterns
from poqi_checker.poqi_protocol.adversary.byzantine import byzantine_messages, label_messages
from poqi_checker.poqi_protocol.adversary.player import Player
from poqi_checker.poqi_protocol.adversary.simulation import random_run
from poqi_checker.poqi_protocol.adversary.uniform import play_uniformly
from poqi_checker.poqi_protocol.all_nodes import system
from poqi_checker.poqi_protocol.analyses.worst_case import PublishedProtocol
from poqi_checker.poqi_protocol.assumptions.other_views import heeds_other_views
from poqi_checker.poqi_protocol.assumptions.symmetry import compares_labels
from poqi_checker.poqi_protocol.planner.all_cases import obstacle_to_views
from poqi_checker.poqi_protocol.planner.directed import RandomRuns
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.search_by_views.conditions import obstacle_to_separate_views
from poqi_checker.question import Question
from poqi_core import HARDENED, PAPER, Config, Received
from poqi_core.messages.message_types import PrePrepare, view_of
from poqi_core.protocols import published
from poqi_core.readings import Readings, with_changes
from tests.checker.helpers import plain_rounds
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.replayed_counterexamples import assert_replays
from tests.checker.reductions.test_all_cases_at_once import by_single_views, case_by_case
from tests.selection import as_slow
from tests.soaking import scaled, seed_range

VOTE = replace(PAPER, other_view="vote")
PATTERNS = "BB?", "B?B", "?BB", "AB?", "B?,B?", "ABC", "AA,BB,BB"
OTHER_READINGS = {
    "quorum": "2f+1",
    "decide": "obey",
    "commit_needs_prepare": "no",
    "stop_after_decision": "no",
    "timeout": "vote",
    "name_sample": "yes",
}


@pytest.fixture(autouse=True)
def searches_alone(monkeypatch):
    """Let no random run of a check make up for a search, and forget edits afterwards."""
    monkeypatch.setattr(RandomRuns, "play", lambda *_: None)
    yield
    monkeypatch.undo()
    notice_edits()


@pytest.mark.parametrize("samples", [1, 2])
def test_each_search_by_views_steps_aside_and_says_why(samples: int) -> None:
    question = asked("agreement", VOTE, samples=samples)
    for obstacle in obstacle_to_separate_views, obstacle_to_views:
        assert "causes votes in other views" in obstacle(question, question.properties[0])
    with pytest.raises(QuestionError, match="needs other_view=ignore"):
        PublishedProtocol(4, 1, VOTE)


@pytest.mark.slow
@pytest.mark.parametrize(("pattern", "views"), [("A?AA", [5]), ("AA?A", [2]), ("?AA?", [3, 4])])
def test_each_liar_proposes_for_its_first_view_beyond_the_bounds(pattern, views) -> None:
    patterns = parse_patterns(f"{pattern},{pattern}")
    usual, voting = (
        [*label_messages(Instance(Config(4, 1, replace(rules, name_sample="yes"), 2), patterns, 1))]
        for rules in (PAPER, VOTE)
    )
    assert voting == usual
    assert [lie for lie in usual if view_of(lie.message) > 1] == [
        Received(view % 4, PrePrepare(view % 4, label, view, 0, sample))
        for view in views
        for label in (0, 1)
        for sample in (0, 1)
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    "condition",
    ["message.view < node.state.view", *as_slow("message.view > node.state.view", "1 / 0")],
)
def test_liars_notice_an_edit_that_reacts_to_other_views(condition: str, monkeypatch) -> None:
    config = Config(4, 1, keep_early=True)
    notice_edits()
    assert not heeds_other_views(config)
    assert not heeds_other_views(Config(4, 1, HARDENED))
    edit(monkeypatch, published, "on_other_view", "config.votes_on_other_views", condition)
    notice_edits()
    assert heeds_other_views(config)


@pytest.mark.slow
def test_the_tests_of_premises_reach_the_vote(monkeypatch) -> None:
    config = Config(4, 1, VOTE, 1)
    assert compares_labels(config)
    edit(monkeypatch, published, "on_other_view", "(None, message.label)", "(None, 0)")
    notice_edits()
    assert not compares_labels(config)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "samples"), [("acceptance", 1), ("unanimity", 2)])
def test_random_runs_find_the_attack_on_unanimous_nodes(name: str, samples: int) -> None:
    case = {"predictions": parse_patterns("AAA?") * samples, "samples": samples}
    question = asked(name, VOTE, network="rounds", **case)
    assert any(random_run(question, 0, number).violated for number in range(40))


@pytest.mark.slow
def test_uniform_runs_have_proposals_beyond_the_bounds() -> None:
    instance, views = Instance(Config(4, 1, VOTE, 1), parse_patterns("AAA?"), 1), set()
    for seed in range(40):
        player = Player(instance.run("rounds", ()), ())
        play_uniformly(player, instance, Random(seed))
        events = (delivery.event for delivery in player.deliveries)
        views |= {view_of(one.message) for one in events if isinstance(one, Received)}
    assert views - {1} == {0, 3}


@pytest.mark.slow
def test_a_search_of_one_view_finds_the_split_that_needs_a_later_proposal() -> None:
    case = {"predictions": parse_patterns("BBB?"), "views": 1, "adversary_labels": 1}
    for rules, holds in (PAPER, True), (VOTE, False):
        assert bool(answer(asked("view-consistency", rules, engine="reduced", **case))) is holds


@pytest.mark.slow
@pytest.mark.parametrize("liars", [(), (1,)])
def test_nodes_in_step_settle_what_a_search_confirms_if_rewards_are_set(liars) -> None:
    names = "total-order" if liars else "agreement,total-order"
    question = asked(names, replace(PAPER, reward="set"), 3, samples=2, byzantine=liars)
    assert by_single_views(question) == case_by_case(question)


def lies_of_many_views(instance: Instance):
    """Return all lies up to far beyond the bounds, as they are listed without the reading."""
    rules = replace(instance.config.readings, other_view="ignore")
    config, views = replace(instance.config, readings=rules), instance.last_view + 5
    return byzantine_messages(replace(instance, config=config, start_view=0, views=views))


def draw_question(random: Random, rules: Readings, network: str) -> Question:
    """Draw a small case in which a node can get a proposal with another label than its own."""
    name, value = random.choice([*OTHER_READINGS.items()])
    rules = with_changes(rules, {"quorum": "majority", name: value})
    patterns = parse_patterns(random.choice(PATTERNS))
    case = {"predictions": patterns, "samples": len(patterns), "views": random.choice((1, 1, 2))}
    return Question(len(patterns[0]), 1, rules, network, adversary_labels=1, **case)


def search_plainly(question: Question, most: int) -> dict[str, int | None] | None:
    """Return the steps to each violation, with every lie in every state; None if too large."""
    with pytest.MonkeyPatch.context() as patch:
        for module in plain_rounds, system:
            patch.setattr(module, "byzantine_messages", lies_of_many_views)
        if question.network == "rounds":
            plain = plain_rounds.PlainRounds(*question.instances(), most)
            return plain.shortest if plain.complete else None
        found = answer(replace(question, engine="plain"), Limits(states=most))
        return None if found.exhausted else {result.name: result.steps for result in found.results}


@pytest.mark.slow
@pytest.mark.each_value
@pytest.mark.parametrize("network", ["asynchronous", "rounds"])
@pytest.mark.parametrize("change", [{"other_view": "vote"}, {"reward": "set"}], ids=["vote", "set"])
def test_the_engines_agree_with_a_plain_search(change: dict[str, str], network: str) -> None:
    seeds, compared = seed_range(ci=2, soak=80), 0
    for seed in count(seeds.start):
        question = draw_question(Random(seed), replace(PAPER, **change), network)
        if (plain := search_plainly(question, scaled(ci=700, soak=1_000))) is None:
            continue
        for name in "auto", "reduced":
            found = answer(replace(question, engine=name), Limits(shortest_work=10**10))
            assert_replays(found)
            for result in found.results:
                assert result.steps == plain.get(result.name), (seed, name, result.name)
        if (compared := compared + 1) == len(seeds):
            break
