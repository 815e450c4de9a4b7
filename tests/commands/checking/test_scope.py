"""A scope claims no more than the methods of its verdicts cover.  The answers are made up."""

import re
from dataclasses import replace

import pytest

from poqi.checking import scope, scope_text, trust
from poqi.checking.scope import Scope
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.conformance.explanation import Premise
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, unanswered
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.readings import HARDENED, PROFILES


@pytest.fixture(autouse=True)
def proved_with_four_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make up what is proved of the code, as finding that out takes a proof."""
    monkeypatch.setattr(scope, "is_proved_at_its_size", lambda config: config.nodes <= 4)
    monkeypatch.setattr(trust, "ignored_events_have_no_effect", lambda config: True)
    monkeypatch.setattr(scope_text, "proved_of_the_code", lambda config: "every step")
    monkeypatch.setattr(scope_text, "only_tested_of_the_code", lambda config: Premise("the rest"))


def answered(*methods: str, nodes: int = 4, **fields):
    """Return the scope of an answer on agreement and termination by these ``methods``."""
    names = ["agreement", "termination"][: len(methods)]
    network = "partially-synchronous" if methods[1:] else "asynchronous"
    question = Question(nodes, 1, HARDENED, network, properties=properties_named(names), samples=1)
    verdicts = {"": Verdict.UNDETERMINED, "RANDOM_RUN": Verdict.VIOLATED}
    results = tuple(
        PropertyResult(
            name, verdicts.get(how, Verdict.HOLDS), method=getattr(CheckMethod, how, None)
        )
        for name, how in zip(names, methods, strict=True)
    )
    return Scope(
        "hardened", question, replace(unanswered(question, None), results=results, **fields)
    )


@pytest.mark.parametrize(
    ("method", "nodes", "is_assumed", "is_agreed"),
    [("PROOF", 4, False, True), ("PROOF", 5, True, False), ("BROADCAST", 5, False, False)],
)
def test_agreement_is_only_assumed_beyond_the_size_of_the_proof(
    method, nodes, is_assumed, is_agreed
) -> None:
    asked = answered(method, nodes=nodes)
    assert ("keeps to the proof at N=" in scope_text.tabulate_scope(asked)) == is_assumed
    assert ("it is assumed that" in scope_text.describe_scope(asked)) == is_assumed
    assert ("so nodes agree" in scope_text.describe_proved_code(asked)) == is_agreed
    limits = dict(scope_text.list_limits(asked))
    assert ("follows its proof with 5 nodes" in limits["assumed"]) == is_assumed
    assert limits["only tested"] == "the rest"


@pytest.mark.parametrize(
    ("methods", "has_shortcuts", "is_timely"),
    [
        (["ASSUMED"], False, False),
        (["FULL", ""], True, False),
        (["RANDOM_RUN", "DUTIES"], False, True),
    ],
)
def test_each_holds_brings_its_own_limits(methods, has_shortcuts, is_timely) -> None:
    limits = dict(scope_text.list_limits(answered(*methods)))
    assert ("stay ignored" in limits["only tested"]) == has_shortcuts
    assert ("partial synchrony" in limits["assumed"]) == is_timely
    sentence = scope_text.describe_scope(answered(*methods))
    assert ("each step does its duties" in sentence) == is_timely
    assert ("two decisions behind" in limits["assumed"]) == is_timely
    assert ("two decisions behind" in sentence) == ("partial synchrony" in sentence)
    assert ("no proofs of decisions" in sentence) == ("FULL" in methods)
    assert ("only random runs were tried" in sentence) == ("" in methods)


@pytest.mark.parametrize(
    ("methods", "fields", "ballots"),
    [
        (["FULL", "DUTIES"], {}, "2 ballots per sample"),
        (["PROOF", "RANDOM_RUN"], {}, "any number of ballots"),
        (["RANDOM_RUN"], {"forbidden_step": "some step"}, "any number of ballots"),
    ],
)
def test_only_a_search_bounds_the_ballots(methods, fields, ballots) -> None:
    rows = dict(scope_text.list_runs(answered(*methods, **fields)))
    assert rows["bounds"].endswith(f", {ballots}")


@pytest.mark.parametrize(
    ("methods", "samples"),
    [
        (["PROOF", "DUTIES"], "any number of samples"),
        (["BROADCAST"], "any number of samples"),
        (["OUTCOMES", "DUTIES"], "1 sample (any number in a proof)"),
        (["PROOF", "RANDOM_RUN"], "1 sample (any number in a proof)"),
        (["OUTCOMES"], "1 sample"),
        (["FULL", ""], "1 sample"),
    ],
)
def test_only_a_proof_covers_any_number_of_samples(methods, samples) -> None:
    asked = answered(*methods)
    assert dict(scope_text.list_runs(asked))["bounds"].startswith(f"{samples}, ")
    assert f"; {samples}, " in scope_text.describe_bounds(asked)
    assert f", {samples} from view 0" in scope_text.describe_scope(asked)
    named = replace(asked, question=replace(asked.question, predictions=((0, 0, 0, None),)))
    assert "; 1 sample, " in scope_text.describe_bounds(named)


def test_termination_alone_has_no_bound_on_the_ballots() -> None:
    question = answered("FULL", "DUTIES").question
    alone = replace(question, properties=question.properties[1:])
    bounds = [Scope("hardened", asked).has_bound_on_ballots for asked in (question, alone)]
    assert bounds == [True, False]


@pytest.mark.parametrize(
    ("methods", "runs", "tested"),
    [
        (["FULL"], 3, "3 random runs found no violation"),
        (["RANDOM_RUN", "DUTIES"], 3, "3 random runs found no violation of what holds"),
        (["PROOF"], 3, "the rest; 3 random runs, with up to 6 ballots, found no violation"),
        (["RANDOM_RUN"], 3, ""),
        (["FULL"], 0, ""),
    ],
)
def test_random_runs_are_a_test_only_of_a_holds(methods, runs, tested, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "1000")
    lines = scope_text.tabulate_scope(answered(*methods, random_runs=runs)).splitlines()
    rows = [line.split(None, 1)[1] for line in lines if line.startswith("  tested ")]
    assert rows == [tested] * bool(tested)


@pytest.mark.parametrize(
    ("method", "stop", "extent"),
    [
        ("FULL", None, "every run"),
        ("RANDOM_RUN", None, "some"),
        ("RANDOM_RUN", Resource.SECONDS, "0 of"),
    ],
)
def test_the_scope_begins_with_how_far_the_search_got(method, stop, extent) -> None:
    sentence = scope_text.describe_scope(answered(method, exhausted=stop))
    assert sentence.startswith(f"Scope: {extent} ")


def test_the_scope_of_a_broadcast_names_its_rounds_and_no_views() -> None:
    asked = Scope(
        "synchronous", Question(5, 2, PROFILES["synchronous"], network="rounds", samples=1)
    )
    assert dict(scope_text.list_runs(asked))["bounds"] == "1 sample, 3 rounds per sample"
    assert scope_text.describe_runs(asked).endswith(", 3 rounds a sample")


def argued_in_words(asked: Scope) -> str:
    """Return the row of the whole table that names the arguments in words; empty without one."""
    rows = re.split(r"\n  (?=\S)", scope_text.tabulate_scope(asked))
    return "".join(" ".join(row.split()) for row in rows if row.startswith("argued "))


@pytest.mark.parametrize(
    ("profile", "method", "argument"),
    [
        ("hardened", "PROOF", "a run of the proved model"),
        ("hardened", "OUTCOMES", "a run of the proved model"),
        ("synchronous", "PROOF", "the written proof of Dolev and Strong"),
        ("synchronous", "OUTCOMES", "the written proof of Dolev and Strong"),
        ("synchronous", "BROADCAST", "a search of one sample"),
    ],
)
def test_a_holds_by_z3_names_its_argument_in_words(profile, method, argument) -> None:
    found = answered(method)
    question = Question(
        4, 1, PROFILES[profile], "rounds", properties=found.question.properties, samples=1
    )
    row = argued_in_words(Scope(profile, question, found.answer))
    assert row.startswith("argued in words, not by z3: ")
    assert argument in row
    assert row.endswith("(docs/design/proofs.md)")


def test_no_argument_in_words_is_named_without_a_holds_by_z3() -> None:
    assert not argued_in_words(answered("FULL"))
    proved = answered("PROOF")
    results = (replace(proved.answer.results[0], verdict=Verdict.VIOLATED),)
    assert not argued_in_words(replace(proved, answer=replace(proved.answer, results=results)))
