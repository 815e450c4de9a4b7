"""Tests of the outcome that nodes compute from evidence, a set of signed predictions.

With ``outcome=vote`` it follows the rules of the paper, and faulty nodes have little influence on
it.  In these tests, faulty nodes choose any labels, and a faulty leader can leave up to f
predictions out of the evidence.  Honest nodes report what they predict.  Random cases have
N >= 3f+1 nodes.
"""

from dataclasses import replace
from fractions import Fraction
from itertools import product
from typing import NamedTuple

import pytest
from hypothesis import given
from hypothesis import strategies as st

from poqi_core import HARDENED, PAPER, SYNCHRONOUS, Config, Label
from poqi_core.messages.message_types import Evidence, SignedPrediction
from poqi_core.messages.prediction import ABSTAINS, Batch, labels_of
from poqi_core.messages.valid_evidence import is_valid_evidence
from poqi_core.node.step_outputs import (
    Conflicted,
    Decided,
    DecisionRule,
    Passed,
    Rejected,
    Undecided,
)
from poqi_core.protocols.outcome_from_evidence import Fact, SampleOutcome, compute_outcome
from poqi_core.protocols.rules import is_tie
from tests.core.helpers.simulated_nodes import SimulatedNodes

A, B, C = range(3)
BY_VIEWS = replace(HARDENED, outcome="vote")


class Case(NamedTuple):
    """A random sample, with what honest nodes predict and the evidence on which all agree.

    Faulty nodes have chosen their own labels in the evidence, and up to f predictions are missing.
    """

    config: Config
    view: int
    rewards: tuple[Fraction, ...]
    honest: dict[int, Label]
    evidence: Evidence

    def outcome(self) -> SampleOutcome:
        return compute_outcome(self.config, self.view, self.rewards, 0, self.evidence)

    def supporters(self, label: Label) -> int:
        """Return how many nodes in the evidence predict ``label``."""
        return sum(signed.label == label for signed in self.evidence)

    def honest_supporters(self, label: Label) -> int:
        """Return how many honest nodes predict ``label``, including those outside the evidence."""
        return sum(other == label for other in self.honest.values())


@st.composite
def cases(
    draw: st.DrawFn, *, classes: int = 3, unanimous: bool = False, trimmed: bool = True
) -> Case:
    nodes = draw(st.integers(1, 13))
    faults = draw(st.integers(0, (nodes - 1) // 3))
    label = st.integers(0, classes - 1)
    labels = draw(st.lists(label, min_size=nodes, max_size=nodes))
    faulty = draw(st.sets(st.integers(0, nodes - 1), max_size=faults))
    honest = {node: labels[node] for node in range(nodes) if node not in faulty}
    if unanimous:
        honest = dict.fromkeys(honest, A)
    absent = draw(st.sets(st.integers(0, nodes - 1), max_size=faults if trimmed else 0))
    evidence = tuple(
        SignedPrediction(node, 0, honest.get(node, labels[node]))
        for node in range(nodes)
        if node not in absent
    )
    sixteenths = st.integers(0, 128).map(lambda number: Fraction(number, 16))
    rewards = draw(st.lists(sixteenths, min_size=nodes, max_size=nodes))
    config = Config(nodes, faults, BY_VIEWS, samples=1)
    assert is_valid_evidence(config, 0, evidence)
    return Case(config, draw(st.integers(0, 20)), tuple(rewards), honest, evidence)


def published(case: Case) -> list[Fact]:
    """Return how each view ends if every node votes, per sections III.1 and III.2 of the paper.

    A node objects if its label differs from the primary's.  If half of the nodes object, the
    primary is rejected; otherwise its label is decided.
    """
    nodes = case.config.nodes
    label_of = {signed.node: label for signed in case.evidence for label in labels_of(signed.label)}
    facts: list[Fact] = []
    for view in range(case.view, case.view + nodes):
        label = label_of[view % nodes]
        objections = sum(other != label for other in label_of.values())
        if Fraction(objections, nodes) >= Fraction(1, 2):
            facts.append(Rejected(0, view))
        else:
            facts.append(Decided(0, label, view, DecisionRule.CONSENSUS))
            return facts
    facts.append(Conflicted(0, case.view + nodes - 1))
    return facts


@pytest.mark.slow  # Tries many drawn inputs.
@given(cases(trimmed=False))
def test_law_with_every_prediction_in_the_evidence_the_published_rule_applies(case: Case) -> None:
    """If all predictions are in the evidence, each view ends as the published rules say."""
    facts = list(case.outcome().facts)
    # Drop the decision of a conflict sample, which the paper defers until the next sample.
    if isinstance(facts[-2 if len(facts) > 1 else 0], Conflicted):
        facts.pop()
    assert facts == published(case)


@pytest.mark.slow  # Plays many steps of the core.
@pytest.mark.parametrize("start", [0, 3])
@pytest.mark.parametrize("labels", list(product("ABC", repeat=4)), ids="".join)
def test_the_profile_paper_with_all_nodes_honest_shows_the_same(
    labels: tuple[str, ...], start: int
) -> None:
    """Four honest nodes get the same results from the published and the repaired protocol.

    In each view, the primary is either rejected by at least two nodes, or accepted by a quorum of
    at least three.
    """
    worlds = [
        SimulatedNodes(Config(4, 1, readings, samples=1), start_view=start)
        for readings in (PAPER, BY_VIEWS)
    ]
    for nodes in worlds:
        nodes.sample(0, "".join(labels))
        nodes.deliver()
    paper, hardened = worlds
    for node in range(4):
        assert paper.records[node].outcomes == hardened.records[node].outcomes
        assert paper.records[node].conflicts == hardened.records[node].conflicts
        assert paper.states[node].rewards == hardened.states[node].rewards
        assert paper.states[node].view == hardened.states[node].view
        if not paper.records[node].conflicts:
            assert paper.records[node].history == hardened.records[node].history


@pytest.mark.slow  # Tries many drawn inputs.
@given(cases())
def test_law_what_is_decided_has_more_supporters_than_there_may_be_faulty_nodes(
    case: Case,
) -> None:
    """More than f nodes predict a decided label, so at least one honest node predicts it."""
    last = case.outcome().facts[-1]
    if isinstance(last, Decided):
        assert case.supporters(last.label) > case.config.faults
        assert case.honest_supporters(last.label) > 0
    else:
        assert last == Undecided(0, agreed=True)
        assert all(case.supporters(label) <= case.config.faults for label in range(3))


@pytest.mark.slow  # Tries many drawn inputs.
@given(cases(unanimous=True))
def test_law_the_label_of_unanimous_honest_nodes_is_accepted(case: Case) -> None:
    """Faulty nodes predict anything, and up to f predictions are missing from the evidence.

    Still no honest primary is rejected.
    """
    outcome = case.outcome()
    last = outcome.facts[-1]
    assert isinstance(last, Decided)
    assert (last.label, last.rule) == (A, DecisionRule.CONSENSUS)
    for node in case.honest:
        assert outcome.rewards[node] >= case.rewards[node]


@pytest.mark.slow  # Tries many drawn inputs.
@given(cases())
def test_law_an_accepted_label_has_more_than_n_halves_minus_2f_honest_supporters(
    case: Case,
) -> None:
    last = case.outcome().facts[-1]
    if isinstance(last, Decided) and last.rule is DecisionRule.CONSENSUS:
        assert 2 * case.honest_supporters(last.label) > case.config.nodes - 4 * case.config.faults


@pytest.mark.slow  # Tries many drawn inputs.
@given(cases(classes=2))
def test_law_an_honest_primary_is_rejected_only_if_n_halves_minus_f_honest_nodes_disagree(
    case: Case,
) -> None:
    nodes, faults = case.config.nodes, case.config.faults
    for fact in case.outcome().facts:
        if isinstance(fact, Rejected) and fact.view % nodes in case.honest:
            label = case.honest[fact.view % nodes]
            disagreeing = len(case.honest) - case.honest_supporters(label)
            assert 2 * disagreeing >= nodes - 2 * faults
            assert 2 * case.honest_supporters(label) <= nodes, "a label of most is never rejected"


@pytest.mark.slow  # Tries many drawn inputs.
@given(cases())
def test_law_a_reward_is_halved_or_grows_and_only_a_primarys(case: Case) -> None:
    outcome = case.outcome()
    expected = list(case.rewards)
    for fact in outcome.facts:
        if isinstance(fact, Rejected):
            expected[fact.view % case.config.nodes] /= 2
        elif isinstance(fact, Decided) and fact.rule is DecisionRule.CONSENSUS:
            expected[fact.view % case.config.nodes] += 1
    assert outcome.rewards == tuple(expected)


@pytest.mark.slow  # Tries many drawn inputs.
@given(cases())
def test_law_each_view_is_left_once_and_the_next_sample_begins_after_the_last(case: Case) -> None:
    outcome = case.outcome()
    left = [
        fact.view
        for fact in outcome.facts
        if isinstance(fact, Rejected | Passed)
        or (isinstance(fact, Decided) and fact.rule is DecisionRule.CONSENSUS)
    ]
    assert left == list(range(case.view, outcome.view))
    assert len(left) <= case.config.nodes


@pytest.mark.slow  # Tries many drawn inputs.
@given(cases(), st.integers(1, 3))
def test_law_with_few_labels_some_label_has_support_in_every_evidence(
    case: Case, classes: int
) -> None:
    """With m labels and N > (m+1)f nodes, evidence contains at least N-f > m*f predictions.

    So more than f nodes predict the same label, which is enough to decide a label.
    """
    config = case.config
    labels = {
        signed.node: label % classes
        for signed in case.evidence
        for label in labels_of(signed.label)
    }
    few = case._replace(
        evidence=tuple(SignedPrediction(node, 0, label) for node, label in labels.items())
    )
    if config.nodes > (len(set(labels.values())) + 1) * config.faults:
        assert isinstance(few.outcome().facts[-1], Decided)


def test_a_faulty_leader_can_choose_among_the_labels_of_split_honest_nodes() -> None:
    """Node 0 is faulty and leads.  The honest nodes predict A, A and B.

    Node 0 chooses its own label, and which of the honest predictions to leave out.
    """
    config = Config(4, 1, BY_VIEWS, samples=1)
    ones = (Fraction(1),) * 4
    honest = [SignedPrediction(node, 0, label) for node, label in ((1, A), (2, A), (3, B))]
    chosen = set()
    for own, left_out in product((A, B, C), honest):
        others = [signed for signed in honest if signed != left_out]
        evidence = (SignedPrediction(0, 0, own), *others)
        chosen.add(compute_outcome(config, 0, ones, 0, evidence).facts[-1])
    assert {fact.label for fact in chosen if isinstance(fact, Decided)} == {A, B}
    assert Undecided(0, agreed=True) in chosen


def test_experts_need_0_51_of_all_reward_and_the_most_honest_comes_first_among_equals() -> None:
    config = Config(7, 2, BY_VIEWS, samples=1)
    labels = (A, B, B, B, C, C, C)
    evidence = tuple(SignedPrediction(node, 0, label) for node, label in enumerate(labels))

    def settled(*rewards: int) -> Fact:
        return compute_outcome(config, 0, tuple(map(Fraction, rewards)), 0, evidence).facts[-1]

    assert settled(0, 51, 0, 0, 49, 0, 0) == Decided(0, B, 6, DecisionRule.EXPERTS)
    assert settled(0, 49, 0, 0, 51, 0, 0) == Decided(0, C, 6, DecisionRule.EXPERTS)
    assert settled(0, 50, 0, 0, 50, 0, 0) == Decided(0, B, 6, DecisionRule.MOST_HONEST)
    # Node 0 has the highest reward, but its label A has too few votes to be decided.
    assert settled(90, 1, 1, 1, 2, 1, 1) == Decided(0, C, 6, DecisionRule.MOST_HONEST)
    assert settled(0, 0, 0, 0, 0, 0, 0) == Decided(0, B, 6, DecisionRule.MOST_HONEST)


def test_rewards_stay_small_however_many_samples_are_judged() -> None:
    """Nodes round each reward that they halve, so that its denominator never exceeds 2^16."""
    config = Config(4, 1, BY_VIEWS)
    view = 0
    rewards: tuple[Fraction, ...] = (Fraction(1),) * 4
    for sample in range(2000):
        labels = (A, B, B, B) if view % 4 == 0 else (A, A, A, A)
        evidence = tuple(SignedPrediction(node, sample, one) for node, one in enumerate(labels))
        judged = compute_outcome(config, view, rewards, sample, evidence)
        view, rewards = judged.view, judged.rewards
    assert max(reward.denominator for reward in rewards) <= 1 << 16


def test_one_vote_is_enough_for_a_label_if_the_faulty_node_is_missing() -> None:
    """In lock-step rounds, a node that is missing from the evidence must be faulty.

    Here f=1 and node 0 is missing, so the three remaining votes are all honest.
    """
    config = Config(4, 1, replace(SYNCHRONOUS, outcome="vote"), samples=1)
    evidence = tuple(SignedPrediction(node, 0, label) for node, label in ((1, A), (2, B), (3, C)))
    facts = compute_outcome(config, 0, (Fraction(1),) * 4, 0, evidence).facts
    assert facts[-1] == Decided(0, A, 3, DecisionRule.MOST_HONEST)


def test_an_absent_or_abstaining_node_is_no_objector() -> None:
    """Three of seven nodes predict the primary's label, and two object.

    The other two are absent or abstain.  If they counted as objectors, four nodes would reject the
    primary.
    """
    config = Config(7, 2, BY_VIEWS, samples=1)
    said = tuple(SignedPrediction(node, 0, label) for node, label in enumerate((0, 0, 0, 1, 1)))
    silent = tuple(SignedPrediction(node, 0, ABSTAINS) for node in (5, 6))
    for evidence in (said, said + silent):
        outcome = compute_outcome(config, 0, (Fraction(1),) * 7, 0, evidence)
        assert outcome.facts == (Decided(0, 0, 0, DecisionRule.CONSENSUS),)


def test_a_sample_without_any_evidence_is_left_undecided() -> None:
    config = Config(3, 1, replace(SYNCHRONOUS, outcome="vote"), samples=1)
    outcome = compute_outcome(config, 0, (Fraction(1),) * 3, 0, ())
    assert outcome.facts[-1] == Undecided(0, agreed=True)
    assert outcome.view == 3


def test_a_batch_that_goes_beyond_the_last_sample_is_no_evidence() -> None:
    batch = tuple(SignedPrediction(node, 0, Batch(1, (0, 0))) for node in range(4))
    assert is_valid_evidence(Config(4, 1, BY_VIEWS, samples=2), 0, batch)
    assert not is_valid_evidence(Config(4, 1, BY_VIEWS, samples=1), 0, batch)


def label_of_sample(outcome: SampleOutcome) -> Label | None:
    """Return the label that an outcome gives the sample; None if the sample is undecided."""
    return next((fact.label for fact in outcome.facts if isinstance(fact, Decided)), None)


@pytest.mark.slow  # Tries many drawn inputs.
@given(data=st.data())
def test_a_second_vote_gives_the_same_label_unless_the_first_was_a_tie(data: st.DataObject) -> None:
    nodes = data.draw(st.integers(1, 8))
    config = Config(nodes, (nodes - 1) // 3, BY_VIEWS)
    labels = data.draw(st.lists(st.integers(0, 2), min_size=nodes, max_size=nodes))
    asked = []
    for _ in range(2):
        away = data.draw(st.sets(st.integers(0, nodes - 1), max_size=config.faults))
        silent = data.draw(st.sets(st.integers(0, nodes - 1)))
        evidence = tuple(
            SignedPrediction(node, 0, ABSTAINS if node in silent else label)
            for node, label in enumerate(labels)
            if node not in away
        )
        parts = data.draw(st.lists(st.integers(0, 9), min_size=nodes, max_size=nodes))
        view, rewards = data.draw(st.integers(0, nodes)), tuple(map(Fraction, parts))
        asked.append(
            (evidence, label_of_sample(compute_outcome(config, view, rewards, 0, evidence)))
        )
    (evidence, first), (_, second) = asked
    if first is not None and not is_tie(config, [one.label for one in evidence], first):
        # If nodes abstain in the second vote, too few votes may be left for a decision.
        assert second == first or (second is None and silent)


def test_a_tie_is_what_the_nodes_were_split_on() -> None:
    said = {"AAAA": False, "AAAB": False, "AABC": True, "AAA": False, "AABB": True, "AAB": True}
    for labels, tie in said.items():
        assert is_tie(Config(4, 1, BY_VIEWS), [*map("ABC".index, labels)], A) == tie
