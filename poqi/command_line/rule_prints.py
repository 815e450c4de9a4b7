"""Keep what an edited rule prints out of a command's answer, which a program may be reading."""

import io
import sys


class _Answers(io.TextIOWrapper):
    """The standard output, without the text that code in ``poqi_core`` writes to it."""

    def write(self, text: str, /) -> int:
        # Rules also run while modules are imported and answers are worded, so no block covers them.
        writer = sys._getframe(1).f_globals.get("__name__", "")
        if str(writer).startswith("poqi_core."):
            return sys.stderr.write(text)
        return super().write(text)


def send_prints_of_rules_to_stderr() -> None:
    """Replace the standard output by one that passes the prints of rules on to stderr."""
    old = sys.stdout
    assert isinstance(old, io.TextIOWrapper), "open_standard_streams has made it"
    settings = old.encoding, old.errors, None, old.line_buffering
    sys.stdout = _Answers(old.detach(), *settings)
