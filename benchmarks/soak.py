"""Run the tests at their larger sizes and with fresh seeds.  Run this before a release.

    python benchmarks/soak.py                            # all of them
    python benchmarks/soak.py tests/checker/reductions   # those of some folders or files
    python benchmarks/soak.py --seed 1234 FILE::TEST     # repeat a failure
    python benchmarks/soak.py tests/refuters -n 2        # other options go to pytest

A test names its sizes with ``tests/soaking.py``.  In a folder, the script takes the test files that
do so, those with the mark ``each_value``, and those that draw their examples with Hypothesis or
with ``trials``, as the refuters do.  It goes on after a failure, and lists all failures at the end.
"""

import argparse
import os
import re
import secrets
import subprocess
import sys
from itertools import takewhile
from pathlib import Path

TESTS = Path(__file__).parent.parent / "tests"
CAN_GROW = re.compile(r"^from (tests\.soaking|hypothesis) import |\btrials\(|each_value", re.M)
"""Pattern that finds, in a test file, a size or a seed that this script changes."""


def selected(path: str) -> list[str]:
    """Return a folder's test files that can grow; a file or a test stands for itself."""
    if not Path(path).is_dir():
        return [path]
    files = sorted(Path(path).rglob("test_*.py"))
    return [str(file) for file in files if CAN_GROW.search(file.read_text(encoding="utf-8"))]


def main() -> int:
    """Run the tests, and return pytest's exit status."""
    parser = argparse.ArgumentParser(
        usage="%(prog)s [--seed SEED] [FOLDER | FILE | FILE::TEST ...] [OPTIONS OF PYTEST]",
        description=__doc__,
        formatter_class=argparse.RawTextHelpFormatter,
        allow_abbrev=False,
    )
    parser.add_argument("--seed", type=int, help="the seed of an earlier run, to repeat it")
    arguments, others = parser.parse_known_args()
    # As a positional argument, the paths would take the value of an option, such as 2 of "-n 2".
    paths = list(takewhile(lambda word: not word.startswith("-"), others))
    for_pytest = others[len(paths) :]
    tests = [test for path in paths or [str(TESTS)] for test in selected(path)]
    if not tests:
        parser.error(f"no test in {' '.join(paths)} has a larger size or draws seeds")
    # TLC and numpy take seeds of 31 bits, and the tests count up from this one.
    seed = secrets.randbits(30) if arguments.seed is None else arguments.seed
    print(f"larger sizes, with the seed {seed}", flush=True)
    command = [sys.executable, "-m", "pytest", "-q", "-rfEs", "-m", ""]
    command += ["--continue-on-collection-errors", f"--hypothesis-seed={seed}"]
    environment = os.environ | {"POQI_SOAK": str(seed), "PYTHONHASHSEED": str(seed)}
    status = subprocess.run([*command, *tests, *for_pytest], env=environment).returncode
    print(f"repeat a test with: python benchmarks/soak.py --seed {seed} FILE::TEST")
    return status


if __name__ == "__main__":
    sys.exit(main())
