"""What a repaired protocol leaves vacuous is answered before its proof, and only that."""

from dataclasses import replace
from random import Random

import pytest

from poqi.checking.scope import Scope
from poqi.checking.scope_text import describe_search, list_limits
from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.adversary.inputs import draw_instance
from poqi_checker.poqi_protocol.adversary.simulation import run_of
from poqi_checker.poqi_protocol.planner import proof, vacuous
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_core.properties import property_named
from poqi_core.readings import HARDENED, PAPER, SYNCHRONOUS
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.safeguards import with_safeguards

NO_LOCK = replace(HARDENED, lock="none")
OWN = property_named("integrity")._replace(violation=lambda records, predicted: None)
VACUOUS = {
    "validity": asked("validity", HARDENED),
    "participation": asked("participation", HARDENED, nodes=7, faults=2, samples=2),
    "another reading": asked("validity", NO_LOCK),
    "integrity": asked("integrity", HARDENED),
    "same-label": asked("same-label", SYNCHRONOUS, network="rounds"),
}
OPEN = {
    "two samples": asked("integrity", HARDENED, samples=2),
    "two to compare": asked("same-label", HARDENED, samples=2),
    "no proof": asked("integrity", NO_LOCK),
    "order needs agreement": asked("total-order", HARDENED),
    "a broadcast": asked("validity", SYNCHRONOUS, network="rounds"),
    "published": asked("same-label", PAPER),
    "named engine": asked("validity", HARDENED, engine="reduced"),
    "a user's property": replace(asked("integrity", HARDENED), properties=(OWN,)),
}


@pytest.mark.parametrize("question", VACUOUS.values(), ids=VACUOUS)
def test_it_needs_no_proof_and_claims_none(question, monkeypatch) -> None:
    monkeypatch.setattr(
        proof, "step_against_agreement", lambda *_: pytest.fail("a proof was begun")
    )
    scope = Scope("hardened", question, answer(question))
    (result,) = scope.answer.results
    assert (bool(result), result.summary, result.bounds) == (True, "vacuous", "")
    assert result.needs_samples == (result.name in ("integrity", "same-label"))
    assert "nothing was proved or searched" in describe_search(scope)
    assert not dict(list_limits(scope))["only tested"]


@pytest.mark.parametrize("question", OPEN.values(), ids=OPEN)
def test_what_a_run_could_violate_is_not_answered_first(question) -> None:
    assert not vacuous.is_vacuous(question, question.properties[0])


def test_edited_rules_are_examined(monkeypatch) -> None:
    with_safeguards(monkeypatch, are_rules_edited=True)
    question = VACUOUS["validity"]
    assert not vacuous.is_vacuous(question, question.properties[0])


def test_it_is_answered_though_a_limit_ends_the_proof() -> None:
    results = answer(asked("agreement,validity", HARDENED), Limits(seconds=0)).results
    assert [result.summary for result in results] == ["undetermined", "vacuous"]


def test_the_scope_of_a_proof_leaves_it_out() -> None:
    question = VACUOUS["validity"]
    answered = answer(question)
    proved = replace(answered.results[0], name="agreement", method=CheckMethod.PROOF)
    scope = Scope("hardened", question, replace(answered, results=(*answered.results, proved)))
    assert describe_search(scope) == CheckMethod.PROOF.value


@pytest.mark.slow_after_first
@pytest.mark.parametrize("question", VACUOUS.values(), ids=VACUOUS)
def test_no_random_run_violates_it(question) -> None:
    for random in map(Random, range(3)):
        instance = draw_instance(question, random)
        assert not run_of(question, instance, question.properties, random).violated
