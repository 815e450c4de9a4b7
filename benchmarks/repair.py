"""Confirm the repair of docs/guide/repair.md in all its cases, and refute its four ablations.

    python benchmarks/repair.py --beside OLD/.venv/bin/python
    python benchmarks/repair.py --only "no lock"

Each check has a patched copy of ``poqi_core``, an empty cache and one worker.  The unit of time is
README's check; with ``--beside``, in that installation.  The script fails if a verdict is wrong, a
trace does not replay, or the repair takes over 200 units or 3 GiB.  It runs for about ten minutes.
"""

import argparse
import json
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from check import README, measure_first_time, time_command

import poqi_core

PATCH = Path(__file__).resolve().parents[1] / "docs" / "guide" / "repair.patch"

CHECK = "check -n 4 -f 1 --reading timeout=vote --reading own_vote=returned --workers 1 --json"

MOST_UNITS = 200
MOST_MEBIBYTES = 3 * 1024


class Ablation(NamedTuple):
    """An edit of the patched ``published.py``, with the property and the case that it breaks."""

    name: str
    old: str
    new: str
    violates: str
    case: str


ABLATIONS = (
    Ablation("no lock", "grade < LOCKED", "grade < DECIDED", "agreement", "AA?B"),
    Ablation(
        "no adoption", "if prepares > node.config.faults:", "if False:", "termination", "AA?B"
    ),
    Ablation("no release", "and _has_old_lock(node):", "and False:", "termination", "AA?B"),
    Ablation("one conflict view", "<= node.config.faults + 1", "<= 1", "termination", "AAB?"),
)


def build_core(folder: str, ablation: Ablation | None) -> None:
    """Put the repaired core into ``folder``, without the rule that ``ablation`` takes away."""
    core = Path(folder, "poqi_core")
    shutil.copytree(poqi_core.__path__[0], core, ignore=shutil.ignore_patterns("__pycache__"))
    subprocess.run(["git", "apply", str(PATCH)], cwd=folder, check=True)
    if ablation is not None:
        rules = core / "protocols" / "published.py"
        text = rules.read_text("utf-8")
        if text.count(ablation.old) != 1:
            sys.exit(f"the patch has changed; bring the ablation {ablation.name!r} up to date")
        rules.write_text(text.replace(ablation.old, ablation.new), "utf-8")


def measure(ablation: Ablation | None, unit_python: str) -> bool:
    """Print the line of the repair, or of an ablation; return whether all is as it should be."""
    options = "--abstract rewards,heard,sample --property agreement,total-order,termination"
    if ablation is not None:
        options = f"--abstract rewards,heard --property {ablation.violates}"
        options += f" --predictions {ablation.case} --adversary-labels 2 --trace out.itf.json"
    before, _ = measure_first_time(unit_python, README)
    with TemporaryDirectory() as folder:
        build_core(folder, ablation)
        timing = time_command(sys.executable, f"{CHECK} {options}", folder)
        unit = (before + measure_first_time(unit_python, README)[0]) / 2
        report = json.loads(timing.printed)
        found = ", ".join(f"{one['property']} {one['summary']}" for one in report["results"])
        if ablation is None:
            holds = all(
                one["verdict"] == "holds" and not one["vacuous"] for one in report["results"]
            )
            is_within = timing.cpu <= MOST_UNITS * unit and timing.mebibytes <= MOST_MEBIBYTES
            is_right = holds and is_within and report["instances_finished"] == 16
        else:
            is_right = report["verdict"] == "violated" and replays(folder)
    cells = f"{unit:8.1f}{timing.cpu:8.0f}{timing.cpu / unit:7.0f}{report['states']:9,}"
    name = "the repair" if ablation is None else ablation.name
    print(f"{cells}{timing.mebibytes:7,}  {name}: {found}", flush=True)
    return is_right


def replays(folder: str) -> bool:
    """Return whether the trace in ``folder`` replays on the core there, up to its violation."""
    command = [sys.executable, "-m", "poqi", "trace", "replay", "out.itf.json", "--json"]
    replay = subprocess.run(command, cwd=folder, capture_output=True, check=False)
    return replay.returncode == 0 and json.loads(replay.stdout)["violated_after"] is not None


def main() -> None:
    """Print a line for the repair and for each ablation."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--beside", metavar="PYTHON", help="the Python of another installation")
    parser.add_argument("--only", metavar="WORDS", default="", help="only lines with these words")
    options = parser.parse_args()
    unit_python = str(Path(options.beside or sys.executable).absolute())
    lines = {"the repair": None, **{ablation.name: ablation for ablation in ABLATIONS}}
    print(f"{'unit, s':>8}{'CPU s':>8}{'ratio':>7}{'states':>9}{'MiB':>7}")
    chosen = [name for name in lines if options.only in name]
    if missed := [name for name in chosen if not measure(lines[name], unit_python)]:
        sys.exit(f"over a bound, or without the right verdict: {', '.join(missed)}")


if __name__ == "__main__":
    main()
