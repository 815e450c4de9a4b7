"""The option of the commands that run the protocol of a trace file."""

import argparse


def add_protocol_file_option(parser: argparse.ArgumentParser) -> None:
    """Declare the option that names the protocol of a trace."""
    parser.add_argument(
        "--protocol",
        metavar="FILE.py",
        help="file of the custom protocol whose run the trace is",
    )
