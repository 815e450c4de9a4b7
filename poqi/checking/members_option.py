"""Parse ``poqi check --members``; the search itself is in ``member_changes.py``."""

import argparse
from collections.abc import Callable
from functools import partial

from poqi.checking.own_protocol_commands import CHECK_OPTIONS, other_options, print_findings
from poqi.checking.own_protocol_files import CHANGE_OF_MEMBERS
from poqi.command_line.errors import CommandError
from poqi.command_line.readings_options import readings_of
from poqi_checker.poqi_protocol.member_changes import check_changes, member_changes
from poqi_checker.prediction_patterns import QuestionError
from poqi_core.config import ConfigError
from poqi_core.readings import HARDENED

_KNOWN = CHECK_OPTIONS | {
    *("nodes", "faulty", "profile", "byzantine", "ballots", "members", "stolen"),
}
"""Options of ``poqi check`` that can be used together with ``--members``."""


def check_members(
    arguments: argparse.Namespace, configure: Callable[[argparse.ArgumentParser], None]
) -> int:
    """Search for violations after a membership change, print them, and return the exit status.

    ``configure`` declares the options of ``poqi check``.

    Raises:
        CommandError: an option is invalid, or incompatible with ``--members``.
    """
    for option in other_options(arguments, configure, _KNOWN):
        raise CommandError(f"{option} cannot be used together with --members")
    if readings_of(arguments) != HARDENED:
        raise CommandError("--members needs --profile hardened; add it")
    try:
        changes = member_changes(
            arguments.nodes,
            arguments.faulty,
            tuple(None if one == "new" else _number(one) for one in arguments.members.split(",")),
            byzantine=_numbers(arguments.byzantine),
            stolen=_numbers(arguments.stolen) or (),
            ballots=1 if arguments.ballots is None else arguments.ballots,
        )
    except (QuestionError, ConfigError) as error:
        raise CommandError(str(error)) from None
    return print_findings(
        partial(check_changes, changes, arguments.property or ()), CHANGE_OF_MEMBERS, arguments
    )


def _number(text: str) -> int:
    """Parse a node number.

    Raises:
        CommandError: the text is not a number.
    """
    if not text.isdecimal():
        raise CommandError(
            f"{text!r} is not the number of a node; write --members 0,1,2,new for nodes 0 to 2 and "
            "a new one"
        )
    return int(text)


def _numbers(text: str | None) -> tuple[int, ...] | None:
    """Parse a list of nodes such as "0,2" or "none"; return None if the option was omitted."""
    if text in (None, "none"):
        return None if text is None else ()
    return tuple(sorted(set(map(_number, text.split(",")))))
