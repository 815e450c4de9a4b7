"""After an edit of the core, a vote runs the edited rules or is refused, and it says so."""

import json
import pickle
from pathlib import Path

import numpy as np
import pytest
from sklearn.dummy import DummyClassifier

import poqi
import poqi_core.protocols
from poqi.certifying.certification import AttackScenario
from poqi.main import main
from poqi.sklearn import RobustVotingClassifier
from poqi_checker.poqi_protocol.analyses import worst_case
from poqi_core.protocols import (
    broadcast,
    giving_up_samples,
    hardened,
    median,
    new_members,
    outcome_from_evidence,
    plurality,
    protocol_choice,
    published,
    rules,
    running_timers,
)
from poqi_ensembles.kinds.outputs import LabelledScores
from poqi_runner.votes import SparseVotes
from poqi_runner.voting.decisions import Gate, decide
from poqi_runner.voting.edited_vote import MOST_NODES, decide_by_nodes
from poqi_runner.voting.rules import Rules
from tests.checker.helpers.edited_functions import edit

VOTES = [[0, 1, 2], [0, 1, 2], [1, 1, 2], [1, 0, 2]]
"""Four models on three samples, of which the first is a tie."""
SETTLE = "    settle(node, evidence)"
HARMLESS = hardened, "_leader", "    return ", "    pass\n    return "
HIGHEST_WINS = plurality, "plurality", "-one)", "one)"
SKIPS_SAMPLE_1 = hardened, "_decide", SETTLE, f"{SETTLE[:-1]} if state.sample != 1 else ())"


def reading_label(module, label: str) -> tuple:
    """Return the edit by which each node takes ``label`` for the answer of its model."""
    first = '    """'
    return module, "on_sample", first, f"    event = Sample(event.index, {label})\n{first}"


EDITS = {
    "broadcast": ("synchronous", reading_label(broadcast, "2"), [2, 2, 2]),
    "giving_up_samples": (
        "paper",
        (giving_up_samples, "on_next_sample", "node.applies(Clause.NEXT_SAMPLE)", "pass"),
        None,
    ),
    "hardened": ("hardened", SKIPS_SAMPLE_1, [0, -1, 2]),
    "median": ("hardened", (median, "median_label", "// 2", "// 3"), [0, 1, 2]),
    "new_members": ("hardened", (new_members, "next_epoch", "(EARNED)", "(2)"), [0, 1, 2]),
    "outcome_from_evidence": (
        "hardened",
        (
            outcome_from_evidence,
            "settle",
            "state.sample, evidence)\n    for",
            "state.sample, evidence[1:])\n    for",
        ),
        [1, 1, 2],
    ),
    "plurality": ("hardened", HIGHEST_WINS, [1, 1, 2]),
    "protocol_choice": (
        "hardened",
        (protocol_choice, "protocol_of", "config.readings.agree_on", "'label'"),
        [-1, -1, -1],
    ),
    "published": ("paper", reading_label(published, "2"), [2, 2, 2]),
    "rules": ("hardened", (rules, "most_faults", "(nodes - 1) // 3", "nodes // 2"), [-1, 1, 2]),
    "running_timers": (
        "synchronous",
        (
            running_timers,
            "round_end",
            "_end_in(protocol_of(config).timers(config, state))",
            "None",
        ),
        [-1, -1, -1],
    ),
}
"""Module -> a profile, an edit, and the labels for ``VOTES`` if they are clear."""


def write_votes(folder: Path, truth: list[int]) -> str:
    rows = [",".join(map(str, row)) for row in zip(*VOTES, truth, strict=True)]
    (folder / "votes.csv").write_text("\n".join(["a,b,c,d,truth", *rows]))
    return f"--label-col truth --outputs {folder / 'votes.csv'}"


def test_each_module_of_the_protocols_has_an_edit() -> None:
    files = Path(poqi_core.protocols.__path__[0]).glob("[a-z]*.py")
    assert {file.stem for file in files} == set(EDITS)


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize("module", EDITS)
def test_agree_and_evaluate_run_an_edit_and_name_it(module, tmp_path, monkeypatch, capsys) -> None:
    profile, change, labels = EDITS[module]
    edit(monkeypatch, *change)
    place = f"protocols/{module}.py:{change[1]}"
    result = poqi.agree(VOTES, profile=profile)
    assert result.edited_rules == (place,)
    assert f"are edited ({place})" in repr(result)
    assert labels in (None, result.labels.tolist())
    truth = result.labels.clip(0).tolist()
    assert main(f"evaluate --profile {profile} --json {write_votes(tmp_path, truth)}".split()) == 0
    answer = json.loads(capsys.readouterr().out)
    assert answer["edited_rules"] == [place]
    assert labels is None or answer["accuracy"]["poqi"] == np.mean(result.labels >= 0)


@pytest.mark.slow
def test_evaluate_begins_with_the_edit_and_has_the_nodes_rewards(tmp_path, monkeypatch, capsys):
    edit(monkeypatch, outcome_from_evidence, "_decide_by_plurality", "+= earned", "+= 3 * earned")
    command = f"evaluate --profile hardened --verbose {write_votes(tmp_path, [0, 1, 2])}"
    assert main(command.split()) == 0
    text = capsys.readouterr().out
    assert text.startswith("the rules in poqi_core are edited (protocols/outcome_from_evidence.py")
    rewards = text.partition("\nrewards: ")[2].splitlines()[1:5]
    assert [line.split()[-1] for line in rewards] == ["7", "7", "7", "4"]
    assert "messages: 126" in text  # For each sample, 3 + 3 to and from the leader, and 3 * 12.


@pytest.mark.slow
def test_nodes_that_differ_have_no_agreed_label_but_each_an_accuracy(tmp_path, monkeypatch, capsys):
    edit(monkeypatch, hardened, "_decide", SETTLE, f"{SETTLE[:-1]}[node.id % 2 :])")
    result = poqi.agree(VOTES)
    assert (result.labels.tolist(), result.disagreements.tolist()) == ([-1, 1, 2], [0])
    assert (
        main(f"evaluate --profile hardened --json {write_votes(tmp_path, [0, 1, 2])}".split()) == 0
    )
    by_node = json.loads(capsys.readouterr().out)["accuracy"]["by_node"]
    assert [node["poqi"] for node in by_node] == [1, 2 / 3, 1, 2 / 3]


@pytest.mark.slow
def test_an_unedited_vote_and_an_old_pickle_name_no_edit() -> None:
    for result in poqi.agree(VOTES), poqi.agree(VOTES, kind="numbers"):
        assert "edited" not in repr(result)
        del vars(result)["edited_rules"]
        assert pickle.loads(pickle.dumps(result)).edited_rules == ()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_unedited_nodes_decide_what_is_counted_on_every_kind_of_table(seed: int) -> None:
    random = np.random.default_rng(seed)
    models = int(random.integers(4, 6))
    scores = random.integers(1, 3, size=(models, 20, 3)) / 10
    table = votes = np.where(random.random((models, 20)) < 0.3, -1, scores.argmax(axis=-1))
    votes[:, 5] = -1
    if seed % 3 == 0:
        model, sample = np.nonzero(votes >= 0)
        table = SparseVotes(sample, model, votes[model, sample], votes.shape)
    gate = Gate(None if seed % 2 else 1, min_support=3 if seed > 8 else 1)
    given = (lambda rows: scores[:, rows]) if seed % 3 == 1 else None
    chosen = Rules(profile="hardened" if seed % 5 else "synchronous", min_support=gate.min_support)
    independent = seed % 4 == 0
    decided, run = decide_by_nodes(table, gate, chosen, given, independent=independent)
    counted = decide(table, gate, scores=given, independent=independent)
    assert decided.labels.tolist() == counted.labels.tolist()
    assert decided.decided_by == counted.decided_by
    assert (run is None) == (independent or gate.faults is None)


@pytest.mark.slow
def test_an_edit_that_reads_scores_gets_them(monkeypatch) -> None:
    unsure, sure = [[0.55, 0.45], [0.9, 0.1]], [[0.02, 0.98], [0.8, 0.2]]
    scores = np.array([unsure] * 3 + [sure] * 2)
    with monkeypatch.context() as patch:
        edit(patch, plurality, "plurality", "count == votes", "count == votes or scores")
        assert poqi.agree(scores).labels.tolist() == [1, 0]
    edit(monkeypatch, plurality, "plurality", "votes < max(1, support)", "scores and votes < 5")
    assert poqi.agree(scores).decided_by == ("undecided", "consensus")


@pytest.mark.slow
def test_scores_do_not_overrule_what_edited_nodes_decide(monkeypatch) -> None:
    edit(monkeypatch, *reading_label(hardened, "1"))
    assert poqi.agree(np.array([[[0.9, 0.1]]] * 4)).labels.tolist() == [1]


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize("option", [{"weights": [1, 1, 2, 2]}, {"known": {2: 2}}], ids=str)
def test_weights_and_known_answers_are_refused_if_the_edit_matters(option, monkeypatch) -> None:
    unedited = poqi.agree(VOTES, **option)
    with monkeypatch.context() as patch:
        edit(patch, *HARMLESS)
        harmless = poqi.agree(VOTES, **option)
    assert harmless.labels.tolist() == unedited.labels.tolist()
    assert harmless.edited_rules
    edit(monkeypatch, *SKIPS_SAMPLE_1)
    with pytest.raises(ValueError, match=f"changes 1 of these 3 answers, but {next(iter(option))}"):
        poqi.agree(VOTES, **option)


@pytest.mark.slow
def test_an_edit_of_another_protocol_is_named_but_not_simulated(monkeypatch) -> None:
    edit(monkeypatch, *reading_label(published, "2"))
    result = poqi.agree(VOTES)
    assert (result.run, result.edited_rules) == (None, ("protocols/published.py:on_sample",))


BOX = {"boxes": [[0, 0, 9, 9]], "labels": ["cat"]}
KINDS = {
    "texts": [["yes"]] * 4,
    "multilabel": [[{"a"}]] * 4,
    "masks": np.ones((4, 1, 2, 2), dtype=int),
    "boxes": [[BOX]] * 4,
}


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_of_answers_follows_an_edit(kind: str, monkeypatch) -> None:
    edit(monkeypatch, hardened, "_decide", SETTLE, "    settle(node, ())")
    result = poqi.agree(KINDS[kind], kind=kind)
    assert (getattr(result, "vote", result).labels == -1).all()
    assert "are edited" in repr(result)
    assert "are edited" in result._repr_html_()


@pytest.mark.slow
def test_numbers_follow_an_edit_of_the_middle_and_refuse_others(monkeypatch) -> None:
    numbers = [[1.0], [2.0], [4.0], [8.0]]
    edit(monkeypatch, median, "middle", "ascending[count // 2]", "ascending[(count - 1) // 2]")
    edit(monkeypatch, *HIGHEST_WINS)
    result = poqi.agree(numbers, kind="numbers")
    assert (result.answers.tolist(), len(result.edited_rules)) == ([2.0], 2)
    assert "are edited" in repr(result)
    edit(monkeypatch, *HARMLESS)
    with pytest.raises(
        ValueError, match=r"edited \(protocols/hardened.py:_leader\), but a vote on"
    ):
        poqi.agree(numbers, kind="numbers")


@pytest.mark.slow
def test_the_classifier_follows_an_edit_and_warns(monkeypatch) -> None:
    models = [(f"m{n}", DummyClassifier(strategy="constant", constant=n % 2)) for n in range(4)]
    classifier = RobustVotingClassifier(models).fit([[0], [1]], [0, 1])
    assert classifier.predict([[0]]).tolist() == [0]
    edit(monkeypatch, *HIGHEST_WINS)
    with pytest.warns(UserWarning, match="are edited"):
        assert classifier.predict([[0]]).tolist() == [1]


@pytest.mark.slow
def test_too_many_voters_are_refused_at_once(monkeypatch) -> None:
    edit(monkeypatch, *HARMLESS)
    with pytest.raises(ValueError, match=f"up to {MOST_NODES} voters, not {MOST_NODES + 1}"):
        poqi.agree({f"m{model}": [0, 1] * 3 for model in range(MOST_NODES + 1)})


@pytest.mark.slow
def test_ballots_that_never_end_leave_the_sample_undecided(monkeypatch) -> None:
    edit(
        monkeypatch,
        hardened,
        "_on_proposal",
        "message.ballot and not",
        "message.sample == 1 or not message.ballot + 1 and",
    )
    result = poqi.agree(VOTES)
    assert (result.labels.tolist(), result.run.interventions) == ([0, -1, 2], (1,))


@pytest.mark.slow
def test_nodes_that_answer_each_other_for_ever_are_stopped(monkeypatch) -> None:
    edit(
        monkeypatch,
        hardened,
        "_on_prepare",
        "    candidate = _prepared(node, message)",
        "    _prepare(node, message.evidence)\n    return None",
    )
    monkeypatch.setattr(hardened, "_count_prepare", lambda *_: None)
    with pytest.raises(ValueError, match="still answer each other"):
        poqi.agree([[0], [0]])


@pytest.mark.slow
def test_the_vote_without_liars_beside_a_certificate_follows_an_edit(monkeypatch) -> None:
    votes = np.array(VOTES)
    outputs = LabelledScores(tuple("abcd"), np.eye(3)[votes], np.array([0, 1, 2]), votes)
    assert AttackScenario(outputs, 1, 1, 1).right_without_liars.tolist() == [True, True, True]
    edit(monkeypatch, *SKIPS_SAMPLE_1)
    assert AttackScenario(outputs, 1, 1, 1).right_without_liars.tolist() == [True, False, True]


@pytest.mark.slow  # Computes certificates.
def test_robustness_simulates_the_nodes_of_an_edited_core(monkeypatch) -> None:
    assert poqi.robustness(VOTES, [0, 1, 2]).rows[0].random_lies == 1
    monkeypatch.setattr(worst_case, "forbidden_step_if_edited", lambda *_: None)
    edit(monkeypatch, *SKIPS_SAMPLE_1)
    assert poqi.robustness(VOTES, [0, 1, 2]).rows[0].random_lies == 2 / 3
