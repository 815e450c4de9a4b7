"""Why Java or TLC has given no answer, in their own words."""

import re
import subprocess

from poqi_common.errors import CommandError, Exit
from poqi_common.words import joined
from poqi_traces.tla.java import list_option_variables
from poqi_traces.tla.tlc import SPEC, require_tlc

_LONGEST_QUOTE = 400

_ECHO_OF_OPTIONS = re.compile(r"^(NOTE: )?Picked up \w+:.*", re.M)
"""Java repeats the user's options, which can be long and can have a proxy's password."""


def read_version(printed: str) -> str | None:
    """Return the version with which TLC has introduced itself; None if it has not started."""
    found = re.search(r"TLC2 Version (\S+)", printed)
    return found[1] if found else None


def is_out_of_memory(error: str) -> bool:
    """Return whether these words of Java or TLC say that the heap is too small."""
    return "OutOfMemoryError" in error or "out of memory" in error


def read_error(ran: subprocess.CompletedProcess[str]) -> str:
    """Return why TLC could not finish this run, such as an overflow or a lack of memory.

    Raises:
        CommandError: the reason is not in the run.
    """
    printed = _ECHO_OF_OPTIONS.sub("", ran.stdout)
    if read_version(printed) is None:
        said = _quote(printed) or f"it has ended with status {ran.returncode}, and printed nothing"
        raise CommandError(
            f"java cannot start TLC from {require_tlc()}: {said}; {_advise_on_start(printed)}"
        )
    for line in filter(is_out_of_memory, printed.splitlines()):
        return _quote(line.removeprefix("Error: "))
    if "Parsing or semantic analysis failed" in printed:
        details = re.split(r"\*\*\* ?(?:Parse Error\*\*\*|Errors: \d+)", printed, maxsplit=1)[-1]
        details = re.sub(r"(?s).*\nParsing file [^\n]*", "", details)
        raise CommandError(f"TLC cannot read the modules in {SPEC}: {_quote(details)}")
    errors = re.split(r"(?m)^Error: ", printed)[1:]
    if not errors:
        without_stack = re.sub(r"(?m)^\s+at .*", "", printed)
        last_words = " ".join(without_stack.split())[-_LONGEST_QUOTE:]
        raise CommandError(
            f"TLC has ended with status {ran.returncode}, and without an answer; its output ends "
            f"with: {last_words}",
            Exit.FAILED,
        )
    return _quote(errors[0].rpartition("Exception\n: ")[2])


def _advise_on_start(printed: str) -> str:
    if "UnsupportedClassVersionError" in printed:
        needed = re.search(r"class file version (\d+)", printed)
        # Java 11 has the class file version 55, and each later one the next.
        return f"use Java {int(needed[1]) - 44 if needed else 11} or later"
    if "tlc2.TLC" in printed or "NoClassDefFoundError" in printed:
        return "name a complete tla2tools.jar in TLA2TOOLS_JAR"
    if variables := list_option_variables():
        return f"check the options in {joined(variables)}"
    return "check that java -version works; JAVA_TOOL_OPTIONS can set options such as -Xmx500m"


def _quote(text: str) -> str:
    return " ".join(text.split())[:_LONGEST_QUOTE]
