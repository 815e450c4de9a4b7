"""Search all runs within bounds for one that violates a property.

Examples:
  poqi check -n 4 -f 1
  poqi check -n 4 -f 1 --property agreement --trace out.itf.json
  poqi check -n 4 -f 1 --profile hardened

A sample is one input that the nodes classify, like a request in PBFT.  A view is one primary's
attempt to get a sample decided.  Any F of the N nodes are faulty, as --fault says.
The default is two samples in the paper's lock-step rounds; hardened needs no rounds.
Exit status: 0 holds, 1 violated, 2 wrong options, 3 undetermined.
"""

import argparse
import os

from poqi.checking.coverage import add_coverage
from poqi.checking.question_warnings import ALREADY_WARNED, DEFAULTS
from poqi.checking.report import AUDIT, CheckReport, print_report
from poqi.checking.requests import CheckRequest
from poqi.checking.search import search
from poqi.checking.size_table import print_sizes
from poqi.options.common import add_verbose_option
from poqi.options.search import add_search_options, read_check
from poqi.options.sizes import allow_several_sizes, read_sizes
from poqi_common.interrupt import sigterm_as_ctrl_c
from poqi_common.terminal import print_warnings


def configure(parser: argparse.ArgumentParser) -> None:
    """Declare the options."""
    parser.usage = "%(prog)s -n N -f F [options]     %(prog)s FILE.py [options]"
    add_search_options(parser)
    allow_several_sizes(parser)
    add_verbose_option(parser, AUDIT)


def run(arguments: argparse.Namespace) -> int:
    """Search for violations, and print which properties hold."""
    with sigterm_as_ctrl_c() as has_come:  # A batch system ends a job with SIGTERM.
        try:
            return _check(arguments)
        finally:
            if has_come.is_set():
                _warn("the check has received SIGTERM, and has taken it as Ctrl-C")


def _check(arguments: argparse.Namespace) -> int:
    if (sizes := read_sizes(arguments)) is not None:
        return print_sizes(sizes, _warn, as_json=arguments.json, is_verbose=arguments.verbose)
    vars(arguments).update(dict.fromkeys(os.environ.get(DEFAULTS, "").split()))
    request = read_check(arguments)
    report: CheckReport
    if isinstance(request, CheckRequest):
        report = search(request, _warn)
        if request.coverage:
            report = add_coverage(request, report)
    else:
        from poqi.checking.custom import check_protocol  # Lazy, so that other checks start faster.

        report = check_protocol(request)
    return print_report(report, request.trace, as_json=arguments.json, is_verbose=arguments.verbose)


def _warn(warning: str) -> None:
    if ALREADY_WARNED not in os.environ:
        print_warnings("check", [warning])
