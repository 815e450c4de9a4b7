"""A trace from an evaluation claims no more than it holds.

Tests of ``poqi_run``, ``playout``, ``trials``, ``stand_ins``, ``text.cause`` and ``blame``.
"""

import json
import random
import re
from pathlib import Path

import pytest

import poqi_traces
from poqi.explorer.excerpt import ExcerptRun
from poqi.main import main
from poqi.replaying.fate import find_fate
from poqi_core.messages.events import NextSample
from poqi_traces.counterfactuals.stand_ins import claimed_answers
from poqi_traces.poqi_run import ends_with_open_sample
from tests.soaking import seed_range
from tests.traces.helpers.evaluated_runs import evaluated

LIAR = "--profile paper --faulty-nodes 3 --attack equivocating"
DEADLOCK = f"aaba bbbb bbbb {LIAR} --explain 0"
CONFLICT = "aaaa abcd --profile paper --faulty-nodes 3 --attack colluding --explain 1"


@pytest.fixture
def said(tmp_path: Path, capsys):
    def run(command: str, case: str, status: int = 0) -> str:
        assert main([*command.split(), evaluated(case, tmp_path)]) == status
        return " ".join(capsys.readouterr().out.split())

    return run


@pytest.mark.slow
def test_a_conflict_that_waits_for_the_next_sample_acquits_no_liar(said) -> None:
    text = said("show", DEADLOCK)
    assert re.search(r"steps Node 3 \(m3\) [^.]*, so no honest node can act any more", text)
    assert "is honest" not in text


@pytest.mark.slow
def test_a_liar_is_not_blamed_for_a_deadlock_that_its_answer_may_leave(said) -> None:
    text = said(
        "show", "aaaabbb aaaaaaa --profile paper --faulty-nodes 6 --attack equivocating --explain 0"
    )
    assert "Node 6 (m6) is Byzantine, and no honest node can act any more" in text
    assert "termination if node 6 is honest and predicts bee, but the trace does not say" in text
    assert "is needed" not in text


@pytest.mark.slow
def test_nothing_is_claimed_if_an_honest_node_deadlocks_only_with_a_delay(said) -> None:
    case = "baaaca aaabaa aaaaaa --profile paper --faulty-nodes 5 --attack equivocating --explain 0"
    text = said("show", case)
    assert "Node 5 (m5) is Byzantine, and" in text
    assert "is honest" not in text


@pytest.mark.slow
def test_a_recorded_conflict_is_not_said_to_stay_undecided_in_other_runs(said) -> None:
    assert "also has to wait for a later decision if node 3 is honest" in said("show", CONFLICT)
    assert "still violates" in said("trace replay --property termination", CONFLICT)
    assert "outside the trace" in said("trace replay --reading collect=1", CONFLICT, 3)


@pytest.mark.slow
def test_what_is_said_of_an_honest_node_is_true_of_its_evaluation(tmp_path: Path) -> None:
    claims = 0
    for seed in seed_range(ci=8, soak=300):
        draw = random.Random(seed)
        votes = "".join(draw.sample(draw.choice(("aab", "aaaabb", "aaaabc")) * 2, 3 + seed % 2 * 3))
        rules = draw.choice(("paper", "paper", "experiments", "paper --reading timeout=vote"))
        rest = f"{'a' * (len(votes) + 1)} --profile {rules} --explain 0"
        attack = f"--faulty-nodes {len(votes)} --attack {draw.choice(('random', 'equivocating'))}"
        trace = poqi_traces.read(evaluated(f"{votes}a {rest} {attack}", tmp_path))
        text = " ".join(poqi_traces.show(trace).split())
        assert "is needed" not in text
        if claim := re.search(r"also violates (\w+) if .*? is honest and predicts (\w+)", text):
            label = "d" if claim[2] == "another" else claim[2][0]
            honest = poqi_traces.read(evaluated(f"{votes}{label} {rest}", tmp_path))
            assert honest.violation.property == claim[1]
            claims += 1
    assert claims


@pytest.mark.slow
def test_under_other_rules_a_conflict_is_not_stuck(said) -> None:
    case = "aaaabbb aaaaaaa --profile paper --explain 0"
    assert "outside the trace" in said("trace replay --reading timeout=vote", case, 3)
    assert "no longer violates" in said("trace replay --reading quorum=majority", case, 1)


def test_a_sample_is_given_up_only_where_the_other_rules_are_stuck(tmp_path: Path) -> None:
    trace = poqi_traces.read(evaluated("ba bb --profile paper --explain 1", tmp_path))
    readings = {"quorum": "majority", "primary_hears_view_change": "no"}
    steps = find_fate(trace, None, readings=readings).departure.steps
    given_up = [step.delivery[:2] for step in steps if isinstance(step.delivery.event, NextSample)]
    assert given_up == [(0, NextSample(1, 2)), (1, NextSample(1, 2))]
    steps = find_fate(trace, None, readings={"quorum": "majority"}).departure.steps
    assert not any(isinstance(step.delivery.event, NextSample) for step in steps)


@pytest.mark.slow
def test_only_other_rules_make_the_start_an_old_one(said) -> None:
    case, old = f"aaaa aaba {LIAR} --explain 1", "reached under the old rules"
    assert old in said("trace replay --reading name_sample=yes", case)
    fields = json.loads(said("trace replay --json --reading name_sample=yes", case))
    assert fields["start_under_old_rules"]
    for options in "", "--property termination", "--profile paper":
        assert old not in said(f"trace replay {options}", case)


@pytest.mark.slow
@pytest.mark.parametrize(("case", "is_open"), [(DEADLOCK, False), (CONFLICT, True)])
def test_shrinking_and_exploring_keep_the_kind_of_ending(case, is_open, tmp_path: Path) -> None:
    trace = poqi_traces.read(evaluated(case, tmp_path))
    assert ends_with_open_sample(trace.run, trace.violated_property) == is_open
    short = poqi_traces.shrink(trace)
    assert ends_with_open_sample(short.run, trace.violated_property) <= is_open
    first, second, *rest = trace.run.deliveries
    for steps, violates in ((first, second, *rest), True), ((second, first, *rest), not is_open):
        explored = ExcerptRun(trace.run)
        assert all(map(explored.take, steps))
        assert ("termination" in explored.violated()) == violates


@pytest.mark.slow
def test_blame_uses_the_names_of_the_classes(said) -> None:
    case = "aabb aaaa --profile paper --faulty-nodes 0 --attack equivocating --explain 0"
    for command in "blame", "blame --json":
        assert {*re.findall(r"pre-prepare (\w+),", said(command, case))} == {"ant", "bee"}


@pytest.mark.slow
def test_blame_does_not_acquit_for_messages_that_the_trace_lacks(said) -> None:
    first = CONFLICT.replace("aaaa abcd", "abcd").replace("explain 1", "explain 0")
    assert "protocol is at fault" in said("blame", first)
    assert "earlier messages, which may prove a lie" in said("blame", CONFLICT)
    assert "Node 3 may have lied" in said("blame", CONFLICT)


@pytest.mark.slow
def test_any_label_is_tried_as_the_real_prediction_of_a_liar(tmp_path: Path) -> None:
    trace = poqi_traces.read(evaluated(f"aaaa aaba {LIAR} --explain 1", tmp_path))
    choices = claimed_answers(trace.run, poqi_traces.replay(trace), [3])
    assert sorted(answer.prediction for choice in choices for answer in choice[3]) == [0, 1, 2]
