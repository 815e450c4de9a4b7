"""Tests of ``poqi evaluate`` with files of votes, masks and numbers."""

import csv
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

from poqi.main import main

VOTES = """\
question,gpt,claude,llama,mistral,correct answer
Capital of France?,Paris,The answer is Paris.,paris,Lyon,Paris
Capital of Italy?,Rome,Rome,,Rome,Rome
Capital of Spain?,Madrid,Madrid,Madrid,Paris,Madrid
"""

JUDGED = ("AA", "BC", "CC", "DD")
"""Two letters for each sample: the true label, and a model's answer."""


@pytest.fixture
def votes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    path = tmp_path / "votes.csv"
    path.write_text(VOTES, encoding="utf-8")
    return path


def saved(path: Path) -> list[dict[str, str]]:
    with path.open(encoding="utf-8", newline="") as stream:
        return [*csv.DictReader(stream)]


@pytest.mark.slow
def test_votes_in_a_table_are_evaluated_as_outputs_are(
    votes: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    command = ["evaluate", "--outputs", str(votes), "--profile", "hardened"]
    assert main([*command, "--classes", "Paris,Rome,Madrid", "--save-labels", "agreed.csv"]) == 0
    shown = capsys.readouterr().out
    assert "3 samples of 3 classes, 4 nodes" in shown
    assert [row["agreed_label"] for row in saved(Path("agreed.csv"))] == ["Paris", "Rome", "Madrid"]
    accuracy = [line.split()[2] for line in shown.splitlines() if line.startswith((" 0", " 3"))]
    assert accuracy == ["100.00", "50.00"]
    assert main([*command, "--classes", "Paris,Rome,Madrid", "--profile", "paper"]) == 0
    assert "missing answers count as votes for the first class" in capsys.readouterr().err


@pytest.mark.slow
def test_a_column_that_can_name_the_samples_does(
    votes: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    votes.write_text(
        VOTES.replace("question", "frage")
        .replace(",,", ",x,")
        .replace("The answer is Paris.", "y"),
        encoding="utf-8",
    )
    command = ["evaluate", "--profile", "hardened", "--outputs", str(votes)]
    for option in ([], ["--models-in", "columns"], ["--index-col", "frage"]):
        assert main([*command, *option]) == 0
        assert "3 samples of 6 classes, 4 nodes" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("marks", [("True", "False"), ("1", "0")])
def test_a_column_that_marks_right_answers_is_no_answer(
    marks: tuple[str, str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for name, answers in {"a": "ACCD", "b": "DCCD", "c": "ACBD"}.items():
        rows = [
            f"q{number},{true},{said},{marks[true != said]}"
            for number, (true, said) in enumerate(zip("ABCD", answers, strict=True))
        ]
        text = "\n".join(["id,human,model,correct", *rows])
        (tmp_path / f"{name}.csv").write_text(text, encoding="utf-8")
    agreed = tmp_path / "agreed" / "agreed.csv"
    agreed.parent.mkdir()
    command = ["evaluate", "--profile", "hardened", "--outputs", str(tmp_path)]
    assert main([*command, "--save-labels", str(agreed)]) == 0
    assert "not used: correct\ntrue labels: the outputs, column human," in capsys.readouterr().out
    assert [row["agreed_label"] for row in saved(agreed)] == ["A", "C", "C", "D"]


@pytest.mark.slow
def test_true_labels_beside_a_single_model_do_not_vote(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    rows = [f"q{row},{true},{said},{true == said}" for row, (true, said) in enumerate(JUDGED)]
    table = tmp_path / "judged.csv"
    table.write_text("\n".join(["id,human,model,correct", *rows]), encoding="utf-8")
    command = ["evaluate", "--profile", "hardened", "--outputs", str(table)]
    assert main(command) == 2
    question = " ".join(capsys.readouterr().err.split())
    assert "whether human and model are equal" in question
    assert main([*command, "--label-col", "human", "--usecols", "model"]) == 0
    assert "75.00" in capsys.readouterr().out
    assert main([*command, "--usecols", "human,model"]) == 0
    assert "4 samples of 4 classes, 2 nodes" in capsys.readouterr().out


@pytest.mark.slow
def test_free_texts_are_read_and_the_table_says_how_sure_each_answer_is(
    votes: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    header, *rows = VOTES.replace("question,", "id,choices,").splitlines()
    rows = [row.replace("?,", "?,A; B,", 1) for row in [*rows, rows[0]]]  # A question comes twice.
    votes.write_text("\n".join([header, *rows]), encoding="utf-8")
    command = ["evaluate", "--outputs", str(votes), "--profile", "hardened", "--kind", "texts"]
    assert main([*command, "--save-labels", "agreed.csv"]) == 0
    shown = " ".join(capsys.readouterr().out.split())
    assert "names of the samples: id; not used: choices" in shown
    assert "true labels: votes.csv, column correct answer," in shown
    rows_saved = saved(Path("agreed.csv"))
    assert [row["id"] for row in rows_saved][::3] == ["Capital of France?"] * 2
    assert [row["agreed_label"] for row in rows_saved] == ["Paris", "Rome", "Madrid", "Paris"]
    assert [row["support"] for row in rows_saved] == ["3", "3", "3", "3"]
    assert main([*command, "--usecols", "gpt,claude,mistral"]) == 0
    assert "3 nodes" in capsys.readouterr().out


@pytest.mark.slow
def test_what_liars_can_do_to_votes(votes: Path, capsys: pytest.CaptureFixture[str]) -> None:
    command = ["certify", "-f", "1", "--outputs", str(votes), "--profile", "hardened"]
    assert main(command) == 2
    assert "counts as an answer of its own" in capsys.readouterr().err
    assert main([*command, "--kind", "texts"]) == 0
    assert "PoQI, hardened" in capsys.readouterr().out


@pytest.mark.slow  # Runs whole votes.
def test_masks_and_numbers_have_a_file_each(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(0)
    mask, prices = random.integers(3, size=(12, 20)), random.normal(size=8)
    for kind in ("masks", "numbers"):
        Path(kind).mkdir()
    for name, lie in {"a": 0, "b": 0, "c": 0, "d": 1}.items():
        np.save(f"masks/{name}.npy", np.eye(3)[(mask + lie) % 3])
        np.save(f"numbers/{name}.npy", prices + 100 * lie)
    np.save("truth.npy", mask)
    command = ["evaluate", "--outputs", "masks", "--kind", "masks", "--labels", "truth.npy"]
    assert main([*command, "--save-labels", "agreed.npy"]) == 0
    assert np.load("agreed.npy").tolist() == mask.tolist()
    shown = capsys.readouterr().out
    assert main([*command, "--save-labels", "agreed.npy"]) == 0, "its own file is replaced"
    for _ in range(2):
        assert main([*command, "--save-labels", "agreed.npz"]) == 0
    with np.load("agreed.npz") as sure:
        assert sure["labels"].tolist() == mask.tolist()
        assert sure["support"].tolist() == np.full(mask.shape, 3).tolist()
        assert not sure["tied"].any()
    assert "agreed  100.00" in shown
    assert "d is a suspect: " in shown
    command = ["evaluate", "--outputs", "numbers", "--kind", "numbers"]
    assert main([*command, "--save-labels", "agreed.csv"]) == 0
    agreed = [float(row["agreed_number"]) for row in saved(Path("agreed.csv"))]
    assert np.allclose(agreed, prices)
    capsys.readouterr()
    assert main([*command, "--nodes", "d,a"]) == 0
    assert "2 nodes agree on 8 of 8 numbers" in capsys.readouterr().out
    for name in "abcd":
        np.save(f"masks/{name}.npy", np.eye(3)[np.stack([mask] * 2)])
    assert main(["evaluate", "--outputs", "masks"]) == 2
    assert "if these are masks, use --kind masks" in capsys.readouterr().err
    assert main(["evaluate", "--outputs", "numbers"]) == 2
    assert "--kind numbers if they are plain numbers" in capsys.readouterr().err


@pytest.mark.slow
def test_questions_that_are_asked_again_are_no_model(
    votes: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    rows = [
        f"Capital of {land}?,{city}.,It is {city},{'**' * (row % 2)}{city}"
        for row, (land, city) in enumerate([("France", "Paris"), ("Italy", "Rome")] * 15)
    ]
    header = "question,gpt,claude,llama"
    votes.write_text("\n".join([header, *rows]), encoding="utf-8")
    assert main(["evaluate", "--outputs", str(votes), "--profile", "hardened"]) == 2
    assert 'kind = "texts"' in capsys.readouterr().err
    assert main(["evaluate", "--outputs", str(votes), "--kind", "texts"]) == 0
    assert "30 samples of 2 classes, 3 nodes" in capsys.readouterr().out


@pytest.mark.slow  # Runs whole votes.
def test_masks_can_be_pictures_in_a_folder_for_each_model(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    masks = np.random.default_rng(1).integers(3, size=(2, 12, 20)).astype(np.uint8)
    for model, lie in {"unet": 0, "fcn": 0, "vit": 0, "bad": 1, "ground_truth": 0}.items():
        Path("masks", model).mkdir(parents=True)
        for number, mask in enumerate((masks + lie) % 3):
            picture = Image.fromarray(mask)
            if model == "fcn":
                picture.putpalette([0, 0, 0, 255, 0, 0, 0, 255, 0])
            picture.save(f"masks/{model}/{number}.png")
    command = ["evaluate", "--kind", "masks", "--outputs"]
    assert main([*command, "masks", "--save-labels", "agreed.npy"]) == 0
    assert np.load("agreed.npy").tolist() == masks.tolist()
    shown = capsys.readouterr().out
    assert "4 nodes decided 480 of 480 places" in shown
    assert "agreed  100.00" in shown
    assert main(["evaluate", "--outputs", "masks"]) == 2
    assert "if these are masks, use --kind masks" in capsys.readouterr().err
    one_each = [f"masks/{model}/1.png" for model in ("unet", "fcn", "vit")]
    assert main([*command, *one_each]) == 2, "all of them are called 1"
    assert main([*command, "masks/unet"]) == 2
    assert "unclear which model each belongs to" in capsys.readouterr().err
    Image.new("RGB", (20, 12), "red").save("masks/unet/1.png")
    assert main([*command, "masks", "--exclude", "bad"]) == 0
    said = capsys.readouterr()
    assert "unet abstains in 1 of 2 images: masks/unet/1.png is a colour image" in said.err
    assert "3 nodes decided 480 of 480 places" in said.out
    assert main([*command, "masks", "--nodes", "unet,vit"]) == 2
    assert "1.png is a colour image" in capsys.readouterr().err
    assert main([*command, "masks", "--nodes", "unet,vit", "--samples", "1"]) == 0
    assert "2 nodes decided 240 of 240 places" in capsys.readouterr().out
    Image.new("L", (2000, 1000)).save("masks/unet/1.png")
    assert main([*command, "masks"]) == 0
    assert "1.png has 2,000,000 pixels, and others have 240" in capsys.readouterr().err
    Path("masks/unet/1.png").unlink()
    assert main([*command, "masks"]) == 0
    assert "there is no mask for image 1" in capsys.readouterr().err


@pytest.mark.slow
def test_pictures_differ_in_size_and_true_masks_are_matched_by_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    wide = np.arange(24, dtype=np.uint8).reshape(4, 6) % 5
    for model, dtype in {"ann": "u1", "bob": ">u2", "eve": "f4", "joe": "i4"}.items():
        Path("masks", model).mkdir(parents=True)
        for name, mask in {"tall": wide.T, "wide": wide}.items():
            Image.fromarray(mask.astype(dtype)).save(f"masks/{model}/{name}.tif")
    Path("truth").mkdir()
    Image.fromarray(wide).save("truth/other.png")
    command = ["evaluate", "--kind", "masks", "--outputs", "masks", "--labels", "truth"]
    assert main(command) == 2
    assert "there is no true mask for the image 'tall'" in capsys.readouterr().err
    Image.fromarray(np.where(wide == 3, 255, wide).astype(np.uint8)).save("truth/wide.png")
    for _ in range(2):
        assert main([*command, "--save-labels", "agreed.npz"]) == 0
    shown = capsys.readouterr()
    assert "1 of 2 images has no true mask" in shown.err
    assert "of the 19 pixels with a true class\nagreed  100.00" in shown.out
    with np.load("agreed.npz") as agreed:
        assert agreed["tall/labels"].tolist() == wide.T.tolist()
        assert agreed["wide/support"].tolist() == np.full(wide.shape, 4).tolist()
    assert main([*command, "--save-labels", "agreed.npy"]) == 2
    assert "the images differ in size; name an .npz file" in capsys.readouterr().err


@pytest.mark.slow
def test_samples_can_have_several_labels(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("tags").mkdir()
    random = np.random.default_rng(0)
    tags = pd.DataFrame(random.integers(2, size=(30, 3)), columns=["cat", "dog", "sofa"])
    tags.insert(0, "image", [f"{number}.png" for number in range(30)])
    tags.to_csv("truth.csv", index=False)
    names = ["cat", "dog", "sofa"]
    for model in ("vit", "clip", "resnet"):
        logits = tags.copy()
        logits[names] = 4.0 * tags[names] - 2 + random.normal(size=(30, 3)) / 4
        logits.sample(frac=1, random_state=1)[["sofa", "image", "cat", "dog"]].to_csv(
            f"tags/{model}.csv", index=False
        )
    liar = tags.copy()
    liar[names] = 1 - tags[names]
    liar.to_csv("tags/liar.csv", index=False)
    command = ["evaluate", "--kind", "multilabel", "--outputs", "tags", "--labels", "truth.csv"]
    for _ in range(2):
        assert main([*command, "--save-labels", "agreed.csv"]) == 0, "its own file is replaced"
    shown = capsys.readouterr().out
    assert "agreed  100.00" in shown
    assert "liar    0.00" in shown
    agreed = pd.read_csv("agreed.csv").set_index("sample")
    assert agreed.loc[tags.image, names].to_numpy().tolist() == tags[names].to_numpy().tolist()
    assert agreed.agreed_labels["0.png"] == "; ".join(name for name in names if tags[name][0])
    assert main(["evaluate", "--kind", "multilabel", "--outputs", "truth.csv"]) == 2
    assert "has tags of only one model; give a file for each model" in capsys.readouterr().err


@pytest.mark.slow
def test_options_settle_whether_a_column_has_row_numbers_or_answers(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "prices.csv"
    path.write_text("a,b,c,d\n1,1.1,1.2,9\n2,2.2,2.1,9\n3,2.9,3.3,9\n")
    command = ["evaluate", "--outputs", str(path), "--kind", "numbers"]
    assert main(command) == 2
    assert "# if it has the voters b, c" in capsys.readouterr().err
    for option, nodes in (["--index-col", "a"], 3), (["--usecols", "a,b,c,d"], 4):
        assert main([*command, *option]) == 0
        assert f"{nodes} nodes agree on 3 of 3 numbers" in capsys.readouterr().out


@pytest.mark.parametrize("strays", ["", ";owl", ";a;b;c"])
def test_stray_tags_do_not_raise_the_accuracy(
    strays: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """No honest model knows the true tag ``owl``, so one of the four places is wrong."""
    for name in "abcd":
        (tmp_path / f"{name}.csv").write_text(f"id,tags\nx,cat{strays * (name == 'a')}\ny,cat\n")
    (tmp_path / "labels.csv").write_text("id,tags\nx,cat\ny,cat;owl\n")
    schema = ["--schema", "sample=id", "tags=tags", "split=;"]
    assert main(["evaluate", "--outputs", str(tmp_path), *schema]) == 0
    assert "agreed  75.00" in capsys.readouterr().out


@pytest.mark.parametrize(
    "day", ["feb", "the week that begins on the first Monday of February, " * 2]
)
def test_a_table_of_numbers_has_one_line_for_each_sample(
    day: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "96")
    rows = [["day", *(f"forecaster_{number}" for number in range(10))]]
    rows += [[f"{day}{row}", *(20.1234 + row + n / 7 for n in range(10))] for row in range(3)]
    (tmp_path / "a.tsv").write_text("\n".join("\t".join(map(str, row)) for row in rows))
    schema = "--schema", "sample=day", "number={model}"
    assert main(["evaluate", "--outputs", str(tmp_path / "a.tsv"), *schema]) == 0
    header, *lines = capsys.readouterr().out.split("\n\n")[1].splitlines()
    firsts = [line for line in lines if line.endswith("...")]
    assert [line.startswith(day[:20]) for line in firsts] == [True] * 3
    assert len(lines) == 3 or len(day) > 96, "only a name that is too long goes on in another line"
    assert max(map(len, [header, *lines])) <= 96
    assert header.endswith("more")
