"""``--engine`` offers the manual's names, takes the former ones too, and programs get those."""

import json
import re

import pytest

import poqi
from poqi.main import main
from poqi_checker.question import Question
from poqi_custom.examples import two_phase_commit

CHECK = (
    "check -n 3 -f 1 --network asynchronous --predictions AA? --views 1 "
    "--property agreement --workers 1"
)
FORMER = re.compile(r"\b(full|composed|compositional|state_sets|monolithic)\b")

SEARCHES = pytest.mark.parametrize(
    ("name", "former", "network", "printed"),
    [
        ("plain", "full", "rounds", "plain search"),
        ("plain", "full", "asynchronous", "plain search"),
        ("views", "composed", "asynchronous", "search by views"),
    ],
)


@pytest.fixture
def run(capsys):
    def run(line: str, status: int) -> str:
        assert main(line.split()) == status
        return " ".join("".join(capsys.readouterr()).split())

    return run


@pytest.mark.slow_after_first
@SEARCHES
def test_either_name_runs_the_same_search(name, former, network, printed, run) -> None:
    check = CHECK.replace("asynchronous", network)
    new, old = (
        json.loads(run(f"{check} --engine {one} --json", 0))["results"] for one in (name, former)
    )
    assert new == old
    assert new[0]["engine"] == former
    assert Question(3, 1, network=network, engine=name, samples=1).engine == former
    for one in name, former:
        found = poqi.check(
            3, 1, "agreement", predictions="AA?", views=1, network=network, engine=one, workers=1
        )
        assert f"  {printed}, " in str(found)


@pytest.mark.slow_after_first
@SEARCHES
@pytest.mark.parametrize(("limit", "status"), [("", 0), ("--max-seconds 0.000001", 3)])
def test_the_screen_has_no_former_name(name, former, network, printed, limit, status, run) -> None:
    text = run(f"{CHECK} --network {network} --engine {former} --verbose {limit}", status)
    assert f"engine {name}" in text
    assert not FORMER.search(text)
    if status == 0:  # The manual says that this tells the two forms of the plain search apart.
        assert ("counted a state of the plain search in rounds" in text) == (network == "rounds")


def test_saved_cases_keep_the_former_name(run, tmp_path) -> None:
    """With another one, a folder of an earlier release would be refused as another check's."""
    asked = f"{CHECK} --network rounds --save {tmp_path}"
    run(f"{asked} --engine plain", 0)
    stored = "".join(file.read_text(encoding="utf-8") for file in tmp_path.glob("cases-*.json"))
    assert {*re.findall(r'"engine": ?"(\w+)"', stored)} == {"full"}
    assert "engine is plain there, and views here" in run(f"{asked} --engine composed", 2)


def test_help_and_errors_offer_only_the_names_of_the_manual(run) -> None:
    helped = re.search(r"--engine NAME.*?--abstract", run("check --help-all", 0))[0]
    with pytest.raises(ValueError, match="invalid choice") as called:
        poqi.check(3, 1, engine="other")
    for text in helped, run(f"{CHECK} --engine other", 2), str(called.value):
        assert re.search(r"auto\W+views\W+reduced\W+plain\W+fast", text)
        assert not FORMER.search(text)


def test_a_custom_protocol_takes_either_name() -> None:
    new, old = (two_phase_commit.model(2).check(name) for name in ("plain", "full"))
    assert new.states == old.states > two_phase_commit.model(2).check("reduced").states
