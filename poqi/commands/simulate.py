"""Try random runs of the protocol, if there are too many for poqi check.

Examples:
  poqi simulate -n 100 -f 33 --max-seconds 60
  poqi simulate -n 4 -f 1 --reading check_final=no --property decided-validity --trace out.itf.json
  poqi simulate -n 7 -f 2 --profile hardened --network rounds --samples 10 --runs 200 --seed 1
  poqi simulate -n 4 -f 1 --seed 5 --first-run 17 --runs 1     (run 17 of seed 5 alone)

It never proves that a property holds, since a run that was not tried may break it.
Exit status: 1 a property is violated, 2 wrong options, 3 no violation was found.
"""

import argparse

from poqi.checking.printing import print_report
from poqi.checking.simulation import add_simulation_options, try_random_runs


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s -n N -f F [options]\n       %(prog)s FILE.py [options]"
    add_simulation_options(parser)


def run(arguments: argparse.Namespace) -> int:
    """Try random runs, and print which properties they break."""
    return print_report(try_random_runs(arguments), arguments)
