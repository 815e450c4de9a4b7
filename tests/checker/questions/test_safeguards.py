"""A check decides once whether its rules are edited, and each check does so anew."""

import re
from dataclasses import replace

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.results.check_identity import identify_check
from poqi_checker.poqi_protocol.results.verdicts import CheckMethod
from poqi_checker.poqi_protocol.search_of_evidence.broadcast_search import searches_broadcast
from poqi_checker.safeguards import Safeguards
from poqi_core import Config
from poqi_core.node import message_validity
from poqi_core.protocols import published
from poqi_core.readings import HARDENED, SYNCHRONOUS
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.test_architecture import ROOT, sources

ONE_WORKER = Limits(workers=1)

ASKS = re.compile(r"\b(edited_rules|is_edited|Safeguards\.of)\(")

MAY_ASK = {
    "the decision": "safeguards answer",
    "what is used outside of a check": "question instance analyses/worst_case",
    "what names the code": "results/cache results/check_identity results/tested_in_ci",
    "tests and proofs that are kept under the code": "all_nodes/premises search_by_views/premises "
    "conformance/check conformance/shipped",
    "what needs the places of the edits": "abstraction/any_sample stand_ins/scan "
    "assumptions/open_fields search_by_views/named_fields text_proof/integrity",
}


def edit_harmlessly(monkeypatch, function: str = "on_message") -> None:
    edit(monkeypatch, published, function, '"""\n', '"""\n    _ = 0\n')


@pytest.mark.slow
def test_only_an_edit_of_the_checked_protocol_needs_safeguards(monkeypatch) -> None:
    assert not any(Safeguards.of(Config(4, 1)))
    edit_harmlessly(monkeypatch)
    assert not any(Safeguards.of(Config(4, 1, HARDENED)))
    safeguards = Safeguards.of(Config(4, 1))._asdict()
    assert [name for name, is_on in safeguards.items() if not is_on] == [
        "has_other_timers",
        "has_other_validation",
    ]
    edit_harmlessly(monkeypatch, "timers")
    edit(monkeypatch, message_validity, "reason_to_ignore", "not 0 <=", "not -0 <=")
    assert all(Safeguards.of(Config(4, 1)))


@pytest.mark.slow  # Tests the edited rules.
@pytest.mark.parametrize("network", ["asynchronous", "rounds", "ordered"])
def test_a_check_decides_once(network, monkeypatch) -> None:
    edit_harmlessly(monkeypatch)
    engine = "auto" if network == "ordered" else "plain"
    question = asked(nodes=3, byzantine=(), views=1, network=network, engine=engine)
    assert answer(question, ONE_WORKER)  # The tests of premises ask for themselves, and are kept.
    decided, decide = [], Safeguards.of
    monkeypatch.setattr(Safeguards, "of", lambda config: decided.append(config) or decide(config))
    assert answer(question, ONE_WORKER).finished > 1
    assert decided == [question.config]


@pytest.mark.slow  # Searches the edited rules.
def test_a_check_does_not_keep_the_decision_of_an_earlier_one(monkeypatch) -> None:
    question = replace(asked(nodes=3, case="AAB"), decided=Safeguards())
    (before,) = answer(question, ONE_WORKER).results
    edit_harmlessly(monkeypatch)
    (after,) = answer(question, ONE_WORKER).results
    assert (before.method, after.method) == (CheckMethod.COMPOSED, CheckMethod.REDUCED)


def test_the_decision_is_no_part_of_a_question() -> None:
    question = asked()
    decided = replace(question, decided=Safeguards(are_rules_edited=True))
    assert (decided, repr(decided)) == (question, repr(question))
    assert identify_check(decided) == identify_check(question)
    assert all(case.safeguards.are_rules_edited for case in decided.instances())


def test_no_method_asks_for_itself() -> None:
    folder = ROOT / "checker" / "poqi_checker"
    asking = {
        path.relative_to(folder).with_suffix("").as_posix().removeprefix("poqi_protocol/")
        for path in sources("poqi_checker")
        if ASKS.search(path.read_text(encoding="utf-8"))
    }
    assert asking == {*" ".join(MAY_ASK.values()).split()}


def test_only_an_edited_broadcast_is_searched_beside_its_proof() -> None:
    shipped = asked(readings=SYNCHRONOUS, network="rounds")
    edited = replace(shipped, decided=Safeguards(are_rules_edited=True))
    assert (searches_broadcast(shipped), searches_broadcast(edited)) == (False, True)
