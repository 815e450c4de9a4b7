"""True answers meet their samples by id, or a warning says that they go by position."""

from collections import Counter
from contextlib import suppress
from functools import partial
from itertools import product

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi_ensembles.reading.request import ReadRequest
from poqi_ensembles.reading.schema import Schema
from poqi_runner.errors import DataError
from tests.ensembles.helpers.read_files import read_past_doubts
from tests.soaking import seed_range

ROWS = np.arange(24)
TAGS = np.array(["sun", "rain", "fog"])
MARKS = (ROWS[:, None] >> np.arange(3)) % 2
SETS = [[*TAGS[row > 0]] for row in MARKS]
NAMES = np.array([f"p{row}.jpg" for row in ROWS])
MIXED = ROWS * 5 % 24

ANSWERS = {
    "votes": {"answer": TAGS[ROWS % 3]},
    "texts": {"answer": [f"The answer is {row % 5}." for row in ROWS]},
    "numbers": {"price": ROWS * 1.5 + 0.25},
    "multilabel": dict(zip(TAGS, MARKS.T, strict=True)),
    "sets": {"tags": SETS},
}
IDS = {"files": NAMES, "from 0": ROWS, "from 1": ROWS + 1, "mixed": MIXED + 1, "sparse": 7 * MIXED}


@pytest.fixture
def load(tmp_path):
    """Return a function that reads three perfect models with ids, and a frame of true answers."""

    def load(ids, truth, kind="numbers", key="image_id", rows=ROWS, is_guess=False, **options):
        ending = "jsonl" if kind == "sets" else "csv"
        outputs = pd.DataFrame({key: ids, **ANSWERS[kind]}).iloc[rows]
        paths = [tmp_path / f"{name}.{ending}" for name in ("ann", "bob", "eve", "gold")]
        for path, frame in zip(paths, [outputs] * 3 + [truth], strict=True):
            if kind == "sets":
                frame.to_json(path, orient="records", lines=True)
            else:
                frame.to_csv(path, index=False)
        settings = Schema(
            kind=kind.replace("sets", "multilabel"), sample=() if is_guess else (key,)
        )
        return read_past_doubts(
            paths[:3], ReadRequest(settings=settings, truth=paths[3], **options)
        )

    return load


def prices(**columns):
    return pd.DataFrame({**columns, **ANSWERS["numbers"]})


def outcome(reading):
    """Return whether each sample has its true number, and the warnings about the truth."""
    return np.array_equal(reading.truth.values, reading.numbers[0]), doubts_of(reading)


def doubts_of(reading):
    return "".join(one for one in reading.answers.warnings if "gold." in one)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ANSWERS)
def test_shuffled_rows_and_renamed_ids_change_nothing_in_silence(load, kind):
    met = Counter()
    for seed, (form, ids) in product(seed_range(ci=1, soak=40), IDS.items()):
        truth, is_guess = pd.DataFrame({"image_id": ids, **ANSWERS[kind]}), seed % 2 == 0
        wanted = load(ids, truth, kind, is_guess=is_guess).truth.values
        for name in "image_id", "filename", "photo", "index":
            order = np.random.default_rng(seed).permutation(ROWS)
            changed = truth.iloc[order].rename(columns={"image_id": name, "answer": "label"})
            if kind == "texts" and form in ("from 1", "mixed") and name != "image_id":
                # The numbers may only count the rows, and unread texts cannot settle that.
                with suppress(DataError):
                    assert np.array_equal(load(ids, changed, kind).truth.values, wanted)
                continue
            reading = load(ids, changed, kind, is_guess=is_guess)
            is_right = np.array_equal(reading.truth.values, wanted)
            # Ids that only count rows may not be those of the other column.
            is_unsure = form in ("from 0", "from 1") and name != "image_id" and kind != "votes"
            is_doubted = not is_right or (is_unsure and kind != "texts")
            assert is_doubted == bool(doubts_of(reading)), (seed, form, name)
            assert is_right or (name == "photo" and form != "files"), (seed, form, name)
            met[is_right] += 1
    assert met[True]
    assert bool(met[False]) == (kind not in ("votes", "texts"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ids", "columns"),
    [
        (NAMES, {"photo": NAMES}),
        (NAMES, {"id": ROWS, "photo": [f"test/{name}" for name in NAMES], "file": NAMES}),
        (ROWS + 2, {"rank": MIXED + 2, "uid": ROWS + 2}),
    ],
)
def test_a_column_with_all_names_matches_the_rows(load, ids, columns):
    assert outcome(load(ids, prices(**columns)[::-1])) == (True, "")


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("ids", "columns", "doubted"),
    [
        (ROWS - 3, {"rank": MIXED - 3}, "rank"),
        (MIXED + 1, {"row": ROWS + 1}, "row"),
        (NAMES, {"uid": ROWS}, "uid"),
        (NAMES, {"photo": ["other.jpg", *NAMES[:0:-1]]}, "photo"),
        (NAMES, {"query_id": ROWS // 4, "doc_id": ROWS % 4}, "query_id"),
        (ROWS, {"index": ROWS, "file": NAMES}, "file"),
        (7 * MIXED, {"photo": 7 * MIXED, "file": NAMES}, None),
        (NAMES, {"index": ROWS, "site_id": ROWS % 4, "age": 20 + MIXED}, None),
        (ROWS, {"fold": ROWS % 12}, None),
    ],
)
def test_other_rows_go_by_position_with_a_doubt_if_they_have_ids(load, ids, columns, doubted):
    is_right, said = outcome(load(ids, prices(**columns)))
    assert is_right
    assert f"go by position, but its column {doubted} seems" in said if doubted else not said


@pytest.mark.slow
def test_outputs_that_only_count_their_rows_have_no_ids(load):
    assert outcome(load(ROWS, prices(file=NAMES), key="index")) == (True, "")
    for name in "id", "photo":
        is_right, said = outcome(load(ROWS, prices(**{name: MIXED}), key="index"))
        assert is_right
        assert f"its column {name} numbers them in another order" in said


def test_the_answers_are_not_the_ids(load):
    reading = load(ROWS, pd.DataFrame({"number": MIXED}))
    assert (reading.truth.values.tolist(), doubts_of(reading)) == (MIXED.tolist(), "")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["image_id", "photo"])
def test_ids_in_the_place_of_the_answers_are_doubted(load, name):
    truth = pd.DataFrame({"cost": ROWS / 2, name: 7 * ROWS})[::-1]
    assert f"{name}, but it has the ids of the samples" in doubts_of(load(7 * ROWS, truth))
    assert "last column" not in doubts_of(load(7 * ROWS, truth, schemas=(Schema(truth="cost"),)))
    assert not doubts_of(load(ROWS, prices().assign(rank=MIXED), key="index"))


@pytest.mark.slow_after_first
@pytest.mark.parametrize("height", [5, len(ROWS)])
@pytest.mark.parametrize(("name", "order"), [("ids", ROWS), ("ids", MIXED), ("files", MIXED)])
def test_an_array_of_masks_in_another_order_is_doubted(name, order, height, tmp_path):
    masks = np.random.default_rng(0).integers(3, size=(len(ROWS), height, 6))
    for model in "ann", "bob", "eve":
        np.savez(tmp_path / model, ids=NAMES, masks=masks)
    np.savez(tmp_path / "gold", **{name: NAMES[order]}, age=MIXED, masks=masks[order])
    settings = Schema(kind="masks", answer=("masks",))
    reading = read_past_doubts(
        tmp_path, ReadRequest(settings=settings, truth=tmp_path / "gold.npz")
    )
    assert np.array_equal(reading.truth.values, masks) != bool(doubts_of(reading))


@pytest.mark.slow
def test_the_column_of_the_outputs_goes_first_and_then_one_called_like_ids(load):
    assert outcome(load(NAMES, prices(file=NAMES[MIXED], image_id=NAMES)[::-1])) == (True, "")
    for rival in "neighbour", "index":
        is_right, said = outcome(load(NAMES, prices(**{rival: NAMES[MIXED]}, file=NAMES)[::-1]))
        assert is_right
        assert f"go by its column file, but {rival} has the same ids" in said


@pytest.mark.slow
def test_further_rows_are_counted_but_not_those_of_cut_samples(load):
    reading = load(NAMES, prices(file=NAMES)[::-1], rows=ROWS[:20], first=9)
    assert (*outcome(reading), reading.labels_without_output) == (True, "", 4)


@pytest.mark.slow
def test_an_id_can_repeat_with_the_same_answer(load):
    rows, truth = [*ROWS, 3], prices(file=NAMES)
    load = partial(load, schemas=(Schema(sample=("image_id",), number=("price",)),))
    assert outcome(load(NAMES, truth, rows=rows)) == (True, "")
    assert outcome(load(NAMES, truth.iloc[rows[::-1]])) == (True, "")
    different = truth.iloc[rows[::-1]].assign(price=np.arange(25) + 0.5)
    assert "go by position" in doubts_of(load(NAMES, different, rows=rows))


@pytest.mark.parametrize(("index", "column"), [("house", "house"), (None, "id")])
def test_the_index_of_answers_in_python_has_ids_too(index, column, tmp_path):
    truth = prices(**{column: 7 * MIXED})
    truth[::-1].to_csv(tmp_path / "gold.csv", index=False)
    answers = [truth.set_index(column)["price"].rename_axis(index)] * 3
    request = ReadRequest(settings=Schema(kind="numbers"), truth=tmp_path / "gold.csv")
    assert outcome(read_past_doubts(answers, request)) == (True, "")


@pytest.mark.slow
def test_ids_may_be_numbers_and_names_together(load):
    ids = [*NAMES[:-1], "7"]
    assert outcome(load(ids, prices(photo=ids)[::-1])) == (True, "")


def labels(shift=0, **columns):
    """Return true classes, which fit the models row by row unless they are shifted."""
    frame = pd.DataFrame(columns)
    return frame.assign(label=TAGS[(frame.index + shift) % 3])


def true_classes(reading):
    return [reading.answers.classes[one] if one >= 0 else None for one in reading.truth.values]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "ids", "truth", "rows"),
    [
        # Ids count, although the models would fit better by position.
        ("image_id", ROWS, labels(uid=MIXED), np.argsort(MIXED)),
        ("image_id", ROWS + 1, labels(uid=MIXED + 1), np.argsort(MIXED)),
        ("image_id", ROWS, labels(uid=[99, *ROWS]), ROWS + 1),
        ("image_id", ROWS + 1, labels(image_id=range(25)), ROWS + 1),
        # Numbers with another start may count the rows, so the models' accuracy decides.
        ("image_id", ROWS + 1, labels(uid=range(25)), ROWS),
        ("image_id", ROWS + 1, labels(-1, uid=range(25)), ROWS + 1),
        ("index", ROWS + 1, labels(index=range(25)), ROWS),
        # Only the position is left.
        ("image_id", ROWS + 1, labels(file=NAMES), ROWS),
        ("image_id", ROWS + 1, labels(1, index=ROWS, file=NAMES), ROWS),
        ("image_id", NAMES, labels(uid=ROWS), ROWS),
    ],
)
def test_the_row_that_has_the_class_of_each_sample(load, key, ids, truth, rows):
    assert true_classes(load(ids, truth, "votes", key)) == [*truth["label"][rows]]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ids", "truth", "reason"),
    [
        (NAMES, labels(file=[f"other{row}" for row in ROWS]), "has no sample 'p0.jpg'"),
        (NAMES, labels(file=[*NAMES, NAMES[1]]), "has several rows for one sample"),
        (NAMES, labels(file=[f"a-{name}" for name in [*NAMES, NAMES[1]]]), "has no sample"),
        (NAMES, labels(uid=7 * ROWS), "has no sample 'p0.jpg'"),
        (ROWS + 1, labels(index=ROWS[:-1]), "has no sample"),
        (ROWS + 1, labels(1, file=NAMES), "gold.csv"),
        (ROWS, labels(age=MIXED[:12]), "has 12 labels and the outputs have 24 samples"),
    ],
)
def test_classes_of_other_samples_are_refused(load, ids, truth, reason):
    with pytest.raises(DataError, match=reason):
        load(ids, truth, "votes")


@pytest.mark.slow
@pytest.mark.parametrize(("ids", "column"), [(7 * ROWS, "uid"), (["7", *NAMES[1:]], "photo")])
def test_classes_of_some_samples_go_by_ids_under_another_name(load, ids, column):
    reading = load(ids, labels(**{column: ids})[11::-1], "votes")
    assert true_classes(reading) == [*TAGS] * 4 + [None] * 12
    assert (doubts_of(reading), reading.labels_without_output) == ("", 0)


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["npz", "csv", "parquet", "jsonl"])
def test_shuffled_classes_under_other_ids_are_never_wrong_in_silence(ending, tmp_path):
    outputs = [tmp_path / f"{name}.csv" for name in ("ann", "bob", "eve")]
    gold, warned = tmp_path / f"gold.{ending}", 0
    others = ROWS, 500 + 3 * ROWS, [999, *IDS["sparse"][1:]]
    for seed, ours, theirs in product(seed_range(ci=1, soak=20), IDS.values(), others):
        for path in outputs:
            pd.DataFrame({"image_id": ours, **ANSWERS["votes"]}).to_csv(path, index=False)
        truth = labels(id=theirs).sample(frac=1, random_state=seed)
        if ending == "npz":
            np.savez(gold, **truth.to_dict("list"))
        elif ending == "jsonl":
            truth.to_json(gold, orient="records", lines=True)
        else:
            getattr(truth, f"to_{ending}")(gold, index=False)
        with suppress(DataError):
            reading = read_past_doubts(outputs, ReadRequest(truth=gold))
            is_by_position = true_classes(reading) == [*truth["label"]]
            assert is_by_position == ("but its column id seems" in doubts_of(reading))
            warned += is_by_position
    assert warned


@pytest.mark.slow
def test_classes_beside_row_numbers_and_other_facts_get_no_warning(load):
    truth = labels(uid=ROWS + 1, age=MIXED + 20, site_id=ROWS)
    assert not doubts_of(load(NAMES, truth, "votes"))


@pytest.mark.slow
def test_classes_beside_most_of_the_ids_under_any_name_are_doubted(load):
    truth = labels(snap=["other.jpg", *NAMES[:0:-1]])
    assert "its column snap seems to have ids" in doubts_of(load(NAMES, truth, "votes"))


@pytest.mark.slow
def test_unknown_ids_get_a_warning(load):
    truth = labels(file=[*NAMES[:20], "other"])
    reading = load(NAMES, truth, "votes")
    assert "1 sample that the outputs lack, such as 'other', and lacks 4" in doubts_of(reading)
    assert reading.labels_without_output == 1


@pytest.mark.slow
def test_the_ids_of_unread_samples_are_not_called_unknown(tmp_path):
    names, true = [f"p{row}.jpg" for row in range(9_000)], np.arange(9_000) % 3
    for model in "ann", "bob", "eve":
        scores = pd.DataFrame(0.1 + 0.7 * np.eye(3)[true], names, TAGS)
        scores.to_csv(tmp_path / f"{model}.csv", index_label="file")
    pd.DataFrame({"file": names, "label": true})[1:].to_csv(tmp_path / "gold.csv", index=False)
    reading = read_past_doubts(tmp_path, ReadRequest(truth=tmp_path / "gold.csv", first=15))
    assert (reading.truth.values.tolist(), doubts_of(reading)) == ([-1, *true[1:15]], "")


@pytest.mark.slow
def test_an_index_is_no_key_for_being_called_like_poqis_own_column(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    models = {name: lambda rows: np.eye(3)[rows[:, 0].astype(int) % 3] for name in "abc"}
    asked = poqi.ask(models, ROWS[:, None])
    truth = pd.Series(ROWS % 3, pd.Index(MIXED, name="samples"))
    assert poqi.evaluate(asked, truth, profile="hardened").accuracy["nodes"] == [1] * 3


@pytest.mark.slow
def test_a_class_can_be_missing_only_in_a_file_with_ids(load):
    truth = labels(uid=ROWS)
    truth.loc[0, "label"] = None
    assert true_classes(load(NAMES, truth, "votes"))[:2] == [None, "rain"]
    with pytest.raises(DataError, match="no label for 1 sample, the first in row 0"):
        load(NAMES, truth.rename(columns={"uid": "age"}), "votes")


@pytest.fixture
def load_frames(tmp_path):
    """Return a function that reads a frame for each of three models, and one of true answers."""

    def load_frames(outputs, truth, **settings):
        paths = [tmp_path / f"{name}.csv" for name in ("ann", "bob", "eve", "gold")]
        for path, frame in zip(paths, [*outputs, truth], strict=True):
            frame.to_csv(path, index=False)
        return read_past_doubts(paths[:3], ReadRequest(settings=Schema(**settings), truth=paths[3]))

    return load_frames


@pytest.mark.slow
def test_two_columns_match_the_rows_if_they_have_each_sample_once(load_frames):
    truth = labels(query_id=ROWS // 4, doc_id=ROWS % 4)
    outputs, keys = [truth.rename(columns={"label": "answer"})] * 3, ("query_id", "doc_id")
    assert true_classes(load_frames(outputs, truth[::-1], sample=keys)) == [*truth["label"]]
    for rows in ROWS[1:], [*ROWS, 0]:
        with pytest.raises(DataError, match=r"gold\.csv has"):
            load_frames(outputs, truth.iloc[rows], sample=keys)


@pytest.mark.slow
def test_outputs_in_different_orders_need_classes_with_ids(load_frames):
    frame = pd.DataFrame({"file": NAMES, **ANSWERS["votes"]})
    outputs, truth = [frame, frame[::-1], frame.iloc[MIXED]], labels(file=NAMES)
    reading = load_frames(outputs, truth)
    assert np.array_equal(reading.truth.values, reading.answers.votes[0])
    with pytest.raises(DataError, match="does not say which sample is which"):
        load_frames(outputs, truth[["label"]])


def test_one_sample_of_each_class_does_not_turn_the_classes_into_ids(load_frames):
    outputs = [pd.DataFrame({"answer": [2, 0, 1]})] * 3
    reading = load_frames(outputs, pd.DataFrame({"label": [2, 0, 1]}))
    assert reading.truth.values.tolist() == [2, 0, 1]


def test_classes_that_equal_the_ids_get_no_warning(load_frames):
    outputs = [pd.DataFrame({"image_id": [0, 1, 2], "answer": [2, 0, 1]})] * 3
    assert not doubts_of(load_frames(outputs, pd.DataFrame({"label": [2, 0, 1]})))


@pytest.mark.slow
def test_one_model_without_ids_does_not_stop_the_match_of_some_classes(load_frames):
    frame = pd.DataFrame({"file": NAMES, **ANSWERS["votes"]})
    reading = load_frames([frame, frame, frame[["answer"]]], labels(file=NAMES)[11::-1])
    assert true_classes(reading) == [*TAGS] * 4 + [None] * 12


@pytest.mark.slow
def test_another_cell_with_the_id_of_a_sample_does_not_hide_an_unused_class(load_frames):
    frame = pd.DataFrame({"file": NAMES, **ANSWERS["votes"]})
    truth = labels(file=[*NAMES, "other"], neighbour=[*NAMES[1:], "other", NAMES[0]])
    assert load_frames([frame, frame, frame[::-1]], truth).labels_without_output == 1


@pytest.mark.slow
def test_outputs_have_ids_if_one_of_their_columns_is_called_so(load_frames):
    outputs = [prices(**{key: ROWS}) for key in ("image_id", "image_id", "index")]
    is_right, said = outcome(load_frames(outputs, prices(uid=ROWS)[::-1], kind="numbers"))
    assert is_right
    assert "go by its column uid, but the ids of the outputs may only count their rows" in said


@pytest.mark.slow
def test_a_file_that_is_only_guessed_to_be_the_truth_needs_all_samples(tmp_path):
    for model in "ann", "bob", "eve":
        scores = pd.DataFrame(0.1 + 0.7 * np.eye(3)[ROWS % 3], NAMES, TAGS)
        scores.to_csv(tmp_path / f"{model}.csv", index_label="file")
    for rows in 24, 23:
        labels(file=NAMES)[:rows].to_csv(tmp_path / "checked.csv", index=False)
        assert (read_past_doubts(tmp_path, ReadRequest()).truth is not None) == (rows == 24)
