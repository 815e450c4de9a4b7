"""A report says where the liars' rewards rank, and so whether rewards expose them."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

import poqi
from poqi.main import main

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

PAGE = Path(__file__).parents[3] / "docs" / "results" / "experiments.md"


@pytest.mark.slow_after_first
@pytest.mark.parametrize(
    ("liars", "rewards", "line"),
    [
        ([0], [1, 2, 3], "1: the liar ranks 3 of 3, below every honest node"),
        ([1], [1, 2, 3], "0: the liar ranks 2 of 3, among the honest nodes"),
        ([2], [1, 2, 3], "0: the liar ranks 1 of 3, above every honest node"),
        ([2], [1, 3, 3], "0: the liar ranks 1 of 3, tied with an honest node"),
        ([2], [1, 3, 1], "0: the liar ranks 2 of 3, tied with an honest node"),
        ([0, 2], [1, 2, 3], "1: the liars rank 1 and 3 of 3, among the honest nodes"),
        ([1, 2, 3], [1, 0, 0, 0], "0: the liars rank 2, 3 and 4 of 4, below"),
        ([1, 2, 3, 4], [1, 0, 0, 0, 0], "0: the liars rank 2 to 5 of 5, below"),
    ],
)
def test_the_ranks_are_those_at_the_first_honest_node(liars, rewards, line):
    result = poqi.evaluate([[0]] * len(rewards), faulty_nodes=liars, profile="paper")
    first, *others = result.vote.run.honest
    run = replace(result.vote.run, honest=(replace(first, rewards=rewards), *others))
    result = replace(result, vote=replace(result.vote, run=run))
    assert f"\nRewards at node {line}" in str(result)
    assert f"Rewards at node {line}" in result._repr_html_()


@pytest.mark.parametrize(("profile", "liars"), [("paper", []), ("hardened", [3])])
def test_ranks_need_liars_and_the_published_protocol(profile, liars):
    assert "Rewards at" not in str(poqi.evaluate([[0]] * 4, faulty_nodes=liars, profile=profile))


@pytest.mark.slow
@pytest.mark.parametrize("attack", ["colluding", "equivocating"])
def test_the_page_of_results_has_what_the_command_prints(attack, capsys):
    assert main(["evaluate", "--faulty-nodes", "5,6", "--attack", attack, "--verbose"]) == 0
    text = capsys.readouterr().out
    row = re.search(rf"^\| `{attack}` \| (.*) \|$", PAGE.read_text(encoding="utf-8"), re.M)
    of_liars, of_honest, ranks, *_ = row[1].split(" | ")
    assert f"the liars rank {ranks} of 7" in text
    lines = text.partition("\nrewards: ")[2].splitlines()[1:8]
    assert lines[-1].startswith(" 6  repvgg_a1 (faulty) ")
    *honest, first, second = (float(line.split()[-1]) for line in lines)
    assert of_liars == f"{first:.1f}, {second:.1f}"
    assert of_honest == f"{min(honest):.1f} to {max(honest):.1f}"


@pytest.mark.slow
def test_verbose_says_whose_table_of_rewards_it_shows(capsys):
    for attack, title in ("experts", "the same at every"), ("equivocating", "as node 1 counts"):
        main(f"evaluate --samples 100 --faulty-nodes 0,6 --attack {attack} --verbose".split())
        assert f"\nrewards: {title}" in capsys.readouterr().out
