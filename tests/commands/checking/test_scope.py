"""A scope claims no more than the methods of its verdicts cover.  The answers are made up."""

from dataclasses import replace

import pytest

from poqi.checking import scope
from poqi_checker.budget import Resource
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod, PropertyResult, unanswered
from poqi_checker.question import Question, properties_named
from poqi_checker.verdict import Verdict
from poqi_core.readings import HARDENED


@pytest.fixture(autouse=True)
def proved_with_four_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make up what is proved of the code, as finding that out takes a proof."""
    monkeypatch.setattr(scope, "is_proved_at_its_size", lambda config: config.nodes <= 4)
    monkeypatch.setattr(scope, "proved_of_the_code", lambda config: "every step")
    monkeypatch.setattr(scope, "only_tested_of_the_code", lambda config: "the rest")


def answered(*methods: str, nodes: int = 4, **fields):
    """Return a question about agreement and termination, and its answer by these ``methods``."""
    names = ["agreement", "termination"][: len(methods)]
    network = "partially-synchronous" if methods[1:] else "asynchronous"
    question = Question(nodes, 1, HARDENED, network, properties=properties_named(names))
    verdicts = {"": Verdict.UNDETERMINED, "RANDOM_RUN": Verdict.VIOLATED}
    results = tuple(
        PropertyResult(
            name, verdicts.get(how, Verdict.HOLDS), method=getattr(CheckMethod, how, None)
        )
        for name, how in zip(names, methods, strict=True)
    )
    return question, replace(unanswered(question, None), results=results, **fields)


@pytest.mark.parametrize(
    ("method", "nodes", "is_assumed", "is_agreed"),
    [("PROOF", 4, False, True), ("PROOF", 5, True, False), ("BROADCAST", 5, False, False)],
)
def test_agreement_is_only_assumed_beyond_the_size_of_the_proof(
    method, nodes, is_assumed, is_agreed
) -> None:
    asked = answered(method, nodes=nodes)
    assert ("keeps to the proof at N=" in scope.table_of_scope("hardened", *asked)) == is_assumed
    assert ("it is assumed that" in scope.scope_of("hardened", *asked)) == is_assumed
    assert ("so nodes agree" in scope.proved_part(*asked)) == is_agreed


@pytest.mark.parametrize(
    ("methods", "has_shortcuts", "is_timely"),
    [
        (["ASSUMED"], False, False),
        (["FULL", ""], True, False),
        (["RANDOM_RUN", "DUTIES"], True, True),
    ],
)
def test_each_holds_brings_its_own_limits(methods, has_shortcuts, is_timely) -> None:
    limits = dict(scope.limits_of_holds(*answered(*methods)))
    assert ("the search's shortcuts" in limits["only tested"]) == has_shortcuts
    assert ("partial synchrony" in limits["assumed"]) == is_timely
    sentence = scope.scope_of("hardened", *answered(*methods))
    assert ("each step does its duties" in sentence) == is_timely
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
    rows = dict(scope.rows_of_subject("hardened", *answered(*methods, **fields)))
    assert rows["bounds"] == f"1 sample, {ballots}"


def test_termination_alone_has_no_bound_on_the_ballots() -> None:
    question, _ = answered("FULL", "DUTIES")
    alone = replace(question, properties=question.properties[1:])
    assert scope.subject_of("hardened", alone).endswith(", any number of ballots")


@pytest.mark.parametrize(
    ("method", "stop", "extent"),
    [
        ("FULL", None, "every run"),
        ("RANDOM_RUN", None, "some"),
        ("RANDOM_RUN", Resource.SECONDS, "0 of"),
    ],
)
def test_the_scope_begins_with_how_far_the_search_got(method, stop, extent) -> None:
    sentence = scope.scope_of("hardened", *answered(method, exhausted=stop))
    assert sentence.startswith(f"Scope: {extent} ")
