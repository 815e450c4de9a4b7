"""``certify`` with a user's rule: the rows of the command, and the result of the function.

The rows are laid out by :mod:`poqi.certifying.certificate_text`.
"""

import json
import pickle
from itertools import combinations, product
from pathlib import Path

import numpy as np
import pytest

import poqi
from poqi.certifying import rule_certificates
from poqi.main import main
from poqi_ensembles.experiments import enumeration
from tests.soaking import seed_range

RULES = """
import numpy as np

def first_of_three_alike(votes):
    print("a rule may print")
    return np.where((votes == votes[0]).sum(axis=0) >= 3, votes[0], -1)

def last(votes):
    return votes[3]

def learning(votes):
    return np.roll(votes[0], 1)

def by_index(votes):
    return np.eye(2)[votes].sum(axis=0).argmax(axis=-1)

def failing(votes):
    return votes.top
"""


@pytest.fixture
def certify(tmp_path, monkeypatch, capsys):
    """Return a function from options to the status, output and errors of ``poqi certify -f 1``."""
    monkeypatch.chdir(tmp_path)
    Path("rules.py").write_text(RULES)
    rows = "a,a,a,a,a", "b,b,b,b,b", "a,a,a,b,a", "b,b,b,a,a"
    Path("votes.csv").write_text("\n".join(["ann,bob,eve,joe,truth", *rows]))

    def run(options):
        status = main(f"certify -f 1 --outputs votes.csv --workers 1 {options}".split())
        return status, *capsys.readouterr()

    return run


def try_all_evidence(rule, votes, truth, late):
    """Return the labels that one liar of any four can give a sample, but for the true one."""
    labels = set()
    for liar, lie, size in product(range(4), range(-1, 3), range(late + 1)):
        for missing in combinations(set(range(4)) - {liar}, size):
            evidence = votes.copy()
            evidence[liar] = lie
            evidence[list(missing)] = -1
            labels.add(int(rule(evidence)))
    return labels - {truth}


@pytest.mark.slow
@pytest.mark.parametrize(("profile", "late"), [("hardened", 1), ("synchronous", 0)])
@pytest.mark.parametrize("seed", seed_range(ci=1, soak=50))
def test_the_certificate_for_any_liar_is_that_of_a_plain_loop(profile, late, seed):
    random = np.random.default_rng(seed)
    truth = np.arange(24) % 3
    votes = np.where(random.random((4, 24)) < 0.85, truth, random.integers(3, size=(4, 24)))
    exceptions = random.integers(-1, 3, size=(4,) * 4)
    is_exception = random.random((4,) * 4) < 0.03

    def rule(votes):
        majority = (votes[..., np.newaxis] == np.arange(3)).sum(axis=0).argmax(axis=-1)
        return np.where(is_exception[*votes], exceptions[*votes], majority)

    result = poqi.certify(votes, truth, rule=rule, profile=profile, kind="votes")
    others = [try_all_evidence(rule, *sample, late) for sample in zip(votes.T, truth, strict=True)]
    assert result.certified.tolist() == [not labels for labels in others]
    assert result.breakable.tolist() == [bool(labels - {-1}) for labels in others]
    assert (result.right_without_liars == (rule(votes) == truth)).all()
    assert result.quorum == (3 if late else None)
    assert f"for the rule rule inside {profile}." in repr(pickle.loads(pickle.dumps(result)))


@pytest.mark.slow
def test_the_command_adds_a_row_for_each_repaired_protocol(certify):
    status, output, errors = certify("--rule rules.py:first_of_three_alike --faulty-nodes 3 --json")
    *usual, hardened, synchronous = json.loads(output)["methods"]
    assert (status, len(usual)) == (0, 5)
    assert "a rule may print" in errors
    assert hardened["method"] == "hardened+first_of_three_alike"
    assert hardened["every_placement"]["certified"] == 0
    assert synchronous["method"] == "synchronous+first_of_three_alike"
    assert synchronous["every_placement"]["certified"] == 0.75


@pytest.mark.slow
def test_only_what_the_rule_gets_right_without_liars_is_spoiled(certify):
    Path("votes.csv").write_text(
        "ann,bob,eve,joe,truth\na,a,a,a,a\nb,b,b,b,b\nb,b,b,a,a\nb,b,b,a,a"
    )
    _, output, _ = certify("--rule rules.py:last --profile synchronous --json")
    shares = {row["method"]: row for row in json.loads(output)["methods"]}
    assert shares["PoQI, synchronous"]["every_placement"]["spoiled"] == 0
    assert shares["synchronous+last"]["every_placement"]["spoiled"] == 1
    assert [row["spoiled"] for row in shares["synchronous+last"]["placements"]] == [0, 0, 0, 1]
    assert "hardened+last" not in shares


@pytest.mark.slow
def test_a_long_name_keeps_the_columns_and_a_remark_names_the_premises(certify):
    _, output, _ = certify("--rule rules.py:first_of_three_alike --profile synchronous")
    table = output.partition("% of samples")[2]
    rows = [line for line in table.splitlines() if line.startswith(("PoQI,", "synchronous+"))]
    assert rows[0].index(".") == rows[1].index(".")
    assert "was only tested" in " ".join(output.split())


@pytest.mark.slow
def test_the_table_fits_80_columns_and_says_which_rows_lose_a_tie(certify, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    _, output, _ = certify("--rule rules.py:first_of_three_alike --profile synchronous --verbose")
    lines = output.splitlines()
    head = next(line for line in lines if line.startswith("% of samples"))
    figures = lines[lines.index("synchronous+first_of_three_alike") + 1]
    assert (len(head), len(figures), len(figures.split())) == (80, 80, 6)
    rows = "synchronous, majority voting and weighted average"
    assert f"the rows of {rows} count a tie as lost" in " ".join(output.split())


@pytest.mark.slow
@pytest.mark.parametrize(("width", "has_own_line"), [(89, True), (90, False)])
def test_a_long_name_stays_in_its_row_if_that_fits(width, has_own_line, certify, monkeypatch):
    monkeypatch.setenv("COLUMNS", str(width))
    _, output, _ = certify("--rule rules.py:first_of_three_alike --profile synchronous")
    *_, row = (line for line in output.splitlines() if line.startswith("synchronous+first"))
    assert len(row) == (len("synchronous+first_of_three_alike") if has_own_line else width)


@pytest.mark.slow
def test_a_rule_that_counts_missing_votes_for_a_class_gets_a_warning(certify):
    status, output, errors = certify("--rule rules.py:by_index --profile synchronous --json")
    (warning,) = [said for said in json.loads(output)["warnings"] if "by_index" in said]
    assert (status, warning in errors) == (0, True)
    assert "missing votes as votes for class 1" in warning


@pytest.mark.slow
def test_a_rule_that_breaks_a_premise_has_no_certificate(certify):
    status, output, _ = certify("--rule rules.py:learning --profile hardened")
    text = " ".join(output.split())
    assert status == 3
    assert "hardened+learning undetermined: the rule does not decide each sample alone" in text
    assert "your rule" not in text
    with pytest.raises(ValueError, match="does not decide each sample alone"):
        poqi.certify("votes.csv", rule="rules.py:learning")


@pytest.mark.parametrize(("liars", "status"), [("--faulty-nodes 0", 0), ("", 3)])
def test_the_limit_counts_all_choices_of_liars(liars, status, certify, monkeypatch):
    monkeypatch.setattr(enumeration, "MOST_CASES", 11)
    assert certify(f"--rule rules.py:last --profile synchronous {liars}")[0] == status


def test_a_rule_has_no_certificate_where_its_profile_has_none(certify):
    status, output, _ = certify("--rule rules.py:last --profile hardened --faulty-nodes 0,1 --json")
    assert status == 3
    assert "more than f" in json.loads(output)["methods"][-1]["undetermined"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--rule rules.py", "--rule must be a function of the votes"),
        ("--rule missing.py:last", "there is no Python file missing.py"),
        ("--rule rules.py:np", "rules.py has no function or class np"),
        ("--rule rules.py:failing", "the rule failing raised AttributeError"),
        ("--rule rules.py:last --profile paper", "cannot run inside 'paper'"),
        ("--rule rules.py:last --witness 0", "attack yours with poqi experiment"),
    ],
)
def test_a_rule_that_cannot_be_used_is_refused(options, message, certify):
    status, output, errors = certify(options)
    assert (status, output) == (2, "")
    assert message in " ".join(errors.split())


def test_a_function_gives_the_rule_its_name():
    assert rule_certificates.load_rule(try_all_evidence) == ("try_all_evidence", try_all_evidence)
