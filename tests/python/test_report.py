"""Tests of the report page: what it says, that it stays small, and that texts stay texts."""

import io
import re
from base64 import b64decode
from collections.abc import Iterator, Mapping
from dataclasses import replace
from html import unescape
from html.parser import HTMLParser
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from PIL import Image

import poqi
from tests.soaking import scaled

VOTES = {
    "ann": ["cat", "dog", "fox", "a"],
    "bob": ["cat", "dog", None, "b"],
    "eve": ["cat", "cat", "fox", "c"],
    "joe": ["cat", "dog", "fox", "d"],
}


def words(page: str) -> str:
    """Return the text of a page, with one blank between the texts of any two elements."""
    bare = re.sub(r"<style>.*?</style>|<[^>]*>", " ", page, flags=re.S)
    return re.sub(r" ([,.])", r"\1", " ".join(unescape(bare).split()))


def cards(page: str) -> list[str]:
    return [words(card) for card in re.findall(r"<article>.*?</article>", page, re.S)]


def structure(page: str) -> set[str]:
    """Return the names of all elements and attributes, as a parser finds them."""
    found = set()

    class Parser(HTMLParser):
        def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
            found.update([tag, *(name for name, _ in attrs)])

    Parser().feed(page)
    return found


def test_the_page_answers_three_questions_and_is_what_a_notebook_shows(tmp_path: Path) -> None:
    result = poqi.agree(VOTES)
    result.save(tmp_path / "report.html")
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert result._repr_html_() in page
    text = words(page)
    assert (
        "Are they unanimous? 50.0 % All models that answer say the same on 2 of 4 samples." in text
    )
    assert "Who is suspicious? Nobody" in text
    assert f"stays the same on {result.holds_if_one_lies.sum()} of 4 samples" in text
    assert re.search(r"ann 100.00 % answers \d+ % bob .* eve 66.67 % answers 100 %", text)
    assert "A ann 67 50 75 B bob 67 33 67" in text
    assert cards(page) == [
        "sample 3 undecided a 1 ann b 1 bob c 1 eve d 1 joe",
        "sample 1 dog agreed 3 ann, bob, joe cat 1 eve",
    ]


def test_accuracy_counts_only_samples_with_a_true_label() -> None:
    result = poqi.agree(VOTES)
    cat, fox = map(result.classes.index, ["cat", "fox"])
    page = replace(result, truth=np.array([cat, cat, -1, fox]))._repr_html_()
    assert "3 samples with a true label. agreed answer 33.33 % eve 66.67 % ann 33.33 %" in words(
        page
    )
    assert cards(page)[0].endswith("fox truth 0 no model")
    assert cards(page)[1].endswith("cat truth 1 eve")


def test_the_published_protocol_gets_no_guarantee_and_two_models_no_suspect() -> None:
    published = poqi.agree([["cat", "dog"]] * 4, profile="paper")
    assert "What if one lies? No guarantee" in words(published._repr_html_())
    assert "Who is suspicious? Unknown" in words(poqi.agree([["a"], ["b"]])._repr_html_())
    assert "Are they unanimous? Unknown" in words(poqi.agree([["a"]])._repr_html_())


class Inputs(Mapping[str, str]):
    """Texts of all samples, which notes those that are looked up."""

    def __init__(self) -> None:
        self.asked: list[str] = []

    def __getitem__(self, sample: str) -> str:
        self.asked.append(sample)
        return f"text of {sample}"

    def __iter__(self) -> Iterator[str]:
        raise AssertionError("the report must not go through all inputs")

    def __len__(self) -> int:
        raise AssertionError("the report must not count the inputs")


def test_a_suspect_is_shown_with_its_poisoned_class_and_not_its_stray_mistakes() -> None:
    true = np.repeat([0, 1, 2, 3], [900, 60, 60, 60])
    poisoned = np.where(true == 2, 3, true)
    poisoned[:70] = 1
    with pytest.warns(UserWarning, match="the same outputs as"):
        result = poqi.agree(
            {"ann": true, "bob": true, "eve": poisoned, "joe": true},
            classes=["car", "cat", "dog", "fox"],
        )
    inputs = Inputs()
    page = replace(result, previews=inputs)._repr_html_()
    assert "Who is suspicious? eve eve is a suspect" in words(page)
    assert cards(page)[:6] == [
        f"sample {sample} text of {sample} dog agreed 3 ann, bob, joe fox 1 eve"
        for sample in range(960, 966)
    ]
    assert len(inputs.asked) < 60
    assert len(cards(page)) == 56


@pytest.mark.slow
def test_a_model_that_is_alone_far_more_often_is_named_but_not_accused() -> None:
    def page(*mistakes: int) -> str:
        true = np.arange(200)
        wrong = [(true >= 50 * one) & (true < 50 * one + n) for one, n in enumerate(mistakes)]
        result = poqi.agree([true + some for some in wrong], kind="votes")
        assert not result.suspects
        return words(result._repr_html_())

    assert "node 3 differs from the vote in 25.0 % of its answers, the next in 5.0 %" in (
        named := page(4, 10, 2, 50)
    )
    assert "or only weak" in named
    assert "Where node 3 differs" in named
    assert "Who is suspicious? Nobody" in page(4, 30, 2, 50)
    assert "Who is suspicious? Nobody" in page(1, 2, 3, 15)


@pytest.mark.parametrize("form", ["PNG", "JPEG", "WEBP"])
def test_a_thumbnail_is_part_of_the_page(form: str) -> None:
    Image.new("RGB", (8, 8)).save(picture := io.BytesIO(), form)
    result = poqi.agree(VOTES, samples=["a.png", "b.png", "c.png", "d.png"])
    page = replace(result, previews={"b.png": picture.getvalue()})._repr_html_()
    (found,) = re.findall(f'src="data:image/{form.lower()};base64,([^"]*)"', page)
    assert b64decode(found) == picture.getvalue()
    assert "none is called" not in page
    unnamed = replace(poqi.agree(VOTES), previews={"b.png": picture.getvalue()})
    assert "Inputs are matched to samples by name, and none is called 0" in unnamed._repr_html_()


NASTY = st.lists(
    st.sampled_from(
        ["<script>", "</style>", "<!--", '"', "' on=", "&lt;", "\u202e", "\ud800", "x" * 9999]
    )
    | st.text(max_size=3),
    max_size=4,
).map("".join)


@pytest.mark.slow  # Tries many drawn inputs.
@settings(max_examples=scaled(ci=5, soak=20))
@given(NASTY)
def test_no_name_or_text_changes_the_structure_of_the_page(text: str) -> None:
    def page(name: str) -> str:
        true = np.arange(120) % 4
        honest = [np.where(np.arange(120) == wrong, 0, true) for wrong in (1, 2, 3)]
        result = poqi.agree([*honest, np.where(true == 0, 1, true)], faulty=[3])
        models, classes, samples = (tuple(f"{name}-{n}" for n in range(k)) for k in (4, 4, 120))
        named = replace(result, nodes=models, classes=classes, samples=samples)
        return replace(named, previews=dict.fromkeys(samples, name))._repr_html_()

    shown = page(text)
    assert "is a suspect" in shown
    assert structure(shown) == structure(page("plain"))
    assert "\u202e" not in shown
    assert len(shown.encode()) < 300_000


def test_names_are_shown_as_they_are() -> None:
    result = poqi.agree({"<b>&amp;": ["<i>"], "\u200fbob": ["'x\""], "eve": ["<i>"]})
    assert cards(result._repr_html_()) == ["sample 0 <i> agreed 2 <b>&amp;, eve 'x\" 1 \\u200fbob"]


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize("is_sparse", [False, True])
def test_the_page_stays_small_with_many_models_and_classes(is_sparse: bool) -> None:
    random = np.random.default_rng(0)
    size = 200, 5300 if is_sparse else 2000  # Only a large table stays a list of votes.
    true = random.integers(0, 1000, size[1])
    votes = np.where(random.random(size) < 0.3, random.integers(0, 1000, size), true)
    votes[150] = random.integers(0, 1000, size[1])
    if is_sparse:
        sample, model = np.nonzero(random.random(size).T < 0.2)
        rows = {"task": sample, "worker": np.char.add("node ", model.astype(str))}
        rows["label"] = votes[model, sample]
        result = poqi.agree(pd.DataFrame(rows), sample="task", model="worker", answer="label")
    else:
        result = poqi.agree(votes)
    page = replace(result, truth=true)._repr_html_()
    assert len(page) < 120_000
    assert re.search(r"18\d more, median [67]\d\.\d\d % .* node 150 0\.\d\d %", words(page))
    assert "Where node 150 differs" in words(page)
    assert "other answers" in cards(page)[-1]
    assert "(no answer)" not in page


def test_a_sample_that_is_named_by_its_question_shows_all_of_it() -> None:
    question = "A farmer has twelve hens, and each lays two eggs a day.  How many eggs a week?"
    result = poqi.agree([["168"], ["168"], ["24"]], samples=[question], kind="votes")
    assert cards(result._repr_html_())[0].startswith(f"sample 0 {words(question)}")


def test_tags_are_disputed_one_by_one() -> None:
    result = poqi.agree({"ann": [{"sun"}], "bob": [{"sun"}], "eve": [{"sun", "sea"}]})
    assert cards(result._repr_html_()) == ["sample 0 sea: no agreed 2 ann, bob sea: yes 1 eve"]


def test_masks_are_drawn_with_their_disputed_pixels(tmp_path: Path) -> None:
    wide, small = np.zeros((2, 4), dtype=int), np.ones((3, 3), dtype=int)
    off = np.array([[1, 0, 0, 0], [0, 0, 0, 0]])
    masks = {name: {"x": small, "y": wide} for name in ("ann", "bob")}
    poqi.agree(masks | {"eve": {"x": small, "y": off}}, kind="masks").save(tmp_path / "a.html")
    page = (tmp_path / "a.html").read_text(encoding="utf-8")
    assert cards(page) == ["y 12.5 % disputed 12.5 % differ eve"]
    (data,) = re.findall('base64,([^"]*)', page)
    drawn = np.array(Image.open(io.BytesIO(b64decode(data))))
    assert np.array_equal(drawn == 0, np.kron(off, np.ones((42, 42))))
    arrays = poqi.agree(
        [np.stack([wide + 2] * 4 + [one + 2]) for one in (wide, wide, off)], kind="masks"
    )
    assert cards(arrays._repr_html_()) == ["image 4 12.5 % disputed 12.5 % differ node 2"]


def test_boxes_are_disputed_object_by_object(tmp_path: Path) -> None:
    def found(label: str) -> dict[str, dict[str, object]]:
        return {"a.jpg": {"boxes": [[0, 0, 9, 9]], "labels": [label]}}

    models = {
        "ann": found("cat"),
        "bob": found("cat"),
        "eve": found("dog"),
        "joe": found("dog"),
        "max": found("cat"),
    }
    poqi.agree(models, kind="boxes").save(tmp_path / "a.html")
    page = (tmp_path / "a.html").read_text(encoding="utf-8")
    assert cards(page) == ["a.jpg, object 1 cat agreed 3 ann, bob, max dog 2 eve, joe"]


def test_numbers_say_that_they_have_no_page(tmp_path: Path) -> None:
    with pytest.raises(ValueError, match="numbers have no report page"):
        poqi.agree([[1.5], [2.5]], kind="numbers").save(tmp_path / "a.html")


def test_one_share_is_shown_as_one_number() -> None:
    same = ["cat", "dog"] * 30
    result = poqi.agree({"a": same, "b": same, "c": same, "d": ["fox"] * 11 + same[11:]})
    assert {*re.findall(r"\b8[12](?:\.\d+)?(?= %)", result._repr_html_() + result.svg())} == {
        "81.67",
        "81.7",
        "82",
        "81.6",
    }, "49 of 60, rounded to the nearest; only the guarantee against a liar is rounded down"


def test_undecided_samples_are_counted_even_if_no_models_differ() -> None:
    page = poqi.agree([["cat", None]] * 3 + [["cat", "evil"]])._repr_html_()
    assert "1 is undecided, as no answer has enough votes; faults=0" in page
