"""Each ``holds`` names what its own method trusts.  The answers are made up."""

from dataclasses import replace

import pytest

from poqi.checking import scope_text, trust
from poqi.checking.scope import Scope
from poqi_checker.poqi_protocol.assumptions.givens import Given
from poqi_checker.poqi_protocol.conformance.explanation import Premise
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.verdict import Verdict
from poqi_core.readings import HARDENED, PAPER
from poqi_core.runs.faults_and_networks import SILENCE
from tests.checker.helpers.partial_answers import asked, found, holding
from tests.checker.helpers.safeguards import with_safeguards
from tests.selection import as_slow

VIEWS = "views are independent", "labels and nodes can be renamed"
IGNORED, LABELS, VOTES = (
    "ignored messages stay ignored",
    "labels can be renamed",
    "liars' votes can wait",
)
LIES = QUOTES, SENDERS = "quoted rewards are ignored", "forged senders are ignored"
UNSEARCHED = "lies that are too early for every node"

PREMISES = "ignored_events_have_no_effect", "compares_labels", "can_postpone_votes"


@pytest.fixture(autouse=True)
def _without_tests_of_the_rules(monkeypatch) -> None:
    for name in PREMISES:
        monkeypatch.setattr(trust, name, lambda _: True)
    monkeypatch.setattr(Scope, "assumes_agreement", False)
    monkeypatch.setattr(scope_text, "only_tested_of_the_code", lambda _: Premise("the code"))
    monkeypatch.setattr(scope_text, "proved_of_the_code", lambda _: "its steps")


def held(method: CheckMethod, readings=PAPER, **options) -> Scope:
    question = asked(readings=readings, **options)
    results = (holding("agreement", method=method),)
    profile = "paper" if readings == PAPER else "hardened"
    return Scope(profile, question, found(question, results=results, random_runs=1))


def only_tested(scope: Scope) -> list[str]:
    """Return the premises that the JSON lists as only tested."""
    return dict(scope_text.list_limits(scope))["only tested"].split("; ")


@pytest.mark.parametrize(
    ("scope", "premises"),
    [
        *as_slow((held(CheckMethod.PROOF, HARDENED), ["the code"])),  # The table needs the proof.
        (held(CheckMethod.SINGLE_VIEWS), [*VIEWS, *LIES]),
        (held(CheckMethod.STATE_SETS, network="rounds"), [LABELS, QUOTES]),
        (held(CheckMethod.FAST, case="AAB?"), [QUOTES]),
        (held(CheckMethod.REDUCED, engine="reduced"), [LABELS, VOTES, SENDERS, QUOTES]),
        (held(CheckMethod.REDUCED, engine="reduced", network="rounds"), [LABELS, QUOTES]),
    ],
)
def test_the_one_sentence_leads_to_the_premises_of_each_method(scope, premises) -> None:
    assert scope_text.describe_premises([scope]) == [trust.summarize_trust()]
    assert only_tested(scope) == premises
    verbose = " ".join(scope_text.tabulate_scope(scope).split())
    assert [premise for premise in premises if premise not in verbose] == []


@pytest.mark.parametrize("method", [CheckMethod.FAST, CheckMethod.FULL])
def test_a_plain_search_of_one_case_without_liars_has_no_premise(method) -> None:
    assert scope_text.describe_premises([held(method, case="AAB?", fault=SILENCE)]) == []


def test_the_ordered_search_says_which_lies_it_leaves_out() -> None:
    scope = held(CheckMethod.ORDERED, network="ordered")
    assert scope_text.describe_premises([scope]) == [
        f"Not searched, only sampled: {UNSEARCHED}.",
        trust.summarize_trust(),
    ]
    assert only_tested(scope) == [LABELS, VOTES, SENDERS, QUOTES]
    assert dict(scope_text.list_limits(scope))["only sampled"] == UNSEARCHED
    assert UNSEARCHED in " ".join(scope_text.tabulate_scope(scope).split())
    violated = replace(scope.answer.results[0], verdict=Verdict.VIOLATED)
    others = (
        held(CheckMethod.ORDERED, network="ordered", fault=SILENCE),
        held(CheckMethod.SINGLE_VIEWS, network="ordered"),
        replace(scope, answer=replace(scope.answer, results=(violated,))),
    )
    assert not any(UNSEARCHED in scope_text.describe_scope(other) for other in others)


def test_a_shortcut_that_the_rules_forbid_is_not_trusted(monkeypatch) -> None:
    for name in PREMISES:
        monkeypatch.setattr(trust, name, lambda _: False)
    assert only_tested(held(CheckMethod.REDUCED, engine="reduced")) == [QUOTES]


def test_beside_another_method_the_premises_name_theirs() -> None:
    question = asked("agreement,unanimity", HARDENED)
    methods = {"agreement": CheckMethod.PROOF, "unanimity": CheckMethod.FULL}
    results = tuple(holding(name, method=method) for name, method in methods.items())
    proved, searched = only_tested(Scope("hardened", question, found(question, results=results)))
    assert proved == "the code"
    assert searched.startswith(IGNORED)
    assert searched.endswith("(the plain search)")


def test_verbose_names_what_was_watched_of_edited_rules(monkeypatch) -> None:
    scope = held(CheckMethod.STATE_SETS, network="rounds")
    assert "watched" not in scope_text.tabulate_scope(scope)
    with_safeguards(monkeypatch, are_rules_edited=True)
    shown = " ".join(scope_text.tabulate_scope(scope).split())
    watched = Given.FIELDS, Given.READS, Given.TYPES, Given.TIMERS, Given.COPIES, Given.BOUNDS
    assert f"watched {'; '.join(one.statement for one in watched)} " in shown
    assert Given.QUOTES.statement not in shown
    without_lies = held(CheckMethod.FULL, case="AAB?", fault=SILENCE, views=1)
    assert trust.describe_watched(without_lies) == "; ".join(one.statement for one in watched[1:4])
    assert trust.describe_watched(held(CheckMethod.PROOF, HARDENED)) == ""
