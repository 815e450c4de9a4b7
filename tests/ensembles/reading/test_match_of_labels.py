"""The stated match of the true labels is the real one, and the key ``match`` sets it."""

import re
from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from openpyxl import Workbook

import poqi
from poqi_ensembles.guessing.guess import as_json
from poqi_ensembles.kinds.registry import ANSWER_KINDS
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_runner.errors import DataError
from poqi_runner.voting.rules import Rules
from tests.ensembles.helpers.label_layouts import KINDS, MODELS, TAGS, draw_layout
from tests.ensembles.helpers.read_files import read_past_doubts, refusal_of, report_on, vote_on
from tests.selection import as_slow
from tests.soaking import seed_range

OUTPUTS, GOLD = Path("outputs"), Path("gold.csv")
ROWS = np.arange(30)
MIXED, NAMES = ROWS * 7 % 30, np.array([f"p{row}.jpg" for row in ROWS])
PETS = np.array(["cat", "dog", "fox"])[ROWS**2 % 7 % 3]


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    OUTPUTS.mkdir()


def measure(layout, match=None):
    """Return the JSON's match, the first model's figure, and the warnings about the labels."""
    settings = Schema(kind=layout.kind, match=match)
    reading = read_past_doubts(layout.outputs, ReadRequest(settings=settings, truth=layout.gold))
    comparison = ANSWER_KINDS[reading.kind].compare(reading, Rules())
    if reading.has_classes:
        figure = 100 * comparison.result.accuracy.of_models[0]
    else:
        figure = float(comparison.rows[2][1])
    return as_json(reading)["true_labels"], figure, doubts_of(reading)


def doubts_of(reading):
    return "".join(one for one in reading.answers.warnings if "gold." in one)


def join(layout, fields):
    """Return the number of rows of a plain join by the fields, and the first model's figure."""
    answers, truth = layout.answers, pd.read_csv(fields["path"], dtype={layout.true_key: str})
    if fields["by"] == "position":
        joined = answers.join(truth[[*fields["columns"]]].add_prefix("true "), how="inner")
    else:
        counted = pd.Series(range(len(answers))) + fields["first_id"]
        ids = answers[layout.key] if layout.key and not fields["first_id"] else counted.astype(str)
        labels = truth.set_index([*fields["id_columns"]])[[*fields["columns"]]].add_prefix("true ")
        joined = answers.assign(at=ids).join(labels, on="at", how="inner")
    if joined.empty:
        return 0, None
    true = joined[[f"true {name}" for name in fields["columns"]]].to_numpy()
    given = joined[{"numbers": ["price"], "multilabel": TAGS}.get(layout.kind, ["pred"])].to_numpy()
    figure = abs(given - true).mean() if layout.kind == "numbers" else 100 * (given == true).mean()
    return len(joined), figure


def assert_is_a_join(layout, fields, figure):
    assert (fields["source"], fields["samples"]) == ("file", len(layout.answers))
    assert (fields["matched"], figure) == pytest.approx(join(layout, fields), abs=0.01)


def has_other_ids(layout):
    """Return whether both sides have ids, and not the same row by row."""
    if not (layout.key and layout.true_key):
        return False
    ours, theirs = [*layout.answers[layout.key]], [*layout.truth[layout.true_key]]

    def counts(ids, starts):
        return any(ids == [*map(str, range(start, start + len(ids)))] for start in starts)

    if counts(theirs, (0, 1)) or (layout.key == "index" and counts(ours, (0, 1, 50))):
        return False
    if layout.true_key == "index" and counts(theirs, range(60)):
        return False
    # Nothing tells whole numbers under such a name from ages or ranks.
    return ours != theirs[: len(ours)] and not (layout.true_key == "photo" and theirs[0].isdigit())


def counts_from_1(layout):
    """Return whether the true ids are 1 to n, and the outputs have n rows without ids."""
    size = len(layout.answers)
    has_no_ids = not layout.key or (
        layout.key == "index" and [*layout.answers["index"]] == [*map(str, range(size))]
    )
    return has_no_ids and {*layout.truth[layout.true_key]} == {*map(str, range(1, size + 1))}


def can_key_help(layout):
    """Return whether the rows are as many as the samples, or an id meets."""
    ours, theirs = layout.answers[layout.key], layout.truth[layout.true_key]
    return len(ours) == len(theirs) or not {*ours}.isdisjoint(theirs)


@pytest.mark.slow
def test_a_plain_join_by_the_stated_match_gives_the_figures_and_each_advice_works():
    seen = Counter()
    for seed in seed_range(ci=25, soak=3_000):
        layout = draw_layout(seed, Path(str(seed)))
        try:
            fields, figure, said = measure(layout)
        except DataError as error:
            said = str(error)
        else:
            assert_is_a_join(layout, fields, figure)
            is_doubtful = fields["by"] == "position" and has_other_ids(layout)
            assert "go by position" in said or not is_doubtful, seed
            has_advice = "'match'" in said or "in different orders, so spell ids" in said
            assert has_advice or not (is_doubtful and can_key_help(layout)), seed
            seen[layout.kind, fields["by"]] += 1
            seen["warned"] += is_doubtful
        for value in re.findall(r"schema=\{'match': '(\w+)'\}", said):
            fields, figure, said = measure(layout, value)
            assert_is_a_join(layout, fields, figure)
            assert (fields["id_columns"] or (fields["by"],)) == (value,), seed
            # Ids such as 4 to 15 are counted from 0, and get a warning if they were drawn from 1.
            assert not said or ("count from 1" in said and layout.true_form == "from 1"), seed
            seen["advised"] += 1
    assert len(+seen) == 2 * len(KINDS) + 2


@pytest.mark.slow
def test_the_key_gives_that_join_or_a_refusal_if_there_is_none():
    seen = Counter()
    for seed in seed_range(ci=32, soak=2_000):
        layout = draw_layout(seed, Path(str(seed)))
        for value in filter(None, ["position", layout.true_key]):
            by = "position" if value == "position" else "column"
            wanted = {"path": layout.gold, "columns": layout.columns, "by": by}
            wanted["first_id"] = int(by == "column" and counts_from_1(layout))
            rows, figure = join(layout, wanted | {"id_columns": [value]})
            if not rows or (by == "position" and len(layout.truth) != len(layout.answers)):
                with pytest.raises(DataError, match=r"no id meets|rows, and the outputs have"):
                    measure(layout, value)
                seen["refused", by] += 1
                continue
            fields, found, said = measure(layout, value)
            assert (fields["by"], fields["matched"]) == (by, rows), seed
            assert not said or "there is no id 0" in said, seed
            assert found == pytest.approx(figure, abs=0.01), seed
            seen[layout.kind, by] += 1
    assert len(seen) == 2 * len(KINDS) + 2


def save(outputs, truth=None, gold=GOLD):
    for name in MODELS:
        pd.DataFrame(outputs).to_csv(OUTPUTS / f"{name}.csv", index=False)
    if truth is not None:
        pd.DataFrame(truth).to_csv(gold, index=False)


def load(gold=GOLD, **keys):
    return read_past_doubts(OUTPUTS, ReadRequest(settings=Schema(**keys), truth=gold))


def true_classes(reading):
    return [reading.answers.classes[one] if one >= 0 else None for one in reading.truth.values]


@pytest.mark.slow
def test_ids_that_partly_meet_are_doubted_whose_advice_gives_the_right_labels():
    ids, pets = np.array([*range(1, 11), *range(14, 34)]), np.repeat(["cat", "dog", "fox"], 11)
    save({"id": ROWS + 1, "pred": pets[ROWS]}, {"id": ids, "label": pets[ids - 1]})
    assert re.search("go by position.*add schema={'match': 'id'}", doubts_of(load()))
    reading = load(match="id")
    assert true_classes(reading) == [*pets[:10], None, None, None, *pets[13:30]]
    line = "true labels: gold.csv, column label, by id (27 of 30 samples)"
    assert (reading.label_match.describe(), reading.labels_without_output) == (line, 3)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("kind", ["votes", "texts"])
def test_other_ids_are_not_blamed_on_the_classes(kind):
    save({"id": ROWS + 1, "pred": PETS}, {"id": NAMES, "label": sorted(PETS)})
    with pytest.raises(DataError, match=r"has other ids than the outputs.*'position'"):
        load(kind=kind)


@pytest.mark.slow
def test_a_repeated_id_gets_the_advice_only_with_the_same_answer():
    rows = [*MIXED, 0]
    for last, has_advice in (PETS[0], True), (PETS[1], False):
        save({"id": NAMES, "pred": PETS}, {"id": NAMES[rows], "label": [*PETS[MIXED], last]})
        with pytest.raises(DataError, match="several rows for one sample") as refusal:
            load()
        assert ("{'match': 'id'}" in str(refusal.value)) == has_advice


@pytest.mark.slow
def test_the_index_that_pandas_writes_is_advised_for_outputs_without_ids():
    save({"pred": PETS})
    pd.DataFrame({"label": PETS}).iloc[MIXED[:20]].to_csv(GOLD)
    with pytest.raises(DataError, match="'match': 'column 0'"):
        load()
    found = true_classes(load(match="column 0"))
    assert found == [PETS[row] if row in MIXED[:20] else None for row in ROWS]


@pytest.mark.slow
def test_a_rare_class_leaves_the_order_to_the_key():
    health = np.where(ROWS == 4, "ill", "well")
    rows = MIXED[::-1]
    save({"image_id": ROWS + 1, "pred": health}, {"id": rows + 1, "label": health[rows]})
    with pytest.raises(DataError, match=r"label by id or label by position; .*'match': 'id'"):
        load()
    assert true_classes(load(match="id")) == [*health]


@pytest.mark.slow
def test_numbers_that_another_column_reorders_are_doubted_beside_row_numbers():
    save({"id": ROWS, "price": ROWS + 0.5}, {"house_id": MIXED, "price": ROWS + 0.5})
    assert "go by its column house_id" in doubts_of(load(kind="numbers"))
    assert load(kind="numbers", match="position").truth.values.tolist() == [*ROWS + 0.5]


@pytest.mark.slow
def test_labels_that_ids_have_made_random_get_the_advice_to_go_by_position():
    save({"id": ROWS, "pred": np.sort(PETS)}, {"uid": MIXED, "label": np.sort(PETS)})
    assert re.search("chance.*add --schema match=position", refusal_of(OUTPUTS, "--labels", GOLD))


@pytest.mark.slow
def test_ids_that_the_schema_leaves_unused_are_doubted():
    save({"id": NAMES, "pred": PETS}, {"id": NAMES[MIXED], "label": PETS[MIXED]})
    assert "to use theirs, add sample='id'" in doubts_of(load(answer=("pred",)))
    with pytest.raises(DataError, match=r"count from '0'; to use their own column, add sample="):
        load(answer=("pred",), match="id")
    save({"id": ROWS + 1, "pred": PETS}, {"id": ROWS + 1, "label": PETS})
    assert not doubts_of(load(answer=("pred",)))
    reading = load(answer=("pred",), match="id")
    assert (true_classes(reading), doubts_of(reading)) == ([*PETS], "")
    save({"id": ROWS + 2, "pred": PETS}, {"id": ROWS + 2, "label": PETS})
    assert "meet the outputs' row numbers" in doubts_of(load(answer=("pred",), match="id"))


ANSWERS_OF_KINDS = pytest.mark.parametrize(
    ("kind", "columns"),
    [
        ("votes", {"pred": PETS}),
        *as_slow(
            ("texts", {"pred": PETS}),
            ("numbers", {"pred": MIXED + 0.5}),
            ("multilabel", {"sun": MIXED % 2, "fog": ROWS // 2 % 2}),
        ),
    ],
    ids=KINDS,
)


def save_counted(columns, rows, first_id):
    """Save outputs without ids, and the same answers to some ``rows`` as the true ones."""
    truth = {name.replace("pred", "label"): cells[rows] for name, cells in columns.items()}
    save(columns, {"id": rows + first_id, **truth})


@ANSWERS_OF_KINDS
def test_the_ids_1_to_n_meet_all_of_n_rows_without_ids(kind, columns):
    save_counted(columns, MIXED, 0)
    wanted = load(kind=kind, match="id").truth.values
    save_counted(columns, MIXED, 1)
    for first in None, 10:
        request = ReadRequest(settings=Schema(kind=kind, match="id"), truth=GOLD, first=first)
        reading = read_past_doubts(OUTPUTS, request)
        assert reading.truth.values.tolist() == wanted[:first].tolist()
        assert (reading.label_match.first_id, doubts_of(reading)) == (1, "")


@pytest.mark.slow
def test_the_ids_1_to_n_count_the_rows_that_are_not_read():
    true = np.random.default_rng(0).integers(3, size=2500)
    for name in MODELS:
        np.save(OUTPUTS / f"{name}.npy", 0.7 * np.eye(3)[true] + 0.1)
    pd.DataFrame({"id": np.arange(2500) + 1, "label": true})[::-1].to_csv(GOLD, index=False)
    reading = read_past_doubts(
        OUTPUTS, ReadRequest(settings=Schema(match="id"), truth=GOLD, first=20)
    )
    assert (reading.truth.values.tolist(), reading.labels_without_output) == ([*true[:20]], 0)


@pytest.mark.slow
@ANSWERS_OF_KINDS
def test_other_ids_count_from_0_with_a_doubt_if_1_fits_better(kind, columns):
    for first_id in 0, 1:
        save_counted(columns, MIXED[1:], first_id)
        reading = load(kind=kind, match="id")
        assert reading.label_match.first_id == 0
        assert ("if they count from 1" in doubts_of(reading)) == bool(first_id)


@pytest.mark.parametrize("keys", [{"match": "id"}, *as_slow({})])
def test_ids_that_do_not_meet_get_the_position_only_with_its_condition(keys):
    def said(rows):
        save({"file": NAMES, "pred": PETS}, {"id": rows, "label": PETS[rows]})
        try:
            return doubts_of(load(**keys))
        except DataError as error:
            return str(error)

    assert "spell ids such as 'p1.jpg' and '1' alike" in said(MIXED)
    assert "'position'" not in said(MIXED)
    if keys:
        assert re.search("only if you know .* same order, add .*'position'", said(ROWS))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "true"), [("votes", PETS), *as_slow(("numbers", ROWS + 0.5))], ids=["votes", "numbers"]
)
def test_the_ids_can_be_last_be_spelled_otherwise_and_repeat_with_the_same_answer(kind, true):
    rows = [*MIXED[:20], MIXED[0]]
    truth = pd.DataFrame({"value": true[rows], "key": [f"{row:03}" for row in rows]})
    save({"id": ROWS, "pred": true}, truth)
    reading = load(kind=kind, match="key")
    found = true_classes(reading) if kind == "votes" else reading.truth.values
    assert ([found[row] for row in rows], reading.label_match.matched) == ([*true[rows]], 20)
    truth.loc[20, "value"] = true[1]
    truth.to_csv(GOLD, index=False)
    with pytest.raises(DataError, match="several rows with different answers for the id"):
        load(kind=kind, match="key")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("truth", "keys", "reason"),
    [
        (GOLD, {"match": "id"}, "ids such as '0', and the outputs have ids such as 'p0.jpg'"),
        (GOLD, {"match": "name"}, r"no such column of ids \(it has id, label\)"),
        (GOLD, {"match": "id", "kind": "masks"}, "not for masks"),
        (GOLD, {"match": "id", "kind": "boxes"}, "not for boxes"),
        ([*PETS], {"match": "position"}, "truth is no file"),
        (None, {"match": "id", "truth": "actual"}, "these come with the samples"),
        (False, {"match": "id"}, "none was found"),
    ],
)
def test_the_key_is_refused_where_it_cannot_apply(truth, keys, reason):
    save({"file": NAMES, "pred": PETS, "actual": PETS}, {"id": ROWS, "label": PETS})
    with pytest.raises(DataError, match=reason):
        load(truth, **keys)


@pytest.mark.slow
def test_outputs_in_different_orders_have_no_position():
    save({"id": ROWS, "pred": PETS}, {"label": PETS})
    for start, name in enumerate(MODELS):
        rows = np.roll(MIXED, start)
        pd.DataFrame({"id": rows, "pred": PETS[rows]}).to_csv(OUTPUTS / f"{name}.csv", index=False)
    with pytest.raises(DataError, match="different orders"):
        load(match="position")


@pytest.mark.slow
def test_the_key_can_stand_beside_a_schema_in_a_file_and_in_a_call():
    outputs = {"file": NAMES, "pred": PETS[::-1], "second": PETS}
    save(outputs, {"photo": NAMES[MIXED], "label": PETS[MIXED]}, "labels.csv")
    for file in Path("own.toml"), OUTPUTS / "schema.toml":
        file.write_text('sample = "file"\nanswer = "second"')
        named = ["--schema", file] if file.parent != OUTPUTS else []
        report = report_on(OUTPUTS, "--labels", "labels.csv", *named, "--schema", "match=photo")
        assert (report["accuracy"]["nodes"], report["input"]["schema"]["match"]) == (
            [1] * 4,
            "photo",
        )
    vote = vote_on(OUTPUTS, labels="../labels.csv", match="position", trust_labels=True)
    assert [vote.classes[label] for label in vote.truth] == [*PETS[MIXED]]
    with pytest.raises(ValueError, match="above the first part"):
        poqi.agree(OUTPUTS, schema={"part": [{"match": "file"}, {"match": "photo"}]})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "answers"),
    [(None, ROWS % 2), *as_slow((None, PETS), (None, (ROWS + 0.5) / 30), ("numbers", ROWS * 1.5))],
)
def test_the_models_column_can_be_called_like_the_named_true_one(kind, answers):
    true = (answers > 0.5).astype(int) if answers.dtype == float and not kind else answers
    save({"id": 900 + ROWS, "target": answers}, {"id": 900 + MIXED, "target": true[MIXED]})
    reading = load(kind=kind, truth="target")
    given = reading.numbers if kind else reading.answers.votes
    assert (len(given), given[0].tolist()) == (4, reading.truth.values.tolist())


@pytest.mark.slow
def test_a_copy_of_the_named_true_column_still_has_no_vote():
    save({"id": NAMES, "target": PETS, "pred": PETS[::-1]}, {"id": NAMES, "target": PETS})
    assert load(truth="target").schemas[0].answer == ("pred",)


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "start"), [("votes", 0), ("texts", 0), ("texts", 1)])
def test_outputs_in_one_shuffled_order_meet_the_labels_by_their_common_index(kind, start):
    save(
        {"index": MIXED[::-1] + start, "pred": PETS[MIXED[::-1]]},
        {"index": ROWS + start, "label": PETS},
    )
    reading = load(kind=kind)
    assert (true_classes(reading), doubts_of(reading)) == ([*PETS[MIXED[::-1]]], "")


def save_workbook(path, **sheets):
    book = Workbook()
    for name, cells in sheets.items():
        sheet = book.create_sheet(name)
        for cell in cells:
            sheet.append([cell])
    book.save(path)


@pytest.mark.slow
@pytest.mark.parametrize("header", [["label"], *as_slow([])])
def test_a_workbook_with_one_column_is_read_and_notes_are_not(header):
    save({"pred": PETS})
    notes = ["Made in May", "by the second team"]
    save_workbook("gold.xlsx", notes=notes, data=[*header, *PETS.tolist()])
    save_workbook(OUTPUTS / "notes.xlsx", notes=notes)
    for keys in {}, {"answer": ("pred",)}:
        reading = load(Path("gold.xlsx"), **keys)
        assert (true_classes(reading), reading.names) == ([*PETS], MODELS)


@pytest.mark.slow
@pytest.mark.parametrize("first_id", [0, 1])
def test_ids_that_fit_from_1_are_doubted_beside_a_mostly_empty_table(first_id, monkeypatch):
    monkeypatch.setattr("poqi_ensembles.kinds.encoding._FEWEST_SPARSE", 0)
    rows = np.arange(80)
    true = np.random.default_rng(0).integers(3, size=len(rows))
    votes = {f"m{one}": np.where((rows - one) % 10 < 2, true, np.nan) for one in range(10)}
    pd.DataFrame({"id": rows + first_id, "label": true})[1:].to_csv(GOLD, index=False)
    reading = read_past_doubts(
        votes, ReadRequest(settings=Schema(kind="votes", match="id"), truth=GOLD)
    )
    assert not isinstance(reading.answers.votes, np.ndarray)
    assert ("if they count from 1" in doubts_of(reading)) == bool(first_id)
