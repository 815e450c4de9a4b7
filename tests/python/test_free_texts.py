"""Free-form texts of language models count as the same answer if they say the same thing.

In these tests, no list of possible answers is given.
"""

import json
from pathlib import Path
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


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("texts", "stated"),
    [
        (["Paris", "PARIS!", "It is paris."], ["Paris"] * 3),
        (
            ["The capital is Paris.", "paris", "Rome is the capital."],
            ["Paris", "Paris", "Rome"],
        ),
        (["Yes, it is.", "yes", "No."], ["Yes", "Yes", "No"]),
        (["It is not Paris.", "Paris", "Paris"], ["not Paris", "Paris", "Paris"]),
        (["I don't think it is Paris.", "Paris", "Paris"], [None, "Paris", "Paris"]),
        (["I don't think the answer is Paris.", "Paris", "Rome"], [None, "Paris", "Rome"]),
        (["As an AI, I cannot answer this.", "Na", "The answer is **Na**."], [None, "Na", "Na"]),
        (["I cannot help with that.", "I'm sorry.", "Paris"], [None, None, "Paris"]),
        (["a polar bear", "bear", "It is a polar bear."], ["polar bear", "bear", "polar bear"]),
        (["St. Louis", "St. Petersburg", "St"], ["St. Louis", "St. Petersburg", "St"]),
        (["1,000", "The result is 1000.", "= 1000.5"], ["1000", "1000", "1000.5"]),
        (["3.5", "3", "The ratio is 3:5"], ["3.5", "3", "3:5"]),
        (["Mercury, Venus", "Mercury", "Venus"], ["Mercury, Venus", "Mercury", "Venus"]),
    ],
    ids=str,
)
def test_a_text_counts_for_what_it_states(texts: list[str], stated: list[str | None]) -> None:
    result = poqi.agree([[text] for text in texts], kind="texts")
    found = [None if label < 0 else result.classes[label] for label in result.predictions[:, 0]]
    assert found == stated


@pytest.mark.slow
def test_sentences_are_read_as_with_options() -> None:
    random = Random(0)
    answers = [[random.choice([*CAPITALS, ""]) for _ in range(200)] for _ in range(4)]
    texts = [
        [random.choice(SENTENCES).format(one) if one else "" for one in node] for node in answers
    ]
    free = poqi.agree(texts, kind="texts")
    listed = poqi.agree(texts, options=CAPITALS)
    # The last resort in a tie is the first class, and options come in the user's order.
    assert (free.answers == listed.answers)[~listed.tied].all()
    assert free.support.tolist() == listed.support.tolist()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:names repeat")
def test_a_table_can_have_the_same_question_twice() -> None:
    table = pd.DataFrame({"question": ["2 + 2?"] * 2 + ["2 + 3?"], "gpt": ["4", "It is 4.", "5"]})
    table = table.assign(claude=["4.", "4", "five"], llama=["4", "5", "5"])
    assert poqi.agree(table, kind="texts").answers.tolist() == ["4", "4", "5"]
    with pytest.warns(UserWarning, match="no vote for choices"):
        assert len(poqi.agree(table.assign(choices="4; 5"), kind="texts").nodes) == 3


def test_a_column_of_lists_can_be_the_options() -> None:
    lists = pd.Series([["Paris", "Rome"], ["4", "5"]])
    result = poqi.agree([["Paris.", "It is 4."], ["paris", "5"], ["Rome", "4"]], options=lists)
    assert result.answers.tolist() == ["Paris", "4"]
    with pytest.raises(ValueError, match="list them with options="):
        poqi.agree([["Paris."], ["paris"]], match=lambda text, options: text)


def test_free_texts_that_are_taken_for_votes_are_warned_about() -> None:
    votes = {"gpt": ["Paris"], "claude": ["**Paris**"], "llama": ["Rome"]}
    with pytest.warns(UserWarning, match="'\\*\\*Paris\\*\\*' and 'Paris' count as different"):
        poqi.agree(votes)
    assert poqi.agree(votes, kind="texts").support.tolist() == [2]


STATED = {
    "The numbers are odd. The answer is (B).": "B",
    "The answer is (C).\n\nQuestion: Why?\nAnswer: The answer is (D).": "C",
    "The answer is (A). Wait, that is wrong. The answer is (B).": "B",
    "The answer is (A) or (C).": None,
    "The answer is A.\nThe answer is B.\nThe answer is C.": None,
    "B) Rome": "B",
    "B is correct.": "B",
    "I think the answer is probably B.": "B",
    "Answer: B\nExplanation: the answer is not A.": "B",
    "Answer: B\nNo, the answer is not B.": None,
    "Sure! Washington, D.C.": "Washington, D.C.",
    "B. Rome": "B",
    '{"answer": "D", "reason": "it is long"}': "D",
    "Both are good. My final verdict: [[A]]": "A",
    "The answer is E. coli.": "E. coli",
    "The answer is C. S. Lewis.": "C. S. Lewis",
    "The answer is Vitamin C.": "Vitamin C",
    "The answer is a cat.": "cat",
    "Yes or no? No.": "No",
    "The answer (yes or no) is no.": "no",
    "No, it cannot fly.": "No",
    "No, I cannot help with that.": None,
    "Yes. On second thought, no.": None,
    "Six bags of 4 make 24.\n#### 24": "24",
    "We add 12 and 12.\nA: 24": "24",
    "#### Step 1\nAdd 2 and 3.\nSo she earns $1,250 a day.": "1250",
    "1. Add 2 and 3.\n2. Double it.\nThe answer is **10 apples**.": "10",
    "He has 5 apples. Then he buys 3 more and": None,
    "The answer is -0.5.": "-0.5",
    "The answer is .5": ".5",
    "The answer is $2.5 million.": "2.5 million",
    "The answer is 5 pm.": "5 pm",
    "The answer is 12 Angry Men.": "12 Angry Men",
    "The answer is 6 * 4 = 24.": "24",
    "The answer is 5. This answer is plausible.": "5",
    "If the answer is 5, we are done. We are not.": None,
    "<think>The answer is 5.": None,
    "The answer is 5.</think>7": "7",
    "So we get $\\boxed{\\frac{1}{2}}$.": "\\frac{1}{2}",
    "Final answer:\n\\[\nx = 2\\sqrt{3}\n\\]": "2\\sqrt{3}",
    "\\boxed{\\text{(C)}}": "C",
    "\\boxed{12 \\text{ cm}}": "12",
    "The answer is C++.": "C++",
    "Paris (France)": "Paris",
    "Paris. It lies on the Seine.": "Paris",
    "Let me think. There are many cities in France, and": None,
    "The answer is 5! Hope this helps.": "5!",
    "The answer is $18!": "18",
    "The answer is B!": "B",
    "The answer is 3 (or 4).": "3 (or 4)",
    "We factor 1 term. So x = 1 or x = 2.": None,
    "We check all 9. Of the 6 bars, three are red.": None,
    "We check all 9. So no bar is smaller than 6.": None,
    "We add 1 and 2. So the two trains meet after 3 hours.": "3",
    "We add 20 and 30. In two weeks he earns $50.": "50",
}


@pytest.mark.slow  # Runs whole votes.
def test_each_type_of_answer_is_read_or_left_in_doubt() -> None:
    stated = {text: poqi.agree([text] * 4, kind="texts").answers[0] for text in STATED}
    assert stated == STATED


EQUAL_ANSWERS = [
    ["\\frac{1}{2}", "\\dfrac12", "0.50", "1/2", "2^{-1}", "\xbd", "5e-1"],
    ["\\frac{1}{3}", "\\frac{2}{6}"],
    ["0.333"],
    ["1\\frac{1}{2}", "1 1/2", "1\xbd", "3/2"],
    ["25", "5\xb2", "\\sqrt{625}", "25.0", "25\\%"],
    ["26", "\\$26"],
    ["27", "27^\\circ"],
    ["52"],
    ["6", "2*3", "2 \\times 3"],
    ["23"],
    ["2,500,000", "2.5 million", "2.5 \\times 10^6", "2{,}500{,}000"],
    ["\\frac{\\sqrt{2}}{2}", "\\frac{1}{\\sqrt2}", "sqrt(2)/2", "\\sin(\\pi/4)"],
    ["(x+1)^2", "x^2 + 2x + 1", "y = 1 + x(x + 2)"],
    ["2x", "x + x"],
    ["\\sqrt{4x^2}"],
    ["2"],
    ["a + d"],
    ["b + c"],
    ["a - 1", "a-1", "-1 + a"],
    ["-1"],
    ["x - y", "x-y", "x - (y)"],
    ["(1, 2)", "\\left(1, \\frac{4}{2}\\right)"],
    ["[1, 2]"],
    ["(2, 1)"],
    ["1990-1991"],
    ["2000-2001"],
    ["100000000000000001"],
    ["100000000000000002"],
    ["\\int_0^1 f(x) dx", "\\int_0^1 f(x)\\,dx"],
    ["9^{9^{9^9}}"],
    ["\\frac{1}{0}"],
    ["4!", "24", "\\frac{4!}{1! \\cdot 0!}"],
    ["4"],
    ["n!"],
    ["n"],
    ["2 a", "2a"],
    ["2 xy"],
    ["2x = 6"],
    ["x + 4 = 6"],
    ["x = 4, x = 6"],
    ["x = 4; x = 2"],
    ["4, 6", "4} \\text{ and } \\boxed{6", "4}$ or $x = \\boxed{6", "4}\\]\n\\[\\boxed{6"],
    ["7", "4}. Wait, it is \\boxed{7", "7.0} or \\boxed{7", "4}, but no: \\boxed{7"],
    ["4, 8", "4}\\boxed{8", "4}. The other root is \\boxed{8"],
    ["9", "\\boxed{9}", "4}. On second thought, \\boxed{9"],
    ["6 (mod 9)"],
]


@pytest.mark.slow
def test_numbers_and_formulas_are_equal_if_their_values_are() -> None:
    texts = [f"\\boxed{{{one}}}" for group in EQUAL_ANSWERS for one in group]
    labels = iter(labels_of(*texts))
    found = [{next(labels) for _ in group} for group in EQUAL_ANSWERS]
    assert [group for group, own in zip(EQUAL_ANSWERS, found, strict=True) if len(own) > 1] == []
    assert len(set.union({-1}, *found)) == len(EQUAL_ANSWERS) + 1


@pytest.mark.parametrize("form", ["{}", "\\boxed{{{}}}", "The answer is ${}$."])
def test_a_variable_is_kept_whatever_its_letter(form: str) -> None:
    ends = [
        "- 1",
        "- b",
        "\xd7 b",
        "\u2264 3",
        "+ log(b)",
        "b",
        "and b",
        "mod 3",
        "sin t",
        "squared",
    ]
    for letter in "ax":
        texts = [form.format(f"{letter} {end}") for end in ends]
        answers = poqi.agree([texts] * 3, kind="texts").answers
        assert answers.tolist() == [f"{letter} {end}" for end in ends]
    things = ["plus sign", "T-shirt", "1957 Chevy", "log cabin"]
    texts = [form.format(f"a {thing}") for thing in things]
    assert poqi.agree([texts] * 3, kind="texts").answers.tolist() == things


def test_a_type_finds_unmarked_answers_and_rules_out_others() -> None:
    texts = ["Janet makes $18 a day.", "I would pick (B).", "The answer is Paris.", "Yes, 3."]
    for text_type, answers in {
        "number": ["18", None, None, "3"],
        "letter": [None, "B", None, None],
        "yes-no": [None, None, None, "Yes"],
    }.items():
        result = poqi.agree([texts] * 4, text_type=text_type)
        assert result.answers.tolist() == answers
    with pytest.raises(ValueError, match="is one of letter, yes-no, number, formula"):
        poqi.agree([texts] * 4, text_type="date")


@pytest.mark.parametrize("lie", ["capital", "The capital", "is Paris", "\\boxed{" * 50, None])
def test_no_text_changes_how_the_others_are_read(lie: str | None) -> None:
    result = poqi.agree([["The capital is Paris."]] * 3 + [[lie]], kind="texts")
    assert (result.answers.tolist(), result.support.tolist()) == (["Paris"], [3])


@pytest.mark.slow  # Reads a large input.
@pytest.mark.parametrize(
    "piece",
    ["\n", "a\n", "<think>", "answer is ", "not ", "1,", "1", "(", "*", "$", "a is ", "A. ", "{'a"],
)
def test_a_long_text_of_one_model_does_not_stop_the_vote(piece: str) -> None:
    texts = [["Paris"]] * 3 + [["So" + piece * 100_000 + "Rome"]]
    assert poqi.agree(texts, kind="texts").answers.tolist() == ["Paris"]
    assert poqi.agree(texts, options=["Paris", "Rome", "1"]).answers.tolist() == ["Paris"]


def test_the_result_counts_unread_texts_and_names_extract() -> None:
    result = poqi.agree([["A", "B"], ["A", None], ["I cannot say.", "B"]], kind="texts")
    assert result.unreadable == 1
    assert "Texts without a clear answer: 1; to say where it is, use extract=" in repr(result)


def labels_of(*texts: str) -> list[int]:
    """Return the class of each of several answers to one question."""
    return poqi.agree([[text] for text in texts], kind="texts").predictions[:, 0].tolist()


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("one", "same", "other"),
    [
        ("5 km", "5 kilometres", "5 m"),
        ("$5", "5 dollars", "\N{EURO SIGN}5"),
        ("5 (km)", '{"answer": 5, "unit": "km"}', "5 (miles)"),
        ("5 apples", "5", "5 pears"),
        ("5 km per hour", "5 km/hour", "5 km per second"),
        ("So he has 3 cats.", "3 cats", "So he has 3 dogs."),
        ("x = 5", "5", "y = 5"),
        ("90^\\circ", "90 degrees", "90%"),
        ("3", "3 in total", "3 tenths"),
        ("Paris (France)", "Paris", "Paris (Texas)"),
        ("Co", "It is Co.", "CO"),
        ("red; green", "Answer: red; green", "red; blue"),
        ("[[A=B]]", "A=B", "B"),
        ("[[A>B]]", "A > B", "[[A>>B]]"),
    ],
)
def test_answers_differ_if_a_detail_tells_them_apart(one: str, same: str, other: str) -> None:
    first, _, second, third = labels_of(one, one, same, other)
    assert first == second != third >= 0


@pytest.mark.slow
def test_one_model_changes_the_support_of_an_answer_by_one_vote_at_most() -> None:
    random = Random(0)
    pool = ["5", "5 km", "5 m", "5 km per hour", "5 km per day", "5 km m", "7"]
    questions = [random.choices(pool, k=7) for _ in range(300)]
    changed = [[random.choice(pool), *rest] for _, *rest in questions]
    counts = []
    for rows in questions, changed:
        result = poqi.agree([*map(list, zip(*rows, strict=True))], kind="texts")
        counts.append((result.predictions == result.classes.index("5")).sum(axis=0))
    assert abs(counts[0] - counts[1]).max() == 1


def test_an_answer_is_spelled_as_most_models_spell_it_for_that_question() -> None:
    random = Random(0)
    pools = [["CO", "Co"], ["5", "5.0", "35/7"], ["Yes", "yes", "YES"], ["0.5", "1/2"]]
    questions = [random.choices(random.choice(pools), k=5) for _ in range(60)]
    result = poqi.agree([*map(list, zip(*questions, strict=True))], kind="texts")
    for said, agreed in zip(questions, result.answers, strict=True):
        assert said.count(agreed) == max(map(said.count, said))


@pytest.mark.filterwarnings("ignore:no text of")
def test_a_number_in_words_is_not_taken_for_the_digits_of_the_question() -> None:
    texts = ["Three bars are below 6.", "Two of the values are 6.", "It is smaller than 6."]
    for options in {"kind": "texts"}, {"text_type": "number"}:
        assert "6" not in poqi.agree([texts] * 3, **options).answers


def test_a_true_answer_in_another_unit_is_not_met() -> None:
    table = pd.DataFrame({name: ["5 km", "5 km"] for name in "abc"} | {"gold": ["5 m", "5"]})
    result = poqi.agree(table, kind="texts", answer=[*"abc"], truth="gold")
    assert (result.labels == result.truth).tolist() == [False, True]


ESSAY = "Both replies go through the steps with care, and neither skips anything. " * 6

VERDICTS = {
    "The submitted answer is B, which fits the key.\n\nGRADE: C": "C",
    "The correct answer is B. Grade: I": "I",
    "Reference answer: B\nStudent answer: A\n**Judgment:** incorrect": "incorrect",
    "Verdict: FAIL\nThe correct answer is 42.": "FAIL",
    "The answer is 42.\n## Verdict\nPass": "Pass",
    "The answer is B.\nGRADE: C\nConfidence: high": "C",
    "The correct answer is 12.\n\nINCORRECT": "INCORRECT",
    "The correct answer is 12. So the submission is incorrect.": "incorrect",
    "The right answer is B.\nEQUIVALENT: no": "no",
    "The right answer is B.\nSame meaning: no": None,
    "The answer is 7.\nScore: 4": "4",
    "Score: 4\nThe answer is 7, as it says.": "4",
    "Feedback: the answer is 7. [RESULT] 2": "2",
    "The answer is 7. <verdict>yes</verdict>": "yes",
    "The answer is B.\nVERDICT - PASS": "PASS",
    "The answer is B. I would rate it 4.": "4",
    "The correct answer is B.\n\nC": "C",
    "The model wrote \\boxed{12}.\nScore: 0": "0",
    "The student's answer is 5.": None,
    "One says the answer is 4, and one says the answer is 5.": None,
    "Assistant A's answer is slightly better.": None,
    "Answer: B\nScore: 0.9": "B",
    "The answer is B.\nConfidence: 90%": "B",
    "Grade: 5\nIt has 20 pupils, so we get \\boxed{20}.": "20",
    "The verdict was guilty. The answer is (B).": "B",
    "My verdict is that the second reply wins: [[B>A]]": "B>A",
    f"Rating: [[7]]\n{ESSAY} The answer is 12.": "7",
    "The first gets [[A>B]], but in style [[B>A]].": None,
    "The form is [[A]] or [[B]].\nMy verdict: [[B]]": "B",
    "<reasoning>The answer is 5.</reasoning>7": "7",
    "<Thought>The answer is 5.</Thought>7": "7",
    "[THINK]The answer is 5.[/THINK]7": "7",
    "<|begin_of_thought|>The answer is 5.<|end_of_thought|><|begin_of_solution|>7": "7",
    "<|channel|>analysis<|message|>Answer: 5<|end|><|channel|>final<|message|>7<|return|>": "7",
    "<answer>7</answer><analysis>Some say the answer is 5.</analysis>": "7",
    "<scratchpad><reflection>No.</reflection>The answer is 5.": None,
    '{"answer": 42, "confidence": 0.9}': "42",
    '{"reason": "The answer is Oslo.", "verdict": "no"}': "no",
    "{'is_correct': False, 'why': 'The answer is Oslo.'}": "false",
    '```json\n{"label": "cat", "score": 0.9}\n```': "cat",
    'Here it is: {"answer": "B", "note": "the answer is not A"} Anything else?': "B",
    '{"answer": ["red", "blue"]}': "red, blue",
    '{"answer": null, "reason": "The answer is Oslo."}': None,
    '{"answer": "B", "verdict": "wrong"}': None,
    '{"style": 3, "facts": 5}': None,
    '{"reason": "The answer is Oslo. But': None,
    '{"answer": "B", "verd': None,
    '{"reason": "It is 12.", "answer": 1': None,
    '{"steps": [{"answer": "3"}, {"answer": "5"}': None,
    '{"reason": "\\(x\\)\nis.", "answer": "2 \\times \\frac{1}{6}"}': "2 \\times \\frac{1}{6}",
    "{'why': 'As \\(x > 0\\).', 'answer': '\\frac{\\theta}{2}'}": "\\frac{\\theta}{2}",
    '{"reason": "It is 67" tall.", "answer": "67"}': "67",
    '{"answer": "B", "reason": "The "key" says so."}': "B",
    '{"reason": "No comma."\n"answer": 7}': "7",
    '{"reason": "No brace.", "answer": "7"': "7",
    '{"reason": "The answer is 5\n```json\n{"reason": "No.", "answer": "7"}\n```': "7",
    "<|channel>thought\nThe answer is 5.<channel|>7<turn|>": "7",
    "<|channel>thought\nThe answer is 5.": None,
    "<unused94>thought\nThe answer is 5.<unused95>7<end_of_turn>": "7",
    "<|channel|>analysis<|message|>Answer: 5<|end|><|channel|>commentary<|message|>Answer: 6"
    "<|end|><|channel|>final <|constrain|>json<|message|>7": "7",
    "analysisWe add. The answer is 5.assistantfinal7": "7",
    "analysisWe add. The answer is 5.": None,
    "[THINK]The answer is 5.[/THINK]7</s>": "7",
    f"Great question! {ESSAY}": None,
    f"1. {ESSAY}": None,
    f"{ESSAY} The answer is detailed. {ESSAY}": None,
    f"{ESSAY}\nAnswer: Paris\n{ESSAY}": "Paris",
    "The answer is " + "very " * 100 + "good.": None,
    "The answer is " + "1 + " * 100 + "1": None,
    f"Answer: 5\n{ESSAY * 30}\nNo, the answer is 7.\n{ESSAY * 30}": None,
    f"Answer: 5\n{ESSAY * 60}": "5",
    "The answer is 5. No: \\boxed{7": None,
    "Answer:\n1. Wash it.\n2. Dry it.": None,
    "```python\nimport os\nprint(os.name)\n```": None,
}


@pytest.mark.slow
def test_a_verdict_beats_quoted_answers_and_leftovers_are_no_answers() -> None:
    result = poqi.agree([[*VERDICTS]] * 4, kind="texts")
    answers = [answer and answer.casefold() for answer in result.answers]
    assert dict(zip(VERDICTS, answers, strict=True)) == {
        text: verdict and verdict.casefold() for text, verdict in VERDICTS.items()
    }


def test_extract_skips_reasoning_and_tells_of_misses_and_of_rivals() -> None:
    texts = {
        "a": ["<think>GRADE=I?</think>GRADE=C", "GRADE=I"],
        "b": ["GRADE=C", "Fine."],
        "c": ["GRADE=C or GRADE=I", None],
    }
    with pytest.warns(UserWarning, match="different parts in 1 of the texts of c, and the first"):
        result = poqi.agree(texts, extract=r"GRADE=(\w)")
    assert (result.answers.tolist(), result.support.tolist()) == (["C", "I"], [3, 1])
    assert result.unreadable == 1


def test_the_user_names_the_field_of_json_in_a_file(tmp_path: Path) -> None:
    cells = [json.dumps({"marks": {"style": 3, "facts": row % 3}}) for row in range(9)]
    plain = [json.dumps({"answer": row % 3, "confidence": 0.5}) for row in range(9)]
    for texts, keywords in (cells, {"json_field": "marks/facts"}), (plain, {"kind": "texts"}):
        table = pd.DataFrame({"id": [*"rstuvwxyz"], "a": texts, "b": texts, "c": texts})
        table.loc[0, "c"] = '{"marks": '
        table.to_csv(tmp_path / "replies.csv", index=False)
        result = poqi.agree(tmp_path / "replies.csv", **keywords)
        assert (result.answers.tolist(), result.unreadable) == (["0", "1", "2"] * 3, 1)
