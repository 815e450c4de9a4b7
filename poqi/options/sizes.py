"""The ranges and lists that ``-n`` and ``-f`` take in ``poqi check``: ``3-7``, or ``4,7``."""

import argparse
import re
from contextlib import suppress

from poqi.checking.sizes import MOST_SIZES, SizesRequest
from poqi.options.question import read_question
from poqi.options.search import read_search_settings
from poqi_common.arguments import spell_flag
from poqi_common.errors import CommandError

_FOR_ONE_SIZE = (
    *("predictions", "faulty_nodes", "members", "stolen"),
    *("trace", "coverage", "save", "dask"),
)


def allow_several_sizes(parser: argparse.ArgumentParser) -> None:
    """Let the declared options ``-n`` and ``-f`` take ranges and lists."""
    for action in parser._actions:
        if action.dest in ("nodes", "faults"):
            action.type = _parse_numbers
        if action.dest == "nodes":
            action.help = f"{action.help}; 3-7 or 4,7, also for -f, give a table"


def _parse_numbers(text: str) -> int | tuple[int, ...]:
    """Return one number, or those of ranges and lists in ascending order."""
    with suppress(ValueError):
        return int(text)
    numbers = set[int]()
    for part in text.split(","):
        found = re.fullmatch(r"\s*(\d{1,9})(?:-(\d{1,9}))?\s*", part)
        if found is None:
            raise argparse.ArgumentTypeError(
                f"{text!r} is not a whole number, a range such as 3-7, or a list such as 4,7"
            )
        first, last = int(found[1]), int(found[2] or found[1])
        if first > last:
            raise argparse.ArgumentTypeError(f"the range {part} is empty; write {last}-{first}")
        # One number too many is enough for the request to be refused.
        numbers.update(range(first, last + 1)[: MOST_SIZES + 1])
    return tuple(sorted(numbers))


def read_sizes(arguments: argparse.Namespace) -> SizesRequest | None:
    """Return the check of several sizes; None if the options name no range and no list.

    Raises:
        CommandError: an option is missing or invalid, or is about a single size.
    """
    given = arguments.nodes, arguments.faults
    if arguments.file is not None or not any(isinstance(value, tuple) for value in given):
        return None
    for name in _FOR_ONE_SIZE:
        if getattr(arguments, name) is not None:
            flag = spell_flag(name)
            raise CommandError(
                f"{flag} does not apply to several sizes; leave it out, or give -n and -f one "
                "number each"
            )
    nodes, faults = (value if isinstance(value, tuple) else (value,) for value in given)
    first = argparse.Namespace(**vars(arguments) | {"nodes": nodes[0], "faults": faults[0]})
    question = read_question(first, "check")
    return SizesRequest(nodes, faults, question, read_search_settings(arguments))
