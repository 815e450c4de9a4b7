"""The profile ``synchronous`` keeps its promises with N >= 2f+1 nodes.

In this profile, nodes broadcast their predictions in lock-step rounds.
"""

from dataclasses import replace
from io import BytesIO

import pytest

import poqi_traces
from poqi.checking.scope import Scope
from poqi.checking.scope_text import tabulate_scope
from poqi_checker.answer import answer
from poqi_checker.budget import Budget, Resource
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.adversary.byzantine import EvidenceAdversary
from poqi_checker.poqi_protocol.search_of_evidence.broadcast_search import broadcast_holds
from poqi_checker.question import Question
from poqi_core.messages.message_types import Evidence
from poqi_core.properties import Predicted, Records, property_named
from poqi_core.readings import SYNCHRONOUS
from tests.checker.helpers.check_command import refusal
from tests.checker.helpers.single_methods import PROOF, covers
from tests.soaking import in_soak, scaled


def broken(question: Question) -> dict[str, int | None]:
    """Replay each counterexample, and map each violated property to the length of its run."""
    found = answer(question)
    assert found.exhausted in (None, Resource.PROPERTIES)
    for result in found.results:
        assert result.verdict.value in ("holds", "violated")
        if result.run is not None:
            trace = poqi_traces.record(result.run, result.name, profile="synchronous")
            file = BytesIO(poqi_traces.write(trace).encode())
            assert poqi_traces.replay(poqi_traces.read_stream(file, "trace"))
    return {
        result.name: result.steps for result in found.results if result.verdict.value == "violated"
    }


@pytest.mark.slow  # Runs a search.
def test_three_nodes_of_which_one_is_faulty_keep_every_promise() -> None:
    """A soak tries each node as the faulty one, and each pattern with up to three labels."""
    question = Question(3, 1, SYNCHRONOUS, network="rounds", labels=3, engine="reduced", samples=1)
    found = answer(scaled(ci=replace(question, byzantine=(1,), labels=1), soak=question))
    assert {result.name for result in found.results} >= {
        *("agreement", "integrity", "total-order-strict", "decided-validity", "unanimity"),
        *("acceptance", "view-consistency", "reward-consistency", "evidence-agreement"),
        "termination",
    }
    assert {result.verdict.value for result in found.results} == {"holds"}
    vacuous = {result.name for result in found.results if result.vacuous}
    assert vacuous == {"integrity", "total-order", "total-order-strict"}, "they need two samples"
    assert found.exhausted in (None, Resource.PROPERTIES)


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("nodes", "faults"), [(3, 1), (4, 1), *in_soak((2, 0), (3, 0), (4, 0))])
def test_the_shipped_broadcast_passes_the_search_of_edited_ones(nodes: int, faults: int) -> None:
    """A check of unedited rules relies on the proof alone, so the search is made here."""
    assert broadcast_holds(
        Question(nodes, faults, SYNCHRONOUS, network="rounds", samples=1), Budget()
    )


@pytest.mark.slow
def test_the_search_of_the_broadcast_fails_if_a_liar_has_the_last_word() -> None:
    """With f = 0 there is only one round, in which the liar can tell two nodes two labels."""
    question = Question(3, 0, SYNCHRONOUS, network="rounds", byzantine=(0,), samples=1)
    assert not broadcast_holds(question, Budget())


@pytest.mark.slow  # Runs a search.
def test_a_proof_answers_for_seven_nodes_of_which_three_are_faulty() -> None:
    question = Question(7, 3, SYNCHRONOUS, network="rounds", byzantine=(0, 1, 3), samples=1)
    assert covers(PROOF, question)
    assert not covers(PROOF, replace(question, faults=2, byzantine=(0, 1, 3)))
    assert not covers(PROOF, replace(question, network="lossy"))
    found = answer(question)
    assert {(result.verdict.value, result.engine) for result in found.results} == {
        ("holds", "proof")
    }
    scope = " ".join(tabulate_scope(Scope("synchronous", question, found)).split())
    assert "; so it is the broadcast of Dolev and Strong" in scope


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("pattern", ["?AB", "A?A", "AB?A"])
def test_nodes_settle_on_exactly_the_evidence_that_the_checker_lists(pattern: str) -> None:
    """The evidence contains every honest prediction, and at most one from the faulty node."""
    settled: set[Evidence] = set()

    def collect(records: Records, predicted: Predicted) -> None:
        for record in records.values():
            settled.update(evidence for _, evidence in record.evidence)

    agreement = property_named("evidence-agreement")
    watching = agreement._replace(name="watching", violation=collect)
    question = Question(
        len(pattern),
        1,
        SYNCHRONOUS,
        network="rounds",
        engine="reduced",
        predictions=parse_patterns(pattern),
        properties=(agreement, watching),
    )
    assert answer(question).results[0].verdict.value == "holds"
    (instance,) = question.instances()
    assert settled == set(EvidenceAdversary(instance).evidence(0))


@pytest.mark.slow  # Runs a search.
def test_two_samples_of_three_nodes() -> None:
    """With three nodes and two consecutive samples, the checker finds no violation."""
    question = Question(
        3,
        1,
        SYNCHRONOUS,
        network="rounds",
        predictions=parse_patterns("?AB,?BA"),
        samples=2,
        adversary_labels=2,
    )
    assert broken(question) == {}


@pytest.mark.slow  # Runs a search.
def test_five_nodes_of_which_two_are_faulty_agree_on_what_one_of_them_says() -> None:
    """One faulty node signs two different predictions, and both faulty nodes relay them."""
    question = Question(
        5,
        2,
        SYNCHRONOUS,
        network="rounds",
        predictions=parse_patterns("??AAA"),
        adversary_evidence=2,
        adversary_labels=2,
        properties=(property_named("evidence-agreement"), property_named("termination")),
    )
    assert broken(question) == {}


@pytest.mark.slow  # Runs a search.
def test_two_faulty_nodes_break_agreement_if_the_rounds_are_for_one() -> None:
    """The number of rounds is enough for one faulty node, but two of the five nodes are faulty."""
    question = Question(
        5,
        1,
        SYNCHRONOUS,
        network="rounds",
        predictions=parse_patterns("??AAA"),
        adversary_labels=2,
        adversary_evidence=1,
        properties=(property_named("evidence-agreement"),),
    )
    assert set(broken(question)) == {"evidence-agreement"}


def test_a_broadcast_is_refused_in_an_asynchronous_network() -> None:
    assert "needs lock-step rounds" in refusal(
        "-n 3 -f 1 --profile synchronous --network asynchronous"
    )
