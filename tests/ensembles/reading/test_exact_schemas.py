"""A schema is obeyed exactly, and each one in the manual reads what the manual says."""

import json
import re
import shlex
from pathlib import Path
from random import Random

import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_ensembles.reading.schema import as_keys, keys_in, schemas_of
from tests.ensembles.helpers.read_files import vote_and_warnings, vote_on
from tests.soaking import scaled

ROOT = Path(__file__).parents[3]
PAGES = "\n".join(path.read_text("utf-8") for path in sorted(ROOT.glob("docs/**/*.md")))
FORMATS = (ROOT / "docs/reference/input-formats.md").read_text("utf-8")

TABLE = {
    re.findall("`(.*?)`", schema)[0]: re.findall("`(.*?)`", data)
    for data, schema in re.findall(
        r"^\| (.*) \| (`.*) \|$", FORMATS.partition("| your data |")[2].split("\n\n")[0], re.M
    )
}
"""Schema in the manual's table -> the examples of data beside it."""

IN_TEXT = re.findall(r"--schema ((?:'\w+=[^']*' ?|\w+=[^\s`]+ ?)+)", PAGES)
"""Schemas in the commands of all pages; ``KEY=REGEX`` only shows a form."""

MODELS, PETS = ("ann", "bob", "eve", "joe"), ["cat", "dog", "dog"]
ROWS = [*zip("abc", PETS, [(0.8, 0.2), (0.3, 0.7), (0.1, 0.9)], strict=True)]


def lines(*rows: str) -> str:
    return "".join(f"{row}\n" for row in rows)


def for_each_model(*rows: str, name: str = "{}.csv") -> dict[str, str]:
    return {name.format(model): lines(*rows) for model in MODELS}


def cells(header: str, *rows: list[str]) -> dict[str, str]:
    return {"a.tsv": lines(header, *("\t".join([f"s{n}", *row]) for n, row in enumerate(rows)))}


def examples(shown: list[str]) -> dict[str, tuple[dict[str, str], str, list[str]]]:
    """Return schema -> files, models and answers; ``shown`` has the page's own data for it."""
    first, last = (shown or [""])[0], (shown or [""])[-1]
    everybody, own = " ".join(MODELS), {"a.json": first}
    wide = lines("id,comment,ann,bob,eve,joe", *(f"{n},dog" + f",{pet}" * 4 for n, pet, _ in ROWS))
    long = lines("label,worker,task", *(f"{p},{m},{n}" for n, p, _ in ROWS for m in MODELS))
    scores = [f"{n},{a},{b}" for n, _, (a, b) in ROWS]
    named = [f"{n},{pet}" for n, pet, _ in ROWS]
    labelled = {"labels.csv": lines("id,label", *named), **for_each_model("id,pred", *named)}
    pets = {
        "sample=id answer={model} ignore=comment": {"a.csv": wide},
        "sample=task model=worker answer=label": {"a.csv": long},
        "files=run_{model}.csv sample=Id scores={class}": {
            "notes.csv": "not, a\ntable",
            **for_each_model("Id,cat,dog", *scores, name="run_{}.csv"),
        },
        "sample=image answer=label scores=score": for_each_model(
            "image,label,score", *(f"{n},cat,{a}\n{n},dog,{b}" for n, _, (a, b) in ROWS)
        ),
        "scores={model}_p_{class}": {
            "a.csv": lines(
                ",".join(f"{model}_p_cat,{model}_p_dog" for model in MODELS),
                *(",".join([f"{a},{b}"] * 4) for *_, (a, b) in ROWS),
            )
        },
        "sample=query sample=document answer=grade": for_each_model(
            "query,document,grade", "1,1,cat", "1,2,dog", "2,1,dog"
        ),
        "sample=question_id answer=pred truth=answer": for_each_model(
            "question_id,answer,pred", *(f"{n},cat,{pet}" for n, pet, _ in ROWS)
        ),
        r"'extract=GRADE: (\w)'": for_each_model(
            "id,reply", *(f"{n},Not B. GRADE: {pet[0]}" for n, pet, _ in ROWS)
        ),
        "match=id": labelled,
        "match=position": labelled,
        "trust_labels=true": labelled,
        "missing=-100": for_each_model("id,pred", *named)
        | {
            f"{one}.csv": lines("id,pred", *(f"{n},-100" for n, *_ in ROWS[:1]), *named[1:])
            for one in MODELS[:2]
        },
        "missing=None": for_each_model("id,pred", *(f"{n},{pet}" for n, pet, _ in ROWS)),
    }
    return {
        **{
            keys: (files, everybody, [*"cdd"] if "GRADE" in keys else PETS)
            for keys, files in pets.items()
        },
        "answer={model}/solution": ({"a.jsonl": lines(first, first)}, "gpt llama", [*"77"]),
        "answer={sample}/{model}": (own, "ann bob", ["yes", "no"]),
        "answer=grades/{model}": (own, "ann bob", [*"10"]),
        "answer=votes/*/label model=votes/*/by": ({"a.json": f"[{first}]"}, "ann bob", ["1"]),
        "answer=votes/{model}": (cells("id\tvotes", [first], [first]), "0 1 2", [*"11"]),
        "answer=votes model=voters split=,": (
            cells("id\tvotes\tvoters", [first, last], [first, last]),
            "ann bob eve",
            ["yes", "yes"],
        ),
    }


BOXES = "box=rect answer=tag"
SCHEMAS = sorted({*TABLE, *(one.strip() for one in IN_TEXT if "=REGEX" not in one)} - {BOXES})


def test_the_schemas_of_the_manual_are_found() -> None:
    assert len(TABLE) > 10
    assert {BOXES, "sample=question_id answer=pred truth=answer"} <= {*IN_TEXT}


@pytest.mark.slow
@pytest.mark.parametrize("keys", SCHEMAS)
def test_a_schema_of_the_manual_reads_the_same_at_every_door(keys: str, tmp_path: Path) -> None:
    files, models, answers = examples(TABLE.get(keys, []))[keys]
    folder, saved = tmp_path / "data", tmp_path / "agreed.csv"
    folder.mkdir()
    for name, text in files.items():
        (folder / name).write_text(text)
    command = ["evaluate", "--profile", "hardened", "--outputs", str(folder)]
    assert main([*command, "--save-labels", str(saved), "--schema", *shlex.split(keys)]) == 0
    assert pd.read_csv(saved, dtype=str)["agreed_label"].tolist() == answers
    schema = as_keys(schemas_of(keys_in(shlex.split(keys))))
    results = [vote_on(folder, **schema)]
    if "a.json" in files:
        results.append(vote_on(json.loads(files["a.json"]), schema=schema))
    (folder / "schema.toml").write_text(json.dumps(schema))
    for result in *results, vote_on(folder):
        assert (" ".join(result.nodes), [*map(str, result.answers)]) == (models, answers)


@pytest.mark.slow
def test_the_other_forms_that_the_manual_shows(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for folder in "runs", "boxes":
        Path(folder).mkdir()
    for name, text in examples([])["sample=question_id answer=pred truth=answer"][0].items():
        Path("runs", name).write_text(text)
        Path("boxes", name).write_text('image,tag,rect\nx,car,"[0, 0, 9, 9]"\n')
    (call,) = re.findall(r"^poqi\.agree\(.*", FORMATS, re.M)
    assert eval(call, {"poqi": poqi}).answers.tolist() == PETS
    (line,) = re.findall("Keys such as `(.*?)`", FORMATS)
    (regexes,) = re.findall("the wanted part: `(.*?)`", FORMATS)
    Path("a.toml").write_text(f"{line}\nextract = {regexes}")
    assert vote_on([{"pred": ["Q: 1\nA: 2"]}] * 3, schema="a.toml").answers.tolist() == ["2"]
    by_name = pd.DataFrame({"votes": TABLE["answer=votes/{model}"][1:] * 2})
    assert vote_on(by_name, answer="votes/{model}").nodes == ("ann", "bob")
    records = [json.loads(TABLE["answer=votes/*/label model=votes/*/by"][0])]
    Path("a.json").write_text(json.dumps(records))
    for given in records, "a.json":
        assert vote_on(given, answer="votes/*/label").nodes == ("0", "1")
    for keys, cast in ({"answer": "{model}"}, [2]), ({"answer": "{sample}"}, [1, 1]):
        Path("a.json").write_text('{"x": "cat", "y": "cat"}')
        assert vote_on("a.json", **keys).cast.tolist() == cast
    command = ["evaluate", "--outputs", "boxes", "--kind", "xyxy", "--save-labels", "agreed.csv"]
    assert main([*command, "--schema", *BOXES.split()]) == 0
    assert pd.read_csv("agreed.csv")["tag"].tolist() == ["car"]


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize("seed", range(scaled(ci=8, soak=30)))
def test_other_fields_do_not_change_what_a_path_means(seed: int, tmp_path: Path) -> None:
    random = Random(seed)
    labels = random.choice([[0, 1], ["x", "y", "z"], ["x", 1], [0.5, 1.5]])
    names = random.choice([MODELS, ("0", "1", "2"), ("data", "index", "columns", "names")])
    rows = range(random.choice([2, len(names), 9]))
    votes = {
        name: [*random.sample(labels, 2), *random.choices(labels, k=len(rows) - 2)]
        for name in names
    }
    top = random.choice(["grades", "data", "annotations"])
    others = [{}, {"title": "a"}, {"times": votes}, {"n": {names[0]: 1}}, {"seen": [1, 2]}]
    other = random.choice(others)
    by_sample = {name: {f"q{row}": own[row] for row in rows} for name, own in votes.items()}
    records = [{name: own[row] for name, own in votes.items()} for row in rows]
    documents = [
        ({top: votes} | other, {"answer": f"{top}/{{model}}"}),
        ({top: votes} | other, {"answer": [f"{top}/{name}" for name in names]}),
        ({"a": {top: votes}} | other, {"answer": f"a/{top}/{{model}}"}),
        ({name: {top: own} for name, own in votes.items()}, {"answer": f"{{model}}/{top}"}),
        ({top: by_sample} | other, {"answer": f"{top}/{{model}}/{{sample}}"}),
        (by_sample, {"answer": "{model}/{sample}"}),
        (by_sample, {"answer": "{model}"}),
        ([{top: one} | other for one in records], {"answer": f"{top}/{{model}}"}),
        (
            [one | {"about": {"by": "x"}} for one in records],
            {"answer": "{model}", "ignore": "about"},
        ),
    ]
    for document, keys in documents:
        (tmp_path / "a.json").write_text(json.dumps(document))
        for given in tmp_path / "a.json", *([document] if "{" in "".join(keys["answer"]) else []):
            result = vote_on(given, **keys)
            read = [
                [str(result.classes[n] if result.classes else n) for n in own]
                for own in result.predictions
            ]
            assert read == [[*map(str, own)] for own in votes.values()], (keys, document)


@pytest.mark.slow
def test_scores_below_a_single_key(tmp_path: Path) -> None:
    scores = {"cat": [0.8, 0.3, 0.1], "dog": [0.2, 0.7, 0.9]}
    by_sample = {name: row for name, _, row in ROWS}
    for own, path in (scores, "p/{class}"), (by_sample, "p/{sample}"):
        for name, text in for_each_model(json.dumps({"p": own}), name="{}.json").items():
            (tmp_path / name).write_text(text)
        assert vote_on(tmp_path, scores=path).labels.tolist() == [0, 1, 1]
    everything = {"p": dict.fromkeys(MODELS, scores)}
    assert vote_on(everything, scores="p/{model}/{class}").answers.tolist() == PETS


@pytest.mark.slow_after_first
@pytest.mark.parametrize("orient", ["columns", "index", "split", "table", "records", "list"])
def test_a_frame_with_lists_is_still_read_from_json(orient: str, tmp_path: Path) -> None:
    frame = pd.DataFrame({"id": [*"abc"], "votes": [[1, 1, 0, 1], [0] * 4, [1] * 4]})
    text = json.dumps(frame.to_dict(orient)) if orient == "list" else frame.to_json(orient=orient)
    (tmp_path / "a.json").write_text(text)
    for keys in {}, {"sample": "id"}:
        result = vote_on(tmp_path / "a.json", answer="votes/{model}", **keys)
        assert [*map(int, result.answers)] == [1, 0, 1]


def test_a_list_of_another_length_is_not_dropped_without_a_word() -> None:
    votes = dict.fromkeys(MODELS, PETS) | {"kim": PETS[:2]}
    (warning,) = vote_and_warnings(votes, answer="{model}")[1]
    assert "kim in the table has no vote" in warning
    assert not vote_and_warnings(votes, answer="{model}", ignore="kim")[1]


@pytest.mark.slow
def test_the_saved_names_of_samples_with_two_keys(tmp_path: Path) -> None:
    page = (ROOT / "docs/guide/answers.md").read_text("utf-8")
    shown = re.search(
        r"`(.*)` from two columns, and the tuple `(.*)` from two index",
        page.rpartition("whole name")[2],
    )
    keys = {"patient": ["anna", "bo"], "visit": [2, 2]}
    frame = pd.DataFrame(keys | dict.fromkeys(MODELS, PETS[:2]))
    results = vote_on(frame, sample=[*keys], answer=MODELS), vote_on(frame.set_index([*keys]))
    for result, name in zip(results, shown.groups(), strict=True):
        result.save(tmp_path / "a.csv")
        saved = pd.read_csv(tmp_path / "a.csv")
        assert (saved["sample"][0], saved[[*keys]].to_dict("list")) == (name, keys)
