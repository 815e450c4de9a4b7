"""Tests of ``poqi evaluate`` with the bounding boxes of object detectors."""

import csv
import json
import re
import sys
from pathlib import Path

import pytest

import poqi
from poqi.main import main

OBJECTS = [
    (1, 3, [300, 20, 40, 30]),
    (1, 18, [10, 200, 50, 60]),
    (2, 3, [200, 100, 80, 50]),
]
"""The ground truth: ``(picture, class, [x, y, width, height])`` for each object."""

COMMAND = ["evaluate", "--outputs", "models"]


def detections(shift: float, score: float, label: int | None = None) -> list[dict[str, object]]:
    """Return a detector's output in the COCO results format.

    The boxes are shifted right by ``shift`` pixels.  If ``label`` is given, all get this class.
    """
    return [
        {
            "image_id": picture,
            "category_id": label or named,
            "bbox": [box[0] + shift, *box[1:]],
            "score": score,
        }
        for picture, named, box in OBJECTS
    ]


@pytest.fixture(autouse=True)
def models(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    folder = Path("models")
    folder.mkdir()
    phantom = {"image_id": 2, "category_id": 18, "bbox": [400, 10, 30, 30], "score": 1}
    for name, found in {
        "detr": detections(1, 0.9),
        "ssd": detections(2, 0.6)[1:],
        "yolo": detections(3, 0.8),
        "zeta": [*detections(0, 1, label=18), phantom],
    }.items():
        (folder / f"{name}.json").write_text(json.dumps(found), encoding="utf-8")
    return folder


@pytest.mark.slow
def test_agreed_boxes_are_saved_as_detectors_save_theirs(
    capsys: pytest.CaptureFixture[str],
) -> None:
    for _ in range(2):  # The second run replaces the file of the first one.
        assert main([*COMMAND, "--save-labels", "agreed.json"]) == 0
    saved = json.loads(Path("agreed.json").read_text(encoding="utf-8"))
    assert sorted(saved, key=lambda box: (box["image_id"], box["category_id"])) == [
        {
            "image_id": 1,
            "category_id": 3,
            "bbox": [302, 20, 40, 30],
            "score": 0.8,
            "agreeing_models": 2,
        },
        {
            "image_id": 1,
            "category_id": 18,
            "bbox": [11.5, 200, 50, 60],
            "score": 0.9,
            "agreeing_models": 4,
        },
        {
            "image_id": 2,
            "category_id": 3,
            "bbox": [202, 100, 80, 50],
            "score": 0.8,
            "agreeing_models": 3,
        },
    ]
    assert "4 nodes agree on 3 boxes in 2 images" in capsys.readouterr().out
    Path("agreed.json").rename("models/agreed.json")
    assert main(COMMAND) == 0
    shown = capsys.readouterr()
    assert "agreed.json is left out" in shown.err
    assert "4 nodes agree on 3 boxes" in shown.out


@pytest.mark.slow  # Runs whole votes.
def test_true_boxes_tell_the_precision(capsys: pytest.CaptureFixture[str]) -> None:
    coco = pytest.importorskip("pycocotools.coco")
    annotations = {
        "images": [{"id": 1}, {"id": 2}],
        "categories": [{"id": 3, "name": "car"}, {"id": 18, "name": "dog"}],
        "annotations": [
            {
                "id": number,
                "image_id": picture,
                "category_id": label,
                "bbox": box,
                "area": box[2] * box[3],
                "iscrowd": 0,
                "segmentation": [[1, 2, 3, 4, 5, 6], [1, 2]],
            }
            for number, (picture, label, box) in enumerate(OBJECTS)
        ],
    }
    path = Path("models/instances.json")
    path.write_text(json.dumps(annotations), encoding="utf-8")
    assert main(COMMAND) == 0
    shown = capsys.readouterr()
    assert "if they are the true ones, name the file with --labels" in shown.err
    assert "4 nodes agree" in shown.out
    assert main([*COMMAND, "--labels", str(path), "--save-labels", "agreed.json"]) == 0
    rows = [line.split() for line in capsys.readouterr().out.splitlines()]
    precision = {row[0]: float(row[-1]) for row in rows if len(row) == 5 and row[0] != "sample"}
    assert precision["agreed"] == precision["yolo"] == 100
    assert precision["zeta"] < 60
    assert main([*COMMAND, "--labels", str(path), "--samples", "1"]) == 0
    assert re.search(r"^agreed +2 +1 +[\d.]+ +100.0$", capsys.readouterr().out, re.M)
    for model in Path("models").glob("[dsyz]*.json"):
        model.write_text(re.sub(r', "score": [\d.]+', "", model.read_text("utf-8")), "utf-8")
    assert main([*COMMAND, "--labels", str(path)]) == 0
    assert re.search(r"^agreed +3 +2 +[\d.]+ +100.0$", capsys.readouterr().out, re.M)
    agreed = coco.COCO(str(path)).loadRes("agreed.json")
    assert sorted(box["category_id"] for box in agreed.anns.values()) == [3, 3, 18]


def test_the_precision_needs_a_package(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(sys.modules, "pycocotools.coco", None)
    Path("truth.json").write_text(json.dumps({"annotations": detections(0, 1)}), encoding="utf-8")
    assert main([*COMMAND, "--labels", "truth.json"]) == 2
    assert "pip install pycocotools; or leave out --labels" in capsys.readouterr().err


def test_tables_with_corners_stay_tables_with_corners(models: Path) -> None:
    for path in [*models.iterdir()]:
        with path.with_suffix(".csv").open("w", encoding="utf-8", newline="") as stream:
            rows = csv.writer(stream)
            rows.writerow(["filename", "xmin", "ymin", "xmax", "ymax", "confidence", "class"])
            for box in json.loads(path.read_text(encoding="utf-8")):
                left, top, width, height = box["bbox"]
                name = f"00{box['image_id']}.jpg"
                edges = [left, top, left + width, top + height]
                rows.writerow([name, *edges, box["score"], box["category_id"]])
        path.unlink()
    assert main([*COMMAND, "--save-labels", "agreed.csv"]) == 0
    with Path("agreed.csv").open(encoding="utf-8", newline="") as stream:
        saved = [*csv.DictReader(stream)]
    assert {box["filename"] for box in saved} == {"001.jpg", "002.jpg"}
    assert ("302.0", "342.0", "3", "2") in {
        (box["xmin"], box["xmax"], box["class"], box["agreeing_models"]) for box in saved
    }


@pytest.mark.slow
def test_what_a_box_means_is_asked_about(models: Path, capsys: pytest.CaptureFixture[str]) -> None:
    corner = [{"image_id": 1, "category_id": 3, "bbox": [10, 10, 50, 60], "score": 1}]
    (models / "yolo.json").write_text(json.dumps(corner), encoding="utf-8")
    assert main(COMMAND) == 2
    assert "yolo.json is read as xywh, like most files" in capsys.readouterr().err
    assert main([*COMMAND, "--nodes", "yolo,ssd"]) == 2
    assert "use --kind xyxy or --kind xywh" in capsys.readouterr().err
    assert main([*COMMAND, "--kind", "xywh"]) == 0
    assert main([*COMMAND, "--kind", "xyxy"]) == 2
    assert "right or bottom edge before the left or top one" in capsys.readouterr().err


BAD_FILES = {
    "nothing found": ("[]", ""),
    "damaged": ('[{"image_id": 1, ', "zeta has no answers"),
    "no boxes": ('[{"answer": "cat"}]', "zeta has no answers"),
    "negative width": (json.dumps(detections(0, 1)).replace("40", "-1"), "zeta has a box with"),
    "text for a score": (json.dumps(detections(0, 1)).replace("1}", '"x"}', 1), "zeta needs a"),
    "three edges": (json.dumps(detections(0, 1)).replace("40, ", ""), "zeta has"),
}


@pytest.mark.slow_after_first
@pytest.mark.parametrize(("content", "warning"), BAD_FILES.values(), ids=[*BAD_FILES])
def test_the_file_of_one_model_does_not_stop_the_vote(
    models: Path, content: str, warning: str, capsys: pytest.CaptureFixture[str]
) -> None:
    (models / "zeta.json").write_text(content, encoding="utf-8")
    assert main(COMMAND) == 0
    shown = capsys.readouterr()
    assert "4 nodes agree on 3 boxes" in shown.out
    assert warning in shown.err if warning else not shown.err


def test_boxes_with_centres_are_saved_with_centres(models: Path) -> None:
    lines = ["image,class,x_center,y_center,width,height,confidence", "a,car,0.5,0.5,0.2,0.4,0.9"]
    for path in [*models.iterdir()]:
        path.with_suffix(".csv").write_text("\n".join(lines), encoding="utf-8")
        path.unlink()
    assert main([*COMMAND, "--save-labels", "agreed.csv"]) == 0
    saved = Path("agreed.csv").read_text(encoding="utf-8").splitlines()
    assert saved == [f"{lines[0]},agreeing_models", f"{lines[1]},4"]


@pytest.mark.slow
def test_a_schema_says_where_the_boxes_are(
    models: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for path in models.iterdir():
        text = path.read_text(encoding="utf-8")
        for old, new in ("image_id", "bild"), ("category_id", "art"), ("bbox", "ort"):
            text = text.replace(old, new)
        path.write_text(text, encoding="utf-8")
    keys = {"box": "ort", "sample": "bild", "answer": "art", "kind": "xywh"}
    options = [word for key, path in keys.items() for word in ("--schema", f"{key}={path}")]
    assert main([*COMMAND, *options, "--save-labels", "agreed.json"]) == 0
    assert "4 nodes agree on 3 boxes" in capsys.readouterr().out
    saved = json.loads(Path("agreed.json").read_text(encoding="utf-8"))
    assert [*saved[0]] == ["bild", "art", "ort", "score", "agreeing_models"]
    assert main([*COMMAND, *options, "--schema", "scores=sure"]) == 2
    assert "has no column sure" in capsys.readouterr().err
    assert "agree on 3 boxes" in repr(poqi.agree(models, kind="boxes", schema=keys))
    lines = [f'{key} = "{path}"' for key, path in keys.items()]
    (models / "schema.toml").write_text("\n".join(lines), encoding="utf-8")
    assert main(COMMAND) == 0
    assert "4 nodes agree on 3 boxes" in capsys.readouterr().out


def test_other_names_for_classes_are_noticed(
    models: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (models / "yolo.json").write_text(json.dumps(detections(0, 1, label=7)), encoding="utf-8")
    assert main(COMMAND) == 2
    assert "yolo has no class in common with the other models" in capsys.readouterr().err


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--save-labels", "agreed.npy"], "its name must end in .csv, .tsv, .json"),
        (["--nodes", "yolo"], "name a file for each model"),
        (["--samples", "3"], "--samples must be from 1 to 2"),
        (["--reading", "quorum=majority"], "--reading applies only to scores and votes"),
        (["--attack", "random"], "name them with --faulty-nodes"),
    ],
)
def test_misuse(options: list[str], message: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([*COMMAND, *options]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.slow  # Simulates nodes.
def test_models_can_lie_by_an_attack(capsys: pytest.CaptureFixture[str]) -> None:
    lies = ["--faulty-nodes", "zeta", "--attack", "colluding"]
    assert main([*COMMAND, *lies]) == 0
    assert main([*COMMAND, "--profile", "literal"]) == 0
    assert "4 nodes agree on 3 boxes" in capsys.readouterr().out


def test_commands_about_classes_refuse_boxes(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["robustness", "--outputs", "models"]) == 2
    assert "contains bounding boxes" in capsys.readouterr().err
