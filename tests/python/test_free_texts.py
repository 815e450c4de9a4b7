"""Free-form texts of language models count as the same answer if they say the same thing.

In these tests, no list of possible answers is given.
"""

from random import Random

import pandas as pd
import pytest

import poqi

CAPITALS = ["Paris", "Rome", "New York", "St. Petersburg"]
SENTENCES = [
    "{}",
    "{}.",
    "**{}**",
    "The answer is {}.",
    "It's {}!",
    "I think it is {}.",
    "The capital is {}.",
    "{} is the capital.",
    "Answer: {}\nExplanation: it is a large city.",
    "<think>Berlin?</think>\\boxed{{{}}}",
]


@pytest.mark.parametrize(
    ("texts", "stated"),
    [
        (["Paris", "PARIS!", "It is paris."], ["Paris"] * 3),
        (
            ["The capital is Paris.", "paris", "Rome is the capital."],
            ["paris", "paris", "Rome is the capital"],
        ),
        (["Yes, it is.", "yes", "No."], ["yes", "yes", "No"]),
        (["It is not Paris.", "Paris", "Paris"], ["not Paris", "Paris", "Paris"]),
        (["I don't think it is Paris.", "Paris", "Paris"], [None, "Paris", "Paris"]),
        (["I don't think the answer is Paris.", "Paris", "Rome"], [None, "Paris", "Rome"]),
        (["As an AI, I cannot answer this.", "Na", "The answer is **Na**."], [None, "Na", "Na"]),
        (["I cannot help with that.", "I'm sorry.", "Paris"], [None, None, "Paris"]),
        (["a polar bear", "bear", "It is a polar bear."], ["polar bear", "bear", "polar bear"]),
        (["St. Louis", "St. Petersburg", "St"], ["St. Louis", "St. Petersburg", "St"]),
        (["1,000", "The result is 1000.", "= 1000.5"], ["1000", "1000", "= 1000.5"]),
        (["3.5", "3", "The ratio is 3:5"], ["3.5", "3", "ratio is 3:5"]),
        (["Mercury, Venus", "Mercury", "Venus"], ["Mercury, Venus", "Mercury", "Venus"]),
    ],
    ids=str,
)
def test_a_text_counts_for_what_it_states(texts: list[str], stated: list[str | None]) -> None:
    result = poqi.agree([[text] for text in texts], kind="texts")
    found = [None if label < 0 else result.classes[label] for label in result.predictions[:, 0]]
    assert found == stated


def test_sentences_are_read_as_with_options() -> None:
    random = Random(0)
    answers = [[random.choice([*CAPITALS, ""]) for _ in range(200)] for _ in range(4)]
    texts = [
        [random.choice(SENTENCES).format(one) if one else "" for one in node] for node in answers
    ]
    free = poqi.agree(texts, kind="texts")
    listed = poqi.agree(texts, options=CAPITALS)
    assert free.answers.tolist() == listed.answers.tolist()
    assert free.support.tolist() == listed.support.tolist()


def test_a_table_can_have_the_same_question_twice() -> None:
    table = pd.DataFrame({"question": ["2 + 2?"] * 2 + ["2 + 3?"], "gpt": ["4", "It is 4.", "5"]})
    table = table.assign(claude=["4.", "4", "five"], llama=["4", "5", "5"])
    assert poqi.agree(table, kind="texts").answers.tolist() == ["4", "4", "5"]
    with pytest.raises(ValueError, match="'choices' seems to contain the possible answers"):
        poqi.agree(table.assign(choices="4; 5"), kind="texts")


def test_a_column_of_lists_can_be_the_options() -> None:
    lists = pd.Series([["Paris", "Rome"], ["4", "5"]])
    result = poqi.agree([["Paris.", "It is 4."], ["paris", "5"], ["Rome", "4"]], options=lists)
    assert result.answers.tolist() == ["Paris", "4"]
    with pytest.raises(ValueError, match="list them with options="):
        poqi.agree([["Paris."], ["paris"]], match=lambda text, options: text)


def test_free_texts_that_are_taken_for_votes_are_warned_about() -> None:
    votes = {"gpt": ["Paris"], "claude": ["**Paris**"], "llama": ["Rome"]}
    with pytest.warns(UserWarning, match="'Paris' and '\\*\\*Paris\\*\\*' count as different"):
        poqi.agree(votes)
    assert poqi.agree(votes, kind="texts").support.tolist() == [2]
