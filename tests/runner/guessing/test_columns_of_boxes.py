"""Tests of tables of bounding boxes, whose column names differ between object detectors."""

from pathlib import Path

import pytest

from poqi_runner.errors import DataError
from poqi_runner.formats.registry import read_tables
from poqi_runner.formats.table import Table, TableOptions
from poqi_runner.kinds.box_tables import BoxColumns, boxes_in_tables, has_boxes

FOUND = {"7": {"boxes": [[20, 30, 25, 36]] * 2, "labels": ["cat"] * 2, "scores": [0.5] * 2}}


def table(path: Path, header: str, row: str = "7,cat,20,30,5,6,0.5") -> Table:
    path.write_text(f"{header}\n{row}\n{row}\n", encoding="utf-8")
    return read_tables(path, TableOptions())[0]


@pytest.mark.parametrize(
    ("header", "row"),
    [
        ("image_id,label,xmin,ymin,width,height,score", "7,cat,20,30,5,6,0.5"),
        ("ImageID,LabelName,XMin,YMin,XMax,YMax,Confidence", "7,cat,20,30,25,36,0.5"),
        ("ImageID,LabelName,XMin,XMax,YMin,YMax,Confidence", "7,cat,20,25,30,36,0.5"),
        ("filename,class,left,top,right,bottom,conf", "7,cat,20,30,25,36,0.5"),
        ("frame,class,bbox_x1,bbox_y1,bbox_x2,bbox_y2,prob", "7,cat,20,30,25,36,0.5"),
        (
            "file_name,image_id,category_name,category_id,bbox,score",
            'a.jpg,7,x,cat,"[20, 30, 5, 6]",0.5',
        ),
        ("image,class,x_center,y_center,width,height,score", "7,cat,22.5,33,5,6,0.5"),
        ("file_name,category,bbox,score", '7,cat,"[20, 30, 5, 6]",0.5'),
    ],
)
def test_names_of_columns_tell_the_form(tmp_path: Path, header: str, row: str) -> None:
    found = boxes_in_tables({"ann": [table(tmp_path / "boxes.csv", header, row)]})
    assert found.models == {"ann": FOUND}


def test_x_can_be_the_centre(tmp_path: Path) -> None:
    boxes = table(tmp_path / "boxes.csv", "image,label,x,y,w,h,score")
    with pytest.raises(DataError, match="x and y can be the left and top edge, or the centre"):
        boxes_in_tables({"ann": [boxes]})
    assert boxes_in_tables({"ann": [boxes]}, "xywh").models == {"ann": FOUND}


def test_the_user_can_name_any_of_the_columns(tmp_path: Path) -> None:
    models = {"ann": [table(tmp_path / "boxes.csv", "bild,label,a,b,c,d,score")]}
    named = BoxColumns(picture="bild", edges=("a", "b", "c", "d"))
    assert boxes_in_tables(models, "xywh", named).models == {"ann": FOUND}
    for wrong, message in (
        (named, "a and b can be the left and top edge, or the centre"),
        (named._replace(label="art"), "has no column art; it has bild, label"),
        (named._replace(edges=("a", "b")), "a, b is not a box"),
    ):
        with pytest.raises(DataError, match=message):
            boxes_in_tables(models, None, wrong)


def test_classes_can_have_the_names_of_edges(tmp_path: Path) -> None:
    assert not has_boxes(table(tmp_path / "hands.csv", "image,label,left,top,right,bottom,score"))
    assert has_boxes(table(tmp_path / "boxes.csv", "image,label,x1,y1,x2,y2,score"))
