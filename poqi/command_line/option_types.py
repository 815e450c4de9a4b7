"""Validation of option values: whole numbers, seconds and models."""

import argparse
from collections.abc import Callable


def whole_number_from(least: int) -> Callable[[str], int]:
    """Return an argparse type that accepts integers of at least ``least``."""

    def number(text: str) -> int:
        """Parse an integer, and check its lower bound."""
        if int(text) < least:
            raise argparse.ArgumentTypeError(f"must be at least {least}, not {text}")
        return int(text)

    return number


def seconds(text: str) -> float:
    """Parse a positive number of seconds."""
    if not float(text) > 0:
        raise argparse.ArgumentTypeError(f"must be more than 0, not {text}")
    return float(text)


def model_name(text: str) -> str:
    """Validate a model name: ``module:function``, or the URL of a server."""
    module, _, function = text.partition(":")
    if not module or not function:
        raise argparse.ArgumentTypeError(
            f"{text!r} is not a model; write module:function, or the http:// address of a server"
        )
    return text
