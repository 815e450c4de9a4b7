"""Which methods are made for a property, and what a pass over the cases is asked for."""

from types import SimpleNamespace

import pytest

from poqi_checker.budget import Resource
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.planner import methods, searches
from poqi_checker.poqi_protocol.planner.methods import METHODS, MethodRow, ask
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, SearchSize
from poqi_checker.question import TooManyInstancesError
from poqi_core.readings import HARDENED, LITERAL, SYNCHRONOUS
from poqi_core.runs.faults_and_networks import SILENCE
from tests.checker.helpers.partial_answers import asked, begun, found, holding, still_open, verdicts

BY_VIEWS = (
    "single views, random runs, further random runs, the search by views, a search of all nodes"
)


@pytest.mark.parametrize(
    ("question", "names"),
    [
        (asked("validity"), "the network's assumption, random runs with losses"),
        (asked("termination", HARDENED), "the proof of termination, random timely runs"),
        (asked("integrity"), BY_VIEWS),
        (
            asked("integrity", samples=2),
            "the proof from the text, random runs, single views, further random runs, "
            "the search by views, a search of all nodes",
        ),
        (
            asked("agreement", samples=2, network="rounds"),
            "random runs, the known attack, single views, the search by views, "
            "further random runs, runs with copies, the search by views, "
            "the plain search in rounds, a search of all nodes",
        ),
        (
            asked("agreement", HARDENED),
            "the proof of agreement, random runs, further random runs, "
            "the search of evidence, a search of all nodes",
        ),
        (
            asked("agreement", SYNCHRONOUS, network="rounds"),
            "the proof of agreement, random runs, further random runs, a search of all nodes",
        ),
    ],
)
def test_the_methods_for_a_kind_of_property(question, names: str) -> None:
    rows = (row for row in METHODS if row.is_for(question, question.properties[0]))
    assert ", ".join(row.name for row in rows) == names


def test_an_obstacle_is_noted_for_what_a_method_declines_or_leaves_open() -> None:
    answer = begun(asked("agreement,integrity,unanimity,total-order"))
    method = MethodRow(
        "a method",
        is_for=lambda question, entry: entry.name != "total-order",
        obstacle=lambda question, entry: {"unanimity": "declined"}.get(entry.name),
        settle=lambda answer, question: answer.take([holding("agreement")]) or "tried",
    )
    ask(method, answer)
    reasons = [[reason for _, reason in result.obstacles] for result in answer.whole().results]
    assert reasons == [[], ["tried"], ["declined"], []]


@pytest.fixture
def passes(monkeypatch) -> list:
    """Note the number of cases and the first methods of each pass, in which agreement holds."""
    passes = []

    def sweep(question, instances, limits, report, methods):
        passes.append((len(instances), {*methods.values()}))
        swept = found(question, results=(holding("agreement"),))
        return SimpleNamespace(answer=lambda: swept, measure_views=lambda _: SearchSize())

    monkeypatch.setattr(searches, "InstanceSweep", sweep)
    monkeypatch.setattr(searches, "compares_labels", lambda config: False)
    return passes


@pytest.mark.parametrize(
    ("method", "options", "expected", "omits"),
    [
        (searches.by_evidence, {"readings": HARDENED}, (4 * 3**3, {CheckMethod.EVIDENCE}), False),
        (searches.by_all_nodes, {"readings": HARDENED}, (4 * 2**3, set()), True),
        (searches.by_views, {}, (4 * 2**3, {CheckMethod.COMPOSED}), False),
    ],
)
def test_only_a_search_of_evidence_adds_abstentions(method, options, expected, omits, passes):
    answer = begun(asked("agreement,integrity", **options))
    method(answer, answer.question)
    result = answer.found.results[0]
    assert (passes, bool(result), result.omits_abstentions) == ([expected], True, omits)
    assert not still_open(answer)


def test_too_many_cases_are_refused_only_if_no_property_has_a_verdict(passes) -> None:
    question = asked("agreement,integrity", nodes=17, engine="views")
    answer = begun(question)
    with pytest.raises(TooManyInstancesError):
        searches.by_all_nodes(answer, question)
    answer.take([holding("agreement")])
    assert searches.by_all_nodes(answer, question) == "there are more than 100,000 cases"
    assert (answer.found.exhausted, still_open(answer), passes) == (Resource.CASES, "", [])


@pytest.mark.slow  # Runs a proof.
@pytest.mark.parametrize(("spare", "is_refused"), [(0, False), (-1, True)])
def test_the_last_number_of_cases_that_is_searched(spare, is_refused, monkeypatch) -> None:
    question = asked("agreement", HARDENED)
    monkeypatch.setattr(searches, "MOST_INSTANCES", question.instances_count + spare)
    assert bool(searches.obstacle_to_evidence(question, question.properties[0])) == is_refused


def test_an_edit_that_rules_out_the_named_engine_is_refused(rules, passes) -> None:
    rules.obstacle = "views leak"
    question = asked(engine="views")
    assert not methods.BY_VIEWS.applies(question, question.properties[0])
    with pytest.raises(QuestionError, match="views leak, so the search by views cannot be used"):
        methods.ask_in_order(begun(question))


@pytest.mark.parametrize(
    ("names", "options", "reason"),
    [
        ("agreement", {"engine": "plain"}, "names the engine plain"),
        ("agreement", {"network": "rounds"}, "only in the asynchronous network"),
        ("agreement", {"adversary_evidence": 1}, "lies are not limited"),
        ("agreement", {"fault": SILENCE}, "lies are not limited"),
        ("blame-soundness", {}, "more than the outcome"),
    ],
)
def test_the_obstacles_to_a_search_of_evidence(names, options, reason) -> None:
    question = asked(names, HARDENED, **options)
    assert reason in searches.obstacle_to_evidence(question, question.properties[0])


def test_without_searches_what_the_quick_methods_leave_is_undetermined() -> None:
    answer = begun(asked(readings=LITERAL, case="?AAB"), searches=False)
    methods.ask_in_order(answer)
    assert (verdicts(answer.found), answer.found.states) == ("undetermined", 0)
