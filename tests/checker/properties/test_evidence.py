"""The repaired protocol keeps its promises, and all ways to check it give the same verdicts."""

from dataclasses import replace
from fractions import Fraction
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.instance import parse_patterns
from poqi_checker.poqi_protocol.planner import methods
from poqi_checker.poqi_protocol.results.counterexamples import violates
from poqi_checker.poqi_protocol.search_of_evidence import engine as evidence_engine
from poqi_checker.question import Question
from poqi_core.config import Config
from poqi_core.messages.message_types import Evidence
from poqi_core.node.step_outputs import Decided, DecisionRule
from poqi_core.properties import property_named
from poqi_core.protocols import outcome_from_evidence
from poqi_core.protocols.outcome_from_evidence import SampleOutcome
from poqi_core.readings import HARDENED, with_changes
from tests.checker.helpers.single_methods import EVIDENCE, PROOF, covers
from tests.soaking import in_soak, scaled

TAKEN_BACK = {
    "support": "1",
    "lock": "none",
    "quorum": "majority",
    "timeout": "none",
}

Verdicts = dict[str, tuple[str, int | None]]


def verdicts(question: Question) -> Verdicts:
    return {
        result.name: (result.verdict.value, result.steps) for result in answer(question).results
    }


def small(changes: dict[str, str], pattern: str, ballots: int = 1) -> Question:
    # With f = 1 the protocol needs four nodes to keep its promises.  Tests that only compare
    # verdicts have fewer, since a search without reductions would take too long with four.
    readings = with_changes(HARDENED, changes)
    return Question(
        len(pattern),
        1,
        readings,
        predictions=parse_patterns(pattern),
        ballots=ballots,
        network="asynchronous",
    )


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("changes", [{}, {"support": "1"}], ids=["whole", "a liar alone"])
def test_anonymous_signers_change_no_verdict_and_no_length(changes: dict[str, str]) -> None:
    """The default engine merges states that differ only in the signers of a certificate."""
    # Without these limits, the default engine would not explore all nodes together.
    question = replace(small(changes, "A?B"), adversary_labels=1, adversary_evidence=2)
    assert not covers(EVIDENCE, question)
    assert verdicts(question) == verdicts(replace(question, engine="plain"))


def compare_with_the_whole_search(question: Question, monkeypatch: pytest.MonkeyPatch) -> Verdicts:
    """Answer a question in two ways, check that the verdicts are the same, and return them.

    One way checks agreement on evidence first, and then the labels computed from the evidence.  The
    other explores all nodes together.
    """
    composed = verdicts(question)
    with monkeypatch.context() as patch:
        others = [method for method in methods.METHODS if method.name != EVIDENCE]
        patch.setattr(methods, "METHODS", others)
        assert verdicts(question) == composed
    return composed


@pytest.mark.slow  # Runs a proof.
def test_evidence_first_agrees_with_a_full_search_if_the_protocol_lacks_parts(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A check in two stages gives the same verdicts as a full search.

    The first stage checks that nodes agree on evidence, and the second checks the resulting labels.
    The protocol lacks one or two of its parts, such as locks, so some properties are violated.
    """
    random = Random(0)
    violated = set()
    changed = [({name: value}, "?AB") for name, value in TAKEN_BACK.items()]
    # The lowest label wins a tie of the plurality, so only here a liar alone can get its own.
    changed.append(({"support": "1"}, "?BC"))
    for _ in range(8):
        pattern = random.choice(("?AA", "?AB", "A?A", "A?B", "AB?"))
        changed.append((dict(random.sample(list(TAKEN_BACK.items()), 2)), pattern))
    # Each size and each set of readings takes a proof of its own.
    with_one_proof = [({"support": "1"}, "?B"), ({"support": "1"}, "A?")]
    for changes, pattern in scaled(ci=with_one_proof, soak=changed):
        question = small(changes, pattern)
        if covers(EVIDENCE, question.about(question.properties[:1])):
            found = compare_with_the_whole_search(question, monkeypatch)
            violated |= {name for name, (verdict, _) in found.items() if verdict == "violated"}
    assert {"decided-validity", "acceptance"} <= violated


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("changes", [{"support": "1"}])
def test_evidence_first_agrees_with_a_full_search_in_two_ballots(
    changes: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    compare_with_the_whole_search(
        small(changes, scaled(ci="A?", soak="A?B"), ballots=2), monkeypatch
    )


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("network", ["rounds", "lossy"])
def test_the_proof_for_asynchronous_messages_also_covers_rounds(network: str) -> None:
    found = answer(
        Question(4, 1, HARDENED, network=network, losses=int(network == "lossy"), samples=1)
    )
    assert {(result.verdict.value, result.engine) for result in found.results} == {
        ("holds", "proof")
    }
    assert "termination" not in {result.name for result in found.results}


@pytest.mark.parametrize(
    "bounded",
    [
        {"ballots": 1},
        {"engine": "reduced"},
        {"readings": with_changes(HARDENED, {"lock": "none"})},
        {"faults": 3, "nodes": 8},
        {"byzantine": (0, 1)},
        {"adversary_labels": 1},
        {"adversary_evidence": 1},
        {"drawn": True},
        {"network": "rounds", "adds_termination": False},
        {"properties": (property_named("blame-soundness"),)},
        {"properties": (property_named("agreement")._replace(pairwise=False),)},
    ],
    ids=lambda bounded: next(iter(bounded)),
)
def test_questions_that_the_proof_does_not_cover_are_explored(bounded: dict[str, object]) -> None:
    question = Question(4, 1, HARDENED, byzantine=(0,), samples=1)
    assert covers(PROOF, question)
    assert not covers(PROOF, replace(question, **bounded))  # type: ignore[arg-type]


@pytest.mark.slow  # Runs a proof.
def test_a_proof_hides_no_wrong_outcome(monkeypatch: pytest.MonkeyPatch) -> None:
    """The checker reports a wrongly computed label, even if agreement on evidence is proved."""

    def wrong(
        config: Config, view: int, rewards: tuple[Fraction, ...], sample: int, evidence: Evidence
    ) -> SampleOutcome:
        return SampleOutcome(
            (Decided(sample, 25, view, DecisionRule.CONSENSUS),), rewards, view + 1
        )

    question = Question(4, 1, HARDENED, properties=(property_named("decided-validity"),), samples=1)
    assert covers(PROOF, question)
    for user in (evidence_engine, outcome_from_evidence):
        monkeypatch.setattr(user, "compute_outcome", wrong)
    found = answer(question)
    assert found.verdict.value == "violated"
    assert violates(found.results[0].run, question.properties[0])


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("placement", [0, *in_soak(1, 2, 3)])
def test_hardened_keeps_every_promise_in_one_ballot_whoever_is_faulty(placement: int) -> None:
    found = answer(Question(4, 1, HARDENED, byzantine=(placement,), ballots=1, labels=3, samples=1))
    assert {result.verdict.value for result in found.results} == {"holds"}
    assert found.instances == found.finished == 4**3  # Three labels, or no answer.


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize(("pattern", "ballots"), [("?AAB", 1), ("A?AB", 2)])
def test_in_rounds_f_plus_one_ballots_are_enough(pattern: str, ballots: int) -> None:
    """With a faulty leader, one ballot may not be enough to decide a sample, but two are.

    To keep the search small, the faulty node can only use one set of signed predictions.
    """
    question = Question(
        4,
        1,
        HARDENED,
        network="rounds",
        predictions=parse_patterns(pattern),
        ballots=ballots,
        adversary_labels=1,
        adversary_evidence=1,
    )
    verdicts = {result.name: result.verdict.value for result in answer(question).results}
    assert "violated" not in verdicts.values()
    assert verdicts["termination"] == ("undetermined" if ballots == 1 else "holds")


@pytest.mark.slow  # Runs a search.
def test_hardened_keeps_every_promise_through_a_change_of_ballot() -> None:
    """The liar leads the first ballot, and has one set of predictions to propose."""
    pattern = scaled(ci="?AB", soak="?AAB")
    question = Question(len(pattern), 1, HARDENED, predictions=parse_patterns(pattern), ballots=2)
    found = answer(replace(question, adversary_labels=1, adversary_evidence=1))
    assert {result.verdict.value for result in found.results} == {"holds"}
