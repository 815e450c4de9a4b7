"""The whole screen of ``poqi evaluate --explain``, for each way in which a sample can end.

A case in ``explanations.txt`` begins with ``$``, the votes and the options.  A word of the votes is
a sample, and has a letter for each model.  ``POQI_REWRITE_SCENARIOS=1`` writes the new screens into
the file; read them against the votes.

The sentences are those of ``evaluating.explanation`` and ``evaluating.sample_phases``.  The last
line of a case describes the run that ``simulation.excerpt`` and ``evaluating.sample_run`` cut out.
"""

import os
import re
from pathlib import Path

import pytest

import poqi_traces
from poqi.main import main

SCREENS = Path(__file__).with_name("explanations.txt")
CASES = dict(re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", SCREENS.read_text("utf-8"), re.MULTILINE))
CLASSES = {"a": "ant", "b": "bee", "c": "cow", "d": "dog"}


def screen_of(case: str, capsys: pytest.CaptureFixture[str]) -> str:
    votes, _, options = case.partition(" --")
    samples = votes.split()
    rows = [[f"m{node}" for node in range(len(samples[0]))]]
    rows += [[CLASSES[vote] for vote in sample] for sample in samples]
    Path("votes.csv").write_text("".join(",".join(row) + "\n" for row in rows))
    words = ["evaluate", "--outputs", "votes.csv", "--kind", "votes", *f"--{options}".split()]
    assert main([*words, "--trace", "t.json"]) == 0
    screen = capsys.readouterr().out
    run = poqi_traces.read("t.json").run
    return (
        f"{screen}[{len(run.deliveries)} steps from view {run.start_view}; samples "
        f"{', '.join(run.names.samples)}; {', '.join(name for _, name in run.names.classes)}]\n\n"
    )


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES)
def test_the_screen_is_the_recorded_one(case: str, tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    screen = screen_of(case, capsys)
    if os.environ.get("POQI_REWRITE_SCENARIOS"):
        CASES[case] = screen
        SCREENS.write_text("".join(f"$ {one}\n{CASES[one]}" for one in CASES), "utf-8")
    assert screen == CASES[case]
