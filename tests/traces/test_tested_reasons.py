"""A reason for a violation is named only if the violation ends without it.

Tests of ``text.explanation``, ``text.conflicts``, ``counterfactuals.conflicts`` and
``counterfactuals.needed_rules``.
"""

import random
from dataclasses import replace
from fractions import Fraction

import pytest

import poqi_traces
from poqi_core import PAPER, Config, Decided, Received, initial
from poqi_core.messages.message_types import PrePrepare
from poqi_core.node.step_outputs import RewardsSoFar
from poqi_core.properties import property_named
from poqi_core.readings import LITERAL
from poqi_core.runs.run import Delivery, Excerpt, Run
from poqi_traces.counterfactuals.conflicts import Resolution, find_resolutions
from poqi_traces.itf.legacy_steps import recorded_steps
from poqi_traces.playout import play_out
from poqi_traces.poqi_run import PoqiRun
from poqi_traces.text.conflicts import why_resolved_apart
from poqi_traces.text.explanation import explanation
from poqi_traces.text.run import describe_steps
from tests.soaking import seed_range
from tests.traces.helpers.evaluated_runs import evaluated
from tests.traces.helpers.trace_runs import two_words, violating
from tests.traces.test_examples import FOLDER

HONEST = 0, 1, 2


def why(trace: poqi_traces.Trace) -> str:
    steps = recorded_steps(trace).steps
    return explanation(trace, steps, describe_steps(trace, steps))


def play_conflict(rule: str, told: list[int], tables: list[tuple]) -> tuple[Run, set[int]]:
    """Return a run in which node 3 proposes ``told`` for a conflict sample, and its labels."""
    config = Config(4, 1, replace(PAPER, conflict_rule=rule))
    lies = [Delivery(node, Received(3, PrePrepare(3, told[node], 3, 0))) for node in HONEST]
    states = tuple(initial(config, node, rewards=tables[node]) for node in HONEST)
    predicted = {node: node for node in HONEST}, dict.fromkeys(HONEST, 0)
    plan = Run(config, "rounds", 0, HONEST, predicted, (*lies,), excerpt=Excerpt(0, states))
    ongoing = PoqiRun.for_trying(plan, property_named("termination"))
    assert play_out(plan, ongoing, ())
    run = replace(plan, deliveries=tuple(step.delivery for step in ongoing.executed_steps))
    return run, {dict(record.history)[0] for record in ongoing.records.values()}


@pytest.mark.slow
def test_a_run_without_the_named_cause_of_a_conflict_agrees() -> None:
    seen = set()
    for seed in seed_range(ci=9, soak=1_000):
        draw = random.Random(seed)
        rule, told = draw.choice(("threshold", "group")), draw.choices((3, 4), k=3)
        two = [tuple(map(Fraction, draw.choices(range(30), k=4))) for _ in range(2)]
        tables = draw.choices(two, k=3)
        run, labels = play_conflict(rule, told, tables)
        if len(labels) == 1:
            continue
        ongoing = PoqiRun(run, [property_named("agreement")])
        while not ongoing.violated():
            ongoing.perform(run.deliveries[ongoing.length])
        steps = ongoing.executed_steps
        trace = poqi_traces.record(
            replace(run, deliveries=run.deliveries[: len(steps)]), "agreement"
        )
        said = explanation(replace(trace, run=run), steps, describe_steps(trace, steps))
        by_lie = all(len(play_conflict(rule, [one] * 3, tables)[1]) == 1 for one in {*told})
        by_rewards = all(len(play_conflict(rule, told, [one] * 3)[1]) == 1 for one in {*tables})
        assert ("node 3 had proposed" in said) == by_lie
        assert ("The rewards differ" in said) == (by_rewards and not by_lie)
        assert ("Neither" in said) == (not by_rewards and not by_lie)
        seen.add((by_lie, by_rewards))
    assert len(seen) >= 3


def resolution(node: int, heard: str, rewards: str, view: int = 0) -> Resolution:
    proposals = tuple(None if label == "-" else ord(label) - ord("A") for label in heard)
    own = Resolution(node, 7, 0, proposals, tuple(map(Fraction, rewards)), view)
    return own._replace(label=own.recompute(two_words().config))


@pytest.mark.parametrize(
    ("inputs", "words"),
    [
        (
            [("DABC", "9111"), ("EABC", "9111")],
            ": node 0 had proposed D to node 1 and E to node 2.",
        ),
        ([("DABC", "9111")] * 2 + [("EABC", "9111")], "proposed D to node 2 and E to node 3."),
        ([("-ABC", "9111"), ("DABC", "9111")], "2 knew the label D of node 0, but node 1 did not."),
        ([("DABC", "1119"), ("EABD", "1119")], "node 3, node 1 noted C and node 2 noted D."),
        ([("DABC", "0911"), ("EABC", "0191")], "heard. The rewards differ"),
        ([("-ABC", "0911"), ("-ABC", "0191")], "heard. The rewards differ"),
        ([("ABAA", "2522"), ("CBDE", "2522")], "heard different proposals"),
        ([("AABC", "3341", 0), ("AABC", "3341", 3)], "with one primary, they would agree."),
        ([("DABC", "9111"), ("EABC", "1911")], "Neither equal proposals nor equal rewards"),
    ],
)
def test_the_words_for_each_cause_of_a_conflict(inputs: list[tuple], words: str) -> None:
    resolutions = [resolution(node, *own) for node, own in enumerate(inputs, 1)]
    involved = len(inputs) - 1, len(inputs)
    assert words in why_resolved_apart(two_words(), 7, resolutions, involved)


@pytest.mark.parametrize("change", [{"proposals": ()}, {"label": 9}])
def test_no_cause_is_named_if_the_inputs_do_not_give_the_label(change: dict) -> None:
    both = resolution(1, "DABC", "9111"), resolution(2, "EABC", "9111")._replace(**change)
    assert why_resolved_apart(two_words(), 7, both, (1, 2)).endswith("it has heard.")


@pytest.mark.slow
def test_the_rewards_are_those_at_the_decision() -> None:
    step = poqi_traces.replay(poqi_traces.read(FOLDER / "conflict-rule.itf.json"))[-1]
    decided = [output for output in step.outputs if isinstance(output, Decided)]
    outputs = RewardsSoFar((1,)), *decided, RewardsSoFar((2,)), RewardsSoFar((3,))
    assert [own.rewards for own in find_resolutions([step._replace(outputs=outputs)])] == [(2,)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "words"),
    [("split", "no sample number"), ("lying-primary", "obeyed"), ("conflict-rule", "had proposed")],
)
def test_a_reason_is_left_out_if_the_core_cannot_test_it(name, words, monkeypatch) -> None:
    trace = poqi_traces.read(FOLDER / f"{name}.itf.json")
    assert words in why(trace)
    monkeypatch.setattr("poqi_core.protocols.published.EARNED", 2)
    assert words not in why(trace)


@pytest.mark.slow
@pytest.mark.parametrize(
    "case",
    [
        "ba bb --profile paper --explain 1",
        "ccccc bdddd ccbcb aaaaa --profile experiments --reading conflict_after=2 "
        "--faulty-nodes 1 --attack equivocating --explain 3",
    ],
)
def test_mixed_samples_do_not_explain_a_deadlock_that_stays_without_them(case, tmp_path) -> None:
    numbered = poqi_traces.read(evaluated(f"{case} --reading name_sample=yes", tmp_path))
    assert numbered.violation.property == "termination"
    said = why(poqi_traces.read(evaluated(case, tmp_path)))
    assert "wait" in said
    assert "no sample number" not in said
    assert "rejected that view" not in said


@pytest.mark.slow
def test_a_view_with_two_outcomes_explains_that_views_are_inconsistent() -> None:
    split = poqi_traces.read(FOLDER / "split.itf.json")
    steps = poqi_traces.replay(split, property="view-consistency")
    run = replace(split.run, deliveries=split.run.deliveries[: len(steps)])
    assert why(poqi_traces.record(run, "view-consistency")).endswith("view without deciding.")


@pytest.mark.slow
def test_obedience_on_an_earlier_sample_does_not_explain_a_deadlock() -> None:
    run = violating("termination", LITERAL, "AAAA,ABAA", "rounds")
    trace = poqi_traces.record(run, "termination")
    assert all(record.history for record in trace.snapshots[-1].records.values())
    assert "obeyed" not in why(trace)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "sample", "is_named"),
    [
        ("agreement", None, True),
        ("agreement", 0, True),
        ("agreement", 1, False),
        ("termination", None, False),
        ("termination", 0, False),
    ],
)
def test_two_quorums_explain_only_the_labels_of_the_judged_sample(name, sample, is_named) -> None:
    trace = poqi_traces.read(FOLDER / "five-nodes.itf.json")
    run, steps = trace.run, poqi_traces.replay(trace)
    if sample is not None:
        run = replace(run, excerpt=Excerpt(sample, (*map(run.initial_state, run.honest),)))
    judged = replace(trace, run=run, breach=trace.breach._replace(property=name))
    said = explanation(judged, steps, describe_steps(trace, steps))
    assert ("share no honest node" in said) == is_named
