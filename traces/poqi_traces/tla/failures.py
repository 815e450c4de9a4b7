"""Why Java or TLC has given no answer, in their own words."""

import re
import subprocess
from enum import Enum

from poqi_common.errors import CommandError, Exit
from poqi_common.words import joined
from poqi_traces.tla.java import list_memory_settings, list_option_variables, list_stack_settings
from poqi_traces.tla.tlc import SPEC, require_tlc

_LONGEST_QUOTE = 400

_ECHO_OF_OPTIONS = re.compile(r"^(NOTE: )?Picked up \w+:.*", re.M)
"""Java repeats the user's options, which can be long and can have a proxy's password."""


def read_version(printed: str) -> str | None:
    """Return the version with which TLC has introduced itself; None if it has not started."""
    found = re.search(r"TLC2 Version (\S+)", printed)
    return found[1] if found else None


class Shortage(Enum):
    """What Java has run out of; the value says so."""

    STACK = "Java has run out of stack"
    MEMORY = "Java has run out of memory"
    SYSTEM_MEMORY = "Java has run out of memory, as the system gives it no more"

    def advise(self) -> str:
        """Say what to do, and name the options by which the user has set the size."""
        is_stack = self is Shortage.STACK
        settings = joined(list_stack_settings() if is_stack else list_memory_settings())
        if self is Shortage.SYSTEM_MEMORY:
            heap = f"than with {settings}" if settings else "as with JAVA_TOOL_OPTIONS=-Xmx500m"
            return f"free some memory, or give Java a smaller heap {heap}"
        if settings:
            return (
                f"give Java {'a larger stack' if is_stack else 'more memory'} than with {settings}"
            )
        if is_stack:
            return "give Java a larger stack, as with JAVA_TOOL_OPTIONS=-Xss256m"
        return "give Java a larger heap, as with JAVA_TOOL_OPTIONS=-Xmx4g"


_WORDS_OF_SHORTAGE = {
    Shortage.SYSTEM_MEMORY: "insufficient memory for the Java|unable to create .*native thread",
    Shortage.MEMORY: r"\.OutOfMemoryError|out of memory|Too small maximum heap|GC triggered before",
    Shortage.STACK: "StackOverflowError|stack size specified is too small",
}
"""How Java or TLC reports each, as a regular expression.  The first that matches counts."""


def find_shortage(printed: str) -> Shortage | None:
    """Return what Java has run out of, according to its output; None if that names nothing."""
    said = _ECHO_OF_OPTIONS.sub("", printed)
    return next(
        (kind for kind, words in _WORDS_OF_SHORTAGE.items() if re.search(words, said)), None
    )


def read_error(ran: subprocess.CompletedProcess[str]) -> str:
    """Return why TLC could not finish this run, such as an overflow of its integers.

    Raises:
        CommandError: the reason is not in the run.
    """
    printed = _ECHO_OF_OPTIONS.sub("", ran.stdout)
    if read_version(printed) is None:
        said = _quote(printed) or f"it has ended with status {ran.returncode}, and printed nothing"
        raise CommandError(
            f"java cannot start TLC from {require_tlc()}: {said}; {_advise_on_start(printed)}"
        )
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
    if shortage := find_shortage(printed):
        return shortage.advise()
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
