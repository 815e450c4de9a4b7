"""Search all runs within bounds for one that violates a property.

Examples:
  poqi check -n 4 -f 1
  poqi check --profile paper -n 5 -f 1 --property agreement --trace out.itf.json

With only -n, -f, --profile and --reading, the paper's four properties come first, for two samples.
Exit status: 0 holds, 1 violated, 2 wrong options, 3 undetermined.
"""

import argparse
import sys

from poqi.checking.report import AUDIT, print_report
from poqi.checking.search import search
from poqi.options.common import add_verbose_option
from poqi.options.search import add_search_options, read_check
from poqi_common.terminal import fitted


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s -n N -f F [options]     %(prog)s FILE.py [options]"
    add_search_options(parser)
    add_verbose_option(parser, AUDIT)


def run(arguments: argparse.Namespace) -> int:
    """Search for violations, and print which properties hold."""
    request = read_check(arguments)
    report = search(request, _print_warning)
    return print_report(report, request.trace, as_json=arguments.json, is_verbose=arguments.verbose)


def _print_warning(warning: str) -> None:
    print(fitted(f"poqi check: {warning}"), file=sys.stderr)
