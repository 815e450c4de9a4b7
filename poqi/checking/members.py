"""The options of ``poqi check --members``, from the command line or from a trace."""

import argparse
from contextlib import suppress
from typing import NoReturn

from poqi.checking.loading import Own
from poqi_checker.instance import QuestionError
from poqi_checker.poqi_protocol.analyses.membership import (
    MembersChange,
    member_changes,
    model_of_change,
)
from poqi_common.errors import CommandError
from poqi_core.config import ConfigError
from poqi_core.runs.possible_events import DepartureError
from poqi_traces import OwnTrace

CHANGE_OF_MEMBERS = "poqi check --members"
"""How a trace of a membership change begins the name of its protocol; the options follow."""

_OPTIONS = {"nodes": int, "faulty": int, "byzantine": str, "stolen": str, "ballots": int}
"""The options that describe a change besides ``--members``, and their types."""

_MOST_NODES = 16
"""The most nodes that a trace may name; a search is out of reach long before."""


def changes_of(arguments: argparse.Namespace) -> tuple[MembersChange, ...]:
    """Return the membership change that the options describe, with every choice of faulty nodes.

    Raises:
        CommandError: an option is invalid.
    """
    try:
        return member_changes(
            arguments.nodes,
            arguments.faulty,
            tuple(None if one == "new" else _number(one) for one in arguments.members.split(",")),
            byzantine=_numbers(arguments.byzantine),
            stolen=_numbers(arguments.stolen) or (),
            ballots=1 if arguments.ballots is None else arguments.ballots,
        )
    except (QuestionError, ConfigError) as error:
        raise CommandError(str(error)) from None


def protocol_name(arguments: argparse.Namespace) -> str:
    """Return what a trace of the change stores in place of a file name."""
    given = [name for name in _OPTIONS if getattr(arguments, name) is not None]
    options = [f"--{name} {getattr(arguments, name)}" for name in given]
    return " ".join([CHANGE_OF_MEMBERS, arguments.members, *options])


class _Parser(argparse.ArgumentParser):
    """A parser that raises its errors instead of ending the program."""

    def error(self, message: str) -> NoReturn:
        raise CommandError(message)


def model_of_trace(name: str, trace: OwnTrace) -> Own:
    """Return the membership change in which the run of the trace file ``name`` takes place.

    Raises:
        CommandError: the trace does not describe a change.
    """
    parser = _Parser(add_help=False)
    parser.add_argument("--members", required=True)
    for option, kind in _OPTIONS.items():
        is_needed = option in ("nodes", "faulty")
        short = [f"-{option[0]}"] if is_needed else []
        parser.add_argument(*short, f"--{option}", type=kind, required=is_needed)
    # Earlier releases stored the options only as part of the command.
    text = trace.command if trace.protocol == CHANGE_OF_MEMBERS else trace.protocol
    try:
        arguments, _ = parser.parse_known_args(text.split())
        if max(arguments.nodes, arguments.members.count(",") + 1) > _MOST_NODES:
            raise CommandError(f"it has more than {_MOST_NODES} nodes")
        models = [model_of_change(change) for change in changes_of(arguments)]
    except CommandError as error:
        raise CommandError(f"{name} describes no membership change: {error}") from None
    for model in models:
        with suppress(DepartureError):
            model.replay(trace.run)
            return model
    return models[0]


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
