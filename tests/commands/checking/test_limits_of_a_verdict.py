"""What stands beside a verdict: its whole bounds, its real reason, and the next check to try.

Tests of ``scope_text``, ``follow_ups``, ``question_report`` and ``planner.notes``.
"""

import json
from dataclasses import replace

import pytest

import poqi
from poqi.checking.follow_ups import group_follow_ups, spell_follow_ups, suggest_check
from poqi.checking.question_report import QuestionReport
from poqi.checking.scope import Scope
from poqi.checking.scope_text import SAME_ROUND, describe_faults, tabulate_scope
from poqi.checking.verdicts import build_verdict
from poqi.comparing.comparison import Comparison
from poqi.main import main
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.planner.notes import list_obstacles, select_main_notes
from poqi_checker.poqi_protocol.results.verdicts import Obstacle
from poqi_checker.poqi_protocol.search_by_views import conditions
from poqi_checker.reasons import CausedByRules
from poqi_checker.separate_views import obstacle_in_options
from poqi_core.config import Config
from poqi_core.messages.events import Received, Sample
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import Decided, Send, Undecided
from poqi_core.protocols import rules
from poqi_core.protocols.running_timers import round_end
from poqi_core.readings import HARDENED, PAPER, REGISTER, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import CRASH, PARTIALLY_SYNCHRONOUS
from poqi_core.step import step
from tests.checker.helpers.partial_answers import asked, found, holding
from tests.checker.helpers.safeguards import obstacle_to_views


def scope_of(question, *, holds=True) -> Scope:
    results = {"results": (holding("agreement"),)} if holds else {}
    return Scope("paper", question, found(question, **results))


@pytest.mark.parametrize("options", [{}, {"labels": 1}, {"labels": 5}, {"case": "?ABC"}])
def test_the_bounds_name_every_label_that_a_crashing_node_can_predict(options) -> None:
    question = asked(network="rounds", fault=CRASH, **options)
    most = max(instance.labels for instance in question.instances())
    assert f"predictions range over {most} labels" in describe_faults(Scope("paper", question))


@pytest.mark.parametrize("network", ["rounds", "asynchronous"])
@pytest.mark.parametrize("holds", [True, False])
def test_a_holds_in_rounds_names_its_assumption_on_models(network, holds) -> None:
    text = tabulate_scope(scope_of(asked(network=network), holds=holds))
    assert (SAME_ROUND in text) == (holds and network == "rounds")


@pytest.mark.parametrize("delay", [0, 1])
def test_synchronous_agrees_only_if_no_model_is_a_round_late(delay) -> None:
    config = Config(3, 1, SYNCHRONOUS, 1, keep_early=True)
    states = {node: initial(config, node) for node in range(3)}
    due, ends = [(0, 0, Sample(0, 0)), (0, 1, Sample(0, 1)), (delay, 2, Sample(0, 1))], {}
    for now, node in (divmod(turn, 3) for turn in range(24)):
        events = [event for *place, event in due if place == [now, node]]
        for event in *events, round_end(config, states[node]):
            states[node], outputs = step(config, states[node], event)
            for sent in (one for one in outputs if isinstance(one, Send)):
                due += [(now + 1, peer, Received(node, sent.message)) for peer in sent.recipients]
            for end in (one for one in outputs if isinstance(one, Decided | Undecided)):
                ends[node] = getattr(end, "label", None)
    assert (len(ends), len({*ends.values()}) > 1) == (3, delay > 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({}, ["coverage=True and with labels=3."]),
        ({"labels": 19}, ["coverage=True and with labels=20."]),
        ({"labels": 20}, ["coverage=True."]),
        ({"case": "?AAB"}, ["coverage=True."]),
        ({"readings": HARDENED}, []),
    ],
)
def test_a_holds_of_an_edited_published_protocol_names_two_tests(options, advice, monkeypatch):
    open_one, holds = (QuestionReport(scope_of(asked(**options), holds=h), ()) for h in (0, 1))
    assert holds.spell_notes(is_verbose=False) == []
    monkeypatch.setattr(rules, "EARNED", 2)
    assert open_one.spell_notes(is_verbose=False) == []
    lines = holds.spell_notes(is_verbose=False)
    assert [line.partition(" with ")[2] for line in lines] == advice


def test_the_violation_that_ends_a_check_is_called_that_of_another_property() -> None:
    answer = found(asked(), Resource.VIOLATION)
    assert "another property" in build_verdict(asked(), answer, answer.results[0]).describe()


def test_the_obstacle_of_each_reading_stays_on_the_first_screen_once() -> None:
    reasons = {
        obstacle_in_options(asked("agreement", readings, samples=2, network="rounds"))
        for entry in REGISTER
        if entry.sections != "repair"
        for value in {*entry.answers} - {"ballot"}
        for readings in [replace(PAPER, **{entry.name: value})]
    } - {None}
    assert len(reasons) >= 3
    for reason in reasons:
        questions = map(asked, ["agreement", "agreement,integrity", "integrity"])
        obstacles = [list_obstacles(hindered(one, reason))[0] for one in questions]
        notes = [obstacle["note"] for obstacle in obstacles]
        assert select_main_notes(["edited", *notes], obstacles) == ["edited", notes[1]]


def hindered(question, reason: str):
    obstacles = (Obstacle("views", reason),)
    results = (replace(one, obstacles=obstacles) for one in found(question).results)
    return found(question, Resource.SECONDS, results=tuple(results))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reason", "is_shown"),
    [(CausedByRules("this edit leaks"), True), ("its size rules it out", False)],
)
def test_the_cause_of_an_obstacle_counts_and_not_its_words(reason, is_shown, monkeypatch, capsys):
    monkeypatch.setattr("poqi.checking.search.answer", lambda one, *_: hindered(one, reason))
    command = ["check", "-n", "4", "-f", "1", "--profile", "synchronous"]
    main(command)
    assert (reason in " ".join(capsys.readouterr().out.split())) == is_shown
    main([*command, "--json"])
    fields = json.loads(capsys.readouterr().out)
    compared = Comparison(fields, fields).as_text(is_verbose=False)
    assert (reason in " ".join(compared.split())) == is_shown


PREMISES = (
    "ignores_impostors",
    "compares_labels",
    "views_are_independent",
    "meets_premises",
)


@pytest.mark.parametrize("broken", PREMISES)
def test_a_broken_premise_is_caused_by_the_rules(broken, monkeypatch) -> None:
    for name in *PREMISES, "broken_premise":
        monkeypatch.setattr(conditions, name, lambda _, name=name: name != broken)
    assert Obstacle("views", obstacle_to_views(asked().config)).is_caused_by_rules


@pytest.mark.slow
def test_other_obstacles_are_left_to_verbose_and_to_the_fields(capsys) -> None:
    options = "-n 4 -f 1 --network asynchronous --fault silence --predictions AAA?"
    options += " --property agreement --max-states 1"
    for flags in [], ["--verbose"], ["--json"]:
        assert main(["check", *options.split(), *flags]) == 3
        assert ("cannot settle" in capsys.readouterr().out) == bool(flags)
    result = poqi.check(
        4, 1, "agreement", network="asynchronous", fault="silence", predictions="AAA?", max_states=1
    )
    assert "cannot settle" in result.notes[0]


@pytest.mark.parametrize(
    ("name", "options", "purpose"),
    [
        ("validity", {"network": "lossy", "losses": 1}, "to try"),
        ("validity", {"network": "lossy", "losses": 1, "readings": SYNCHRONOUS}, "for a verdict"),
        ("agreement", {"readings": replace(PAPER, other_view="vote")}, "to try"),
        ("validity", {}, "for a verdict"),
        ("agreement", {"network": "lossy", "losses": 1}, "for a verdict"),
        ("termination", {"nodes": 3}, "for a verdict"),
        ("termination", {"readings": HARDENED, "network": PARTIALLY_SYNCHRONOUS}, "for a verdict"),
        (
            "termination",
            {"readings": HARDENED, "network": PARTIALLY_SYNCHRONOUS, "nodes": 3},
            "to try",
        ),
    ],
)
def test_a_command_with_only_random_runs_is_offered_to_try(name, options, purpose) -> None:
    follow_up = suggest_check("paper", asked(name, **options), name, "without a limit")
    assert next(spell_follow_ups(group_follow_ups([follow_up]))).startswith(purpose)
