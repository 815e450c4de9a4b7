"""An experiment runs the edited core, with and without liars, and says so."""

import json

import numpy as np
import pytest

import poqi
from poqi.experimenting import certified
from poqi.main import main
from poqi_core.protocols import hardened, published
from tests.checker.helpers.edited_functions import edit

VOTES = np.array([[0, 1, 2], [0, 1, 2], [1, 1, 2], [1, 0, 2]])
TRUTH = [0, 1, 2]
SETTLE = "    settle(node, evidence)"
PLACE = "protocols/hardened.py:_decide"


@pytest.fixture(autouse=True)
def _without_proofs(monkeypatch):
    """Spare the proof of the edited rules, which only the certificates need."""
    monkeypatch.setattr(certified, "PROFILES_TO_CERTIFY", ())


@pytest.mark.slow  # Runs a search.
@pytest.mark.parametrize("liars", [0, 1])
def test_a_profile_and_a_rule_inside_it_miss_what_an_edit_skips(liars, experiment, monkeypatch):
    edit(monkeypatch, hardened, "_decide", SETTLE, f"{SETTLE[:-1]} if state.sample != 2 else ())")
    methods = ["majority", "hardened", poqi.inside("hardened", lambda votes: votes[0])]
    result = experiment(VOTES, TRUTH, kind="votes", methods=methods, liars=liars)
    assert [run.right[2] for (run,) in result.runs.values()] == [4 - liars, 0, 0]
    assert result.edited_rules == (PLACE,)
    assert f"Note: the rules in poqi_core are edited ({PLACE})." in result.notes


@pytest.mark.filterwarnings("error:.*not certified")
def test_an_edit_of_the_paper_gets_a_note_and_no_warning(experiment, monkeypatch):
    monkeypatch.setattr(certified, "PROFILES_TO_CERTIFY", ("paper",))
    edit(monkeypatch, published, "_take_sample", "Clause.SAMPLE", "Clause.MEDIAN")
    result = experiment(VOTES, TRUTH, kind="votes", methods="paper", liars=0)
    assert result.rows[0].certified is None
    assert "paper (edited): edits of the paper get no certificate." in result.notes


@pytest.mark.slow
def test_nodes_that_an_edit_lets_differ_have_each_an_accuracy(experiment, monkeypatch):
    edit(monkeypatch, hardened, "_decide", SETTLE, f"{SETTLE[:-1]}[node.id % 2 :])")
    result = experiment(VOTES, TRUTH, kind="votes", methods="hardened", liars=0)
    ((run,),) = result.runs.values()
    assert (run.by_node, run.differ) == ([1, 2 / 3, 1, 2 / 3], 1 / 3)


@pytest.mark.slow  # Runs a search.
def test_the_json_names_the_edits_only_if_there_are_any(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "votes.csv").write_text("ann,bob,eve,joe,truth\n" + "a,a,b,a,a\nb,b,b,a,b\n" * 2)
    words = (
        "experiment --outputs votes.csv --methods mean --liars 0 --store runs --workers 1 --json"
    )
    assert main(words.split()) == 0
    assert "edited_rules" not in json.loads(capsys.readouterr().out)
    edit(monkeypatch, hardened, "_decide", SETTLE, "    pass")
    assert main(words.split()) == 0
    assert json.loads(capsys.readouterr().out)["edited_rules"] == [PLACE]
