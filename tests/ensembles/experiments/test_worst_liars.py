"""Table and figure name their liars, and the command in a note finds the worst ones."""

import json
import re
import shlex
from itertools import combinations
from pathlib import Path

import pytest

import poqi
from poqi.main import main

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]

NAMES = ["ann", "bob", "eve", "joe"]


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("my rules.py").write_text("def second(votes):\n    return votes[1]")
    rows = ["a,a,b,a,a,a", "b,b,b,a,b,b", "a,a,a,a,b,a", "b,b,b,b,b,b"] * 3
    Path("my votes.csv").write_text("\n".join([",".join([*NAMES, "old", "gold"]), *rows]))


def check_finds_bob(printed, capsys):
    (command,) = re.findall(r"^  poqi (certify .*)$", printed, re.M)
    assert main([*shlex.split(command), "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert (found["nodes"], found["samples"]) == (NAMES, 8)
    assert main(shlex.split(command)) == 0
    assert re.search(r"synchronous\+second.*\n  most harm: node 1 ", capsys.readouterr().out)


def test_the_command_suggests_one_for_the_same_answers_and_rule(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    asked = "experiment --outputs 'my votes.csv' --label-col gold --exclude old --samples 8"
    asked += " --methods 'synchronous+my rules.py:second' --attacks random --seeds 2 --workers 1"
    assert main(shlex.split(asked)) == 0
    printed = capsys.readouterr().out
    result = printed[printed.index("In % of") :]
    own = [line for line in result.splitlines() if not line.startswith("  poqi ")]
    assert max(map(len, own)) <= 80
    check_finds_bob(printed, capsys)


def test_the_function_suggests_the_same(capsys, experiment):
    options = {"exclude": ["old"], "samples": 8, "methods": "synchronous+my rules.py:second"}
    check_finds_bob(str(experiment("my votes.csv", "gold", **options)), capsys)


def test_for_answers_in_memory_the_note_has_an_argument(experiment):
    assert "liars=itertools.combinations(range(4), 1)" in experiment().advice
    assert len(experiment(liars=combinations(range(4), 1)).rows) == 4
    assert experiment(liars=0).advice == ""


@pytest.mark.parametrize("liars", [[0, 1, 2], [["ann", "eve"]], [["ann"], ["eve"]]])
def test_every_table_and_the_figure_name_the_liars(liars, drawn, experiment):
    scores, truth = drawn()
    found = experiment(dict(zip(NAMES, scores, strict=True)), truth, liars=liars)
    for ending in "tex", "md", "svg":
        found.save(f"found.{ending}")
    without_notes = [
        str(found).partition("\n\nmethod ")[2],
        re.sub("(?m)^%.*", "", Path("found.tex").read_text()),
        Path("found.md").read_text("utf-8").partition("In % of")[0],
        " ".join(re.findall("<text[^>]*>([^<]*)<", Path("found.svg").read_text("utf-8"))),
    ]
    lying = ", ".join(row.faulty_nodes for row in found.rows)
    for text in without_notes:
        assert [name for name in NAMES if name in text] == [name for name in NAMES if name in lying]


@pytest.mark.parametrize(("left_out", "profile"), [([], "hardened"), (["joe"], "synchronous")])
def test_the_command_for_baselines_names_a_profile_that_tolerates_the_liar(
    left_out, profile, experiment
):
    advice = experiment("my votes.csv", "gold", exclude=["old", *left_out]).advice
    assert f" --profile {profile} " in advice


@pytest.mark.parametrize(
    "options",
    [{"truth": [*"abab"] * 3}, {"sample_names": range(12)}, {"classes": ["a", "b", "c, d"]}],
)
def test_no_command_is_suggested_if_none_can_name_the_same_answers(options, experiment):
    given = {"truth": "gold", "nodes": NAMES} | options
    advice = experiment("my votes.csv", **given).advice
    assert "liars=itertools.combinations(range(4), 1)" in advice
    assert "--outputs" not in advice


def test_the_note_is_about_the_largest_number_of_liars(experiment):
    assert "combinations(range(4), 2)" in experiment(liars=[0, 2, 1]).advice


def test_only_a_rule_without_a_file_must_be_added_to_the_command(experiment):
    def advise(method):
        return experiment("my votes.csv", "gold", nodes=NAMES, methods=method).advice

    assert "add --rule" not in advise("synchronous+my rules.py:second")
    assert "add --rule" in advise(poqi.inside("synchronous", lambda votes: votes[1]))


def test_the_command_for_the_published_protocol_names_no_profile(experiment):
    advice = experiment("my votes.csv", "gold", nodes=NAMES, methods="paper", samples=2).advice
    assert "poqi certify -f 1 --outputs" in advice
    assert "--profile" not in advice


def test_no_command_is_suggested_for_a_schema_in_memory(experiment):
    rows = [f"{sample},{name},a,a" for sample in range(3) for name in NAMES]
    Path("long.csv").write_text(
        "\n".join(["id,by,said,gold", *rows, *(f"3,{n},b,b" for n in NAMES)])
    )
    schema = {"sample": "id", "model": "by", "answer": "said", "truth": "gold"}
    assert "liars=itertools.combinations" in experiment("long.csv", schema=schema).advice


@pytest.mark.parametrize(
    ("methods", "models", "liars", "profiles"),
    [
        ("hardened majority", 5, 2, ["synchronous"]),
        ("hardened synchronous", 5, 2, ["synchronous"]),
        ("hardened synchronous", 4, 1, ["hardened", "synchronous"]),
        ("paper majority", 3, 1, ["synchronous"]),
        ("hardened", 5, 2, []),
        ("majority", 4, 2, []),
        ("'hardened+my rules.py:second' 'synchronous+my rules.py:second'", 5, 2, ["synchronous"]),
        ("'synchronous+my rules.py:first_sample'", 4, 1, ["synchronous"]),
    ],
)
def test_each_suggested_command_gets_a_verdict(methods, models, liars, profiles, capsys):
    with Path("my rules.py").open("a") as file:
        file.write("\ndef first_sample(votes):\n    return votes[1, :1].repeat(votes.shape[1])")
    nodes = ",".join([*NAMES, "old"][:models])
    asked = f"experiment --outputs 'my votes.csv' --label-col gold --nodes {nodes} --samples 4"
    asked += f" --methods {methods} --attacks colluding --liars {liars} --workers 1"
    assert main(shlex.split(asked)) == 0
    printed = capsys.readouterr().out
    commands = re.findall(r"^  poqi (certify .*)$", printed, re.M)
    assert [main(shlex.split(command)) for command in commands] == [0] * len(commands)
    assert re.findall(r"--profile (\w+)", " ".join(commands)) == profiles
    assert ("with --liars" in " ".join(printed.split())) == (not profiles)
