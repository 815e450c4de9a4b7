"""Evaluations with crashed nodes: what they count, what they say, and what they refuse."""

import json
import pickle
import shlex
from collections import Counter
from dataclasses import replace
from html import unescape

import numpy as np
import pytest

import poqi
import poqi_traces
from poqi.main import main
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

PROFILES = ("paper", "literal", "experiments", "hardened", "synchronous")
BASELINES = ["weighted_average", "majority", "median", "trimmed_mean", "geometric_median"]
TRUTH = [0, 1, 2, 0, 1, 2]


def unanimous(nodes, crashed, profile="paper", **arguments):
    votes = {f"m{node}": TRUTH for node in range(nodes)}
    return poqi.evaluate(votes, TRUTH, crashed_nodes=crashed, profile=profile, **arguments)


def text_of(result):
    return " ".join(str(result).split())


def page_of(result):
    return unescape(result._repr_html_())


def draw_scores(random, nodes, truth, classes=4):
    scores = random.random((nodes, len(truth), classes))
    scores[:, np.arange(len(truth)), truth] += 0.5
    return scores / scores.sum(axis=2, keepdims=True)


def list_figures(result):
    """Return all that a result says, except for the crashed models' own accuracy."""
    vote = result.vote
    return {
        "samples": result.to_frame().to_csv(),
        "labels": vote.to_frame().to_csv(),
        "vote": str(vote),
        "run": vote.run,
        "accuracy": vote.accuracy._replace(of_models=(), vote_seconds=0),
        "weights": str(np.delete(vote.accuracy.of_models, vote.crashed)),
        "text": [line for line in str(result).splitlines() if not line.endswith(" crashed")],
        "page": Counter(
            row
            for row in page_of(result).partition("<footer")[0].replace("</tr>", "<tr").split("<tr")
            if 'coverage">crashed' not in row
        ),
        "explanation": str(result.explain(1)),
    }


@pytest.mark.slow
def test_the_outputs_of_a_crashed_node_change_nothing_else():
    met = set()
    for seed in seed_range(ci=15, soak=300):
        random = np.random.default_rng(seed)
        nodes, profile = int(random.integers(4, 6)), PROFILES[seed % 5]
        form = ("scores", "votes", "votes for many classes")[seed % 3]
        classes = 120 if form == "votes for many classes" else 4
        truth = random.integers(4, size=10)
        crashed, liar = random.permutation(nodes)[:2].tolist()
        arguments = {"crashed_nodes": [crashed], "profile": profile, "classes": [*range(classes)]}
        if seed % 2:
            attack = random.choice(["random", "colluding", "equivocating", "experts"])
            arguments |= {"faulty_nodes": [liar], "attack": attack}
        if profile != "synchronous":
            arguments["network"] = random.choice(["rounds", "asynchronous"])
        given = truth if seed % 4 < 2 else None
        one = draw_scores(random, nodes, truth, classes)
        other = one.copy()
        other[crashed] = random.dirichlet(np.ones(classes), len(truth))
        results = [
            poqi.evaluate([*(own if form == "scores" else own.argmax(axis=2))], given, **arguments)
            for own in (one, other)
        ]
        assert list_figures(results[0]) == list_figures(results[1]), seed
        if (results[0].vote.labels >= 0).any():
            met |= {form, given is None}
    assert met == {"scores", "votes", "votes for many classes", True, False}


@pytest.mark.slow
def test_baselines_are_those_of_the_running_models():
    random = np.random.default_rng(0)
    truth = random.integers(4, size=40)
    scores = draw_scores(random, 5, truth)
    same = {"faults": 1, "profile": "synchronous", "attack": "colluding"}
    crashed = poqi.evaluate(scores, truth, crashed_nodes=[0], faulty_nodes=[2], **same)
    without = poqi.evaluate(scores[1:], truth, faulty_nodes=[1], **same)
    assert crashed.to_frame()[BASELINES].equals(without.to_frame()[BASELINES])
    own = (scores.argmax(axis=2) == truth).mean(axis=1).tolist()
    assert crashed.accuracy["nodes"] == own
    assert crashed.accuracy["nodes_on_answered"] == own
    assert crashed.accuracy["coverage"] == [0, 1, 1, 1, 1]


@pytest.mark.slow
@pytest.mark.parametrize(("good", "guessing"), [(3, 1), (1, 2), (1, 1)])
def test_suspects_are_those_among_the_running_models(good, guessing):
    random = np.random.default_rng(0)
    truth = random.integers(10, size=3_000)
    running = [truth] * good + [*random.integers(10, size=(guessing, len(truth)))]
    votes = [*running, truth * 0, truth, truth, truth]
    down = range(len(running), len(votes))
    result = poqi.evaluate(votes, faults=0, crashed_nodes=down, profile="synchronous")
    assert result.vote.suspects == poqi.agree(running).suspects
    assert [one.node for one in result.vote.suspects] == ([3] if good == 3 else [])
    assert ("It takes three models" in page_of(result)) == (len(running) < 3)
    assert "may be poisoned" not in text_of(result)


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
def test_a_report_marks_the_crashed_model_and_says_where_the_protocol_stops():
    result = pickle.loads(pickle.dumps(unanimous(4, "m2")))
    text, page = text_of(result), page_of(result)
    for shown in text, page:
        assert "never gets past sample 2, whose primary is crashed" in shown
        assert "It stops for good after 2 of 6 samples" in shown
        assert "add readings={'timeout': 'vote'}" in shown
        assert "1 sample got stuck under a crashed primary" in shown
        assert "deadlocked" not in shown
    assert "quorum 3 of 4 nodes" in text
    assert "crashed: 2 m2" in text
    assert "m2 100.00 crashed" in text
    assert "1 crashed" in page
    assert "Each running node sends" in page
    assert page.count(">crashed<") == 2, "beside its accuracy, and beside its rewards"
    assert result.vote.support.tolist() == [3, 3, 0, 3, 3, 3]
    assert result.vote.to_frame()["m2"].isna().all()
    assert "m2 (crashed)" in str(result.vote)
    assert "m2" not in result.vote.svg()
    assert [*result.to_frame().filter(like="decision")] == [f"decision_m{n}" for n in (0, 1, 3)]


@pytest.mark.slow
def test_an_earlier_deadlock_is_counted_apart():
    votes = [TRUTH, [1, *TRUTH[1:]], TRUTH, TRUTH]
    result = poqi.evaluate(votes, TRUTH, crashed_nodes=[3], profile="paper")
    assert "never gets past sample 3" in text_of(result)
    assert "1 sample deadlocked" in text_of(result)
    assert "stops for good after" not in text_of(result)
    assert "(no answer)" not in page_of(result)


@pytest.mark.slow
def test_with_the_suggested_timeout_the_protocol_goes_on():
    result = unanimous(4, [0], readings={"timeout": "vote"})
    assert result.accuracy["poqi"] == 1
    assert "never gets past" not in text_of(result)
    assert "best running model, m1" in page_of(result)
    explanation = text_of(result.explain(0))
    assert "primary 0 (crashed) proposes nothing; nodes 1-3 time out; rejected" in explanation
    assert "1: primary 1 proposes class 0; all decide" in explanation


@pytest.mark.slow
@pytest.mark.parametrize(
    ("profile", "nodes", "down", "needed"),
    [("hardened", 3, 1, 3), ("hardened", 6, 2, 5), ("paper", 4, 2, 3)],
)
def test_a_protocol_with_too_few_nodes_says_so(profile, nodes, down, needed):
    with pytest.warns(UserWarning, match=f"{down} of {nodes} models (is|are) faulty, but the"):
        result = unanimous(nodes, range(down), profile)
    why = f"a decision needs {needed} nodes, but {nodes - down} of {nodes} are running"
    assert f"The protocol cannot decide: {why}" in text_of(result)
    assert "had too few running nodes" in text_of(result)
    assert "timeout" not in text_of(result)
    assert "enough votes" not in page_of(result)
    assert result.vote.cast.tolist() == [nodes - down] * 6
    explanation = text_of(result.explain(2))
    assert f"violates termination: {why}" in explanation
    assert ("a trace names no violation" in explanation) == (profile == "hardened")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("crashed", "liars", "left"), [([0], [], 1), ([0, 1], [], 0), ([0], [1], 0)]
)
def test_a_guarantee_allows_for_the_faults_that_are_spent(crashed, liars, left):
    result = unanimous(7, crashed, "hardened", faulty_nodes=liars, samples=1)
    assert result.vote.liars_withstood.tolist() == [left]
    assert ("tolerates no further liar" in page_of(result)) == (not left)


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["hardened", "synchronous"])
def test_no_further_liar_changes_a_label_that_is_said_to_hold(profile):
    for seed in seed_range(ci=1, soak=10):
        random = np.random.default_rng(seed)
        scores = draw_scores(random, 7, random.integers(4, size=300))
        crashed, liar = random.permutation(7)[:2].tolist()
        same = {"crashed_nodes": [crashed], "profile": profile}
        vote = poqi.evaluate(scores, **same).vote
        attacked = poqi.evaluate(scores, faulty_nodes=[liar], attack="colluding", **same).vote
        is_changed = attacked.labels != vote.labels
        assert is_changed.any()
        assert vote.holds_if_one_lies.any()
        assert not (is_changed & vote.holds_if_one_lies).any()


def test_support_counts_what_a_liar_has_signed():
    lies = {"faulty_nodes": [1], "attack": "colluding", "network": "asynchronous"}
    assert unanimous(4, [0], "hardened", **lies).vote.support.tolist() == [2] * 6


def test_synchronous_needs_one_vote_fewer_for_each_crashed_node():
    vote = poqi.evaluate([[0], [1], [2], [2]], crashed_nodes=[3], profile="synchronous").vote
    assert vote.labels.tolist() == [0]
    assert vote.faults == 1
    assert "An answer needs 1 vote, with f = 1 for 4 nodes" in text_of(vote)


@pytest.mark.parametrize(("liars", "kind"), [([], "silent"), ([3], "Byzantine")])
def test_a_trace_replays_and_says_how_it_stores_the_crashed_node(liars, kind, tmp_path):
    explanation, path = unanimous(4, [0], faulty_nodes=liars).explain(0), tmp_path / "t.itf.json"
    line = f"A trace stores crashed node 0 as a {kind} node that sends nothing."
    assert "m0 no answer (crashed)" in text_of(explanation)
    assert (line in str(explanation)) == bool(liars)
    explanation.save(path)
    trace = poqi_traces.read(path)
    poqi_traces.replay(trace)
    assert trace.origin.scope == line
    assert trace.breach.property == "termination"


@pytest.mark.slow
def test_a_trace_has_the_decisions_of_its_evaluation(tmp_path):
    met, path = set(), tmp_path / "run.itf.json"
    for seed in seed_range(ci=3, soak=200):
        random = np.random.default_rng(seed)
        crashed, liar = random.permutation(5)[:2].tolist()
        result = poqi.evaluate(
            draw_scores(random, 5, random.integers(4, size=9)),
            crashed_nodes=[crashed],
            faulty_nodes=[liar] if seed % 2 else [],
            profile=PROFILES[seed % 5],
        )
        stuck = result.vote.run.stuck_by_crash
        sample = stuck[-1] if stuck else 7
        result.explain(sample).save(path)
        trace = poqi_traces.read(path)
        poqi_traces.replay(trace)
        violated = trace.breach and trace.breach.property
        if stuck:
            assert violated == "termination", "no step is left, so the protocol alone has stopped"
        if violated in (None, "termination"):  # Other traces end at their violation.
            for node, history in result.vote.histories.items():
                replayed = trace.snapshots[-1].records[node].history
                assert dict(replayed).get(sample) == dict(history).get(sample), seed
        met.add(bool(stuck))
    assert met == {True, False}


def test_a_label_needs_a_vote_however_many_nodes_are_down():
    assert "needs at least 1 vote)" in text_of(unanimous(4, [0, 1], "synchronous").explain(0))


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["paper", "hardened"])
def test_a_sample_that_only_a_crashed_model_answers_is_undecided(profile):
    votes = [[None, "b", "a"]] * 3 + [["a", "b", "a"]]
    result = poqi.evaluate(votes, ["a", "b", "a"], crashed_nodes=[3], profile=profile)
    assert result.to_frame().loc[0, ["poqi", *BASELINES]].isna().all()
    assert result.vote.decided_by == ("undecided", "consensus", "consensus")
    assert "No running model answers 1 sample" in text_of(result)
    assert "3 nodes decided 2 of 3 samples" in text_of(result.vote)
    assert ("no running model answers" in text_of(result.explain(0))) == (profile == "paper")


@pytest.mark.slow
def test_the_guarantee_between_machines_is_said_to_ignore_the_crashes():
    text = text_of(unanimous(4, [0], "hardened"))
    assert "Between machines, nodes wait for only 3 of 4 votes" in text
    assert "but without crashed_nodes" in text


@pytest.mark.slow
def test_a_crashed_model_that_guesses_casts_no_doubt(tmp_path):
    truth, guesses = np.random.default_rng(0).integers(5, size=(2, 300))
    rows = (f"c{one},c{one},c{one},c{guess}\n" for one, guess in zip(truth, guesses, strict=True))
    path = tmp_path / "votes.csv"
    path.write_text("ann,bob,eve,joe\n" + "".join(rows))
    assert poqi.evaluate(path, crashed_nodes="ann").vote.agreeing_by_chance == ("joe",)
    assert ">Nobody<" in page_of(poqi.evaluate(path, crashed_nodes="joe"))


@pytest.mark.slow
def test_many_crashed_nodes_make_no_crowd_and_are_listed_in_an_explanation():
    assert "Crashed nodes 0-7" in text_of(unanimous(11, range(8)).explain(0))


@pytest.mark.slow
def test_the_command_has_the_crashes_in_its_hints_and_in_json(capsys):
    command = ["evaluate", "--samples", "7", "--crashed-nodes", "6"]
    assert main(command) == 0
    text = capsys.readouterr().out
    assert "add --reading timeout=vote" in text
    assert main([*shlex.split(text.splitlines()[-1])[1:], "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["crashed"] == [6]
    assert main([*command, "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    assert report["configuration"]["crashed_nodes"] == [6]
    assert report["stuck_by_crash"] == 1
    assert report["first_stuck_by_crash"] == "6"


@pytest.mark.parametrize(
    ("crashed", "arguments", "message"),
    [
        ([1], {"faulty_nodes": "m1"}, "node 1 is in both faulty_nodes.* and crashed_nodes"),
        ("m*", {}, "none is left to decide"),
        ([0, 1, 2], {"faulty_nodes": [3]}, "none is left to decide"),
        ([1, "m1"], {}, "crashed_nodes=.* names a node twice"),
        ([4], {}, "there is no node 4"),
        ({1: 3}, {}, "down for the whole run"),
        ([1], {"weights": "learned"}, r"with weights.* use exclude=\['m1'\]"),
        ([1], {"known": {0: 0}}, "with known.* use exclude="),
        ([], {"attack": lambda scores: scores}, r"use poqi\.experiment"),
        ([], {"attack": poqi.Attack(())}, r"use poqi\.experiment"),
    ],
)
def test_misuse_is_refused(crashed, arguments, message):
    with pytest.raises(ValueError, match=message):
        unanimous(4, crashed, "hardened", **arguments)


@pytest.mark.slow
def test_numbers_and_crowds_are_told_to_exclude(tmp_path, capsys):
    numbers, crowd = tmp_path / "numbers.csv", tmp_path / "crowd.csv"
    numbers.write_text("w0,w1,w2\n1.5,1.6,1.7\n2.5,2.6,2.7\n")
    rows = (f"t{task},w{(task + n) % 8},c{task % 2}\n" for task in range(8) for n in range(3))
    crowd.write_text("task,worker,label\n" + "".join(rows))
    for source in [str(numbers), "--kind", "numbers"], [str(crowd)]:
        assert main(["evaluate", "--outputs", *source, "--crashed-nodes", "1"]) == 2
        assert "use --exclude w1" in text_of(capsys.readouterr().err)
    assert main(["evaluate", "--outputs", str(crowd), "--crashed-nodes", "1", "-f", "0"]) == 0


@pytest.mark.slow
def test_the_gaps_of_crashed_models_make_no_crowd(tmp_path):
    path = tmp_path / "votes.csv"
    pairs = [(task, worker) for task in range(20) for worker in range(4)]
    pairs += [(worker, worker) for worker in range(4, 9)]
    rows = (f"t{task},w{worker},c{task % 2},c{task % 2}\n" for task, worker in pairs)
    path.write_text("task,worker,label,truth\n" + "".join(rows))
    assert poqi.evaluate(path).vote.is_crowd
    result = poqi.evaluate(path, crashed_nodes="w4,w5,w6,w7,w8", profile="synchronous")
    assert result.accuracy["poqi"] == 1
    assert "best running model" in page_of(result)


@pytest.mark.parametrize(("crashed", "is_cut"), [((), True), ((0,), False)])
def test_the_chart_of_pairs_says_if_it_leaves_out_a_running_model(crashed, is_cut):
    vote = replace(poqi.agree([TRUTH] * 15), crashed=crashed)
    assert ("The models with most votes: 14 of 15" in page_of(vote)) == is_cut


def test_with_f_of_zero_nodes_are_not_said_to_wait_for_fewer_votes():
    text = text_of(unanimous(3, [0], "hardened", samples=1))
    assert "Between machines" in text
    assert "wait for only" not in text
