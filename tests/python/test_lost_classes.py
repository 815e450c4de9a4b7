"""It is a doubt if the replies of one class have no vote, while those of another have."""

import pytest

from tests.ensembles.helpers.read_files import doubt_about, vote_and_warnings

SENTIMENTS = ["negative", "positive"]


def said_about(replies, classes=SENTIMENTS):
    doubt = doubt_about(replies, kind="texts", classes=classes)
    warnings = [doubt] if doubt else vote_and_warnings(replies, kind="texts", classes=classes)[1]
    return " ".join(warning for warning in warnings if "tilts" in warning)


@pytest.mark.parametrize(
    ("lost", "kept", "classes"),
    [
        ("Negative: 0", "Positive: 1", SENTIMENTS),
        ("ham = 0", "spam = 1", ["ham", "spam"]),
        ("Safe: False", "Safe: True", ["safe", "unsafe"]),
        ("not relevant", "relevant", ["relevant", "irrelevant"]),
        ("non-toxic", "toxic", ["toxic", "clean"]),
        ("New York: no", "York", ["New York", "York"]),
    ],
)
def test_a_class_that_loses_its_replies_is_named(lost, kept, classes):
    said = said_about([[lost]] * 3 + [[kept]] * 2, classes)
    assert f"replies that mention {classes[0]!r} have no vote, such as {lost!r}" in said
    assert said.startswith("3 of the ")
    assert doubt_about([[lost]] * 3 + [[kept]] * 2, kind="texts", classes=classes)


def test_one_model_can_lose_a_class_by_its_own_form():
    replies = {f"m{number}": SENTIMENTS * 2 for number in range(4)}
    said = said_about(replies | {"ann": ["Negative: 0", "Positive: 1"] * 2})
    assert said.startswith("2 of the 2 replies of ann that mention 'negative'")


@pytest.mark.parametrize(("lost", "kept", "is_named"), [(1, 0, False), (2, 6, True), (2, 7, False)])
def test_a_few_denials_lose_no_class(lost, kept, is_named):
    replies = [["It is not negative."]] * lost + [["negative"]] * kept + [["positive"]]
    assert bool(said_about(replies)) == is_named


@pytest.mark.parametrize(
    ("unread", "classes"),
    [
        (["I cannot say whether it is negative."] * 2, SENTIMENTS),
        (["negative or positive"] * 2, SENTIMENTS),
        (["not negative", "not positive"] * 2, SENTIMENTS),
        (["That is a hard one"] * 2, ["A", "B"]),
        (["Nonnegative"] * 2, SENTIMENTS),
    ],
)
def test_replies_without_a_leaning_lose_no_class(unread, classes):
    assert not said_about([[reply] for reply in [*unread, *classes]], classes)


@pytest.mark.parametrize(
    ("unread", "negative", "positive", "is_named"),
    [(2, 0, 16, True), (2, 0, 17, False), (1, 0, 2, False), (2, 1, 2, False)],
)
def test_a_regex_can_lose_a_class(unread, negative, positive, is_named):
    replies = ["Label - negative"] * unread + ["Label: negative"] * negative
    replies += ["Label: positive"] * positive
    options = {"kind": "texts", "classes": SENTIMENTS, "extract": r"Label: (\w+)"}
    said = doubt_about({"ann": replies}, **options)
    assert ("is extracted, and no vote is for 'negative'" in said) == is_named


def test_several_classes_without_a_vote_are_simply_rare():
    options = {"kind": "texts", "classes": [*SENTIMENTS, "mixed"], "extract": r"Label: (\w+)"}
    said = vote_and_warnings({"ann": ["Hm", "Hm", "Label: positive"]}, **options)[1]
    assert "is extracted" not in " ".join(said)
