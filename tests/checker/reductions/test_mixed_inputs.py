"""A condition on several nodes, samples, values or properties is tried where only some meet it.

Such inputs tell ``any`` from ``all``, and the first or the last of several from each of them.
"""

from collections import Counter
from dataclasses import replace
from fractions import Fraction
from itertools import permutations, product
from random import Random

import pytest

from poqi_checker.answer import answer
from poqi_checker.budget import Limits
from poqi_checker.poqi_protocol.abstraction.steps import AbstractSteps
from poqi_checker.poqi_protocol.results.cache import notice_edits
from poqi_checker.poqi_protocol.results.vacuity import by_bounds
from poqi_checker.poqi_protocol.search_by_views.named_fields import find_named_field
from poqi_checker.poqi_protocol.stand_ins.state import apply_writes
from poqi_checker.question import Question
from poqi_checker.verdict import Verdict
from poqi_core.config import Config
from poqi_core.history import Entry, Record, Rewards, ViewOutcome
from poqi_core.messages.events import Received, Sample, TimeOut
from poqi_core.messages.message_types import Decision
from poqi_core.node.state import initial
from poqi_core.node.step_outputs import Decided
from poqi_core.properties import EVERY_PROPERTY, property_named
from poqi_core.protocols import published
from poqi_core.readings import PAPER
from poqi_core.runs.faults_and_networks import CRASH, NONE
from tests.checker.helpers.edit_trials import reach_plainly
from tests.checker.helpers.edited_functions import edit
from tests.checker.helpers.partial_answers import asked
from tests.checker.helpers.round_sets import reach_by_round_sets
from tests.checker.helpers.unsafe_edits import before_counting, harmless
from tests.checker.reductions.test_plain_search_in_rounds import case_of
from tests.soaking import seed_range

TIMEOUTS = replace(PAPER, timeout="vote")


def verdict_of(question: Question) -> Verdict:
    return answer(question, Limits(shrinks=False)).results[0].verdict


# Samples and records


def draw_record(random: Random, samples: int) -> Record:
    def some() -> list[int]:
        return random.choices(range(samples), k=random.choice((0, 0, 1, 2)))

    return Record(
        history=tuple(Entry(sample, random.randrange(3)) for sample in some()),
        conflicts=tuple(some()),
        outcomes=tuple(ViewOutcome(view, random.choice((0, None))) for view in some()),
        rewards=tuple(Rewards(view, (Fraction(random.randrange(2)),)) for view in some()),
        undecided=tuple(some()[:1]),
    )


def test_no_violated_property_is_skipped_or_called_vacuous() -> None:
    met = Counter()
    for seed in seed_range(ci=400, soak=20_000):
        random = Random(seed)
        nodes, samples = range(random.choice((2, 3))), random.choice((1, 2, 3))
        predicted = [{node: random.randrange(2) for node in nodes} for _ in range(samples)]
        records = {node: random.choice((Record(), draw_record(random, samples))) for node in nodes}
        for entry in EVERY_PROPERTY:
            if not entry.of_evidence and entry.violation(records, predicted):
                assert entry.premise(predicted), (entry.name, predicted)
                # With one sample, a wrong order is a disagreement; that property reports it.
                is_order = entry.name.startswith("total-order")
                assert entry.occurs(records) or is_order, (entry.name, records)
                met[entry.name] += 1
    assert {"unanimity", "acceptance", "same-label", "integrity", "agreement"} <= met.keys()


@pytest.mark.parametrize("case", ["?AB,?AA", "?AA,?AB"])
def test_unanimity_is_checked_if_only_one_sample_is_unanimous(case: str) -> None:
    options = {"network": "rounds", "engine": "plain", "views": 1, "adversary_labels": 2}
    assert verdict_of(asked("unanimity", PAPER, 3, 0, case, **options)) is Verdict.VIOLATED


@pytest.mark.parametrize(
    ("case", "is_vacuous"), [("AB,AA", False), ("AA,AB", False), ("AB,BA", True)]
)
def test_validity_is_vacuous_only_if_each_sample_has_all_labels(case, is_vacuous) -> None:
    vacuity = by_bounds(case_of(case, fault=NONE), property_named("decided-validity"))
    assert (vacuity is not None) == is_vacuous


# Labels, properties and edits


@pytest.mark.parametrize("has_order", [False, True], ids=["pairwise", "mixed"])
def test_each_case_is_a_listed_one_with_renamed_labels(has_order: bool) -> None:
    """A renaming must keep the liars' labels, and all labels if some property tells them apart."""
    other = property_named("unanimity")._replace(pairwise=not has_order)
    for labels, of_liars, samples in product((2, 3), (None, 1, 2), (1, 2)):
        question = asked(nodes=3, labels=labels, adversary_labels=of_liars, samples=samples)
        question = replace(question, properties=(*question.properties, other))
        kept = {*range(min(of_liars or labels, labels))}
        renamings = [one for one in permutations(range(labels)) if {*one[: len(kept)]} == kept]
        covered = {
            tuple(None if label is None else new[label] for label in sum(case.predicted, ()))
            for case in question.instances()
            for new in renamings[: 1 if has_order else None]
        }
        assert len(covered) == 3 * labels ** (2 * samples), question


def test_a_label_that_liars_lack_gets_cases_of_its_own() -> None:
    question = asked("unanimity", PAPER, 3, 0, byzantine=(0,), views=1, adversary_labels=1)
    assert verdict_of(replace(question, engine="plain")) is Verdict.VIOLATED


def test_signed_messages_are_seen_if_only_one_property_reads_them() -> None:
    question = asked("participation,agreement", PAPER, 4, 1, "AABB", engine="plain", views=2)
    assert verdict_of(question) is Verdict.VIOLATED


@pytest.mark.slow  # Tests edited rules.
def test_a_quote_is_found_that_only_one_of_the_edits_reads(monkeypatch) -> None:
    harmless(monkeypatch)
    before_counting(monkeypatch, "commit", "if message.reward == 77:\n    _decide(node, 0)")
    notice_edits()
    assert find_named_field(asked().config).startswith("Commit.reward in ")


# Nodes


def test_termination_does_not_hold_if_only_some_nodes_pass_the_bounds() -> None:
    options = {"network": "rounds", "engine": "plain", "views": 1, "fault": CRASH}
    assert (
        verdict_of(asked("termination", TIMEOUTS, 4, 1, "?AAA", **options)) is Verdict.UNDETERMINED
    )


@pytest.mark.slow_after_first
@pytest.mark.parametrize("pattern", ["??A", "A??B", "?A?A"])
def test_the_plain_search_hears_each_of_two_liars(pattern: str) -> None:
    case = case_of(pattern, faults=1, views=1, adversary_labels=2)
    reached = reach_by_round_sets(case)
    assert any(records[0].history for records in reached.records)
    assert reach_plainly(case) == reached


# The values of a pool


@pytest.mark.slow
@pytest.mark.parametrize(
    "write",
    [
        "heard=(*node.state.heard, 0)",
        "heard=(node.state.heard[0] + 3,)",
        "**{'heard': (7,)} if node.state.heard[0] == 1 else {}",
        "**{} if node.state.heard[0] == 1 else {'heard': (node.state.heard[0] + 3,)}",
        "view=0",
    ],
)
def test_a_step_passes_on_each_value_of_a_pool(write: str, monkeypatch) -> None:
    """A node notes its label, a timeout rewrites that note, and a decision shows the result."""
    old = "_replace(prediction=event.prediction"
    edit(
        monkeypatch,
        published,
        "_take_sample",
        old,
        "_replace(prediction=0, heard=(event.prediction,)",
    )
    rewrite = f"node.state = node.state._replace(opened=1, {write})"
    edit(monkeypatch, published, "on_time_out", "_vote_against_primary(node)", rewrite)
    edit(monkeypatch, published, "_decide", "state.sample, label,", "state.sample, state.heard,")
    config = Config(3, 1, replace(TIMEOUTS, decide="obey"), samples=1)
    start, later = initial(config, 1), (TimeOut(0), Received(0, Decision(0, 0, 0)))

    def list_decisions(fields) -> set[Decided]:
        steps = AbstractSteps(config, fields)

        def take(state, number, event):
            flat = state + state.log
            found = steps.find_transition(state, steps.encode(enumerate(flat)), number, event)
            return [(apply_writes(state, one.writes), one.outputs) for one in found.branches]

        first = steps.lift(start)
        results = [one for n in range(3) for one in take(first, n, Sample(0, n))]
        for number, event in enumerate(later, 3):
            results = [one for state, _ in results for one in take(state, number, event)]
        return {one for _, outputs in results for one in outputs if isinstance(one, Decided)}

    assert len(exact := list_decisions(())) == 3
    assert list_decisions(["heard"]) >= exact


# The order of a quiet lie and a step


@pytest.mark.slow
@pytest.mark.parametrize("node", [1, 0])
def test_a_quiet_lie_may_come_before_a_step_that_records_its_effect(node: int, monkeypatch) -> None:
    # The lie has the same effect after the step, in the next sample, but too late for the record.
    old = "    reason = _reason_to_ignore("
    noted = (
        f"    if node.id == {node} and isinstance(message, Commit) and message.final == 1:\n"
        "        node.applies(Clause.REWARD)\n"
        "        return node.record_reward(2, Fraction(7))\n"
    )
    edit(monkeypatch, published, "on_message", old, noted + old)
    case = case_of("AA?,AA?", faults=1, views=1, adversary_labels=2)
    assert reach_plainly(case) == reach_by_round_sets(case)
