"""A table with one reading is never refused, and gets the same answer in any container."""

from pathlib import Path
from random import Random

import numpy as np
import pandas as pd
import pytest

from tests.ensembles.helpers.fitted_panels import panel
from tests.ensembles.helpers.read_files import (
    as_guessed,
    doubt_about,
    offered_for,
    vote_on,
)
from tests.soaking import seed_range

Columns = dict[str, list]


def assert_that_all_vote(votes: Columns, others: Columns, folder: Path, **options: str) -> None:
    def answers_of(given: object) -> list[object]:
        # Only steady columns may need a word that they are models, and no plain list does.
        doubt = doubt_about(given, **options)
        assert not doubt or ("never vary" in doubt and not isinstance(given, list)), doubt
        answers = as_guessed(given, **options).answers.tolist()
        return [round(one, 4) if options else str(one) for one in answers]

    frame = pd.DataFrame(others | votes)
    frame.to_csv(folder / "all.csv", index=False)
    expected = answers_of([*votes.values()])
    for given in folder / "all.csv", frame, others | votes:
        assert answers_of(given) == expected, type(given)


@pytest.mark.slow  # Tries many drawn inputs.
def test_no_panel_of_fitted_models_is_refused(tmp_path: Path) -> None:
    for seed in seed_range(ci=4, soak=320):
        votes, truth, options = panel(seed)
        rows = range(len(truth))
        others = [{}, {"id": [*rows]}, {"image": [f"{row}.png" for row in rows], "y_true": truth}]
        assert_that_all_vote(votes, others[seed % 3], tmp_path, **options)


LIES = {
    "negates": lambda said: 1 - said[-1],
    "copies": lambda said: said[0],
    "follows": lambda said: int(sum(said) > 1),
    "is constant": lambda said: 1,
}


@pytest.mark.slow  # Tries many forms of input.
@pytest.mark.each_value
@pytest.mark.parametrize("lie", LIES)
@pytest.mark.parametrize("share", [0, 0.03, 0.5])
def test_one_liar_does_not_stop_the_vote(lie: str, share: float, tmp_path: Path) -> None:
    random = Random(0)
    truth = [random.random() < share for _ in range(60)]
    rows = [[int(true ^ (random.random() < share / 3)) for _ in range(3)] for true in truth]
    columns = [*map(list, zip(*([*row, LIES[lie](row)] for row in rows), strict=True))]
    for names in ["ann", "bob", "joe", "eve"], ["judge1", "judge2", "judge3", "liar"]:
        assert_that_all_vote(dict(zip(names, columns, strict=True)), {}, tmp_path)


JUDGES = {name: ["safe"] * 60 for name in ("ann", "bob", "joe")} | {
    "eve": ["unsafe", "safe", "safe", "safe", "safe"] * 12
}
TEXTS = {"id": [f"t{row}" for row in range(60)], "text": [f"a text {row}" for row in range(60)]}


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("others", "is_long"),
    [
        ({"id": TEXTS["id"]}, False),
        (TEXTS | {"url": [f"/page/{row}" for row in range(60)], "split": ["test"] * 60}, False),
        (TEXTS | {"label": JUDGES["eve"]}, False),
        (TEXTS, True),
    ],
)
def test_one_judge_among_steady_ones_is_outvoted(others, is_long, tmp_path: Path) -> None:
    table = pd.DataFrame(others | JUDGES)
    if is_long:
        table = table.melt([*others], var_name="judge", value_name="verdict")
    table.to_csv(tmp_path / "a.csv", index=False)
    result = vote_on(tmp_path / "a.csv")
    assert result.answers.tolist() == ["safe"] * 60
    assert result.support.tolist() == [3, 4, 4, 4, 4] * 12


@pytest.mark.slow
def test_f_judges_who_dissent_together_stop_no_vote(tmp_path: Path) -> None:
    steady = {name: ["safe"] * 60 for name in ("ann", "bob", "dan", "joe", "kim")}
    liars = {"eve": ["unsafe", "safe"] * 30, "sue": ["unsafe", "safe"] * 29 + ["safe"] * 2}
    pd.DataFrame(TEXTS | steady | liars).to_csv(tmp_path / "a.csv", index=False)
    assert vote_on(tmp_path / "a.csv").answers.tolist() == ["safe"] * 60


@pytest.mark.slow
def test_steady_voters_are_doubted_beside_fields_that_can_be_the_answers(tmp_path: Path) -> None:
    counters = {name: [0] * 60 for name in ("skipped", "errors", "retries")}
    rare = {"pred_a": [1, 0, 0, 0, 0] * 12, "pred_b": [1, 0, 0, 0, 0] * 11 + [0] * 5}
    for columns in JUDGES | {"category": [*"xyz"] * 20}, counters | rare:
        pd.DataFrame(TEXTS | columns).to_csv(tmp_path / "a.csv", index=False)
        assert "never vary" in doubt_about(tmp_path / "a.csv")


@pytest.mark.slow
def test_columns_are_counts_only_if_every_row_says_so(tmp_path: Path) -> None:
    random = np.random.default_rng(0)
    counts = pd.DataFrame(random.multinomial(9, [0.3, 0.3, 0.4], 40), columns=["cat", "dog", "fox"])
    with pytest.raises(ValueError, match="seems to have counts"):
        vote_on(counts)
    # Most of these cells are 0, so the columns agree as voters would.
    rare = pd.DataFrame(random.multinomial(10, [0.6, 0.3] + [0.02] * 5, 200))
    rare.columns = ["calm", "happy", "sad", "angry", "afraid", "bored", "proud"]
    with pytest.raises(ValueError, match="seems to have counts") as stop:
        vote_on(rare)
    assert "7 models" not in str(stop.value)
    counts.loc[7, "cat"] += 1
    counts["image"] = [f"{row}.png" if row % 15 else None for row in range(40)]
    offer, _ = offered_for(
        counts, "(?s)most rows of the table add up to 9.*in vain, if it has count"
    )
    assert len(vote_on(counts, schema=offer).nodes) == 3
    # With a rare class, the votes of most rows add up too.
    rare = 1 + (random.random((5, 200)) < 0.01)
    assert_that_all_vote(dict(zip("abcde", rare.tolist(), strict=True)), {}, tmp_path)
