"""Every method ``save`` replaces its own file, another only if told to, and never an input."""

import pickle
from inspect import signature
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

import poqi

pytestmark = pytest.mark.slow  # Runs whole votes.

TRUTH = ["cat", "dog", "cat"]
VOTES = {"ann": TRUTH, "bob": TRUTH, "eve": TRUTH, "joe": ["cat", "dog", "dog"]}
BOX = {"boxes": np.array([[0, 0, 4, 4.0]]), "labels": np.array([1])}
MASKS = [np.eye(2, dtype=int), np.eye(3, dtype=int)]


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_votes():
    pd.DataFrame(VOTES | {"truth": TRUTH}).to_json("votes.json", orient="records")
    return "votes.json"


def assert_kept(result, name, *, match=None, **how):
    before = Path(name).read_bytes()
    with pytest.raises(FileExistsError, match=match):
        result.save(name, **how)
    assert Path(name).read_bytes() == before


def test_each_public_save_can_be_told_to_overwrite():
    savers = [one for name in poqi.__all__ if hasattr(one := getattr(poqi, name), "save")]
    assert savers
    assert [one for one in savers if "overwrite" not in signature(one.save).parameters] == []


def test_only_the_own_file_of_the_same_kind_is_replaced_unasked():
    evaluation = poqi.evaluate(VOTES, TRUTH, profile="paper")
    witness = poqi.witness(VOTES, TRUTH, sample=2)
    experiment = poqi.experiment(VOTES, TRUTH, methods="median", attacks="adaptive", workers=1)
    for result, endings in (
        (poqi.agree(VOTES), "csv tsv json jsonl parquet npy npz svg html"),
        (poqi.agree([[1.5, 2.0]] * 3, kind="numbers"), "csv json"),
        (poqi.agree(dict.fromkeys("abc", (BOX,)), kind="boxes"), "html"),
        (poqi.agree(dict.fromkeys("abc", MASKS), kind="masks"), "npz html"),
        (poqi.certify(VOTES, TRUTH), "html"),
        (poqi.robustness(VOTES, TRUTH), "html"),
        (evaluation, "csv html"),
        (evaluation.explain(2), "json svg html"),
        (witness, "json svg html"),
        (poqi.Counterexample(witness.trace), "json"),
        (experiment, "csv md tex"),
    ):
        for ending in endings.split():
            (path := Path(f"out.{ending}")).write_text("my thesis")
            assert_kept(result, path, match="overwrite=True")
            result.save(path, overwrite=True)
            result.save(path)
            assert b"my thesis" not in path.read_bytes()
    vote = poqi.agree(VOTES)
    assert_kept(vote, "out.csv", match="experiment")
    vote.save("agreed.csv")
    pd.read_csv("agreed.csv").assign(review="seen").to_csv("agreed.csv", index=False)
    assert_kept(vote, "agreed.csv", match="'review'")


def test_no_result_replaces_the_table_that_it_has_read(monkeypatch):
    table = write_votes()
    evaluation = poqi.evaluate(table, "truth", profile="paper")
    results = [
        poqi.agree(table),
        evaluation,
        evaluation.vote,
        evaluation.explain(2),
        pickle.loads(pickle.dumps(evaluation)),
        poqi.certify(table, "truth").vote,
        poqi.witness(table, "truth", sample=2),
        poqi.experiment(table, "truth", methods="median", attacks="adaptive", workers=1),
    ]
    Path("below").mkdir()
    Path("below/link.json").symlink_to(f"../{table}")
    monkeypatch.chdir("below")
    for result in results:
        for name in f"../{table}", "link.json":
            assert_kept(result, name, overwrite=True)
    poqi.agree(VOTES).save("link.json", overwrite=True)  # This one has not read it.


@pytest.mark.filterwarnings("ignore:agreed.npy is left out")
def test_no_result_replaces_labels_schemas_or_masks():
    Path("outputs").mkdir()
    for name, answers in (VOTES | {"labels": TRUTH}).items():
        np.save(f"outputs/{name}.npy", answers)
    Path("schema.json").write_text('{"answer": "."}')
    for _ in range(2):  # The last result is among the inputs, but is none.
        vote = poqi.agree("outputs")
        vote.save("outputs/agreed.npy")
    for name in "outputs/labels.npy", "outputs/ann.npy":
        assert_kept(vote, name, overwrite=True)
    assert_kept(poqi.agree(VOTES, schema="schema.json"), "schema.json", overwrite=True)
    as_truth = poqi.evaluate(VOTES, Path("outputs/agreed.npy"), classes=["cat", "dog"])
    assert_kept(as_truth.vote, "outputs/agreed.npy")
    for name in "abc":
        Image.fromarray(np.eye(4, dtype=np.uint8)).save(f"{name}.png")
    assert_kept(poqi.agree([*Path().glob("*.png")], kind="masks"), "a.png", overwrite=True)


def test_a_vote_of_asked_models_replaces_neither_their_inputs_nor_their_outputs():
    Path("texts.csv").write_text("text\nant\nelephant\n")
    models = {name: lambda texts: [text[0] for text in texts] for name in "abc"}
    asked = poqi.ask(models, "texts.csv", cache="cache")
    for name in "texts.csv", "cache/a.npz":
        assert_kept(poqi.agree(asked), name, overwrite=True)
