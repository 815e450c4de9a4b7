"""Confirm the repair of docs/guide/repair.md in all its cases, and refute its four ablations.

    python benchmarks/repair.py
    python benchmarks/repair.py --only "no lock"
    python benchmarks/repair.py --beside OLD/.venv/bin/python

Each check has a patched copy of ``poqi_core``, an empty cache and one worker.  Times are also given
as multiples of the reference check of ``check.py``.  The script fails if a verdict is wrong, a
trace does not replay, or the repair takes over 400 times as long as that check, or over 3 GiB.

With ``--beside``, it compares the CPU time of two installations instead, in turns, on four cases:
one for each place of the liar.  The cases of an installation share one cache, since a check of all
cases also tests its premises only once.  With ``--all-cases``, it compares that check.
"""

import argparse
import json
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from check import REFERENCE, Timing, copy_core, measure_first_time, time_command

PATCH = Path(__file__).resolve().parents[1] / "docs" / "guide" / "repair.patch"

CHECK = (
    "check -n 4 -f 1 --network rounds --reading timeout=vote --reading own_vote=returned "
    "--workers 1 --json"
)

OF_THE_REPAIR = "--abstract rewards,heard,sample --property agreement,total-order,termination"

CASES = "AAB?", "AA?B", "A?AB", "?AAB"

MOST_UNITS = 400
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


def build_core(folder: str, ablation: Ablation | None, python: str = sys.executable) -> None:
    """Put the repaired core of ``python`` into ``folder``, without the rule of ``ablation``."""
    core = copy_core(python, folder)
    subprocess.run(["git", "apply", str(PATCH)], cwd=folder, check=True)
    if ablation is not None:
        rules = core / "protocols" / "published.py"
        text = rules.read_text("utf-8")
        if text.count(ablation.old) != 1:
            sys.exit(f"the patch has changed; bring the ablation {ablation.name!r} up to date")
        rules.write_text(text.replace(ablation.old, ablation.new), "utf-8")


def measure(ablation: Ablation | None) -> bool:
    """Print the line of the repair, or of an ablation; return whether all is as it should be."""
    options = OF_THE_REPAIR
    if ablation is not None:
        options = f"--abstract rewards,heard --property {ablation.violates}"
        options += f" --predictions {ablation.case} --adversary-labels 2 --trace out.itf.json"
    before, _ = measure_first_time(sys.executable, REFERENCE)
    with TemporaryDirectory() as folder:
        build_core(folder, ablation)
        timing = time_command(sys.executable, f"{CHECK} {options}", folder)
        unit = (before + measure_first_time(sys.executable, REFERENCE)[0]) / 2
        report = json.loads(timing.printed)
        found = ", ".join(f"{one['property']} {one['summary']}" for one in report["results"])
        if ablation is None:
            is_within = timing.cpu <= MOST_UNITS * unit and timing.mebibytes <= MOST_MEBIBYTES
            is_right = holds(timing) and is_within and report["instances_finished"] == 32
        else:
            is_right = report["verdict"] == "violated" and replays(folder)
    cells = f"{unit:8.1f}{timing.cpu:8.0f}{timing.cpu / unit:7.0f}{report['states']:9,}"
    name = "the repair" if ablation is None else ablation.name
    print(f"{cells}{timing.mebibytes:7,}  {name}: {found}", flush=True)
    return is_right


def holds(timing: Timing) -> bool:
    """Return whether every property of a check holds, and none vacuously."""
    results = json.loads(timing.printed)["results"]
    return all(one["verdict"] == "holds" and not one["vacuous"] for one in results)


def compare(other_python: str, cases: Sequence[str]) -> None:
    """Print the CPU seconds of both installations for each of ``cases``; "" is all cases."""
    print(f"{'other':>7}{'this':>7}{'ratio':>7}{'MiB':>7}{'MiB':>7}  case")
    sums = [0.0, 0.0]
    with TemporaryDirectory() as old, TemporaryDirectory() as new:
        both = (other_python, old), (sys.executable, new)
        for python, folder in both:
            build_core(folder, None, python)
        for case in cases:
            command = f"{CHECK} {OF_THE_REPAIR}" + (case and f" --predictions {case}")
            other, this = (time_command(python, command, folder) for python, folder in both)
            if not (holds(other) and holds(this)):
                sys.exit(f"the repair does not hold in {case or 'all cases'}")
            sums = [sums[0] + other.cpu, sums[1] + this.cpu]
            memory = f"{other.mebibytes:7,}{this.mebibytes:7,}"
            print(f"{_in_cells(other.cpu, this.cpu)}{memory}  {case or 'all'}", flush=True)
    if len(cases) > 1:
        print(f"{_in_cells(*sums)}{'':14}  together")


def _in_cells(other: float, this: float) -> str:
    return f"{other:7.0f}{this:7.0f}{this / other:7.2f}"


def replays(folder: str) -> bool:
    """Return whether the trace in ``folder`` replays on the core there, up to its violation."""
    command = [sys.executable, "-m", "poqi", "trace", "replay", "out.itf.json", "--json"]
    replay = subprocess.run(command, cwd=folder, capture_output=True, check=False)
    return replay.returncode == 0 and json.loads(replay.stdout)["violated_after"] is not None


def main() -> None:
    """Print a line for the repair and for each ablation, or compare two installations."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--beside", metavar="PYTHON", help="the Python of another installation")
    parser.add_argument("--only", metavar="WORDS", default="", help="only lines with these words")
    parser.add_argument("--all-cases", action="store_true", help="compare all cases, not four")
    options = parser.parse_args()
    if options.beside:
        compare(str(Path(options.beside).absolute()), [""] if options.all_cases else CASES)
        return
    lines = {"the repair": None, **{ablation.name: ablation for ablation in ABLATIONS}}
    print(f"{'ref., s':>8}{'CPU s':>8}{'ratio':>7}{'states':>9}{'MiB':>7}")
    chosen = [name for name in lines if options.only in name]
    if missed := [name for name in chosen if not measure(lines[name])]:
        sys.exit(f"over a bound, or without the right verdict: {', '.join(missed)}")


if __name__ == "__main__":
    main()
