"""The page of the paper's claims, and README's table of what one grants it, have true verdicts."""

import re
import shlex
from pathlib import Path

import pytest

from poqi.main import main
from tests.checker.helpers.check_command import report

ROOT = Path(__file__).parent.parent

CLAIMS = {
    claim: (verdict, command)
    for claim, verdict, command in re.findall(
        r"^\| (.+?) \| .+? \| \*\*(.+?)\*\*.+? \| `poqi (.+?)` \| \[.+\) \|$",
        (ROOT / "docs" / "results" / "claims.md").read_text(encoding="utf-8"),
        re.M,
    )
}

EVIDENCE = {
    "Validity": ("Holds", "validity holds assumed"),
    "Agreement": ("Fails", "agreement violated"),
    "Integrity": ("Holds", "integrity holds exhaustive for each node"),
    "Total order": (
        "Fails",
        "total order violated",
        "name_sample=yes), total order holds",
        "With 5 nodes, agreement and total order stay violated",
    ),
    "Termination": ("Fails", "no faulty node", "termination violated"),
    "N ≥ 2f+1 is enough": ("Fails", "agreement violated", "total-order holds"),
    "Nodes may crash": ("In part", "agreement holds", "total-order holds", "termination violated"),
    "The common order": ("Fails", "each lie reaches all nodes", "agreement violated"),
    "The conflict rules": ("Fail", "decides the conflict sample 0 alone", "agreement violated"),
    "Rewards expose liars": ("In part", "the liars rank 1 and 2 of 7"),
    "Table I": ("In part", "PoQI is better: may be chance"),
    "Table II": ("In part", "may be chance", "agreement violated"),
}
"""Claim -> its verdict on the page, and what its command must print."""

GRANTS = re.findall(
    r"^\| .+ \| `(--.+)` \| (holds|violated) \| (holds|violated) \|$",
    (ROOT / "README.md").read_text(encoding="utf-8"),
    re.M,
)


def test_each_row_has_a_test() -> None:
    verdicts = {claim: verdict for claim, (verdict, _) in CLAIMS.items()}
    assert verdicts == {claim: verdict for claim, (verdict, *_) in EVIDENCE.items()}
    assert len(GRANTS) == 4


@pytest.mark.slow
@pytest.mark.parametrize("claim", CLAIMS)
def test_the_command_shows_the_verdict(claim: str, capsys) -> None:
    assert main(shlex.split(CLAIMS[claim][1])) in (0, 1)
    printed = " ".join(capsys.readouterr().out.split())
    assert [words for words in EVIDENCE[claim][1:] if words not in printed] == [], printed


@pytest.mark.slow
@pytest.mark.parametrize("row", range(len(GRANTS)))
def test_what_one_grants_the_paper(row: int) -> None:
    granted = " ".join(option for option, _, _ in GRANTS[: row + 1])
    names = "agreement,total-order,integrity,termination"
    results = report(f"-n 4 -f 1 --samples 2 {granted} --first --property {names}")["results"]
    assert [one["verdict"] for one in results] == [*GRANTS[row][1:], "holds", "violated"]
    assert not any(one["vacuous"] for one in results)
