"""If the inputs lie in a folder for each class, the report has the names of these folders."""

import json
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi.main import main

pytestmark = [pytest.mark.usefixtures("own_folder"), pytest.mark.filterwarnings("ignore")]

MODELS = """
import numpy as np
def number(images): return [int(image[0, 0]) for image in images]
def score(images): return np.eye(3)[number(images)] * 0.7 + 0.1
def confused(images): return np.eye(10)[[1 if one == 2 else one for one in number(images)]]
def counted(images): return [f"LABEL_{one}" for one in number(images)]
def wide(images): return np.eye(10)[number(images)]
def constant(images): return [0] * len(images)
"""
NAMES = ["Zebra", "ant", "bee"]


def write(names: list[str], count: int = 3) -> list[str]:
    Path("zoo.py").write_text(MODELS)
    for number, name in enumerate(names):
        Path("photos", name).mkdir(parents=True)
        for shade in range(count):
            Image.fromarray(np.uint8([[number, shade]])).save(f"photos/{name}/{shade}.png")
    return [name for name in names for _ in range(count)]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize(
    ("function", "names"),
    [("score", NAMES), ("number", NAMES), ("counted", NAMES), ("score", [*"123"])],
)
def test_numbered_classes_get_the_names_of_the_folders(function: str, names: list[str]) -> None:
    truth = write(names)
    asked = poqi.ask([f"zoo:{function}"], "photos")
    for source in asked, "poqi-outputs":
        result = poqi.agree(source)
        assert [str(result.classes[number]) for number in result.answers] == truth


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("names", [NAMES, [*"123"]])
def test_a_program_gives_and_gets_the_numbers_of_the_models(names: list[str]) -> None:
    write(names, 1)
    asked = poqi.ask(dict.fromkeys("abcd", "zoo:score"), "photos")
    for known in None, {1: 1, 2: 2}:
        result = poqi.agree(asked, known=known)
        assert result.answers.tolist() == [*result.to_frame()["agreed_label"]] == [0, 1, 2]


@pytest.mark.slow  # Runs models.
def test_the_report_and_the_page_name_a_confusion(capsys: pytest.CaptureFixture[str]) -> None:
    write([*NAMES, *"cdefghi"], 25)
    models = [*(f"--model={name}=zoo:wide" for name in "abc"), "--model=d=zoo:confused"]
    assert main(["evaluate", "--inputs=photos", *models, "--html=a.html"]) == 0
    printed = capsys.readouterr()
    assert "in the order of the subfolders: 'Zebra', 'ant', 'bee'" in printed.err
    for text in " ".join(printed.out.split()), Path("a.html").read_text("utf-8"):
        assert "ant for bee" in text
    assert (
        main(["evaluate", "--inputs=photos", *models, "--classes=Zebra,bee,ant,c,d,e,f,g,h,i"]) == 2
    )
    refusal = " ".join(capsys.readouterr().err.split())
    assert "label ant is class bee" in refusal
    assert "subfolders: " not in refusal


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("function", ["wide", "constant"])
def test_folders_that_do_not_fit_the_answers_name_nothing(function: str) -> None:
    write(NAMES)
    with pytest.raises(ValueError, match="name them in the order of the outputs"):
        poqi.agree(poqi.ask([f"zoo:{function}"], "photos"))


SORTED_AS_TEXTS = [sorted(map(str, numbers)) for numbers in (range(12), range(1, 13), (2, 5, 10))]

NUMBERED = """
def twelve(images): return np.eye(12)[number(images)] * 5 - 1
def named(images): return [NAMES[one] for one in number(images)]
"""


@pytest.mark.slow  # Runs models.
@pytest.mark.each_value
@pytest.mark.parametrize("function", ["twelve", "number"])
@pytest.mark.parametrize("names", SORTED_AS_TEXTS)
def test_the_order_of_image_folder_is_named_where_it_fits_better(function, names, capsys) -> None:
    write(names, 5)
    Path("zoo.py").write_text(f"NAMES = {names}{MODELS}{NUMBERED}".replace("(12)", "(len(NAMES))"))
    models = [f"--model={name}=zoo:{function}" for name in "ab"]
    for source in ["--inputs=photos", *models], ["--outputs=poqi-outputs"]:
        assert main(["evaluate", *source]) == 2
        assert f"--classes {','.join(names)}" in " ".join(capsys.readouterr().err.split())
    advised = ["--model=a=zoo:twelve", "--model=b=zoo:named", f"--classes={','.join(names)}"]
    assert main(["evaluate", "--inputs=photos", *advised, "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["accuracy"]["nodes"] == [1, 1]


@pytest.mark.slow  # Runs models.
@pytest.mark.parametrize("first", [0, 1])
def test_numbered_subfolders_remain_class_numbers(first: int, capsys) -> None:
    write([*map(str, range(first, first + 12))], 5)
    Path("zoo.py").write_text(MODELS + NUMBERED)
    assert main(["evaluate", "--inputs=photos", "--model=zoo:twelve", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["accuracy"]["nodes"] == [1]
