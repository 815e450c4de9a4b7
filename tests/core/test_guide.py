"""The program in ``docs/guide/core.md`` prints what the page shows, and uses only stable names."""

import re
from pathlib import Path

import pytest

import poqi_core
from poqi_core import PROFILES, Config, IgnoredEvent, Received, Sample, Send, initial, step
from poqi_core.node.reasons_to_ignore import Reason

DOCS = Path(__file__).parents[2] / "docs"
PAGE = (DOCS / "guide" / "core.md").read_text(encoding="utf-8")
PROGRAM, SHOWN = re.findall(r"^```\w+\n(.*?)^```", PAGE, re.M | re.S)


def test_four_nodes_decide_a_sample(capsys) -> None:
    exec(PROGRAM, {})
    assert capsys.readouterr().out == SHOWN
    decisions = [f"node {node} decides label 7 for sample 0" for node in range(4)]
    assert sorted(SHOWN.splitlines()) == decisions
    exec(PROGRAM.replace("PAPER", "HARDENED"), {})
    assert sorted(capsys.readouterr().out.splitlines()) == decisions


def test_the_program_takes_the_labels_of_numpy(capsys) -> None:
    before, after = PROGRAM.split("[7, 7, 7, 2]")
    exec(f"import numpy\n{before}numpy.array([7, 7, 7, 2]){after}", {})
    assert capsys.readouterr().out == SHOWN


def test_the_page_uses_only_stable_names_of_the_package_itself() -> None:
    (imported,) = re.findall(r"^from poqi\S* import (.*)", PROGRAM, re.M)
    used = {*imported.split(", "), *re.findall(r"^\| `(\w+)", PAGE, re.M), "HARDENED"}
    promises = (DOCS / "reference" / "compatibility.md").read_text(encoding="utf-8")
    (row,) = re.findall(r"^\| `poqi_core` \|(.*)", promises, re.M)
    assert used <= {*re.findall(r"\w+", row)} <= {*poqi_core.__all__}


@pytest.mark.parametrize("profile", PROFILES)
def test_what_is_no_event_is_called_that(profile: str) -> None:
    config = Config(4, 1, PROFILES[profile], keep_early=True)
    sends = [
        output
        for node in range(4)
        for output in step(config, initial(config, node), Sample(0, 1))[1]
        if isinstance(output, Send)
    ]
    state = initial(config, sends[0].recipients[0])
    for mistake in sends[0].message, sends[0], None, (0, sends[0].message), Received:
        assert step(config, state, mistake) == (state, (IgnoredEvent(Reason.NO_EVENT),))
