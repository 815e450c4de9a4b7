"""Each saved table and figure, and the JSON, says what has made it."""

import csv
import io
import json
import pickle
from dataclasses import fields, replace
from html import unescape
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.evaluating.source import AnswerSource, ModelsToAsk
from poqi.experimenting.provenance import list_options
from poqi.experimenting.request import ExperimentRequest
from poqi.main import main
from poqi_common.file_kinds import NO_KIND, kind_of
from poqi_common.result_files import is_result
from poqi_core.protocols import hardened
from tests.checker.helpers.edited_functions import edit

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")  # The models are made up.

READERS = {
    "csv": pd.read_csv,
    "tsv": lambda file: pd.read_csv(file, sep="\t"),
    "json": pd.read_json,
    "jsonl": lambda file: pd.read_json(file, lines=True),
    "parquet": pd.read_parquet,
}
FILES = [f"out.{ending}" for ending in (*READERS, "md", "tex", "svg", "pdf", "png")]


def options_of(**given) -> dict:
    request = ExperimentRequest(**given)
    return list_options(request, request.load_design())


@pytest.mark.slow  # Draws pictures.
def test_every_format_says_what_made_it_and_replaces_one_that_does_not(
    drawn, tmp_path, monkeypatch, capsys
) -> None:
    monkeypatch.chdir(tmp_path)
    scores, truth = drawn()
    np.save("outputs.npy", scores)
    np.save("labels.npy", truth)
    options = {"methods": ["majority", "mean"], "attacks": "random", "liars": 1, "samples": 29}
    found = poqi.experiment("outputs.npy", Path("labels.npy"), workers=1, **options)
    made = found.provenance
    kinds = {}
    for name in FILES:  # As earlier releases wrote them.
        replace(found, provenance=None).save(name)
        kinds[name] = kind_of(io.BytesIO(Path(name).read_bytes()))
    asked = "experiment --outputs outputs.npy --labels labels.npy --methods majority mean --json"
    asked += " --attacks random --liars 1 --samples 29 --store runs --workers 1"
    assert main([*asked.split(), "--save", *FILES]) == 0
    assert json.loads(capsys.readouterr().out)["provenance"] == made._asdict()
    assert (made.poqi_version, made.options["samples"]) == (poqi.__version__, 29)
    for file in map(Path, FILES):
        content = file.read_bytes()
        if read := READERS.get(file.suffix[1:]):
            frame = read(file)
            assert [*frame] == [*found.to_frame(), *made._fields]
            assert [*map(json.loads, frame["options"])] == [made.options] * 2
            assert {*frame["data_digest"], *frame["poqi_version"]} == {*made[::2]}
        else:
            text = content.decode("latin-1")
            stated = made.poqi_version, made.data_digest, json.dumps(made.options)
            assert [part for part in stated if part not in unescape(text)] == [], file
        assert is_result(file)
        assert kind_of(io.BytesIO(content)) == kinds[file.name] != NO_KIND


def test_a_column_of_the_users_is_not_taken_for_the_options(experiment, tmp_path) -> None:
    found = experiment()
    found.to_frame().assign(options="mine").to_csv(file := tmp_path / "table.csv", index=False)
    with pytest.raises(OSError, match="options"):
        found.save(file)


@pytest.mark.slow
def test_the_digest_follows_the_answers_and_the_truth_and_nothing_else(experiment, drawn) -> None:
    def digest(*table, **options) -> str:
        return experiment(*table, liars=0, **options).provenance.data_digest

    random = np.random.default_rng(0)
    scores, truth = drawn()
    votes = scores.argmax(axis=-1)
    digests = [digest(scores, truth), digest(votes, truth, kind="votes")]
    assert digest(dict(zip("abcd", scores, strict=True)), [*truth], methods="mean") == digests[0]
    for model, sample in enumerate(random.permutation(30)[:4]):
        other, lie, wrong = scores.copy(), votes.copy(), truth.copy()
        other[model, sample] = 0.999 * other[model, sample] + 0.001 / 3
        lie[model, sample] = (lie[model, sample] + 1) % 3
        wrong[sample] = (wrong[sample] + 1) % 3
        digests += digest(other, truth), digest(lie, truth, kind="votes"), digest(scores, wrong)
    assert len({*digests}) == len(digests)


def test_each_field_of_a_request_that_can_change_a_figure_changes_the_options() -> None:
    values = {
        "source": AnswerSource(exclude=()),
        "methods": (poqi.inside("hardened", np.median),),
        "attacks": ("colluding",),
        "liars": (("vgg11", np.int64(2)),),
        "faults": 0,
        "seeds": 3,
        "vary": ("order",),
        "sizes": (4, 7),
        "simulate": True,
        "costs": True,
    }
    without_effect = {"store": Path("runs"), "workers": 3}
    assert {*values, *without_effect, "unchanged"} == {
        one.name for one in fields(ExperimentRequest)
    }
    usual = options_of(seeds=2)
    assert options_of(seeds=2, **without_effect) == usual
    for name, value in values.items():
        assert json.dumps(options_of(**{"seeds": 2, name: value})) != json.dumps(usual), name
    assert "unchanged" in options_of(methods=("unchanged:paper",))


def test_the_options_have_no_secret_and_stay_short() -> None:
    models = ModelsToAsk(names=("chat:m@https://ann:secret@host/v1?token=secret",))
    source = AnswerSource(models=models, inputs=(Path("in"),), classes=tuple(range(30_000)))
    text = json.dumps(options_of(source=source))
    assert ("host/v1" in text, "secret" in text, len(text) < 1000) == (True, False, True)


@pytest.mark.slow
def test_two_edits_at_one_place_have_two_digests(experiment, monkeypatch, tmp_path) -> None:
    results = [experiment(liars=0)]
    for new in "    node.send(proof)\n" * 2, "":
        with monkeypatch.context() as patch:
            edit(patch, hardened, "_decide", "    node.send(proof)\n", new)
            results.append(experiment(liars=0))
    digests = []
    for result in results:  # A result keeps what has made it, whatever saves it.
        pickle.loads(pickle.dumps(result)).save(file := tmp_path / "table.csv")
        (row,) = csv.DictReader(file.read_text("utf-8").splitlines())
        digests.append(row["rules_digest"])
    assert (digests[0], len({*digests})) == ("", 3)
