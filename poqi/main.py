"""Run a ``poqi`` command, and report errors and Ctrl-C.

Each command has a file in :mod:`poqi.commands`.
"""

import atexit
import os
import signal
import sys
from collections.abc import Sequence
from contextlib import suppress
from types import FrameType

from poqi.command_line.errors import INTERRUPTED, failure
from poqi.command_line.rule_prints import send_prints_of_rules_to_stderr
from poqi_common.errors import COMMAND, IN_COMMAND, Exit
from poqi_common.public_calls import public_call


@public_call()
def main(arguments: Sequence[str]) -> int:
    """Run a command, and return its exit status.

    Args:
        arguments: the words after ``poqi`` on the command line.
    """
    from poqi.command_line.dispatch import prepare
    from poqi.commands import FAMILIES
    from poqi_common.progress import progress_times
    from poqi_common.terminal import print_message
    from poqi_common.words import without_passwords

    progress_times.begin()
    name = arguments[: 2 if arguments and arguments[0] in FAMILIES else 1]
    program = " ".join(["poqi", *map(without_passwords, name)])
    before, words = IN_COMMAND.set(True), COMMAND.set((*arguments,))
    try:
        run = prepare(arguments)
        if signal.getsignal(signal.SIGINT) is _end:
            signal.signal(signal.SIGINT, signal.default_int_handler)
        status = run()
        if sys.stdout is not None:
            sys.stdout.flush()
    except (Exception, KeyboardInterrupt) as error:
        said, status = failure(error, arguments)
        print_message(f"{program}: {said}", sys.stderr)
    finally:
        IN_COMMAND.reset(before)
        COMMAND.reset(words)
    return status


def _end(number: int, frame: FrameType | None) -> None:
    """Exit immediately on Ctrl-C during start-up, while modules are still being imported.

    A module being imported could otherwise turn the ``KeyboardInterrupt`` into another exception.
    """
    os.write(2, f"poqi: {INTERRUPTED}\n".encode())
    os._exit(Exit.INTERRUPTED)


def entry() -> None:
    """Run ``poqi`` with ``sys.argv``, and exit with the command's status."""
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
        signal.signal(signal.SIGINT, _end)
    if sys.argv[1:3] == ["cluster", "start"]:  # A reload can come before the node is imported.
        with suppress(ImportError):  # The command fails likewise, and says what to do.
            from poqi_cluster.admin.signals import hold_signals

            hold_signals()
    # If the user presses Ctrl-C while Python shuts down, the exit status must not change.
    atexit.register(signal.signal, signal.SIGINT, signal.SIG_IGN)
    from poqi_common.terminal import open_standard_streams

    if "_ARGCOMPLETE" in os.environ:
        from poqi.completion import complete

        complete()
    open_standard_streams()
    send_prints_of_rules_to_stderr()
    status = main(sys.argv[1:])
    # If the user presses Ctrl-C now, remaining processes end at once with the same exit status.
    signal.signal(signal.SIGINT, lambda *_: os._exit(status))
    # CPython takes a KeyboardInterrupt that left an exec() as unhandled, even if it was caught, and
    # `python -m` then dies by SIGINT.  Another exec() clears that mark.
    exec("")
    sys.exit(status)
