"""The option ``--html`` of ``evaluate``, ``robustness`` and ``certify``."""

import argparse
from pathlib import Path


def add_html_option(parser: argparse.ArgumentParser) -> None:
    """Declare ``--html``."""
    parser.add_argument(
        "--html", metavar="FILE", type=Path, help="write the report as a page, such as report.html"
    )
