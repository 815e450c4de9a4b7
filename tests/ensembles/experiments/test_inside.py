"""A user's rule of votes inside a protocol: what it gets, its attack, and its certificate."""

import json
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.experimenting import certified
from poqi.experimenting.request import ExperimentRequest, split_profile
from poqi.main import main
from poqi_ensembles.experiments import adaptive, enumeration
from tests.soaking import seed_range

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

VOTES = np.array([[0, 1, 2, 1], [0, 1, 2, 1], [0, 1, 1, 2], [2, 1, 2, 0]])
TRUTH = [0, 1, 2, 1]


def count(votes):
    return (votes[..., np.newaxis] == np.arange(3)).sum(axis=0)


def plurality(votes):
    """The rule of the profiles for f=1, but without a label in a tie."""
    second, first = np.sort(count(votes))[:, -2:].T
    return np.where((first > 1) & (first > second), count(votes).argmax(axis=-1), -1)


def learning(votes):
    return votes[(votes == plurality(votes)).sum(axis=1).argmax()]


@pytest.fixture
def run(experiment):
    return lambda votes=VOTES, truth=TRUTH, **options: experiment(
        votes, truth, kind="votes", **options
    )


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["hardened", "synchronous"])
def test_the_plurality_inside_has_the_certificate_of_the_profile(profile, run):
    result = run(methods=[profile, poqi.inside(profile, plurality)], liars=[0, 1])
    assert result.rows[1].method == f"{profile}+plurality"
    bounds = [row.certified for row in result.rows]
    assert bounds[::2] == bounds[1::2]
    assert bounds[::2] == {"hardened": [0.75, 0.5], "synchronous": [1, 0.5]}[profile]


@pytest.mark.slow  # Runs experiments.
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=100))
def test_inside_synchronous_attack_and_certificate_meet(seed, run):
    random = np.random.default_rng(seed)
    truth = random.integers(3, size=12)
    votes = np.where(random.random((5, 12)) < 0.85, truth, random.integers(3, size=(5, 12)))
    exceptions = random.integers(-1, 3, size=(4,) * 5)
    is_exception = random.random((4,) * 5) < 0.05

    def rule(votes):
        return np.where(is_exception[*votes], exceptions[*votes], count(votes).argmax(axis=-1))

    method = poqi.inside("synchronous", rule)
    rows = run(votes, truth, methods=method, liars=[0, [1], [0, 3]], faults=2).rows
    assert [row.accuracy for row in rows] == [row.certified for row in rows]


@pytest.mark.slow
@pytest.mark.parametrize("has_certificate", [True, False])
def test_each_adaptive_liar_signs_its_own_label_or_none(has_certificate, run, monkeypatch):
    monkeypatch.setattr(enumeration, "MOST_CASES", 16 if has_certificate else 15)

    def with_a_trigger(votes):
        return np.where((votes[3] == -1) & (votes[4] == 2) & (votes[0] == 1), 0, votes[0])

    method = poqi.inside("synchronous", with_a_trigger)
    result = run(np.tile(TRUTH, (5, 1)), methods=method, liars=2, faults=2)
    ((measured,),) = result.runs.values()
    assert measured.right.tolist() == [3, 0, 3, 0]
    assert (result.rows[0].certified is not None) == has_certificate


@pytest.mark.slow
@pytest.mark.parametrize("most", [4, 3])
def test_with_too_many_lies_all_sign_the_same_and_a_note_says_so(most, run, monkeypatch):
    monkeypatch.setattr(enumeration, "MOST_CASES", 1)
    monkeypatch.setattr(adaptive, "MOST_COMBINATIONS", most)
    method = poqi.inside("hardened", lambda votes: np.where(votes[3] == -1, -1, votes[0]))
    result = run(methods={"mine": method})
    assert result.rows[0].accuracy == 0
    assert any("mine: there are too many lies" in note for note in result.notes) == (most == 3)
    assert any("mine has no certificate for 1 liar: a sample has" in n for n in result.notes)


@pytest.mark.slow
def test_a_rule_gets_real_class_numbers_among_many_classes(run):
    seen = []

    def trusting(votes):
        seen.append(votes)
        return np.where(votes[3] == 119, 0, votes[0])

    votes = VOTES + 100
    method = poqi.inside("synchronous", trusting)
    options = {"classes": range(120), "attacks": ["adaptive", "colluding"], "liars": [0, 1]}
    rows = run(votes, votes[0], methods=method, **options).rows
    assert [(row.accuracy, row.certified) for row in rows] == [(1, 1), (0, 0), (1, 1), (1, 0)]
    assert (seen[0] == votes).all()


class Split(poqi.Attack):
    def show(self, view):
        return np.eye(3)[np.newaxis, [0, 1, 2, 0]].repeat(len(self.faulty), axis=0)


@pytest.mark.slow
@pytest.mark.parametrize(("profile", "has_vote"), [("hardened", 1), ("synchronous", 0)])
def test_all_nodes_have_one_vote_of_a_liar_who_equivocates_or_none(profile, has_vote, run):
    method = poqi.inside(profile, lambda votes: np.where(votes[3] >= 0, votes[0], -1))
    (row,) = run(methods=method, attacks=Split).rows
    assert (row.accuracy, row.differ) == (has_vote, 0)


@pytest.mark.slow
def test_a_note_says_that_the_premises_of_a_certified_rule_are_only_tested(run):
    methods = ["majority", poqi.inside("synchronous", plurality), poqi.inside("hardened", learning)]
    (note,) = [note for note in run(methods=methods, liars=0).notes if "only tested" in note]
    assert note.startswith("The certificates of synchronous+plurality are about the rule applied")
    assert "only tested" not in str(run(methods="majority", liars=0))


@pytest.mark.slow
def test_a_learning_rule_runs_without_a_certificate_and_notes_say_why(run):
    result = run(methods=["majority", poqi.inside("hardened", learning)], liars=[0, 1])
    assert [row.certified for row in result.rows][1::2] == [None, None]
    assert result.rows[1].accuracy == 1
    no_certificate, about_adaptive = result.caveats
    assert no_certificate.startswith("hardened+learning has no certificate for 0 or 1 liar: the")
    assert about_adaptive.startswith("hardened+learning: adaptive attacks each sample alone,")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("profile", "options", "reason"),
    [
        ("hardened", {"liars": 2}, "for 2 liars: 2 nodes are faulty, more than f = 1"),
        ("hardened", {"faults": 2}, "N >= 3f+1"),
        ("synchronous", {"faults": 2}, "N >= 2f+1"),
        ("hardened,lock=none", {}, "changed readings"),
    ],
)
def test_a_rule_has_no_certificate_where_its_protocol_has_none(profile, options, reason, run):
    result = run(methods=poqi.inside(profile, plurality), **options)
    assert result.rows[0].certified is None
    assert reason in result.caveats[0]


@pytest.mark.slow
def test_an_edited_core_whose_profile_has_only_estimates_certifies_no_rule(run, monkeypatch):
    monkeypatch.setattr("poqi.certifying.certificates.why_estimated", lambda *_: "it is untested")
    result = run(methods=poqi.inside("hardened", plurality))
    assert result.rows[0].certified is None
    assert result.caveats == ("hardened+plurality has no certificate for 1 liar: it is untested.",)


@pytest.mark.slow
def test_a_run_that_refutes_a_certificate_withdraws_it(run):
    def against_one_table(votes):
        is_attacked = votes.shape == (4, 4) and (votes[3] == [2, 2, 2, 2]).all()
        return np.full(4, -1) if is_attacked else votes[0]

    def twos(scores, liars):
        return np.eye(3)[np.full((1, 4), 2)]

    result = run(methods=poqi.inside("synchronous", against_one_table), attacks=twos)
    assert (result.rows[0].accuracy, result.rows[0].certified) == (0, None)
    assert "under twos it misses a sample" in result.caveats[0]


def test_ctrl_c_in_a_certificate_keeps_the_accuracies(run, monkeypatch):
    def interrupted(*_, **__):
        raise KeyboardInterrupt

    monkeypatch.setattr(certified, "certify_profile", interrupted)
    with pytest.warns(UserWarning, match="interrupted while certifying"):
        rows = run(methods=["majority", "hardened"], liars=0).rows
    assert [(row.accuracy, row.certified) for row in rows] == [(1, 1), (1, None)]


@pytest.mark.parametrize(
    ("rule", "message"),
    [
        (lambda votes: votes.top, "raised AttributeError"),
        (lambda votes: votes.fill(0), "changes its input; let it work on votes.copy"),
        (lambda votes: votes[0] + 1, "returns the label 3 for sample 2; .* or -1 for none"),
        (lambda votes: votes, r"returns the shape \(4, 4\)"),
    ],
)
def test_an_error_names_the_rule(rule, message, run):
    with pytest.raises(ValueError, match=f"^the method mine {message}"):
        run(methods={"mine": poqi.inside("hardened", rule)})


@pytest.mark.parametrize(
    ("profile", "rule", "message"),
    [
        ("paper", max, "cannot run inside 'paper'"),
        (max, "hardened", "cannot run inside <built-in"),
        ("hardened", "majority", "must be a function of the votes"),
        ("hardened,agree_on=label", max, "nodes agree on no votes"),
        ("hardened,quorum=all", max, "reading quorum cannot be"),
    ],
)
def test_what_cannot_run_inside_is_refused(profile, rule, message):
    with pytest.raises(ValueError, match=message):
        ExperimentRequest(methods=(poqi.inside(profile, rule),))


@pytest.mark.parametrize(
    ("file", "parts"),
    [
        ("hardened+a+b.py", ("hardened", "a+b.py")),
        ("hardened,quorum=2f+1+a+b.py", ("hardened,quorum=2f+1", "a+b.py")),
        ("paper+mine.py", (None, "paper+mine.py")),
        ("hardened+missing.py", ("hardened", "missing.py")),
        ("c++.py", (None, "c++.py")),
    ],
)
def test_a_plus_sign_ends_the_profile_unless_a_file_has_it(file, parts, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in "a+b.py", "paper+mine.py", "mine.py":
        Path(name).touch()
    assert split_profile(file) == parts


@pytest.mark.slow
def test_the_command_takes_a_rule_in_a_file(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("my,rules.py").write_text("def first(votes):\n    return votes[0]")
    Path("votes.csv").write_text("ann,bob,eve,joe,truth\n" + "a,a,b,a,a\nb,b,b,a,b\n" * 2)
    words = "--outputs votes.csv --attacks adaptive --liars 1 --store runs --workers 1 --json"
    methods = "hardened+my,rules.py:first", "synchronous+my,rules.py:first"
    assert main(["experiment", *words.split(), "--methods", *methods]) == 0
    printed = json.loads(capsys.readouterr().out)
    assert [(row["method"], row["accuracy"], row["certified"]) for row in printed["rows"]] == [
        ("hardened+first", 1, 0),
        ("synchronous+first", 1, 1),
    ]
    assert printed["notes"][-1].startswith("hardened+first: late messages")
    assert not Path("runs").exists()


@pytest.mark.slow
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=100))
def test_a_majority_has_one_certificate_built_in_or_written_by_hand(seed, run):
    random = np.random.default_rng(seed)
    votes = random.integers(-1, 3, size=(5, 40))
    votes[1] = truth = np.arange(40) % 3
    by_hand = poqi.inside("synchronous", lambda votes: count(votes).argmax(axis=-1))
    options = {"liars": [0, 1, [0, 3]], "faults": 2, "schema": {"missing": -1}}
    rows = run(votes, truth, methods=["majority", by_hand], **options).rows
    assert [row.certified for row in rows[::2]] == [row.certified for row in rows[1::2]]
    assert [row.certified for row in rows] == [row.accuracy for row in rows]


@pytest.mark.slow
def test_nodes_that_draw_lots_differ_although_they_agree_on_the_votes(run):
    random = np.random.default_rng(0)
    lots = poqi.inside("hardened", lambda votes: random.integers(3, size=votes.shape[1]))
    (row,) = run(methods=lots, liars=0).rows
    assert row.differ > 0
    assert row.certified is None
