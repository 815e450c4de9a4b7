"""Exports of Label Studio are read by their documented fields, through a schema that is printed."""

import csv
import json
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pandas as pd
import pytest

from tests.ensembles.helpers.read_files import (
    models_in,
    offered_for,
    refusal_of,
    report_on,
    vote_and_warnings,
    vote_on,
)

Task = dict[str, Any]

CLASSES = ["good", "bad", "N/A"]
TRUE = Random(0).choices(range(3), k=24)


def said(task: int, user: int) -> int:
    """Return an annotator's class; one of three is wrong in every other task."""
    return (TRUE[task] + (task % 6 == 2 * (user % 3))) % 3


def result(name: str, kind: str, **value: object) -> Task:
    return {"from_name": name, "to_name": "text", "type": kind, "value": value}


def choice(number: int) -> list[Task]:
    return [result("mood", "choices", choices=[CLASSES[number]])]


def tasks_of(answer: Callable[[int], list[Task]] = choice, users: tuple = (1, 2, 3)) -> list[Task]:
    return [
        {
            "id": 501 + task,
            "data": {"text": f"review number {task}", "topic": "ab"[task % 2]},
            "annotations": [
                {"id": 9 * task + user, "completed_by": user, "was_cancelled": False}
                | {"lead_time": 1.5, "result": answer(said(task, user))}
                for user in Random(task).sample(users, len(users))
            ],
            **dict.fromkeys(["cancelled_annotations", "total_predictions", "comment_count"], 0),
        }
        for task in range(len(TRUE))
    ]


def flat_rows(tasks: list[Task]) -> list[Task]:
    def cell(one: Task) -> object:
        plain = one["value"].get({"choices": "choices", "textarea": "text"}.get(one["type"]))
        if plain is None:
            return [one["value"]]
        return plain[0] if len(plain) == 1 else one["value"]

    return [
        {"id": task["id"], **task["data"], "annotation_id": work["id"], "lead_time": 1.5}
        | {"annotator": work["completed_by"]}
        | {one["from_name"]: cell(one) for one in work["result"]}
        for task in tasks
        for work in task["annotations"]
    ]


def exported(tasks: list[Task], folder: Path, form: str, name: str = "project") -> Path:
    if form != "CSV":
        (folder / f"{name}.json").write_text(
            json.dumps(tasks if form == "JSON" else flat_rows(tasks))
        )
        return folder / f"{name}.json"
    rows = [
        {key: json.dumps(one) if isinstance(one, list | dict) else one for key, one in row.items()}
        for row in flat_rows(tasks)
    ]
    with (folder / f"{name}.csv").open("w", newline="") as file:
        writer = csv.DictWriter(file, sorted({key for row in rows for key in row}))
        writer.writeheader()
        writer.writerows(rows)
    return folder / f"{name}.csv"


def answers_in(path: Path, **keys: object) -> list[object]:
    """Return the agreed answers, which the printed schema must give too."""
    first = vote_on(path, **keys)
    again = vote_on(path, schema=report_on(path)["input"]["schema"], **keys)
    assert (again.nodes, again.answers.tolist()) == (first.nodes, first.answers.tolist())
    return first.answers.tolist()


FORMS = pytest.mark.parametrize("form", ["JSON", "CSV", "JSON-MIN"])

MAJORITY = [CLASSES[number] for number in TRUE]


@pytest.mark.slow
@FORMS
def test_the_annotators_vote_and_comments_do_not(form: str, tmp_path: Path) -> None:
    tasks = tasks_of()
    for number, task in enumerate(tasks):
        task["annotations"][0]["result"].insert(
            0, result("note", "textarea", text=[f"hm {number}"])
        )
    path = exported(tasks, tmp_path, form)
    assert answers_in(path) == MAJORITY
    report = report_on(path)
    assert (sorted(models_in(report)), report["layouts"]) == (
        [*"123"],
        ["an export of Label Studio"],
    )
    assert report["warnings"] == ["the vote is on mood, and not on note (textarea)"]


@pytest.mark.slow_after_first
@FORMS
@pytest.mark.parametrize("kind", ["rating", "number", "taxonomy"])
def test_other_controls_of_a_whole_task(form: str, kind: str, tmp_path: Path) -> None:
    def answer(number: int) -> list[Task]:
        return [
            result("q", kind, **{kind: [["all", str(number)]] if kind == "taxonomy" else number})
        ]

    path = exported(tasks_of(answer), tmp_path, form)
    assert [*map(float, vote_on(path).answers)] == TRUE


@pytest.mark.parametrize("form", ["JSON", "CSV"])
def test_several_choices_are_tags(form: str, tmp_path: Path) -> None:
    tags = [["a"], ["a", "b"], ["c", "b"]]
    path = exported(tasks_of(lambda n: [result("q", "choices", choices=tags[n])]), tmp_path, form)
    assert vote_on(path).answers.tolist() == [{*tags[number]} for number in TRUE]


@pytest.mark.slow_after_first
@FORMS
@pytest.mark.parametrize("kind", ["labels", "rectanglelabels"])
def test_regions_are_refused_by_name(form: str, kind: str, tmp_path: Path) -> None:
    place = (
        {"start": 0, "end": 4} if kind == "labels" else {"x": 1, "y": 2, "width": 3, "height": 4}
    )
    tasks = tasks_of(lambda n: [result("part", kind, **place, **{kind: [CLASSES[n]]})])
    assert f"cannot vote on: part ({kind})" in refusal_of(exported(tasks, tmp_path, form))


@pytest.mark.slow
@FORMS
def test_the_user_chooses_among_several_questions(form: str, tmp_path: Path) -> None:
    random = Random(0)

    def answer(number: int) -> list[Task]:
        return random.sample(
            [*choice(number), result("size", "choices", choices=["SML"[number]])], 2
        )

    path = exported(tasks_of(answer), tmp_path, form)
    offered = offered_for(path, "several questions")
    found = [vote_on(path, schema=keys).answers.tolist() for keys in offered]
    assert sorted(found) == sorted([MAJORITY, ["SML"[number] for number in TRUE]])
    assert report_on(path, "--usecols", "size")["samples"] == len(TRUE)


@pytest.mark.slow
def test_cancelled_annotations_have_no_vote_and_their_tasks_stay(tmp_path: Path) -> None:
    tasks = tasks_of()
    for task in tasks:
        for work in task["annotations"]:
            work["completed_by"] = {"id": 7, "email": f"{work['completed_by']}@example.org"}
            work["was_cancelled"] = task is tasks[0]
    tasks[1]["annotations"] = []
    assert answers_in(exported(tasks, tmp_path, "JSON")) == [None, None, *MAJORITY[2:]]


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@FORMS
@pytest.mark.parametrize("numbers", ["same", "later", "shuffled"])
def test_an_export_for_each_annotator(form: str, numbers: str, tmp_path: Path) -> None:
    """Each has her own installation, in which she is the user 1, and uploads get other names."""
    for user, name in enumerate(["ann", "bob", "eve"]):
        tasks = tasks_of(users=(user,))
        places = Random(user).sample(range(24), 24) if numbers == "shuffled" else range(24)
        for row, (place, task) in enumerate(zip(places, tasks, strict=True)):
            task["id"] = place + 1 + 5 * user * (numbers == "later")
            task["data"] = {"image": f"/data/upload/{user}/{99 * user + row:08x}-{row}.png"}
            task["annotations"][0]["completed_by"] = 1
        exported(tasks, tmp_path, form, name)
    assert answers_in(tmp_path) == MAJORITY
    assert vote_on(tmp_path).nodes == ("ann", "bob", "eve")


@pytest.mark.slow
@FORMS
def test_exports_of_different_tasks_are_parts(form: str, tmp_path: Path) -> None:
    exported(tasks_of()[:10], tmp_path, form, "first")
    exported(tasks_of()[10:], tmp_path, form, "second")
    assert answers_in(tmp_path) == MAJORITY
    assert sorted(vote_on(tmp_path).nodes) == [*"123"]


BATCHES: dict[str, Callable[[int, int], Task]] = {
    "row": lambda batch, row: {"row": row, "text": f"report {batch} {row}"},
    "folder": lambda batch, row: {"image": f"/data/local-files/?d=day{batch}/{row}.jpg"},
    "address": lambda batch, row: {"image": f"s3://day{batch}/upload/{row}.jpg"},
    "day": lambda batch, row: {"row": row, "day": f"day {batch}"},
    "pair": lambda batch, row: {"query": f"q{row // 4}", "page": f"p{row % 4 + 4 * batch}"},
    "nested": lambda batch, row: {"row": row, "chat": [{"text": f"hello {batch} {row}"}] * 2},
    "upload": lambda batch, row: {"image": f"/data/upload/1/{row:08x}-{row}.png", "day": batch},
}


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@FORMS
@pytest.mark.parametrize("data", BATCHES)
def test_tasks_are_one_only_if_all_their_data_agree(form: str, data: str, tmp_path: Path) -> None:
    """Two teams label a batch each, and a third export has more votes on the first batch."""
    for name, batch, team in ("a", 0, (1, 2)), ("b", 1, (4, 5, 6)), ("c", 0, (9,)):
        tasks = tasks_of(lambda n, batch=batch: choice((n + batch) % 3), team)
        for row, task in enumerate(tasks):
            task["id"] += 100 * batch * (data in ("row", "folder")) + (name == "c")
            task["data"] = BATCHES[data](batch, row)
        exported(tasks, tmp_path, form, name)
    assert answers_in(tmp_path) == MAJORITY + [CLASSES[(number + 1) % 3] for number in TRUE]
    assert {*vote_on(tmp_path).cast} == {3}


@pytest.mark.slow
@FORMS
def test_the_user_says_whether_files_in_other_folders_are_one(form: str, tmp_path: Path) -> None:
    for user, name in enumerate(["ann", "bob", "eve"]):
        tasks = tasks_of(users=(user,))
        for row, task in enumerate(tasks):
            task["data"] = {"image": f"/home/{name}/{row}.png"}
        exported(tasks, tmp_path, form, name)
    together, _ = offered_for(tmp_path, "no task has the same data in two exports")
    assert vote_on(tmp_path, schema=together).answers.tolist() == MAJORITY


@pytest.mark.slow
def test_exports_in_python() -> None:
    for given in tasks_of(), flat_rows(tasks_of()), pd.DataFrame(flat_rows(tasks_of())):
        assert vote_on(given).answers.tolist() == MAJORITY
    assert "only one annotator" in vote_and_warnings(tasks_of(users=(1,)))[1][0]


@pytest.mark.slow
def test_predictions_vote_if_nobody_has_annotated(tmp_path: Path) -> None:
    tasks = tasks_of()
    for task in tasks:
        works, task["annotations"] = task["annotations"], []
        task["predictions"] = [
            {"model_version": f"v{work['completed_by']}", "result": work["result"]}
            for work in works
        ]
    assert answers_in(exported(tasks, tmp_path, "JSON")) == MAJORITY
