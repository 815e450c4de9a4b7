"""Time the default check of each profile, with an empty cache, at the sizes that readers try.

    python benchmarks/sizes.py                    # all profiles, which takes a quarter of an hour
    python benchmarks/sizes.py paper hardened     # only these

Each cell has the wall seconds of ``poqi check``, and a ``?`` for each property without a verdict.
"""

import json
import os
import subprocess
import sys
from tempfile import TemporaryDirectory
from time import perf_counter

NETWORKS = {
    "paper": ("asynchronous", "rounds"),
    "literal": ("asynchronous", "rounds"),
    "experiments": ("asynchronous", "rounds"),
    "hardened": ("asynchronous", "rounds"),
    "synchronous": ("rounds",),
}
"""Profile -> the networks that it is meant for."""

SIZES = (4, 1), (4, 2), (7, 1), (7, 2), (10, 1), (10, 2), (13, 1)
"""The nodes and the samples of each column; f is the largest with N > 3f."""

LIMIT = 120
"""The seconds after which a check is stopped."""


def cell(profile: str, network: str, nodes: int, samples: int) -> str:
    """Run one check, and return its cell."""
    words = f"check -n {nodes} -f {(nodes - 1) // 3} --samples {samples} --profile {profile}"
    words += f" --network {network} --max-seconds {LIMIT} --json"
    with TemporaryDirectory() as cache:
        started = perf_counter()
        ran = subprocess.run(
            [sys.executable, "-m", "poqi", *words.split()],
            env=os.environ | {"XDG_CACHE_HOME": cache},
            capture_output=True,
            text=True,
            check=False,
        )
        seconds = perf_counter() - started
    if not ran.stdout:
        return f"status {ran.returncode}"
    verdicts = [result["verdict"] for result in json.loads(ran.stdout)["results"]]
    return f"{seconds:.0f}" + "?" * verdicts.count("undetermined")


def main() -> None:
    """Print the table, a row at a time."""
    print(f"{'nodes, samples':26}" + "".join(f"{f'{n}, {samples}':>8}" for n, samples in SIZES))
    for profile in sys.argv[1:] or NETWORKS:
        for network in NETWORKS[profile]:
            cells = "".join(f"{cell(profile, network, *size):>8}" for size in SIZES)
            print(f"{profile:13}{network:13}{cells}", flush=True)


if __name__ == "__main__":
    main()
