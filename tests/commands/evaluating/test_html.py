"""Tests of ``--html``: the page has the figures of the terminal, and bad paths fail at once."""

import json
import pickle
import re
from html import unescape
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import poqi
from poqi.main import main

Captured = pytest.CaptureFixture[str]

PAGE = ["--html", "report.html"]


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def words() -> str:
    page = Path("report.html").read_text(encoding="utf-8")
    return " ".join(unescape(re.sub(r"<style>.*?</style>|<[^>]*>", " ", page, flags=re.S)).split())


@pytest.mark.slow
def test_evaluate_counts_most_votes_and_names_the_classes(capsys: Captured) -> None:
    assert main(["evaluate", "--samples", "200", "--profile", "hardened", "--json", *PAGE]) == 0
    accuracy = json.loads(capsys.readouterr().out)["accuracy"]
    assert "most votes win" in words()
    assert f"agreed answer {100 * accuracy['poqi']:.2f} %" in words()
    assert f"resnet20 {100 * accuracy['nodes'][0]:.2f} %" in words()
    assert re.search("(cat|dog) agreed truth", words())
    assert main(["evaluate", "--samples", "20", *PAGE]) == 0
    assert "No guarantee" in words()


@pytest.mark.slow  # Computes certificates.
def test_robustness_adds_its_sentence_and_table(capsys: Captured) -> None:
    assert main(["robustness", "--data-set", "fashion_mnist", "--samples", "30", *PAGE]) == 0
    _, table, sentence = capsys.readouterr().out.split("\n\n")
    assert " ".join(sentence.split()) in words()
    assert " ".join(table.replace(" -", " –").split()) in words()
    assert "Warning: 5 models tolerate one liar" in words()


@pytest.mark.slow  # Computes certificates.
def test_certify_adds_its_table_and_names_the_liars(capsys: Captured) -> None:
    liars = ["-f", "2", "--faulty-nodes", "2,3", "--profile", "hardened"]
    assert main(["certify", *liars, "--samples", "50", *PAGE]) == 0
    (row,) = re.findall("^PoQI, hardened.*", capsys.readouterr().out, re.M)
    shares = row.split()[2:]
    assert f"PoQI, hardened {' '.join(shares)}" in words()
    assert f"If vgg11 and vgg16 lie, {shares[0][:-1]}% of 50 samples get the right label" in words()
    assert "What if 2 lie?" in words()


@pytest.mark.slow
def test_the_results_of_the_functions_have_pages_too() -> None:
    votes = {"ann": [*"aab"], "bob": [*"aab"], "eve": [*"aac"], "joe": [*"abd"]}
    pickle.loads(pickle.dumps(poqi.certify(votes, [*"aab"]))).save("report.html")
    assert "33.3 % If any 1 of 4 models lies, 33.3% of 3 samples" in words()
    assert "joe 33.33 %" in words()
    robustness = poqi.robustness(votes, [*"aab"])
    robustness.save("report.html")
    assert robustness.sentence in words()
    assert robustness._repr_html_() in Path("report.html").read_text(encoding="utf-8")
    with pytest.raises(ValueError, match=r"must end in \.html$"):
        robustness.save("report.csv")


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "evaluate",
        "robustness",
        "certify -f 0 --profile hardened",
    ],
)
def test_the_terminal_names_classes_by_their_names(command: str, capsys: Captured) -> None:
    true = ["cat", "dog", "fox"] * 20
    swapped = {"cat": "dog", "dog": "cat", "fox": "fox"}
    rows = [f"{one},{one},{one},{swapped[one]}" for one in true]
    Path("votes.csv").write_text("\n".join(["truth,ann,bob,eve", *rows]), encoding="utf-8")
    assert main([*command.split(), "--outputs", "votes.csv"]) == 0
    assert "class cat is label dog" in " ".join(capsys.readouterr().err.split())


def test_masks_are_compared_with_the_truth_where_it_is_known() -> None:
    masks = {"ann": [0, 1, 2, 2], "bob": [0, 1, 2, 2], "eve": [1, 1, 2, 0], "truth": [0, 1, 1, 255]}
    for name, pixels in masks.items():
        Path("masks", name).mkdir(parents=True)
        Image.fromarray(np.array(pixels, np.uint8).reshape(2, 2)).save(f"masks/{name}/a.png")
    assert main(["evaluate", "--outputs", "masks", "--kind", "masks", *PAGE]) == 0
    assert (
        "3 pixels with a true label. agreed answer 66.67 % ann 66.67 % bob 66.67 % eve 33.33"
        in words()
    )


@pytest.mark.slow
def test_boxes_get_their_average_precision() -> None:
    box = {"image_id": 1, "category_id": 1, "bbox": [0, 0, 9, 9]}
    Path("boxes").mkdir()
    for name, left in {"ann": 0, "bob": 0, "eve": 50}.items():
        found = [{**box, "bbox": [left, 0, 9, 9], "score": 0.9}]
        Path(f"boxes/{name}.json").write_text(json.dumps(found), encoding="utf-8")
    coco = {"images": [{"id": 1}], "categories": [{"id": 1, "name": "cat"}], "annotations": [box]}
    Path("coco.json").write_text(json.dumps(coco), encoding="utf-8")
    assert (
        main(["evaluate", "--outputs", "boxes", "--kind", "xywh", "--labels", "coco.json", *PAGE])
        == 0
    )
    assert "agreed 100.0 100.0 ann 100.0 100.0 bob 100.0 100.0 eve 0.0 0.0" in words()


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("evaluate --outputs none --html report.pdf", "must end in .html"),
        ("robustness --outputs none --html no/report.html", "there is no folder no"),
        ("certify -f 1 --outputs none --html mine.html", "overwrites only its own"),
        ("evaluate --html a.html --save-labels ./a.html", "also reads or writes it"),
        ("evaluate --outputs prices.csv --kind numbers --html a.html", "numbers have no report"),
    ],
)
def test_a_page_that_cannot_be_written_is_refused(
    command: str, error: str, capsys: Captured
) -> None:
    Path("mine.html").write_text("mine", encoding="utf-8")
    Path("prices.csv").write_text("ann,bob,eve\n1.5,1.6,1.7\n2.5,2.6,2.7\n", encoding="utf-8")
    assert main(command.split()) == 2
    assert error in " ".join(capsys.readouterr().err.split())
    assert {path.name for path in Path().iterdir()} == {"mine.html", "prices.csv"}
    assert Path("mine.html").read_text(encoding="utf-8") == "mine"
