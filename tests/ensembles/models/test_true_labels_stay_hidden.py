"""No model gets the true labels unless the user names their column."""

import warnings
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from tests.ensembles.helpers.chat_servers import chat_server
from tests.soaking import scaled

pytestmark = pytest.mark.usefixtures("own_folder")

CLASSES = ["negative", "positive"]
REVIEWS = pd.DataFrame({"review": [f"Film {n}" for n in range(6)], "mood": CLASSES * 3})
SUMS = pd.DataFrame({"id": ["a", "b"], "Sum (€)?": ["2+2", "3+4"], "answer": ["4", "7"]})


def received(inputs: object, **options: object) -> tuple[list[object], str]:
    """Return what a function gets, and the warnings."""
    given: list[object] = []
    with warnings.catch_warnings(record=True, action="always") as said:
        poqi.ask([lambda batch: given.extend(batch) or [None] * len(batch)], inputs, **options)
    return given, " ".join(str(one.message) for one in said)


@pytest.mark.slow_after_first
@pytest.mark.parametrize("seed", range(scaled(ci=3, soak=12)))
def test_any_renaming_of_the_labels_is_withheld_and_no_other_column(seed: int) -> None:
    random = np.random.default_rng(seed)
    count = random.integers(2, 6)
    labels = random.permutation(np.arange(40) % count)
    names = [random.permutation(count), [f"word {n}" for n in range(count)], random.random(count)]
    nearly = labels.copy()
    nearly[0] = (nearly[0] + 1) % count
    columns = {
        "text": [f"text {n}" for n in range(40)],
        "nearly": nearly,
        "constant": 1,
        "copy": np.asarray(names[seed % 3])[labels],
        "target": labels,
    }
    table = pd.DataFrame(columns)[random.permutation([*columns])]
    table.to_csv("a.csv", index=False)
    table.to_json("a.jsonl", orient="records", lines=True)
    inputs = [table, "a.csv", "a.jsonl", table.to_dict("records")][seed % 4]
    given, said = received(inputs)
    assert {*given[0]} == {"text", "nearly", "constant"}
    assert "no model gets 'copy'" in said
    assert {*received(inputs, usecols=["text", "copy"])[0][0]} == {"text", "copy"}


def test_a_column_of_classes_is_withheld_whatever_its_name() -> None:
    table = REVIEWS.assign(mood=REVIEWS["mood"].str.upper(), code=[7, 3] * 3)
    given, said = received(table, classes=CLASSES)
    assert given == [*REVIEWS["review"]]
    assert "'mood', 'code', which gives the true labels away; to measure accuracy, use" in said


def test_a_sloppy_copy_is_withheld_or_stops_the_run() -> None:
    table = REVIEWS.assign(label=[0, 1] * 3)
    table.loc[0, "mood"] = "Negative "
    assert received(table)[0] == [*REVIEWS["review"]]
    table.loc[0, "mood"] = "positive"
    with pytest.raises(ValueError, match=r"include 'mood'.* usecols="):
        received(table, classes=CLASSES)
    assert received(table, classes=CLASSES, usecols=["review"])[0] == [*REVIEWS["review"]]


def test_without_true_labels_columns_of_classes_stop_nothing() -> None:
    table = REVIEWS.assign(other=sorted(CLASSES * 3))
    assert received(table, classes=CLASSES)[0] == table.to_dict("records")


def test_columns_that_match_only_because_all_labels_differ_stay() -> None:
    table = pd.DataFrame({"q": ["a?", "b?"], "hint": ["x", "y"], "label": [0, 1]})
    assert received(table)[0][0] == {"q": "a?", "hint": "x"}
    assert received(table.assign(label_text=["no", "yes"]))[0][0] == {"q": "a?", "hint": "x"}
    with pytest.raises(ValueError, match="include 'solution'"):
        received(table.assign(solution=["So 0.", "So 1."]))


def test_an_answer_that_the_models_judge_stops_nothing() -> None:
    rows = [{"question": f"{n}+1?", "answer": f"{n + n % 2}", "label": n % 2} for n in range(40)]
    assert [*received(rows)[0][0]] == ["question", "answer"]


@pytest.mark.slow  # Runs models.
def test_any_column_can_be_named_and_then_counts_for_the_cache() -> None:
    with chat_server() as (api, requests):

        def sent(prompt: str, table: pd.DataFrame = SUMS, **options: object) -> list[str]:
            requests.clear()
            poqi.ask([f"chat:m@{api}"], table, label_col="answer", prompt=prompt, **options)
            return sorted(request.question for request in requests)

        assert sent("{Sum (€)?}") == ["2+2", "3+4"]
        assert sent(r"{input} \boxed{answer} {{answer}}")[0] == r"2+2 \boxed{answer} {{answer}}"
        assert sent("{id}: {input}") == ["a: 2+2", "b: 3+4"]
        assert sent("{id}: {input}", SUMS.assign(id=["a", "c"])) == ["c: 3+4"]
        with pytest.raises(ValueError, match=r"the prompt names 'answer'.* usecols="):
            sent("Is {input} {answer}?")
        assert not requests
        assert sent("Is {Sum (€)?} {answer}?", usecols=["Sum (€)?", "answer"])[0] == "Is 2+2 4?"
        with pytest.raises(ValueError, match=r"has \{sum\}, but there is only .*'id'"):
            sent("{sum}")


@pytest.mark.slow  # Runs models.
def test_the_first_prompt_is_printed_as_it_is_sent(capsys: pytest.CaptureFixture[str]) -> None:
    REVIEWS.to_csv("a.csv", index=False)
    Path("true.txt").write_text("\n".join("01" * 3))
    with chat_server() as (api, requests):
        command = ["evaluate", "--inputs=a.csv", f"--model=chat:m@{api}", "--prompt=Mood?\n{input}"]
        assert (main(command), requests) == (2, [])
        assert "--usecols" in capsys.readouterr().err
        main([*command, "--classes=sad,glad"])
        printed = capsys.readouterr().err
        assert "for m:\n  " + requests[0].question.replace("\n", "\n  ") in printed
        assert "warning: {input} has the columns 'review', 'mood'; if one has the true" in printed
        requests.clear()
        main([*command, "--labels=true.txt"])
        assert requests[0].question == "Mood?\nFilm 0"


CAPITALS = {"France": "Paris", "Italy": "Rome", "Peru": "Lima", "Japan": "Tokyo"}


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("styles", [2, 9])
@pytest.mark.parametrize("truth", ["expected", "answer"])
@pytest.mark.parametrize(
    ("name", "question", "has_seeds"),
    [
        ("q", "Name the capital of {}.", True),
        ("q", "{}'s capital?", True),
        ("q", "{}", False),
        ("prompt", "{}", True),
    ],
)
def test_a_question_with_one_answer_is_not_a_copy_of_it(
    name: str, question: str, has_seeds: bool, truth: str, styles: int
) -> None:
    table = pd.DataFrame(
        {name: question.format(land), "style": f"style {style}", truth: city}
        for land, city in CAPITALS.items()
        for style in range(styles)
    )
    if has_seeds:
        table["seed"] = range(len(table))
    given, said = received(table.assign(again=table[truth]), classes=[*CAPITALS.values()])
    assert given == table.drop(columns=truth).to_dict("records")
    assert repr(name) not in said


@pytest.mark.parametrize("end", ["", "."])
@pytest.mark.parametrize("beside", [{"text": "message {}"}, {"size": "{}.5", "count": "{}"}])
def test_a_long_name_of_a_class_is_a_copy_too(beside: dict[str, str], end: str) -> None:
    names = f"the customer wants to buy{end}", f"the customer wants a refund{end}"
    rows = [{key: cell.format(n) for key, cell in beside.items()} for n in range(40)]
    rows = [row | {"wish": names[n % 2], "label": n % 2} for n, row in enumerate(rows)]
    given, said = received(rows)
    assert "customer" not in str(given)
    assert "no model gets 'wish'" in said


def test_the_names_of_many_classes_are_a_copy_of_their_numbers() -> None:
    rows = [{"text": f"t{n}", "intent": f"lost card {n % 20}", "label": n % 20} for n in range(60)]
    assert received(rows)[0] == [row["text"] for row in rows]


@pytest.mark.slow_after_first
@pytest.mark.each_value
@pytest.mark.parametrize("name", ["answer", "Correct answer", "human_verdict", "solution"])
@pytest.mark.parametrize("beside", [{}, {"is_hard": ["no"] * 5 + ["yes"]}, {"label": [0, 1] * 3}])
def test_yes_and_no_under_the_name_of_a_label_are_withheld(name: str, beside: dict) -> None:
    table = pd.DataFrame({"question": [*"abcdef"], "passage": [*"uvwxyz"], **beside})
    given, said = received(table.assign(**{name: ["no", "yes"] * 3}), classes=["no", "yes"])
    assert {*given[0]} == {*table} - {"label"}
    assert f"no model gets {name!r}" in said
