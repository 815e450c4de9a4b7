"""No liars change an answer that withstands them, and f of them cannot choose one."""

from dataclasses import replace
from pathlib import Path
from warnings import catch_warnings

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from poqi_ensembles.guessing.layout import LayoutError
from tests.refuters.lies import (
    CLASSES,
    anything,
    as_scores,
    honest_votes,
    other_votes,
    pick,
    some_of,
    strongest_rivals,
)

pytestmark = pytest.mark.filterwarnings("ignore")

KEYS = {"sample": "task", "model": "worker", "answer": "label"}


def liars_of(random: np.random.Generator, result: poqi.Agreement) -> list[str]:
    """Draw as many liars as some answer withstands, and at least one."""
    return some_of(random, result.nodes, max(1, pick(random, *result.liars_withstood)))


def assert_withstood(before, after, liars: list[str], *, by_name: bool = False) -> None:
    """Check the answers that withstand the liars."""
    names = after.samples if by_name else ()
    answers = dict(zip(names or range(len(after.labels)), after.answers, strict=True))
    for row in np.flatnonzero(before.liars_withstood >= len(liars)).tolist():
        sample = before.samples[row] if before.samples else row
        assert answers.get(sample) == before.answers[row], (sample, liars)


def assert_honest(
    votes: dict, after: poqi.Agreement, liars: list[str], same=None, *, by_name=False
):
    """Check that up to f liars have not chosen an answer."""
    same = same or (lambda answer: answer)
    if 3 * len(liars) < len(votes):
        names = after.samples if by_name and after.samples else range(len(after.labels))
        for sample, answer in zip(names, after.answers, strict=True):
            honest = [dict(enumerate(votes[name])).get(sample) for name in votes.keys() - liars]
            assert answer is None or same(answer) in map(same, honest), (sample, liars)


def rules_for(random: np.random.Generator, models: int) -> dict:
    weights = pick(random, None, None, None, "learned", random.random(models).tolist())
    return {"weights": weights, "min_support": pick(random, 1, 1, 2)}


@pytest.mark.slow  # Tries many drawn inputs.
def test_votes_by_model(trials) -> None:
    for random in trials(25):
        votes, _ = honest_votes(random, random.integers(3, 11), random.integers(6, 16))
        rules = rules_for(random, len(votes)) | pick(random, {}, {}, {"classes": CLASSES})
        before = poqi.agree(votes, **rules)
        liars = liars_of(random, before)
        rivals = strongest_rivals(votes, liars, before.answers)
        after = poqi.agree(votes | {name: anything(random, rivals) for name in liars}, **rules)
        assert_withstood(before, after, liars)
        assert_honest(votes, after, liars)


@pytest.mark.slow  # Tries many drawn inputs.
def test_scores_by_model(trials) -> None:
    for random in trials(25):
        votes, _ = honest_votes(random, random.integers(3, 11), random.integers(6, 16))
        scores, rules = as_scores(random, votes), rules_for(random, len(votes))
        form = pick(random, "arrays", "logits", "frames", "given names")
        if form == "logits":
            scores = {name: np.log(own) + 3 for name, own in scores.items()}
        elif form == "frames":
            scores = {
                name: pd.DataFrame(own, columns=CLASSES)[some_of(random, CLASSES, len(CLASSES))]
                for name, own in scores.items()
            }
        elif form == "given names":
            rules["classes"] = CLASSES

        def name_of(answer):
            return CLASSES[answer] if isinstance(answer, int) else answer

        before = poqi.agree(scores, **rules)
        liars = liars_of(random, before)
        rivals = strongest_rivals(votes, liars, [*map(name_of, before.answers)])
        lies = {name: anything(random, rivals) for name in liars}
        try:
            with catch_warnings(record=True, action="always") as warned:
                after = poqi.agree(scores | lies, **rules)
        except LayoutError:
            assert 3 * len(liars) >= len(votes), "only more than f liars can bring about a question"
            continue
        if after.classes and not before.classes:
            # Where most models name no classes, the others may, and a warning says so.
            assert any(name in str(warning.message) for warning in warned for name in liars)
            after = replace(after, classes=())
        assert_withstood(before, after, liars)
        assert_honest(votes, after, liars, name_of)


SPELLED_ALIKE = {
    "OSLO": "Oslo",
    "rome": "Rome",
    "12.0": "12",
    "1,200": "1200",
    "1/2": "0.5",
    "b": "B",
}
"""A liar that gives the answer of a single honest model may choose how it is spelled."""


@pytest.mark.slow  # Tries many drawn inputs.
def test_texts_by_model(trials) -> None:
    for random in trials(15):
        votes, _ = honest_votes(random, random.integers(3, 9), random.integers(3, 9))
        spellings, rules = pick(
            random,
            (["Oslo", "Rome", "Bern", "Riga"], {}),
            (["Oslo", "Rome", "Bern", "Riga"], {"options": ["Oslo", "Rome", "Bern", "Riga"]}),
            (["12", "1200", "0.5", "7"], {}),
            (["12", "1200", "0.5", "7"], {"text_type": "number"}),
            ([*"ABCD"], {"text_type": "letter"}),
        )
        spelled = dict(zip(CLASSES, spellings, strict=True))
        stated = {name: [*map(spelled.get, own)] for name, own in votes.items()}
        frames = "{}", "The answer is {}.", "**{}**"
        texts = {
            name: [text and pick(random, *frames).format(text) for text in own]
            for name, own in stated.items()
        }
        before = poqi.agree(texts, kind="texts", **rules)
        liars = liars_of(random, before)
        classes = {text: name for name, text in spelled.items()}
        rivals = strongest_rivals(votes, liars, [*map(classes.get, before.answers)])
        odd = "OSLO", "rome!", "12.0", "1,200", "1/2", "50%", "7 kg", "(b)", "A or B", "9^{9^{9^9}}"
        for name in liars:
            texts[name] = pick(
                random,
                [*map(spelled.get, rivals)],
                [pick(random, *odd) for _ in rivals],
                anything(random, rivals),
            )
        after = poqi.agree(texts, kind="texts", **rules)
        assert_withstood(before, after, liars)
        assert_honest(stated, after, liars, lambda text: SPELLED_ALIKE.get(text, text))


def rows_of(votes: dict) -> list[tuple]:
    cells = ((task, name, vote) for name, own in votes.items() for task, vote in enumerate(own))
    return [cell for cell in cells if cell[2] is not None]


@pytest.mark.slow  # Tries many drawn inputs.
def test_votes_in_one_table_of_a_crowd_or_of_all(trials) -> None:
    for random in trials(15):
        silence = pick(random, None, None, 0, 0.45, 0.55, 0.6, 0.7)
        votes, _ = honest_votes(random, random.integers(4, 16), random.integers(5, 20), silence)
        rules = {"weights": pick(random, None, None, "learned"), **KEYS}
        before = poqi.agree(pd.DataFrame(rows_of(votes), columns=[*KEYS.values()]), **rules)
        liars = liars_of(random, before)
        answers = dict(
            zip(before.samples or range(len(before.labels)), before.answers, strict=True)
        )
        rivals = strongest_rivals(votes, liars, [*map(answers.get, range(len(votes["m0"])))])
        lies = {
            name: other_votes(random, rivals) + ["evil"] * pick(random, 0, 0, 60) for name in liars
        }
        rows = rows_of(votes | lies) + rows_of(pick(random, {}, {liars[0]: rivals[::-1]}))
        after = poqi.agree(pd.DataFrame(rows, columns=[*KEYS.values()]), **rules)
        assert_withstood(before, after, liars, by_name=True)
        # Liars cannot make few voters, or those who answer everything, pass for a crowd.
        is_panel = len(votes) < 8 or not any(None in own for own in votes.values())
        if is_panel and len(after.nodes) == len(votes):
            assert_honest(votes, after, liars, by_name=True)


@pytest.mark.slow  # Tries many drawn inputs.
def test_votes_in_a_file_for_each_model(trials, tmp_path: Path, capsys) -> None:
    def agreed(votes: dict, lies: dict[str, str]) -> pd.DataFrame:
        files = [tmp_path / f"{name}.csv" for name in votes]
        for file, (name, own) in zip(files, votes.items(), strict=True):
            file.write_text(lies.get(name, table(own)), encoding="utf-8")
        saved = ["--save-labels", str(tmp_path / "agreed.csv")]
        assert main(["evaluate", "--outputs", *map(str, files), *saved]) == 0, capsys.readouterr()
        capsys.readouterr()
        return pd.read_csv(tmp_path / "agreed.csv", index_col="sample").fillna("")

    def table(votes: list, header: str = "id,prediction", prefix: str = "q") -> str:
        rows = (f'{prefix}{row},"{"" if vote is None else vote}"' for row, vote in enumerate(votes))
        return "\n".join([header, *rows, ""])

    for random in trials(3):
        votes, _ = honest_votes(random, random.integers(4, 9), random.integers(20, 30))
        before = agreed(votes, {})
        liars = some_of(random, votes, max(1, pick(random, *before.liars_withstood)))
        rivals = strongest_rivals(votes, liars, before.agreed_label)
        lies = {
            name: pick(
                random,
                table(other_votes(random, rivals)),
                table(rivals * 3),
                table(rivals[:2]),
                table(rivals, prefix="own"),
                table(rivals, pick(random, "prediction,id", "id,truth", "a,b", "id,cat")),
                "id,cat,dog\n" + "".join(f"q{row},0.9,0.1\n" for row in range(len(rivals))),
                "",
            )
            for name in liars
        }
        after = agreed(votes, lies).agreed_label
        for sample, answer in before.agreed_label[before.liars_withstood >= len(liars)].items():
            assert after.get(sample) == answer, (sample, lies)
        for sample, answer in after.items() if 3 * len(liars) < len(votes) else ():
            honest = (
                f"q{row}"
                for name in votes.keys() - liars
                for row, vote in enumerate(votes[name])
                if vote == answer
            )
            assert not answer or sample in honest, (sample, lies)


def test_the_order_of_the_models_changes_no_answer(trials) -> None:
    for random in trials(15):
        votes, _ = honest_votes(random, random.integers(2, 7), 12)
        given, rules = votes, pick(random, {}, {"kind": "texts"}, {"weights": "learned"})
        if "kind" in rules or random.random() < 0.5:
            given = {
                name: [vote and spell(vote) for vote in own]
                for name, own in votes.items()
                for spell in [pick(random, str.lower, str.title)]
            }
        else:
            tenths = {name: random.multinomial(10, [0.25] * 4, 12) / 10 for name in votes}
            given = {
                name: pd.DataFrame(own, columns=some_of(random, CLASSES, len(CLASSES)))
                for name, own in tenths.items()
            }
        shuffled = {name: given[name] for name in some_of(random, given, len(given))}
        first, second = (poqi.agree(answers, **rules).answers for answers in (given, shuffled))
        assert first.tolist() == second.tolist()
