"""Data that is turned round, very wide, or among many files leaves the user a way out."""

from ast import literal_eval

import numpy as np
import pandas as pd
import pytest

from poqi_ensembles.guessing import groups
from tests.ensembles.helpers.read_files import (
    doubt_about,
    refusal_of,
    report_on,
    screen_of,
    vote_and_warnings,
)

TURNED = pd.DataFrame(
    {f"x{n}": ["cat", "dog"] if n % 7 else ["dog", "dog"] for n in range(41)},
    pd.Index(["ann", "bob"], name="id"),
)


@pytest.mark.slow
@pytest.mark.parametrize("layout", ["frame", "table", "files", "frames"])
def test_far_more_models_than_samples_get_the_advice_that_turns_them(layout, tmp_path):
    TURNED.to_csv(tmp_path / "all.csv")
    (tmp_path / "each").mkdir()
    frames = {name: votes.rename("answer").reset_index() for name, votes in TURNED.items()}
    for name, frame in frames.items():
        frame.to_csv(tmp_path / "each" / f"{name}.csv", index=False)
    files = {"table": tmp_path / "all.csv", "files": tmp_path / "each"}
    given = {"frame": TURNED, "frames": frames, **files}[layout]
    doubt = doubt_about(given)
    assert "41 models, such as x0, and 2 samples" in doubt
    if layout == "frames":
        assert "if its keys are the samples" in doubt
        return
    assert f"if each {'file' if layout == 'files' else 'column'} is a sample" in doubt
    vote, _ = vote_and_warnings(
        given, schema=literal_eval(doubt.splitlines()[0].split("schema=")[-1])
    )
    assert vote.nodes == ("ann", "bob")
    assert len(vote.answers) == 41


@pytest.mark.slow
def test_a_dict_of_lists_is_doubted_but_not_an_array_or_a_single_question():
    assert "if its keys are the samples" in doubt_about(TURNED.to_dict("list"))
    assert not doubt_about(TURNED.to_numpy().T)
    assert not doubt_about(TURNED.iloc[0].to_dict())


@pytest.mark.slow
def test_models_that_a_column_or_the_user_names_are_not_doubted(tmp_path):
    assert not doubt_about(TURNED.reset_index().melt("id", var_name="model", value_name="answer"))
    assert not doubt_about(TURNED, schema={"answer": "{model}"})
    TURNED.to_csv(tmp_path / "all.csv")
    assert "is read as" not in screen_of(tmp_path / "all.csv", "--models-in", "columns")


@pytest.mark.slow
def test_samples_are_counted_before_the_cut(tmp_path):
    TURNED.iloc[:, :40].to_json(tmp_path / "all.json")
    assert "is read as" not in screen_of(tmp_path / "all.json", "--samples", 1)


@pytest.mark.slow
def test_a_question_with_several_offers_has_the_template_too(tmp_path):
    random = np.random.default_rng(0)
    for name in "ann", "bob", "eve":
        votes = np.where(random.random((3, 40)) < 0.8, np.arange(40) % 3, 0)
        table = pd.DataFrame(np.array([*"xyz"])[votes.T], columns=["first", "second", "third"])
        table.to_csv(tmp_path / f"{name}.csv", index=False)
    offers, _, template = refusal_of(tmp_path).partition("Fill in this schema")
    assert offers.count("# if ") > 1
    assert 'answer = "?"' in template
    assert "on one line" not in template


@pytest.mark.slow
@pytest.mark.parametrize(("labels", "models"), [(200, 3), (501, 2)])
def test_labels_on_one_line_get_a_working_hint_without_a_long_search(
    labels, models, tmp_path, monkeypatch
):
    sums, constant_sum = [], groups.constant_sum
    monkeypatch.setattr(groups, "constant_sum", lambda rows: sums.append(1) or constant_sum(rows))
    for model in range(models):
        votes = np.random.default_rng(model).integers(10, size=labels)
        (tmp_path / f"m{model}.csv").write_text(",".join(map(str, votes)))
    assert 'on one line, let answer be "{sample}"' in refusal_of(tmp_path)
    assert 0 < len(sums) < labels
    assert report_on(tmp_path, "--schema", "answer={sample}")["samples"] == labels


@pytest.mark.slow
@pytest.mark.parametrize(("labels", "has_offers"), [(40, True), (501, False)])
def test_no_readings_are_tried_for_a_long_line(labels, has_offers, tmp_path):
    for model in range(3):
        votes = np.random.default_rng(model).integers(3, size=labels)
        (tmp_path / f"m{model}.csv").write_text(",".join(map(str, votes)))
    assert ("Choose a schema" in refusal_of(tmp_path, "--kind", "votes")) == has_offers


@pytest.mark.slow
def test_a_list_of_unused_files_names_five(tmp_path):
    for number in range(7):
        np.save(tmp_path / f"m{number}.npy", [0, 1, 1])
        (tmp_path / f"n{number}.md").touch()
        (tmp_path / f"p{number}.pkl").touch()
    screen = screen_of(tmp_path)
    assert "n4.md and 2 more" in screen
    assert "p4.pkl and 9 more" in screen
    assert "p5.pkl" not in screen
    verbose = screen_of(tmp_path, "--verbose")
    assert verbose.count("p6.pkl") == 2
    assert verbose.count("n6.md") == 2
    assert len(report_on(tmp_path)["input"]["files_not_used"]) == 14


@pytest.mark.parametrize(
    ("total", "rows", "is_group"), [(1, 2, True), (9, 4, False), (9, 5, True), (9, 8, True)]
)
def test_adjacent_counts_are_a_group_once_their_sum_cannot_be_chance(total, rows, is_group):
    counts = np.arange(rows, dtype=float)
    table = np.column_stack([counts, total - counts, 100 + 50 * counts])
    found = groups.groupings(("cat", "dog", "weight"), (), table, 0, is_alone=False)
    assert any(one.groups == (("cat", "dog"),) for one in found) == is_group


@pytest.mark.slow
@pytest.mark.parametrize(
    ("layout", "advice"),
    [
        ("votes in columns", "if each column is a sample"),
        ("named votes in files", "if each file is a sample"),
        ("votes in files", "in a file of its own"),
        ("scores in columns", "in a file of its own"),
        ("two layouts", "in a file of its own"),
        ("listed columns", "in a file of its own"),
    ],
)
def test_a_turned_schema_is_advised_only_if_it_can_name_the_models(layout, advice, tmp_path):
    scores = pd.DataFrame({"cat": [0.8, 0.3], "dog": [0.2, 0.7]}, TURNED.index)
    if layout == "votes in columns":
        TURNED.to_csv(tmp_path / "all.csv", index=False)
    elif layout == "scores in columns":
        np.savez(tmp_path / "all.npz", **dict.fromkeys(TURNED, scores.to_numpy()))
    elif layout == "listed columns":
        others = {f"n{number}": [number + 0.5, number + 0.25] for number in range(45)}
        TURNED.assign(**others).to_csv(tmp_path / "all.csv")
    else:
        for name, votes in TURNED.items():
            has_votes = layout != "two layouts" or name != "x9"
            table = votes.rename("answer") if has_votes else scores
            table.to_csv(tmp_path / f"{name}.csv", index=layout != "votes in files")
    assert advice in doubt_about(tmp_path)
