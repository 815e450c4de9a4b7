"""A call of a Python function as the options of its command, so that both take one path.

The argument ``max_seconds`` is the option ``--max-seconds``, and the command's own parser checks
it.  A number keeps its value whatever its type, and a text stays as it is.  Warnings and errors go
the other way, and name arguments in place of options.
"""

import argparse
import re
import shlex
import sys
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import NoReturn

from poqi.arguments.values import plain_value, unwrap_scalar
from poqi_common.arguments import spell_flag
from poqi_common.errors import CommandError
from poqi_common.progress import progress_times
from poqi_core.readings import profile_named

_NODES = ("byzantine", "stolen")
"""Destinations of the options that spell an empty list of nodes as ``none``."""


_OPTION_AND_WORD = re.compile(r"(?P<option>--[a-z][a-z-]*|(?<!\S)-f\b)(?: (?P<word>\w[\w=-]*))?")
"""Pattern for an option in a message, and the next word, which may be its value."""


def option_of(argument: str) -> str:
    """Return the option of a command that stands for an argument of its function."""
    return "--faulty" if argument == "faults" else spell_flag(argument)


def warn_at_call(warning: str) -> None:
    """Issue a warning of a command as one of Python, at the line of the user's call."""
    frame = sys._getframe()
    level = 1
    while frame.f_back is not None and frame.f_globals.get("__name__", "").startswith("poqi."):
        frame = frame.f_back
        level += 1
    warnings.warn(warning, stacklevel=level)


@contextmanager
def call_from_python() -> Iterator[None]:
    """Enclose the work of a command, and turn its errors into those of a function.

    Raises:
        ValueError: the arguments are invalid or contradict each other.
    """
    progress_times.begin()
    try:
        yield
    except CommandError as error:
        raise ValueError(str(error)) from None


class _Parser(argparse.ArgumentParser):
    """A parser that raises its errors instead of ending the program."""

    def error(self, message: str) -> NoReturn:
        raise CommandError(re.sub(r"^argument (-\w/)?([\w-]+)\S*:", r"\2:", message))


class CommandCall:
    """One call of the function that does what ``poqi NAME`` does.

    Attributes:
        command: the command that asks the same, once :meth:`parse` has been called.
    """

    def __init__(self, name: str, add_options: Callable[[argparse.ArgumentParser], None]) -> None:
        """Prepare a call; ``add_options`` declares the options of the command."""
        self.command = f"poqi {name}"
        self._parser = _Parser(add_help=False, allow_abbrev=False)
        add_options(self._parser)
        self._actions = self._parser._option_string_actions
        self._arguments: dict[str, str] = {}

    def parse(self, given: Mapping[str, object]) -> argparse.Namespace:
        """Return the options for the arguments in ``given``; None leaves an option out.

        Raises:
            CommandError: the command does not take a value.
            ValueError: there is no such profile.
        """
        self._arguments = {option_of(name): name for name in given}
        self._arguments["-f"] = "faults"
        if "profile" in given:
            profile_named(str(given["profile"]))
        words = [word for name, value in given.items() for word in self._words(name, value)]
        self.command = " ".join([self.command, *map(shlex.quote, words)])
        arguments = self._parser.parse_args(words)
        for name, value in given.items():
            action = self._actions[option_of(name)]
            takes_text = isinstance(action, argparse._StoreAction) and action.type is None
            if takes_text and isinstance(value, str):  # The parser drops the text "--".
                setattr(arguments, action.dest, str(value))
        return arguments

    def _words(self, name: str, value: object) -> list[str]:
        """Return the words of the command for one argument."""
        option = option_of(name)
        action = self._actions[option]
        if action.nargs == 0:
            return [option] if value else []
        if value is None:
            return []
        value = unwrap_scalar(value) if action.type is None else plain_value(value)
        if isinstance(value, Mapping):
            items = [f"{key}={_spelled(one)}" for key, one in value.items()]
        elif isinstance(value, Iterable) and not isinstance(value, str):
            items = [str(plain_value(item)) for item in value]
        else:
            items = [str(value)]
        if isinstance(action, argparse._AppendAction):
            return [f"{option}={item}" for item in items]
        text = ",".join(items)
        if not items and action.dest in _NODES:
            text = "none"
        is_default = action.default is not None and text == str(action.default)
        return [] if is_default else [f"{option}={text}"]

    def warn(self, warning: str) -> None:
        """Issue a warning of the command as one of Python, at the line of the user's call."""
        warn_at_call(self.with_arguments(warning))

    @contextmanager
    def in_python(self) -> Iterator[None]:
        """Enclose the work of the command, and turn its errors into those of a function.

        Raises:
            ValueError: the arguments are invalid or contradict each other.
        """
        progress_times.begin()
        try:
            yield
        except CommandError as error:
            raise ValueError(self.with_arguments(str(error))) from None

    def with_arguments(self, message: str) -> str:
        """Rewrite the options in a message: ``--network rounds`` becomes ``network='rounds'``."""

        def rewritten(found: re.Match[str]) -> str:
            option, word = found["option"], found["word"]
            if option not in self._arguments:
                return found[0]
            name = self._arguments[option]
            if word is None:
                return name
            if word.isdecimal():
                return f"{name}={word}"
            if "=" in word or word in (self._actions[option].choices or ()):
                return f"{name}={word!r}"
            return f"{name} {word}"

        return _OPTION_AND_WORD.sub(rewritten, message)


def _spelled(value: object) -> str:
    """Return the value of a reading as the command takes it."""
    value = unwrap_scalar(value)
    if isinstance(value, bool):
        return "yes" if value else "no"
    return str(value)
