"""The sentences of the report, of ``certify`` and of ``robustness`` are true of the raw input."""

import json
import re
from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main
from tests.refuters.lies import (
    CLASSES,
    anything,
    as_scores,
    honest_votes,
    pick,
    some_of,
    strongest_rivals,
)

pytestmark = pytest.mark.filterwarnings("ignore")


def words(result) -> str:
    page = result._repr_html_().partition("</style>")[2]
    return " ".join(re.sub(r"<[^>]+>", " ", page).split())


def figure(pattern: str, text: str) -> float:
    """Return the number at the place of ``#`` in a sentence; 0 if the sentence is missing."""
    match = re.search(pattern.replace("#", r"([\d.]+)"), text)
    return float(match[1]) if match else 0


def with_lies(random, votes: dict, truth: list, liars: list[str], late: int = 0) -> dict:
    """Let liars send anything, and drop ``late`` honest votes of each sample, the right first."""
    rivals = strongest_rivals(votes, liars, truth)
    honest = {name: [*own] for name, own in votes.items() if name not in liars}
    for sample, label in enumerate(truth):
        for own in sorted(honest.values(), key=lambda own: own[sample] != label)[:late]:
            own[sample] = None
    is_plain = random.random() < 0.6
    return (
        votes | honest | {name: rivals if is_plain else anything(random, rivals) for name in liars}
    )


def is_won(result: poqi.Agreement, truth: list) -> np.ndarray:
    return (result.answers == np.array(truth, dtype=object)) & ~result.tied


@pytest.mark.slow  # Tries many drawn inputs.
def test_the_report_of_a_vote(trials) -> None:
    for random in trials(10):
        votes, _ = honest_votes(random, random.integers(4, 9), random.integers(6, 40))
        result = poqi.agree(votes)
        page, rows = (
            words(result),
            [Counter(filter(None, row)) for row in zip(*votes.values(), strict=True)],
        )
        needed = 1 + (len(votes) - 1) // 3
        tops = [[*sorted(row.values(), reverse=True), 0, 0][:2] for row in rows]
        united = sum(len(row) == 1 and row.total() > 1 for row in rows)
        assert figure("say the same on # of", page) == united
        assert figure("differ on # sample", page) == sum(len(row) > 1 for row in rows)
        for text in repr(result), page:
            assert figure("# (?:is a tie|are ties)", text) == sum(a == b >= needed for a, b in tops)
            assert figure("[Aa]n answer needs # votes", text) == needed
        too_few = "# (?:is|are) undecided, as no answer"
        undecided = sum(0 < first < needed for first, _ in tops)
        disputed = sum(0 < second <= first < needed for first, second in tops)
        section, _, notes = page.partition(f"Among all {len(rows)} samples")
        assert figure(too_few, repr(result)) == undecided
        assert figure(too_few, section) == disputed
        assert figure(too_few, notes) == (undecided if undecided > disputed else 0)
        holding = figure(r"stays the same on # of \d+ samples, whatever any one model", page)
        assert holding == figure("# answers? holds? if any one node lies", repr(result))
        shown = figure(r"What if one lies\? # %", page)
        assert 0 <= 100 * holding / len(rows) - shown + 1e-9 < 0.1
        unanimous = 100 * united / sum(row.total() > 1 for row in rows)
        assert abs(figure(r"Are they unanimous\? # %", page) - unanimous) < 0.05 + 1e-9
        lied = with_lies(random, votes, [*result.answers], some_of(random, votes, 1))
        stays = (poqi.agree(lied).answers == result.answers) & (result.labels >= 0)
        assert stays.sum() >= holding


@pytest.mark.slow  # Runs whole votes.
@pytest.mark.parametrize("nodes", [4, 5, 7])
def test_what_certify_says(nodes: int, trials) -> None:
    for random in trials(6):
        votes, truth = honest_votes(random, nodes, random.integers(6, 16))
        faults = int(random.integers(1, (len(votes) + 2) // 3))
        result = poqi.certify(votes, truth, faults)
        lied = with_lies(random, votes, truth, some_of(random, votes, faults), late=faults)
        after = poqi.agree(lied, faults=faults)
        is_wrong = (after.labels >= 0) & (after.answers != np.array(truth, dtype=object))
        assert is_won(after, truth)[result.certified].all()
        assert result.breakable[is_wrong].all()
        for text in repr(result), words(result):
            right = figure(r"#% of \d+ samples get the right label", text)
            assert 0 <= 100 * result.certified.mean() - right + 1e-9 < 0.1
            wrong = figure("#% can get a wrong one", text)
            assert 0 <= wrong - 100 * result.breakable.mean() + 1e-9 < 0.1


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize("nodes", [4, 5, 7, 10])
def test_what_robustness_says(nodes: int, trials) -> None:
    for random in trials(3):
        votes, truth = honest_votes(random, nodes, random.integers(6, 16))
        result, faults = poqi.robustness(votes, truth), (len(votes) - 1) // 3

        def attained(liars: list[str], late: int) -> float:
            lied = with_lies(random, votes, truth, liars, late)  # noqa: B023
            return float(is_won(poqi.agree(lied), truth).mean()) + 1e-9  # noqa: B023

        for row in result.rows[0], pick(random, *result.rows[1:-1]), result.rows[-1]:
            liars = [result.names[node] for node in row.liars]
            if 2 * len(liars) < len(votes):
                assert attained(liars, 0) >= row.majority_vote
            assert row.guaranteed is None or attained(liars, faults) >= row.guaranteed
        assert result.sentence in words(result)
        for promise, liars, late in (
            ("at least # % of the samples", 1, faults),
            ("if two lie, for # %", 2, faults),
            ("that you trust is right for # %", 2, 0),
        ):
            if share := figure(promise, result.sentence):
                assert 100 * attained(some_of(random, votes, liars), late) >= share


@pytest.mark.slow  # Tries many drawn inputs.
@pytest.mark.parametrize("nodes", [4, 5, 6, 7])
def test_no_guarantee_depends_on_the_order_of_classes_or_models(
    nodes: int, trials, tmp_path: Path, capsys
) -> None:
    def figures(scores: dict, truth: list, classes: list[str]) -> list:
        files = [tmp_path / f"{name}.npy" for name in scores]
        for file, own in zip(files, scores.values(), strict=True):
            np.save(file, pd.DataFrame(own, columns=CLASSES)[classes].to_numpy())
        np.save(tmp_path / "labels.npy", [*map(classes.index, truth)])
        where = ["--outputs", *map(str, files), "--labels", str(tmp_path / "labels.npy"), "--json"]
        assert main(["certify", "-f", "1", "--profile", "hardened", "--workers", "1", *where]) == 0
        methods = json.loads(capsys.readouterr().out)["methods"]
        assert main(["robustness", *where]) == 0
        return [
            json.loads(capsys.readouterr().out)["answer"],
            *(method["every_placement"]["certified"] for method in methods),
        ]

    for random in trials(2):
        votes, truth = honest_votes(random, nodes, random.integers(10, 20))
        scores = as_scores(random, votes)
        shuffled = {name: scores[name] for name in some_of(random, scores, len(scores))}
        classes = some_of(random, CLASSES, len(CLASSES))
        # Two best scores are a vote for the earlier class, so these two keep their order.
        tied = sorted(classes[:2], key=CLASSES.index)
        classes[:2] = tied
        for model in some_of(random, scores, nodes // 2):
            scores[model][-1] = [0.5 * (name in tied) for name in CLASSES]
        assert figures(scores, truth, [*CLASSES]) == figures(shuffled, truth, classes)


def test_robustness_speaks_of_all_samples(trials, tmp_path: Path, capsys) -> None:
    for random in trials(1):
        first, rest = random.integers(1000, 1100, 2)
        rows = ["neg,neg,neg,neg,neg"] * first + ["pos,pos,neg,neg,pos"] * rest
        (tmp_path / "votes.csv").write_text("\n".join(["a,b,c,d,truth", *rows]), encoding="utf-8")
        assert main(["robustness", "--outputs", str(tmp_path / "votes.csv"), "--json"]) == 0
        sentence = json.loads(capsys.readouterr().out)["answer"]
        assert 0 < figure("at least # %", sentence) <= 100 * first / (first + rest)
