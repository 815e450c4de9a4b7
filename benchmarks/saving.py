"""Measure the CPU time that ``poqi check --save`` adds, and fail above 5 %.

    python benchmarks/saving.py [--repeats K]

Saving costs about the same for each case, so its share is largest if the cases are cheap.  Both
commands run in turns, in one process each, and their medians are compared.
"""

import argparse
import json
import sys
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from check import time_command

QUESTION = (
    "check -n 4 -f 1 --samples 2 --network rounds --fault crash --property integrity --engine plain"
)

MOST_RATIO = 1.05
FEWEST_CASES = 32


def main() -> None:
    """Print the CPU seconds without a folder, with a new one, and with a full one."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--repeats", type=int, default=7)
    repeats = parser.parse_args().repeats
    plain = f"{QUESTION} --workers 1 --json"
    seconds: dict[str, list[float]] = {"without": [], "saving": [], "resumed": []}
    with TemporaryDirectory() as folder:
        cases = json.loads(time_command(sys.executable, plain, folder).printed)[
            "instances_finished"
        ]
        assert cases >= FEWEST_CASES
        for number in range(repeats):
            saving = f"{plain} --save saved-{number}"
            for name, command in zip(seconds, (plain, saving, saving), strict=True):
                timing = time_command(sys.executable, command, folder)
                seconds[name].append(timing.cpu)
            assert f"found {cases} finished cases".encode() in timing.printed
        size = sum(file.stat().st_size for file in Path(folder, "saved-0").iterdir())
    print(f"poqi {QUESTION}\n{cases} cases, {size / cases:,.0f} bytes each")
    for name, some in seconds.items():
        print(f"{name:>8} {median(some):6.2f} s ({min(some):.2f} to {max(some):.2f})")
    ratio = median(seconds["saving"]) / median(seconds["without"])
    print(f"{'ratio':>8} {ratio:6.3f}")
    if ratio > MOST_RATIO:
        sys.exit(f"saving takes more than {MOST_RATIO} times the CPU time")


if __name__ == "__main__":
    main()
