"""Tab completion of commands and option values, such as property names."""

import argparse
import os
from collections.abc import Iterable

import argcomplete
from argcomplete.completers import BaseCompleter, FilesCompleter

from poqi.commands import COMMANDS, FAMILIES, module_of
from poqi_core.properties import EVERY_PROPERTY
from poqi_core.readings import REGISTER


def complete() -> None:
    """Print the completions for the current command line, and exit."""
    typed = os.environ["COMP_LINE"][: int(os.environ["COMP_POINT"])].split()[1:]
    parser = argparse.ArgumentParser(prog="poqi")
    commands = parser.add_subparsers()
    families = {name: commands.add_parser(name).add_subparsers() for name in FAMILIES}
    for name in COMMANDS:
        *family, word = name.split()
        command = (families[family[0]] if family else commands).add_parser(word)
        if typed[: len(family) + 1] == [*family, word]:  # Importing every command would be slow.
            module_of(name).configure(command)
    argcomplete.autocomplete(parser, always_complete_options=False, default_completer=_Values())


class _Values(BaseCompleter):
    """Completer for option values: readings, property names or file names."""

    def __call__(
        self,
        *,
        prefix: str,
        action: argparse.Action,
        parser: argparse.ArgumentParser,
        parsed_args: argparse.Namespace,
    ) -> Iterable[str]:
        if action.dest == "reading":
            return [f"{entry.name}={word}" for entry in REGISTER for word in entry.answers]
        if action.dest == "property":
            return [entry.name for entry in EVERY_PROPERTY]
        if action.type in (int, float):
            return []
        return FilesCompleter()(prefix=prefix)
