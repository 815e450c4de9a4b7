"""Warnings name true labels that vote, decisions that do not, and a dict that is turned round."""

import json
import re
from ast import literal_eval

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    offered_for,
    offers_in,
    vote_and_warnings,
    vote_on,
)

RANDOM = np.random.default_rng(0)
TRUTH = (RANDOM.random(200) < 0.3).astype(int)
WORDS = np.array(["ham", "spam"])
CHANCES = {
    name: (1 / (1 + np.exp(2 - 2 * TRUTH + RANDOM.normal(0, 0.9, 200)))).round(2)
    for name in ("forest", "linear", "svm")
}
VOTES = {name: WORDS[(chance > 0.25).astype(int)] for name, chance in CHANCES.items()}


def given_as(columns, layout, folder):
    """Return the votes of each model in one of the ways in which users have them."""
    wide = pd.DataFrame(columns).rename_axis("id").reset_index()
    if layout == "file":
        wide.to_csv(folder / "votes.csv", index=False)
        return folder / "votes.csv"
    long = wide.melt("id", var_name="model", value_name="answer")
    return {"lists": columns, "columns": wide, "rows": long}[layout]


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("layout", ["lists", "columns", "rows", "file"])
@pytest.mark.parametrize("name", ["actual_label", "trueSentiment", "y_gold", "gt label", "gt2"])
def test_a_voter_that_is_called_like_the_truth_is_named(layout, name, tmp_path):
    given = given_as({name: WORDS[TRUTH], **VOTES}, layout, tmp_path)
    assert doubt_about(given).startswith(f"{name} votes as a model; if it has the true labels")
    confirmed = vote_on(given, answer=[name, *VOTES]) if layout == "lists" else as_guessed(given)
    assert name in confirmed.nodes


@pytest.mark.slow
def test_that_warning_ends_once_the_user_has_chosen():
    table = pd.DataFrame({"actual_label": WORDS[TRUTH], **VOTES})
    vote, warnings = vote_and_warnings(table, truth="actual_label")
    assert (len(vote.nodes), warnings) == (3, [])
    vote, warnings = vote_and_warnings(table, answer=[*table])
    assert (len(vote.nodes), warnings) == (4, [])


@pytest.mark.parametrize("names", [["goldfish", "gtr", "truest"], ["true_a", "true_b", "true_c"]])
def test_other_words_and_a_word_of_all_voters_get_no_warning(names):
    assert vote_and_warnings(dict(zip(names, VOTES.values(), strict=True)))[1] == []


def with_decisions(layout, field, limit, values, folder):
    """Return tables in which each model has a probability, and its decision at ``limit``."""
    tables = {
        name: pd.DataFrame(
            {"id": range(200), "label": values[TRUTH], "prob": chance}
            | {field: values[(chance >= limit).astype(int)]}
        )
        for name, chance in CHANCES.items()
    }
    if layout == "files":
        for seed, (name, table) in enumerate(tables.items()):
            table.sample(frac=1, random_state=seed).to_csv(folder / f"{name}.csv", index=False)
        return folder
    if layout == "rows":
        parts = (table.assign(model=name) for name, table in tables.items())
        return pd.concat(parts, ignore_index=True)
    if layout == "columns":
        parts = (table[["prob", field]].add_prefix(f"{name}_") for name, table in tables.items())
        return pd.concat(parts, axis=1)
    return tables


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("layout", ["files", "frames", "rows", "columns"])
@pytest.mark.parametrize(
    ("field", "values"),
    [("y_pred", np.arange(2)), ("decision", WORDS), ("predicted", np.array([False, True]))],
)
@pytest.mark.parametrize("limit", [0.2, 0.5])
def test_a_decision_that_differs_from_its_probability_is_named(
    layout, field, values, limit, tmp_path
):
    given = with_decisions(layout, field, limit, values, tmp_path)
    offers = offers_in(doubt_about(given))
    vote = vote_on(given, schema=next(iter(offers.values()), None))
    assert len(vote.nodes) == 3
    assert not offers or limit != 0.5
    if limit != 0.5:  # A probability of exactly 0.5 is no vote.
        decided = sum((chance >= limit).sum() for chance in CHANCES.values())
        classes = np.array(vote.classes or [0, 1]).astype(str)
        assert (classes[vote.predictions] == str(values[1])).sum() == decided


@pytest.mark.slow
def test_the_advice_lets_the_decisions_vote(tmp_path):
    folder = with_decisions("files", "y_pred", 0.2, np.arange(2), tmp_path)
    vote, warnings = vote_and_warnings(folder, schema=offered_for(folder, "decisions")[0])
    assert vote.answers.tolist() == vote_on(folder, answer="y_pred", sample="id").answers.tolist()
    assert warnings == []
    assert vote.predictions.sum() == sum((chance >= 0.2).sum() for chance in CHANCES.values())
    assert vote_and_warnings(folder, scores="prob", sample="id")[1] == []


def by_sample(count, answer_of):
    return {f"q{row}": {name: answer_of(name, row) for name in VOTES} for row in range(count)}


@pytest.mark.parametrize(
    ("kind", "answer_of"),
    [
        (None, lambda name, row: str(VOTES[name][row])),
        (None, lambda name, row: [1 - CHANCES[name][row], CHANCES[name][row]]),
        ("numbers", lambda name, row: 9 * CHANCES[name][row]),
        ("multilabel", lambda name, row: {"mail", str(VOTES[name][row])}),
    ],
    ids=["votes", "scores", "numbers", "tags"],
)
@pytest.mark.slow
def test_a_dict_by_sample_gets_the_schema_that_turns_it(kind, answer_of):
    given = by_sample(61, answer_of)
    doubt = doubt_about(given, kind=kind)
    assert "61 models, such as q0, and 3 samples" in doubt
    offers = map(literal_eval, re.findall(r"schema=(\{.*?\})(?:;|$)", doubt, re.M))
    confirming, turning = sorted(offers, key=lambda one: "{sample}/" in str(one))
    assert len(vote_on(given, kind=kind, schema=confirming).nodes) == 61
    vote, warnings = vote_and_warnings(given, kind=kind, schema=turning)
    assert (vote.nodes, len(vote.answers), warnings) == ((*VOTES,), 61, [])


@pytest.mark.slow
def test_a_dict_of_dicts_is_doubted_above_twenty_models_a_sample(tmp_path):
    def is_doubted(given):
        return "outer keys" in doubt_about(given, kind="numbers")

    given = by_sample(61, lambda name, row: 9 * CHANCES[name][row])
    (tmp_path / "votes.json").write_text(json.dumps(given))
    assert is_doubted(tmp_path / "votes.json")
    del given["q0"]
    assert not is_doubted(given)
