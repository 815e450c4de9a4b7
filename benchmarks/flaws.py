"""Measure how long ``poqi check`` takes to find published flaws of consensus protocols.

    python benchmarks/flaws.py                  # every flaw
    python benchmarks/flaws.py pbft zyzzyva     # those in some files
    python benchmarks/flaws.py --repaired       # the repaired protocols, which must not be violated

The protocols are in ``models/flaws``.  Each is checked with one worker, up to the first violation.
The table has the CPU time of the whole command, which hardly depends on other work on the machine.
"""

import argparse
import json
import subprocess
import sys
from pathlib import Path
from resource import RLIMIT_CPU, RUSAGE_CHILDREN, getrusage, setrlimit
from typing import NamedTuple

MODELS = Path(__file__).parent / "models" / "flaws"
FLAWS = {
    "paxos": ("literal",),
    "ibft": ("small_quorum", "split_locks"),
    "pbft": ("ignored_certificates", "unchecked_new_view", "no_commits"),
    "tendermint": ("two_liars", "no_lock"),
    "bracha": ("few_echoes", "no_amplification"),
    "zyzzyva": ("published",),
    "fast_hotstuff": ("published",),
    "register": ("highest_timestamp",),
    "raft": ("figure_8",),
    "casper": ("no_surround_rule",),
    "hotstuff": ("any_three_chain",),
    "viewstamped": ("longest_log",),
    "dolev_strong": ("late_reveal",),
}
"""The name of a file -> its flawed protocols.  Each file also has the protocol ``repaired``."""


class Answer(NamedTuple):
    """What a check has found.

    Attributes:
        steps: the length of the counterexample; None if there is none.
    """

    verdict: str
    seconds: float
    steps: int | None = None


def cpu_time_of_children() -> float:
    """Return the CPU time of all finished child processes."""
    usage = getrusage(RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def checked(protocol: str, seconds: int) -> Answer:
    """Check a protocol, such as ``paxos.py:literal``, for at most so much CPU time."""
    before = cpu_time_of_children()
    ran = subprocess.run(
        [sys.executable, "-m", "poqi", "check", protocol, "--first", "--workers", "1", "--json"],
        cwd=MODELS,
        capture_output=True,
        preexec_fn=lambda: setrlimit(RLIMIT_CPU, (seconds, seconds)),
    )
    used = cpu_time_of_children() - before
    if ran.returncode < 0:
        return Answer("undetermined", used)
    if not ran.stdout:
        sys.exit(ran.stderr.decode())
    report = json.loads(ran.stdout)
    lengths = [one["steps"] for one in report["results"] if one["steps"] is not None]
    return Answer(report["verdict"], used, min(lengths, default=None))


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", metavar="FILE", help=f"some of {', '.join(FLAWS)}")
    parser.add_argument("--repaired", action="store_true", help="check the repaired protocols")
    parser.add_argument("--seconds", type=int, default=60, help="CPU time each (default: 60)")
    arguments = parser.parse_args()
    if unknown := set(arguments.files) - set(FLAWS):
        parser.error(f"there is no file {min(unknown)}; choose among {', '.join(FLAWS)}")
    print("| protocol | verdict | CPU time | steps |\n| --- | --- | --- | --- |")
    for file in arguments.files or FLAWS:
        for name in ("repaired",) if arguments.repaired else FLAWS[file]:
            verdict, seconds, steps = checked(f"{file}.py:{name}", arguments.seconds)
            print(
                f"| `{file}.py:{name}` | {verdict} | {seconds:.1f} s | {steps or ''} |", flush=True
            )


if __name__ == "__main__":
    main()
