"""Every figure about a voter is recounted with pandas, from the votes that this voter has cast."""

import json
import re
from collections.abc import Iterator
from fractions import Fraction
from html import unescape
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import poqi
from poqi.main import main

CLASSES = np.array(["cat", "dog", "fox", "owl"])


def random_votes(seed: int) -> pd.DataFrame:
    """Return a crowd or a panel with gaps, in which w0 calls cats dogs and w1 is wrong."""
    random = np.random.default_rng(seed)
    workers, density = (12, 0.35) if seed % 2 else (random.integers(5, 9), 0.75)
    asked = random.random((400, workers)) < density * random.uniform(0.7, 1.3, workers)
    task, worker = np.nonzero(asked)
    truth = random.integers(4, size=400)[task]
    knows = random.random(len(task)) < np.select([worker == 0, worker == 1], [1, 0], 0.9)
    label = np.where(knows, truth, (truth + random.integers(1, 4, size=len(task))) % 4)
    label[(worker == 0) & (truth == 0)] = 1
    return pd.DataFrame(
        {
            "task": [f"t{one}" for one in task],
            "worker": [f"w{one}" for one in worker],
            "label": CLASSES[label],
            "truth": np.where(task % 5, CLASSES[truth], None),
        }
    )


def rounded(part: int, whole: int, decimals: int) -> str:
    return f"{float(round(Fraction(100 * int(part), int(whole)), decimals)):.{decimals}f}"


def with_majority_of_others(votes: pd.DataFrame) -> pd.DataFrame:
    """Keep the votes beside which the other voters have a majority, in the column ``others``."""
    pairs = votes.merge(votes[["task", "worker", "label"]], on="task", suffixes=("", "_other"))
    pairs = pairs[pairs.worker != pairs.worker_other].rename(columns={"label_other": "others"})
    shares = pairs.groupby(["task", "worker", "label"]).others.value_counts(normalize=True)
    return shares[shares > 0.5].reset_index()


def wrong_in_differences(text: str, votes: pd.DataFrame) -> Iterator[str]:
    text = text.replace(" (faulty)", "")
    rows = re.findall(r"^(w\d+) +([\d.]+) % +(\w+) instead of (\w+): (\d+) of (\d+)$", text, re.M)
    assert len(rows) == votes.worker.nunique()
    for worker, share, given, instead, times, of in rows:
        own = votes[(votes.worker == worker) & votes.agreed.notna()]
        mistakes, asked = own[own.label != own.agreed], own[own.agreed == instead]
        counted = rounded(len(mistakes), len(own), 1), (asked.label == given).sum(), len(asked)
        commonest = mistakes.value_counts(["label", "agreed"]).max()
        if (share, int(times), int(of)) != counted or int(times) != commonest:
            yield worker


def wrong_in_suspects(text: str, votes: pd.DataFrame) -> Iterator[str]:
    compared, text = with_majority_of_others(votes), " ".join(text.split())
    guessing = re.findall(r"(w\d+) is a suspect: it agrees with the others in (\d+) of (\d+)", text)
    swapping = re.findall(
        r"(w\d+) is a suspect: it answers (\w+) for (\w+) in (\d+) of (\d+)", text
    )
    for worker, times, of in guessing:
        own = compared[compared.worker == worker]
        if (int(times), int(of)) != ((own.label == own.others).sum(), len(own)):
            yield worker
    for worker, given, instead, times, of in swapping:
        own = compared[(compared.worker == worker) & (compared.others == instead)]
        if (int(times), int(of)) != ((own.label == given).sum(), len(own)):
            yield worker


def wrong_in_pairs(page: str, votes: pd.DataFrame) -> Iterator[str]:
    names = dict(re.findall(r'<span class="letter">(\w)</span><bdi>(w\d+)', page))
    cells = re.findall(r'title="(\w) and (\w): ([\d.]+) %"', page)
    assert len(cells) == len(names) * (len(names) - 1) > 0
    wide = votes.pivot(index="task", columns="worker", values="label")
    for first, second, share in cells:
        both = wide[[names[first], names[second]]].dropna().to_numpy()
        if share != rounded((both[:, 0] == both[:, 1]).sum(), len(both), 1):
            yield f"{first} and {second}"


@pytest.mark.slow  # Simulates nodes.
@pytest.mark.parametrize(
    ("seed", "has_truth", "options"),
    [
        (0, False, ""),
        (1, True, ""),
        (2, True, "--weights learned"),
        (3, False, "--weights learned"),
        (4, False, "--faulty-nodes w2"),
        (8, False, "--known known.csv"),
        (10, True, "--known known.csv"),
    ],
)
def test_terminal_json_and_page_count_only_what_a_voter_answered(
    seed: int, has_truth: bool, options: str, tmp_path: Path, capsys, monkeypatch
) -> None:
    monkeypatch.chdir(tmp_path)
    votes = random_votes(seed)
    votes.iloc[:, : 3 + has_truth].to_csv("votes.csv", index=False)
    known = votes[["task", "truth"]].dropna().drop_duplicates()[:30]
    known.to_csv("known.csv", index=False)
    command = f"evaluate --verbose --outputs votes.csv {options} --schema sample=task model=worker"
    command += " answer=label" + " truth=truth" * has_truth
    assert main([*command.split(), "--html", "page.html", "--save-labels", "agreed.csv"]) == 0
    text, page = capsys.readouterr().out, Path("page.html").read_text("utf-8")
    votes["agreed"] = votes.task.map(pd.read_csv("agreed.csv", index_col="task").agreed_label)
    assert not [*wrong_in_differences(text, votes), *wrong_in_pairs(page, votes)]
    if "--known" in options:
        votes.loc[votes.task.isin(known.task), "truth"] = None
        assert all(f" {len(votes):,} votes" in shown for shown in (text, page))
    else:
        assert "w1 is a suspect" in text
        assert "w0 is a suspect" in text or seed % 2, "in a panel, it has enough cats"
        plain = unescape(re.sub("<[^>]*>", "", page))
        assert not [*wrong_in_suspects(text, votes), *wrong_in_suspects(plain, votes)]

    assert main([*command.split(), "--json"]) == 0
    fields = json.loads(capsys.readouterr().out)
    wanted = votes.truth if has_truth else votes.agreed
    counted = votes.assign(right=votes.label == wanted)[wanted.notna()]
    samples = counted.task.nunique()
    for node, output in enumerate(fields["outputs"]):
        name, own = output["name"], counted[counted.worker == output["name"]]
        right, answered = own.right.sum(), len(own)
        (row,) = re.findall(rf"^ ?{node}  {name} +([\d.]+).* answers +([\d.]+) %", text, re.M)
        assert row == (rounded(right, answered, 2), rounded(answered, samples, 2))
        title = rf"{name} \(faulty\)" if node in fields["configuration"]["faulty_nodes"] else name
        (bar,) = re.findall(rf"{title}</bdi></th><td><svg.*?>([\d.]+) %<.*?>answers (\d+) %", page)
        assert bar == (rounded(right, answered, 2), rounded(answered, samples, 0))
        if has_truth:
            assert fields["accuracy"]["nodes_on_answered"][node] == right / answered
            assert fields["accuracy"]["coverage"][node] == answered / samples


def test_a_worker_who_calls_all_of_its_cats_dogs() -> None:
    rows = [(task, f"w{(task // 3 + k) % 12}", task % 3) for task in range(600) for k in range(4)]
    rows += [(task, "swapper", task % 3 or 1) for task in range(60)]
    text = repr(poqi.agree(pd.DataFrame(rows, columns=["task", "worker", "label"])))
    assert "1 instead of 0: 20 of 20\n" in text


@pytest.mark.filterwarnings("ignore:node 3 answers -1")
def test_the_card_of_a_mask_counts_the_pixels_that_a_model_answers() -> None:
    mask = np.zeros((1, 10, 10), dtype=np.int64)
    partial = mask.copy()
    partial[0, :5], partial[0, 5] = -1, 1
    page = poqi.agree([mask, mask, mask, partial], kind="masks")._repr_html_()
    assert re.findall(r"([\d.]+) % differ", page) == ["20.0"]


def warnings_of(table: pd.DataFrame, schema: str, folder: Path, capsys) -> list[str]:
    table.to_csv(folder / "votes.csv", index=False)
    command = ["evaluate", "--json", "--outputs", str(folder / "votes.csv")]
    assert main([*command, "--schema", *schema.split()]) == 0
    return json.loads(capsys.readouterr().out)["warnings"]


def test_gaps_are_not_taken_for_the_first_class(tmp_path: Path, capsys) -> None:
    truth = CLASSES[:3].repeat([10, 60, 130])
    table = pd.DataFrame(dict.fromkeys(["ann", "bob", "truth"], truth))
    table["eve"] = np.where(truth == "dog", None, truth)
    assert warnings_of(table, "answer={model} truth=truth", tmp_path, capsys) == []


def test_only_votes_without_names_of_samples_are_asked_about_their_order(
    tmp_path: Path, capsys
) -> None:
    truth = CLASSES[np.random.default_rng(0).integers(4, size=300)]
    wide = pd.DataFrame(dict.fromkeys(["ann", "bob", "joe", "truth"], truth))
    for first, name in enumerate(["ann", "bob", "joe"]):  # Own mistakes, so that none is a copy.
        wide.loc[first::30, name] = np.roll(truth, 2)[first::30]
    wide["eve"] = np.roll(truth, 1)
    named = wide.assign(task=[f"t{task}" for task in wide.index])
    long = named.melt(["task", "truth"], var_name="worker", value_name="label")
    for table, schema in (named, "answer={model}"), (long, "model=worker answer=label"):
        assert warnings_of(table, f"sample=task truth=truth {schema}", tmp_path, capsys) == [
            "eve: agrees with the others only by chance",
            "eve: right no more often than by chance",
        ]
    unnamed = warnings_of(wide, "truth=truth answer={model}", tmp_path, capsys)
    assert [warning.endswith("same order?") for warning in unnamed] == [True, False]
