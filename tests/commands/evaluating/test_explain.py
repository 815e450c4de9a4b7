"""``poqi evaluate --explain``: one sample on one screen, and its run as a trace."""

import json
import random
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from dataclasses import replace
from itertools import cycle
from pathlib import Path

import numpy as np
import pytest

import poqi_traces
from poqi.evaluating.explanation import explanation_as_json, format_explanation
from poqi.evaluating.sample_run import (
    CountedTie,
    EvaluatedSample,
    check_that_protocol_runs,
    evaluate_sample,
    find_sample,
)
from poqi.evaluating.voters import Voters
from poqi.explorer.excerpt import ExcerptScenario
from poqi.explorer.poqi_protocol import MOST_NODES
from poqi.main import main
from poqi_common.errors import CommandError
from poqi_core import HARDENED, Config
from poqi_core.history import Entry, Record
from poqi_core.messages.events import Received, Sample
from poqi_core.messages.message_types import Relay
from poqi_core.properties import property_named
from poqi_core.readings import PROFILES, with_changes
from poqi_core.runs.possible_events import DepartureError
from poqi_ensembles.kinds.classes import kind
from poqi_ensembles.kinds.outputs import LoadedAnswers
from poqi_ensembles.load import read
from poqi_ensembles.reading.request import ReadRequest
from poqi_runner.simulation.attacks import ATTACKS
from poqi_runner.simulation.verdicts import judge_run
from poqi_runner.voting.rules import Rules
from poqi_traces.itf import file as trace_file
from poqi_traces.itf.file import from_text
from tests.soaking import scaled, seed_range

_CHANGES = (
    {"timeout": "vote"},
    {"name_sample": "yes"},
    {"conflict_rule": "group"},
    {"conflict_after": "2"},
    {"collect": "round"},
)


def _draw(seed: int, profile: str) -> tuple[LoadedAnswers, Rules]:
    """Draw a table of noisy votes or scores, liars, their attack, and a network."""
    draw, numbers = random.Random(seed), np.random.default_rng(seed)
    nodes, samples = draw.choice(scaled(ci=(4, 5), soak=(4, 5, 7))), 12
    classes, noise = draw.choice((2, 3, 30, 300)), draw.choice((0.2, 0.5))
    true = numbers.integers(classes, size=samples)
    is_wrong = numbers.random((nodes, samples)) < noise
    votes = (true + is_wrong * numbers.integers(1, 3, size=is_wrong.shape)) % classes
    is_missing = numbers.random(votes.shape) < (0.25 if seed % 3 == 0 else 0)
    if classes < 300 and draw.random() < 0.5:
        scores = np.eye(classes)[votes] + numbers.random((*votes.shape, classes)) / 2
        scores[is_missing] = 1
        votes = scores / scores.sum(axis=-1, keepdims=True)
    reading = read({f"model{node}": own for node, own in enumerate(votes)}, ReadRequest())
    faulty = tuple(sorted(draw.sample(range(nodes), draw.choice((0, 1, 1, 1, 2)))))
    readings = PROFILES[profile]
    if draw.random() < 0.3:
        changes = draw.choice(_CHANGES) if readings.agree_on == "label" else {"outcome": "vote"}
        readings = with_changes(readings, changes)
    return reading, Rules(
        faulty=faulty,
        attack=draw.choice([*ATTACKS]) if faulty else None,
        profile=profile,
        seed=seed,
        changed_readings=readings,
        network="rounds" if profile == "synchronous" else draw.choice(("rounds", "asynchronous")),
    )


def _compare_with_evaluation(
    sample: EvaluatedSample, decided: dict[int, list[int]], decided_by: str
) -> str:
    """Compare the explained sample and its trace with the evaluation; return what it violates."""
    number = sample.number
    assert sample.decisions == decided
    lines = format_explanation(sample, ["To see each step:", "  poqi show t"]).split("\n")
    assert not any(line.endswith(" ...") for line in lines)
    assert max(map(len, lines)) <= 80
    trace = sample.record("")
    assert trace.run.network == ("rounds" if trace.run.config.has_broadcast else "asynchronous")
    poqi_traces.replay(trace)
    replayed = {
        node: [label for one, label in record.history if one == number]
        for node, record in trace.snapshots[-1].records.items()
    }
    violated = trace.breach.property if trace.breach else ""
    if violated in ("agreement", "integrity"):  # A trace ends with its violation.
        assert all(labels == decided[node][: len(labels)] for node, labels in replayed.items())
    else:
        assert replayed == decided
    if trace.breach:
        assert f"sample {number} " in trace.breach.conjunct
        assert f"violates {violated}" in lines[0]
    if "a conflict leaves" in lines[0]:
        assert "got no proposal" not in " ".join(" ".join(lines).split())
    if any(labels[1:] for labels in decided.values()):
        assert violated in ("agreement", "integrity")
    elif decided_by == "disagreement":
        assert violated == "agreement"
    elif decided_by != "undecided":
        assert not violated
        with pytest.raises(DepartureError, match=r"not violated|not stuck"):
            poqi_traces.replay(trace, property="termination")
    elif not trace.run.config.uses_evidence:
        is_invented = sample.lacks_votes and all(decided.values())
        assert violated == ("" if is_invented else "termination")
        assert not is_invented or "first class" in " ".join(lines)
    return violated


def _compare_interventions(sample: EvaluatedSample, run) -> None:
    """The explanation says of its sample what the report says of all."""
    facts, verdicts, number = explanation_as_json(sample), judge_run(run), sample.number
    text = " ".join(facts["text"].split())
    assert facts["given_up"] == (number in run.interventions)
    assert bool(facts["left_behind"]) == (number in verdicts.left_behind)
    assert ("a deadlock leaves" in text) == (number in verdicts.deadlocks)
    assert sample.found.interventions == run.interventions[: facts["interventions"]]
    if earlier := sum(one < number for one in run.interventions):
        assert f"gave up {earlier} earlier sample" in text
        assert f"After sample {run.interventions[0]}, this is no longer a run" in text
    else:
        assert "earlier sample" not in text


def _compare_drawn_samples(seed: int, profile: str, **changes: str) -> Iterator[str]:
    """Compare one sample for each way in which samples have ended; yield what they violate."""
    reading, rules = _draw(seed, profile)
    rules = rules._replace(changed_readings=with_changes(rules.readings, changes))
    vote = kind.compare(reading, rules).result
    histories = dict(vote.histories)
    for number in {rule: number for number, rule in enumerate(vote.decided_by)}.values():
        decided = {
            node: [label for one, label in history if one == number]
            for node, history in histories.items()
        }
        sample = evaluate_sample(reading, rules, number)
        if vote.run is not None:
            _compare_interventions(sample, vote.run)
        yield _compare_with_evaluation(sample, decided, vote.decided_by[number])


@pytest.mark.slow
def test_the_trace_of_a_drawn_sample_is_its_run_in_the_evaluation() -> None:
    seen = set()
    for seed, profile in zip(seed_range(ci=5, soak=500), cycle(PROFILES)):
        seen.update(_compare_drawn_samples(seed, profile))
    assert seen >= {"", "termination"}


@pytest.mark.slow  # Simulates 24 evaluations.
def test_more_drawn_samples_have_every_violation() -> None:
    seen = set()
    for seed, profile in zip(range(10, 34), cycle(("paper", "experiments", "literal", "hardened"))):
        seen.update(_compare_drawn_samples(seed, profile))
    assert seen >= {"", "termination", "agreement"}


@pytest.mark.slow
def test_drawn_samples_are_explained_under_the_rules_as_printed() -> None:
    seen = set()
    for seed, profile in zip(
        seed_range(ci=3, soak=200), cycle(("paper", "experiments", "literal"))
    ):
        seen.update(_compare_drawn_samples(seed, profile, other_view="vote", reward="set"))
    assert seen >= {"", "termination"}


def _table(folder: Path, rows: Sequence[str]) -> list[str]:
    """Write a table with a letter for each model's vote, and return the words to evaluate it."""
    head = ",".join(["id", *(f"m{node}" for node in range(len(rows[0])))])
    names = {"a": "ant", "b": "bee", "c": "cow", "d": "dog"}
    lines = [f"img{at}," + ",".join(map(names.__getitem__, row)) for at, row in enumerate(rows)]
    (folder / "votes.csv").write_text("\n".join([head, *lines]) + "\n")
    return ["evaluate", "--outputs", str(folder / "votes.csv"), "--kind", "votes"]


def _words(capsys: pytest.CaptureFixture[str], *words: str, status: int = 0) -> str:
    """Run a command, and return what it prints, without line breaks and padding."""
    assert main([*words]) == status
    shown = capsys.readouterr()
    return " ".join((shown.err if status == 2 else shown.out).split())


@pytest.mark.slow
def test_a_conflict_is_explained_by_name_and_by_number(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    evaluate = [*_table(tmp_path, ["aaaa", "bbbb", "abcd", "cccc"]), "--profile", "paper"]
    text = _words(capsys, *evaluate, "--explain", "img2")
    assert text == _words(capsys, *evaluate, "--explain", "2")
    assert text.startswith("Sample img2 is decided: every honest node has cow.")
    assert "node model predicts decision 0 m0 ant cow 1 m1 bee cow 2 m2 cow cow" in text
    assert "2: primary 2 proposes cow; nodes 0, 1, 3 object; rejected 3: primary 3" in text
    # Nodes 0 and 1 have earned 1, all were halved, and node 2 has earned 1 with the next sample.
    assert "The most honest is node 2 (reward 1.5), with cow." in text


@pytest.mark.slow
def test_a_tie_names_the_rewards_that_break_it(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    evaluate = _table(tmp_path, ["accc", "aabb"])
    text = _words(capsys, *evaluate, "--explain", "img1")
    assert "every honest node has bee" in text
    assert "leader 1 proposes 4 signed predictions; all accept" in text
    assert "rewards break the tie: 3 for ant and 4 for bee" in text


@pytest.mark.slow
def test_scores_break_no_tie_so_it_has_a_trace(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for node, scores in enumerate([(0.6, 0.4), (0.6, 0.4), (0.1, 0.9), (0.1, 0.9)]):
        np.save(tmp_path / f"net{node}.npy", [scores, (0.9, 0.1), (0.2, 0.8)])
    words = ["evaluate", "--outputs", str(tmp_path), "--profile", "hardened", "--explain", "0"]
    path = tmp_path / "out.itf.json"
    assert "every honest node has class 0" in _words(capsys, *words, "--trace", str(path))
    assert poqi_traces.read(path).run.config == Config(4, 1, HARDENED)


@pytest.mark.slow
@pytest.mark.parametrize("first_class", [0, 200])
def test_a_node_that_runs_ahead_needs_the_sample_before(first_class: int) -> None:
    # With a quorum of one, node 0 takes the commit of node 1 for sample 2 as one for sample 3.
    votes = first_class + np.array([[5, 5, 0, 7], [5, 5, 1, 7]])
    reading, rules = read({"a": votes[0], "b": votes[1]}, ReadRequest()), Rules(profile="paper")
    vote = kind.compare(reading, rules).result
    decided = {
        node: [label for one, label in history if one == 3]
        for node, history in vote.histories.items()
    }
    sample = evaluate_sample(reading, rules, 3)
    assert _compare_with_evaluation(sample, decided, vote.decided_by[3]) == "termination"
    assert sample.run.start_sample == 2
    text = " ".join(format_explanation(sample).split())
    assert "For sample 2, node 0 has" in text
    # The evaluation sends indices in place of so many classes, and the text says so.
    assert ("numbers so many classes anew" in text) == (first_class > 100)


@pytest.mark.slow
def test_a_message_that_waits_from_an_earlier_sample_has_the_class_of_the_evaluation() -> None:
    votes = np.array(
        [
            [0, 112, 35, 116, 35, 177, 69, 185, 137, 244, 11, 272],
            [1, 110, 35, 115, 34, 175, 69, 185, 139, 245, 10, 272],
            [299, 110, 35, 115, 35, 175, 69, 187, 138, 243, 10, 273],
            [1, 111, 35, 114, 33, 175, 69, 187, 137, 243, 11, 274],
            [299, 111, 36, 114, 33, 175, 71, 186, 139, 243, 11, 272],
        ]
    )
    reading = read({f"model{node}": own for node, own in enumerate(votes)}, ReadRequest())
    rules = Rules((3,), attack="equivocating", profile="experiments", seed=59160078)
    sample = evaluate_sample(reading, rules, 11)
    assert sample.run.start_sample == 11
    assert any(state.early for state in map(sample.run.initial_state, sample.run.honest))
    assert kind.compare(reading, rules).result.histories[0][-1] == (11, 273)
    assert sample.decisions == {0: [273], 1: [], 2: [], 4: [273]}


def test_a_sample_that_could_still_be_decided_is_no_deadlock() -> None:
    reading = read({name: ["ant", "bee"] for name in "abcd"}, ReadRequest())
    sample = evaluate_sample(reading, Rules(profile="paper"), 0)
    begun = replace(sample.run, deliveries=sample.run.deliveries[:4])
    text = format_explanation(replace(sample, found=sample.found._replace(run=begun)))
    assert text.startswith(
        "Sample 0 was given up by the simulation, though nodes could still go on"
    )


@pytest.fixture(scope="module")
def deadlock(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Save the trace of a late sample that is stuck after a liar's proposals."""
    path = tmp_path_factory.mktemp("traces") / "deadlock.itf.json"
    words = ["evaluate", "--samples", "40", "--faulty-nodes", "6", "--explain", "35"]
    assert main([*words, "--trace", str(path)]) == 0
    return path


@pytest.mark.slow
def test_a_deadlock_says_who_waits_for_what(capsys: pytest.CaptureFixture[str]) -> None:
    words = ["evaluate", "--samples", "40", "--faulty-nodes", "6", "--explain", "35"]
    text = _words(capsys, *words)
    assert text.startswith("Sample 35 violates termination: a deadlock leaves all honest nodes")
    assert "predicts told by 6 decision 0 resnet20 bird automobile undecided" in text
    assert "42: primary 0 proposes bird; nodes 4, 5 object; deadlock" in text
    assert "Node 0: waiting for predictions (has 4 of 5), commits (has 0 of 5) or votes" in text
    facts = json.loads(_words(capsys, *words, "--json"))
    assert (facts["given_up"], facts["interventions"]) == (True, 1), "none was given up before"
    assert (facts["sample"], facts["violated"]) == (35, "termination")
    assert facts["labels"] == [2, 2, 2, 2, 3, 3, 2]
    assert facts["told"] == {"6": {"0": 1, "1": 7, "2": 7, "3": 1, "4": 3, "5": 3}}


@pytest.mark.slow  # Runs a search.
def test_the_commands_for_traces_take_an_excerpt(
    deadlock: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    capsys.readouterr()
    shown = _words(capsys, "show", str(deadlock))
    assert "taken from the evaluation, before sample 35" in shown
    assert "sample 35 is undecided at nodes 0, 1, 2, 3, 4, 5" in shown
    assert "takes the same 56 steps" in _words(capsys, "trace", "replay", str(deadlock))
    assert "proposed two different labels" in _words(capsys, "blame", str(deadlock))
    _words(capsys, "trace", "shrink", str(deadlock), "-o", str(tmp_path / "short.itf.json"))
    whole, short = poqi_traces.read(deadlock), poqi_traces.read(tmp_path / "short.itf.json")
    assert short.steps < whole.steps
    assert short.run.excerpt == whole.run.excerpt
    poqi_traces.replay(short)


@pytest.mark.slow
def test_the_text_of_an_excerpt_says_where_it_starts_and_what_it_cannot_know(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    words, path = _table(tmp_path, ["aaaa", "abcd", "bbbb"]), str(tmp_path / "t.json")
    evaluate = [*words, "--profile", "paper", "--trace", path, "--explain"]
    _words(capsys, *evaluate, "2")
    shown = _words(capsys, "show", path)
    # Node 0 has earned 1, and the four rejected primaries were halved.
    assert "3: view 5, rewards 1 0.5 0.5 0.5, open conflict sample 1)" in shown
    assert "samples 2 = img2" in shown
    _table(tmp_path, ["aaaa", "abcd"])
    _words(capsys, *evaluate, "1", "--faulty-nodes", "3", "--attack", "colluding")
    assert "for this start, to which earlier lies may have led" in _words(capsys, "show", path)


@pytest.mark.slow
def test_a_trace_has_a_name_for_each_of_its_samples_and_labels() -> None:
    for seed, profile in zip(seed_range(ci=3, soak=100), cycle(("paper", "experiments"))):
        reading, rules = _draw(seed, profile)
        run = evaluate_sample(reading, rules, 9).record("").run
        assert len(run.names.samples) == len(run.predicted)
        waiting = (one for state in run.excerpt.states for one in state.conflicts)
        labels = {label for conflict in waiting for label in conflict.labels} - {None}
        assert labels <= dict(run.names.classes).keys()


@pytest.mark.slow
def test_the_explorer_offers_the_recorded_steps_and_other_lies(deadlock: Path) -> None:
    trace = poqi_traces.read(deadlock)
    scenario = ExcerptScenario(trace.run, "paper")
    run = scenario.before_steps.fork()
    for number, delivery in enumerate(trace.run.deliveries):
        if number % 8 == 6:
            assert delivery in [*run.next_steps()]
        run.perform(delivery)
    assert "termination" in run.violated()
    pages = scenario.pages()
    assert "termination is violated" in pages.html((trace.steps,))
    # The liar could still end the deadlock.
    assert any(
        step.event not in [one.event for one in trace.run.deliveries] for step in run.next_steps()
    )
    assert json.loads(pages.file((trace.steps, 0)))["#meta"]["poqi"]["excerpt"] == [
        {"first": 35, "judged": 35}
    ]


@pytest.mark.parametrize("profile", ["hardened", "synchronous"])
def test_the_explorer_lets_a_liar_sign_each_label_of_the_sample(profile: str) -> None:
    reading = read({"a": [0, 2], "b": [0, 2], "c": [1, 2], "d": [0, 2]}, ReadRequest())
    run = evaluate_sample(reading, Rules((3,), attack="colluding", profile=profile), 0).run
    ongoing = ExcerptScenario(run, profile).before_steps.fork()
    for delivery in run.deliveries:
        if isinstance(delivery.event, Sample):
            ongoing.perform(delivery)
    lies = (one.event for one in ongoing.next_steps() if isinstance(one.event, Received))
    signed = [lie.message for lie in lies if lie.sender == 3]
    assert {(one.prediction if isinstance(one, Relay) else one).label for one in signed} == {0, 1}


@pytest.mark.slow
def test_the_explorer_refuses_a_run_of_too_many_nodes(deadlock: Path) -> None:
    run = poqi_traces.read(deadlock).run
    ExcerptScenario(replace(run, config=replace(run.config, nodes=MOST_NODES)), "paper")
    with pytest.raises(ValueError, match="too many to explore by hand"):
        ExcerptScenario(replace(run, config=replace(run.config, nodes=MOST_NODES + 1)), "paper")


@pytest.mark.slow
def test_only_an_excerpt_has_the_new_format(deadlock: Path) -> None:
    assert json.loads(deadlock.read_text())["#meta"]["poqi"]["schema"] == 7
    run = replace(poqi_traces.read(deadlock).run, excerpt=None, start_sample=0, deliveries=())
    header = json.loads(poqi_traces.write(poqi_traces.record(run, None)))["#meta"]["poqi"]
    assert (header["schema"], "excerpt" in header) == (5, False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ('"judged": 35', '"judged": 36', "the judged sample must be one of the predictions"),
        ('"sample": {"#bigint": "35"}', '"sample": {"#bigint": "34"}', "waits for sample 35"),
        ('"rewards": ["7"', '"rewards": ["-7"', "no negative reward"),
    ],
)
def test_a_start_that_no_evaluation_has_is_refused(
    deadlock: Path, old: str, new: str, error: str
) -> None:
    with pytest.raises(poqi_traces.TraceError, match=error):
        from_text(deadlock.read_text().replace(old, new, 1))


@pytest.mark.slow
def test_a_start_needs_every_honest_node_and_allows_a_reward_of_0(deadlock: Path) -> None:
    from_text(deadlock.read_text().replace('"rewards": ["7"', '"rewards": ["0"', 1))
    file = json.loads(deadlock.read_text())
    file["states"] = file["states"][:1]
    del file["states"][0]["nodes"]["#map"][0]
    with pytest.raises(poqi_traces.TraceError, match="a state for each honest node"):
        from_text(json.dumps(file))


@pytest.mark.slow
def test_a_run_that_begins_in_the_middle_needs_the_states_of_an_excerpt(deadlock: Path) -> None:
    run = replace(poqi_traces.read(deadlock).run, excerpt=None, deliveries=())
    with pytest.raises(poqi_traces.TraceError, match="begins in the middle"):
        poqi_traces.write(poqi_traces.record(run, None))


@pytest.mark.slow
def test_a_replay_notices_an_edited_start(deadlock: Path) -> None:
    trace = from_text(deadlock.read_text().replace('"rewards": ["7"', '"rewards": ["8"', 1))
    with pytest.raises(DepartureError, match="rewards"):
        poqi_traces.replay(trace)


@pytest.mark.slow
def test_properties_do_not_judge_the_samples_before_a_run(deadlock: Path) -> None:
    run = replace(poqi_traces.read(deadlock).run, excerpt=None)
    records = {node: Record(history=(Entry(35, 2),)) for node in run.honest}
    for name in ("termination", "same-label"):
        assert property_named(name).violation(records, run.predicted_by_sample) is None


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("--explain img9", "no sample 'img9'; give a number from 0 to 1, or a name, from 'img0'"),
        ("--explain 2", "no sample '2'"),
        ("--trace -", "name it with --explain"),
        ("--explain 0 --trace - --json", "two outputs go to the same file"),
        ("--explain 0 --weights 1,2,1,1", "--weights counts votes without one; --save-labels"),
    ],
)
def test_what_cannot_be_explained_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], options: str, error: str
) -> None:
    assert error in _words(capsys, *_table(tmp_path, ["aaab", "bbbb"]), *options.split(), status=2)


def test_a_name_of_several_samples_is_refused_with_their_numbers() -> None:
    reading = read({name: ["ant", "bee", "ant"] for name in "abcd"}, ReadRequest())
    named = replace(reading, answers=reading.answers._replace(samples=("x", "y", "x")))
    assert find_sample(named, "y") == 1
    with pytest.raises(CommandError, match=r"2 samples are called 'x'; .* number: 0, 2"):
        find_sample(named, "x")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("models", "profile", "has_a_run"),
    [(100, "hardened", True), (101, "hardened", False), (101, "paper", True)],
)
def test_only_a_count_of_more_than_a_hundred_models_has_no_run(
    models: int, profile: str, has_a_run: bool
) -> None:
    votes = np.random.default_rng(0).integers(3, size=(models, 6))
    reading = read({f"m{node}": own for node, own in enumerate(votes)}, ReadRequest())
    refusal = pytest.raises(CommandError, match="more than 100 models are counted")
    with nullcontext() if has_a_run else refusal:
        check_that_protocol_runs(Voters.of(reading), Rules(profile=profile))


def test_a_liar_that_is_no_model_is_refused() -> None:
    reading = read({name: ["ant", "bee"] for name in "abcd"}, ReadRequest())
    with pytest.raises(ValueError, match="4"):
        evaluate_sample(reading, Rules((4,), attack="random"), 0)


def test_a_stored_explanation_keeps_the_label_by_which_scores_broke_its_tie() -> None:
    reading = read(dict(zip("abcd", [[0], [0], [1], [1]], strict=True)), ReadRequest())
    stored = replace(evaluate_sample(reading, Rules(), 0), tie=CountedTie(1, {0: 1.4, 1: 2.6}))
    assert stored.decisions == {node: [1] for node in range(4)}
    assert "1.4 for class 0 and 2.6 for class 1" in " ".join(format_explanation(stored).split())
    with pytest.raises(CommandError, match="nodes sign no scores"):
        stored.record("")


def test_numbered_classes_get_the_given_names_also_as_the_true_label() -> None:
    scores = np.array([(0.9, 0.1), (0.2, 0.8)])
    reading = read(dict.fromkeys("abcd", scores), ReadRequest(truth=[0, 1]))
    text = format_explanation(evaluate_sample(reading, Rules(), 0, classes=("ant", "bee")))
    assert "every honest node has ant.\nThe true label is ant." in text


@pytest.mark.parametrize(
    ("scores", "words"),
    [
        ([(0.7, 0.3, 0, 0)] * 2 + [(0.3, 0.7, 0, 0)] * 2, "and then the lowest class wins"),
        (np.eye(4) * 0.6 + [0.1, 0.1, 0.05, 0.15], "No label has the 2 votes"),
    ],
)
def test_a_tie_goes_to_the_lowest_class_unless_no_label_can_win(scores, words) -> None:
    models = {f"m{node}": np.array([own, (1, 0, 0, 0)]) for node, own in enumerate(scores)}
    sample = evaluate_sample(read(models, ReadRequest()), Rules(profile="hardened"), 0)
    assert words in " ".join(format_explanation(sample).split())


def test_the_progress_counts_the_samples_before_the_explained_one() -> None:
    reading, done = read({name: [0, 1] * 10 for name in "abcd"}, ReadRequest()), []
    evaluate_sample(reading, Rules(profile="paper"), 12, progress=done.append)
    assert done == sorted(done)
    assert done[-1] == 12


@pytest.mark.slow
def test_a_run_that_no_file_can_hold_is_refused(monkeypatch) -> None:
    """The size is first estimated from the steps, and then measured."""
    reading = read({name: ["ant", "bee"] for name in "abcd"}, ReadRequest())
    sample = evaluate_sample(reading, Rules(profile="hardened"), 0)
    size = len(sample.as_file(""))
    monkeypatch.setattr(trace_file, "LARGEST_FILE", size)
    assert len(sample.as_file("")) == size
    for limit, save in (1, sample.record), (size - 1, sample.as_file):
        monkeypatch.setattr(trace_file, "LARGEST_FILE", limit)
        with pytest.raises(CommandError, match=r"steps of 4 nodes, too many .* fewer models"):
            save("")


def test_numbers_have_no_run(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "prices.csv").write_text("a,b,c,d\n1.5,1.6,1.4,1.5\n2.5,2.1,2.2,2.3\n")
    words = ["evaluate", "--outputs", str(tmp_path / "prices.csv"), "--kind", "numbers"]
    error = _words(capsys, *words, "--explain", "0", status=2)
    assert "these answers are numbers; --save-labels FILE" in error


def test_labels_are_saved_beside_an_explanation(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    saved = tmp_path / "agreed.csv"
    words = [*_table(tmp_path, ["aaab", "bbbb"]), "--explain", "0", "--save-labels", str(saved)]
    text = _words(capsys, *words)
    assert text.startswith("Sample img0 is decided")
    assert "2 samples" not in text
    assert len(saved.read_text().splitlines()) == 3


@pytest.mark.slow  # Simulates 16 nodes.
def test_many_models_with_long_names_are_listed_in_groups() -> None:
    votes = np.random.default_rng(0).integers(12, size=(16, 1))
    models = {
        f"{node} {'model' * 20}": [f"{'class' * 20}{own[0]}"] for node, own in enumerate(votes)
    }
    reading = read(models, ReadRequest())
    sample = evaluate_sample(reading, Rules((3, 5, 8), attack="random", profile="paper"), 0)
    lines = format_explanation(sample).split("\n")
    assert not any(line.endswith(" ...") for line in lines)
    assert max(map(len, lines)) <= 80
    assert {"Labels", "Lies", "Result", "Views", "Rule"} <= {line[:8].strip() for line in lines}


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize(("profile", "is_hinted"), [("paper", True), ("hardened", False)])
def test_the_hint_at_hardened_comes_before_a_long_simulation(
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    profile: str,
    is_hinted: bool,
) -> None:
    def stop(*_: object) -> None:
        raise ValueError("the vote begins")

    monkeypatch.setattr(kind, "compare", stop)
    np.save(tmp_path / "scores.npy", np.tile([(0.9, 0.1), (0.2, 0.8)], (30, 250, 1)))
    main(["evaluate", "--outputs", str(tmp_path / "scores.npy"), "--profile", profile])
    error = " ".join(capsys.readouterr().err.split())
    hint = "30 models for 500 samples can take minutes; --profile hardened counts"
    assert (hint in error.partition("the vote begins")[0]) == is_hinted


@pytest.mark.parametrize(("models", "has_table"), [(10, True), (11, False)])
def test_up_to_ten_models_have_a_row_each(models: int, has_table: bool) -> None:
    reading = read({f"m{node}": ["ant", "bee"] for node in range(models)}, ReadRequest())
    text = format_explanation(evaluate_sample(reading, Rules(profile="paper"), 0))
    assert ("predicts" in text, "Labels" not in text) == (has_table, has_table)
