"""A question lists all fields, spelled as a schema needs them, and names the kind of lists."""

import json
import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import models_in, refusal_of, report_on, vote_on

TRUE = [row * row % 3 for row in range(12)]
GRADES = {"ann": TRUE, "bob": [2, *TRUE[1:]], "eve": [*TRUE[:-1], 0]}
IDS = [f"s{row}" for row in range(12)]


def saved(document: object, folder: Path) -> Path:
    (folder / "all.json").write_text(json.dumps(document))
    return folder / "all.json"


def fields_of(given: object) -> list[str]:
    with pytest.raises(ValueError, match="examples") as question:
        vote_on(given)
    return re.findall(r"^  (\S+)", str(question.value), re.M)[1:]


def test_a_list_for_each_model_below_one_key(tmp_path: Path) -> None:
    document = {"about": {"ids": IDS, "seed": 1}, "human": TRUE, "grades": GRADES, "by": [*GRADES]}
    path = saved(document, tmp_path)
    listed = [f"grades/{name}" for name in GRADES]
    assert fields_of(path) == ["about/ids", "about/seed", "human", *listed, "by"]
    for given in path, document:
        result = vote_on(given, answer="grades/{model}", sample="about/ids", truth="human")
        assert (result.nodes, [*result.samples]) == ((*GRADES,), IDS)
        assert [*map(int, result.answers)] == result.truth.tolist() == TRUE
    assert [*map(int, vote_on(path, answer=listed).answers)] == TRUE
    scores = {name: (0.1 + 0.7 * np.eye(3)[own]).tolist() for name, own in GRADES.items()}
    assert vote_on(saved({"p": scores}, tmp_path), scores="p/{model}").labels.tolist() == TRUE
    with pytest.raises(ValueError, match="has 3 cells in by"):
        vote_on(document, answer="grades/{model}", sample="by")


@pytest.mark.slow
def test_fields_of_later_records_and_elements_are_listed(tmp_path: Path) -> None:
    records = [
        {"id": name, "annotations": [{"by": by, "label": own[row]} for by, own in GRADES.items()]}
        for row, name in enumerate(IDS)
    ]
    records[0]["annotations"] = []
    records[5]["annotations"][2]["note"] = records[7]["remark"] = "unsure"
    path = saved(records, tmp_path)
    sample, model, answer, *others = fields_of(path)
    assert (model, others) == ("annotations/*/by", ["annotations/*/note", "remark"])
    result = vote_on(path, sample=sample, model=model, answer=answer)
    assert [*map(str, result.answers)] == [*map(str, [None, *TRUE[1:]])]
    assert vote_on(path, answer=answer).answers.tolist() == result.answers.tolist()
    result = vote_on(path, model="annotations/*[by!=bob]/by", answer="annotations/*[by!=bob]/label")
    assert result.nodes == ("ann", "eve")


@pytest.mark.slow
@pytest.mark.parametrize("tags", [[["a", "b"], ["c"], []] * 4, [[1, 2], [3], [0, 2, 4]] * 4])
def test_lists_of_tags_are_named_as_a_kind(tags: list[list[object]], tmp_path: Path) -> None:
    models = dict.fromkeys(GRADES, tags)
    table = pd.DataFrame({"id": IDS, **models})
    table.to_csv(tmp_path / "all.csv", index=False)
    for given in models, table, tmp_path / "all.csv", saved(table.to_dict("records"), tmp_path):
        with pytest.raises(ValueError, match="kind='multilabel'"):
            vote_on(given)
        assert vote_on(given, kind="multilabel").answers.tolist() == [*map(set, tags)]
    assert "--kind multilabel" in refusal_of(tmp_path / "all.csv")


@pytest.mark.slow
def test_models_are_not_reported_as_classes(tmp_path: Path) -> None:
    random = np.random.default_rng(0)
    true = random.integers(2, size=100)
    shares = {name: (0.05 + 0.35 * true + 0.55 * random.random(100)).round(4) for name in GRADES}
    pd.DataFrame({"target": true, **shares}).to_csv(tmp_path / "all.csv", index=False)
    np.savez(tmp_path / "all.npz", **{name: np.c_[1 - own, own] for name, own in shares.items()})
    for path in tmp_path / "all.csv", tmp_path / "all.npz":
        report = report_on(path)
        assert models_in(report) == [*GRADES]
        assert not report["columns"].keys() & GRADES
